/// Parts of an image's name.
package enum ImageText {
    /// A colon after the last slash begins the tag.
    package static func split(_ reference: String) -> (repository: String, tag: String) {
        guard let colon = reference.lastIndex(of: ":"), !reference[colon...].contains("/") else {
            return (reference, "<none>")
        }
        return (String(reference[..<colon]), String(reference[reference.index(after: colon)...]))
    }

    package static func withoutDigest(_ image: String) -> String {
        guard let at = image.firstIndex(of: "@"), image[..<at].contains(":") || at > image.startIndex else {
            return image
        }
        return String(image[..<at])
    }
}

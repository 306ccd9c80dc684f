import ClusterModel

/// Compares the images of files and of services by their normalized names.
package struct StackImage {
    package var name: String
    /// `sha256:…`
    package var digest: Substring?

    package init(_ text: String) {
        let image = TaggedImage(text)
        (name, digest) = (image.name, image.digest)
    }

    /// Whether this image matches the reference in a file, whichever digest its tag resolved to.
    func isMeant(by written: StackImage) -> Bool {
        name == written.name && (written.digest == nil || digest == written.digest)
    }

    /// Returns `web:latest is sha256:0123456789ab now` if the same name has a new digest; otherwise nil.
    static func move(from old: String?, to new: String) -> String? {
        let (before, after) = (StackImage(old ?? ""), StackImage(new))
        guard let digest = after.digest, before.name == after.name, before.digest != digest else { return nil }
        let digits = digest.split(separator: ":").last ?? ""
        return "\(after.name) is sha256:\(digits.prefix(CommandLimits.shortIDCharacters)) now"
    }
}

import ClusterModel
import Primitives

extension ComposeFile {
    /// Replaces the value of a service's `image`, and leaves all other characters as they are.
    ///
    /// - Returns: the text, and the number of the changed line.
    public func settingImage(of key: String, to image: String) throws(ComposeError) -> (text: String, line: Int) {
        let root = try YAMLReader.uninterpolated(self)
        guard let field = root["services"]?[key]?["image"], let former = field.element.text,
            let text = FileText.decoded(bytes)
        else {
            throw ComposeError(
                "this file gives service \(key) no image: write \(image) yourself", at: Place(file: name))
        }
        guard !former.unicodeScalars.contains(where: { Character($0) == KeptVariables.start }) else {
            throw ComposeError(
                "\(field.path) comes from a variable: change its value to get \(image)", at: field.keyPlace)
        }
        var lines = text.unicodeScalars.split(separator: "\n", omittingEmptySubsequences: false).map { Array($0) }
        let place: Place = field.place
        if !former.isEmpty, lines.indices.contains(place.line - 1),
            let range = lines[place.line - 1].dropFirst(max(0, place.column - 1)).firstRange(of: former.unicodeScalars)
        {
            lines[place.line - 1].replaceSubrange(range, with: image.unicodeScalars)
            let result = String(String.UnicodeScalarView(lines.joined(separator: ["\n"])))
            if let read = try? YAMLReader.uninterpolated(ComposeFile(name: name, bytes: Array(result.utf8))),
                read["services"]?[key]?["image"]?.element.text == image
            {
                var before: Element = root.element
                var after: Element = read.element
                try before.change(["services", key]) { $0 = $0.without("image") }
                try after.change(["services", key]) { $0 = $0.without("image") }
                if before.yaml == after.yaml { return (result, place.line) }
            }
        }
        throw ComposeError(
            "\(field.path) cannot be changed without changing something else: write \(image) yourself",
            at: field.keyPlace)
    }
}

public import Primitives

/// One line of a node's listing of an image's files, with tab-separated fields
/// (Protocols/protocols.md, "An image's files").
public enum ContentLine: Hashable, Sendable {
    case image(id: PrintableText, names: [PrintableText])
    /// The files that follow belong to this layer.
    case layer(digest: PrintableText, command: PrintableText)
    case file(LayerFile)
    /// A response without this line is truncated.
    case end

    /// Includes the newline.
    public var text: String { fields.joined(separator: "\t") + "\n" }

    private var fields: [String] {
        switch self {
        case .image(let id, let names): return ["image", id.text, names.map(\.text).joined(separator: " ")]
        case .layer(let digest, let command): return ["layer", digest.text, command.text]
        case .end: return ["end"]
        case .file(let file):
            var fields = [
                "", String(file.mode, radix: 8), "\(file.owner)", "\(file.group)", "\(file.sizeBytes)", file.path.text,
            ]
            switch file.kind {
            case .file: fields[0] = "f"
            case .folder: fields[0] = "d"
            case .device: fields[0] = "c"
            case .pipe: fields[0] = "p"
            case .removal: fields[0] = "w"
            case .emptying: fields[0] = "o"
            case .link(let target):
                fields[0] = "l"
                fields.append(target.text)
            case .hardLink(let target):
                fields[0] = "h"
                fields.append(target.text)
            }
            return fields
        }
    }

    /// - Parameter line: without the newline.
    /// - Throws: ``Failure`` with code `dataLoss`.
    public init(parsing line: Substring) throws(Failure) {
        let fields = line.split(separator: "\t", omittingEmptySubsequences: false)
        func text(_ index: Int) -> PrintableText {
            PrintableText(escaped: index < fields.count ? String(fields[index]) : "")
        }
        switch (fields[0], fields.count) {
        case ("image", 3):
            self = .image(
                id: text(1), names: fields[2].split(separator: " ").map { PrintableText(escaped: String($0)) })
        case ("layer", 3): self = .layer(digest: text(1), command: text(2))
        case ("end", 1): self = .end
        default:
            guard fields.count >= 6, let mode = UInt32(fields[1], radix: 8), let owner = UInt32(fields[2]),
                let group = UInt32(fields[3]), let size = Int64(fields[4]), size >= 0,
                let kind = ContentLine.kind(fields[0], target: text(6))
            else {
                throw Failure(
                    .dataLoss, "a line about the image's files cannot be read: \(PrintableText(escaped: String(line)))")
            }
            self = .file(
                LayerFile(path: text(5), kind: kind, mode: mode, owner: owner, group: group, sizeBytes: size))
        }
    }

    private static func kind(_ letter: Substring, target: PrintableText) -> LayerFile.Kind? {
        switch letter {
        case "f": .file
        case "d": .folder
        case "c": .device
        case "p": .pipe
        case "w": .removal
        case "o": .emptying
        case "l": .link(target: target)
        case "h": .hardLink(target: target)
        default: nil
        }
    }
}

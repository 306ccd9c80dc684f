import CToml
import SwarmClient

/// A value of a TOML text. Tables keep the order of their keys.
indirect enum TOML: Sendable {
    case string(String)
    /// A number, truth value or time.
    case other(String)
    case table([(key: String, value: TOML)])
    case array([TOML])

    /// toml++ recurses once for each part of a dotted key.
    private static let dotsPerLine = 1000
    private static let unknownEscapes = 500

    /// An unknown escape such as `\$` stands for itself, as in Dokploy.
    init(_ text: String) throws {
        var lines = text.unicodeScalars.split(separator: "\n", omittingEmptySubsequences: false).map(Array.init)
        if let index = lines.firstIndex(where: { $0.count { $0 == "." } > Self.dotsPerLine }) {
            throw CommandFailure("line \(index + 1) has more than \(Self.dotsPerLine) dots")
        }
        for _ in 0...Self.unknownEscapes {
            let builder = Builder(String(String.UnicodeScalarView(lines.joined(separator: ["\n"]))))
            guard let (reason, line, column) = builder.fault else {
                self = builder.open[0].members[0].value
                return
            }
            guard reason.contains("escape sequence"), lines.indices.contains(line - 1),
                let place = lines[line - 1].prefix(max(column - 1, 0)).lastIndex(of: "\\")
            else { throw CommandFailure("line \(line), column \(column): \(reason)") }
            lines[line - 1].insert("\\", at: place)
        }
        throw CommandFailure("it has more than \(Self.unknownEscapes) unknown escape sequences")
    }

    subscript(key: String) -> TOML? { members.first { $0.key == key }?.value }

    var members: [(key: String, value: TOML)] { if case .table(let members) = self { members } else { [] } }
    var items: [TOML] { if case .array(let items) = self { items } else { [] } }

    /// The text that JavaScript makes of the value; nil for a table.
    var text: String? {
        switch self {
        case .string(let text), .other(let text): text
        case .array(let items): items.compactMap(\.text).joined(separator: ",")
        case .table: nil
        }
    }

    private final class Builder {
        var open: [(isTable: Bool, members: [(key: String, value: TOML)])] = [(false, [])]
        var fault: (reason: String, line: Int, column: Int)?

        init(_ text: String) {
            ctoml_read(text, text.utf8.count, Unmanaged.passUnretained(self).toOpaque()) { context, event in
                if let context { Unmanaged<Builder>.fromOpaque(context).takeUnretainedValue().take(event) }
            }
        }

        private func take(_ event: ctoml_event) {
            let bytes = UnsafeRawBufferPointer(start: event.text, count: event.text_bytes)
            let text = String(decoding: bytes, as: UTF8.self)
            let value: TOML
            switch event.kind {
            case CTOML_ERROR:
                fault = (text, event.line, event.column)
                return
            case CTOML_TABLE, CTOML_ARRAY: return open.append((event.kind == CTOML_TABLE, []))
            case CTOML_END:
                let (isTable, members) = open.removeLast()
                value = isTable ? .table(members) : .array(members.map(\.value))
            default: value = event.kind == CTOML_STRING ? .string(text) : .other(text)
            }
            open[open.count - 1].members.append((String(cString: event.key), value))
        }
    }
}

import ByteStreams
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

    /// An unknown escape such as `\$` stands for itself, as in Dokploy.
    init(_ text: String) throws {
        let source = TOMLSource(text)
        if let line = source.firstLine(withMoreDotsThan: Self.dotsPerLine) {
            throw CommandFailure("line \(line) has more than \(Self.dotsPerLine) dots")
        }
        let builder = Builder(source.withLiteralUnknownEscapes)
        if let (reason, line, column) = builder.fault {
            throw CommandFailure("line \(line), column \(column): \(reason)")
        }
        self = builder.open[0].members[0].value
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

/// Why a file of SOPS cannot be read. The message never contains decrypted text.
public struct SOPSError: Error, Hashable, Sendable, CustomStringConvertible {
    public let description: String

    init(_ description: String) { self.description = description }

    static let tooDeep = SOPSError("it is nested deeper than \(SOPSLimits.nestingLevels) levels")
}

enum SOPSLimits {
    static let nestingLevels = 100
    /// Values of a YAML file, with aliases expanded.
    static let values = 200_000
}

/// The content of a file, in any of the formats.
indirect enum Tree: Hashable, Sendable {
    case null
    /// Bytes, because the content of a binary file is no text.
    case text([UInt8])
    /// A number.
    case number(String)
    case time(String)
    case flag(Bool)
    case comment([UInt8])
    case list([Tree])
    /// In the order of the file, on which the MAC depends.
    case map([Entry])

    struct Entry: Hashable, Sendable {
        /// Empty for a comment.
        var key: String
        var value: Tree
    }

    init(_ text: some StringProtocol) { self = .text(Array(text.utf8)) }

    var entries: [Entry] { if case .map(let entries) = self { entries } else { [] } }
    var items: [Tree] { if case .list(let items) = self { items } else { [] } }
    var isComment: Bool { if case .comment = self { true } else { false } }

    /// A scalar as text.
    var string: String? {
        switch self {
        case .text(let bytes): String(decoding: bytes, as: UTF8.self)
        case .number(let text), .time(let text): text
        case .flag(let value): "\(value)"
        case .null, .comment, .list, .map: nil
        }
    }

    subscript(key: String) -> Tree? { entries.first { $0.key == key }?.value }

    func without(_ key: String) -> Tree { .map(entries.filter { $0.key != key }) }

    /// The scalars by their paths, as SOPS flattens its metadata for dotenv and INI: `age__list_0__map_enc`.
    func flattened(_ path: String = "") -> [(key: String, value: String)] {
        switch self {
        case .list(let items): items.enumerated().flatMap { $1.flattened("\(path)__list_\($0)") }
        case .map(let entries): entries.flatMap { $0.value.flattened(path.isEmpty ? $0.key : "\(path)__map_\($0.key)") }
        default: string.map { [(path, $0)] } ?? []
        }
    }
}

extension String {
    /// A number as Go's `FormatFloat(x, 'f', -1, 64)` writes it, which is what the MAC covers: `1e-7` is `0.0000001`.
    var withoutExponent: String {
        switch lowercased() {
        case ".inf", "+.inf": return "+Inf"
        case "-.inf": return "-Inf"
        case ".nan": return "NaN"
        default: break
        }
        let parts = lowercased().split(separator: "e")
        guard parts.count == 2, let exponent = Int(parts[1]), (-400...400).contains(exponent) else { return self }
        let mantissa = parts[0].drop { $0 == "-" }
        var digits = mantissa.filter { $0 != "." }
        let point = mantissa.prefix { $0 != "." }.count + exponent
        if point <= 0 {
            digits = "0." + String(repeating: "0", count: -point) + digits
        } else if point >= digits.count {
            digits += String(repeating: "0", count: point - digits.count)
        } else {
            digits.insert(".", at: digits.index(digits.startIndex, offsetBy: point))
        }
        return (hasPrefix("-") ? "-" : "") + digits
    }

    /// In double quotes, as JSON and YAML both read it.
    var quoted: String {
        var result = "\""
        for scalar in unicodeScalars {
            switch scalar.value {
            case 0x22, 0x5c: result += "\\\(scalar)"
            case 0x0a: result += "\\n"
            case 0..<0x20, 0x7f...0x9f, 0x2028, 0x2029, 0xfeff, 0xfffe, 0xffff:
                let digits = String(scalar.value, radix: 16)
                result += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }
}

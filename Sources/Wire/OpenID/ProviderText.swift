import DockerSchema
import Primitives

extension JSONValue {
    /// Nil unless the bytes are a JSON object.
    init?(object bytes: [UInt8]) {
        guard let value: JSONValue = try? DockerJSON.decode(JSONValue.self, from: bytes), case .object = value else {
            return nil
        }
        self = value
    }

    var text: String? { if case .string(let text) = self { text } else { nil } }

    /// The strings of an array, or a single string.
    var texts: [String]? {
        if case .array(let items) = self { return items.compactMap(\.text) }
        return text.map { [$0] }
    }

    /// A NumericDate of RFC 7519.
    var time: Timestamp? {
        let seconds: Int64? =
            switch self {
            case .integer(let whole): whole
            case .number(let fraction): Int64(exactly: fraction.rounded(.down))
            default: nil
            }
        return seconds.map { Timestamp.zero + .seconds(min(max($0, 0), Int64.max / 1_000_000_000)) }
    }
}

extension String {
    /// Text of the provider, in quotes, shortened and without control characters.
    var quoted: String {
        let scalars: [Unicode.Scalar] = shortened(toScalars: OpenIDLimits.quotedScalars).unicodeScalars.map {
            $0.properties.generalCategory == .control ? " " : $0
        }
        return "\"" + String(String.UnicodeScalarView(scalars)) + "\""
    }

    /// Compares bytes. `==` also equates different spellings in Unicode, such as K and the Kelvin sign.
    func isExactly(_ other: String?) -> Bool { other?.utf8.elementsEqual(utf8) == true }

    /// Whether it is printable ASCII without spaces.
    var isWord: Bool { !isEmpty && utf8.allSatisfy { (0x21...0x7e).contains($0) } }

    /// Base64 as JOSE writes it (RFC 7515 §2).
    init(base64URLOf bytes: some Sequence<UInt8>) {
        self = Base64.encode(Array(bytes)).replacing("+", with: "-").replacing("/", with: "_").replacing("=", with: "")
    }

    /// The fields as `application/x-www-form-urlencoded`.
    init(form fields: [(name: String, value: String)]) {
        self = fields.map { "\($0.name)=\($0.value.percentEncoded)" }.joined(separator: "&")
    }

    /// Whether it is an HTTPS address without an account and a fragment.
    var isSecureAddress: Bool {
        hasPrefix("https://") && isWord && !contains("#") && !contains("\\") && !hostAndPort.isEmpty
            && hostAndPort.utf8.allSatisfy { $0.isLetterOrDigit || "-._:[]".utf8.contains($0) }
    }

    var hostAndPort: String { String(dropFirst("https://".count).prefix { !"/?".contains($0) }) }

    var withoutTrailingSlash: String { hasSuffix("/") ? String(dropLast()) : self }
}

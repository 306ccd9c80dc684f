public import Primitives

/// The parsed body of a request to create a secret or config.
public struct NewPayload: Hashable, Sendable {
    public var name: String
    public var labels: [String: String]
    public var data: [UInt8]
    public var isTemplate = false

    /// - Parameter json: a ``Docker/PayloadSpec``.
    /// - Throws: ``Failure`` `invalidArgument`, naming the malformed field.
    public init(json: [UInt8]) throws(Failure) {
        if let plain = PlainPayload(json) {
            (name, labels, data) = (plain.name, [:], plain.data)
        } else {
            let spec = try DockerJSON.decode(Docker.PayloadSpec.self, from: json)
            (name, labels, data) = (spec.Name ?? "", spec.Labels ?? [:], try spec.bytes())
            isTemplate = try spec.isTemplate()
        }
    }
}

extension Docker.PayloadSpec {
    /// - Throws: ``Failure`` `invalidArgument` for an unsupported template driver.
    public func isTemplate() throws(Failure) -> Bool {
        guard let name = Templating?.Name?.nonEmpty else { return false }
        guard name == Docker.templateDriver else {
            throw Failure(
                .invalidArgument, "Templating.Name: \"\(name)\" is not supported; use \(Docker.templateDriver)")
        }
        return true
    }
}

/// Fast path for `{"Name":"…","Data":"…"}` without labels or escapes, as most programs send it. It parses in one pass,
/// whereas the general decoder copies the content several times. Any other input, valid or not, is left to that
/// decoder.
struct PlainPayload {
    private(set) var name = ""
    private(set) var data: [UInt8] = []

    init?(_ json: [UInt8]) {
        var scanner = Scanner(json: json)
        var (hasName, hasData) = (false, false)
        guard scanner.skip("{") else { return nil }
        repeat {
            guard let key = scanner.text(), scanner.skip(":"), let value = scanner.text() else { return nil }
            switch String(decoding: json[key], as: UTF8.self) {
            case "Name" where !hasName:
                guard let text = String(validating: json[value], as: UTF8.self) else { return nil }
                name = text
                hasName = true
            case "Data" where !hasData:
                let content = json.withUnsafeBufferPointer { Base64.decode(UnsafeBufferPointer(rebasing: $0[value])) }
                guard let content else { return nil }
                data = content
                hasData = true
            default: return nil
            }
        } while scanner.skip(",")
        guard scanner.skip("}"), scanner.isAtEnd else { return nil }
    }

    private struct Scanner {
        let json: [UInt8]
        private var position = 0

        init(json: [UInt8]) { self.json = json }

        var isAtEnd: Bool {
            mutating get {
                skipSpace()
                return position == json.count
            }
        }

        private mutating func skipSpace() {
            while position < json.count, [0x20, 0x0a, 0x0d, 0x09].contains(json[position]) { position += 1 }
        }

        mutating func skip(_ character: Unicode.Scalar) -> Bool {
            skipSpace()
            guard position < json.count, json[position] == UInt8(ascii: character) else { return false }
            position += 1
            return true
        }

        /// The range of the next string's content; nil if it has escapes or is malformed.
        mutating func text() -> Range<Int>? {
            guard skip("\"") else { return nil }
            let start = position
            while position < json.count {
                let byte = json[position]
                if byte == UInt8(ascii: "\"") {
                    position += 1
                    return start..<position - 1
                }
                if byte == UInt8(ascii: "\\") || byte < 0x20 { return nil }
                position += 1
            }
            return nil
        }
    }
}

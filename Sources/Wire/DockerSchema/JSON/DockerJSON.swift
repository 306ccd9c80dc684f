import FoundationEssentials
public import Primitives

/// Reads and writes JSON as Docker does.
public enum DockerJSON {
    /// Keys are sorted, so that equal values are equal bytes.
    public static func encode(_ value: some Encodable, pretty: Bool = false) throws -> [UInt8] {
        guard pretty else { return try JSONWriter.bytes(of: value) }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes, .prettyPrinted]
        return [UInt8](try encoder.encode(value))
    }

    /// The same as ``encode(_:pretty:)`` as text.
    public static func text(_ value: some Encodable, pretty: Bool = false) throws -> String {
        String(decoding: try encode(value, pretty: pretty), as: UTF8.self)
    }

    /// Decodes JSON. As in Docker, field names match case-insensitively, and map keys exactly.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field and what it should be.
    public static func decode<Value: Decodable>(
        _ type: Value.Type, from bytes: some Sequence<UInt8>
    ) throws(Failure) -> Value {
        try explained { try JSONReader.read(type, from: try JSONParser.parse(bytes)) }
    }

    /// Decodes a daemon's response as Docker clients do: fields missing from an older version's response become empty
    /// values.
    ///
    /// - Throws: like ``decode(_:from:)``, on a type mismatch.
    public static func decode<Value: Decodable>(
        _ type: Value.Type = Value.self, answer bytes: some Sequence<UInt8>
    ) throws(Failure) -> Value {
        try explained { try JSONReader.read(type, from: try JSONParser.parse(bytes), fillsGaps: true) }
    }

    fileprivate static func explained<Value>(_ read: () throws -> Value) throws(Failure) -> Value {
        do {
            return try read()
        } catch let error as DecodingError {
            throw Failure(.invalidArgument, explanation(of: error))
        } catch {
            throw Failure(.invalidArgument, invalid, cause: error)
        }
    }

    /// Reads base64 in the standard or the URL alphabet, padded or not; nil for anything else.
    public static func bytes(base64 text: String) -> [UInt8]? {
        Base64.decode(text)
    }

    public static func base64(_ bytes: [UInt8]) -> String {
        Base64.encode(bytes)
    }

    private static let invalid = "the body is not valid JSON"

    private static func explanation(of error: DecodingError) -> String {
        func path(_ context: DecodingError.Context, _ last: (any CodingKey)? = nil) -> String {
            let path = context.codingPath + (last.map { [$0] } ?? [])
            return path.isEmpty ? "the body" : path.joined
        }
        switch error {
        case .typeMismatch(let type, let context): return "\(path(context)): expected \(name(of: type))"
        case .valueNotFound(let type, let context): return "\(path(context)): null where \(name(of: type)) is expected"
        case .keyNotFound(let key, let context): return "\(path(context, key)) is missing"
        case .dataCorrupted(let context):
            return context.codingPath.isEmpty
                ? "\(invalid): \(context.debugDescription)"
                : "\(path(context)): \(context.debugDescription)"
        @unknown default: return invalid
        }
    }

    private static func name(of type: any Any.Type) -> String {
        switch type {
        case is String.Type: "a string"
        case is Bool.Type: "true or false"
        case is Double.Type, is Float.Type: "a number"
        case is any FixedWidthInteger.Type: "a whole number in the range of \(type)"
        case is any JSONListMarker.Type: "a list"
        default: "an object"
        }
    }
}

private protocol JSONListMarker {}
extension Array: JSONListMarker {}

/// A decoded request body, which can report the fields it sets that the cluster does not support.
public struct RequestBody<Value: Codable & Sendable>: Sendable {
    public var value: Value
    private let text: JSONText

    /// - Throws: ``Failure`` with code `invalidArgument`, naming the malformed field.
    public init(decoding bytes: some Sequence<UInt8>, as type: Value.Type = Value.self) throws(Failure) {
        (value, text) = try DockerJSON.explained {
            let text = try JSONParser.parse(bytes)
            return (try JSONReader.read(type, from: text), text)
        }
    }

    /// The body as the client wrote it.
    var json: JSONValue { JSONValue(text) }

    /// Reads the body again as another type, for a field that `Value` does not declare.
    public func reread<Other: Decodable>(as type: Other.Type) throws(Failure) -> Other {
        try DockerJSON.explained { try JSONReader.read(type, from: text) }
    }

    /// The paths of unsupported fields as the client spelled them:
    /// `TaskTemplate.ContainerSpec.Privileges.SELinuxContext`.
    public func unsupported() throws(Failure) -> [String] {
        let unknown = UnknownFields()
        _ = try DockerJSON.explained { try JSONReader.read(Value.self, from: text, unknown: unknown) }
        return unknown.paths
    }

    /// Rejects strings with a zero byte, at which the kernel would truncate them.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    public func checkZeroBytes() throws(Failure) {
        guard let path = text.pathOfZeroByte else { return }
        throw Failure(.invalidArgument, "\(path.joined): texts must not contain zero bytes")
    }

    /// One warning per unsupported field.
    ///
    /// - Parameter parameters: the parameters that were read from the query. dockerode repeats them in the body.
    public func warnings(besides parameters: Set<String> = []) throws(Failure) -> [String] {
        try unsupported().filter { !parameters.contains($0) }.map { "\($0) is not supported and was ignored" }
    }
}

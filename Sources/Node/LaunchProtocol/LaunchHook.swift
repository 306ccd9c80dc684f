public import Primitives

/// A program of the node that completes a container's root, as a hook of the OCI runtime specification does.
public struct LaunchHook: Hashable, Sendable, LaunchCodable {
    /// The namespaces in which a hook runs. All hooks of the node's run first.
    public enum Place: UInt8, Hashable, Sendable {
        /// `createRuntime` and `prestart`.
        case node = 0
        /// `createContainer`. Paths are still those of the node.
        case container = 1
    }

    /// The `stage` of a hook's ``LaunchFailure``.
    public static let stage: String = "device hook"

    public var place: Place
    public var path: String
    /// Begins with the program's name; if empty, the name is ``path``.
    public var arguments: [String]
    /// `KEY=VALUE`. The hook gets no other variables.
    public var environment: [String]
    public var timeoutSeconds: UInt32

    public init(_ place: Place, path: String, arguments: [String], environment: [String], timeoutSeconds: UInt32) {
        self.place = place
        self.path = path
        self.arguments = arguments
        self.environment = environment
        self.timeoutSeconds = timeoutSeconds
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(place.rawValue)
        writer.write(path)
        writer.write(arguments)
        writer.write(environment)
        writer.write(timeoutSeconds)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        place = try reader.readCase()
        path = try reader.readText()
        arguments = try reader.readTexts()
        environment = try reader.readTexts()
        timeoutSeconds = try reader.readUInt32()
    }
}

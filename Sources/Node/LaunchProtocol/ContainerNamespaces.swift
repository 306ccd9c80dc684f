public import Primitives

/// The source of each of a container's namespaces.
public struct ContainerNamespaces: Hashable, Sendable, LaunchCodable {
    public enum Source: Hashable, Sendable {
        /// A new one, which ends with the container.
        case own
        /// The host's namespace.
        case host
        /// Another container's namespace, identified by the host pid of a process in it.
        case ofProcess(Int32)
    }

    public var network = Source.own
    /// The supervisor takes the interfaces of a joined network down when the process that has it exits.
    public var disconnectsWithOwner = false
    /// If it is shared, the supervisor kills the container's other processes when the first one exits.
    public var process = Source.own
    /// Also determines /dev/shm and /dev/mqueue.
    public var interProcess = Source.own
    public var hostname = Source.own

    public init() {}

    public func write(to writer: inout ByteWriter) {
        for source in [network, process, interProcess, hostname] { source.write(to: &writer) }
        if writer.version >= 7 { writer.write(disconnectsWithOwner) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        network = try Source(from: &reader)
        process = try Source(from: &reader)
        interProcess = try Source(from: &reader)
        hostname = try Source(from: &reader)
        if reader.version >= 7 { disconnectsWithOwner = try reader.readBool() }
    }
}

extension ContainerNamespaces.Source: LaunchCodable {
    private enum Tag: UInt8 {
        case own = 0
        case host = 1
        case process = 2
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .own: writer.write(Tag.own.rawValue)
        case .host: writer.write(Tag.host.rawValue)
        case .ofProcess(let pid):
            writer.write(Tag.process.rawValue)
            writer.write(pid)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .own: self = .own
        case .host: self = .host
        case .process: self = .ofProcess(try reader.readInt32())
        }
    }
}

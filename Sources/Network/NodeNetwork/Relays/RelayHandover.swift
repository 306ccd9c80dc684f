import LinuxSystem
import Primitives
import Synchronization

/// The relay state that a network process hands to its successor: one message per TCP connection, then one per UDP
/// flow.
struct RelayHandover: Sendable {
    var connections: [HandedConnection] = []
    var flows: [HandedFlow] = []

    var messages: [ProcessSocket.Message] { connections.map(\.message) + flows.map(\.message) }

    mutating func take(_ message: ProcessSocket.Message) throws(DecodeError) {
        var reader = ByteReader(message.bytes)
        let version = try reader.readUInt16()
        switch version {
        case HandedConnection.version: connections.append(try HandedConnection(from: &reader, message.descriptors))
        case HandedFlow.version: flows.append(try HandedFlow(from: &reader, message.descriptors))
        default: throw DecodeError("a relay's message of the unknown version \(version)", offset: 0)
        }
    }
}

/// A relayed connection, with the bytes that were read but not forwarded yet.
struct HandedConnection: Sendable {
    /// Stands where a session message has its version, so that an older process without relays stops reading here.
    static let version: UInt16 = 0x0100

    var client: SharedDescriptor
    var container: SharedDescriptor
    var sentByClient = RelayedBytes()
    var sentByContainer = RelayedBytes()

    var message: ProcessSocket.Message {
        var writer = ByteWriter()
        writer.write(HandedConnection.version)
        sentByClient.write(to: &writer)
        sentByContainer.write(to: &writer)
        return ProcessSocket.Message(bytes: writer.bytes, descriptors: [client, container])
    }
}

extension HandedConnection {
    fileprivate init(from reader: inout ByteReader, _ descriptors: [SharedDescriptor]) throws(DecodeError) {
        guard descriptors.count == 2 else {
            throw DecodeError("a connection with \(descriptors.count) sockets in place of 2", offset: 0)
        }
        self.init(
            client: descriptors[0], container: descriptors[1], sentByClient: try RelayedBytes(from: &reader),
            sentByContainer: try RelayedBytes(from: &reader))
    }
}

/// The UDP flow of one client. The container identifies the client by this socket's port.
struct HandedFlow: Sendable {
    /// See ``HandedConnection/version``.
    static let version: UInt16 = 0x0101

    var relay: PortRelay
    var caller: IPv6Socket.Caller
    var socket: SharedDescriptor

    var message: ProcessSocket.Message {
        var writer = ByteWriter()
        writer.write(HandedFlow.version)
        writer.writePrefixed(string: relay.description)
        writer.writePrefixed(bytes: caller.bytes)
        return ProcessSocket.Message(bytes: writer.bytes, descriptors: [socket])
    }
}

extension HandedFlow {
    fileprivate init(from reader: inout ByteReader, _ descriptors: [SharedDescriptor]) throws(DecodeError) {
        let relay = PortRelay(try reader.readPrefixedString(maximum: RelayLimits.handedBytes))
        let caller = IPv6Socket.Caller(bytes: Array(try reader.readPrefixedBytes(maximum: RelayLimits.handedBytes)))
        guard let relay, let caller, let socket = descriptors.first else {
            throw DecodeError("a flow without its port, sender or socket", offset: 0)
        }
        self.init(relay: relay, caller: caller, socket: socket)
    }
}

/// Passes the handover from the relay loop to the thread that sends it.
final class RelayHandoverBox: Sendable {
    private let content = Mutex(RelayHandover())

    func put(_ handover: RelayHandover) { content.withLock { $0 = handover } }
    func take() -> RelayHandover {
        content.withLock { content in
            defer { content = RelayHandover() }
            return content
        }
    }
}

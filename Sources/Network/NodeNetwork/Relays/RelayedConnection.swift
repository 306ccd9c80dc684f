import Glibc
import LinuxSystem

/// A client's IPv6 connection, paired with the IPv4 connection to the container.
struct RelayedConnection {
    fileprivate struct Side {
        var socket: SharedDescriptor
        var token: UInt64
        var interest: EventQueue.Interest = []
        /// The bytes received from this side.
        var sent = RelayedBytes()

        /// Whether the connection is established. A shutdown while it is still connecting would abort it.
        var isConnected: Bool {
            var address = sockaddr_storage()
            var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
            return withUnsafeMutableBytes(of: &address) { bytes in
                bytes.withMemoryRebound(to: sockaddr.self) { pointer in
                    pointer.baseAddress.map { getpeername(socket.descriptor.number, $0, &length) } == 0
                }
            }
        }
    }

    private var client: Side
    private var container: Side

    /// The tokens identify the sockets in the event queue.
    init(client: (SharedDescriptor, token: UInt64), container: (SharedDescriptor, token: UInt64)) {
        self.client = Side(socket: client.0, token: client.token)
        self.container = Side(socket: container.0, token: container.token)
        for socket in [client.0, container.0] {
            // Send each chunk at once, and use keepalives to detect a client that has vanished.
            RelayedConnection.set(socket, Int32(IPPROTO_TCP), TCP_NODELAY, Int32(1))
            RelayedConnection.set(socket, SOL_SOCKET, SO_KEEPALIVE, Int32(1))
        }
    }

    /// Resumes a connection from a handover.
    ///
    /// - Parameter token: creates a token for each of the sockets.
    init(_ handed: HandedConnection, _ token: () -> UInt64) {
        client = Side(socket: handed.client, token: token(), sent: handed.sentByClient)
        container = Side(socket: handed.container, token: token(), sent: handed.sentByContainer)
        for side in [client, container] {
            RelayedConnection.set(side.socket, SOL_SOCKET, SO_LINGER, linger(l_onoff: 0, l_linger: 0))
        }
    }

    /// Releases the open sockets for a handover. If they never reach the other process, the connection is reset.
    func handOver(_ events: borrowing EventQueue) -> HandedConnection {
        for side in [client, container] where !side.interest.isEmpty { try? events.remove(side.socket.descriptor) }
        breakOff()
        return HandedConnection(
            client: client.socket, container: container.socket, sentByClient: client.sent,
            sentByContainer: container.sent)
    }

    var tokens: [UInt64] { [client.token, container.token] }

    /// Forwards the available data, and updates the sockets' event interest.
    ///
    /// - Returns: whether the connection is still open.
    /// - Throws: if one side has reset the connection. The other side must then be reset too.
    mutating func carry(_ events: borrowing EventQueue) throws(Errno) -> Bool {
        try client.pass(to: container)
        try container.pass(to: client)
        if client.sent.isOver && container.sent.isOver { return false }
        try client.watch(receiving: container.sent, events)
        try container.watch(receiving: client.sent, events)
        return true
    }

    func breakOff() {
        for side in [client, container] { RelayedConnection.breakOff(side.socket) }
    }

    /// Makes closing the socket send a reset, so that the peer learns that data is missing.
    static func breakOff(_ socket: SharedDescriptor) {
        set(socket, SOL_SOCKET, SO_LINGER, linger(l_onoff: 1, l_linger: 0))
    }

    private static func set<Value>(_ socket: SharedDescriptor, _ level: Int32, _ option: Int32, _ value: Value) {
        withUnsafeBytes(of: value) { bytes in
            _ = setsockopt(socket.descriptor.number, level, option, bytes.baseAddress, socklen_t(bytes.count))
        }
    }
}

extension RelayedConnection.Side {
    fileprivate mutating func pass(to receiver: Self) throws(Errno) {
        for _ in 0..<RelayLimits.piecesAtOnce {
            switch sent.next {
            case .read:
                do throws(Errno) {
                    sent.received(try socket.descriptor.read(upTo: RelayLimits.pieceBytes))
                } catch {
                    if error == .tryAgain { return }
                    throw error
                }
            case .write(let bytes):
                let count = try InternetSocket.write(bytes, to: receiver.socket.descriptor)
                if count == 0 { return }
                sent.wrote(count)
            case .end:
                if !receiver.isConnected { return }
                guard shutdown(receiver.socket.descriptor.number, Int32(SHUT_WR)) == 0 else { throw Errno.current }
                sent.ended()
            case nil: return
            }
        }
    }

    fileprivate mutating func watch(receiving other: RelayedBytes, _ events: borrowing EventQueue) throws(Errno) {
        var wanted: EventQueue.Interest = []
        if sent.next == .read { wanted.insert(.readable) }
        switch other.next {
        case .write, .end: wanted.insert(.writable)
        case .read, nil: break
        }
        if wanted == interest { return }
        // A socket with no interest would still report its hangup endlessly, so remove it.
        if wanted.isEmpty {
            try events.remove(socket.descriptor)
        } else if interest.isEmpty {
            try events.add(socket.descriptor, token: token, wanted)
        } else {
            try events.change(socket.descriptor, token: token, wanted)
        }
        interest = wanted
    }
}

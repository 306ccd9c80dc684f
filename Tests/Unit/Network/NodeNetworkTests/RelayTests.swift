import Glibc
import LinuxSystem
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct RelayedBytesTests {
    @Test func `Relayed bytes survive partial writes, and EOF is forwarded last`() {
        var sent = RelayedBytes()
        #expect(sent.next == .read)
        sent.received([1, 2, 3])
        sent.wrote(2)
        #expect(sent.next == .write([3]))
        sent.wrote(1)
        #expect(sent.next == .read)
        sent.received([])
        #expect(sent.next == .end && !sent.isOver)
        sent.ended()
        #expect(sent.next == nil && sent.isOver)
    }

    @Test func `The relay buffer round-trips through serialization in every state`() throws {
        var sent = RelayedBytes()
        func expectSame() throws {
            var writer = ByteWriter()
            sent.write(to: &writer)
            var reader = ByteReader(writer.bytes)
            let read = try RelayedBytes(from: &reader)
            #expect(read.next == sent.next && read.isOver == sent.isOver && reader.isAtEnd)
        }
        try expectSame()
        sent.received([1, 2, 3])
        sent.wrote(1)
        #expect(sent.next == .write([2, 3]))
        try expectSame()
        sent.wrote(2)
        sent.received([])
        try expectSame()
        sent.ended()
        try expectSame()
    }
}

/// The relays' thread with real sockets on the loopback.
@Suite(.enabled(if: NodeNetwork.hasIPv6, "needs IPv6")) struct RelayTests {
    private static let loopback = IPv6Address(value: 1)

    private struct Node {
        let thread: LoopThread<RelayLoop>

        /// Publishes a port that relays to `port` on 127.0.0.1.
        func publish(_ transport: PortRelay.Transport, to port: UInt16) throws -> (relay: PortRelay, port: UInt16) {
            let relay = PortRelay(transport, 0, at: RelayTests.loopback)
            let socket = SharedDescriptor(try relay.open())
            thread.post(.serve(relay, socket, port: port))
            return (relay, try InternetSocket.port(of: socket.descriptor))
        }
    }

    private func withNode(_ body: (Node) throws -> Void) throws {
        let thread = try LoopThread<RelayLoop>()
        try thread.start(name: "relays") { RelayLoop(target: "127.0.0.1") { Issue.record("\($0): \($1)") } }
        defer { thread.stop() }
        try body(Node(thread: thread))
    }

    private func isReady(_ socket: SharedDescriptor) -> Bool {
        var polled = pollfd(fd: socket.descriptor.number, events: Int16(POLLIN), revents: 0)
        return poll(&polled, 1, 10_000) == 1
    }

    private func listen() throws -> (socket: SharedDescriptor, port: UInt16) {
        let socket = SharedDescriptor(try InternetSocket.listenTCP("127.0.0.1", port: 0))
        return (socket, try InternetSocket.port(of: socket.descriptor))
    }

    private func call(_ port: UInt16) throws -> SharedDescriptor {
        SharedDescriptor(try InternetSocket.connectTCP("::1", port: port))
    }

    private func accept(_ listener: SharedDescriptor) throws -> SharedDescriptor {
        #expect(isReady(listener))
        guard let socket = InternetSocket.accept(listener.descriptor) else { throw Errno.current }
        return SharedDescriptor(socket)
    }

    private func read(_ socket: SharedDescriptor) throws(Errno) -> [UInt8] {
        guard isReady(socket) else { throw .timedOut }
        return try socket.descriptor.read(upTo: 1 << 16)
    }

    /// Sends `count` bytes and then EOF, and returns how many bytes the receiver got.
    private func send(_ count: Int, from sender: SharedDescriptor, to receiver: SharedDescriptor) throws -> Int {
        let piece = [UInt8](repeating: 7, count: 1 << 16)
        var (sent, received) = (0, 0)
        while true {
            if sent < count {
                sent += try InternetSocket.write(piece.prefix(count - sent), to: sender.descriptor)
                if sent == count { shutdown(sender.descriptor.number, Int32(SHUT_WR)) }
            }
            let bytes = try read(receiver)
            if bytes.isEmpty { return received }
            received += bytes.count
        }
    }

    @Test func `A connection relays both directions, and each closes independently`() throws {
        try withNode { node in
            let container = try listen()
            let client = try call(try node.publish(.tcp, to: container.port).port)
            let server = try accept(container.socket)
            #expect(try send(5_000_000, from: client, to: server) == 5_000_000)
            #expect(try send(5_000_001, from: server, to: client) == 5_000_001)
        }
    }

    @Test func `The client is reset when the container resets or refuses the connection`() throws {
        try withNode { node in
            let container = try listen()
            let client = try call(try node.publish(.tcp, to: container.port).port)
            do {
                let server = try accept(container.socket)
                var atOnce = linger(l_onoff: 1, l_linger: 0)
                setsockopt(
                    server.descriptor.number, SOL_SOCKET, SO_LINGER, &atOnce, socklen_t(MemoryLayout<linger>.size))
            }
            #expect(throws: Errno(ECONNRESET)) { try read(client) }

            let nobody = SharedDescriptor(try InternetSocket.bindUDP("127.0.0.1", port: 0))
            let refused = try node.publish(.tcp, to: try InternetSocket.port(of: nobody.descriptor))
            let caller = try call(refused.port)
            #expect(throws: Errno(ECONNRESET)) { try read(caller) }
        }
    }

    @Test func `Each sender of datagrams gets its own answers`() throws {
        try withNode { node in
            let container = SharedDescriptor(try InternetSocket.bindUDP("127.0.0.1", port: 0))
            let port = try node.publish(.udp, to: try InternetSocket.port(of: container.descriptor)).port
            let senders = try (1...2).map { _ in SharedDescriptor(try InternetSocket.connectUDP("::1", port: port)) }
            for (number, sender) in senders.enumerated() { try sender.descriptor.write(all: [UInt8(number)]) }
            let batch = DatagramBatch()
            var answered = 0
            while answered < senders.count {
                try #require(isReady(container))
                let count = batch.receive(from: container.descriptor)
                for index in 0..<count {
                    batch.room.copyBytes(from: Array(batch[index]) + [9])
                    batch.answer(index, byteCount: 2)
                }
                batch.send(on: container.descriptor)
                answered += count
            }
            #expect(try senders.map { try read($0) } == [[0, 9], [1, 9]])
        }
    }

    /// Stops a loop as an upgrade does, and returns the handover as the next process receives it over the socket.
    private func handOver(_ node: Node) throws -> RelayHandover {
        let place = RelayHandoverBox()
        node.thread.post(.handOver(place))
        try node.thread.settle()
        let pair = try MessageSocket.makePair()
        let former = ProcessSocket(pair.first)
        let next = ProcessSocket(pair.second)
        try SessionTransfer.send([], place.take(), over: former)
        return SessionTransfer.receive(over: next).relays
    }

    @Test func `A connection survives a handover to another loop, with its buffered data`() throws {
        let container = try listen()
        var (ends, sent): ([SharedDescriptor], Int) = ([], 0)
        var handover = RelayHandover()
        try withNode { node in
            let client = try call(try node.publish(.tcp, to: container.port).port)
            ends = [client, try accept(container.socket)]
            // Send more than the socket buffers hold, so that some data is buffered in the loop.
            let piece = [UInt8](repeating: 7, count: 1 << 16)
            var rests = 0
            while rests < 3 {
                let count = try InternetSocket.write(piece[...], to: client.descriptor)
                sent += count
                if count == 0 { usleep(20_000) }
                rests = count == 0 ? rests + 1 : 0
            }
            handover = try handOver(node)
        }
        #expect(handover.connections.count == 1)
        try withNode { node in
            node.thread.post(.resume(handover))
            let received = (
                try send(1_000_000, from: ends[0], to: ends[1]), try send(10, from: ends[1], to: ends[0])
            )
            #expect(received == (sent + 1_000_000, 10))
        }
    }

    @Test func `A connection is reset if its handover is not resumed`() throws {
        try withNode { node in
            let container = try listen()
            let client = try call(try node.publish(.tcp, to: container.port).port)
            let server = try accept(container.socket)
            let count = try handOver(node).connections.count
            #expect(count == 1)
            #expect(throws: Errno(ECONNRESET)) { try read(client) }
            #expect(throws: Errno(ECONNRESET)) { try read(server) }
        }
    }

    @Test func `A UDP client keeps its relayed source port across a handover`() throws {
        let container = SharedDescriptor(try InternetSocket.bindUDP("127.0.0.1", port: 0))
        let target = try InternetSocket.port(of: container.descriptor)
        let relay = PortRelay(.udp, 0, at: Self.loopback)
        let socket = SharedDescriptor(try relay.open())
        let client = SharedDescriptor(
            try InternetSocket.connectUDP("::1", port: try InternetSocket.port(of: socket.descriptor)))
        let batch = DatagramBatch()
        var ports: [UInt16] = []
        func ask() throws {
            try client.descriptor.write(all: [7])
            try #require(isReady(container))
            let count = batch.receive(from: container.descriptor)
            try #require(count == 1)
            ports.append(batch.sender(of: 0).port)
        }
        var handover = RelayHandover()
        try withNode { node in
            node.thread.post(.serve(relay, socket, port: target))
            try ask()
            handover = try handOver(node)
        }
        try withNode { node in
            node.thread.post(.serve(relay, socket, port: target))
            node.thread.post(.resume(handover))
            // Reply to the datagram that came through the previous loop.
            batch.room.copyBytes(from: [UInt8(9)])
            batch.answer(0, byteCount: 1)
            batch.send(on: container.descriptor)
            #expect(try read(client) == [9])
            try ask()
        }
        #expect(Set(ports).count == 1, "\(ports)")
    }

    @Test func `A connection handover message is not decoded as a session, and needs both descriptors`() throws {
        let null = SharedDescriptor(try File.open("/dev/null", O_RDWR))
        let message = HandedConnection(client: null, container: null).message
        var bytes = message.bytes
        #expect(throws: DecodeError.self) { try PeerHandover(wiping: &bytes) }
        var handover = RelayHandover()
        #expect(throws: DecodeError.self) {
            try handover.take(ProcessSocket.Message(bytes: message.bytes, descriptors: [null]))
        }
        try handover.take(message)
        #expect(handover.connections.count == 1)
    }

    @Test func `Removing a relay frees its port and keeps its connections`() throws {
        try withNode { node in
            let container = try listen()
            let (relay, port) = try node.publish(.tcp, to: container.port)
            let client = try call(port)
            let server = try accept(container.socket)
            node.thread.post(.forget(relay))
            try node.thread.settle()
            _ = try IPv6Socket.listenTCP(Self.loopback, port: port)
            #expect(try send(10, from: client, to: server) == 10)
        }
    }
}

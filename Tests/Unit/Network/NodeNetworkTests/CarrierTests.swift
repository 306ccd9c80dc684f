import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

/// The carrier of the network process, run in a thread of the test and driven as the keeper drives it. It stops with
/// this object.
private final class Carrier {
    private let socket: ProcessSocket
    private var lastQuestion: UInt32 = 0
    /// nil until the carrier has reported it.
    private(set) var unreachable: Set<NodeID>?

    init(threads: Int = 1) throws {
        let pair = try MessageSocket.makePair()
        socket = ProcessSocket(pair.first)
        let channel = ProcessSocket(pair.second, isPatient: true)
        try SystemThread.start(name: "carrier") { _ = try? NetworkCarrier(channel, threads: threads).run() }
    }

    func ask(_ request: ProcessRequest, _ descriptors: [SharedDescriptor] = []) throws {
        try socket.send(request.bytes, descriptors)
    }

    func take(_ duty: NetworkDuty, _ descriptors: [SharedDescriptor] = []) throws {
        let (record, file) = try DutyRecord.make(duty.name, duty.bytes)
        try ask(.take(record), file + descriptors)
    }

    /// Returns the counters after all earlier requests are processed.
    func counters() throws -> [String: UInt64] {
        lastQuestion += 1
        try ask(.count(lastQuestion))
        while let message = try socket.receive() {
            let reply = try ProcessReply(bytes: message.bytes)
            if case .unreachable(let nodes) = reply {
                unreachable = nodes
                continue
            }
            guard case .counted(lastQuestion, let counters) = reply else {
                throw Failure(.internal, "\(reply)")
            }
            return counters.values
        }
        throw Failure(.unavailable, "the carrier has ended")
    }

    /// Reads replies until `count` duties are rejected, and returns their names.
    func refused(_ count: Int) throws -> Set<String> {
        var names: Set<String> = []
        while names.count < count, let message = try socket.receive() {
            let reply = try ProcessReply(bytes: message.bytes)
            guard case .refused(let name, _) = reply else { throw Failure(.internal, "\(reply)") }
            names.insert(name)
        }
        return names
    }

    func waitForSession() throws -> [String: UInt64] {
        let deadline = Clock.now + .seconds(20)
        while Clock.now < deadline {
            let values = try counters()
            if values["sessions"] == 1 { return values }
            usleep(20_000)
        }
        throw Failure(.deadlineExceeded, "no session after 20 s")
    }
}

/// The configuration of one of two nodes. Its socket outlives its carriers.
private struct Member {
    let socket: SharedDescriptor
    let membership: ClusterNetwork.Membership
    let endpoint: String

    init(_ number: UInt8) throws {
        socket = SharedDescriptor(try InternetSocket.bindUDP("127.0.0.1", port: 0))
        let port = try InternetSocket.port(of: socket.descriptor)
        endpoint = "127.0.0.1:\(port)"
        membership = .init(
            cluster: ClusterID(value: 1), node: NodeID(value: UInt128(number)), underlayAddress: "127.0.0.1",
            dataPathPort: port, keys: try #require(KeyPair(secretBytes: [UInt8](repeating: number, count: 32))))
    }

    func view(of other: Member) -> NetworkDuty {
        let peer = OverlayPeer(
            node: other.membership.node, key: other.membership.keys.publicKey.bytes, endpoint: other.endpoint)
        return .view(NetworkView(networks: [], endpoints: [], peers: [peer]))
    }

    func begin(_ carrier: Carrier) throws { try carrier.take(.membership(membership), [socket]) }
}

@Suite struct CarrierTests {
    enum Former: CaseIterable {
        case handsOver
        /// A version without handover support.
        case doesNotKnowHow
        case isKilled
    }

    /// A process is replaced while another node has a session with it.
    @Test(arguments: Former.allCases, [1, 3])
    func `A new process keeps the sessions after a handover, and handshakes otherwise`(
        former kind: Former, threads: Int
    ) throws {
        let (here, there) = (try Member(1), try Member(2))
        let other = try Carrier(threads: threads)
        try other.take(there.view(of: here))
        try there.begin(other)
        let former = try Carrier(threads: threads)
        try former.take(here.view(of: there))
        try here.begin(former)
        _ = try former.waitForSession()
        _ = try other.waitForSession()

        let next = try Carrier(threads: threads)
        try next.take(here.view(of: there))
        if kind != .isKilled {
            let pair = try MessageSocket.makePair()
            let taking = SharedDescriptor(try pair.second.descriptor.duplicate())
            try next.ask(.inherit, [taking])
            if kind == .handsOver {
                try former.ask(.handOver, [SharedDescriptor(try pair.first.descriptor.duplicate())])
            }
        }
        // Wait until the new carrier has received any handover, then stop the old one from reading the socket.
        _ = try next.counters()
        if kind != .handsOver { try former.ask(.drop(DutyName.membership)) }
        #expect(try former.counters()["sessions"] == nil)
        try here.begin(next)
        let counters = try next.waitForSession()
        #expect((counters["initiations_sent"] == 0) == (kind == .handsOver), "\(counters)")
    }

    @Test func `The carrier reports unreachable nodes and their recovery`() throws {
        let (here, there) = (try Member(1), try Member(2))
        let carrier = try Carrier()
        try carrier.take(here.view(of: there))
        try here.begin(carrier)
        func wait(for nodes: Set<NodeID>) throws {
            let deadline = Clock.now + .seconds(20)
            while carrier.unreachable != nodes {
                try #require(Clock.now < deadline, "\(String(describing: carrier.unreachable))")
                _ = try carrier.counters()
                usleep(20_000)
            }
        }
        try wait(for: [there.membership.node])
        let other = try Carrier()
        try other.take(there.view(of: here))
        try there.begin(other)
        try wait(for: [])
    }

    private func isReady(_ socket: borrowing OwnedDescriptor) -> Bool {
        var polled = pollfd(fd: socket.number, events: Int16(POLLIN), revents: 0)
        return poll(&polled, 1, 10_000) == 1
    }

    /// Returns both ends of a new TCP connection.
    private func connect() throws -> (SharedDescriptor, SharedDescriptor) {
        let listener = try InternetSocket.listenTCP("127.0.0.1", port: 0)
        let caller = SharedDescriptor(
            try InternetSocket.connectTCP("127.0.0.1", port: try InternetSocket.port(of: listener)))
        guard isReady(listener), let called = InternetSocket.accept(listener) else { throw Errno.current }
        return (caller, SharedDescriptor(called))
    }

    /// Such a connection comes from an IPv6 client.
    @Test func `A relayed connection survives successive process handovers`() throws {
        let (client, clientSide) = try connect()
        let (container, containerSide) = try connect()
        var former = try Carrier()
        let first = try MessageSocket.makePair()
        try former.ask(.inherit, [SharedDescriptor(try first.second.descriptor.duplicate())])
        try SessionTransfer.send(
            [], RelayHandover(connections: [HandedConnection(client: clientSide, container: containerSide)]),
            over: ProcessSocket(MessageSocket(try first.first.descriptor.duplicate())))
        for number in UInt8(1)...3 {
            for (sender, receiver) in [(client, container), (container, client)] {
                try sender.descriptor.write(all: [number])
                let isThere = isReady(receiver.descriptor)
                try #require(isThere, "process \(number)")
                #expect(try receiver.descriptor.read(upTo: 10) == [number])
            }
            let next = try Carrier()
            let pair = try MessageSocket.makePair()
            try next.ask(.inherit, [SharedDescriptor(try pair.second.descriptor.duplicate())])
            try former.ask(.handOver, [SharedDescriptor(try pair.first.descriptor.duplicate())])
            _ = try next.counters()
            former = next
        }
    }

    @Test func `Sessions survive when the same membership is sent again`() throws {
        let (here, there) = (try Member(1), try Member(2))
        let (carrier, other) = (try Carrier(), try Carrier())
        try other.take(there.view(of: here))
        try there.begin(other)
        try carrier.take(here.view(of: there))
        try here.begin(carrier)
        _ = try carrier.waitForSession()
        try here.begin(carrier)
        #expect(try carrier.counters()["sessions"] == 1)
    }

    /// Otherwise the port and the resolver would fail silently.
    @Test func `The carrier rejects descriptors that it cannot poll, and later accepts valid sockets`() throws {
        let carrier = try Carrier()
        let relay = PortRelay(.tcp, 8080, at: IPv6Address(value: 1))
        let container = ServedContainer(task: TaskID(value: 1), networks: [])
        // The kernel refuses to watch a file, because a file is always ready.
        let file = SharedDescriptor(try File.open("/dev/null", O_RDWR))
        for _ in 0..<2 {
            try carrier.take(.relay(relay, port: 80), [file])
            try carrier.take(.container(container), [file, file])
            #expect(try carrier.refused(2) == [DutyName.relay(relay), DutyName.container(container.task)])
        }
        let (port, tcp) = (try listen(), try listen())
        let udp = SharedDescriptor(try InternetSocket.bindUDP("127.0.0.1", port: 0))
        try carrier.take(.relay(relay, port: 80), [port])
        try carrier.take(.container(container), [udp, tcp])
        let client = try InternetSocket.connectUDP("127.0.0.1", port: try InternetSocket.port(of: udp.descriptor))
        // An A query for the name `x`.
        try client.write(all: [7, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 1, 0x78, 0, 0, 1, 0, 1])
        let isAnswered = isReady(client)
        #expect(isAnswered)
        // A rejection caused before the first reply would arrive before the second.
        for _ in 0..<2 { _ = try carrier.counters() }
    }

    private func listen() throws -> SharedDescriptor {
        SharedDescriptor(try InternetSocket.listenTCP("127.0.0.1", port: 0))
    }

    /// More messages than the socket buffers hold, in both directions.
    @Test func `The carrier keeps reading requests while its rejections are unread`() throws {
        let carrier = try Carrier()
        let networks: Range<UInt32> = 1..<1_500
        // The TAP descriptor is missing, so each duty is rejected.
        for vni in networks { try carrier.take(.tap(vni: vni, mtu: 1398)) }
        #expect(try carrier.refused(networks.count) == Set(networks.map(DutyName.tap)))
    }
}

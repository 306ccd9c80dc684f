import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// Nodes with one container each, on an underlay with routers and broken links. Each node has two tracks.
struct RoutedNodes {
    enum Place: CaseIterable {
        case manager, open, oneToOne, home
    }

    struct Sent {
        var bytes: [UInt8]
        var from: Int
        var to: UnderlayEndpoint
    }

    /// A home router's mapping. Each remote endpoint gets another port, and only that endpoint may use it.
    struct Mapping {
        var node: Int
        var outside: UnderlayEndpoint
        var remote: UnderlayEndpoint
        var usedAt: Instant
    }

    let places: [Place]
    var nodes: [[OverlayInstance]] = []
    var now = Instant(nanoseconds: 1_000_000_000)
    var random: SeededRandom
    /// Directions that carry nothing, as `[from, to]`.
    var broken: Set<[Int]> = []
    var lossPercent = 0
    var mappings: [Mapping] = []
    var routerNetwork: UInt8 = 1
    /// Whether the nodes behind 1:1 NAT reach each other's private addresses.
    var sharesPrivateNetwork = false
    var log: [Sent] = []
    private var keys: [KeyPair] = []
    private var watches: [PeerWatch]
    private var inFlight: [Sent] = []
    private var written: [[UInt8]] = []
    private var nextPort: UInt16 = 20_000

    /// Starts the nodes, and gives them 5 s.
    init(_ places: [Place], seed: UInt64 = 1, broken: Set<[Int]> = []) throws {
        (self.places, self.broken) = (places, broken)
        random = SeededRandom(seed: seed)
        watches = places.map { _ in PeerWatch() }
        nodes = places.map { _ in [] }
        for _ in places {
            let pair = KeyPair(using: &random)
            keys.append(try #require(pair))
        }
        for node in places.indices { restart(node) }
        wait(.seconds(5))
    }

    func id(_ node: Int) -> NodeID { NodeID(value: .init(node + 1)) }

    func outside(_ node: Int) -> UnderlayEndpoint { UnderlayEndpoint(IPv4Address(192, 0, 2, UInt8(node)), port: 4789) }

    func bound(_ node: Int) -> UnderlayEndpoint {
        [.home, .oneToOne].contains(places[node])
            ? UnderlayEndpoint(IPv4Address(192, 168, 0, UInt8(node)), port: 4789) : outside(node)
    }

    /// The route on which both tracks agree.
    func route(_ from: Int, _ to: Int) -> PeerRoute? {
        let routes = Set(nodes[from].flatMap(\.peers).filter { $0.node == id(to) }.map(\.route))
        return routes.count == 1 ? routes.first : nil
    }

    private func host(_ node: Int) -> IPv4Address { IPv4Address(10, 77, 0, UInt8(node + 2)) }

    private var wall: Timestamp { Timestamp(nanoseconds: Int64(now.nanoseconds)) }

    var tables: OverlayTables {
        OverlayTables(
            peers: places.indices.map { node in
                var entry = PeerEntry(node: id(node), publicKey: keys[node].publicKey, endpoint: bound(node))
                entry.fallbacks = bound(node) == outside(node) ? [] : [outside(node)]
                entry.isRelay = places[node] == .manager
                return entry
            },
            networks: [OverlayNetwork(vni: vni, gateway: gateway, gatewayMAC: MACAddress(value: 0x0242_ff00_0000))],
            endpoints: places.indices.map {
                OverlayEndpoint(vni: vni, mac: MACAddress(container: host($0)), address: host($0), node: id($0))
            })
    }

    mutating func restart(_ node: Int, inheriting sessions: [PeerHandover] = []) {
        let identity = OverlayInstance.Identity(cluster: cluster, node: id(node), keys: keys[node])
        nodes[node] = (0..<2).map { OverlayInstance(identity: identity, track: $0, of: 2, inheriting: sessions) }
        watches[node] = PeerWatch()
        update(node, tables)
    }

    mutating func update(_ node: Int, _ tables: OverlayTables) {
        for track in 0..<2 { nodes[node][track].onTables(tables, now: now, using: &random) }
    }

    mutating func handOver(_ node: Int) throws {
        let sessions = nodes[node][1].handOver() + nodes[node][0].handOver()
        restart(node, inheriting: try pass(sessions))
    }

    mutating func wait(_ time: Duration) {
        let end = now + time
        while now < end {
            now = now + .milliseconds(90)
            for node in places.indices {
                let calls = watches[node].look(nodes[node].flatMap { $0.peerStatuses() }, now: now)
                for call in calls { nodes[node][0].call(call, now: now) }
                for track in 0..<2 {
                    perform(nodes[node][track].onTick(now: now, wall: wall, using: &random), node, track)
                }
            }
            carry()
        }
    }

    /// Whether a frame arrives at once.
    mutating func carries(_ from: Int, _ to: Int, track: Int = 1, _ payload: [UInt8] = [1]) -> Bool {
        let bytes = frame(from: MACAddress(container: host(from)), to: MACAddress(container: host(to)), payload)
        let sealing = nodes[from][track].sealingTrack(ofPeer: to > from ? to - 1 : to, now: now)
        written = []
        perform(nodes[from][sealing].onFrame(bytes, vni: vni, now: now), from, sealing)
        carry()
        return written.contains(bytes)
    }

    /// Sends a frame in each direction on each track, and returns the directions that lost one.
    @discardableResult
    mutating func losses() -> [[Int]] {
        var lost: [[Int]] = []
        for from in places.indices {
            for to in places.indices where to != from {
                if !carries(from, to, track: 0) || !carries(from, to) { lost.append([from, to]) }
            }
        }
        return lost
    }

    mutating func deliver(_ bytes: [UInt8], to node: Int, from source: UnderlayEndpoint) {
        let track = bytes.count > 3 && bytes[3] == 1 ? 1 : 0
        perform(nodes[node][track].onDatagram(bytes, from: source, now: now, wall: wall, using: &random), node, track)
    }

    private mutating func perform(_ directives: [OverlayDirective], _ node: Int, _ track: Int) {
        for message in nodes[node][track].takeMessages() {
            nodes[node][1 - track].onMessage(message, now: now)
            perform(nodes[node][1 - track].takeDirectives(), node, 1 - track)
        }
        written += frames(directives)
        for case .sendDatagram(let bytes, let endpoint) in directives {
            let sent = Sent(bytes: bytes, from: node, to: endpoint)
            inFlight.append(sent)
            log.append(sent)
        }
    }

    private mutating func carry() {
        mappings.removeAll { [now] in now >= $0.usedAt + .seconds(25) }
        for _ in 0..<5_000 {
            if inFlight.isEmpty { return }
            now = now + .microseconds(10)
            let sent = inFlight.removeFirst()
            guard let (node, source) = translate(sent), !broken.contains([sent.from, node]),
                Int.random(in: 0..<100, using: &random) >= lossPercent
            else { continue }
            deliver(sent.bytes, to: node, from: source)
        }
        Issue.record("the nodes answer each other for ever")
        inFlight = []
    }

    /// The receiver of a datagram, and the source that it sees.
    private mutating func translate(_ sent: Sent) -> (Int, UnderlayEndpoint)? {
        if sharesPrivateNetwork, places[sent.from] == .oneToOne,
            let node = places.indices.first(where: { places[$0] == .oneToOne && bound($0) == sent.to })
        {
            return (node, bound(sent.from))
        }
        let source = places[sent.from] == .home ? map(sent) : outside(sent.from)
        let open = places.indices.first { places[$0] != .home && outside($0) == sent.to }
        return (open ?? mappings.first { $0.outside == sent.to && $0.remote == source }?.node).map { ($0, source) }
    }

    private mutating func map(_ sent: Sent) -> UnderlayEndpoint {
        if let index = mappings.firstIndex(where: { $0.node == sent.from && $0.remote == sent.to }) {
            mappings[index].usedAt = now
            return mappings[index].outside
        }
        nextPort += 1
        let outside = UnderlayEndpoint(IPv4Address(198, 18, routerNetwork, UInt8(sent.from)), port: nextPort)
        mappings.append(Mapping(node: sent.from, outside: outside, remote: sent.to, usedAt: now))
        return outside
    }
}

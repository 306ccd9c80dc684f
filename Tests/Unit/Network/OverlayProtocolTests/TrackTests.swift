import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// Two nodes with several data path threads, each with its own instance. Messages between the instances arrive
/// immediately.
private struct TrackedPair {
    /// Provides the keys, tables and clock.
    var pair: Pair
    /// Indexed by node and track.
    var nodes: [[OverlayInstance]] = []

    init(_ first: Int, _ second: Int) throws {
        pair = try Pair()
        nodes = [instances(0, tracks: first), instances(1, tracks: second)]
    }

    mutating func instances(_ node: Int, tracks: Int, inheriting sessions: [PeerHandover] = []) -> [OverlayInstance] {
        let (id, keys) = node == 0 ? (nodeA, pair.keysA) : (nodeB, pair.keysB)
        return (0..<tracks).map { track in
            var instance = OverlayInstance(
                identity: .init(cluster: cluster, node: id, keys: keys), track: track, of: tracks, inheriting: sessions)
            instance.onTables(pair.tables(for: id), now: pair.now, using: &pair.random)
            return instance
        }
    }

    /// Delivers messages between a node's instances, as the threads' mailboxes do.
    private mutating func tell(_ node: Int) -> [OverlayDirective] {
        var isSettled = false
        while !isSettled {
            isSettled = true
            for track in nodes[node].indices {
                for message in nodes[node][track].takeMessages() {
                    isSettled = false
                    for other in nodes[node].indices where (other == 0) != (track == 0) {
                        nodes[node][other].onMessage(message, now: pair.now)
                    }
                }
            }
        }
        return nodes[node].indices.flatMap { nodes[node][$0].takeDirectives() }
    }

    mutating func deliver(_ bytes: [UInt8], to node: Int) -> [OverlayDirective] {
        let track = bytes.withUnsafeBytes { OverlayInstance.track(of: $0) } ?? 0
        return nodes[node][track < nodes[node].count ? track : 0].onDatagram(
            bytes, now: pair.now, wall: pair.wall, using: &pair.random) + tell(node)
    }

    mutating func tick(_ node: Int, track: Int) -> [OverlayDirective] {
        nodes[node][track].onTick(now: pair.now, wall: pair.wall, using: &pair.random) + tell(node)
    }

    /// Delivers all datagrams and their replies.
    private mutating func exchange(_ directives: [OverlayDirective], from node: Int) {
        var (sent, sender) = (datagrams(directives), node)
        while !sent.isEmpty {
            let answers = sent.flatMap { deliver($0, to: 1 - sender) }
            (sent, sender) = (datagrams(answers), 1 - sender)
        }
    }

    mutating func pass(_ time: Duration) {
        pair.advance(time)
        for node in 0..<2 {
            for track in nodes[node].indices { exchange(tick(node, track: track), from: node) }
        }
    }

    mutating func sealed(_ payload: [UInt8], by node: Int = 0, track: Int) throws -> [UInt8] {
        let bytes = node == 0 ? frame(payload) : frame(from: macB, to: macA, payload)
        return try datagram(nodes[node][track].onFrame(bytes, vni: vni, now: pair.now))
    }

    /// Whether a frame gets through on a track in both directions.
    mutating func carries(track: Int) throws -> Bool {
        try [0, 1].allSatisfy { node in
            frames(deliver(try sealed([9], by: node, track: track), to: 1 - node)).count == 1
        }
    }

    func keyIDs(_ node: Int) -> [UInt32?] { nodes[node].map { $0.peers[0].sessions.current?.localKeyID } }
}

@Suite struct TrackTests {
    @Test func `Each track has keys, counters and a replay window of its own`() throws {
        var both = try TrackedPair(3, 3)
        both.pass(.milliseconds(250))
        let sent = try (0..<3).map { try both.sealed([7], track: $0) }
        #expect(sent.map { $0[3] } == [0, 1, 2])
        #expect(sent[1][8..<16] == sent[2][8..<16] && sent[1][16...] != sent[2][16...], "one counter, two keys")
        var moved = sent[1]
        moved[3] = 2
        #expect(both.deliver(moved, to: 1).isEmpty)
        #expect(both.nodes[1][2].counters[.notAuthentic] == 1)
        for datagram in sent {
            #expect(frames(both.deliver(datagram, to: 1)) == [frame([7])])
            #expect(both.deliver(datagram, to: 1).isEmpty)
        }
        #expect(both.nodes[1].map { $0.counters[.replayed] } == [1, 1, 1])
    }

    @Test(arguments: [(3, 1), (1, 3), (8, 3), (16, 16)]) func `Two nodes use as many tracks as both have`(
        first: Int, second: Int
    ) throws {
        var both = try TrackedPair(first, second)
        both.pass(.milliseconds(250))
        let common = min(first, second)
        for node in both.nodes {
            #expect(
                node.map { $0.sealingTrack(ofPeer: 0, now: both.pair.now) } == node.indices.map { $0 % common },
                "what another thread has to carry is spread, too")
        }
        for track in 0..<common { #expect(try both.carries(track: track)) }
        let handshakes = both.nodes.joined().map(\.counters.initiationsSent).reduce(0, +)
        #expect(handshakes == 2, "each node calls once, however many tracks there are")
    }

    /// Nodes without track support read only the lower bits of an initiation's cipher byte, but compare the whole byte
    /// in a response.
    @Test func `Single-track handshake messages keep the encoding from before tracks`() throws {
        #expect(HandshakeMessage.Initiation(offer: 3, tracks: 1).encoded == [2, 3])
        #expect(HandshakeMessage.Initiation(offer: 3, tracks: 16).encoded == [2, 0xf3])
        #expect(try HandshakeMessage.Initiation([2, 3]).tracks == 1)
        #expect(HandshakeMessage.Response(suite: .aes256GCM, tracks: 1, keyID: 7).encoded == [2, 2, 0, 0, 0, 7])
        let response = try HandshakeMessage.Response([2, 0x31, 0, 0, 0, 7])
        #expect(response.suite == .chaCha20Poly1305 && response.tracks == 4 && response.keyID == 7)
    }

    @Test func `Traffic on one track rekeys all tracks without loss`() throws {
        var both = try TrackedPair(3, 3)
        both.pass(.milliseconds(250))
        #expect(try both.carries(track: 1))
        let former = both.keyIDs(0)
        both.pass(.seconds(10))
        both.pass(.seconds(110))
        let late = try both.sealed([1], track: 1)
        // Track 1 has requested a rekey, which track 0 starts at its next tick.
        both.pass(.milliseconds(250))
        #expect(zip(both.keyIDs(0), former).allSatisfy { $0 != nil && $0 != $1 })
        #expect(Set(both.keyIDs(0)).count == 1 && Set(both.keyIDs(1)).count == 1)
        #expect(frames(both.deliver(late, to: 1)) == [frame([1])])
        for track in 0..<3 { #expect(try both.carries(track: track)) }
        for node in both.nodes { #expect(node.dropFirst().allSatisfy { $0.counters.initiationsSent == 0 }) }
    }

    @Test func `Using new keys on one track confirms them for all tracks`() throws {
        var both = try TrackedPair(3, 3)
        both.pair.advance(.milliseconds(250))
        let response = try datagram(both.deliver(try datagram(both.tick(0, track: 0)), to: 1))
        // The key confirmation on track 0 is lost.
        _ = both.deliver(response, to: 0)
        #expect(both.keyIDs(1) == [nil, nil, nil])
        #expect(frames(both.deliver(try both.sealed([1], track: 1), to: 1)) == [frame([1])])
        for track in 0..<3 { #expect(try both.carries(track: track)) }
    }

    @Test func `A peer that comes back with one thread is sent nothing on other tracks`() throws {
        var both = try TrackedPair(3, 3)
        both.pass(.milliseconds(250))
        both.nodes[1] = both.instances(1, tracks: 1)
        both.pass(.milliseconds(250))
        #expect(both.nodes[0].map { $0.sealingTrack(ofPeer: 0, now: both.pair.now) } == [0, 0, 0])
        #expect(both.nodes[0].map { $0.indexByKeyID.isEmpty } == [false, true, true])
        #expect(try both.carries(track: 0))
    }

    @Test func `Keys negotiated with a peer's previous public key are ignored`() throws {
        var both = try TrackedPair(2, 2)
        both.pair.advance(.milliseconds(250))
        let response = try datagram(both.deliver(try datagram(both.tick(0, track: 0)), to: 1))
        _ = both.nodes[0][0].onDatagram(response, now: both.pair.now, wall: both.pair.wall, using: &both.pair.random)
        let messages = both.nodes[0][0].takeMessages()
        var tables = both.pair.tables(for: nodeA)
        tables.peers[0].publicKey = try #require(KeyPair(using: &both.pair.random)).publicKey
        var changed = both.nodes[0][1]
        changed.onTables(tables, now: both.pair.now, using: &both.pair.random)
        for message in messages {
            changed.onMessage(message, now: both.pair.now)
            both.nodes[0][1].onMessage(message, now: both.pair.now)
        }
        #expect(changed.indexByKeyID.isEmpty && !both.nodes[0][1].indexByKeyID.isEmpty)
    }

    // MARK: Handover

    @Test func `Each track goes on in the next process at its next counter`() throws {
        var both = try TrackedPair(3, 3)
        both.pass(.milliseconds(250))
        for track in 0..<3 { for _ in 0...track { _ = try both.sealed([1], track: track) } }
        let last = try (0..<3).map { try both.sealed([1], track: $0) }
        let records = PeerHandover.inOrder((0..<3).flatMap { both.nodes[0][$0].handOver() })
        #expect(records.map(\.track) == [2, 1, 0])
        both.nodes[0] = both.instances(0, tracks: 3, inheriting: try pass(records))
        let next = try (0..<3).map { try both.sealed([2], track: $0) }
        for (former, datagram) in zip(last, next) {
            #expect(datagram[..<15] == former[..<15] && datagram[15] == former[15] + 1)
        }
        for track in 0..<3 { #expect(try both.carries(track: track)) }
        both.pass(.seconds(1))
        #expect(both.nodes[0].allSatisfy { $0.counters.initiationsSent == 0 })
    }

    /// Otherwise the peer would keep sending on tracks that have no receiver.
    @Test func `A new process with too few threads or handover records negotiates new keys`() throws {
        var both = try TrackedPair(3, 3)
        both.pass(.milliseconds(250))
        let records = PeerHandover.inOrder((0..<3).flatMap { both.nodes[0][$0].handOver() })
        let whole = try #require(record(records))
        #expect(Array(whole[..<4]) == [0, 2, 2, 3], "version 2, which processes with one thread did not read")
        for (tracks, some) in [(2, records), (3, Array(records.dropLast()))] {
            var other = both
            other.nodes[0] = other.instances(0, tracks: tracks, inheriting: try pass(some))
            #expect(other.nodes[0][0].peerStatuses()[0].sessionSince == nil)
            other.pass(.milliseconds(250))
            for track in 0..<tracks { #expect(try other.carries(track: track)) }
        }
    }
}

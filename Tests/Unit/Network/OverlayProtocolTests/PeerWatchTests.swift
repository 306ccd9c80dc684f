import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// Peers that constantly receive data but send none, like syslog servers. They answer only probes.
private struct Listeners {
    var watch = PeerWatch()
    var now = Instant(nanoseconds: 1_000_000_000_000)
    var peers: [OverlayPeerStatus]
    /// nil if all peers are down.
    var answerTime: Duration? = .milliseconds(1)
    /// Peers with this id or a higher one do not answer.
    var goneFrom: UInt128 = .max
    var answers: [NodeID: Instant] = [:]
    var calls: [NodeID: Int] = [:]

    init(_ count: UInt128 = 1) {
        peers = (1...count).map {
            OverlayPeerStatus(node: NodeID(value: $0), endpoint: endpointB, queuedFrames: 0)
        }
        for index in peers.indices { peers[index].heardAt = now }
    }

    mutating func pass(_ time: Duration, lookingEvery pause: Duration = OverlayLimits.watchTime) {
        let end = now + time
        while now < end {
            now = now + pause
            for index in peers.indices { send(index) }
            for call in watch.look(peers, now: now) {
                calls[call.node, default: 0] += 1
                if let answerTime, call.node.value < goneFrom, answers[call.node] == nil {
                    answers[call.node] = now + answerTime
                }
            }
        }
    }

    private mutating func send(_ index: Int) {
        if let answer = answers[peers[index].node], answer <= now {
            answers[peers[index].node] = nil
            (peers[index].heardAt, peers[index].unansweredSince) = (answer, nil)
            peers[index].roundTripAt = answer
        }
        peers[index].sentAt = now
        if peers[index].unansweredSince == nil { peers[index].unansweredSince = now }
    }
}

@Suite struct PeerWatchTests {
    private let peer = NodeID(value: 1)

    @Test func `A peer that answers only probes is not marked silent, and probes are paced`() {
        var world = Listeners()
        world.pass(.seconds(10))
        #expect(world.watch.silentPeers.isEmpty)
        #expect((10...20).contains(world.calls[peer] ?? 0), "\(world.calls)")
    }

    @Test func `A dead peer is marked silent within a second, and probed with backoff until it answers`() {
        var world = Listeners()
        world.pass(.seconds(2))
        world.answerTime = nil
        world.answers = [:]
        let gone = world.now
        while world.watch.silentPeers.isEmpty, world.now < gone + .seconds(5) { world.pass(.milliseconds(50)) }
        #expect(world.now <= gone + .milliseconds(950), "it takes longest where it was called just before")
        world.calls = [:]
        world.pass(.seconds(10))
        #expect(world.watch.silentPeers == [peer] && (9...11).contains(world.calls[peer] ?? 0), "\(world.calls)")
        world.pass(.seconds(120))
        world.calls = [:]
        world.pass(.seconds(100))
        #expect((9...11).contains(world.calls[peer] ?? 0), "\(world.calls)")
        (world.peers[0].heardAt, world.peers[0].roundTripAt) = (world.now, world.now)
        world.answerTime = .milliseconds(1)
        world.pass(.seconds(1))
        #expect(world.watch.silentPeers.isEmpty)
    }

    @Test func `A reply received by one thread counts for packets sent by another`() {
        var (watch, now) = (PeerWatch(), Instant(nanoseconds: 1_000_000_000_000))
        var sender = OverlayPeerStatus(node: peer, endpoint: endpointB, queuedFrames: 0)
        (sender.sentAt, sender.unansweredSince) = (now, now)
        var receiver = sender
        (receiver.sentAt, receiver.unansweredSince, receiver.heardAt) = (nil, nil, now + .milliseconds(1))
        now = now + .seconds(1)
        #expect(watch.look([sender, receiver], now: now) == [] && !watch.isWaiting)
        sender.sentAt = now
        #expect(watch.look([sender, receiver], now: now) == [PeerCall(peer, needsKeys: false)] && watch.isWaiting)
    }

    @Test func `A slow peer is marked silent once and does not flap`() {
        var world = Listeners()
        world.answerTime = .milliseconds(600)
        var (changes, former) = (0, Set<NodeID>())
        for _ in 0..<4_000 {
            world.pass(.milliseconds(50))
            if world.watch.silentPeers != former { changes += 1 }
            former = world.watch.silentPeers
        }
        #expect(changes == 2 && former.isEmpty)
        world.answerTime = .milliseconds(1)
        world.pass(.seconds(61))
        world.answerTime = nil
        world.pass(.seconds(1))
        #expect(world.watch.silentPeers == [peer], "it has no more time than others again")
    }

    @Test func `A delayed check does not mark a responsive peer silent`() {
        var world = Listeners()
        world.pass(.seconds(1))
        // Each probe is answered in time, but the answer is seen only at the next check.
        for _ in 0..<20 {
            world.pass(.seconds(1), lookingEvery: .seconds(1))
            #expect(world.watch.silentPeers.isEmpty)
            world.pass(.milliseconds(50))
        }
    }

    @Test func `Probes are rate-limited in a large cluster and reach every peer`() {
        var world = Listeners(1_000)
        world.pass(.seconds(10))
        #expect(world.calls.values.reduce(0, +) <= 4_100)
        #expect(world.calls.count == 1_000 && world.watch.silentPeers.isEmpty)
        #expect((world.calls.values.min() ?? 0) >= 3)
    }

    @Test func `Many dead peers do not starve the probes of live ones`() {
        var world = Listeners(1_000)
        world.goneFrom = 10
        world.pass(.seconds(30))
        #expect(world.watch.silentPeers.count == 991)
        #expect((1..<10).allSatisfy { (world.calls[NodeID(value: $0)] ?? 0) >= 25 })
    }

    // MARK: Probes

    @Test func `A probe is a ping between the nodes' ingress addresses, or a handshake without them`() throws {
        var pair = try Pair()
        try pair.connect()
        let call = PeerCall(nodeB, needsKeys: false)
        pair.a.call(call, now: pair.now)
        #expect(pair.a.takeDirectives().isEmpty && pair.a.needsTick, "they have no addresses")
        _ = pair.a.onTick(now: pair.now, wall: pair.wall, using: &pair.random)
        #expect(pair.a.counters.initiationsSent == 2)

        pair = try Pair()
        var tables = pair.tables(for: nodeA)
        tables.nodeAddresses = IngressAddresses(vni: vni, [nodeA: hostA, nodeB: hostB])
        pair.a.onTables(tables, now: pair.now, using: &pair.random)
        try pair.connect()
        pair.a.call(call, now: pair.now)
        let ping = bytes(hex: "4500001c00004000400126430a4d00020a4d00030800f7ff00000000")
        let received = frames(pair.deliverToB(try datagram(pair.a.takeDirectives())))
        #expect(received == [macB.bytes + macA.bytes + [8, 0] + ping])
        #expect(!pair.a.needsTick && pair.a.peerStatuses()[0].unansweredSince == pair.now)
        pair.a.call(PeerCall(nodeB, needsKeys: true), now: pair.now)
        #expect(datagrams(pair.a.takeDirectives()).count == 1 && pair.a.needsTick)
    }

    @Test func `An unanswered initiation marks the peer as unanswered`() throws {
        var pair = try Pair()
        #expect(pair.a.peerStatuses()[0].unansweredSince == nil)
        pair.advance(.milliseconds(250))
        _ = pair.a.onTick(now: pair.now, wall: pair.wall, using: &pair.random)
        let status = pair.a.peerStatuses()[0]
        #expect(status.unansweredSince == pair.now && status.sentAt == pair.now && status.heardAt == nil)
    }
}

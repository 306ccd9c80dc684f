import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// Two nodes that watch each other, on a path whose direction from A to B can be closed.
private struct WatchedPair {
    var pair: Pair
    var watches = [PeerWatch(), PeerWatch()]
    var reachesB = true
    var sendsFromA = true
    var sendsFromB = true
    var passesHandshakes = true
    private(set) var probes = 0
    private let ping: OneWayPathTests.Ping

    init(_ ping: OneWayPathTests.Ping) throws {
        self.ping = ping
        var pair = try Pair()
        var (ofA, ofB) = (pair.tables(for: nodeA), pair.tables(for: nodeB))
        if ping != .withoutIngress {
            ofA.nodeAddresses = IngressAddresses(vni: vni, [nodeA: hostA, nodeB: hostB])
            ofB.nodeAddresses = ofA.nodeAddresses
        }
        pair.a.onTables(ofA, now: pair.now, using: &pair.random)
        pair.b.onTables(ofB, now: pair.now, using: &pair.random)
        self.pair = pair
    }

    /// - Returns: each verdict that A had during this time: true if B was silent.
    @discardableResult
    mutating func pass(_ time: Duration) -> Set<Bool> {
        let end = pair.now + time
        var verdicts: Set<Bool> = []
        while pair.now < end {
            pair.advance(OverlayLimits.watchTime)
            let ofA = watches[0].look(pair.a.peerStatuses(), now: pair.now)
            let ofB = watches[1].look(pair.b.peerStatuses(), now: pair.now)
            probes += ofA.count + ofB.count
            for call in ofA { pair.a.call(call, now: pair.now) }
            for call in ofB { pair.b.call(call, now: pair.now) }
            carry(pair.a.onTick(now: pair.now, wall: pair.wall, using: &pair.random), atA: true)
            carry(pair.b.onTick(now: pair.now, wall: pair.wall, using: &pair.random), atA: false)
            if sendsFromA { send(frame([1]), fromA: true) }
            if sendsFromB { send(frame(from: macB, to: macA, [2]), fromA: false) }
            verdicts.insert(watches[0].silentPeers.contains(nodeB))
        }
        return verdicts
    }

    private mutating func send(_ bytes: [UInt8], fromA: Bool) {
        let now = pair.now
        carry(fromA ? pair.a.onFrame(bytes, vni: vni, now: now) : pair.b.onFrame(bytes, vni: vni, now: now), atA: fromA)
    }

    private mutating func carry(_ directives: [OverlayDirective], atA: Bool) {
        pair.advance(.microseconds(100))
        for bytes in datagrams(directives) where reachesB || !atA {
            let kind = bytes.withUnsafeBytes { try? DatagramHeader($0).kind }
            guard passesHandshakes || kind != .initiation else { continue }
            carry(atA ? pair.deliverToB(bytes) : pair.deliverToA(bytes), atA: !atA)
        }
        let (own, other) = atA ? (hostA, hostB) : (hostB, hostA)
        if ping == .answered, frames(directives).contains(EchoRequest.frame(from: other, to: own)) {
            send(EchoRequest.frame(from: own, to: other).dropLast(8) + [0, 0, 0xff, 0xff, 0, 0, 0, 0], fromA: atA)
        }
    }
}

@Suite struct OneWayPathTests {
    enum Ping: CaseIterable { case answered, ignored, withoutIngress }

    @Test(arguments: Ping.allCases, [false, true])
    func `A peer that cannot receive is silent, whatever it sends, until it receives again`(
        ping: Ping, isClosedAtFirst: Bool
    ) throws {
        var world = try WatchedPair(ping)
        if !isClosedAtFirst { world.pass(.seconds(2)) }
        world.reachesB = false
        world.pass(.seconds(2))
        // Longer than the keys last.
        let closed = world.pass(.seconds(200))
        world.reachesB = true
        world.pass(.seconds(11))
        let open = world.pass(.seconds(5))
        #expect(closed == [true] && open == [false])
    }

    @Test(arguments: Ping.allCases)
    func `Traffic in both directions needs no probe, also when the keys change`(ping: Ping) throws {
        var world = try WatchedPair(ping)
        let verdicts = world.pass(.seconds(150))
        #expect(verdicts == [false] && world.probes == 0)
    }

    @Test func `Idle nodes probe about once a second, and both notice a closed path`() throws {
        var world = try WatchedPair(.answered)
        (world.sendsFromA, world.sendsFromB) = (false, false)
        let idle = world.pass(.seconds(200))
        #expect(idle == [false] && (150...400).contains(world.probes))
        world.reachesB = false
        world.pass(.seconds(4))
        let closed = world.pass(.seconds(200))
        #expect(closed == [true] && world.watches[1].silentPeers == [nodeA])
        world.reachesB = true
        world.pass(.seconds(11))
        #expect(world.watches.allSatisfy { $0.silentPeers.isEmpty })
    }

    @Test(arguments: [1, 2, 9, 40])
    func `Every node monitors at most eight others, and is monitored by as many`(count: Int) {
        let nodes = (1...count).map { NodeID(value: .init($0)) }
        let ingress = IngressAddresses(vni: vni, Dictionary(uniqueKeysWithValues: nodes.map { ($0, hostA) }))
        let chosen = nodes.map { ingress.monitoredPeers(of: $0, among: nodes + [NodeID(value: 99)]) }
        for (node, peers) in zip(nodes, chosen) {
            #expect(peers.count == min(8, count - 1) && !peers.contains(node))
            #expect(chosen.count { $0.contains(node) } == peers.count)
        }
    }

    @Test func `The reply to a ping is a round trip`() throws {
        var world = try WatchedPair(.answered)
        world.pass(.seconds(2))
        (world.reachesB, world.sendsFromB, world.passesHandshakes) = (false, false, false)
        world.pass(.seconds(5))
        #expect(world.watches[0].silentPeers == [nodeB])
        world.reachesB = true
        world.pass(.milliseconds(1_200))
        #expect(world.watches[0].silentPeers.isEmpty)
    }
}

import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// Failures that are common in overlays of this kind, as far as they depend on one node's tables and keys.
@Suite struct OverlayScenarioTests {
    /// Advances both nodes' time and delivers their datagrams. There is no other traffic.
    private func pass(_ time: Duration, step: Duration, _ pair: inout Pair, isBAsleep: Bool = false) {
        let end = pair.now + time
        while pair.now < end {
            pair.advance(step)
            var toB = datagrams(pair.a.onTick(now: pair.now, wall: pair.wall, using: &pair.random))
            if isBAsleep { continue }
            var toA = datagrams(pair.b.onTick(now: pair.now, wall: pair.wall, using: &pair.random))
            while !toA.isEmpty || !toB.isEmpty {
                let (forA, forB) = (toA, toB)
                toB = forA.flatMap { datagrams(pair.deliverToA($0)) }
                toA = forB.flatMap { datagrams(pair.deliverToB($0)) }
            }
        }
    }

    /// Sends a frame in each direction, allowing one second for a handshake.
    private func expectBothWays(_ what: Comment, _ pair: inout Pair, sourceLocation: SourceLocation = #_sourceLocation)
    {
        for isToB in [true, false] {
            let before = (pair.a.counters.framesOpened, pair.b.counters.framesOpened)
            let sent =
                isToB
                ? pair.a.onFrame(frame([1]), vni: vni, now: pair.now)
                : pair.b.onFrame(frame(from: macB, to: macA, [1]), vni: vni, now: pair.now)
            for bytes in datagrams(sent) { _ = isToB ? pair.deliverToB(bytes) : pair.deliverToA(bytes) }
            pass(.seconds(1), step: .milliseconds(250), &pair)
            let after = (pair.a.counters.framesOpened, pair.b.counters.framesOpened)
            #expect(
                after == (isToB ? (before.0, before.1 + 1) : (before.0 + 1, before.1)), what,
                sourceLocation: sourceLocation)
        }
    }

    /// Services scale up and down, and their addresses move to tasks on other nodes each time.
    @Test func r4AnAddressLeadsToItsPresentNodeOnly() throws {
        var pair = try Pair()
        let nodeC = NodeID(value: 3)
        let hosts = (10..<30).map { IPv4Address(10, 77, 0, $0) }
        for round in 0..<40 {
            var tables = pair.tables(for: nodeA)
            let other = UnderlayEndpoint(IPv4Address(192, 0, 2, 3), port: 4789)
            tables.peers.append(PeerEntry(node: nodeC, publicKey: pair.keysB.publicKey, endpoint: other))
            let owners = hosts.map { _ in [nodeA, nodeB, nodeC, nil].randomElement(using: &pair.random) ?? nil }
            for (host, owner) in zip(hosts, owners) {
                guard let owner else { continue }
                tables.endpoints.append(
                    OverlayEndpoint(vni: vni, mac: MACAddress(container: host), address: host, node: owner))
            }
            pair.a.onTables(tables.shuffled(using: &pair.random), now: pair.now, using: &pair.random)
            for (host, owner) in zip(hosts, owners) {
                let decision = frame(to: MACAddress(container: host), [1]).withUnsafeBytes {
                    pair.a.decide($0, vni: vni)
                }
                let expected: FrameDecision =
                    switch owner {
                    case nodeA: .drop(.localDestination)
                    case let node?: .forward(peer: node == nodeB ? 0 : 1)
                    case nil: .drop(.unknownDestination)
                    }
                #expect(decision == expected, "round \(round), \(host) of \(String(describing: owner))")
                let isAnswered =
                    arp(target: host).withUnsafeBytes { pair.a.decide($0, vni: vni) } != .drop(.unansweredARP)
                #expect(isAnswered == (owner == nodeB || owner == nodeC), "round \(round), ARP for \(host)")
            }
        }
    }

    /// Forwarding entries never expire, and changes of other services do not affect them.
    @Test func r5AContainerThatWasSilentForElevenDaysIsReachedAtOnce() throws {
        var pair = try Pair()
        try pair.connect()
        for day in 1...11 {
            pass(.seconds(86_400), step: .seconds(30), &pair)
            for (node, isA) in [(nodeA, true), (nodeB, false)] {
                var tables = pair.tables(for: node)
                let host = IPv4Address(10, 77, 1, UInt8(day))
                tables.endpoints.append(
                    OverlayEndpoint(vni: vni, mac: MACAddress(container: host), address: host, node: nodeA))
                if isA {
                    pair.a.onTables(tables, now: pair.now, using: &pair.random)
                } else {
                    pair.b.onTables(tables, now: pair.now, using: &pair.random)
                }
            }
        }
        expectBothWays("after eleven days", &pair)
    }

    /// If the cipher fails, at setup or later, waiting frames are never sent unencrypted.
    @Test(.enabled(if: AESEngine.sodium != nil, "libsodium has no AES for this CPU"))
    func r19NothingLeavesWithoutAWorkingCipher() throws {
        let sodium = try #require(AESEngine.sodium)
        let engines = [
            AESEngine(
                name: "makes no key", prepare: { _ in nil }, erase: sodium.erase, seal: sodium.seal, open: sodium.open),
            AESEngine(
                name: "seals nothing", prepare: sodium.prepare, erase: sodium.erase,
                seal: { _, _, _, _, _, _, _ in false },
                open: sodium.open),
        ]
        let marker = Array("a marker that must not be seen outside".utf8)
        for engine in engines {
            var pair = try Pair()
            pair.a = OverlayInstance(identity: pair.a.identity, aes: engine)
            pair.a.onTables(pair.tables(for: nodeA), now: pair.now, using: &pair.random)
            var sent: [[UInt8]] = []
            for _ in 0..<40 {
                pair.advance(.milliseconds(250))
                sent += datagrams(pair.a.onFrame(frame(marker), vni: vni, now: pair.now))
                for call in datagrams(pair.a.onTick(now: pair.now, wall: pair.wall, using: &pair.random)) {
                    sent.append(call)
                    for answer in datagrams(pair.deliverToB(call)) { sent += datagrams(pair.deliverToA(answer)) }
                }
            }
            #expect(!sent.isEmpty && sent.allSatisfy { $0[1] == 1 && !contains($0, marker) }, "\(engine.name)")
            #expect(pair.a.counters[.noSession] > 20, "\(engine.name)")
        }
    }

    /// The node's network process was killed and its clock was set back by an hour, so all its initiations are too old.
    @Test func r27ANodeWhoseClockWentBackIsReconnectedByItsPeer() throws {
        var pair = try Pair()
        pass(.seconds(1), step: .milliseconds(250), &pair)
        pair.a = OverlayInstance(identity: pair.a.identity)
        pair.wall = pair.wall - .seconds(3_600)
        pair.a.onTables(pair.tables(for: nodeA), now: pair.now, using: &pair.random)
        // No frames are sent, so the peer does not miss any reply.
        pass(.seconds(25), step: .milliseconds(250), &pair)
        #expect(pair.b.counters[.handshakeReplayed] > 0)
        expectBothWays("after the clock went back", &pair)
    }

    /// Nodes negotiate keys directly: the leader is not involved, and a node may miss key changes.
    @Test func r20KeysChangeWithoutLossAndANodeThatSleptComesBackByItself() throws {
        var pair = try Pair()
        try pair.connect()
        for _ in 0..<500 {
            #expect(frames(pair.deliverToB(try pair.sealed([1]))).count == 1)
            pass(.seconds(1), step: .milliseconds(250), &pair)
        }
        let rekeys = pair.a.counters.sessionsInitiated + pair.a.counters.sessionsAnswered
        #expect(rekeys > 3, "\(rekeys)")
        // Longer than two key lifetimes.
        for _ in 0..<400 {
            _ = pair.a.onFrame(frame([2]), vni: vni, now: pair.now)
            pass(.seconds(1), step: .milliseconds(250), &pair, isBAsleep: true)
        }
        pass(.seconds(6), step: .milliseconds(250), &pair)
        expectBothWays("after a sleep", &pair)
    }
}

extension OverlayTables {
    fileprivate func shuffled(using random: inout SeededRandom) -> OverlayTables {
        OverlayTables(
            peers: peers.shuffled(using: &random), networks: networks, endpoints: endpoints.shuffled(using: &random))
    }
}

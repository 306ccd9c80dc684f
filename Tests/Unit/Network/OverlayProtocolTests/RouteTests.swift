import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

@Suite struct RouteTests {
    private let mixed: [RoutedNodes.Place] = [.manager, .open, .oneToOne, .home, .home]
    private let stranger = UnderlayEndpoint(IPv4Address(203, 0, 113, 9), port: 9)

    @Test func `Only two homes need the relay, and idle routes outlast mappings and keys`() throws {
        var world = try RoutedNodes(mixed)
        #expect(world.losses() == [])
        world.wait(.seconds(200))
        #expect(world.losses() == [])
        for from in 0..<5 {
            for to in 0..<5 where to != from {
                #expect(world.route(from, to)?.relay == (min(from, to) == 3 ? world.id(0) : nil), "\(from) to \(to)")
            }
        }
        #expect(world.route(1, 2) == .direct(world.outside(2)))
    }

    @Test func `The private address is preferred while it works`() throws {
        var world = try RoutedNodes([.oneToOne, .oneToOne])
        for isShared in [true, false, true] {
            world.sharesPrivateNetwork = isShared
            world.losses()
            world.wait(.seconds(11))
            #expect(world.route(0, 1) == .direct(isShared ? world.bound(1) : world.outside(1)))
            #expect(world.losses() == [])
        }
    }

    @Test(arguments: [1, 2] as [UInt8])
    func `Idle nodes recover when routers forget their mappings or get new addresses`(network: UInt8) throws {
        var world = try RoutedNodes(mixed)
        (world.mappings, world.routerNetwork) = ([], network)
        world.wait(.seconds(15))
        #expect(world.losses() == [])
    }

    @Test(arguments: 0..<4)
    func `A handover loses nothing, and a restart is survived`(node: Int) throws {
        var world = try RoutedNodes(mixed)
        try world.handOver(node)
        #expect(world.losses() == [])
        world.wait(.seconds(40))
        #expect(world.losses() == [])
        world.restart(node)
        world.wait(.seconds(20))
        #expect(world.losses() == [])
    }

    @Test(arguments: [[[1, 2]], [[1, 2], [2, 1]]] as [Set<[Int]>], [false, true])
    func `A broken direction is relayed until it works again`(broken: Set<[Int]>, isBrokenAtFirst: Bool) throws {
        var world = try RoutedNodes([.manager, .open, .open], broken: isBrokenAtFirst ? broken : [])
        world.broken = broken
        _ = world.carries(1, 2)
        world.wait(.seconds(3))
        #expect(world.losses() == [])
        #expect(world.nodes[1][0].peerStatuses().map(\.relay) == [nil, world.id(0)])
        #expect((world.route(2, 1)?.relay != nil) == broken.contains([2, 1]))
        world.broken = []
        world.wait(.seconds(11))
        #expect(world.route(1, 2) == .direct(world.bound(2)) && world.route(2, 1) == .direct(world.bound(1)))
    }

    @Test func `A test of idle paths confirms those that work, and finds a way around the others`() throws {
        var world = try RoutedNodes([.manager, .open, .open, .open])
        func confirmed() -> [Bool] {
            world.nodes[1][0].peerStatuses().dropFirst().map { $0.isConfirmed(at: world.now) }
        }
        world.broken = [[1, 2], [2, 1]]
        world.wait(.seconds(20))
        #expect(confirmed() == [false, false])
        world.nodes[1][0].testIdlePaths(now: world.now)
        world.wait(.milliseconds(200))
        #expect(confirmed() == [false, true])
        world.wait(.seconds(3))
        #expect(world.route(1, 2) == .relayed(world.id(0)))
    }

    @Test func `Another manager takes over from a lost relay`() throws {
        var world = try RoutedNodes([.manager, .manager, .home, .home])
        let lost = world.route(2, 3) == .relayed(world.id(0)) ? 0 : 1
        world.broken = Set((0..<4).flatMap { [[lost, $0], [$0, lost]] })
        world.losses()
        world.wait(.seconds(3))
        #expect(world.losses().filter { !$0.contains(lost) } == [])
        #expect(world.route(2, 3) == .relayed(world.id(1 - lost)))
    }

    @Test func `A removed node relays no more`() throws {
        var world = try RoutedNodes([.manager, .home, .home])
        var tables = world.tables
        tables.peers.removeFirst()
        world.update(1, tables)
        #expect(world.route(1, 2) == .direct(world.bound(2)))
    }

    @Test func `Replayed datagrams move no peer, and get no answer`() throws {
        var world = try RoutedNodes([.manager, .home])
        world.losses()
        let (route, recorded) = (world.route(0, 1), world.log.filter { $0.from == 1 })
        for sent in recorded { world.deliver(sent.bytes, to: 0, from: stranger) }
        world.wait(.seconds(15))
        #expect(world.route(0, 1) == route && !world.log.contains { $0.to == stranger })
        // A restarted node cannot recognise an old initiation.
        world.restart(0)
        for sent in recorded { world.deliver(sent.bytes, to: 0, from: stranger) }
        #expect(world.route(0, 1) == .direct(world.bound(1)))
        world.wait(.seconds(15))
        #expect(world.route(0, 1) == route)
    }

    @Test func `A copy that overtakes its original moves no peer`() throws {
        var world = try RoutedNodes([.manager, .home])
        let route = world.route(0, 1)
        world.broken = [[1, 0]]
        _ = world.carries(1, 0)
        world.broken = []
        world.deliver(try #require(world.log.last).bytes, to: 0, from: stranger)
        world.wait(.seconds(1))
        #expect(world.log.contains { $0.to == stranger } && world.route(0, 1) == route)
    }

    @Test func `Idle workers of a flat network check only their managers`() throws {
        var world = try RoutedNodes([.manager, .open, .open])
        world.log = []
        world.wait(.seconds(60))
        let checks = world.log.filter { $0.bytes[1] == DatagramHeader.Kind.routeCheck.rawValue }
        #expect(checks.count == 12 && checks.allSatisfy { $0.to == world.bound(0) })
    }

    @Test func `A relay forwards ciphertext, 20 bytes longer, up to its limit`() throws {
        var world = try RoutedNodes([.manager, .home, .home])
        let secret = Array("only for the other home".utf8)
        world.log = []
        #expect(world.carries(1, 2, secret) == true)
        let hops = world.log.map(\.bytes)
        #expect(hops.map(\.count) == [frame(secret).count + 60, frame(secret).count + 60])
        #expect(!hops.contains { $0.contains(secret) } && world.nodes[0].allSatisfy { $0.counters.framesOpened == 0 })
        world.log = []
        world.now = world.now + .seconds(1)
        world.broken = [[1, 0]]
        for _ in 0..<OverlayLimits.relayedDatagramBurst + 7 { _ = world.carries(1, 2) }
        let burst = world.log
        world.log = []
        for sent in burst { world.deliver(sent.bytes, to: 0, from: stranger) }
        #expect(world.log.count == OverlayLimits.relayedDatagramBurst && world.nodes[0][0].counters[.relayLimit] == 7)
    }

    @Test func `Replays are not relayed, and leave the limit to others`() throws {
        var world = try RoutedNodes([.manager, .home, .home])
        world.losses()
        let recorded = world.log.filter { $0.to == world.bound(0) && $0.bytes[RelayEnvelope.hopOffset] != 0 }
        try #require(recorded.contains { $0.bytes[1] == DatagramHeader.Kind.initiation.rawValue })
        world.log = []
        for turn in 0...Int(OverlayLimits.relayedDatagramBurst) {
            world.deliver(recorded[turn % recorded.count].bytes, to: 0, from: stranger)
        }
        try #require(world.log.count == 0 && world.nodes[0][0].counters[.relayLimit] == 0)
        #expect(world.losses() == [])
    }

    @Test func `A relay forgets only idle keys`() {
        var counters = RelayedCounters()
        func admits(_ key: Int) -> Bool {
            DatagramHeader(kind: .frame, keyID: UInt32(key)).encoded.withUnsafeBytes {
                counters.admit($0, in: RelayEnvelope(hop: .toRelay, sender: 1, destination: 2))
            }
        }
        #expect(admits(0))
        let wrong = (1...3 * OverlayLimits.relayedStreams).filter { !admits($0) || admits(0) }
        #expect(wrong.isEmpty && counters.streamCount <= 2 * OverlayLimits.relayedStreams)
    }

    @Test(arguments: 0..<40)
    func `Routes recover within 30 s of random faults`(seed: Int) throws {
        var random = SeededRandom(seed: UInt64(seed))
        let kinds: [RoutedNodes.Place] = [.manager, .open, .oneToOne, .home, .home]
        let places = [.manager] + (0..<3).map { _ in kinds[Int.random(in: kinds.indices, using: &random)] }
        var world = try RoutedNodes(places, seed: random.next())
        for _ in 0..<6 {
            let node = Int.random(in: 0..<4, using: &random)
            switch Int.random(in: 0..<6, using: &random) {
            case 0: world.restart(node)
            case 1: try world.handOver(node)
            case 2: world.mappings = []
            case 3: world.lossPercent = 30
            case 4: world.broken.formUnion((0..<4).map { [node, $0] })
            default: world.broken.insert([node, Int.random(in: 0..<4, using: &random)])
            }
            if Bool.random(using: &random) { world.losses() }
            world.wait(.milliseconds(Int.random(in: 0...15_000, using: &random)))
        }
        (world.broken, world.lossPercent) = ([], 0)
        for _ in 0..<10 {
            world.losses()
            world.wait(.seconds(3))
        }
        #expect(world.losses() == [], "seed \(seed)")
        for from in 0..<4 {
            for to in 0..<4 where to != from && (places[from], places[to]) != (.home, .home) {
                #expect(world.route(from, to)?.relay == nil, "seed \(seed): \(from) to \(to) in \(places)")
            }
        }
    }
}

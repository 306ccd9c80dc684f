import ClusterModel
import Primitives
import Sealing
import TestSupport
import Testing

@testable import OverlayProtocol

@Suite struct RouteFuzzTests {
    @Test func checksRoutesAndEnvelopesRoundTrip() throws {
        try Fuzzing.play(rounds: 300) { random, seed in
            let check = RouteCheck(number: random.next(), asksToHold: Bool.random(using: &random))
            #expect(check.encoded.withUnsafeBytes { RouteCheck($0) } == check, "seed \(seed)")
            let (wide, port) = (IPv6Address(high: random.next(), low: random.next()), random.next() as UInt16)
            let routes: [PeerRoute] = [
                .relayed(NodeID(value: wide.value)), .direct(UnderlayEndpoint(address: .v6(wide), port: port)),
                .direct(UnderlayEndpoint(IPv4Address(value: random.next()), port: port)),
            ]
            for route in routes {
                var writer = ByteWriter()
                route.write(to: &writer)
                var reader = ByteReader(writer.bytes)
                let read = try PeerRoute(from: &reader)
                #expect(read == route && writer.bytes.count == PeerRoute.encodedBytes, "seed \(seed)")
            }
            let header = DatagramHeader(kind: .frame, track: .random(in: 0..<16, using: &random), keyID: random.next())
            let inner = header.encoded + random.bytes(Int.random(in: 16...200, using: &random))
            let envelope = RelayEnvelope(
                hop: Bool.random(using: &random) ? .toRelay : .fromRelay, sender: wide.high >> 16,
                destination: wide.low >> 16)
            let keys = [SecretBytes(using: &random), SecretBytes(using: &random)]
            var bytes = inner + random.bytes(OverlayLimits.relayTrailerBytes)
            bytes.withUnsafeMutableBytes { envelope.wrap($0, key: keys[1]) }
            #expect(bytes.withUnsafeBytes { RelayEnvelope($0) } == envelope, "seed \(seed)")
            let opened = keys.map { key in bytes.withUnsafeMutableBytes { envelope.unwrap($0, key: key) } }
            #expect(opened == [false, true] && bytes.starts(with: inner), "seed \(seed)")
        }
    }

    /// The relay drops it, or else the destination does.
    @Test func aDamagedRelayedDatagramIsDroppedAndCountedOnce() throws {
        var start = try RoutedNodes([.manager, .home, .home])
        start.broken = [[1, 0]]
        _ = start.carries(1, 2)
        let valid = try #require(start.log.last).bytes
        start.log = []
        try Fuzzing.play(rounds: 300) { random, seed in
            var world = start
            let bytes = random.damaged(valid)
            guard bytes != valid else { return }
            world.deliver(bytes, to: 0, from: world.outside(1))
            for sent in world.log { world.deliver(sent.bytes, to: 2, from: world.outside(0)) }
            #expect(drops(world) == drops(start) + 1, "seed \(seed): \(bytes)")
        }
    }

    @Test func aMembersFuzzedCheckOrAnswerMovesNoPeer() throws {
        let start = try RoutedNodes([.manager, .home])
        try Fuzzing.play(rounds: 300) { random, seed in
            var world = start
            let length = Int.random(in: 0...20, using: &random)
            let kind: DatagramHeader.Kind = Bool.random(using: &random) ? .routeCheck : .routeAnswer
            var bytes = random.bytes(32 + length)
            _ = bytes.withUnsafeMutableBytes {
                world.nodes[1][0].peers[0].sessions.seal($0, kind: kind, now: start.now)
            }
            world.deliver(bytes, to: 0, from: UnderlayEndpoint(IPv4Address(value: random.next()), port: 9))
            #expect(world.route(0, 1) == start.route(0, 1), "seed \(seed)")
            #expect(drops(world) - drops(start) == (length < RouteCheck.encodedBytes ? 1 : 0), "seed \(seed)")
        }
    }

    private func drops(_ world: RoutedNodes) -> UInt64 {
        world.nodes.joined().flatMap(\.counters.dropped).map(\.count).reduce(0, +)
    }
}

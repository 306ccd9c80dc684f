import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// Forwarding in dual-stack networks. Host A has `fd00::2`.
@Suite struct IPv6ForwardingTests {
    private static let tcp: UInt8 = 6
    private static let icmp: UInt8 = 58
    private var pair: Pair
    private let a = IPv6Address(high: 0xfd << 56, low: 2)
    private let b = IPv6Address(high: 0xfd << 56, low: 3)

    init() throws {
        pair = try Pair()
        for node in [nodeA, nodeB] {
            var tables = pair.tables(for: node)
            let (ipv4, ipv6) = (try #require(IPv4Network("10.77.0.0/24")), try #require(IPv6Network("fd00::/64")))
            tables.networks[0].dualSubnet = DualSubnet(ipv4, ipv6)
            if node == nodeA { pair.a.onTables(tables, now: pair.now, using: &pair.random) }
            if node == nodeB { pair.b.onTables(tables, now: pair.now, using: &pair.random) }
        }
    }

    private func packet(
        _ next: UInt8 = IPv6ForwardingTests.tcp, from source: IPv6Address, _ mac: MACAddress = macA,
        to destination: MACAddress = macB,
        target: IPv6Address? = nil, holding payload: [UInt8] = [1, 2, 3, 4]
    ) -> [UInt8] {
        destination.bytes + mac.bytes + [0x86, 0xdd, 0x60, 0, 0, 0, 0, UInt8(payload.count), next, 255] + source.bytes
            + (target ?? b).bytes + payload
    }

    private func solicitation(of target: IPv6Address, from source: IPv6Address) -> [UInt8] {
        let multicast = MACAddress(value: 0x3333_ff00_0003)
        return packet(
            Self.icmp, from: source, to: multicast,
            holding: [135, 0, 0, 0, 0, 0, 0, 0] + target.bytes + [1, 1] + macA.bytes)
    }

    private func decide(_ frame: [UInt8]) -> FrameDecision {
        frame.withUnsafeBytes { pair.a.plan.decide($0, vni: vni) }
    }

    private func admit(_ frame: [UInt8]) -> DropReason? {
        frame.withUnsafeBytes { pair.b.plan.admit($0, vni: vni, from: 0) }
    }

    @Test func `Sender and receiver both drop packets with a spoofed IPv6 source`() {
        #expect(decide(packet(from: a)) == .forward(peer: 0) && admit(packet(from: a)) == nil)
        let strangers = [b, IPv6Address(high: 0xfd << 56, low: 9), IPv6Address(high: 0xfe80 << 48, low: 2)]
        for stranger in strangers {
            #expect(decide(packet(from: stranger)) == .drop(.foreignSource))
            #expect(admit(packet(from: stranger)) == .notOwnedByPeer)
        }
        #expect(decide(packet(from: a, to: MACAddress(value: 0x3333_0000_0001))) == .drop(.broadcast))
        #expect(decide(Array(packet(from: a)[..<53])) == .drop(.malformed))
    }

    @Test func `A neighbour solicitation for a remote host is answered locally`() throws {
        guard case .reply(let reply) = decide(solicitation(of: b, from: a)) else {
            Issue.record("no reply")
            return
        }
        let head: [UInt8] = [0x86, 0xdd, 0x60, 0, 0, 0, 0, 32, 58, 255]
        #expect(Array(reply[..<54]) == macA.bytes + macB.bytes + head + b.bytes + a.bytes)
        #expect(reply[54] == 136 && reply[58] == 0x60 && Array(reply[62..<78]) == b.bytes)
        #expect(Array(reply[78...]) == [2, 1] + macB.bytes)
        // The checksum verifies: with the pseudo-header, the sum is all ones (RFC 1071).
        let summed = Array(reply[22..<54]) + [0, 0, 0, 32, 0, 0, 0, 58] + reply[54...]
        var sum = stride(from: 0, to: summed.count, by: 2).reduce(0) { $0 + Int(summed[$1]) << 8 + Int(summed[$1 + 1]) }
        while sum > 0xffff { sum = (sum >> 16) + (sum & 0xffff) }
        #expect(sum == 0xffff)
        // The kernel may send the solicitation from its link-local address.
        guard case .reply = decide(solicitation(of: b, from: IPv6Address(high: 0xfe80 << 48, low: 2))) else {
            Issue.record("no reply to a link-local address")
            return
        }
    }

    @Test func `Other neighbour discovery is neither answered nor forwarded`() {
        let nobody = IPv6Address(high: 0, low: 0)
        for (target, source) in [(a, a), (IPv6Address(high: 0xfd << 56, low: 9), a), (b, nobody)] {
            #expect(decide(solicitation(of: target, from: source)) == .drop(.unansweredARP))
        }
        for kind: UInt8 in 133...137 {
            let message = packet(Self.icmp, from: a, holding: [kind] + [UInt8](repeating: 0, count: 31))
            #expect(decide(message) == .drop(.unansweredARP) && admit(message) == .unsupportedEthertype)
        }
        // Extension headers could hide neighbour discovery.
        for next: UInt8 in [0, 43, 60] {
            #expect(decide(packet(next, from: a)) == .drop(.unsupportedEthertype))
            #expect(admit(packet(next, from: a)) == .unsupportedEthertype)
        }
        let ping = packet(Self.icmp, from: a, holding: [128, 0, 0, 0, 0, 1, 0, 1])
        #expect(decide(ping) == .forward(peer: 0) && admit(ping) == nil)
    }
}

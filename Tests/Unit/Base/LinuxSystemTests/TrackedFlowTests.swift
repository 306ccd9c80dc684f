import Primitives
import Testing

@testable import LinuxSystem

@Suite struct TrackedFlowTests {
    private static func bytes(_ digits: String) -> [UInt8] { Hexadecimal.bytes(of: digits) ?? [] }

    /// Captured from Linux 6.18: 127.0.0.1:40000 sent to 127.0.0.9:514, which a rule redirected to 127.0.0.1:5514.
    private static let datagram = bytes(
        "a4000000" + "0001" + "2200" + "01000000" + "02000000" + "02000000"
            + "34000180" + "14000180" + "08000100" + "7f000001" + "08000200" + "7f000009"
            + "1c000280" + "05000100" + "11000000" + "06000200" + "9c400000" + "06000300" + "02020000"
            + "34000280" + "14000180" + "08000100" + "7f000001" + "08000200" + "7f000001"
            + "1c000280" + "05000100" + "11000000" + "06000200" + "158a0000" + "06000300" + "9c400000"
            + "08000300" + "000001a8" + "08000800" + "00000000" + "08000c00" + "79a31b34"
            + "08000b00" + "00000001" + "08000700" + "0000001d")

    /// The same for IPv6: [fd00::1]:40000 sent to [fd00::9]:514, which a rule redirected to [fd00::1]:5514.
    private static let datagramOfIPv6 = bytes(
        "d4000000" + "0001" + "2200" + "01000000" + "024b0000" + "0a000000"
            + "4c000180" + "2c000180" + "14000300" + "fd000000000000000000000000000001"
            + "14000400" + "fd000000000000000000000000000009"
            + "1c000280" + "05000100" + "11000000" + "06000200" + "9c400000" + "06000300" + "02020000"
            + "4c000280" + "2c000180" + "14000300" + "fd000000000000000000000000000001"
            + "14000400" + "fd000000000000000000000000000001"
            + "1c000280" + "05000100" + "11000000" + "06000200" + "158a0000" + "06000300" + "9c400000"
            + "08000300" + "000001a8" + "08000800" + "00000000" + "08000c00" + "13b57657"
            + "08000b00" + "00000001" + "08000700" + "0000001d")

    @Test func `A redirected flow is parsed, and deleted by its reply tuple and id`() throws {
        let message = try #require(NetlinkReply.messages(in: Self.datagram).first)
        let local = IPv4Address(127, 0, 0, 1)
        #expect(
            TrackedFlow(message)
                == TrackedFlow(
                    transport: TrackedFlow.udp, source: .init(address: local, port: 40_000),
                    destination: .init(address: IPv4Address(127, 0, 0, 9), port: 514),
                    receiver: .init(address: local, port: 5_514), isAnswered: false, isRedirected: true))
        #expect(
            Hexadecimal.text(of: NetlinkRequest.deleteFlow(message).encoded(sequence: 9))
                == "50000000" + "0201" + "0500" + "09000000" + "00000000" + "02000000"
                + "34000280" + "14000180" + "08000100" + "7f000001" + "08000200" + "7f000001"
                + "1c000280" + "05000100" + "11000000" + "06000200" + "158a0000" + "06000300" + "9c400000"
                + "08000c00" + "79a31b34")
    }

    @Test func `An IPv6 flow is mapped to the IPv4 addresses of the same hosts`() throws {
        let message = try #require(NetlinkReply.messages(in: Self.datagramOfIPv6).first)
        func subnet(_ text: String) throws -> DualSubnet {
            let (ipv4, ipv6) = (try #require(IPv4Network("10.0.1.0/24")), try #require(IPv6Network(text)))
            return try #require(DualSubnet(ipv4, ipv6))
        }
        let (own, other) = (try subnet("fd00::/64"), try subnet("fd01::/64"))
        func end(_ host: UInt8, _ port: UInt16) -> TrackedFlow.End {
            .init(address: IPv4Address(10, 0, 1, host), port: port)
        }
        #expect(
            TrackedFlow(message, in: [other, own])
                == TrackedFlow(
                    transport: TrackedFlow.udp, source: end(1, 40_000), destination: end(9, 514),
                    receiver: end(1, 5_514), isAnswered: false, isRedirected: true))
        #expect(TrackedFlow(message) == nil && TrackedFlow(message, in: [other]) == nil)
        #expect(
            Hexadecimal.text(of: NetlinkRequest.deleteFlow(message).encoded(sequence: 9))
                == "68000000" + "0201" + "0500" + "09000000" + "00000000" + "0a000000"
                + "4c000280" + "2c000180" + "14000300" + "fd000000000000000000000000000001"
                + "14000400" + "fd000000000000000000000000000001"
                + "1c000280" + "05000100" + "11000000" + "06000200" + "158a0000" + "06000300" + "9c400000"
                + "08000c00" + "13b57657")
    }

    @Test func `Flow dumps are filtered by protocol or unanswered state`() {
        #expect(
            Hexadecimal.text(of: NetlinkRequest.dumpFlows(transport: TrackedFlow.udp).encoded(sequence: 1))
                == "38000000" + "0101" + "0103" + "01000000" + "00000000" + "02000000"
                + "10000180" + "0c000280" + "05000100" + "11000000"
                + "14001980" + "08000100" + "08000000" + "08000200" + "00000000")
        #expect(
            Hexadecimal.text(of: NetlinkRequest.dumpUnansweredFlows().encoded(sequence: 1))
                == "24000000" + "0101" + "0103" + "01000000" + "00000000" + "02000000"
                + "08000300" + "00000000" + "08001a00" + "00000002")
    }

    /// Encodes a flow as the kernel does, mixed with unrelated attributes in random order.
    private func message(_ flow: TrackedFlow, from source: TrackedFlow.End, _ random: inout SeededRandom) -> [UInt8] {
        func port(_ value: UInt16) -> [UInt8] { [UInt8(value >> 8), UInt8(value & 255)] }
        func tuple(_ from: TrackedFlow.End, _ to: TrackedFlow.End) -> [UInt8] {
            var addresses = NetlinkBytes()
            addresses.attribute(1, from.address.bytes)
            addresses.attribute(2, to.address.bytes)
            var ports = NetlinkBytes()
            ports.attribute(1, flow.transport)
            ports.attribute(2, port(from.port))
            ports.attribute(3, port(to.port))
            var all = NetlinkBytes()
            all.attribute(0x8001, addresses.bytes)
            all.attribute(0x8002, ports.bytes)
            return all.bytes
        }
        let status: UInt32 = 8 | (flow.isAnswered ? 2 : 0) | (flow.isRedirected ? 32 : 0)
        var parts: [(UInt16, [UInt8])] = [
            (0x8001, tuple(source, flow.destination)), (0x8002, tuple(flow.receiver, source)),
            (3, [0, 0, 0, UInt8(status)]),
        ]
        for type in 4..<UInt16.random(in: 4...20, using: &random) {
            parts.append((type, (0..<Int.random(in: 0...9, using: &random)).map { _ in 7 }))
        }
        var payload = NetlinkBytes()
        payload.append(UInt32(2))
        for (type, content) in parts.shuffled(using: &random) { payload.attribute(type, content) }
        return NetlinkRequest(type: 0x100, flags: 0, payload: payload).encoded(sequence: 1)
    }

    @Test func `Flows round-trip and corrupt datagrams do not crash the parser`() throws {
        var random = SeededRandom(seed: 31)
        func end() -> TrackedFlow.End {
            .init(
                address: IPv4Address(value: .random(in: 0 ... .max, using: &random)),
                port: .random(in: 0 ... .max, using: &random))
        }
        for _ in 0..<300 {
            let source = end()
            let flow = TrackedFlow(
                transport: .random(in: 0 ... .max, using: &random), source: source, destination: end(), receiver: end(),
                isAnswered: .random(using: &random), isRedirected: .random(using: &random))
            var datagram = message(flow, from: source, &random)
            #expect(NetlinkReply.messages(in: datagram).compactMap { TrackedFlow($0) } == [flow])
            for _ in 0..<4 {
                datagram[.random(in: datagram.indices, using: &random)] = .random(in: 0 ... .max, using: &random)
            }
            let cut = Array(datagram.prefix(.random(in: 0...datagram.count, using: &random)))
            for damaged in [datagram, cut] {
                for message in NetlinkReply.messages(in: damaged) where TrackedFlow(message) != nil {
                    _ = NetlinkRequest.deleteFlow(message)
                }
            }
        }
    }
}

import Primitives
import Testing

@testable import LinuxSystem

@Suite struct NetlinkTests {
    private func bytes(_ hex: String) -> [UInt8] { Hexadecimal.bytes(of: hex) ?? [] }

    @Test func `A bridge is created with MAC, MTU and its kind`() throws {
        let mac = try #require(MACAddress("02:53:00:00:00:01"))
        let request = NetlinkRequest.createBridge(name: "br1", mac: mac, mtu: 1398)
        #expect(
            Hexadecimal.text(of: request.encoded(sequence: 7))
                == "68000000" + "1000" + "0506" + "07000000" + "00000000"
                + "00000000" + "00000000" + "00000000" + "00000000"
                + "08000300" + "62723100"
                + "08000400" + "76050000"
                + "0a000100" + "025300000001" + "0000"
                + "2c001200" + "0b000100" + "62726964676500" + "00"
                + "1c000200" + "08000100" + "00000000" + "08000500" + "00000000" + "05001700" + "00" + "000000")
    }

    @Test func `A socket dump filters by protocol and state and identifies IPv6-only sockets`() {
        let zeros = String(repeating: "0", count: 96)
        #expect(
            Hexadecimal.text(of: NetlinkRequest.dumpSockets(.unconnectedUDP).encoded(sequence: 7))
                == "48000000" + "1400" + "0103" + "07000000" + "00000000" + "0a110000" + "80000000" + zeros)
        func reply(inode: String, isIPv6Only: String) -> String {
            "60000000" + "1400" + "0200" + "07000000" + "00000000" + "0a0a0000" + zeros + "00000000" + "00000000"
                + "00000000" + "00000000" + inode + "05000b00" + isIPv6Only + "000000"
        }
        let datagram = bytes(reply(inode: "09000000", isIPv6Only: "00") + reply(inode: "0a000000", isIPv6Only: "01"))
        #expect(NetlinkReply.messages(in: datagram).map(\.ipv6OnlySocket) == [nil, 10])
    }

    @Test func `A listener tells the IPv4 address at which it accepts connections`() {
        func zeros(_ count: Int) -> String { String(repeating: "00", count: count) }
        let rows: [(family: String, address: String, isIPv6Only: String, ipv4: [UInt8]?)] = [
            ("02", zeros(16), "00", [0, 0, 0, 0]), ("02", "7f000001\(zeros(12))", "00", [127, 0, 0, 1]),
            ("0a", zeros(16), "00", [0, 0, 0, 0]), ("0a", zeros(16), "01", nil), ("0a", "\(zeros(15))01", "00", nil),
            ("0a", "\(zeros(10))ffff0a000002", "00", [10, 0, 0, 2]),
        ]
        for row in rows {
            let message = "\(row.family)0a00001f900000\(row.address)\(zeros(48))05000b00\(row.isIPv6Only)000000"
            let replies = NetlinkReply.messages(in: bytes("60000000140002000700000000000000" + message))
            #expect(replies.map(\.listener) == [TCPListener(port: 8080, ipv4: row.ipv4)])
        }
    }

    @Test func `A VLAN is created on its parent with its tag`() {
        let request = NetlinkRequest.createVLAN(name: "eth0.50", parent: 2, id: 50)
        #expect(
            Hexadecimal.text(of: request.encoded(sequence: 1))
                == "50000000" + "1000" + "0506" + "01000000" + "00000000"
                + "00000000" + "00000000" + "00000000" + "00000000"
                + "0c000300" + "657468302e353000"
                + "08000500" + "02000000"
                + "1c001200" + "09000100" + "766c616e00" + "000000"
                + "0c000200" + "06000100" + "3200" + "0000")
    }

    @Test func `A veth's peer is created in its target namespace`() {
        let peer = VethPeer(name: "eth0", mac: MACAddress(container: IPv4Address(10, 0, 0, 2)), mtu: 1398, namespace: 9)
        let request = NetlinkRequest.createVeth(name: "c1", mtu: 1398, peer: peer)
        #expect(
            Hexadecimal.text(of: request.encoded(sequence: 1))
                == "80000000" + "1000" + "0506" + "01000000" + "00000000"
                + "00000000" + "00000000" + "00000000" + "00000000"
                + "07000300" + "633100" + "00"
                + "08000400" + "76050000"
                + "50001200" + "09000100" + "7665746800" + "000000"
                + "40000200" + "3c000100"
                + "00000000" + "00000000" + "00000000" + "00000000"
                + "09000300" + "6574683000" + "000000"
                + "08000400" + "76050000"
                + "0a000100" + "02420a000002" + "0000"
                + "08001c00" + "09000000")
    }

    @Test func `Up, master and alias are one change`() {
        let request = NetlinkRequest.changeLink("c1", up: true, master: 5, alias: "task")
        #expect(
            Hexadecimal.text(of: request.encoded(sequence: 2))
                == "38000000" + "1000" + "0500" + "02000000" + "00000000"
                + "00000000" + "00000000" + "01000000" + "01000000"
                + "07000300" + "633100" + "00" + "08000a00" + "05000000" + "08001400" + "7461736b")
    }

    @Test func `Addresses, routes and neighbours`() throws {
        let address = LinkAddress(link: 3, address: IPv4Address(10, 0, 0, 2), prefixLength: 24)
        #expect(
            Hexadecimal.text(of: NetlinkRequest.addAddress(address).encoded(sequence: 3))
                == "28000000" + "1400" + "0505" + "03000000" + "00000000" + "02180000" + "03000000"
                + "08000200" + "0a000002" + "08000100" + "0a000002")
        let everywhere = try #require(IPv4Network("0.0.0.0/0"))
        let route = IPv4Route(destination: everywhere, gateway: IPv4Address(10, 0, 0, 1), link: 3)
        #expect(
            Hexadecimal.text(of: NetlinkRequest.setRoute(route).encoded(sequence: 4))
                == "2c000000" + "1800" + "0505" + "04000000" + "00000000" + "02000000" + "fe040001" + "00000000"
                + "08000500" + "0a000001" + "08000400" + "03000000")
        let mac = MACAddress(container: IPv4Address(10, 0, 0, 9))
        #expect(
            Hexadecimal.text(of: NetlinkRequest.setBridgeEntry(port: 3, mac: mac).encoded(sequence: 6))
                == "28000000" + "1c00" + "0505" + "06000000" + "00000000" + "07000000" + "03000000" + "4000" + "0400"
                + "0a000200" + "02420a000009" + "0000")
    }

    /// The kernel reports addresses and routes in the same format as the requests that create them.
    @Test func `Addresses and routes of IPv6 are read as they are written`() throws {
        let address = IPv6LinkAddress(link: 3, address: try #require(IPv6Address("fd20::5")), prefixLength: 64)
        #expect(
            Hexadecimal.text(of: NetlinkRequest.addAddress(address).encoded(sequence: 3))
                == "40000000" + "1400" + "0505" + "03000000" + "00000000" + "0a400200" + "03000000"
                + "14000200" + "fd200000000000000000000000000005" + "14000100" + "fd200000000000000000000000000005")
        func reply(_ request: NetlinkRequest) throws -> NetlinkReply {
            try #require(NetlinkReply.messages(in: request.encoded(sequence: 1)).first)
        }
        #expect(IPv6LinkAddress(try reply(.addAddress(address))) == address)
        let (gateway, everywhere) = (IPv6Address("fd20::1"), try #require(IPv6Network("::/0")))
        for route in [
            IPv6Route(destination: everywhere, gateway: gateway, link: 3),
            IPv6Route(destination: try #require(IPv6Network("fd20::/64")), gateway: nil, link: 4, source: gateway),
        ] {
            #expect(IPv6Route(try reply(.setRoute(route))) == route)
            #expect(IPv4Route(try reply(.setRoute(route))) == nil)
        }
    }

    @Test func `A link of a dump is read with bridge, kind and alias`() throws {
        let datagram = bytes(
            "54000000" + "1000" + "0200" + "01000000" + "00000000"
                + "00000100" + "04000000" + "01000000" + "00000000"
                + "07000300" + "633100" + "00" + "08000400" + "76050000" + "08000a00" + "05000000"
                + "09001400" + "7461736b00" + "000000"
                + "10001200" + "09000100" + "7665746800" + "000000")
        let reply = try #require(NetlinkReply.messages(in: datagram).first)
        #expect(
            NetworkLink(reply)
                == NetworkLink(index: 4, name: "c1", mtu: 1398, master: 5, isUp: true, kind: "veth", alias: "task"))
    }

    @Test func `One link is asked for by its name`() throws {
        #expect(
            Hexadecimal.text(of: NetlinkRequest.link(named: "c1").encoded(sequence: 8))
                == "30000000" + "1200" + "0100" + "08000000" + "00000000"
                + "00000000" + "00000000" + "00000000" + "00000000"
                + "07000300" + "633100" + "00" + "08001d00" + "08000000")
        var netlink = try NetlinkSocket()
        let loopback = try #require(try netlink.link(named: "lo"))
        #expect(try netlink.links().contains(loopback))
        #expect(try netlink.link(named: "no-such-link") == nil)
        #expect(try netlink.link(named: "lo") == loopback)
    }

    @Test(arguments: 0..<84)
    func `A truncated datagram does not crash the parser`(length: Int) {
        let datagram = bytes("54000000100002000100000000000000000001000400000001000000000000000700030063310000")
        _ = NetlinkReply.messages(in: Array(datagram.prefix(length))).compactMap { NetworkLink($0) }
    }
}

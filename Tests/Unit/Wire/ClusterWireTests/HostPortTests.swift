import ClusterWire
import Primitives
import Testing

@Suite struct HostPortTests {
    @Test(arguments: [
        ("10.0.0.1:2377", "10.0.0.1"), ("node.example:2377", "node.example"), ("[2001:db8::1]:2377", "2001:db8::1"),
    ])
    func hostAndPortRoundTripThroughSplitAndJoin(text: String, host: String) throws {
        let parts = try HostPort.split(text)
        #expect(parts == (host, 2377) && HostPort.join(parts.host, parts.port) == text)
        let read = try HostPort.read(text)
        #expect(read.host == host && read.port == 2377)
    }

    @Test(arguments: ["", "a", ":1", "a:x", "a:70000", "2001:db8::1:x", "1:2:3:2377", "[a]:1", "[::1:1", "::1]:1"])
    func malformedAddressesAreRejected(text: String) {
        #expect(throws: Failure.self) { try HostPort.split(text) }
    }

    @Test func aPortMayBeMissing() throws {
        for (text, host) in [("eth0", "eth0"), ("2001:DB8::1", "2001:db8::1"), ("[::1]", "::1")] {
            let read = try HostPort.read(text)
            #expect(read.host == host && read.port == nil)
        }
    }

    @Test(arguments: [
        ("ipv4:10.0.0.1:40000", "10.0.0.1"), ("ipv6:[2001:db8::1]:40000", "2001:db8::1"),
        ("ipv6:[::ffff:10.0.0.1]:40000", "10.0.0.1"), ("unix:/run/a.sock", "unix:/run/a.sock"),
    ])
    func theHostIsExtractedFromAPeerAddress(text: String, host: String) {
        #expect(HostPort.host(ofPeer: text) == host)
    }
}

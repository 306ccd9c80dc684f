import ClusterModel
import Testing

@testable import WorkerNode

@Suite struct NodeResolverCopyTests {
    private let first = "nameserver 192.0.2.1\n"
    private let second = "nameserver 192.0.2.2\n"

    @Test func aCopyFollowsTheNodeButKeepsItsLastServers() {
        var copy = NodeResolverCopy(dns: DNSConfig())
        #expect(copy.updated("# no lease\n", node: first) == first)
        #expect(copy.updated(first, node: "") == first)
        #expect(copy.updated(first, node: second) == second)
    }

    @Test func aFileThatTheProgramHasEditedStays() {
        var copy = NodeResolverCopy(dns: DNSConfig())
        let own = "nameserver 127.0.0.1\n"
        #expect(copy.updated(own, node: first) == own)
        #expect(copy.updated(first, node: first) == first)
        #expect(copy.updated(own, node: second) == own)
    }

    @Test func statedServersStay() {
        var dns = DNSConfig()
        dns.nameservers = ["192.0.2.1"]
        var copy = NodeResolverCopy(dns: dns)
        #expect(copy.updated(first, node: "") == first)
        #expect(copy.updated(first, node: second + "search lan\n") == first + "search lan\n")
    }
}

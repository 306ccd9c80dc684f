import Primitives
import Testing

@testable import NodeDaemon

@Suite struct NodeAddressesTests {
    private static let one = [Interfaces.Address]("lo 127.0.0.1", "eth0 10.0.0.1", "eth0 169.254.3.4")
    private static let two = [Interfaces.Address]("lo 127.0.0.1", "eth0 10.0.0.1", "eth1 10.1.0.1")

    private func addresses(
        _ listen: String = "", _ advertise: String = "", _ dataPath: String = "", former: NodeMembership? = nil,
        route: String? = nil, of interfaces: [Interfaces.Address] = NodeAddressesTests.two
    ) throws(Failure) -> String {
        let found = try NodeAddresses(
            listen: listen, advertise: advertise, dataPath: dataPath, former: former,
            towardManagers: route.flatMap { IPAddress($0) }, interfaces: interfaces)
        return "\(found.listen) \(found.advertise) \(found.dataPath) \(found.interface)"
    }

    @Test func omittedAddressesAreDerivedFromTheInterfaces() throws {
        #expect(try addresses(of: Self.one) == "0.0.0.0:2377 10.0.0.1:2377 10.0.0.1 eth0")
        #expect(try addresses("10.1.0.1") == "10.1.0.1:2377 10.1.0.1:2377 10.1.0.1 eth1")
        #expect(try addresses("0.0.0.0:2400", "eth1") == "0.0.0.0:2400 10.1.0.1:2400 10.1.0.1 eth1")
        #expect(try addresses("", "10.1.0.1:99", "eth0") == "0.0.0.0:2377 10.1.0.1:99 10.0.0.1 eth1")
    }

    @Test func aMachineBehindNATBindsTheAddressThatLeadsOutward() throws {
        #expect(try addresses("", "192.0.2.9", of: Self.one) == "0.0.0.0:2377 192.0.2.9:2377 10.0.0.1 ")
        var interfaces = Self.two
        interfaces[2].isDefault = true
        #expect(try addresses("", "node.example", of: interfaces) == "0.0.0.0:2377 node.example:2377 10.1.0.1 ")
        #expect(try addresses("", "192.0.2.9", route: "10.0.0.1", of: interfaces).hasSuffix(" 10.0.0.1 "))
        #expect(throws: Failure.self) { try addresses("", "2001:db8::9", of: interfaces) }
    }

    @Test func aNATAddressNeedsADataPathAddressIfNoRouteDecides() throws {
        #expect(try addresses("", "node.example", "eth0") == "0.0.0.0:2377 node.example:2377 10.0.0.1 ")
        #expect(try addresses("10.0.0.1", "192.0.2.9") == "10.0.0.1:2377 192.0.2.9:2377 10.0.0.1 ")
        let refusal = #expect(throws: Failure.self) { try addresses("", "192.0.2.9") }
        #expect(refusal?.message.contains("--data-path-addr") == true)
    }

    @Test func anIPv6AddressIsBracketedBeforeAPort() throws {
        let both = [Interfaces.Address]("eth0 10.0.0.1", "eth0 2001:db8::1", "eth1 2001:db8:1::1")
        #expect(try addresses("", "2001:DB8:0::1", of: both) == "[::]:2377 [2001:db8::1]:2377 2001:db8::1 eth0")
        #expect(try addresses("", "[2001:db8::1]:99", of: both) == "[::]:2377 [2001:db8::1]:99 2001:db8::1 eth0")
        #expect(try addresses("[2001:db8::1]", of: both) == "[2001:db8::1]:2377 [2001:db8::1]:2377 2001:db8::1 eth0")
        #expect(try addresses("", "eth1", of: both) == "[::]:2377 [2001:db8:1::1]:2377 2001:db8:1::1 eth1")
        #expect(try addresses(of: both) == "0.0.0.0:2377 10.0.0.1:2377 10.0.0.1 eth0")
        let alone = [Interfaces.Address]("lo 127.0.0.1", "lo ::1", "eth0 fe80::1", "eth0 2001:db8::1")
        #expect(try addresses(of: alone) == "[::]:2377 [2001:db8::1]:2377 2001:db8::1 eth0")
    }

    @Test(arguments: ["docker0", "docker_gwbridge", "br-0123456789ab", "podman1", "cni0", "virbr0", "lxdbr0"])
    func aBridgeOfContainersIsNotAdvertised(bridge: String) throws {
        let inner = [Interfaces.Address]("\(bridge) 172.17.0.1")
        #expect(try addresses(of: inner + Self.one) == "0.0.0.0:2377 10.0.0.1:2377 10.0.0.1 eth0")
        #expect(try addresses(of: inner + .init("eth0 2001:db8::1")).hasSuffix("2001:db8::1 eth0"))
        let refusal = #expect(throws: Failure.self) { try addresses(of: inner + Self.two) }
        #expect(refusal?.message.contains("(10.0.0.1 on eth0, 10.1.0.1 on eth1)") == true)
        // A laptop without a network still gets a cluster of its own.
        #expect(try addresses(of: inner).hasSuffix("172.17.0.1 \(bridge)"))
    }

    @Test func theInterfaceOfTheDefaultRouteCountsWhateverItsName() throws {
        var interfaces = [Interfaces.Address]("docker0 172.17.0.1", "veth0 10.0.0.1")
        interfaces[1].isDefault = true
        #expect(try addresses(of: interfaces).hasSuffix("10.0.0.1 veth0"))
    }

    @Test func aJoiningMachineTakesTheAddressThatLeadsToTheManagers() throws {
        #expect(try addresses(route: "10.1.0.1") == "0.0.0.0:2377 10.1.0.1:2377 10.1.0.1 eth1")
        #expect(try addresses("", "eth0", route: "10.1.0.1").hasSuffix("10.0.0.1 eth0"))
        #expect(try addresses(route: "127.0.0.1", of: Self.one).hasSuffix("10.0.0.1 eth0"))
    }

    @Test(arguments: ["127.0.0.1:2377", "localhost"]) func theRouteToAHostIsFound(host: String) async throws {
        #expect(try await Interfaces.source(toward: ["[", host]) == IPAddress("127.0.0.1"))
    }

    @Test(arguments: [("2001:db8::7", "2001:db8::1"), ("2001:db8::2", "2001:db8::2"), ("10.0.0.1", "10.0.0.1")])
    func aTemporaryAddressIsNotAdvertised(source: String, expected: String) throws {
        let table = """
            20010db8000100000000000000000001 03 40 00 80     eth1
            20010db8000000000000000000000007 02 40 00 01     eth0
            20010db8000000000000000000000001 02 40 00 00     eth0
            20010db8000000000000000000000002 02 40 00 80     eth0
            """
        #expect(Interfaces.lasting(try #require(IPAddress(source)), table: table).description == expected)
    }

    @Test func autodetectionFailsWithSeveralAddressesOrNone() {
        let refusal = #expect(throws: Failure.self) { try addresses() }
        #expect(refusal?.message.contains("10.0.0.1 on eth0, 10.1.0.1 on eth1") == true)
        let none = #expect(throws: Failure.self) { try addresses(of: .init("lo 127.0.0.1")) }
        #expect(none?.code == .failedPrecondition)
    }

    @Test(arguments: ["10.0.0", "10.0.0.1:0", "10.0.0.1:70000", "a b", ":2377", "fe80::1%eth0", "[10.0.0.1]:1"])
    func anInvalidAdvertiseAddressIsRejectedAndQuoted(_ text: String) {
        let refusal = #expect(throws: Failure.self) { try addresses("", text) }
        #expect(refusal?.code == .invalidArgument)
        #expect(refusal?.message.contains("advertise address: \"\(text)\"") == true)
    }

    @Test func aSeparateDataPathAddressIsKeptWhenTheAdvertiseAddressChanges() throws {
        var former = NodeMembership.manager
        #expect(try addresses("", "10.1.0.1", former: former) == "0.0.0.0:2377 10.1.0.1:2377 10.1.0.1 eth1")
        former.advertiseAddress = "192.0.2.9:2377"
        #expect(try addresses("", "10.1.0.1", former: former) == "0.0.0.0:2377 10.1.0.1:2377 10.0.0.1 eth1")
    }
}

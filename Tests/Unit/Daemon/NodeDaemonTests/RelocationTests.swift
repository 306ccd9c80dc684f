import Primitives
import Testing

@testable import NodeDaemon

/// A machine whose address has changed since its node last started.
@Suite struct RelocationTests {
    private let place: TemporaryFolder
    private let folder: StateFolder

    init() throws {
        place = try TemporaryFolder()
        folder = try StateFolder(place.path)
    }

    private func settle(
        _ known: NodeMembership = .manager, told: String? = nil, of interfaces: [Interfaces.Address]
    ) throws -> NodeMembership {
        folder.remove("identity/node.conf")
        let settled = try Relocation(told: told, interfaces: interfaces).settle(known, in: folder, log: .silent)
        // The file is either rewritten with the result, or not written because nothing has changed.
        #expect(try folder.read("identity/node.conf") ?? known.text == settled.text)
        return settled
    }

    @Test func aNodeThatHasNotMovedWritesNothing() throws {
        let settled = try settle(of: .init("eth0 10.0.0.1"))
        #expect(settled.text == NodeMembership.manager.text)
        #expect(!place.exists("identity/node.conf"))
    }

    @Test func anAddressChangeUpdatesAllStoredAddressesOfTheNode() throws {
        var known = NodeMembership.manager
        known.listenAddress = "10.0.0.1:2377"
        let settled = try settle(known, of: .init("eth0 10.9.0.1", "eth1 10.8.0.1"))
        #expect(settled.advertiseAddress == "10.9.0.1:2377")
        #expect(settled.listenAddress == "10.9.0.1:2377" && settled.dataPathAddress == "10.9.0.1")
        #expect(settled.managers == ["10.9.0.1:2377", "10.0.0.2:2377"])
        #expect(place.exists("identity/node.conf"))
    }

    @Test(arguments: ["192.0.2.9:99999", "192.0.2.9:", "tcp://192.0.2.9:2377"])
    func aMalformedAddressIsReportedAndNotAdvertised(told: String) {
        let (settled, complaint) = Relocation(told: told, interfaces: .init("eth0 10.0.0.1")).look(at: .manager)
        #expect(settled.advertiseAddress == "10.0.0.1:2377")
        #expect(complaint?.contains(told) == true)
    }

    @Test func theInterfaceOfTheAddressIsNoted() throws {
        #expect(try settle(of: .init("eth1 10.0.0.1")).interface == "eth1")
    }

    @Test func aMissingInterfaceIsReplacedOnlyByASingleCandidate() throws {
        var known = NodeMembership.manager
        known.interface = "gone0"
        #expect(try settle(known, of: .init("lo 127.0.0.1", "docker0 172.17.0.1", "eth1 10.9.0.1")).host == "10.9.0.1")
        known.interface = "gone1"
        #expect(try settle(known, of: .init("eth1 10.8.0.1", "eth2 10.7.0.1")).host == "10.0.0.1")
    }

    /// Simulates a start before the network is up. Uses `lo` because every machine has it.
    @Test func anInterfaceWithoutAnAddressIsWaitedFor() throws {
        var known = NodeMembership.manager
        known.interface = "lo"
        #expect(try settle(known, of: .init("eth1 10.9.0.1")).host == "10.0.0.1")
        #expect(try settle(told: "lo:99", of: .init("eth1 10.9.0.1")).advertiseAddress == "10.0.0.1:2377")
    }

    @Test func aLateInterfaceGetsTheNodeBack() throws {
        var known = NodeMembership.manager
        known.interface = "gone0"
        let early = try NodeMembership(parsing: try settle(known, of: .init("eth1 10.9.0.1")).text)
        #expect(early.host == "10.9.0.1" && early.movedFrom == ["10.0.0.1:2377"])
        let late = try settle(early, of: .init("eth1 10.9.0.1", "gone0 10.0.0.1"))
        #expect(late.host == "10.0.0.1" && late.dataPathAddress == "10.0.0.1" && late.interface == "gone0")
        #expect(late.replacedHosts.isEmpty && late.movedFrom == ["10.9.0.1:2377"])
    }

    @Test func thePrivateAddressBehindNATFollowsItsInterface() throws {
        var known = NodeMembership.manager
        (known.advertiseAddress, known.interface) = ("192.0.2.9:2377", "")
        known = try settle(known, of: .init("eth0 10.0.0.1", "eth1 10.8.0.1"))
        let settled = try settle(known, of: .init("eth1 10.8.0.1", "eth0 10.9.0.1"))
        #expect(settled.host == "192.0.2.9" && settled.dataPathAddress == "10.9.0.1" && settled.movedFrom.isEmpty)
    }

    @Test func anAddressBeyondANATStays() throws {
        var known = NodeMembership.manager
        (known.advertiseAddress, known.interface) = ("node.example:2377", "")
        #expect(try settle(known, of: .init("eth0 10.9.0.1")).advertiseAddress == "node.example:2377")
    }

    @Test func aNATAddressIsAdvertisedButNotBound() throws {
        var known = NodeMembership.manager
        known.listenAddress = "10.0.0.1:2377"
        let settled = try settle(known, told: "192.0.2.9", of: .init("eth0 10.0.0.1"))
        #expect(settled.advertiseAddress == "192.0.2.9:2377")
        #expect(settled.listenAddress == "10.0.0.1:2377" && settled.dataPathAddress == "10.0.0.1")
    }

    /// The other nodes may have only IPv6.
    @Test func anIPv6AddressIsReplacedByAnotherIPv6Address() throws {
        var known = NodeMembership.manager
        (known.advertiseAddress, known.dataPathAddress) = ("[2001:db8::1]:2377", "2001:db8::1")
        (known.listenAddress, known.managers) = ("[2001:db8::1]:2377", ["[2001:db8::1]:2377"])
        let settled = try settle(known, of: .init("eth0 10.0.0.1", "eth0 fe80::1", "eth0 2001:db8::2"))
        #expect(settled.advertiseAddress == "[2001:db8::2]:2377" && settled.host == "2001:db8::2")
        #expect(settled.dataPathAddress == "2001:db8::2" && settled.listenAddress == "[2001:db8::2]:2377")
        #expect(settled.managers == ["[2001:db8::2]:2377"])
    }

    @Test func anExplicitAdvertiseAddressOverridesTheStoredOne() throws {
        let interfaces = [Interfaces.Address]("eth0 10.0.0.1", "eth1 10.9.0.1")
        let byInterface = try settle(told: "eth1:99", of: interfaces)
        #expect(byInterface.advertiseAddress == "10.9.0.1:99" && byInterface.interface == "eth1")
        let byName = try settle(told: "node.example", of: interfaces)
        #expect(byName.advertiseAddress == "node.example:2377" && byName.interface.isEmpty)
    }
}

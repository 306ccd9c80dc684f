import ClusterModel
import DockerSchema
import Primitives
import Testing

/// Each option of `docker network create -d overlay` either takes effect or is rejected by name.
@Suite struct OverlayOptionTests {
    private func spec(_ fields: String) throws -> NetworkSpec {
        let request = try DockerJSON.decode(
            Docker.NetworkCreate.self, from: #"{"Name":"n","Driver":"overlay",\#(fields)}"#.utf8)
        return try NetworkSpec(request)
    }

    @Test func mtuAndGatewayOptionsAreAccepted() throws {
        let options = #""Options":{"encrypted":"","com.docker.network.driver.mtu":"1300"}"#
        #expect(try spec(options).mtu == 1_300)
        let plan =
            #""IPAM":{"Driver":"default","Options":null,"Config":[{"Subnet":"10.7.0.0/24","Gateway":"10.7.0.9"}]}"#
        #expect(try spec(plan).gateway == IPv4Address(10, 7, 0, 9))
    }

    @Test func containersHaveIPv6WhereItIsAskedFor() throws {
        let asked = try spec(
            #""EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00:1::/64"},{"Subnet":"10.7.0.0/24"}]}"#)
        #expect(asked.ipv6Subnet == IPv6Network("fd00:1::/64") && asked.subnet == IPv4Network("10.7.0.0/24"))
        // Without a subnet, one is chosen when the network is created.
        let any = try spec(#""EnableIPv6":true"#)
        #expect(any.hasIPv6 && any.ipv6Subnet == nil)
        #expect(try !spec(#""EnableIPv6":false"#).hasIPv6)
        // The example from Docker's documentation.
        let gateways =
            #"{"Subnet":"172.16.238.0/24","Gateway":"172.16.238.1"},{"Subnet":"fd00::/64","Gateway":"fd00::1"}"#
        #expect(try spec(#""EnableIPv6":true,"IPAM":{"Config":[\#(gateways)]}"#).ipv6Subnet == IPv6Network("fd00::/64"))

        var network = Network(id: NetworkID(value: 1), spec: asked)
        network.allocation = NetworkAllocation(
            vni: 4096, subnet: try #require(IPv4Network("10.7.0.0/24")), gateway: IPv4Address(10, 7, 0, 1), mtu: 1398)
        let shown = Docker.Network(network)
        #expect(shown.EnableIPv6 && shown.IPAM.Config?.map(\.Subnet) == ["10.7.0.0/24", "fd00:1::/64"])
        #expect(shown.IPAM.Config?.last?.Gateway == "fd00:1::1")
        #expect(shown.Options.keys.sorted() == ["com.docker.network.driver.overlay.vxlanid_list"])
    }

    @Test func ipamAddressesRoundTrip() throws {
        let config = """
            {"AuxiliaryAddresses":{"router":"10.7.0.3"},"Gateway":"10.7.0.9","IPRange":"10.7.0.64/26","Subnet":"10.7.0.0/24"}
            """
        let spec = try spec(#""IPAM":{"Config":[\#(config)]}"#)
        #expect(spec.range == IPv4Network("10.7.0.64/26") && spec.reserved == ["router": IPv4Address(10, 7, 0, 3)])
        let told = Docker.Network(Network(id: NetworkID(value: 1), spec: spec))
        #expect(try told.IPAM.Config.map { try $0.map { try DockerJSON.text($0) } } == [config])
    }

    /// Otherwise the network would be created, but no task could ever start in it.
    @Test func aSubnetWithoutRoomForATaskIsRefused() throws {
        #expect(try spec(#""IPAM":{"Config":[{"Subnet":"10.7.0.0/30"}]}"#).subnet?.prefixLength == 30)
        #expect(throws: Failure.self) { try spec(#""IPAM":{"Config":[{"Subnet":"10.7.0.0/31"}]}"#) }
    }

    /// `docker network create -d macvlan --scope swarm --config-from office lan`
    @Test func aMacvlanNetworkTakesItsAddressesFromItsConfigNetwork() throws {
        var office = Docker.Network(Name: "office", Id: "1", Created: "", Scope: "local", Driver: "null")
        office.IPAM.Config = [.init(Subnet: "192.0.2.0/24", IPRange: "192.0.2.128/25", Gateway: "192.0.2.1")]
        var request = Docker.NetworkCreate(Name: "lan")
        (request.Driver, request.Scope, request.Attachable) = ("macvlan", "swarm", true)
        #expect(throws: Failure.self) { try NetworkSpec(request) }
        let spec = try NetworkSpec(request, from: office)
        #expect(spec.configuration == "office" && spec.isAttachable && spec.range == IPv4Network("192.0.2.128/25"))
        let shown = Docker.Network(Network(id: NetworkID(value: 1), spec: spec))
        #expect(shown.Driver == "macvlan" && shown.ConfigFrom.Network == "office" && shown.Options.isEmpty)
        #expect(shown.IPAM.Config?.first?.Gateway == "192.0.2.1" && !shown.EnableIPv6)
        office.IPAM.Config?.append(.init(Subnet: "2001:db8::/64", Gateway: "2001:db8::1"))
        #expect(try NetworkSpec(request, from: office).ipv6Subnet == IPv6Network("2001:db8::/64"))
        request.IPAM = Docker.IPAM(Config: [.init(Subnet: "10.0.0.0/24")])
        #expect(throws: Failure.self) { try NetworkSpec(request, from: office) }
        office.IPAM.Config = []
        request.IPAM = nil
        #expect(throws: Failure.self) { try NetworkSpec(request, from: office) }
    }

    @Test(arguments: [
        (#""EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00:1::/112"}]}"#, "not an IPv6 network of /96 or larger"),
        (#""EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00::/64","Gateway":"fd00::9"}]}"#, "must be fd00::1"),
        (
            #""EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00::/64","IPRange":"fd00::/80"}]}"#,
            "fd00::/80 with fd00::/64"
        ),
        (#""EnableIPv6":true,"Options":{"com.docker.network.driver.mtu":"1200"}"#, "an MTU of 1280, not 1200"),
        (#""EnableIPv6":true,"Ingress":true"#, "the ingress network only supports IPv4"),
        (#""IPAM":{"Config":[{"Subnet":"fd00:1::/64"}]}"#, "fd00:1::/64 is an IPv6 subnet"),
        (#""Options":{"com.docker.network.driver.mtu":"90"}"#, "com.docker.network.driver.mtu: \"90\""),
        (#""Options":{"com.docker.network.driver.overlay.vxlanid_list":"9"}"#, "vxlanid_list is not supported"),
        (#""IPAM":{"Config":[{"Subnet":"10.7.0.0/24","IPRange":"10.8.0.0/28"}]}"#, "IPRange: \"10.8.0.0/28\" is not"),
        (#""IPAM":{"Config":[{"IPRange":"10.8.0.0/28"}]}"#, "IPRange needs a subnet"),
        (
            #""IPAM":{"Config":[{"AuxiliaryAddresses":{"router":"10.7.0.3"}}]}"#,
            "AuxiliaryAddresses.router needs a subnet"
        ),
        (
            #""IPAM":{"Config":[{"Subnet":"10.7.0.0/24","AuxiliaryAddresses":{"a":"10.7.0.3","b":"10.7.0.3"}}]}"#,
            "AuxiliaryAddresses.b: 10.7.0.3"
        ),
        (#""EnableIPv4":false"#, "EnableIPv4"),
        (#""IPAM":{"Driver":"infoblox"}"#, "IPAM.Driver: \"infoblox\""),
        (#""IPAM":{"Options":{"a":"b"}}"#, "IPAM.Options: a"),
        (#""ConfigOnly":true"#, "ConfigOnly"),
    ])
    func invalidOrUnsupportedOptionsAreRejectedByName(fields: String, part: String) throws {
        let failure = #expect(throws: Failure.self) { try spec(fields) }
        #expect(failure?.message.contains(part) == true)
    }
}

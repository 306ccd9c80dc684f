import ClusterModel
import DockerSchema
import NodeNetwork
import Primitives
import Testing

@testable import LocalContainers
@testable import NodeDaemon

/// `docker network create --ipv6` and `enable_ipv6` in compose files, for local networks.
@Suite struct LocalIPv6Tests {
    private static func request(_ subnets: String..., driver: String? = nil) -> Docker.NetworkCreate {
        var request = Docker.NetworkCreate(Name: "six")
        request.Driver = driver
        request.EnableIPv6 = true
        request.IPAM = Docker.IPAM(Config: subnets.map { Docker.IPAMConfig(Subnet: $0) })
        return request
    }

    private static func definition(
        _ request: Docker.NetworkCreate, besides taken: [(subnet: IPv6Network, owner: String)] = []
    ) throws -> NetworkDefinition {
        try NetworkDefinition(
            request, id: NetworkDefinition.predefinedID("of six"), now: .zero, besides: [], taken)
    }

    @Test func `A dual-stack bridge reports both subnets as Docker does`() throws {
        let six = try Self.definition(Self.request("2001:db8:1::/64", "172.16.238.0/24"))
        #expect(try NetworkDefinition(stored: six.docker) == six)
        #expect(six.local?.dualSubnet?.ipv6 == IPv6Network("2001:db8:1::/64"))
        let shown = NetworkTable([six]).shown(six)
        #expect(shown.EnableIPv6 && shown.Options.isEmpty, "docker-compose compares the options with its file's")
        #expect(shown.IPAM.Config?.map(\.Subnet) == ["172.16.238.0/24", "2001:db8:1::/64"])
        #expect(shown.IPAM.Config?.map(\.Gateway) == ["172.16.238.1", "2001:db8:1::1"])
        let any = try Self.definition(Self.request())
        #expect(any.dualSubnet?.ipv6.description.hasPrefix("fd") == true)
    }

    @Test func `Invalid IPv6 settings are rejected with a reason`() throws {
        let taken = [(subnet: try #require(IPv6Network("fd20::/48")), owner: "network other")]
        func refusal(_ request: Docker.NetworkCreate) -> String {
            let failure = #expect(throws: Failure.self) { try Self.definition(request, besides: taken) }
            return failure?.message ?? ""
        }
        #expect(refusal(Self.request("fd20::/64")).contains("fd20::/48 of network other"))
        #expect(refusal(Self.request("fd21::/112")).contains("/96 or larger"))
        var onLAN = Self.request("192.0.2.0/24", driver: "macvlan")
        onLAN.Options = ["parent": "eth0"]
        #expect(refusal(onLAN).contains("EnableIPv6: the subnet of IPv6 of the LAN"))
        var request = Self.request("fd21::/64")
        request.EnableIPv6 = false
        #expect(refusal(request).contains("--ipv6"))
    }

    @Test func `A macvlan network takes its subnets from the request or a config-only network`() throws {
        var request = Self.request("192.0.2.0/24", "2001:db8::/64", driver: "macvlan")
        request.Options = ["parent": "eth0"]
        let lan = try Self.definition(request)
        #expect(lan.local?.parent == "eth0" && lan.local?.dualSubnet?.ipv6 == IPv6Network("2001:db8::/64"))
        // The subnet is the machine's own LAN, so a route to it is no conflict.
        try lan.checkIPv6Routes()
        (request.Driver, request.ConfigOnly) = (nil, true)
        let office = try Self.definition(request, besides: [(try #require(lan.dualSubnet?.ipv6), "network lan")])
        #expect(office.lan?.ipv6Subnet == lan.dualSubnet?.ipv6)
        #expect(try NetworkDefinition(stored: office.docker) == office && NetworkTable([office]).ipv6Subnets.isEmpty)
        var made = Docker.NetworkCreate(Name: "made")
        made.Driver = "macvlan"
        func make() throws -> NetworkDefinition {
            try NetworkDefinition(made, id: "1", now: .zero, besides: [], from: office)
        }
        #expect(try make().dualSubnet == lan.dualSubnet && make().docker.EnableIPv6)
        made.EnableIPv6 = true
        #expect(throws: Failure.self) { try make() }
    }

    @Test func `The default bridge gets IPv6 when the daemon is configured for it`() throws {
        let subnet = try #require(IPv4Network("172.17.0.0/16"))
        var bridge = NetworkDefinition.predefined(NetworkDefinition.bridgeName, .bridge)
        bridge.addresses = .init(subnet: subnet, gateway: IPv4Address(172, 17, 0, 1))
        var table = NetworkTable([bridge, try Self.definition(Self.request("fd20::/64", "172.20.0.0/24"))])
        #expect(try table.setBridgeIPv6(nil) == nil)
        let changed = try #require(try table.setBridgeIPv6(NetworkDefinition.bridgeIPv6))
        #expect(changed.dualSubnet?.ipv6.description.hasPrefix("fd") == true && table.networks[bridge.id] == changed)
        #expect(try table.setBridgeIPv6(NetworkDefinition.bridgeIPv6) == nil)
        #expect(throws: Failure.self) { try table.setBridgeIPv6(IPv6Network("fd20::/48")) }
        #expect(table.networks[bridge.id] == bridge)
    }

    @Test func `A requested IPv6 address is not assigned to another container`() throws {
        var table = NetworkTable([try Self.definition(Self.request("fd20::/64", "172.20.0.0/24"))])
        func reserve(_ number: Int, ip: String? = nil, ip6: String? = nil) throws -> TaskID {
            let id = TaskID(value: UInt128(number))
            var (settings, addresses) = (Docker.EndpointSettings(), Docker.EndpointAddresses())
            (addresses.IPv4Address, addresses.IPv6Address) = (ip, ip6)
            settings.IPAMConfig = addresses
            var host = Docker.HostConfig()
            host.NetworkMode = "six"
            try table.reserve(
                id, id: "\(number)", name: "c\(number)",
                Docker.ContainerCreate(
                    config: .init(), HostConfig: host, NetworkingConfig: .init(EndpointsConfig: ["six": settings])))
            return id
        }
        func start(_ id: TaskID) throws -> String? {
            try table.assign(id)
            table.started(id)
            return table.endpoints(of: id)["six"]?.GlobalIPv6Address
        }
        // As in Docker's documentation example, the host parts differ: `::10` is hexadecimal for 16.
        #expect(try start(try reserve(1, ip: "172.20.0.10", ip6: "fd20::10")) == "fd20::10")
        #expect(try start(try reserve(2)) == "fd20::2")
        let (late, same) = (try reserve(3, ip: "172.20.0.16"), try reserve(4, ip6: "fd20::2"))
        #expect(throws: Failure.self) { try table.assign(late) }
        #expect(throws: Failure.self) { try table.assign(same) }
        for number in 5..<25 { #expect(try start(try reserve(number)) != "fd20::10") }
        for wrong in ["fd20::1", "fd21::5", "172.20.0.9"] {
            #expect(throws: Failure.self) { try reserve(40, ip6: wrong) }
        }
        let placed = table.place(
            ClusterTask(
                id: TaskID(value: 1), serviceID: ServiceID(value: 0), slot: 0, name: "c1", serviceName: "c1",
                serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "x"))),
            try table.member(TaskID(value: 1)))
        #expect(placed.endpoints.map(\.givenIPv6) == [IPv6Address("fd20::10")])
    }
}

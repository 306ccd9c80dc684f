import ClusterModel
import DockerSchema
import NodeNetwork
import Primitives
import SettingParsers
import Testing

@testable import LocalContainers
@testable import NodeDaemon

/// Subnet and address allocation for local networks.
@Suite struct NetworkTableTests {
    private static let webID = String(repeating: "a", count: 64)

    private static func definition(
        _ name: String, _ subnet: String? = nil, range: String? = nil, gateway: String? = nil, isInternal: Bool = false,
        options: [String: String] = [:], besides taken: [(subnet: IPv4Network, owner: String)] = []
    ) throws -> NetworkDefinition {
        var request = Docker.NetworkCreate(Name: name)
        request.Internal = isInternal
        request.Options = options
        if subnet != nil || range != nil || gateway != nil {
            request.IPAM = Docker.IPAM(Config: [.init(Subnet: subnet, IPRange: range, Gateway: gateway)])
        }
        return try NetworkDefinition(
            request, id: NetworkDefinition.predefinedID("of \(name)"), now: .zero, besides: taken)
    }

    /// Creates a table with Docker's `bridge`, `back` (10.5.0.0/24) and the internal `vault`.
    private static func table() throws -> NetworkTable {
        var bridge = NetworkDefinition.predefined("bridge", .bridge)
        bridge.addresses = try definition("x", "172.17.0.0/16").addresses
        return NetworkTable([
            bridge, try definition("back", "10.5.0.0/24"), try definition("vault", "10.6.0.0/24", isInternal: true),
        ])
    }

    private static func create(
        _ mode: String?, _ endpoints: [String: Docker.EndpointSettings?] = [:], links: [String] = []
    ) -> Docker.ContainerCreate {
        var host = Docker.HostConfig()
        host.NetworkMode = mode
        host.Links = links
        return Docker.ContainerCreate(
            config: .init(), HostConfig: host, NetworkingConfig: .init(EndpointsConfig: endpoints))
    }

    private static func settings(ip: String? = nil, aliases: [String]? = nil, priority: Int? = nil)
        -> Docker.EndpointSettings
    {
        var settings = Docker.EndpointSettings()
        if let ip {
            settings.IPAMConfig = Docker.EndpointAddresses()
            settings.IPAMConfig?.IPv4Address = ip
        }
        settings.Aliases = aliases
        settings.GwPriority = priority
        return settings
    }

    private static func id(_ number: Int) -> TaskID { TaskID(value: UInt128(number)) }

    private static func task(_ number: Int) -> ClusterTask {
        ClusterTask(
            id: id(number), serviceID: ServiceID(value: 0), slot: 0, name: "c\(number)", serviceName: "c\(number)",
            serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "x")))
    }

    @Test func `A duplicate endpoint is reported as an inconsistency`() throws {
        var table = try Self.table()
        try table.reserve(Self.id(1), id: Self.webID, name: "web", Self.create("back"))
        var member = try table.member(Self.id(1))
        #expect(table.contradiction == nil)
        member.endpoints += member.endpoints
        let wrong = NetworkTable(table.sorted, members: [Self.id(1): member])
        #expect(wrong.contradiction == "container web is twice in a network")
    }

    /// Uses a cluster network, as the managers describe it.
    @Test func `Overlay addresses are assigned by the managers`() throws {
        var table = try Self.table()
        let network = ClusterModel.Network(
            id: NetworkID(value: 77), spec: NetworkSpec(name: "shop", isAttachable: true),
            allocation: NetworkAllocation(
                vni: 4_096, subnet: try #require(IPv4Network("10.0.1.0/24")), gateway: IPv4Address(10, 0, 1, 1),
                mtu: 1_398))
        #expect(table.foreignNetworks(of: Self.create("shop", ["back": nil])) == ["shop"])
        let shop = try #require(NetworkDefinition(overlay: network))
        #expect(try NetworkDefinition(stored: shop.docker) == shop)
        table.add(shop)
        try table.reserve(
            Self.id(1), id: Self.webID, name: "web",
            Self.create("shop", ["shop": Self.settings(ip: "10.0.1.9", aliases: ["www"]), "back": nil]))
        let places = table.clusterPlaces(of: Self.id(1))
        #expect(places.map(\.network) == [network.id] && places.first?.asked == IPv4Address(10, 0, 1, 9))
        #expect(places.first?.names == ["web", "www", String(repeating: "a", count: 12)])
        try table.assign(Self.id(1))
        #expect(table.place(Self.task(1), try table.member(Self.id(1))).endpoints.count == 1)
        var given = places
        given[0].outcome = .given(IPv4Address(10, 0, 1, 9))
        try table.take(given, for: Self.id(1))
        table.started(Self.id(1))
        let placed = table.place(Self.task(1), try table.member(Self.id(1))).endpoints
        #expect(placed.map(\.address) == [IPv4Address(10, 0, 1, 9), IPv4Address(10, 5, 0, 2)])
        #expect(table.heldClusterPlaces(of: Self.id(1)).map(\.address) == [IPv4Address(10, 0, 1, 9)])
        #expect(table.locals.count == 3 && table.unusedOverlays.isEmpty)
        // Watchtower recreates a container with its reported endpoint settings. A MAC address that the network
        // could not have given is rejected.
        var told = try #require(table.endpoints(of: Self.id(1))["shop"])
        told.IPAMConfig = nil
        #expect(told.MacAddress?.isEmpty == false)
        try table.reserve(Self.id(2), id: "b", name: "new", Self.create("shop", ["shop": told]))
        table.remove(Self.id(2))
        told.EndpointID = nil
        told.MacAddress = "92:d0:c6:0a:29:33"
        #expect(throws: Failure.self) {
            try table.reserve(Self.id(2), id: "b", name: "new", Self.create("shop", ["shop": told]))
        }
        table.remove(Self.id(1))
        #expect(table.unusedOverlays == [shop])
    }

    @Test func `A config-only network configures other networks and takes no containers`() throws {
        var request = Docker.NetworkCreate(Name: "office")
        request.ConfigOnly = true
        request.Options = ["parent": "eth0"]
        let lan = [Docker.IPAMConfig(Subnet: "192.0.2.0/24", IPRange: "192.0.2.128/25")]
        request.IPAM = Docker.IPAM(Config: lan)
        let (id, own) = (NetworkDefinition.predefinedID("of office"), try #require(IPv4Network("192.0.2.0/24")))
        // The subnet is the machine's own LAN.
        let office = try NetworkDefinition(request, id: id, now: .zero, besides: [(own, "a route")])
        #expect(try NetworkDefinition(stored: office.docker) == office && office.local == nil)
        var table = try Self.table()
        table.add(office)
        #expect(table.lans == ["office": ParentLAN(parent: "eth0", subnet: own)])
        #expect(table.subnets.allSatisfy { $0.subnet != own })
        #expect(throws: Failure.self) {
            try table.reserve(Self.id(1), id: Self.webID, name: "web", Self.create("office"))
        }

        var made = Docker.NetworkCreate(Name: "lan")
        made.Driver = "macvlan"
        let network = try NetworkDefinition(
            made, id: NetworkDefinition.predefinedID("of lan"), now: .zero, besides: [], from: office)
        #expect(try NetworkDefinition(stored: network.docker) == network)
        #expect(network.local?.parent == "eth0" && network.docker.ConfigFrom.Network == "office")
        table.add(network)
        #expect(throws: Failure.self) { try table.remove("office") }
        try table.reserve(Self.id(1), id: Self.webID, name: "web", Self.create("lan"))
        try table.assign(Self.id(1))
        let placed = table.place(Self.task(1), try table.member(Self.id(1))).endpoints
        #expect(placed.map(\.address) == [IPv4Address(192, 0, 2, 128)])
        table.remove(Self.id(1))
        try table.remove("lan")
        try table.remove("office")
    }

    @Test(
        arguments: [
            ([:], "192.0.2.0/24", "parent is missing"), (["parent": "eth 0"], "192.0.2.0/24", "\"eth 0\" is not"),
            (["parent": "eth0", "macvlan_mode": "vepa"], "192.0.2.0/24", "macvlan_mode: \"vepa\""),
            (
                ["parent": "eth0", "com.docker.network.driver.mtu": "1400"], "192.0.2.0/24",
                "com.docker.network.driver.mtu"
            ),
            (["parent": "eth0"], nil, "the subnet of the LAN"),
        ] as [([String: String], String?, String)])
    func `Invalid macvlan settings are rejected`(options: [String: String], subnet: String?, part: String) throws {
        var request = Docker.NetworkCreate(Name: "lan")
        request.Driver = "macvlan"
        request.Options = options
        request.IPAM = subnet.map { Docker.IPAM(Config: [.init(Subnet: $0)]) }
        let failure = #expect(throws: Failure.self) { try NetworkDefinition(request, id: "1", now: .zero, besides: []) }
        #expect(failure?.message.contains(part) == true, "\(String(describing: failure))")
    }

    @Test func `Networks without a subnet use Docker's pools and avoid the host's routes`() throws {
        var taken = [IPv4Network("172.16.0.0/15"), IPv4Network("172.19.3.0/24")].compactMap { $0 }
            .map { (subnet: $0, owner: "a route") }
        var found: [String] = []
        for number in 0..<15 {
            let network = try Self.definition("n\(number)", besides: taken)
            let addresses = try #require(network.addresses)
            found.append(addresses.subnet.description)
            taken.append((addresses.subnet, network.name))
        }
        #expect(found.prefix(3) == ["172.18.0.0/16", "172.20.0.0/16", "172.21.0.0/16"])
        #expect(found.last == "192.168.16.0/20")
        #expect(throws: Failure.self) {
            try Self.definition("x", "172.20.5.0/24", besides: taken)
        }
    }

    /// After any sequence of starts, stops and removals, no two running containers share an address in a network.
    @Test(arguments: 0..<20) func `Addresses belong to one container at a time`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var table = try Self.table()
        var known: Set<Int> = []
        for step in 0..<400 {
            let number = Int.random(in: 1...12, using: &random)
            let id = Self.id(number)
            switch Int.random(in: 0..<6, using: &random) {
            case 0 where !known.contains(number):
                let ip = Bool.random(using: &random) ? "10.5.0.\(Int.random(in: 2...6, using: &random))" : nil
                try table.reserve(
                    id, id: "\(number)", name: "c\(number)", Self.create("back", ["back": Self.settings(ip: ip)]))
                known.insert(number)
            case 1, 2:
                guard known.contains(number), (try? table.assign(id)) != nil else { continue }
                table.started(id)
            case 3: table.stopped(id)
            case 4: try? table.connect(id, to: ["vault", "bridge"][step % 2], Self.settings())
            default:
                if Bool.random(using: &random) { try? table.disconnect(id, from: ["vault", "bridge"][step % 2]) }
                if step % 7 == 0 {
                    table.remove(id)
                    known.remove(number)
                }
            }
            for network in table.sorted {
                guard let addresses = network.addresses else { continue }
                let used = table.members(of: network.id).filter { table.running.contains($0.key) }
                    .flatMap { $0.value.endpoints.filter { $0.network == network.id }.map(\.ipv4) }
                #expect(!used.contains(nil) && Set(used).count == used.count, "step \(step): \(used)")
                #expect(
                    used.compactMap { $0 }.allSatisfy {
                        AddressPlan.isUsable($0, in: addresses.subnet) && $0 != addresses.gateway
                    })
                let interfaces = table.members.values.map { $0.endpoints.map(\.interface) }
                #expect(interfaces.allSatisfy { Set($0).count == $0.count })
            }
        }
    }

    @Test func `An IP range limits automatic addresses but not requested ones`() throws {
        var table = try Self.table()
        table.add(try Self.definition("small", "10.7.0.0/24", range: "10.7.0.8/31"))
        for (number, ip) in [(1, nil), (2, nil), (3, "10.7.0.77")] {
            try table.reserve(
                Self.id(number), id: "\(number)", name: "c\(number)",
                Self.create("small", ["small": Self.settings(ip: ip)]))
            try table.assign(Self.id(number))
            table.started(Self.id(number))
        }
        #expect(
            (1...3).map { table.members[Self.id($0)]?.endpoints[0].address } == ["10.7.0.8", "10.7.0.9", "10.7.0.77"])
        try table.reserve(Self.id(4), id: "4", name: "c4", Self.create("small"))
        #expect(throws: Failure.self) { try table.assign(Self.id(4)) }
    }

    /// `docker-compose` creates the replacement while the stopped container with the same address still exists.
    @Test func `A static address conflicts only while its container runs`() throws {
        var table = try Self.table()
        for number in 1...2 {
            try table.reserve(
                Self.id(number), id: "\(number)", name: "c\(number)",
                Self.create("back", ["back": Self.settings(ip: "10.5.0.9")]))
        }
        try table.assign(Self.id(1))
        table.started(Self.id(1))
        #expect(throws: Failure.self) { try table.assign(Self.id(2)) }
        table.stopped(Self.id(1))
        try table.assign(Self.id(2))
    }

    @Test func `The default route follows priority, then the name, and never an internal network`() throws {
        var table = try Self.table()
        let id = Self.id(1)
        try table.reserve(id, id: Self.webID, name: "web", Self.create("vault", ["bridge": nil]))
        try table.connect(id, to: "back", Self.settings(aliases: ["db"], priority: 0))
        try table.assign(id)
        func exit() throws -> [String] {
            table.place(Self.task(1), try table.member(id)).endpoints.filter(\.isExit).map(\.interface)
        }
        #expect(try exit() == ["eth2"])
        try table.disconnect(id, from: "back")
        #expect(try exit() == ["eth1"])
        try table.connect(id, to: "back", Self.settings(aliases: ["db"], priority: -1))
        try table.assign(id)
        #expect(try exit() == ["eth1"])
        let names = table.place(Self.task(1), try table.member(id)).endpoints.last?.names
        #expect(names == ["web", "db", "aaaaaaaaaaaa"])
    }

    /// `docker ps` shows only published ports that are reachable.
    @Test(arguments: [("vault", false), ("back", true), ("bridge", true), ("none", false), ("lan", false)])
    func `Published ports are reachable only on non-internal bridge networks`(network: String, isLedIn: Bool) throws {
        var table = try Self.table()
        var lan = try Self.definition("lan", "10.7.0.0/24")
        lan.kind = .macvlan
        table.add(lan)
        try table.reserve(Self.id(1), id: Self.webID, name: "web", Self.create(network))
        #expect(table.hasReachablePorts(to: Self.id(1)) == isLedIn)
        guard network == "vault" else { return }
        try table.connect(Self.id(1), to: "back", Self.settings())
        #expect(table.hasReachablePorts(to: Self.id(1)))
    }

    @Test func `Links resolve to container ids and are removed with their endpoint`() throws {
        var table = try Self.table()
        try table.reserve(Self.id(1), id: Self.webID, name: "db", Self.create(nil))
        try table.reserve(Self.id(2), id: "b", name: "app", Self.create(nil, links: ["/db:/app/SQL"]))
        #expect(table.members[Self.id(2)]?.links == ["sql": "aaaaaaaaaaaa", "db": "aaaaaaaaaaaa"])
        #expect(throws: Failure.self) {
            try table.reserve(Self.id(3), id: "c", name: "x", Self.create(nil, links: ["nobody"]))
        }
        #expect(table.members[Self.id(3)] == nil)
        // An endpoint in another network may have its own links, which are removed with it.
        var settings = Docker.EndpointSettings()
        settings.Links = ["app:shop"]
        try table.connect(Self.id(1), to: "back", settings)
        #expect(table.members[Self.id(1)]?.allLinks == ["app": "b", "shop": "b"])
        try table.disconnect(Self.id(1), from: "back")
        #expect(table.members[Self.id(1)]?.allLinks == [:])
        settings.Links = ["nobody"]
        let before = table
        try table.disconnect(Self.id(1), from: "bridge")
        #expect(throws: Failure.self) { try table.connect(Self.id(1), to: "bridge", settings) }
        table = before
        settings.Links = ["a:b:c"]
        #expect(throws: Failure.self) { try table.connect(Self.id(1), to: "back", settings) }
        #expect(table == before)
    }

    @Test func `A link in a user-defined network may name a later container`() throws {
        var table = try Self.table()
        var settings = Docker.EndpointSettings()
        settings.Links = ["Later:db"]
        try table.reserve(
            Self.id(1), id: Self.webID, name: "web", Self.create("back", ["back": settings], links: ["Later:db"]))
        #expect(table.members[Self.id(1)]?.allLinks == ["db": "later"])
    }

    @Test func `A stopped container can leave the host network, and return only there`() throws {
        var table = try Self.table()
        try table.reserve(Self.id(1), id: Self.webID, name: "web", Self.create("host"))
        table.started(Self.id(1))
        #expect(throws: Failure.self) { try table.disconnect(Self.id(1), from: "host") }
        table.stopped(Self.id(1))
        try table.disconnect(Self.id(1), from: "host")
        #expect(throws: Failure.self) { try table.connect(Self.id(1), to: "back", Docker.EndpointSettings()) }
        try table.connect(Self.id(1), to: "host", Docker.EndpointSettings())
        #expect(table.members[Self.id(1)]?.endpoints.count == 1)
    }

    @Test func `An overlay takes back only MAC addresses that it could have given`() throws {
        var overlay = try Self.definition("wide", "10.9.0.0/24")
        overlay.kind = .overlay
        var table = NetworkTable([overlay])
        var settings = Docker.EndpointSettings()
        settings.MacAddress = MACAddress(container: try #require(IPv4Address("10.9.0.7"))).description
        try table.reserve(Self.id(1), id: Self.webID, name: "web", Self.create("wide", ["wide": settings]))
        #expect(table.members[Self.id(1)]?.endpoints.map(\.settings.MacAddress) == [nil])
        settings.MacAddress = "92:d0:0a:09:00:07"
        #expect(throws: Failure.self) {
            try table.reserve(Self.id(2), id: "b", name: "app", Self.create("wide", ["wide": settings]))
        }
    }

    @Test func `A link on the default bridge requires its target to run there`() throws {
        var table = try Self.table()
        try table.reserve(Self.id(1), id: Self.webID, name: "db", Self.create(nil))
        try table.reserve(Self.id(2), id: "b", name: "app", Self.create(nil, links: ["/db:/app/SQL"]))
        #expect(throws: Failure.self) { try table.bridgeLinks(of: Self.id(2), ["db:SQL"]) }
        try table.assign(Self.id(1))
        table.started(Self.id(1))
        let found = try table.bridgeLinks(of: Self.id(2), ["/db:/app/SQL"])
        #expect(found.map(\.hostsLine) == ["172.17.0.2\tSQL aaaaaaaaaaaa db"])
        // In other networks, links need only DNS names.
        try table.reserve(Self.id(3), id: "c", name: "x", Self.create("back", links: ["db"]))
        #expect(try table.bridgeLinks(of: Self.id(3), ["db"]).isEmpty)
        try table.reserve(Self.id(4), id: "d", name: "y", Self.create(nil, links: ["x"]))
        #expect(throws: Failure.self) { try table.bridgeLinks(of: Self.id(4), ["x"]) }
        table.remove(Self.id(1))
        #expect(try table.bridgeLinks(of: Self.id(2), ["/db:/app/SQL"]).isEmpty, "it is gone")
    }

    /// systemd units do this before each start.
    @Test func `A container that does not run can be connected again`() throws {
        var table = try Self.table()
        let id = Self.id(1)
        try table.reserve(id, id: "a", name: "a", Self.create("back"))
        try table.connect(id, to: "vault", Self.settings())
        try table.connect(id, to: "back", Self.settings(aliases: ["db"]))
        #expect(try table.member(id).endpoints.map(\.interface) == [0, 1])
        #expect(try table.member(id).endpoints.first?.settings.Aliases == ["db"])
        table.started(id)
        #expect(throws: Failure.self) { try table.connect(id, to: "back", Self.settings()) }
    }

    private static func settings(interface name: String) -> Docker.EndpointSettings {
        var settings = Docker.EndpointSettings()
        settings.DriverOpts = ["com.docker.network.endpoint.ifname": name]
        return settings
    }

    /// Docker's clients request endpoint sysctls this way since version 28. Unknown options are accepted, as in Docker.
    @Test func `An endpoint has the kernel parameters that were asked for`() throws {
        var table = try Self.table()
        func reserve(_ number: Int, _ options: [String: String]) throws -> [InterfaceParameter] {
            var settings = Docker.EndpointSettings()
            settings.DriverOpts = options
            let id = Self.id(number)
            try table.reserve(id, id: "\(number)", name: "c\(number)", Self.create("back", ["back": settings]))
            try table.assign(id)
            let task = ClusterTask(
                id: id, serviceID: ServiceID(value: 0), slot: 0, name: "", serviceName: "", serviceVersion: 0,
                spec: TaskSpec(container: ContainerSpec(image: "")))
            return table.place(task, try table.member(id)).endpoints.flatMap(\.parameters)
        }
        let option = "com.docker.network.endpoint.sysctls"
        let text = "net.ipv4.conf.IFNAME.log_martians=1,net.ipv4.conf.IFNAME.arp_ignore=2"
        let found = try reserve(1, [option: text, "com.example.other": "x"])
        #expect(
            found.map { "\($0.path)=\($0.value)" } == [
                "net/ipv4/conf/eth0/log_martians=1", "net/ipv4/conf/eth0/arp_ignore=2",
            ])
        let wrong = [
            "net.ipv4.conf.eth0.arp_ignore=1", "kernel.panic=1", "net.ipv4.conf.IFNAME.arp_ignore",
            "net.ipv4.conf.IFNAME./.=1",
        ]
        for wrong in wrong {
            #expect(throws: Failure.self) { _ = try reserve(2, [option: wrong]) }
        }
        #expect(InterfaceParameter(name: "net.ipv4.conf.eth0/1.forwarding", value: "1")?.interface == "eth0.1")
        for name in ["net.ipv4.conf.all.forwarding", "net.ipv4.ip_forward", "net.ipv4.conf.lo.forwarding"] {
            #expect(InterfaceParameter(name: name, value: "1") == nil)
        }
    }

    private static func interfaces(of id: TaskID, in table: NetworkTable) throws -> [String] {
        let member = try table.member(id)
        return member.endpoints.map(member.interface)
    }

    @Test func `An interface gets its requested name and automatic names skip it`() throws {
        var table = try Self.table()
        let id = Self.id(1)
        try table.reserve(
            id, id: "a", name: "a", Self.create("back", ["back": nil, "vault": Self.settings(interface: "eth0")]))
        #expect(try Self.interfaces(of: id, in: table) == ["eth1", "eth0"])
        table.started(id)
        #expect(throws: Failure.self) { try table.connect(id, to: "bridge", Self.settings(interface: "eth1")) }
        try table.connect(id, to: "bridge", Self.settings())
        #expect(try Self.interfaces(of: id, in: table) == ["eth1", "eth0", "eth2"])
        try table.disconnect(id, from: "vault")
        #expect(try Self.interfaces(of: id, in: table) == ["eth1", "eth2"], "they stay while it runs")
        table.stopped(id)
        #expect(try Self.interfaces(of: id, in: table) == ["eth0", "eth1"])
        for name in ["", "lo", "a/b", "a b", "sixteen-letters-"] {
            #expect(throws: Failure.self) { try table.connect(id, to: "vault", Self.settings(interface: name)) }
        }
    }

    @Test(arguments: [
        ("host", "back"), ("none", "back"), ("host", "host"), ("back", "none"), ("back", "host"), ("back", "nowhere"),
    ])
    func `Incompatible network combinations are rejected`(first: String, second: String) throws {
        var table = try Self.table()
        try table.reserve(Self.id(1), id: "a", name: "a", Self.create(first))
        let before = table
        #expect(throws: Failure.self) { try table.connect(Self.id(1), to: second, Self.settings()) }
        #expect(table == before)
    }

    /// Scripts do this with `--network none`.
    @Test func `A container can switch from network none to another network and back`() throws {
        var table = try Self.table()
        let id = Self.id(1)
        try table.reserve(id, id: "a", name: "a", Self.create("none"))
        table.started(id)
        try table.disconnect(id, from: "none")
        try table.connect(id, to: "back", Self.settings())
        #expect(try Self.interfaces(of: id, in: table) == ["eth0"])
        try table.disconnect(id, from: "back")
        try table.connect(id, to: "none", Self.settings())
        #expect(table.endpoints(of: id).keys.sorted() == ["none"])
    }

    @Test func `A container can leave a network that is gone`() throws {
        var table = try Self.table()
        let id = Self.id(1)
        try table.reserve(id, id: "a", name: "a", Self.create("back", ["vault": nil]))
        let gone = try table.network("back").id
        try table.remove("back")
        #expect(throws: Failure.self) { try table.assign(id) }
        #expect(throws: Failure.self) { try table.disconnect(id, from: "back") }
        try table.disconnect(id, from: gone)
        try table.assign(id)
        #expect(table.endpoints(of: id).keys.sorted() == ["vault"])
    }

    @Test func `Options without an effect are refused by name`() throws {
        let known = try Self.definition(
            "a",
            options: [
                "com.docker.network.driver.mtu": "1400", "com.docker.network.bridge.enable_ip_masquerade": "false",
                "com.docker.network.enable_ipv6": "true", "com.docker.network.bridge.gateway_mode_ipv4": "nat",
            ])
        #expect(known.local?.mtu == 1400 && known.local?.isMasqueraded == false && known.dualSubnet != nil)
        for (key, value) in [
            ("com.docker.network.bridge.name", "br/0"), ("com.docker.network.driver.mtu", "many"),
            ("com.docker.network.bridge.enable_icc", "false"),
            ("com.docker.network.bridge.gateway_mode_ipv6", "routed"),
        ] {
            do throws(Failure) {
                try NetworkOption.check([key: value])
                Issue.record("\(key) is taken")
            } catch { #expect(error.message.contains(key)) }
        }
    }

    @Test func `A network definition round-trips through its stored form`() throws {
        let network = try Self.definition(
            "a", "10.7.0.0/24", range: "10.7.0.128/25", gateway: "10.7.0.3", isInternal: true,
            options: ["com.docker.network.driver.mtu": "1400"])
        #expect(try NetworkDefinition(stored: network.docker) == network)
    }
}

import ArgumentParser
import CommandSupport
import ContainerCommands
import DockerSchema
import Operations
import SwarmClient

struct NetworkCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "network", abstract: "Manage networks",
        subcommands: [
            NetworkList.self, NetworkCreate.self, NetworkInspect.self, NetworkRemove.self, NetworkConnect.self,
            NetworkDisconnect.self, NetworkPrune.self, NetworkCheck.self, NetworkRefused.self,
        ])
}

struct NetworkList: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List networks",
        discussion: "EXAMPLE: swarmctl network ls --filter driver=overlay")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, label, driver, scope, dangling; repeatable")
    var filter: [String] = []

    var commandScope: CommandScope { .both }

    func run(_ engine: EngineClient) async throws {
        let networks = try await engine.get(
            ["networks"], try EngineClient.filters(parsing: filter), as: [Docker.Network].self)
        let rows = networks.sorted { $0.Name < $1.Name }.map { network in
            [
                "ID": network.Id.shortID(output.isWhole || output.quiet), "Name": network.Name,
                "Driver": network.Driver, "Scope": network.Scope, "IPv6": String(network.EnableIPv6),
                "Internal": String(network.Internal), "CreatedAt": network.Created,
                "Labels": LabelText.text(network.Labels), "Subnet": network.IPAM.Config?.first?.Subnet ?? "",
            ]
        }
        try Listing(
            columns: [("NETWORK ID", "ID"), ("NAME", "Name"), ("DRIVER", "Driver"), ("SCOPE", "Scope")], rows: rows
        ).print(output)
    }
}

struct NetworkCreate: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a network",
        discussion: """
            EXAMPLES
              swarmctl network create back
              swarmctl network create --subnet 10.9.0.0/24 --internal back
              swarmctl network create --ipv6 --subnet fd00:1::/64 front

            A macvlan network needs its settings on each node first:

              swarmctl network create --config-only --subnet 192.0.2.0/24 \\
                --ip-range 192.0.2.128/25 -o parent=eth0 --node n2 office
              swarmctl network create -d macvlan --scope swarm --config-from office lan
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the network") var name: String
    @Option(
        name: .shortAndLong, help: "Driver: overlay, macvlan or bridge",
        completion: .list(["overlay", "macvlan", "bridge"])) var driver = "overlay"
    @Option(
        help: "Scope: swarm or local (default: swarm for overlay, else local)", completion: .list(["swarm", "local"]))
    var scope: String?
    @Flag(help: "Only store settings on this node, for networks with --config-from") var configOnly = false
    @Option(help: "Take the settings from this config-only network") var configFrom: String?
    @Option(help: "Subnet: CIDR (default: a free one of the cluster's address pool); repeat it for IPv4 and IPv6")
    var subnet: [String] = []
    @Option(help: "Assign addresses only from this part of the subnet: CIDR") var ipRange: String?
    @Option(help: "Gateway address (default: the first one of the subnet)") var gateway: String?
    @Option(help: "Reserve an address so that no container gets it: NAME=ADDRESS; repeatable") var auxAddress:
        [String] = []
    @Flag(help: "Give containers IPv6 addresses too") var ipv6 = false
    @Flag(help: "Restrict external access to the network") var `internal` = false
    @Flag(help: "Allow plain containers to join the network") var attachable = false
    @Flag(help: "Create the network for published ports") var ingress = false
    @Option(help: "Add a label: KEY=VALUE; repeatable") var label: [String] = []
    @Option(name: [.customShort("o"), .customLong("opt")], help: "Driver option: KEY=VALUE; repeatable")
    var options: [String] = []
    @Option(help: "On a manager: the node that gets a local or config-only network (default: this one)")
    var node: String?

    private var isOverlay: Bool { driver == "overlay" && !configOnly }
    var commandScope: CommandScope { isOverlay || node != nil ? .cluster : .node }

    func validate() throws {
        guard node != nil, isOverlay || scope == "swarm" else { return }
        throw ValidationError("--node is for local networks: every node gets a network of the cluster")
    }

    func run(_ engine: EngineClient) async throws {
        var request = Docker.NetworkCreate(Name: name)
        // A config-only network is local to this node and has no driver.
        request.Driver = configOnly ? nil : driver
        request.Scope = scope
        request.ConfigOnly = configOnly ? true : nil
        request.ConfigFrom = configFrom.map { Docker.ConfigSource(Network: $0) }
        request.Internal = `internal`
        request.Attachable = attachable
        request.Ingress = ingress
        request.Labels = try FlagValue.pairs(label)
        request.Options = try FlagValue.pairs(options)
        request.EnableIPv6 = ipv6 ? true : nil
        var configs = subnet.map { Docker.IPAMConfig(Subnet: $0) }
        // The other address options apply to the IPv4 subnet.
        let index = configs.firstIndex { $0.Subnet?.contains(":") != true }
        let config = Docker.IPAMConfig(
            Subnet: index.map { subnet[$0] }, IPRange: ipRange, Gateway: gateway,
            AuxiliaryAddresses: auxAddress.isEmpty ? nil : try FlagValue.pairs(auxAddress))
        if let index { configs[index] = config } else if config != Docker.IPAMConfig() { configs.append(config) }
        if !configs.isEmpty { request.IPAM = Docker.IPAM(Driver: "default", Config: configs) }
        func create(below path: [String]) async throws -> Docker.NetworkCreated {
            try await engine.post(path + ["networks", "create"], [], request)
        }
        let created: Docker.NetworkCreated =
            if let node { try await engine.request(toNode: node, create) } else { try await create(below: []) }
        if !created.Warning.isEmpty { Console.error("WARNING: \(created.Warning)") }
        Console.line(created.Id)
    }
}

struct NetworkInspect: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on networks",
        discussion: "EXAMPLE: swarmctl network inspect --verbose back")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of networks") var networks: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @Flag(name: .shortAndLong, help: "Show the network's services and their tasks on all nodes too") var verbose = false

    var commandScope: CommandScope { .both }

    func run(_ engine: EngineClient) async throws {
        try await Inspection.show(
            "networks", networks, verbose ? [("verbose", "true")] : [], format: format, engine)
    }
}

struct NetworkRemove: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove networks",
        discussion: "EXAMPLE: swarmctl network rm back")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of networks") var networks: [String]
    @Option(help: "On a manager: the node whose local networks are meant (default: this one)") var node: String?

    var commandScope: CommandScope { node == nil ? .node : .cluster }

    func run(_ engine: EngineClient) async throws {
        guard let node else { return try await engine.remove("networks", networks) }
        for name in networks {
            _ = try await engine.request(toNode: node) { try await engine.send("DELETE", $0 + ["networks", name]) }
            Console.line(name)
        }
    }
}

import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import SwarmClient

struct NodeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node", abstract: "Manage nodes of the cluster",
        subcommands: [
            NodeList.self, NodeAdd.self, NodeInspect.self, NodeUpdate.self, NodeDrain.self, NodeActivate.self,
            NodePromote.self,
            NodeDemote.self, NodeRemove.self, NodeTasks.self, NodeRebalance.self, NodeReboot.self,
        ])
}

struct NodeList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List nodes",
        discussion: """
            EXAMPLES
              swarmctl node ls
              swarmctl node ls --filter role=manager --format '{{.Hostname}} {{.Status}}'
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, role, label, node.label, membership; repeatable")
    var filter: [String] = []

    func run(_ engine: EngineClient) async throws {
        let filters = try EngineClient.filters(parsing: filter)
        async let listed = engine.get(["nodes"], filters, as: [Docker.Node].self)
        // Without a leader the list waits for an election, whereas `info` soon says which managers are missing.
        let info = try? await engine.get(["info"], as: Docker.Info.self)
        if let info, info.Swarm.ControlAvailable, !info.Swarm.Error.isEmpty {
            for line in info.Warnings + ["Waiting for the managers to elect a leader"] { Console.error(line) }
        }
        let nodes = try await listed
        let swarm = if let info, info.Swarm.Error.isEmpty { info.Swarm } else { try await NodeList.swarm(engine) }
        let isPlain = output.quiet || output.format != nil
        var rows = nodes.map { NodeListing.row($0, own: swarm.NodeID, tls: swarm.Cluster?.TLSInfo, forQuiet: isPlain) }
        var disks = NodeDisks()
        if output.isForTerminal {
            disks = await NodeDisks(of: nodes, engine)
            rows = zip(rows, nodes).map { row, node in
                NodeListing.terminalRow(
                    row, id: node.ID,
                    trouble: NodeListing.trouble(of: node, among: nodes, disk: disks.troubles[node.ID]))
            }
        }
        rows.sort { ($0["Hostname"] ?? "", $0["ID"] ?? "") < ($1["Hostname"] ?? "", $1["ID"] ?? "") }
        try Listing(
            columns: [
                ("ID", "ID"), ("HOSTNAME", "Hostname"), ("STATUS", "StatusText"), ("AVAILABILITY", "Availability"),
                ("MANAGER STATUS", "ManagerStatus"), ("ENGINE VERSION", "EngineVersion"),
            ], rows: rows, needsID: Set(rows.map { $0["Hostname"] }).count < rows.count
        ).print(output)
        if let warning = disks.warning { Console.error("WARNING: \(warning)") }
    }

    private static func swarm(_ engine: EngineClient) async throws -> Docker.SwarmInfo {
        try await engine.get(["info"], as: Docker.Info.self).Swarm
    }
}

struct NodeInspect: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on nodes",
        discussion: """
            EXAMPLES
              swarmctl node inspect --pretty n2
              swarmctl node inspect --format '{{.Spec.Labels.zone}}' n2
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of nodes (default: this node)") var nodes: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @Flag(help: "Print a human-readable summary") var pretty = false

    func validate() throws { try PrettyInspection.validate(pretty, format: format) }

    func run(_ engine: EngineClient) async throws {
        if pretty { return try await PrettyInspection.show(nodes: nodes, engine) }
        var found: [JSONValue] = []
        for node in nodes { found.append(try await engine.get(["nodes", try await engine.nodeName(node)])) }
        try Inspection.print(found, format: format)
    }
}

struct NodeUpdate: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Update a node",
        discussion: """
            EXAMPLES
              swarmctl node update --availability drain n2
              swarmctl node update --label-add zone=eu n2
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the node, or self") var node: String
    @Option(
        help: "Availability for tasks: active, pause (no new ones) or drain (none)",
        completion: .list(["active", "pause", "drain"]))
    var availability: String?
    @Option(help: "Role: worker or manager", completion: .list(["worker", "manager"])) var role: String?
    @Option(name: .customLong("label-add"), help: "Add or change a node label: KEY=VALUE; repeatable") var added:
        [String] = []
    @Option(name: .customLong("label-rm"), help: "Remove a node label: KEY; repeatable") var removed: [String] = []
    @Flag(name: .shortAndLong, help: "Do not ask before a drain stops services that have nowhere to go") var yes = false

    func run(_ engine: EngineClient) async throws {
        if availability?.lowercased() == "drain" { try await DrainNotice.show(of: [node], asks: !yes, engine) }
        try await engine.changeNode(node) { spec in
            spec.Availability = availability ?? spec.Availability
            spec.Role = role ?? spec.Role
            var labels = spec.Labels ?? [:]
            for label in removed where labels.removeValue(forKey: label) == nil {
                throw CommandFailure("node \(node) has no label \"\(label)\"")
            }
            spec.Labels = labels.merging(try FlagValue.pairs(added)) { $1 }
        }
        Console.line(node)
    }

    /// - Returns: whether the desired role changed.
    static func give(_ role: String, to name: String, _ engine: EngineClient) async throws -> Bool {
        var former: String?
        try await engine.changeNode(name) { spec in
            former = spec.Role
            spec.Role = role
        }
        return former != role
    }
}

struct NodePromote: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "promote", abstract: "Promote nodes to managers",
        discussion: "EXAMPLE: swarmctl node promote n2 n3")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of nodes") var nodes: [String]

    var commandScope: CommandScope { .members }

    func run(_ engine: EngineClient) async throws {
        for node in nodes {
            let isNew = try await NodeUpdate.give("manager", to: node, engine)
            Console.line("Node \(node) \(isNew ? "promoted to a manager in the swarm." : "is already a manager.")")
        }
    }
}

struct NodeDemote: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "demote", abstract: "Demote managers to workers",
        discussion: "EXAMPLE: swarmctl node demote n2")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of nodes") var nodes: [String]

    var commandScope: CommandScope { .members }

    func run(_ engine: EngineClient) async throws {
        for node in nodes {
            let isNew = try await NodeUpdate.give("worker", to: node, engine)
            Console.line(isNew ? "Manager \(node) demoted in the swarm." : "Node \(node) is already a worker.")
        }
    }
}

struct NodeRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove nodes that are down from the cluster",
        discussion: "EXAMPLE: swarmctl node rm n4")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of nodes") var nodes: [String]
    @Flag(name: .shortAndLong, help: "Remove the node even if it is up") var force = false

    var commandScope: CommandScope { .members }

    func run(_ engine: EngineClient) async throws {
        for node in nodes {
            await RemovalNotice.show(of: node, isForced: force, engine)
            do {
                try await engine.remove("nodes", [node], force ? [("force", "true")] : [])
            } catch var failure as CommandFailure where failure.cause == .nodeNotDown {
                // The daemon uses Docker's message, which has the node's ID.
                failure.message =
                    "node \(node) is not down and can't be removed: run `swarmctl leave` there first, "
                    + "or remove it with --force"
                throw failure
            }
        }
    }
}

struct NodeTasks: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ps", abstract: "List tasks running on nodes (default: this node)",
        discussion: "EXAMPLE: swarmctl node ps n2")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Argument(help: "Names or IDs of nodes (default: this node)") var nodes: [String] = []
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, label, desired-state; repeatable") var filter:
        [String] = []
    @Flag(help: "Print node IDs instead of names") var noResolve = false

    func run(_ engine: EngineClient) async throws {
        var names: [(String, String)] = []
        for node in nodes.isEmpty ? ["self"] : nodes {
            let name = try await engine.nodeName(node)
            names.append(("node", name))
        }
        let tasks = try await engine.get(
            ["tasks"], try EngineClient.filters(parsing: filter, adding: names), as: [Docker.Task].self)
        try await TaskListing.print(tasks, engine, output, resolves: !noResolve)
    }
}

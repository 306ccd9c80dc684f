import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import MachineSetup
import Operations
import StackClient
import SwarmClient

struct NodeAdd: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Install swarmd on machines through SSH, and add them to the cluster",
        discussion: """
            Checks each machine first, and changes nothing if one has a problem. A user other than root needs sudo. \
            Repeating the command finishes an interrupted one.

            EXAMPLES
              swarmctl node add root@node4
              swarmctl node add --role manager admin@node4 admin@node5
              swarmctl node add --label zone=eu --package swarmd.deb root@node6
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Machines to add: [USER@]HOST[:PORT]") var machines: [String]
    @Option(help: "Role of the new nodes") var role = JoinRole.worker
    @Option(
        name: .customLong("package"),
        help: ArgumentHelp(
            "Debian package or archive to install (default: this swarmctl's); repeatable", valueName: "file"))
    var packages: [String] = []
    @Option(name: .customLong("label"), help: "Add a label to the new nodes: KEY=VALUE; repeatable") var labels:
        [String] = []
    @Option(help: "Address at which other nodes reach a new one: ADDRESS|INTERFACE") var advertiseAddr: String?
    @Option(help: "Address to listen on: ADDRESS[:PORT] (default: 0.0.0.0:2377)") var listenAddr: String?
    @Option(help: "Address for traffic between containers (default: the advertised one)") var dataPathAddr: String?
    @Option(help: "Availability for tasks: active, pause or drain", completion: .list(["active", "pause", "drain"]))
    var availability = "active"
    @Flag(help: "Continue although a check of a machine, its clock or its ports fails") var force = false

    var commandScope: CommandScope { .members }

    func validate() throws { try NodeAdd.check(availability: availability) }

    /// The daemon would refuse it too, but only after the installation.
    static func check(availability: String) throws {
        guard !["active", "pause", "drain"].contains(availability.lowercased()) else { return }
        throw ValidationError("--availability \(availability): must be active, pause or drain")
    }

    func run(_ engine: EngineClient) async throws {
        let destinations = try machines.map { try SSHDestination(machine: $0) }
        var network = ClusterSetup.Network(advertised: advertiseAddr, listen: listenAddr, dataPath: dataPathAddr)
        try network.validate(machines: destinations.count)
        _ = try FlagValue.pairs(labels)
        let given = try packages.map { try NodePackage(path: $0) }
        let swarm = try await engine.get(["swarm"], as: Docker.Swarm.self)
        network.dataPort = swarm.DataPathPort
        let info = try await engine.get(["info"], as: Docker.Info.self)
        let offset = NodeAdd.seconds(of: info.SystemTime).map { $0 - Int64(Date().timeIntervalSince1970) }

        var setup = ClusterSetup(machines: try await MachineLogin.open(destinations), network: network)
        try await setup.machines.update { try await $0.survey() }
        // After the logins, which wait for the join of an interrupted command.
        var cluster = ClusterSetup.Cluster(
            nodes: try await engine.get(["nodes"], as: [Docker.Node].self), clockOffset: offset)
        if !setup.machines.allSatisfy(\.isMember) {
            cluster.witnesses = await witnesses(cluster.nodes, engine, contacted: info.Swarm.NodeID)
        }
        try await setup.check(for: cluster, packages: given, force: force)
        try await ClusterSetup.repeatable {
            try await setup.install()
            let options = ["--availability=\(availability)"] + labels.map { "--label=\($0)" }
            for index in setup.machines.indices {
                let token = try await engine.joinToken(role, validity: nil)
                try await setup.join(index, as: role, token: token, options: options)
            }
            try await setup.finish {
                do {
                    return try await engine.get(["nodes"], as: [Docker.Node].self)
                } catch let failure as CommandFailure where failure.httpStatus == 503 {
                    // A new manager may have caused an election.
                    return nil
                }
            }
        }
    }

    /// Logs in to the managers whose logins are known, without sudo.
    private func witnesses(_ nodes: [Docker.Node], _ engine: EngineClient, contacted: String) async -> [MachineShell] {
        let store = ContextStore(environment: ProcessInfo.processInfo.environment)
        var shells: [MachineShell] = []
        for node in nodes where node.ManagerStatus?.Reachability == "reachable" {
            let own = node.ID == contacted ? SSHDestination(of: engine) : nil
            guard let destination = own ?? store.login(ofNode: node.ID) else { continue }
            let shell = try? await BlockingIO.run { () -> MachineShell? in
                let shell = try MachineShell(destination)
                try shell.prepare(MachineScripts.environment)
                return try shell.outcome(of: "command -v swarmctl").status == 0
                    ? shell : nil
            }
            if let shell { shells.append(shell) }
        }
        if shells.isEmpty {
            Console.error(
                "WARNING: the new machines' ports are not tested from the cluster: that needs an SSH login on a manager"
            )
        }
        return shells
    }

    /// Reads a time of the API, as seconds since 1970.
    private static func seconds(of time: String) -> Int64? {
        let whole = time.replacing(/\.[0-9]+/, with: "")
        return (try? Date(whole, strategy: .iso8601)).map { Int64($0.timeIntervalSince1970) }
    }
}

import AccessSchema
import ArgumentParser
import CommandSupport
import DockerSchema
import Glibc
import MachineSetup
import StackClient
import SwarmClient

struct NodeReboot: ClusterCommand, NodeVisitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "reboot", abstract: "Reboot the machines of nodes through SSH, one at a time",
        discussion: """
            Shows which services will be down, then reboots the workers, the managers, and the leader last. After each \
            machine it waits until all services serve as before, and stops if they do not. At the end it spreads the replicas \
            again. It moves no volume, and logs in like `upgrade`.

            EXAMPLES
              swarmctl node reboot --all --dry-run
              swarmctl node reboot --all
              swarmctl node reboot --machine n4=admin@192.0.2.14 n4
            """)
    static let action = (noun: "reboot", command: "node reboot")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of nodes") var nodes: [String] = []
    @Flag(help: "Reboot all nodes") var all = false
    @Option(name: .customLong("machine"), help: .nodeLogin) var logins: [String] = []
    @Option(help: "Time that a machine has to return, and then its services") var timeout = "15m"
    @Flag(help: "Check the nodes and show the steps, but change nothing") var dryRun = false
    @Flag(name: .shortAndLong, help: "Do not ask before the first reboot") var yes = false

    func validate() throws {
        guard all == nodes.isEmpty else { throw ValidationError("name the nodes to reboot, or use --all") }
        guard try FlagValue.duration(timeout) > 0 else { throw ValidationError("--timeout must be more than 0") }
    }

    func run(_ first: EngineClient) async throws {
        let limit = Duration.nanoseconds(try FlagValue.duration(timeout))
        var key: String?
        var cluster = try await contact(first, key: &key)
        let named = try nodes.map { try Self.node($0, among: cluster.nodes).ID }
        let chosen = cluster.nodes.filter { all || named.contains($0.ID) }
        var machines = try await MachineReboots(
            chosen.map { UpgradeNode($0) },
            at: try destinations(of: chosen, among: cluster.nodes, cluster.engine, contacted: cluster.id))
        var pending = try machines.pending(among: cluster.nodes.map { UpgradeNode($0) })
        try await announce(pending, own: machines.ownNode, cluster.engine)
        if dryRun { return Console.line("Nothing was changed.") }
        if !yes, isatty(STDIN_FILENO) == 1, try !Console.confirms("Reboot now? [y/N] ") {
            throw CommandFailure("nothing was changed")
        }
        var moved: Set<String> = []
        while let node = pending.first {
            do {
                let before = try await outlooks(of: node, cluster.engine)
                moved.formUnion(before.filter(\.NeedsRebalance).map(\.Service))
                try await machines.reboot(node, unlockKey: key, timeout: limit)
                if node.id == machines.ownNode { return }
                // The former connection may have led to this machine.
                cluster = try await contact(try connection.engine(environment, usesCurrentContext: true), key: &key)
                let after = try await awaitServices(as: before, after: node, cluster.engine, limit: limit)
                moved.formIntersection(after.services)
                Console.line("\(node.name) is back, and the services serve as before.")
                pending = try machines.pending(among: after.nodes)
            } catch let failure as CommandFailure {
                let rest = pending.filter { !machines.rebooted.contains($0.id) }.map(\.name).joined(separator: " ")
                let advice =
                    "\nNo other machine is rebooted. Once that is solved, continue: swarmctl node reboot \(rest)"
                    + logins.map { " --machine \($0)" }.joined()
                throw CommandFailure(failure.message + (rest.isEmpty ? "" : advice), status: .notReached)
            }
        }
        let wait = try WaitOptions.parse(["--timeout=\(timeout)"])
        try await Rebalancing(engine: cluster.engine, wait: wait, isTrial: false).run(moved.sorted(), toward: nil)
        Console.line("The reboot is complete.")
    }

    private func outlooks(of node: UpgradeNode, _ engine: EngineClient) async throws -> [RebootOutlook] {
        try await engine.get(["swarm", "reboot"], [("node", node.id)])
    }

    private func announce(_ pending: [UpgradeNode], own: String?, _ engine: EngineClient) async throws {
        var lines = ["Steps:"]
        var moving: [String] = []
        for node in pending {
            let outages = try await outlooks(of: node, engine).filter { $0.Effect != nil }
            let isHarmless = outages.isEmpty && moving.isEmpty
            lines.append("  reboot the \(node.role) \(node.name)" + (isHarmless ? ": no service is down" : ""))
            for outlook in outages {
                let end =
                    switch outlook.Effect.flatMap({ RebootOutlook.Outage(rawValue: $0) }) {
                    case .restart: "it has started on another node"
                    case .takeover: "its standby copy has taken over"
                    case .files: "\(node.name) is back, unless another node has its files"
                    case .down, nil: "\(node.name) is back"
                    }
                lines.append("    \(outlook.Service) is down until \(end)")
            }
            for service in moving { lines.append("    \(service) is down again if it has moved here") }
            for outlook in outages {
                let outage = outlook.Effect.flatMap { RebootOutlook.Outage(rawValue: $0) }
                if outage == .restart || outage == .takeover { moving.append(outlook.Service) }
            }
            if node.id == own {
                lines.append("    this command ends with it; spread the replicas afterwards: swarmctl node rebalance")
            }
        }
        for line in lines { Console.line(line) }
    }

    /// Waits until the node works, and every service has as many serving tasks as before.
    private func awaitServices(
        as before: [RebootOutlook], after node: UpgradeNode, _ engine: EngineClient, limit: Duration
    ) async throws -> (nodes: [UpgradeNode], services: [String]) {
        let former = Dictionary(before.map { ($0.Service, $0.ServingTasks) }) { $1 }
        var (listed, present) = ([UpgradeNode](), before)
        var lastLack = ContinuousClock.now
        let lack = try await MachineWait.until(limit) {
            var lacks: [String]
            do {
                listed = try await engine.get(["nodes"], as: [Docker.Node].self).map { UpgradeNode($0) }
                present = try await outlooks(of: node, engine)
                lacks = present.filter { $0.ServingTasks < min($0.DesiredTasks, former[$0.Service] ?? 0) }
                    .map { "\($0.Service) has \($0.ServingTasks) of \($0.DesiredTasks) replicas" }
                if let absence = UpgradePlan.absence(of: node.id, version: nil, among: listed) { lacks = [absence] }
            } catch let failure as CommandFailure where failure.httpStatus == 503 { lacks = [failure.message] }
            if lacks.isEmpty {
                return .now - lastLack < .seconds(MachineLimits.servingSeconds) ? "its tasks keep ending" : nil
            }
            lastLack = .now
            return lacks.joined(separator: ", ")
        }
        guard let lack else { return (listed, present.map(\.Service)) }
        throw CommandFailure(
            "\(node.name) has rebooted, but after \(Humanize.duration(limit)) \(lack). `swarmctl status` shows why")
    }
}

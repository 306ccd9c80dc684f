import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
import MachineSetup
import StackClient
import SwarmClient

struct UpgradeCommand: NodeVisitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "upgrade", abstract: "Install a package on all nodes through SSH, one node at a time",
        discussion: """
            Makes a backup, then upgrades the workers, the managers, and the leader last. Containers keep running. It stops \
            at the first node that does not return. Repeating the command continues with the nodes that are left.

            A cluster of several nodes goes from one release to the next, and skips none. After the last node, only the \
            backup leads back.

            It logs in as `init` and `node add` did. For other nodes it uses their address, with the user of the context; \
            --machine names another login.

            EXAMPLES
              swarmctl upgrade --dry-run swarmd_0.10.0_amd64.deb
              swarmctl upgrade swarmd_0.10.0_amd64.deb
              swarmctl upgrade --machine n4=admin@192.0.2.14 swarmd_0.10.0_amd64.deb
            """)
    static let action = (noun: "upgrade", command: "upgrade")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Debian package or archive; several for nodes of different kinds") var packages: [String]
    @Option(name: .customLong("machine"), help: .nodeLogin) var logins: [String] = []
    @Option(help: ArgumentHelp("Leave this node as it is; repeatable", valueName: "node")) var skip: [String] = []
    @Option(help: ArgumentHelp("File for the backup (default: swarm-TIME.backup)", valueName: "file")) var backup:
        String?
    @Option(
        help: ArgumentHelp(
            "Key of the backup, created if missing (default: ~/.docker/swarmctl-backup.key)", valueName: "file"))
    var keyFile: String?
    @Option(help: "Time that a node has to return") var timeout = "2m"
    @Flag(help: "Check the nodes and show the steps, but change nothing") var dryRun = false
    @Flag(name: .shortAndLong, help: "Do not ask after warnings, or before the last node") var yes = false

    func run(_ first: EngineClient) async throws {
        let limit = Duration.nanoseconds(try FlagValue.duration(timeout))
        let given = try packages.map { try NodePackage(path: $0) }
        if let backup, File.exists(backup) {
            throw CommandFailure("\(backup) exists, and may be the only way back from an upgrade: name a new file")
        }
        var key: String?
        let (engine, contacted, nodes) = try await contact(first, key: &key)
        let skipped = try skip.map { try UpgradeCommand.node($0, among: nodes).ID }
        let chosen = nodes.filter { !skipped.contains($0.ID) }.sorted { UpgradeNode($0).name < UpgradeNode($1).name }
        guard chosen.contains(where: { $0.ManagerStatus != nil }) else {
            throw CommandFailure("--skip names all managers, but one is needed to watch the nodes return")
        }
        let destinations = try destinations(of: chosen, among: nodes, engine, contacted: contacted)
        let machines = try await MachineLogin.open(
            destinations, advice: ". --machine NODE=USER@HOST names another login, and --skip NODE leaves a node out")
        var upgrade = ClusterUpgrade(
            ids: chosen.map(\.ID), machines: machines, nodes: nodes.map { UpgradeNode($0) }, unlockKey: key,
            timeout: limit)
        try await upgrade.check(given, addresses: chosen.map { $0.Status.Addr ?? "" })
        let store = ContextStore(environment: environment)
        if !dryRun { for (node, login) in zip(chosen, destinations) { store.remember(login, ofNode: node.ID) } }
        guard !upgrade.pending.isEmpty else {
            if !dryRun { try await upgrade.awaitUpgraded() }
            return Console.line("Nothing to do: \(skip.isEmpty ? "all" : "the other") nodes run this package.")
        }
        let time = Date.ISO8601FormatStyle(dateSeparator: .omitted, timeSeparator: .omitted).format(Date())
        let file = backup ?? "swarm-\(time).backup"
        let keyPath = try keyFile ?? store.path("swarmctl-backup.key")
        let hasWarnings = try await upgrade.announceSideEffects()
        Console.line("Steps:\n  back up the cluster to \(file), with the key in \(keyPath)")
        for line in upgrade.steps { Console.line("  " + line) }
        if dryRun { return Console.line("Nothing was changed.") }
        if hasWarnings, !yes, isatty(STDIN_FILENO) == 1,
            try !Console.confirms("Upgrade despite these warnings? [y/N] ")
        {
            throw CommandFailure("nothing was changed")
        }

        try await upgrade.awaitUpgraded()
        if keyFile == nil { try? File.createFolders(store.path(""), mode: 0o700) }
        // The daemon may have restarted while this command waited for an interrupted one.
        let current = try await contact(engine, key: &key).engine
        try await BackupCommand.parse(["--key-file=\(keyPath)", "--", file]).run(current)
        let restoring = UpgradePlan.restoring(file, keyFile: keyPath)
        try await upgrade.run(restoring: restoring) { last in
            Console.error("WARNING: \(last) is the last node. After it, only the backup leads back: \(restoring).")
            guard !yes, isatty(STDIN_FILENO) == 1, try !Console.confirms("Upgrade \(last) now? [y/N] ") else { return }
            throw CommandFailure(
                "\(last) was not upgraded. The versions work together; run this command again to finish")
        }
        Console.line("The upgrade is complete.")
    }
}

package import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import Operations
import StackClient
import SwarmClient

package struct MigrateCommand: AsyncParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "migrate", abstract: "Move Compose projects or Docker Swarm's stacks to this cluster",
        subcommands: [MigrateCompose.self, MigrateDocker.self])

    package init() {}
}

struct MigrateDocker: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "docker", abstract: "Move stacks from a running Docker Swarm to this cluster, or back",
        discussion: """
            Without --take-over and --back, the command copies Docker's networks, configs, secrets, node labels and \
            images, and stops nothing.

            --take-over stops stacks on Docker, copies their volumes, and starts them here. --back returns them with \
            the data that was written meanwhile. After an interruption, repeat the command to finish it, or run the other \
            one to undo it. Docker's own objects are never deleted.

            Volumes go to the node with the same host name. With several machines, the command must reach both daemons \
            on each of them.

            EXAMPLES
              swarmctl migrate docker --dry-run
              swarmctl migrate docker --output stacks          # also write compose files
              swarmctl migrate docker --take-over shop
              swarmctl migrate docker --nodes 'ssh://root@{node}' --take-over shop proxy
              swarmctl migrate docker --back shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: ArgumentHelp("Address of a manager of Docker's swarm", valueName: "address"))
    var from = MigrationSide.dockerAddress
    @Option(help: ArgumentHelp("Address of each node's swarmd, with {node} for its host name", valueName: "address"))
    var nodes: String?
    @Option(
        help: ArgumentHelp("The same for Docker's daemons (default: --nodes, if that is ssh://)", valueName: "address"))
    var dockerNodes: String?
    @Option(help: ArgumentHelp("Use this cluster's node NEW in place of Docker's node OLD", valueName: "OLD=NEW"))
    var renameNode: [String] = []
    @Flag(help: "Stop the stacks on Docker, and start them here with their volumes") var takeOver = false
    @Flag(help: "Stop the stacks here, and start them on Docker with their volumes") var back = false
    @Flag(help: "Only list what would be copied, what would differ, and which stacks must move together")
    var dryRun = false
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("Write the stacks as compose files into this folder", valueName: "folder"))
    var output: String?
    @Flag(help: "Use objects of the same name that exist here, even if they may differ from Docker's")
    var useExisting = false
    @Flag(help: "Move stacks without the others in their networks") var splitNetworks = false
    @Flag(help: "With --back: accept that Docker does not get the changes made to the services here") var force = false
    @Option(
        help: ArgumentHelp(
            "Image on Docker's nodes with sh, cat, find, rm and sleep (default: one of the services')",
            valueName: "image"))
    var helperImage: String?
    @Option(
        help: ArgumentHelp(
            "Limit for each wait until tasks stop or start (default: 5m, 0 for none)", valueName: "duration"))
    var timeout: String?
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions
    @Argument(help: ArgumentHelp("Stacks, or services outside of a stack (default: all)", valueName: "stack"))
    var stacks: [String] = []

    func validate() throws {
        if takeOver, back { throw ValidationError("--take-over and --back cannot be used together") }
        if takeOver || back, stacks.isEmpty { throw ValidationError("name the stacks to move; --dry-run lists them") }
        if force, !back { throw ValidationError("--force needs --back") }
        if back, output != nil || useExisting || !renameNode.isEmpty {
            throw ValidationError("--back cannot be used with --output, --use-existing or --rename-node")
        }
        for template in [nodes, dockerNodes] where template?.contains(MigrationSide.nodePlaceholder) == false {
            throw ValidationError("the address of the nodes needs {node} in place of the host name")
        }
        _ = try renamedNodes()
        _ = try FlagValue.waitLimit(timeout)
    }

    private func renamedNodes() throws -> [String: String] {
        var names: [String: String] = [:]
        for text in renameNode {
            let parts = text.split(separator: "=").map(String.init)
            guard parts.count == 2 else { throw ValidationError("--rename-node \"\(text)\" is not OLD=NEW") }
            guard names.updateValue(parts[1], forKey: parts[0]) == nil else {
                throw ValidationError("--rename-node names \(parts[0]) twice")
            }
        }
        return names
    }

    private func migration(_ engine: EngineClient) throws -> Migration {
        let environment = ProcessInfo.processInfo.environment
        guard !from.isEmpty else { throw CommandFailure("--from is empty") }
        let docker = MigrationSide(
            manager: try MigrationSide.dockerClient(from), isDocker: true,
            nodes: dockerNodes ?? nodes.flatMap { $0.hasPrefix(SSHDestination.scheme) ? $0 : nil },
            connect: MigrationSide.dockerClient)
        let here = MigrationSide(manager: engine, isDocker: false, nodes: nodes) { [connection] address in
            var options = connection
            (options.host, options.contextName) = (address, nil)
            return try options.engine(environment, usesCurrentContext: false)
        }
        return Migration(
            docker: docker, here: here, registry: registry,
            wait: MigrationWait(limit: try FlagValue.waitLimit(timeout)),
            renamedNodes: try renamedNodes(), helperImage: helperImage, usesExisting: useExisting,
            splitsNetworks: splitNetworks, acceptsLosses: force)
    }

    func run(_ engine: EngineClient) async throws {
        var migration = try migration(engine)
        try await migration.here.check()
        try await migration.docker.check()
        let sides = try await migration.read()
        for name in migration.renamedNodes.keys.sorted() where sides.docker.node(named: name) == nil {
            throw CommandFailure("--rename-node: Docker has no node \(name)")
        }
        let journals = try MigrationJournal.all(among: sides.here.objects.configs).filter {
            $0.record.swarm == sides.docker.id
        }
        let moved = Set(journals.flatMap(\.record.stacks))
        let named = takeOver || back ? try journals.naming(stacks) : []
        let interruption = await CommandInterruption {
            "interrupted. Repeat the command to finish it; --dry-run shows how far it has come"
        }
        defer { interruption.end() }
        if back { return try await giveBack(named, migration, sides) }
        let chosen = Set(stacks.isEmpty ? sides.docker.services.map(\.migrationStack) : stacks).subtracting(moved)
            .sorted()
        let plan = TakeOverPlan(chosen, sides, moved: moved, splitsNetworks: splitNetworks)
        let concerned = sides.docker.services.filter { stacks.isEmpty || stacks.contains($0.migrationStack) }
        migration.registry = try await registry.limited(to: concerned.map(\.Spec.imageName), built: [], engine)
        if let output { try MigratedFiles(folder: output).write(plan, sides) }
        let objects = ObjectPlan(sides, for: stacks.isEmpty ? nil : plan.services, usesExisting: useExisting)
        let source: SwarmSource = SwarmSource(migration: migration)
        if dryRun {
            let refusals = try await migration.objections(to: plan, sides, isPrepared: objects.labels.isEmpty)
            let report = MigrationReport(plan, objects, journals, sides, refusals: refusals)
            Console.line(report.text)
            if report.isRefused { throw ExitCode(1) }
        } else if takeOver {
            for journal in named { try await migration.finishTakeOver(journal, from: source, sides) }
            if !chosen.isEmpty { try await migration.takeOver(chosen, moved: moved) }
        } else {
            let unknown = chosen.filter { stack in !plan.services.contains { $0.migrationStack == stack } }
            try Migration.refuse(unknown.map { "Docker has no stack \($0)" } + objects.obstacles, "nothing was copied")
            for note in objects.notes { Console.error("NOTE: " + note) }
            for (node, fault) in sides.docker.faults.sorted(by: { $0.key < $1.key }) {
                Console.error(
                    "NOTE: images of Docker's node \(sides.docker.hostname(node)) are not copied, because \(fault)")
            }
            try await source.removeLeftovers()
            try await migration.copy(objects, sides)
            Console.line("Docker's services still run. `--take-over STACK` moves them")
        }
    }

    private func giveBack(_ journals: [MigrationJournal], _ migration: Migration, _ sides: SpecTranslation) async throws
    {
        for stack in stacks where !journals.contains(where: { $0.record.stacks.contains(stack) }) {
            let services = sides.docker.services.filter { $0.migrationStack == stack }
            let constraints = services.flatMap { $0.Spec.TaskTemplate?.Placement?.Constraints ?? [] }
            guard !services.isEmpty, !constraints.contains(MigrationRecord.Service.stopConstraint) else {
                throw CommandFailure("this cluster has no journal of a take-over of \(stack) from this Docker swarm")
            }
            Console.line("\(stack) is on Docker: there is nothing to return")
        }
        let objections = journals.flatMap { migration.objections(to: $0, sides, companions: Set(stacks)) }
        try Migration.refuse(objections, "nothing was changed")
        if dryRun {
            for journal in journals {
                Console.line("\(journal.record.stacks.joined(separator: " ")) can return to Docker")
            }
            return
        }
        for journal in journals { try await migration.giveBack(journal, to: SwarmSource(migration: migration), sides) }
    }
}

import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import Dockerfile
import FoundationEssentials
import Operations
import StackClient
import SwarmClient

struct MigrateCompose: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "compose", abstract: "Turn this machine's Docker Compose projects into stacks, or back",
        discussion: """
            Without --take-over and --back, the command lists the projects and their obstacles, and changes nothing.

            --take-over copies a project's images, stops its containers, copies their volumes, and deploys its files as a \
            stack. --back returns it with the data that was written meanwhile. After an interruption, repeat the command to \
            finish it, or run the other one to undo it. Docker's own objects are never deleted.

            Run it on the machine of the projects, which has to be a manager.

            EXAMPLES
              swarmctl migrate compose
              swarmctl migrate compose --take-over shop
              swarmctl migrate compose --take-over shop -c compose.yml --env-file stack.env
              swarmctl migrate compose --back shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp(
            "Socket of the daemon with the projects (default: Docker's, and swarmd's)", valueName: "address"))
    var from: String?
    @Flag(help: "Stop the projects, and start them as stacks with their data") var takeOver = false
    @Flag(help: "Remove the stacks, and start the projects with the stacks' data") var back = false
    @Flag(help: "Only check, also with --take-over or --back") var dryRun = false
    @Option(
        name: [.customShort("c"), .customLong("compose-file")],
        help: ArgumentHelp(
            "Compose file of one project, in place of those that its containers name; repeatable", valueName: "file"))
    var composeFile: [String] = []
    @Option(help: ArgumentHelp("The same for a file with variables; repeatable", valueName: "file"))
    var envFile: [String] = []
    @Flag(
        help: """
            Accept that the files differ from the containers, and that files outside of volumes stay behind; with --back, \
            that the containers lack later changes
            """)
    var force = false
    @Option(
        help: ArgumentHelp(
            "With --back: image with sh, cat, find, rm and sleep (default: one of the containers')", valueName: "image")
    )
    var helperImage: String?
    @Option(
        help: ArgumentHelp(
            "Limit for each wait until tasks stop or start (default: 5m, 0 for none)", valueName: "duration"))
    var timeout: String?
    @Argument(help: ArgumentHelp("Projects, as `docker compose ls` names them (default: all)", valueName: "project"))
    var projects: [String] = []

    /// A daemon that may have projects.
    private struct Daemon {
        var migration: Migration
        var sides: SpecTranslation
        var isOwnDaemon: Bool

        func containers(of project: String) -> [Docker.Container] {
            sides.docker.projectContainers.filter { $0.project == project }
        }

        /// Divides projects into those that move together, and so share a journal.
        func groups(among names: [String]) -> [[String]] {
            let tied = sides.docker.groups(ignoring: []).map { $0.filter(names.contains) }.filter { !$0.isEmpty }
            return (tied + names.filter { !tied.joined().contains($0) }.map { [$0] }).sorted { $0[0] < $1[0] }
        }

        func hasStack(of journal: MigrationJournal) -> Bool {
            sides.here.services.contains { journal.record.stacks.contains($0.migrationStack) }
        }

        /// Says what the user has done by hand after a take-over; nil if only the stacks run.
        func fault(of journal: MigrationJournal) -> String? {
            let (stacks, names) = (journal.record.stacks, journal.record.stacks.joined(separator: " "))
            guard journal.phase == .moved else { return nil }
            guard hasStack(of: journal) else {
                return
                    "\(names) was taken over, and then removed. Deploy it again, return its data with `--back \(names)`, "
                    + "or forget the take-over with `swarmctl config rm \(journal.name)`"
            }
            guard stacks.flatMap(containers).contains(where: \.mayRun) else { return nil }
            return
                "\(names) has moved here, but Compose has started it again: `--take-over \(names)` stops those containers"
        }
    }

    /// A journal of this machine's projects, with the daemon that ran them.
    private struct OpenJournal {
        var journal: MigrationJournal
        let daemon: Daemon
        let source: ComposeSource

        /// Nil if none of the daemons is the journal's.
        init?(_ journal: MigrationJournal, among daemons: [Daemon]) {
            guard let compose = journal.record.compose,
                let daemon = daemons.first(where: { $0.isOwnDaemon == compose.isOwnDaemon })
            else { return nil }
            self.journal = journal
            self.daemon = daemon
            source = ComposeSource(migration: daemon.migration, compose: compose)
        }
    }

    func validate() throws {
        if takeOver, back { throw ValidationError("--take-over and --back cannot be used together") }
        if takeOver || back, projects.isEmpty {
            throw ValidationError("name the projects to move; `swarmctl migrate compose` lists them")
        }
        if !(composeFile + envFile).isEmpty, back || projects.isEmpty {
            throw ValidationError(
                "-c and --env-file belong to the first project that you name, and cannot be used with --back")
        }
        if helperImage != nil, !back { throw ValidationError("--helper-image needs --back") }
        if from?.hasPrefix("unix://") == false {
            throw ValidationError("--from must be a socket of this machine, such as \(MigrationSide.dockerAddress)")
        }
        _ = try FlagValue.waitLimit(timeout)
    }

    private func daemons(_ engine: EngineClient) async throws -> [Daemon] {
        guard case .socket = engine.endpoint else {
            throw CommandFailure("the projects' files and folders are on their machine: run this command there")
        }
        let side = { (client: EngineClient, isDocker: Bool) in
            MigrationSide(manager: client, isDocker: isDocker, nodes: nil, connect: MigrationSide.dockerClient)
        }
        let here = side(engine, false)
        guard try await engine.get(["info"], as: Docker.Info.self).Swarm.ControlAvailable else {
            throw CommandFailure("this machine is not a manager: run `swarmctl init`, or promote its node")
        }
        try await here.check()
        var candidates = [(side: side(engine, true), isOwn: true)]
        let address = from ?? MigrationSide.dockerAddress
        if from != nil || FileManager.default.fileExists(atPath: String(address.trimmingPrefix("unix://"))) {
            let docker = side(try MigrationSide.dockerClient(address), true)
            if try await !docker.isSwarmd(role: "socket") {
                candidates = [(docker, false)] + (from == nil ? candidates : [])
            }
        }
        var daemons: [Daemon] = []
        for (docker, isOwn) in candidates {
            let migration = Migration(
                docker: docker, here: here, registry: try RegistryAuthOptions.parse([]),
                wait: MigrationWait(limit: try FlagValue.waitLimit(timeout)), helperImage: helperImage,
                acceptsLosses: force)
            daemons.append(Daemon(migration: migration, sides: try await migration.readProjects(), isOwnDaemon: isOwn))
        }
        return daemons
    }

    /// Names the sockets of rootless Docker. The command does not ask them unbidden, because any user can create one.
    private var rootlessAdvice: String {
        let users: [String] =
            from == nil ? (try? FileManager.default.contentsOfDirectory(atPath: "/run/user")) ?? [] : []
        return users.sorted().map { "/run/user/\($0)/docker.sock" }.filter(FileManager.default.fileExists(atPath:))
            .map { "\nFor the projects of rootless Docker, add --from unix://\($0)" }.joined()
    }

    func run(_ engine: EngineClient) async throws {
        let daemons = try await daemons(engine)
        let cluster = daemons[0].sides.here
        let journals = try MigrationJournal.all(among: cluster.objects.configs).filter {
            $0.record.compose?.node == cluster.manager
        }
        let moved = Set(journals.flatMap(\.record.stacks))
        let known = Set(daemons.flatMap(\.sides.docker.projectContainers).map(\.project)).union(moved)
        if let unknown = projects.first(where: { !known.contains($0) }) {
            let others = known.isEmpty ? "" : " It has " + known.sorted().joined(separator: ", ") + "."
            throw CommandFailure(
                "this machine has no container of a project \(unknown).\(others) After `docker compose down`, run `docker compose up -d` first"
                    + rootlessAdvice)
        }
        let named: [OpenJournal] = try (takeOver || back ? journals.naming(projects) : []).map { journal in
            guard var item = OpenJournal(journal, among: daemons) else {
                throw CommandFailure(
                    "the daemon that ran \(journal.record.stacks.joined(separator: " ")) was not found: start it, or name it with --from"
                )
            }
            try check(journal, item.source.compose, item.daemon)
            if back { item.journal = journal.following(item.source.compose, item.daemon.sides.docker) }
            return item
        }
        let interruption = await CommandInterruption { [back] in
            "interrupted. Repeat the command to finish it, or undo it with \(back ? "--take-over" : "--back")"
        }
        defer { interruption.end() }
        if back { return try await giveBack(named, others: projects.filter { !moved.contains($0) }) }
        // A project that both daemons have is taken from the one on which it runs.
        let open = (projects.isEmpty ? known : Set(projects)).subtracting(moved).sorted()
        func home(_ name: String) -> Int? {
            daemons.firstIndex { $0.containers(of: name).contains(where: \.State.Running) }
                ?? daemons.firstIndex { !$0.containers(of: name).isEmpty }
        }
        let chosen = daemons.indices.flatMap { index in
            daemons[index].groups(among: open.filter { home($0) == index }).map { (daemon: daemons[index], names: $0) }
        }
        guard takeOver, !dryRun else {
            let shown = journals.filter { projects.isEmpty || $0.record.stacks.contains(where: projects.contains) }
            return try await report(shown, chosen, daemons)
        }
        for var item in named {
            if item.daemon.fault(of: item.journal) != nil {
                Console.line("Stopping the containers that Compose has started again. Their volumes are not copied")
                try await item.source.stop(&item.journal)
                try await item.source.requireStopped(since: LocalTime.now)
            }
            try await item.daemon.migration.finishTakeOver(item.journal, from: item.source, item.daemon.sides)
            try await end(item.journal.record, item.source)
        }
        var obstacles: [String] = []
        for (daemon, names) in chosen where chosen.count > 1 { obstacles += try await plan(names, daemon).obstacles }
        try Migration.refuse(obstacles, "nothing was changed")
        for (daemon, names) in chosen { try await takeOver(names, daemon) }
    }

    /// Refuses a journal that the user has overtaken by hand.
    private func check(_ journal: MigrationJournal, _ compose: ComposeRecord, _ daemon: Daemon) throws {
        let (record, names) = (journal.record, journal.record.stacks.joined(separator: " "))
        if takeOver, !daemon.hasStack(of: journal), let fault = daemon.fault(of: journal) {
            throw CommandFailure(fault)
        }
        let started = compose.containers(startedSince: journal.updatedAt, daemon.sides.docker)
        if force || takeOver && journal.phase == .moved || started.isEmpty || record.copies.isEmpty
            || !journal.phase.hasDataHere
        {
            return
        }
        throw CommandFailure(
            "nothing was changed: \(started.joined(separator: ", ")) ran after the volumes were copied, so both sides may "
                + "have new data. To keep the stack's data, add --force. To keep Compose's, run `swarmctl stack rm \(names)`, "
                + "`swarmctl config rm \(journal.name)`, and `docker compose up -d --force-recreate`")
    }

    private func plan(_ names: [String], _ daemon: Daemon) async throws -> (
        plan: ComposePlan, obstacles: [String]
    ) {
        let absolute = { (paths: [String]) in
            paths.map { UnixPath.joined(FileManager.default.currentDirectoryPath, $0) }
        }
        var read: [ComposeProject] = []
        for name in names {
            let isFirst = name == projects.first
            read.append(
                await ComposeProject(
                    name, daemon.containers(of: name), files: isFirst ? absolute(composeFile) : [],
                    envFiles: isFirst ? absolute(envFile) : [], daemon.migration.here.manager))
        }
        let images = read.flatMap { (try? $0.plan.get().services) ?? [] }.map(\.spec.task.container.image)
        var sides = daemon.sides
        sides.here = try await daemon.migration.here.read(images: Set(images))
        let blank = ComposeRecord(node: sides.here.manager, isOwnDaemon: daemon.isOwnDaemon, acceptsDifferences: force)
        let served: Set<String> = Set(read.flatMap { (try? $0.plan.get().services) ?? [] }.map(\.spec.name))
        let ownFiles: [String: OwnFiles] = try await daemon.migration.ownFiles(
            of: sides.docker.projectContainers.filter { served.contains($0.serviceName) })
        let plan = ComposePlan(
            read, blank, sides, sizes: try await daemon.migration.volumeSizes(on: daemon.migration.docker),
            ownFiles: ownFiles)
        let obstacles = try await daemon.migration.obstacles(to: plan, sides)
        return (plan, obstacles)
    }

    private func report(
        _ journals: [MigrationJournal], _ chosen: [(daemon: Daemon, names: [String])], _ daemons: [Daemon]
    ) async throws {
        let faults = journals.map { OpenJournal($0, among: daemons)?.daemon.fault(of: $0) }
        let states = zip(journals, faults).map { $1 ?? $0.phase.advice($0.record.stacks) }
        var paragraphs = MigrationReport.paragraphs([("Migrations under way or done", states)])
        var isRefused = faults.contains { $0 != nil }
        for (daemon, names) in chosen {
            let (plan, obstacles) = try await plan(names, daemon)
            paragraphs.append(
                plan.report(obstacles, jobs: ComposeJobs.warnings(about: plan.compose) + plan.shellVariables))
            if !obstacles.isEmpty { isRefused = true }
        }
        Console.line(
            paragraphs.isEmpty
                ? "This machine has no Compose project" + rootlessAdvice : paragraphs.joined(separator: "\n\n"))
        if isRefused { throw ExitCode(1) }
    }

    private func takeOver(_ names: [String], _ daemon: Daemon) async throws {
        let migration = daemon.migration
        let (plan, obstacles) = try await plan(names, daemon)
        try Migration.refuse(obstacles, "nothing was changed")
        for note in plan.notes { Console.error("NOTE: " + note) }
        Console.line("The downtime will be \(plan.downtime). To give up, press Ctrl-C, and run --back")
        let compose: ComposeRecord = try await migration.prepare(plan)
        var record: MigrationRecord = plan.record
        record.compose = compose
        // Copying images takes time, in which Compose may have replaced a container.
        let sides = try await migration.readProjects()
        let journal = try await MigrationJournal.begin(record, migration.here.manager)
        let source: ComposeSource = ComposeSource(migration: migration, compose: compose)
        try await migration.finishTakeOver(journal, from: source, sides, isNew: true)
        try await end(record, source)
        plan.shellVariables.forEach(Console.warning)
    }

    private func end(_ record: MigrationRecord, _ source: ComposeSource) async throws {
        let compose: ComposeRecord = source.compose
        let services = try await source.here.manager.stackObjects().services.filter {
            record.stacks.contains($0.migrationStack)
        }
        let folder = try await source.docker.manager.get(["info"], as: Docker.Info.self).DockerRootDir
        Console.line(compose.ending(services, dockerFolder: folder, jobs: ComposeJobs.warnings(about: compose)))
    }

    private func giveBack(_ named: [OpenJournal], others: [String]) async throws {
        for name in others { Console.line("\(name) was not taken over: there is nothing to return") }
        var objections: [String] = []
        var copiedBytes: [String: Int64] = [:]
        for item in named {
            let journal: MigrationJournal = item.journal
            let daemon: Daemon = item.daemon
            objections += daemon.migration.objections(to: journal, daemon.sides, companions: Set(projects))
            guard journal.phase == .moved else { continue }
            for stack in journal.record.stacks where daemon.hasStack(of: journal) {
                let losses: StopLosses = try await StopLosses(ofStack: stack, daemon.migration.here.manager)
                if losses.areLarge, !force {
                    objections +=
                        losses.sentences + ["\(StopLosses.rule) Save them with `swarmctl cp`, and add --force"]
                } else {
                    losses.sentences.forEach(Console.warning)
                }
            }
            guard !journal.record.copies.isEmpty else { continue }
            // Docker keeps its former data aside, and gets the stack's.
            let sizes = try await daemon.migration.volumeSizes(on: daemon.migration.here)
            let bytes = journal.record.copies.compactMap { sizes[$0.name] }.reduce(0, +)
            copiedBytes[journal.name] = bytes
            objections += try await daemon.migration.lackOfRoom(for: bytes, on: daemon.migration.docker)
        }
        try Migration.refuse(objections, "nothing was changed")
        for item in named {
            let journal: MigrationJournal = item.journal
            let daemon: Daemon = item.daemon
            if journal.phase == .moved {
                Console.line("The downtime will be \(ComposePlan.downtime(copying: copiedBytes[journal.name] ?? 0))")
            }
            if dryRun {
                Console.line("\(journal.record.stacks.joined(separator: " ")) can return to Compose")
            } else {
                try await daemon.migration.giveBack(journal, to: item.source, daemon.sides)
            }
            for stack in journal.record.stacks {
                let note: String? = try await ComposeVariables.note(onReturnOf: stack, daemon.migration.here.manager)
                if let note { Console.error("NOTE: " + note) }
            }
        }
    }
}

import ArgumentParser
import AsyncHTTPClient
import ByteStreams
import ClusterModel
import CommandSupport
import Deploying
import DockerSchema
import LinuxSystem
import NIOCore
import Operations
import Primitives
import StackClient
import SwarmClient

/// The options of all commands that restore a cluster.
struct SoleManagerOptions: ParsableArguments {
    @Flag(help: "Restore even if managers of the old cluster are still running; with a kit, despite all checks")
    var force = false
    @Option(help: "Address at which other nodes reach this one: ADDRESS|INTERFACE[:PORT]") var advertiseAddr: String?
    @Option(help: "Address to listen on (default: 0.0.0.0:2377)") var listenAddr: String?
    @Option(help: "Address for traffic between containers (default: the advertised one)") var dataPathAddr: String?
}

struct KitRestoreCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Bring back the whole cluster on a new machine; the same as `restore --kit`",
        discussion: """
            \(BackupChoices.restoring)

            EXAMPLES
              swarmctl kit restore shop.kit
              swarmctl kit restore shop.kit --drill --at yesterday
              swarmctl kit restore shop.kit --from /mnt/copy
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "File written by `swarmctl kit create`", completion: .file()) var file: String
    @OptionGroup var manager: SoleManagerOptions
    @OptionGroup var recovery: KitRestoreOptions

    func run(_ engine: EngineClient) async throws { try await recovery.run(file, as: manager, engine) }
}

/// The options and the course of `restore --kit`.
struct KitRestoreOptions: ParsableArguments {
    @Flag(help: "Rehearse: write no backups, contact nobody, and give tasks no way out") var drill = false
    @Flag(help: "Only check the repository and show the plan") var dryRun = false
    @Option(help: "Use the last backups up to this time: yesterday, '2026-03-01 14:00', '3 hours ago'") var at: String?
    @Option(help: "Use the backup with this ID for its volume, folder or the state") var backup: [String] = []
    @Option(help: "Keep the data of this lost machine for a node that joins with its host name") var keepFor: [String] =
        []
    @Option(help: "Do not restore this volume or folder") var without: [String] = []
    @OptionGroup var access: KitAccessOptions

    private static let path = ["swarm", "restore", "kit"]
    private static let pollInterval = Duration.milliseconds(200)
    /// The wait for services ends when nothing has changed for so long: if some are starting, if these fail and may depend on
    /// others that need the user, and if only the latter are left.
    private static let timeouts = (
        starting: Duration.seconds(300), mixed: Duration.seconds(30), waiting: Duration.seconds(5)
    )

    var isGiven: Bool { drill || dryRun || at != nil || access.isGiven || !(backup + keepFor + without).isEmpty }

    func validate() throws {
        if backup.contains(where: { $0.count < BackupMoment.idCharacters }) {
            throw ValidationError("--backup takes an ID of at least \(BackupMoment.idCharacters) digits")
        }
    }

    func run(_ file: String, as manager: SoleManagerOptions, _ engine: EngineClient) async throws {
        let began = ContinuousClock.now
        let kit = try KitFile(path: file)
        var (request, addresses) = (Docker.KitRestore(Kit: try access.applied(to: kit)), Docker.RecoveryRequest())
        (addresses.AdvertiseAddr, addresses.ListenAddr) = (manager.advertiseAddr, manager.listenAddr)
        addresses.DataPathAddr = manager.dataPathAddr
        (request.Addresses, request.Drill, request.DryRun, request.Force) = (addresses, drill, dryRun, manager.force)
        (request.Backups, request.KeepFor, request.Without, request.File) = (backup, keepFor, without, file)
        if let at, !BackupMoment.isNewest(at) {
            guard case .until(let time) = try BackupMoment(at, now: Clock.wallTime, offset: BackupText.offset(at:))
            else {
                throw CommandFailure("--at takes a time here: name a volume's backup with --backup")
            }
            request.Until = time.rfc3339
        }
        let interruption = await CommandInterruption { "interrupted: run the same command again to go on" }
        defer { interruption.end() }
        let plan = try await send(request, engine)
        let (isNew, migrations) = (plan != nil, plan?.Migrations ?? [])
        if dryRun {
            show(migrations + (plan?.Steps ?? []))
            return Console.line("\nThis was a dry run: nothing was changed.")
        }
        if isNew {
            Console.line("The cluster has started after \(Humanize.seconds(.now - began)); waiting for its services")
        }
        let (progress, failure) = try await awaitServices(of: plan, file, engine)
        let open = progress.Starting.merging(progress.Waiting) { $1 }
        Console.line(
            "\nThe \(isNew ? "" : "rest of the ")\(drill ? "drill" : "recovery") took \(Humanize.seconds(.now - began)): "
                + "\(progress.Services - open.count) of \(progress.Services) services are back.")
        for (name, reason) in open.sorted(by: <) {
            Console.line("  \(name): \(BackupText.printable(reason))")
        }
        let place = request.Kit.repository.name
        let hasMoved = place != kit.repository.name || request.Kit.stateRepository.name != kit.stateRepository.name
        var renewal = Docker.Remedy(
            hasMoved ? "Write a kit for the new place" : "Put the new credentials into the kit", "swarmctl", "kit",
            "create", hasMoved ? file + ".new" : file, "--to", place)
        let sharesRootKey =
            kit.rootLogins.contains(kit.repository.name) && access.identity == nil
            && !request.Kit.repository.sshKey.isEmpty
        if sharesRootKey {
            renewal.Purpose =
                "Each node that backs up now gets the SSH key of the lost manager's root. Give them another one"
            renewal.Command += " --identity KEY"
        }
        let renews = !drill && (access.isGiven || hasMoved || sharesRootKey)
        show(migrations + progress.Steps + (renews ? [renewal] : []))
        let errors = progress.Faults.map(BackupText.printable) + (failure.map { [$0.message] } ?? [])
        if !errors.isEmpty { throw CommandFailure(errors.joined(separator: "\n")) }
    }

    /// - Returns: nil if an earlier run has started the cluster.
    private func send(_ request: Docker.KitRestore, _ engine: EngineClient) async throws -> Docker.KitPlan? {
        var (lines, reason, plan) = (JSONLines(), "", Docker.KitPlan?.none)
        do {
            let body = HTTPClientRequest.Body.bytes(ByteBuffer(bytes: try DockerJSON.encode(request)))
            for try await piece in try await engine.stream(
                "POST", Self.path, headers: [("Content-Type", "application/json")], body: body)
            {
                for bytes in lines.add(piece.readableBytesView) {
                    let line = try DockerJSON.decode(Docker.KitRestoreLine.self, answer: bytes)
                    if line.Done == true { return plan }
                    plan = line.Plan ?? plan
                    if line != .init() { try show(line) }
                }
            }
        } catch let failure as CommandFailure {
            throw failure
        } catch { reason = " (\(error))" }
        throw CommandFailure("the connection to swarmd has ended\(reason): run the same command again to go on")
    }

    private func show(_ line: Docker.KitRestoreLine) throws {
        let text = BackupAnswer.withLocalTimes(line.Error ?? line.Status ?? "")
        if Console.isErrorTerminal {
            let sizes = [line.Current, line.Total].compactMap { $0.map { Humanize.size(Int64(clamping: $0)) } }
            Console.status(line.Total == nil ? "" : "\(text) \(sizes.joined(separator: "/"))", toError: true)
        }
        if line.Error != nil { throw CommandFailure(text) }
        if let plan = line.Plan { try show(plan) } else if line.Total == nil { Console.line(text) }
    }

    private func show(_ plan: Docker.KitPlan) throws {
        let now = Clock.wallTime
        func dated(_ time: String) -> String {
            "\(BackupText.localTime(time)) (\(Humanize.ago(time, now: now).lowercased()))"
        }
        Console.line("\(dryRun ? "Would restore" : "Restoring") the state of \(dated(plan.SavedAt))")
        if !plan.Stacks.isEmpty {
            Console.line("  stacks: \(BackupText.printable(plan.Stacks.joined(separator: ", ")))")
        }
        Console.line(
            "  services: \(plan.Services), secrets: \(plan.Secrets), users: \(plan.Users), certificates: \(plan.Certificates), "
                + "images and shipped files: \(plan.Images)\n")
        let rows = plan.Data.map { item in
            [
                "DATA": item.Name, "FROM": item.From, "TO": item.To ?? "(waits)",
                "BACKUP": BackupText.short(item.Backup),
                "SIZE": Humanize.size(Int64(clamping: item.Size)), "TIME": dated(item.Time),
            ].mapValues(BackupText.printable)
        }
        if !rows.isEmpty {
            let columns = ["DATA", "FROM", "TO", "BACKUP", "SIZE", "TIME"].map { ($0, $0) }
            try Listing(columns: columns, rows: rows).print(try OutputOptions.parse([]))
            if !dryRun { Console.line("") }
        }
        for warning in plan.Warnings { Console.error("WARNING: \(BackupAnswer.withLocalTimes(warning))") }
        // The wait for a service that lacks its migration takes minutes, and the user may end it.
        for step in plan.Migrations ?? [] where !dryRun {
            Console.warning("\(BackupAnswer.withLocalTimes(step.Purpose)): \(BackupText.printable(step.Command))")
        }
    }

    private func show(_ steps: [Docker.Remedy]) {
        if !steps.isEmpty { Console.line(dryRun ? "\nLeft to do afterwards:" : "\nLeft to do:") }
        for step in steps {
            Console.line("  - \(BackupAnswer.withLocalTimes(step.Purpose))\(step.Command.isEmpty ? "." : ":")")
            for command in step.Command.split(separator: "\n") {
                Console.line("      " + BackupText.printable(String(command)))
            }
        }
    }

    /// - Returns: the progress, with the watch's open services as `Starting`, and the error if these fail the recovery.
    private func awaitServices(of plan: Docker.KitPlan?, _ file: String, _ engine: EngineClient) async throws
        -> (Docker.KitProgress, CommandFailure?)
    {
        func begin() -> RestoreWait {
            RestoreWait(
                engine, stack: nil, timeout: Self.timeouts.starting, neighbours: plan?.Failing, showsMistakes: true)
        }
        var (wait, changed, fewest, restoring) = (begin(), ContinuousClock.now, Int.max, [String]())
        while true {
            var progress = try await engine.get(Self.path, [("file", file)], as: Docker.KitProgress.self)
            for title in progress.Restoring where !restoring.contains(title) {
                Console.line("Restoring \(BackupText.printable(title))")
            }
            restoring = progress.Restoring
            // Programs may crash until the data of another service is back.
            if !restoring.isEmpty { wait = begin() }
            let watch = try await wait.poll(without: Array(progress.Waiting.keys))
            let open = watch.open.count + progress.Waiting.count
            if open < fewest || !restoring.isEmpty { (changed, fewest) = (.now, open) }
            let (quiet, needsUser) = (ContinuousClock.now - changed, !progress.Waiting.isEmpty)
            let isOver =
                switch watch.verdict {
                case .converged: !needsUser || quiet > Self.timeouts.waiting
                case .failed: true
                case .waiting, .timedOut:
                    quiet > Self.timeouts.starting && watch.open.contains { $0.progress.watchTime == .zero }
                        || needsUser && quiet > Self.timeouts.mixed
                            && watch.open.contains { !$0.progress.problems.isEmpty }
                }
            if isOver, restoring.isEmpty {
                progress.Starting = watch.open.reduce(into: [:]) { reasons, service in
                    let isOld = wait.neighbours.contains(service.name)
                    reasons[service.name] = service.reason + (isOld ? "; it was failing before the backup too" : "")
                }
                if wait.neighbours.isSuperset(of: progress.Starting.keys) { return (progress, nil) }
                var failure = CommandFailure("not all services have started: `swarmctl status` shows why")
                if drill { failure.message += ". A program that needs the internet cannot reach it in a drill" }
                let explained = await wait.explained(failure, images: plan?.ChangedImages)
                return (progress, explained)
            }
            try await Task.sleep(for: Self.pollInterval)
        }
    }
}

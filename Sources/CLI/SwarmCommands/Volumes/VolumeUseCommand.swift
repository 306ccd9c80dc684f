import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct VolumeUseCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "use", abstract: "Choose the data that a service's task continues with",
        discussion: """
            The task starts on the node of the chosen volume, standby copy or aside volume, which gets the name that the \
            service mounts. A running task stops first. Nothing is deleted: a volume in the way is kept aside.

            Without a choice, the command lists what there is.

            EXAMPLES
              swarmctl volume use shop_db
              swarmctl volume use shop_db n2/shop_data-aside-20261225T140320
              swarmctl volume use shop_db --backup 4f2a91c3
              swarmctl volume use shop_queue.2 --empty --mount /var/log
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Argument(help: "Name of the service; SERVICE.SLOT if it has several replicas") var service: String
    @Argument(help: "Name of the volume; NODE/NAME if several nodes have that name") var volume: String?
    @Flag(help: "Continue with a new, empty volume") var empty = false
    // The messages about backups are those of `restore`, and advise its options `--at` and `--from`.
    @Option(
        name: [.long, .customLong("at")],
        help: ArgumentHelp("Continue with a backup: its ID, or a time as for `restore --at`", valueName: "id"))
    var backup: String?
    @Option(help: "Repository of the backup (default: all of the cluster's)") var from: String?
    @Option(help: ArgumentHelp("Path in the container, if the task has several volumes", valueName: "path"))
    var mount: String?
    @Flag(name: .shortAndLong, help: "Confirm that a node that is out of reach no longer runs the task")
    var force = false
    @Flag(help: "Only show what would happen") var dryRun = false

    private var choices: Int { [volume != nil, empty, backup != nil].count { $0 } }

    func validate() throws {
        if choices > 1 { throw ValidationError("choose one of a volume, --empty and --backup") }
        if choices == 0, force || dryRun { throw ValidationError("name a volume, or add --empty or --backup") }
        if from != nil, backup == nil { throw ValidationError("--from names the repository of a backup: add --backup") }
    }

    func run(_ engine: EngineClient) async throws {
        let parts = service.split(separator: ".")
        let slot = parts.count > 1 ? parts.last.flatMap { UInt64($0) } : nil
        let name = slot == nil ? service : parts.dropLast().joined(separator: ".")
        do {
            try await choices == 0 ? list(name, slot, engine) : choose(name, slot, engine)
        } catch var failure as CommandFailure where failure.missingServices.contains(name) {
            // The other `volume` commands begin with a volume's name.
            for user in (try? await engine.slotVolumes()) ?? [] where user.Volume == service {
                failure.message +=
                    "\n\(service) is a volume: name its task, as in `swarmctl volume use \(user.slotName)`"
            }
            throw failure
        }
    }

    private func choose(_ name: String, _ slot: UInt64?, _ engine: EngineClient) async throws {
        // Keys are only suggested here, but one such as `db` must not select the service whose ID begins with it.
        if try await engine.get(["services", name], as: Docker.Service.self).Spec.Name != name {
            _ = try await engine.service(orKey: name, for: .change)
        }
        var query = [("service", name)]
        if let slot { query.append(("slot", String(slot))) }
        if let mount { query.append(("mount", mount)) }
        if force { query.append(("force", "1")) }
        if let backup { return try await use(backup: backup, query, engine) }
        query.append(volume.map { ("volume", $0) } ?? ("empty", "1"))
        let chosen = try await engine.useVolume(query + (dryRun ? [("dry-run", "1")] : []))
        try await follow(chosen, as: volume ?? "an empty volume", engine)
    }

    private func list(_ name: String, _ slot: UInt64?, _ engine: EngineClient) async throws {
        let id = try await engine.service(orKey: name).service.ID
        let all = try await engine.slotVolumes(of: [id], measures: true)
        let wanted = all.filter { found in
            (slot ?? found.Slot) == found.Slot
                && (mount ?? found.Target).split(separator: "/") == found.Target.split(separator: "/")
        }
        guard !wanted.isEmpty else {
            let others = all.map { "\($0.slotName) at \($0.Target)" }.joined(separator: ", ")
            throw CommandFailure(
                "\(service) has no volume\(mount.map { " at \($0)" } ?? "") that its tasks wait for"
                    + (all.isEmpty
                        ? ": that takes a local volume, and one replica or x-sticky: true"
                        : ". These have one: \(others)"))
        }
        for line in await engine.offers(for: wanted, among: all).flatMap(\.lines) { Console.line(line) }
    }

    private func use(backup: String, _ query: [(String, String)], _ engine: EngineClient) async throws {
        let chosen = try await engine.useBackup(query, isDryRun: dryRun) { volume, name in
            var arguments = [volume, "--at=\(backup)", "--as=\(name)"]
            if let from { arguments.append("--from=\(from)") }
            try await VolumeRestoreCommand.parse(arguments + (dryRun ? ["--dry-run"] : [])).run(engine)
        }
        try await follow(chosen, as: "that backup", engine)
    }

    private func follow(_ chosen: Docker.VolumeChosen, as data: String, _ engine: EngineClient) async throws {
        let mount = chosen.Mount
        if !wait.quiet {
            let verb = dryRun ? "would continue" : chosen.Changed ? "continues" : "already continues"
            let name = mount.Anonymous ? "" : "as volume \(chosen.Volume) "
            Console.line("\(mount.slotName) \(verb) at \(mount.Target) with \(data), \(name)on \(chosen.Node)")
            for note in chosen.Notes { Console.line("  " + BackupAnswer.withLocalTimes(note)) }
        }
        guard chosen.OpenTargets.isEmpty else {
            return Console.error(
                "WARNING: \(mount.slotName) also needs data on \(chosen.Node) for "
                    + "\(chosen.OpenTargets.joined(separator: ", ")): `swarmctl volume use \(mount.slotName)` lists it")
        }
        if dryRun || wait.detach { return }
        var waiter = ServiceWait(engine: engine, options: wait)
        waiter.slot = mount
        waiter.slot?.NodeID = chosen.NodeID
        try await waiter.run(mount.ServiceID)
    }
}

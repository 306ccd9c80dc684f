import ArgumentParser
import AsyncHTTPClient
import CommandSupport
import ContainerCommands
import DockerSchema
import FoundationEssentials
import Glibc
import NIOCore
import NIOHTTP1
import Operations
import StackClient
import SwarmClient

struct BackupCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Back up the cluster's state to a file or a repository",
        discussion: """
            \(BackupChoices.saving)

            The backup contains certificates, join tokens, services, networks, secrets and configs, but no images or volumes. \
            It is encrypted: with the unlock key if managers are locked, else with a new key, which is printed once. With \
            --key-file, the key is stored in that file and used for later backups too.

            EXAMPLES
              swarmctl backup cluster.backup
              swarmctl backup --key-file backup.key /mnt/$(date +%F).backup
              swarmctl backup --key-file backup.key - | ssh store 'cat > cluster.backup'
              swarmctl backup --key-file backup.key --to s3:example.com/bucket
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(
        help: "File to write, or - for standard output; an existing file is replaced when the backup is complete")
    var file: String?
    @Option(help: "Store the backup in this repository instead of a file") var to: String?
    @Option(help: "Encrypt with the key in this file; the file is created if it does not exist") var keyFile: String?

    func validate() throws {
        if (file == nil) == (to == nil) { throw ValidationError("Name either a file, or a repository with --to") }
    }

    private func openTarget(_ engine: EngineClient) throws -> any BackupTarget {
        guard let file else { return RepositoryTarget(location: to ?? "", engine: engine) }
        return file == "-" ? try StandardOutput() : try AtomicFile(path: file)
    }

    func run(_ engine: EngineClient) async throws {
        let known = try keyFile.flatMap { try BackupKey.read($0) }
        let wanted = known ?? (keyFile == nil ? nil : BackupKey.new)
        let headers = wanted.map { [(BackupKey.header, $0)] } ?? []
        let target = try openTarget(engine)
        var (bytes, newKey) = (0, String?.none)
        do {
            let answer = try await engine.answer("POST", ["swarm", "backup"], headers: headers)
            newKey = answer.headers.first(name: BackupKey.header)
            for try await piece in answer.body {
                try target.write(piece)
                bytes += piece.readableBytes
            }
            if let newKey, let keyFile { try BackupKey.write(newKey, to: keyFile) }
            try await target.commit()
        } catch {
            target.abandon()
            let rest =
                file == "-" ? "do not use the output" : file == nil ? "nothing was stored" : "no file was written"
            throw (error as? CommandFailure) ?? CommandFailure("the backup failed, \(rest): \(error)")
        }
        let say = file == "-" ? Console.error : Console.line
        say("\(target.name): \(bytes) bytes")
        if let newKey, keyFile == nil {
            say("\nThis key is needed to restore the backup. It is not shown again:\n")
            say("    \(newKey)\n")
            say("Do not store it with the backup: both together give full access to the cluster.")
        } else if known == nil, newKey == nil {
            say("It is encrypted with the unlock key: `swarmctl unlock-key` shows it.")
        }
    }
}

struct RestoreCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Restore a cluster from a backup, with this node as its only manager",
        discussion: """
            \(BackupChoices.restoring)

            This node must not be part of a cluster. Workers return by themselves if the last managers that they knew include one \
            with this node's address; they forget a manager that leaves. On the others, run `swarmctl join --renew TOKEN` within an \
            hour. Their containers keep running. The tasks of the old managers start elsewhere: if one of these machines still runs, \
            stop its containers first, with `systemctl stop swarm-cgroup`. The backup's key is asked for, or read from standard input.

            With --kit, all old machines count as lost, and images, volumes and created folders come back too. Data whose \
            services do not fit this node follows when a fitting one joins. After an interruption, run the command again.

            EXAMPLES
              swarmctl restore --kit shop.kit
              swarmctl restore --kit shop.kit --drill --at yesterday
              swarmctl restore cluster.backup
              swarmctl restore --key-file backup.key --advertise-addr 192.0.2.10 FILE
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "File written by `swarmctl backup`") var file: String?
    @Option(help: "Read the key from this file") var keyFile: String?
    @Option(help: "Bring back the state, images and data with this file of `swarmctl kit create`") var kit: String?
    @OptionGroup var manager: SoleManagerOptions
    @OptionGroup(title: "Recovery kit") var recovery: KitRestoreOptions

    func validate() throws {
        if kit == nil, recovery.isGiven {
            throw ValidationError("--drill, --dry-run, --at, --from and the other options of a recovery kit need --kit")
        }
        if file == nil, kit == nil { throw ValidationError("Missing expected argument '<file>', or --kit") }
        if kit != nil, file != nil || keyFile != nil {
            throw ValidationError("--kit goes with neither a backup's file nor --key-file")
        }
    }

    func run(_ engine: EngineClient) async throws {
        if let kit { return try await recovery.run(kit, as: manager, engine) }
        let body = try Upload.body(of: file ?? "")
        if let file,
            (try? FileManager.default.attributesOfItem(atPath: file))?[.type] as? FileAttributeType == .typeRegular,
            (try? KitFile(path: file)) != nil
        {
            throw CommandFailure("\(file) is a recovery kit: run `swarmctl restore --kit \(file)`")
        }
        let info = try await engine.get(["info"], as: Docker.Info.self)
        guard info.Swarm.LocalNodeState == "inactive" else {
            throw CommandFailure("this node is already part of a swarm: run `swarmctl leave --force` first")
        }
        let key: String
        if let keyFile {
            guard let known = try BackupKey.read(keyFile) else {
                throw CommandFailure("the key file \(keyFile) does not exist or is empty")
            }
            key = known
        } else {
            key = Pasted.key(try Console.secret("Enter the backup's key: "))
        }
        guard !key.isEmpty else { throw CommandFailure("no key was given on standard input") }
        let query =
            [
                ("advertiseaddr", manager.advertiseAddr), ("listenaddr", manager.listenAddr),
                ("datapathaddr", manager.dataPathAddr),
            ]
            .compactMap { name, value in value.map { (name, $0) } } + (manager.force ? [("force", "1")] : [])
        let answer = try await engine.answer(
            "POST", ["swarm", "restore"], query, headers: [(BackupKey.header, key)], body: body)
        let bytes = try await answer.body.collect(upTo: ClientLimits.answerBytes)
        let plan = try DockerJSON.decode(Docker.RecoveryPlan.self, answer: Array(buffer: bytes))
        Console.line("Restored the cluster as of change \(plan.Index). This node (\(plan.NodeID)) is its only manager.")
        Console.line(
            "`swarmctl token manager` shows how to add managers, `swarmctl node ls` which nodes have not returned.")
        Console.line(RecoverCommand.strandedWorkers)
        Console.line(
            "A task with a volume may wait for nodes that have not returned, including the old managers, because these may "
                + "have newer data. `swarmctl service ps` names them.")
        Console.line(RestoreCommand.limit)
        if let notice = RestoreCommand.oldContainers(plan) { Console.line(notice) }
        for former in plan.LostManagers where former.Hostname == info.Name {
            Console.line(
                "The former \(former.Hostname) is listed too. Once its volumes are back, remove it: `swarmctl node rm --force \(former.ID)`"
            )
        }
        for warning in plan.Warnings ?? [] { Console.warning(warning) }
    }

    static let limit =
        "The cluster cannot know what has happened to a volume since the backup, unless a node reports it. If a volume has "
        + "gone to a node that joined later, was down at the time or does not return, its task can start on older or "
        + "empty data, also next to the one that runs there. Check those services, and choose "
        + "their data with `swarmctl volume use`."

    /// Returns a notice about containers that may still run on old managers, which cannot be queried without `swarmd`.
    /// Their tasks are rescheduled at once, because the containers are usually lost with the machine.
    ///
    /// - Returns: nil if this machine was the only manager.
    static func oldContainers(_ plan: Docker.RecoveryPlan) -> String? {
        func host(_ address: String) -> Substring { address[..<(address.lastIndex(of: ":") ?? address.endIndex)] }
        let others = plan.LostManagers.filter { host($0.Addr) != host(plan.Addr) }
        if others.isEmpty { return nil }
        let names = others.map { RecoverCommand.name(of: $0) }.joined(separator: ", ")
        return
            "The tasks of the old managers start elsewhere now: \(names). If containers still run on one of these other machines, "
            + "stop them there with `systemctl stop swarm-cgroup`."
    }
}

/// Reads and writes the key file of backups.
enum BackupKey {
    static let header = "X-Swarm-Backup-Key"
    /// Sent instead of a key to request a new one, even if managers are locked.
    static let new = "new"

    /// Returns nil if the file is missing or empty.
    static func read(_ path: String) throws -> String? {
        guard FileManager.default.fileExists(atPath: path) else { return nil }
        do {
            let bytes = try InputFile.bytes(path, limit: ClientLimits.keyFileBytes)
            guard let content = String(validating: bytes, as: UTF8.self) else { throw CommandFailure("it is not text") }
            let text = content.trimmed
            // The file can be empty if the user created it in advance, or the disk was full.
            return text.isEmpty ? nil : text
        } catch { throw CommandFailure("cannot read the key in \(path): \(error)") }
    }

    /// Writes the key readable only by its owner. Never overwrites another key.
    static func write(_ key: String, to path: String) throws {
        let file = try AtomicFile(path: path)
        do {
            try file.write(ByteBuffer(string: key + "\n"))
            // Remove an empty file that was created in advance.
            if FileManager.default.fileExists(atPath: path), try read(path) == nil { unlink(path) }
            try file.commitNew()
        } catch {
            file.abandon()
            throw error
        }
    }
}

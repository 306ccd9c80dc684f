import AgentCore
import ClusterMessages
import ClusterModel
import ContainerRuntime
import Glibc
import LinuxSystem
import Logging
import Primitives
import Restic
import Synchronization
import TreeSync

/// One backup of one volume. It does not claim the volume, because that would block a move.
struct BackupRun: Sendable {
    let tasks: ContainerTasks
    let restic: Restic
    let hostname: String
    let order: BackupOrder
    let policy: BackupPolicy
    let isScheduled: Bool
    let report: @Sendable (BackupProgress) -> Void

    private struct Saved: Sendable {
        var id: String
        /// The moment that the snapshot shows.
        var time: Timestamp
        var isLive = false
        var warning = ""
    }

    private var name: String { order.volume }
    private var folders: VolumeFolders { tasks.volumes.folders }

    /// - Returns: the last progress message.
    func run() async throws -> BackupProgress {
        let began = Clock.wallTime
        guard let volume = try folders.find(name) else { throw Failure(.notFound, "\(hostname) has no volume \(name)") }
        guard volume.definition.isFolder else {
            throw Failure(
                .failedPrecondition, "the volume \(name) is mounted from elsewhere: back it up where it is stored")
        }
        try tasks.volumes.checkUsable(name)
        // While the directory is open, no other one can get its inode number.
        let data = SharedDescriptor(try File.open(folders.data(name), O_RDONLY | O_DIRECTORY))
        report(BackupProgress("opening the repository"))
        let parent = try await lastSnapshot()
        let skipped = try await runBefore()
        let tags = SnapshotTags(
            volume: name, isScheduled: isScheduled, labels: volume.definition.labels, created: volume.backupIdentity)
        let saved = try await save(
            Restic.Pass(folder: "\(folders.path)/\(name)", host: hostname, tags: tags, parent: parent?.id))
        let present = try? FileIdentity(try File.open(folders.data(name), File.pathOnly))
        guard present == (try FileIdentity(data.descriptor)) else {
            await discard(saved.id)
            throw Failure(.conflict, "the volume \(name) was removed or replaced during its backup")
        }
        var record = BackupRecord.read(of: name, in: folders)
        record.saved = saved.time.nanoseconds
        if isScheduled { (record.scheduled, record.repository) = (began.nanoseconds, order.repository.name) }
        try record.write(of: name, in: folders)
        var result = BackupProgress()
        (result.snapshot, result.isLive, result.warning) = (saved.id, saved.isLive, skipped ?? saved.warning)
        return result
    }

    /// - Returns: a warning if the command was skipped, which only a user's backup of an unused volume allows.
    private func runBefore() async throws -> String? {
        if policy.before.isEmpty { return nil }
        let running = await tasks.freezer.runningContainers(of: [name])
        let chosen = running.first { user, _ in
            guard let task = tasks.record(ofContainer: user.id)?.task else { return false }
            return policy.service.isEmpty ? task.serviceID == order.service : task.serviceName == policy.service
        }
        guard let (user, container) = chosen else {
            let service = policy.service.isEmpty ? "" : " of \(policy.service)"
            let text = "the command before the backup cannot run, because no running task\(service) mounts \(name)"
            if running.isEmpty, !isScheduled { return text }
            throw Failure(.failedPrecondition, text)
        }
        report(BackupProgress("running the command in \(user.name)"))
        let result = try await container.exec(
            ["/bin/sh", "-c", policy.before], timeout: BackupLimits.beforeTimeout,
            outputBytesMax: WorkerLimits.programOutputBytes)
        if let fault = result.fault(
            of: "the command before the backup, in \(user.name)", within: BackupLimits.beforeTimeout)
        {
            throw Failure(.failedPrecondition, fault)
        }
        return nil
    }

    // MARK: Consistency

    private func isInUse() async -> Bool { await !tasks.freezer.runningContainers(of: [name]).isEmpty }

    private func save(_ pass: Restic.Pass) async throws -> Saved {
        guard await isInUse() else {
            let saved = try await read(pass)
            // A container may have started meanwhile.
            guard await isInUse(), await hasChanged(since: saved.time) else { return saved }
            await discard(saved.id)
            return try await saveInUse(pass)
        }
        return try await saveInUse(pass)
    }

    private func saveInUse(_ pass: Restic.Pass) async throws -> Saved {
        if policy.freeze == .zero { return try await read(pass, isLive: true) }
        if try await canCopy() {
            do {
                return try await saveCopy(pass)
            } catch let excess as FreezeExcess {
                var saved = try await read(pass, isLive: true)
                saved.warning = excess.warning
                return saved
            }
        }
        return try await saveInPlace(pass)
    }

    private func canCopy() async throws -> Bool {
        try await OwnThread.run("backup") { [folders, name] in
            let usable = try DiskRoom(at: folders.path).usableBytes
            if usable > 0, TreeSnapshot.canClone(in: folders.path) { return true }
            let bytes = try TreeSurvey(of: [folders.data(name)]).bytes
            return bytes <= BackupLimits.copiedBytes && bytes * 2 < usable
        }
    }

    /// Freezes the containers only while a local copy catches up, so that the repository's speed does not affect them.
    private func saveCopy(_ pass: Restic.Pass) async throws -> Saved {
        var pass = pass
        pass.folder = try tasks.volumes.stagingFolder()
        return try await removing(pass.folder) {
            let copy = try TreeSnapshot(of: folders.data(name), at: "\(pass.folder)/\(Restic.dataFolder)")
            report(BackupProgress("copying the files"))
            try await refresh(copy)
            let time = try await frozen {
                try await refresh(copy, isFrozen: true)
                return Clock.wallTime
            }
            pass.copiedAt = time
            return Saved(id: try await read(pass).id, time: time)
        }
    }

    /// Reads the files while containers run, and then the changed ones while they are frozen.
    private func saveInPlace(_ pass: Restic.Pass) async throws -> Saved {
        var first = try await read(pass, isLive: true)
        // Changing a tag needs an exclusive lock. If another node is writing, the second pass does without.
        if await !hasChanged(since: first.time), (try? await restic.mark(first.id, isLive: false)) != nil {
            let marked = try await lastSnapshot()
            return Saved(id: marked?.id ?? first.id, time: first.time)
        }
        let secondBegan = Clock.wallTime
        var second = pass
        (second.parent, second.isUrgent) = (first.id, true)
        do {
            let saved = try await frozen { [second] in try await read(second) }
            await discard(first.id)
            return saved
        } catch let excess as FreezeExcess {
            // restic may have finished between the thaw and its cancellation.
            let late = try await restic.snapshots(of: name).filter {
                $0.host == hostname && $0.time >= secondBegan && $0.time <= Clock.wallTime
            }
            for snapshot in late where !snapshot.tags.isLive { await discard(snapshot.id) }
            first.warning = excess.warning
            return first
        }
    }

    private struct FreezeExcess: Error {
        var limit: Duration

        var warning: String {
            "the backup is live, as the changed files could not be read within a freeze of "
                + "\(VolumeFreezer.text(of: limit)): set `before` to a command that writes a dump, a longer `freeze`, "
                + "or `freeze: false`"
        }
    }

    private func frozen<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) async throws -> Value {
        report(BackupProgress("freezing the containers"))
        do {
            return try await tasks.freezer.frozen([name], limit: policy.freeze, body)
        } catch let failure as Failure where failure.code == .deadlineExceeded {
            throw FreezeExcess(limit: policy.freeze)
        }
    }

    // MARK: Steps

    private func lastSnapshot() async throws -> ResticSnapshot? {
        try await restic.snapshots(of: name).last(of: hostname, until: Clock.wallTime)
    }

    private func read(_ pass: Restic.Pass, isLive: Bool = false) async throws -> Saved {
        var pass = pass
        pass.tags.isLive = isLive
        let time = Clock.wallTime
        let id = try await restic.backUp(pass) {
            report(BackupProgress("saving", doneBytes: $0.doneBytes, totalBytes: $0.totalBytes))
        }
        return Saved(id: id, time: time, isLive: isLive)
    }

    private final class Cancellation: Sendable {
        let isRequested = Atomic(false)
    }

    private func refresh(_ copy: TreeSnapshot, isFrozen: Bool = false) async throws {
        let cancellation = Cancellation()
        try await withTaskCancellationHandler {
            try await OwnThread.run("backup") {
                try copy.refresh(isFrozen: isFrozen) { _ in
                    if cancellation.isRequested.load(ordering: .relaxed) { throw CancellationError() }
                }
            }
        } onCancel: {
            cancellation.isRequested.store(true, ordering: .relaxed)
        }
    }

    /// True also if the files cannot be examined.
    private func hasChanged(since time: Timestamp) async -> Bool {
        let last = try? await OwnThread.run("backup") { [data = folders.data(name)] in
            try TreeSurvey(of: [data]).lastChange
        }
        return last.map { $0 + BackupLimits.changeTimeTolerance >= time } ?? true
    }

    private func discard(_ snapshot: String) async {
        do {
            try await restic.forget(snapshot)
        } catch { tasks.log.warning("the needless backup \(snapshot) of \(name) stays: \(error)") }
    }
}

extension Volume {
    /// The value for ``SnapshotTags/created``. No new volume lacks a creation time, so none shares the substitute.
    var backupIdentity: Timestamp { created ?? .zero }
}

/// Removes a staging folder after `body`. If that fails, swarmd removes it when it next starts.
func removing<Value>(_ folder: String, after body: () async throws -> Value) async throws -> Value {
    let result: Result<Value, any Error>
    do { result = .success(try await body()) } catch { result = .failure(error) }
    try? await OwnThread.run("backup") { try File.removeTree(folder) }
    return try result.get()
}

import AgentCore
import ClusterMessages
import ClusterModel
import ContainerRuntime
import Glibc
import LinuxSystem
import Logging
import NodeExchange
import Primitives
import Restic
import Synchronization
import TreeSync
import VolumeStore

/// One backup of a volume and its companions, which shows them at one moment. It claims no volume, because that would
/// block a move.
struct BackupRun: Sendable {
    let tasks: ContainerTasks
    let restic: @Sendable (BackupRepository) throws -> Restic
    let node: NodeID
    let hostname: String
    let order: BackupOrder
    /// Other volumes of the same task. Their failures do not prevent the backup of the ordered one.
    let companions: [BackupOrder]
    let isScheduled: Bool
    let spent: SpentCopies
    let report: @Sendable (BackupProgress) -> Void

    struct Outcome: Sendable {
        /// The last progress message.
        var result = BackupProgress()
        /// Why companions were left out, by volume.
        var faults: [String: QuotingText] = [:]
    }

    private struct Saved: Sendable {
        /// In the order of the sources.
        var ids: [String]
        /// The moment that the snapshots show.
        var time: Timestamp
        var isLive = false
        var warning = ""
    }

    private struct CompanionFailure: Error {
        var volume: String
        var text: String
    }

    private var folders: VolumeFolders { tasks.volumes.folders }

    func run() async throws -> Outcome {
        let began = Clock.wallTime
        var outcome = Outcome()
        var (sources, warnings) = ([BackupSource](), [String]())
        let moment = String(UInt64.random(in: .min ... .max), radix: 36)
        report(BackupProgress("opening the repository"))
        for member in [order] + companions {
            do {
                var source = try await BackupSource(
                    member, restic: try restic(member.repository), volumes: tasks.volumes, node: node,
                    hostname: hostname)
                if let warning = try await runBefore(source) { warnings.append(warning) }
                source.pass.tags.isScheduled = isScheduled
                source.pass.tags.moment = moment
                source.pass.tags.companions = ([order] + companions).map(\.volume).filter { $0 != member.volume }
                source = await measured(source)
                if member.isOfFolder, source.hadFiles, try File.names(in: source.files).isEmpty,
                    await !isInUse([source])
                {
                    throw Failure(
                        .failedPrecondition,
                        "\(source.name) has become empty: mount its disk, or put any file there if it is meant to be empty"
                    )
                }
                sources.append(source)
            } catch  where member != order { outcome.faults[member.volume] = QuotingText(of: error) }
        }
        let saved = try await save(&sources, faults: &outcome.faults)
        if let replaced = try sources.first(where: { try $0.isReplaced(in: folders) }) {
            await discard(saved.ids, of: sources)
            throw Failure(.conflict, "the volume \(replaced.name) was removed or replaced during its backup")
        }
        for source in sources {
            var record = BackupRecord.read(of: source.name, isOfKit: order.isOfKit, in: folders)
            record.saved = saved.time.nanoseconds
            if isScheduled { (record.scheduled, record.repository) = (began.nanoseconds, source.order.destination) }
            try record.write(of: source.name, isOfKit: order.isOfKit, in: folders)
        }
        (outcome.result.snapshot, outcome.result.isLive) = (saved.ids[0], saved.isLive)
        outcome.result.companions = sources.dropFirst().map(\.name)
        if !isScheduled {
            warnings += outcome.faults.map { "\($0.key) is not backed up with it: \($0.value)" }.sorted()
            do { outcome.result.damage = try await readBack(saved.ids[0], of: sources[0]) ?? "" } catch {
                warnings.append("the backup was not read back: \(error)")
            }
        }
        outcome.result.warning = (warnings + [saved.warning]).filter { !$0.isEmpty }.joined(separator: "; ")
        return outcome
    }

    /// Users back up by hand before a risky step, and restic does not notice damage in the data that it reuses.
    private func readBack(_ snapshot: String, of source: BackupSource) async throws -> String? {
        let tags = source.pass.tags
        guard source.pass.parent != nil || tags.sequence != 1, (tags.bytes ?? .max) <= BackupLimits.readBackBytes else {
            return nil
        }
        report(BackupProgress("reading the backup back"))
        return try await source.restic.readBack(snapshot)
    }

    /// - Returns: a warning, also if the command was skipped, which only a user's backup of an unused volume allows.
    private func runBefore(_ source: BackupSource) async throws -> String? {
        let (name, policy) = (source.name, source.policy)
        if policy.before.isEmpty { return nil }
        let running = await tasks.freezer.runningContainers(of: [name])
        let chosen = running.first { user, _ in
            guard let task = tasks.record(ofContainer: user.id)?.task else { return false }
            return source.order.runsCommand(in: task)
        }
        guard let (user, container) = chosen else {
            let service = policy.service.isEmpty ? "" : " of \(policy.service)"
            var text = "the command before the backup cannot run, because no running task\(service) mounts \(name)"
            if source.order.isCommandWithheld {
                text += " with the backup's labels, which a confined service needs to run a command in another one"
            }
            if running.isEmpty, !isScheduled { return text }
            throw Failure(.failedPrecondition, text)
        }
        report(BackupProgress("running the command in \(user.name)"))
        return try await BeforeCommand(text: policy.before, container: container, name: user.name).run()
    }

    // MARK: Consistency

    private func isInUse(_ sources: [BackupSource]) async -> Bool {
        await !tasks.freezer.runningContainers(of: sources.map(\.name)).isEmpty
    }

    /// Begins anew without each companion that fails.
    private func save(_ sources: inout [BackupSource], faults: inout [String: QuotingText]) async throws -> Saved {
        while true {
            do { return try await save(sources) } catch let failure as CompanionFailure {
                faults[failure.volume] = QuotingText(failure.text)
                sources.removeAll { $0.name == failure.volume }
            }
        }
    }

    private func save(_ sources: [BackupSource]) async throws -> Saved {
        if let saved = try await saveUnused(sources) { return saved }
        if sources[0].policy.freeze == .zero { return try await read(sources, isLive: true) }
        if let saved = try await saveQuiet(sources) { return saved }
        guard try await canCopy(sources) else { return try await saveInPlace(sources) }
        do {
            return try await saveCopies(sources)
        } catch let excess as FreezeExcess {
            var saved = try await read(sources, isLive: true)
            saved.warning = excess.warning
            return saved
        }
    }

    /// - Returns: nil if a container uses the volumes, or has mounted them while they were read.
    private func saveUnused(_ sources: [BackupSource]) async throws -> Saved? {
        let (start, time) = (Clock.now, Clock.wallTime)
        // No mount of a folder interrupts the read.
        if await isInUse(sources) || sources.contains(where: \.order.isOfFolder) { return nil }
        @Sendable func wasUsed() -> Bool {
            sources.contains { tasks.volumes.identities.wasMounted($0.name, since: start) }
        }
        func isTorn() async -> Bool {
            guard await isInUse(sources) || wasUsed() else { return false }
            return await hasChanged(sources, since: time)
        }
        // A live pass may have missed a write through a mapping, which restic would miss again.
        var unused = sources
        for index in unused.indices where unused[index].isParentLive { unused[index].pass.parent = nil }
        do {
            let saved = try await tasks.volumes.unusedReads.run(of: sources.map(\.name)) { [unused] () -> Saved? in
                wasUsed() ? nil : try await read(unused)
            }
            if let saved, await !isTorn() { return saved }
            await discardAll(of: sources)
            return nil
        } catch {
            if await isTorn() { await discardAll(of: sources) }
            throw error
        }
    }

    private func canCopy(_ sources: [BackupSource]) async throws -> Bool {
        if try await hasRoom(forCopiesOf: sources) { return true }
        guard await spent.waitUntilRemoved() else { return false }
        return try await hasRoom(forCopiesOf: sources)
    }

    private func hasRoom(forCopiesOf sources: [BackupSource]) async throws -> Bool {
        try await OwnThread.run("backup") { [folders] in
            let usable = try DiskRoom(at: folders.path).usableBytes
            if usable > 0, folders.canClone(sources.map(\.files)) { return true }
            let sizes = try sources.map { try TreeSurvey(of: [$0.files]).bytes }
            return try folders.hasRoom(forCopies: sizes)
        }
    }

    /// Reads a volume without a copy or a freeze, and then verifies that nothing has changed meanwhile. Scheduled
    /// backups do not try it: many nodes make theirs at once, which prevents the exclusive lock for the tag.
    ///
    /// - Returns: nil if the volume must be saved in another way.
    private func saveQuiet(_ sources: [BackupSource]) async throws -> Saved? {
        var source = sources[0]
        guard !isScheduled, sources.count == 1, let before = source.survey, before.isQuiet(at: Clock.wallTime),
            source.restic.recentRefusal == nil, Restic.isConfined(to: source.pass.folder)
        else { return nil }
        // Without room for a copy, `saveInPlace` does the same with fewer reads.
        guard try folders.hasRoom(forCopies: [before.bytes]) else { return nil }
        // An earlier pass in place may have missed a write through a mapping, which restic would miss again.
        source.pass.parent = nil
        do {
            var saved = try await read([source], isLive: true, isTentative: true)
            let isUnchanged = await measured(source).survey?.digest == before.digest
            if isUnchanged, try await confirm(&saved, of: sources) { return saved }
        } catch let failure as Failure where failure.code == .dataLoss {
            // restic cannot read a file that changes its type.
            tasks.log.info("\(source.name) is backed up from a copy: \(failure)")
        } catch {
            await discardAll(of: sources)
            throw error
        }
        await discardAll(of: sources)
        return nil
    }

    /// Freezes the containers only while local copies catch up, so that the repository's speed does not affect them.
    private func saveCopies(_ originals: [BackupSource]) async throws -> Saved {
        let staging = try tasks.volumes.stagingFolder()
        do {
            var (sources, copies) = (originals, [TreeSnapshot]())
            report(BackupProgress("copying the files"))
            for index in sources.indices {
                let name = sources[index].order.isOfFolder ? ".\(index)" : sources[index].name
                (sources[index].pass.folder, sources[index].pass.mounted) = ("\(staging)/\(name)", nil)
                try File.createFolders(sources[index].pass.folder, mode: 0o700)
                copies.append(try TreeSnapshot(of: originals[index].files, at: sources[index].files))
                try await refresh(copies[index])
            }
            // Earlier copies have fallen behind while the later ones were made.
            for copy in copies.dropLast() { try await refresh(copy) }
            let time = try await frozen(sources) { [copies] in
                for copy in copies { try await refresh(copy, isFrozen: true) }
                return Clock.wallTime
            }
            for index in sources.indices {
                sources[index] = await measured(sources[index])
                sources[index].pass.copiedAt = time
            }
            let saved = Saved(ids: try await read(sources).ids, time: time)
            await spent.remove(staging)
            return saved
        } catch {
            // The copy may have filled the disk.
            await spent.remove(staging)
            await spent.waitUntilRemoved()
            throw error
        }
    }

    /// Reads the files while containers run, and then the changed ones while they are frozen.
    private func saveInPlace(_ sources: [BackupSource]) async throws -> Saved {
        do {
            var first: Saved = try await read(sources, isLive: true, isTentative: true)
            if await !hasChanged(sources, since: first.time), try await confirm(&first, of: sources) { return first }
            return try await replace(first, of: sources)
        } catch {
            // A part of the volumes may already have a backup, which lacks its companions.
            await discardAll(of: sources)
            throw error
        }
    }

    /// Reads the files that have changed since the first pass, and discards that pass.
    private func replace(_ first: Saved, of sources: [BackupSource]) async throws -> Saved {
        var second = sources
        for index in second.indices {
            (second[index].pass.parent, second[index].pass.isUrgent) = (first.ids[index], true)
        }
        var saved: Saved
        do {
            saved = try await frozen(sources) { [second] in try await read(second) }
        } catch let excess as FreezeExcess {
            // restic may have finished some volumes, also between the thaw and its cancellation.
            await discardAll(of: sources, except: first.ids)
            // Unlike a change of the first pass's tags, another pass needs neither an exclusive lock nor a deletion.
            for index in second.indices { second[index].pass.isUrgent = false }
            saved = try await read(second, isLive: true)
            saved.warning = excess.warning
        }
        await discard(first.ids, of: sources)
        return saved
    }

    /// Turns verified snapshots into backups, which changes their ids.
    ///
    /// - Returns: false if one stays tentative.
    private func confirm(_ saved: inout Saved, of sources: [BackupSource]) async throws -> Bool {
        for (index, source) in sources.enumerated() {
            guard let id = try await source.restic.confirm(saved.ids[index], of: source.name) else { return false }
            saved.ids[index] = id
        }
        saved.isLive = false
        return true
    }

    private struct FreezeExcess: Error {
        var limit: Duration
        var isOfKit: Bool

        var warning: String {
            "the backup is live, as the changed files could not be read within a freeze of "
                + "\(VolumeFreezer.text(of: limit)): "
                + (isOfKit ? "keep the data in a named volume with x-backup, and there " : "")
                + "set `before` to a command that writes a dump, a longer `freeze`, "
                + "or `freeze: false`"
        }
    }

    private func frozen<Value: Sendable>(
        _ sources: [BackupSource], _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        report(BackupProgress("freezing the containers"))
        let limit = sources.map(\.policy.freeze).max() ?? .zero
        do {
            return try await tasks.freezer.frozen(sources.map(\.name), limit: limit, body)
        } catch let failure as Failure where failure.code == .deadlineExceeded {
            throw FreezeExcess(limit: limit, isOfKit: order.isOfKit)
        }
    }

    // MARK: Steps

    /// restic records a snapshot's size only since version 0.17.
    private func measured(_ source: BackupSource) async -> BackupSource {
        var result = source
        result.survey = try? await OwnThread.run("backup") { try TreeSurvey(of: [source.files]) }
        result.pass.tags.bytes = result.survey?.fileBytes
        return result
    }

    private func read(_ sources: [BackupSource], isLive: Bool = false, isTentative: Bool = false) async throws -> Saved
    {
        var saved = Saved(ids: [], time: Clock.wallTime, isLive: isLive)
        for source in sources {
            var pass = source.pass
            (pass.tags.isLive, pass.tags.isTentative) = (isLive, isTentative)
            // With one time, `--at` and keep rules treat all of them alike.
            if sources.count > 1 { pass.copiedAt = pass.copiedAt ?? saved.time }
            do {
                let id = try await source.restic.backUp(pass) {
                    report(BackupProgress("saving", doneBytes: $0.doneBytes, totalBytes: $0.totalBytes))
                }
                saved.ids.append(id)
            } catch let failure as Failure where source.order != order {
                if !pass.isUrgent { await discard(saved.ids, of: sources) }
                throw CompanionFailure(volume: source.name, text: "\(failure)")
            }
        }
        return saved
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
    private func hasChanged(_ sources: [BackupSource], since time: Timestamp) async -> Bool {
        let last = try? await OwnThread.run("backup") { try TreeSurvey(of: sources.map(\.files)).lastChange }
        return last.map { $0 + BackupLimits.changeTimeTolerance >= time } ?? true
    }

    /// Discards this run's snapshots after a failed pass. An interrupted restic may have saved one without naming it.
    private func discardAll(of sources: [BackupSource], except kept: [String] = []) async {
        for source in sources {
            do {
                let made = try await delayingCancellation { try await source.snapshots() }
                for late in made where !kept.contains(where: { late.id.hasPrefix($0) }) {
                    await discard([late.id], of: [source])
                }
            } catch { tasks.log.warning("an inconsistent backup of \(source.name) may stay: \(error)") }
        }
    }

    private func discard(_ snapshots: [String], of sources: [BackupSource]) async {
        for (snapshot, source) in zip(snapshots, sources) {
            do {
                try await delayingCancellation { try await source.restic.forget(snapshot) }
            } catch { tasks.log.warning("the needless backup \(snapshot) of \(source.name) stays: \(error)") }
        }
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

/// Runs `body`, which a cancellation reaches only after `delay`.
func delayingCancellation<Value: Sendable>(
    by delay: Duration = BackupLimits.cleanupTimeout, _ body: @escaping @Sendable () async throws -> Value
) async throws -> Value {
    let work = Task { try await body() }
    return try await withTaskCancellationHandler {
        try await work.value
    } onCancel: {
        _ = Task {
            defer { work.cancel() }
            try await Clock.sleep(for: delay)
        }
    }
}

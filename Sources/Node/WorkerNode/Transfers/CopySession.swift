import ClusterMessages
import ClusterModel
import ClusterWire
import GRPCCore
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization
import TreeSync
import VolumeStore

/// The source's side of one session of a transfer. After an error, the next session asks the target what it has.
struct CopySession {
    private let sending: Sending
    private let sender: TreeSender
    private let writer: RPCWriter<CopyMessage>
    /// The target's answers to commits. Ends with the call's error.
    private let states: AsyncThrowingStream<VolumeCopy, any Error>
    private var state: VolumeCopy
    /// The volumes' counts of refreshes. They rise only in a session that the target has accepted.
    private var counts: [UInt64]
    /// When the last round of this session began that left the copy consistent.
    private var lastRound: Instant?
    /// How long the last pass of a move took, and when it ended.
    private var lastPass: (duration: Duration, end: Instant)?
    private var lastProbe = Clock.now

    private var volumes: NodeVolumes { sending.freezer.volumes }
    private var transfer: VolumeTransfer { sending.order.transfer }

    /// Runs until it is cancelled or fails.
    static func run(_ sending: Sending, _ client: NodeConnections.Client) async throws {
        let volumes = sending.freezer.volumes
        let transfer = sending.order.transfer
        let roots = transfer.volumes.map(volumes.folders.data)
        let key = TreeKey()
        let bytes = try await OwnThread.run("volume-size") { try TreeSurvey(of: roots).bytes }
        sending.change { $0.totalBytes = bytes }
        let start = CopyStart(
            transfer: transfer.id, volumes: try transfer.volumes.map(volumes.original), bytes: bytes, key: key.bytes)
        let writers = AsyncStream.makeStream(of: RPCWriter<CopyMessage>.self)
        var options = CallOptions.defaults
        options.waitForReady = false
        try await client.exchange(NodeCalls.copyVolumes, options: options) { writer in
            defer { writers.continuation.finish() }
            try await writer.write(.begin(start))
            // The reading side runs the session, and so needs the writer. The call's end cancels this wait.
            writers.continuation.yield(writer)
            while true { try await Clock.sleep(for: VolumeLimits.sendCeiling) }
        } reading: { answers in
            // A plain move never freezes its tasks.
            let baselines = transfer.phase == .standby || transfer.interval > .zero ? TreeBaselines() : nil
            let sender = TreeSender(roots: roots, key: key, baselines: baselines)
            var answers = answers.makeAsyncIterator()
            // First, because the writing side never runs if the call fails at once.
            let state: VolumeCopy
            do { state = try await readState(from: &answers, for: sender) } catch let newer as NewerCopy {
                if transfer.volumes.contains(newer.mark.volume) { volumes.identities.note(newer.mark) }
                throw Failure(.dataLoss, "the volume \(newer.mark.volume) has older data than its copy")
            }
            sending.change { $0.copy = state }
            var found = writers.stream.makeAsyncIterator()
            guard let writer = await found.next() else { throw Failure(.unavailable, "the connection was lost") }
            let (states, source) = AsyncThrowingStream.makeStream(
                of: VolumeCopy.self, bufferingPolicy: .bufferingNewest(1))
            // Only the first of these tasks reads the answers from here on.
            nonisolated(unsafe) let rest = answers
            try await withThrowingTaskGroup(of: Void.self) { group in
                // Writes still succeed after the target has ended the call, so only reading stops a pass at its error.
                group.addTask { @Sendable in
                    var answers = rest
                    do {
                        while true { source.yield(try await readState(from: &answers, for: nil)) }
                    } catch {
                        source.finish(throwing: error)
                        throw error
                    }
                }
                group.addTask {
                    var session = CopySession(
                        sending: sending, sender: sender, writer: writer, states: states, state: state,
                        counts: start.volumes.map { $0.refreshes ?? 0 })
                    try await session.runSteps()
                }
                if let baselines { group.addTask { try await watchRoom(for: baselines) } }
                try await group.next()
            }
        }
    }

    /// Runs until it is cancelled, in a task of its own because a pass may wait for the network.
    private static func watchRoom(for baselines: TreeBaselines) async throws {
        while (try? await Clock.sleep(for: VolumeLimits.baselineRoomInterval)) != nil {
            if !baselines.isEmpty { try await OwnThread.run("volume-room") { baselines.yieldRoom() } }
        }
        try await OwnThread.run("volume-room") { baselines.removeAll() }
        throw CancellationError()
    }

    private mutating func runSteps() async throws {
        do {
            while true { try await step() }
        } catch let error as WriteError {
            // The target's reason for ending the call is in its answer.
            _ = try await nextState()
            throw error.cause
        }
    }

    private func nextState() async throws -> VolumeCopy {
        for try await state in states { return state }
        throw CancellationError()
    }

    private struct WriteError: Error {
        let cause: any Error
    }

    private func write(_ message: CopyMessage) async throws {
        do { try await writer.write(message) } catch { throw WriteError(cause: error) }
    }

    /// - Parameter sender: takes the inventory, which only the first state may have.
    private static func readState(
        from answers: inout RPCAsyncSequence<CopyAnswer, any Error>.AsyncIterator, for sender: TreeSender?
    ) async throws -> VolumeCopy {
        while let answer = try await answers.next(isolation: #isolation) {
            switch answer {
            case .inventory(let batch):
                guard let sender else { throw Failure(.invalidArgument, "it sends an inventory during the session") }
                try await OwnThread.run("volume-copy") { try sender.take(inventory: batch) }
            case .state(let copy): return copy
            case .newer(let mark): throw NewerCopy(mark: mark)
            }
        }
        try Task.checkCancellation()
        throw Failure(.unavailable, "it has ended the session")
    }

    private mutating func step() async throws {
        let transfer = transfer
        try checkVolumes(for: transfer)
        if transfer.phase == .switching {
            for name in transfer.volumes { try await volumes.setLocked(true, name) }
            if state.stage < .final, transfer.volumes.allSatisfy({ volumes.claims.activeUsers(of: $0).isEmpty }) {
                // A cluster that is restored from an earlier backup must not take these for the only ones.
                for name in transfer.volumes { volumes.identities.noteStandbyCopy(of: name) }
                let time = Clock.wallTime
                try await send(isLast: true)
                return try await commit(.final, time, isNews: true)
            }
        }
        if transfer.phase != .standby, state.dataTime == nil {
            // Half of the time at most, so that a move that waits does not keep the disk busy.
            if lastPass.map({ Clock.now >= $0.end + max($0.duration, VolumeLimits.passPause) }) ?? true
                || state.stage < .caughtUp
            {
                return try await catchUp()
            }
        } else if state.stage < .final, transfer.phase != .switching || lastRound == nil {
            // While tasks are about to stop, only a new session freezes them: its round clears an earlier fault.
            if isRefreshDue { return try await refresh() }
        }
        // An empty pass reveals a broken session before the next round depends on it.
        if Clock.now >= lastProbe + VolumeLimits.probeInterval {
            try await write(.endOfPass)
            lastProbe = Clock.now
        }
        try await Clock.sleep(
            for: transfer.phase == .switching ? VolumeLimits.handoverInterval : VolumeLimits.idleInterval)
    }

    private var refreshInterval: Duration { transfer.phase == .standby ? transfer.interval : VolumeLimits.sendCeiling }

    private var isRefreshDue: Bool {
        let (flush, freezes) = sending.read { ($0.flushRequest, $0.freezes) }
        // A move waits for the first round of a session.
        guard let lastRound else {
            return transfer.phase.isMoving || freezes.allowsFreeze(at: Clock.now, request: flush)
        }
        if let flush, flush >= lastRound { return true }
        return Clock.now >= lastRound + refreshInterval && freezes.allowsFreeze(at: Clock.now)
    }

    private func checkVolumes(for transfer: VolumeTransfer) throws(Failure) {
        guard transfer.phase.isMoving else { return }
        for name in transfer.volumes {
            guard let user = volumes.claims.activeUsers(of: name).first(where: { $0.kind == .container }) else {
                continue
            }
            throw Failure(
                .failedPrecondition,
                "the container \(user.name) has the volume \(name), and containers do not move: remove it first")
        }
    }

    /// One pass of a move while its tasks run. The copy has caught up when further passes would gain little.
    private mutating func catchUp() async throws {
        let start = Clock.now
        try await send()
        let duration = Clock.now - start
        let isNear = duration < VolumeLimits.shortPass || lastPass.map { duration > $0.duration * 3 / 4 } == true
        lastPass = (duration, Clock.now)
        try await commit(isNear ? .caughtUp : state.stage, nil)
    }

    /// Brings the copy to one moment of the volumes. The frozen pass reads only what changed since the live one.
    private mutating func refresh() async throws {
        let (start, startTime) = (Clock.now, Clock.wallTime)
        var time = startTime
        let lastOfRun = sending.read { $0.endingRun }
        var pass = try await send()
        // If no file has changed since the last round, the copy still shows the present.
        let hasChanges = pass.readBytes > 0 || pass.sentBytes > 0 || pass.trackedFiles > 0 || lastRound == nil
        if hasChanges {
            for _ in 0..<VolumeLimits.repeatedPasses
            where pass.trackedFiles > 0 && pass.readBytes > VolumeLimits.smallPassBytes {
                pass = try await send()
            }
            time = try await sendFrozenPass(readsWholeFiles: pass.untrackedFiles > 0)
            let end = Clock.now + VolumeLimits.restCeiling
            while Clock.now < end, try await isChangedByHand(around: time) {
                try await Clock.sleep(for: VolumeLimits.restTime)
                try sending.checkOriginals()
                pass = try await send()
                time = try await sendFrozenPass(readsWholeFiles: pass.untrackedFiles > 0)
            }
        } else {
            sending.change { $0.freezes.noteRefreshWithoutFreeze() }
        }
        // No copy may get a higher count than the last round of a move, whose target continues the count.
        let isNews = hasChanges && !transfer.volumes.contains(where: volumes.catalog.isLocked)
        try await commit(.consistent, time, isNews: isNews, lastOfRun: lastOfRun)
        lastRound = start
        sending.change { $0.lastRound = start }
    }

    /// No freeze stops a person who changes the files on the machine. Half of an `rm -r` must not replace the copy,
    /// which takes over once the volume is empty.
    private func isChangedByHand(around time: Timestamp) async throws -> Bool {
        guard transfer.phase == .standby, state.dataTime != nil, sending.read({ $0.endingRun == 0 }) else {
            return false
        }
        return try await OwnThread.run("volume-rest") { [volumes, names = transfer.volumes] () throws -> Bool in
            names.contains { volumes.isChangedWithoutContainer($0, since: time - VolumeLimits.restTime) }
        }
    }

    /// Spools the pass, so that no container stays frozen for the network's sake.
    ///
    /// - Returns: the moment that the pass shows.
    private func sendFrozenPass(readsWholeFiles: Bool) async throws -> Timestamp {
        func frozen(_ pass: @escaping @Sendable () async throws -> Void) async throws -> Timestamp {
            let onThaw: @Sendable (Range<Instant>) -> Void = { [sending, interval = refreshInterval] freeze in
                sending.change { $0.freezes.note(freeze, readsWholeFiles: readsWholeFiles, interval: interval) }
            }
            return try await sending.freezer.frozen(transfer.volumes, limit: ModelLimits.freeze, onThaw: onThaw) {
                let time = Clock.wallTime
                try await pass()
                return time
            }
        }
        let spool = ChangeSpool(in: volumes.folders)
        defer { spool.discard() }
        do {
            let time = try await frozen { [sender] in
                _ = try await BlockingStream.run { stream in
                    try sender.pass(isFrozen: true, progress: { _ in try stream.check() }, emit: spool.append)
                }
            }
            try await send { stream in try spool.read(stream.emit) }
            return time
        } catch is ChangeSpool.Overflow where transfer.phase.isMoving {
            // A move is the way off a full disk, so it lets the containers wait for the network.
            spool.discard()
            return try await frozen { [self] in _ = try await send(isLast: true) }
        }
    }

    /// Sends a pass over the live volumes.
    ///
    /// - Parameter isLast: the tasks are stopped or frozen, and wait for this pass.
    @discardableResult
    private func send(isLast: Bool = false) async throws -> PassProgress {
        let result = Mutex(PassProgress())
        let meter = Mutex(PassMeter())
        let measure: @Sendable ((inout PassMeter) -> Void) -> Void = { [sending] change in
            meter.withLock { meter in
                change(&meter)
                sending.change { [bytes = meter.copiedBytes] in $0.copiedBytes = bytes }
            }
        }
        try await send { [sender] stream in
            let total = try sender.pass(
                isFrozen: isLast,
                progress: { progress in
                    try stream.check()
                    measure { $0.noteVisited(progress.visitedBytes) }
                },
                emit: { batch in
                    measure { $0.noteQueued() }
                    try stream.emit(batch)
                })
            result.withLock { $0 = total }
        } onSent: {
            measure { $0.noteSent() }
        }
        return result.withLock { $0 }
    }

    private func send(_ produce: @escaping @Sendable (BlockingStream) throws -> Void, onSent: () -> Void = {})
        async throws
    {
        let start = Clock.now
        var due = start
        try await BlockingStream.run(produce) { batch in
            try await write(.changes(batch))
            onSent()
            // A first pass may take hours, and must not show an earlier session's fault for so long.
            if state.stage == .partial, Clock.now > start + VolumeLimits.shortPass { sending.report("") }
            // The limit does not prolong the time for which the tasks are stopped.
            let limit = transfer.phase == .switching ? 0 : transfer.bytesPerSecond
            guard limit > 0 else { return }
            let share = Duration.seconds(Double(batch.count) / Double(limit))
            // Time that was spent reading earns no more than a short burst.
            if Clock.now > due + VolumeLimits.idleInterval { due = Clock.now }
            due = due + share
            if due > Clock.now { try await Clock.sleep(for: due - Clock.now) }
        }
        try await write(.endOfPass)
    }

    private mutating func commit(
        _ stage: VolumeCopy.Stage, _ time: Timestamp?, isNews: Bool = false, lastOfRun: UInt64 = 0
    ) async throws {
        // A volume that was replaced or removed meanwhile must not pass for the one that was copied.
        try sending.checkOriginals()
        var copy = VolumeCopy(transfer: transfer.id, stage: stage, dataTime: time)
        copy.lastOfRun = lastOfRun
        counts = try await volumes.countRound(of: transfer.volumes, known: counts, isNews: isNews)
        if stage >= .consistent { copy.refreshes = counts.min() ?? 0 }
        try await write(.commit(copy))
        state = try await nextState()
        sending.report("")
        sending.change { [state] in ($0.hasCommitted, $0.copy) = (true, state) }
    }
}

extension NodeVolumes {
    /// A directory volume as its copy is to have it.
    func original(_ name: String) throws(Failure) -> CopyStart.Volume {
        guard let volume = try folders.find(name), volume.definition.isFolder, catalog.copy(of: name) == nil else {
            throw Failure(.notFound, "this node has no volume \(name) that is a folder of its own")
        }
        try checkData(of: name)
        return CopyStart.Volume(
            name: name, labels: volume.definition.labels, createdAt: volume.created,
            usedBy: catalog.list.named(name)?.usedBy ?? "", identity: data(of: name)?.identity,
            refreshes: try refreshes(of: name))
    }
}

import AgentCore
import ClusterMessages
public import ClusterModel
public import ClusterWire
import ContainerRuntime
import GRPCCore
import LinuxSystem
import Logging
public import NodeExchange
public import Primitives
import Synchronization
import VolumeStore

/// Carries out this node's part in moves and standby copies, as its orders say.
public actor VolumeTransfers {
    /// This node's work in a phase of a transfer.
    private enum Duty: Hashable {
        case send, keepLocked, unlock
        case giveUp(isCopied: Bool)
        case receive, promote, holdCopy, retireCopy

        init(_ transfer: VolumeTransfer, on node: NodeID) {
            switch (transfer.phase, transfer.source == node) {
            case (.standby, let isSource), (.copying, let isSource), (.switching, let isSource):
                self = isSource ? .send : .receive
            case (.switched, true): self = .keepLocked
            case (.finished, true): self = .giveUp(isCopied: true)
            case (.takenOver, true): self = .giveUp(isCopied: false)
            case (.cancelled, true): self = .unlock
            case (.switched, false), (.finished, false), (.takenOver, false): self = .promote
            case (.cancelled, false): self = transfer.keepsCopy ? .holdCopy : .retireCopy
            }
        }
    }

    /// The work on one transfer. Each job waits for the one it replaces, so only one at a time touches the files.
    private struct Job {
        var duty: Duty
        var task: Task<Void, Never>?
    }

    let node: NodeID
    let freezer: VolumeFreezer
    let paths: FolderProbe
    private let connections: NodeConnections
    private var orders: [TransferID: TransferOrder] = [:]
    private var jobs: [TransferID: Job] = [:]
    private var sendings: [TransferID: Sending] = [:]
    /// Waits for the jobs of vanished orders, and then tries once to clean up after them; false if that failed.
    private var settling: Task<Bool, Never>?
    /// Repeats a failed cleanup.
    private var tidying: Task<Void, Never>?
    private var isStopped = false
    /// See ``SenderStatus/run``.
    private let run = UInt64.random(in: 1 ... .max)
    /// Keeps the senders' statuses up to date.
    private var watching: Task<Void, Never>?
    private let images: StandbyImages
    private var keepingImages: Task<Void, Never>?

    nonisolated var volumes: NodeVolumes { freezer.volumes }

    public init(node: NodeID, tasks: ContainerTasks, connections: NodeConnections) {
        paths = tasks.paths
        self.node = node
        freezer = tasks.freezer
        images = StandbyImages(tasks: tasks, connections: connections)
        self.connections = connections
    }

    /// Takes all of the node's orders. Until the first call, nothing is changed or deleted.
    public func follow(_ all: [TransferOrder]) {
        guard !isStopped else { return }
        orders = Dictionary(all.map { ($0.transfer.id, $0) }) { $1 }
        volumes.transfers.withLock { $0 = all.map { ($0.transfer, isSource: $0.transfer.source == node) } }
        for order in all {
            let (id, duty) = (order.transfer.id, Duty(order.transfer, on: node))
            sendings[id]?.change { $0.order = order }
            guard jobs[id]?.duty != duty else { continue }
            sendings[id] = duty == .send ? sending(order) : nil
            replaceJob(id, duty) { [sending = sendings[id]] in await self.perform(duty, order.transfer, sending) }
        }
        keepImages(for: all.filter { !$0.standIns.isEmpty })
        let ended = jobs.filter { orders[$0.key] == nil }
        for (id, job) in ended {
            job.task?.cancel()
            (jobs[id], sendings[id]) = (nil, nil)
        }
        tidying?.cancel()
        let settled = Task { [tidying] in
            await tidying?.value
            for job in ended.values { await job.task?.value }
            return (try? await tidy()) != nil
        }
        settling = settled
        tidying = Task { if await !settled.value { await retrying { try await self.tidy() } } }
        publishFaults()
        watchSenders()
    }

    private func watchSenders() {
        watching?.cancel()
        publishSenders()
        if sendings.isEmpty { return }
        watching = Task {
            while (try? await Clock.sleep(for: VolumeLimits.probeInterval)) != nil { publishSenders() }
        }
    }

    /// The sendings with complete copies last, so that their reports prevail while a standby copy changes nodes.
    private var rankedSendings: [Sending] {
        let all = sendings.sorted { $0.key < $1.key }.map { ($0.value, $0.value.read { $0.copy?.dataTime != nil }) }
        return (all.filter { !$0.1 } + all.filter { $0.1 }).map { $0.0 }
    }

    /// Reports one status for each volume. That of its standby copy takes precedence.
    private func publishSenders() {
        var statuses: [String: SenderStatus] = [:]
        var costs: [String: FreezeCost] = [:]
        for sending in rankedSendings {
            let (transfer, status) = (sending.order.transfer, sending.status(run: run))
            for name in transfer.volumes where statuses[name] == nil || transfer.phase == .standby {
                statuses[name] = status
                costs[name] = sending.read { $0.freezes.cost }
            }
        }
        let changed = volumes.catalog.list.filter { $0.sender != statuses[$0.name] || $0.freezeCost != costs[$0.name] }
        for volume in changed {
            volumes.catalog.change(volume.name) {
                ($0.sender, $0.freezeCost) = (statuses[volume.name], costs[volume.name])
            }
        }
        if !changed.isEmpty { volumes.onChange() }
    }

    private func keepImages(for orders: [TransferOrder]) {
        keepingImages?.cancel()
        keepingImages = Task { [keepingImages, images] in
            await keepingImages?.value
            await images.follow(orders)
        }
    }

    /// Ends all work, and returns when no file is written any more.
    public func stop() async {
        isStopped = true
        watching?.cancel()
        // The volumes outlive this run, which ends when the node changes its address or its cluster.
        sendings = [:]
        publishSenders()
        keepImages(for: [])
        let tasks = jobs.values.compactMap(\.task) + [tidying].compactMap { $0 }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    /// The standby copies of this node's volumes, and the moves that began as such.
    private var standbys: [Sending] {
        sendings.sorted { $0.key < $1.key }.map(\.value).filter { sending in
            sending.read { $0.order.transfer.phase == .standby || $0.copy?.dataTime != nil }
        }
    }

    public var hasStandbys: Bool { !standbys.isEmpty }

    /// Refreshes all standby copies for the last time in this run. No task may run or start any more.
    ///
    /// - Returns: a warning for each copy that lacks writes.
    public func flush() async -> [String] {
        let (start, all) = (Clock.now, standbys)
        // While a standby copy changes nodes, only the complete one can take over.
        let complete = all.filter { $0.read { $0.copy?.dataTime != nil } }
        let standbys = all.filter { sending in
            complete.contains { $0 === sending }
                || !complete.contains { $0.order.transfer.volumes == sending.order.transfer.volumes }
        }
        let unsealed = standbys.filter { sending in sending.read { $0.endingRun == 0 } }
        await volumes.seal(unsealed.flatMap(\.order.transfer.volumes), inRun: run)
        for sending in standbys { sending.change { ($0.flushRequest, $0.endingRun) = (Clock.now, run) } }
        func isAwaited(_ state: Sending.State) -> Bool {
            !state.isFlushed
                && Clock.now < start + (state.fault.isEmpty ? VolumeLimits.flushCeiling : VolumeLimits.flushTimeout)
        }
        while !isStopped, !Task.isCancelled, standbys.contains(where: { isAwaited($0.read { $0 }) }) {
            try? await Clock.sleep(for: VolumeLimits.handoverInterval)
        }
        return standbys.map { $0.read { $0 } }.filter { !$0.isFlushed }.map { state in
            let (names, peer) = (state.order.transfer.volumes, state.order.peerName)
            let lack = state.copy?.dataTime.map { "what was written after \($0.rfc3339)" } ?? "the last writes"
            let outlook =
                "The data stays on this node, and its tasks wait; \(Remedy.forceMove(names[0], peer)) "
                + "on a manager continues without these writes"
            return "the standby copy of \(names.joined(separator: ", ")) on node \(peer) lacks \(lack) "
                + "(\(state.fault.isEmpty ? "its refresh has not ended in time" : state.fault)). \(outlook)"
        }
    }

    /// Begins a new session for a volume that a restore has replaced, so that no takeover brings its former data back.
    func restartSending(of name: String) {
        for (id, former) in sendings where !isStopped && former.order.transfer.volumes.contains(name) {
            let fresh = sending(former.order)
            sendings[id] = fresh
            replaceJob(id, .send) { await self.perform(.send, fresh.order.transfer, fresh) }
        }
    }

    /// The progress of the move that the volume is part of.
    func progress(of name: String) -> (copied: UInt64, total: UInt64)? {
        let move = sendings.values.first {
            $0.order.transfer.phase.isMoving && $0.order.transfer.volumes.contains(name)
        }
        return move?.read { (min($0.copiedBytes, $0.totalBytes), $0.totalBytes) }
    }

    private func sending(_ order: TransferOrder) -> Sending {
        Sending(order, freezer: freezer) { [weak self] in Task { await self?.publishFaults() } }
    }

    /// Reports one fault for each volume. That of a move takes precedence, even if it is none, because the managers
    /// wait for it to clear.
    private func publishFaults() {
        var faults: [String: String] = [:]
        for (transfer, fault) in rankedSendings.reversed().map({ $0.read { ($0.order.transfer, $0.fault) } }) {
            for name in transfer.volumes where faults[name] == nil || transfer.phase.isMoving { faults[name] = fault }
        }
        for volume in volumes.catalog.list where volume.transferFault != faults[volume.name] ?? "" {
            volumes.catalog.change(volume.name) { $0.transferFault = faults[volume.name] ?? "" }
        }
        volumes.onChange()
    }

    // MARK: Jobs

    @discardableResult
    private func replaceJob(
        _ id: TransferID, _ duty: Duty, _ body: @escaping @Sendable () async -> Void
    ) -> Task<Void, Never> {
        let former = jobs[id]?.task
        former?.cancel()
        let task = Task {
            await former?.value
            await body()
        }
        jobs[id] = Job(duty: duty, task: task)
        return task
    }

    @concurrent private nonisolated func perform(_ duty: Duty, _ transfer: VolumeTransfer, _ sending: Sending?) async {
        if let sending { return await sending.run(connections) }
        let journal = CopyJournal(of: transfer.id, in: volumes)
        await retrying { [self] in
            switch duty {
            case .send, .keepLocked: break
            case .unlock: try await tidyLocks()
            case .giveUp:
                try await killPlainContainers(on: transfer.volumes.filter(volumes.isTakenOver))
                for name in transfer.volumes { try await volumes.giveUp(name, after: transfer) }
            case .receive, .holdCopy: try await journal.recover()
            case .promote:
                try await journal.recover()
                try await volumes.endCopies(of: transfer.id, named: transfer.volumes, .promote)
            case .retireCopy:
                // A round that cannot be completed, as on a full disk, leaves the copy between two moments.
                try? await journal.recover()
                let end: NodeVolumes.CopyEnd = journal.isApplying ? .delete : .retire
                try await volumes.endCopies(of: transfer.id, named: transfer.volumes, end)
                try journal.discard()
            }
        }
    }

    /// No lease covers plain containers, and after a takeover they would work on data that no task gets any more.
    private nonisolated func killPlainContainers(on names: [String]) async throws {
        for (user, container) in await freezer.runningContainers(of: names) where user.kind == .container {
            volumes.log.warning("container \(user.name) is killed: another node has taken its volume over")
            _ = try await container.kill()
        }
    }

    /// Tries until the work succeeds or is cancelled.
    private nonisolated func retrying(_ work: @Sendable () async throws -> Void) async {
        var backoff = Backoff(first: VolumeLimits.idleInterval, ceiling: VolumeLimits.sendCeiling)
        while !Task.isCancelled {
            do { return try await work() } catch {
                let pause = backoff.onFailure(now: Clock.now)
                // A task that is still stopping is the usual reason for the first failures.
                if pause == VolumeLimits.sendCeiling { volumes.log.warning("a transfer of volumes waits: \(error)") }
                try? await Clock.sleep(for: pause)
            }
        }
    }

    /// Unlocks the volumes that no order keeps locked.
    private func tidyLocks() async throws {
        for name in volumes.catalog.lockedNames {
            let isHeld = orders.values.map(\.transfer).contains {
                $0.source == node && ($0.phase == .switching || $0.phase.isHandedOver) && $0.volumes.contains(name)
            }
            if !isHeld { try await volumes.setLocked(false, name) }
        }
    }

    /// Ends the locks and copies that have no order.
    private func tidy() async throws {
        try await tidyLocks()
        var failure: (any Error)?
        for (id, names) in volumes.catalog.copies where orders[id] == nil {
            // A new transfer of the same volume uses the copy as its base.
            let wanted = orders.values.map(\.transfer).filter { $0.target == node && $0.phase.isSending }
                .flatMap(\.volumes)
            do {
                try await CopyJournal(of: id, in: volumes).recover()
                try await volumes.endCopies(of: id, named: names.filter { !wanted.contains($0) }, .abandon)
            } catch { failure = error }
        }
        if let failure { throw failure }
    }

    // MARK: Receiving

    /// Runs a session that a source has opened, in place of an earlier one. Only the source that the managers have
    /// named may write to this node.
    func receive(
        _ id: TransferID, from caller: NodeID, _ session: @escaping @Sendable (VolumeTransfer) async throws -> Void
    ) async throws {
        // The source may have got its order first.
        let end = Clock.now + VolumeLimits.orderTimeout
        while orders[id] == nil, Clock.now < end { try await Clock.sleep(for: VolumeLimits.handoverInterval) }
        // The copies of earlier transfers must be at rest before this one takes them.
        _ = await settling?.value
        // So must a volume that is becoming a copy, if it moves back at once.
        for former in orders.values.map(\.transfer) where former.source == node && former.keptAs != nil {
            if orders[id]?.transfer.volumes.contains(where: former.volumes.contains) == true {
                await jobs[former.id]?.task?.value
            }
        }
        for name in orders[id]?.transfer.volumes ?? [] {
            guard let other = volumes.catalog.copy(of: name)?.transfer, other != id, let job = jobs[other] else {
                continue
            }
            guard job.duty == .retireCopy || job.duty == .holdCopy else {
                throw Failure(.conflict, "it holds a copy of another node's volume \(name)")
            }
            await job.task?.value
        }
        guard !isStopped, jobs[id]?.duty == .receive, let transfer = orders[id]?.transfer, transfer.source == caller
        else { throw Failure(.permissionDenied, "it has no order to take these volumes") }
        let outcome = Mutex<(any Error)?>(nil)
        let task = replaceJob(id, .receive) {
            do { try await session(transfer) } catch { outcome.withLock { $0 = error } }
        }
        await withTaskCancellationHandler {
            await task.value
        } onCancel: {
            task.cancel()
        }
        if let error = outcome.withLock({ $0 }) { throw error as? Failure ?? Failure(.unavailable, "\(error)") }
    }
}

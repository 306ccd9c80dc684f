import ClusterState
import Consensus
import LinuxSystem
import ManagerCore
import Primitives
import Synchronization
import Telemetry

/// The thread that owns a manager's Raft member, its log and the writing side of its state.
///
/// It blocks on disk I/O, so it is a thread rather than a task. All other code talks to it through its queue.
final class RaftThread: Sendable {
    private let queue = InputQueue()
    private let isOver = Atomic(false)
    /// When the latest loop iteration began, in nanoseconds of ``Clock/now``.
    private let turn = Atomic<UInt64>(.max)
    let replica = Replica()
    let figures = ManagerFigures()

    /// Whether the thread has stopped writing for good.
    var hasEnded: Bool { isOver.load(ordering: .acquiring) }

    /// Whether the current iteration has taken so long, because the disk hangs, that the other managers may have
    /// elected a new leader. The local Raft status is then unreliable.
    func isStuck(at now: Instant) -> Bool {
        let turn = Instant(nanoseconds: turn.load(ordering: .relaxed))
        return now > turn && now - turn > MemberLimits.longestTurn && !hasEnded
    }

    /// Returns false if the queue is full or the thread has ended.
    @discardableResult
    func push(_ input: RaftInput) -> Bool { queue.push(input) }

    /// - Parameters:
    ///   - snapshotBytes: the size of the snapshot that the tables were loaded from.
    ///   - send: hands messages to the network; must not block.
    ///   - sendSnapshot: starts a transfer that ends in `snapshotSent`.
    ///   - schedule: called on the Raft thread with the scheduling policy for this process's threads; must not block.
    ///   - warn: receives messages for the operator about failures that will be retried.
    func start<Storage: RaftStorage & Sendable>(
        node: RaftNode, storage: Storage, tables: ClusterTables, snapshotBytes: Int = 0,
        send: @escaping @Sendable ([Message]) -> Void,
        sendSnapshot: @escaping @Sendable (SnapshotTransfer, any SnapshotSource) -> Void,
        schedule: @escaping @Sendable (SchedulingPolicy) -> Void = { _ in },
        warn: @escaping @Sendable (String) -> Void
    ) throws {
        replica.start(from: tables)
        replica.update(
            Replica.View(
                roster: tables.roster, index: tables.index, format: tables.format, membership: node.membership))
        do {
            try SystemThread.start(name: "raft") { [self] in
                var loop = RaftLoop(
                    node: node, storage: storage, replica: replica, figures: figures, snapshotBytes: snapshotBytes,
                    send: send, sendSnapshot: sendSnapshot, schedule: schedule, warn: warn)
                loop.run(queue) { turn.store($0.nanoseconds, ordering: .relaxed) }
                isOver.store(true, ordering: .releasing)
            }
        } catch { throw Failure(.resourceExhausted, "no thread for Raft: \(error)") }
    }
}

/// The shell of ``RaftMember``. Each iteration takes the queued inputs, steps the member, and performs its directives
/// in order.
struct RaftLoop<Storage: RaftStorage> {
    // Members that are not `private` are also used by RaftLoop+Snapshots.swift.
    var member: RaftMember
    var storage: Storage
    let replica: Replica
    let figures: ManagerFigures
    private let send: @Sendable ([Message]) -> Void
    private let sendSnapshot: @Sendable (SnapshotTransfer, any SnapshotSource) -> Void
    private let schedule: @Sendable (SchedulingPolicy) -> Void
    let warn: @Sendable (String) -> Void

    /// Inputs taken from the queue and not processed yet.
    private var waiting: ArraySlice<RaftInput> = []
    /// The job that writes a local snapshot.
    var snapshotJob: SnapshotJob?
    /// The job that writes a received snapshot.
    var receivedJob: SnapshotJob?
    private var published = KnownPeers()
    private var crowd = SchedulingLoad()
    private var nextTick = Clock.now
    private var lastWrite = Clock.now
    /// The end of the batching delay for the next proposals.
    private var nextProposals = Clock.now

    init(
        node: RaftNode, storage: Storage, replica: Replica, figures: ManagerFigures, snapshotBytes: Int,
        send: @escaping @Sendable ([Message]) -> Void,
        sendSnapshot: @escaping @Sendable (SnapshotTransfer, any SnapshotSource) -> Void,
        schedule: @escaping @Sendable (SchedulingPolicy) -> Void,
        warn: @escaping @Sendable (String) -> Void
    ) {
        member = RaftMember(
            node, snapshotIndex: replica.view.index, snapshotBytes: snapshotBytes,
            firstRead: .random(in: .min ... .max))
        self.storage = storage
        self.replica = replica
        self.figures = figures
        self.send = send
        self.sendSnapshot = sendSnapshot
        self.schedule = schedule
        self.warn = warn
    }

    private func isIdleAndAlone(at now: Instant) -> Bool {
        now > lastWrite + LeaderLimits.idleDelay && snapshotJob == nil && receivedJob == nil && crowd.policy == .normal
            && member.node.status.role == .leader && member.node.membership.members.count == 1
    }

    /// - Parameter onTurn: called with the start of each iteration, and with the end of an idle wait before it begins.
    mutating func run(_ queue: InputQueue, onTurn: (Instant) -> Void) {
        do {
            while true {
                let begun = Clock.now
                onTurn(begun)
                if waiting.contains(where: { if case .stop = $0 { true } else { false } }) { break }
                let company = company(of: waiting)
                while let input = waiting.popFirst() { try take(input) }
                if Clock.now >= nextTick {
                    member.tick(at: Clock.now)
                    try finishSnapshot()
                    try finishReceived()
                    if member.peers != published { publish() }
                    if let policy = crowd.look() { schedule(policy) }
                    nextTick = Clock.now + MemberLimits.tick
                }
                let isBehind = try performSome()
                if let company { nextProposals = begun + company }
                var end = isBehind ? begun : nextTick
                if !isBehind, isIdleAndAlone(at: begun) {
                    end = begun + MemberLimits.idleTick
                    onTurn(end)
                }
                waiting = queue.take(until: end, proposalsFrom: nextProposals, orWith: crowd.company)[...]
            }
            end(Failure(.unavailable, "this manager is shutting down"), queue)
        } catch let failure as Failure {
            end(failure, queue)
        } catch let violation as ProtocolViolation {
            end(Failure(violation), queue)
        } catch {
            end(Failure(.internal, "Raft stopped on this manager", cause: error), queue)
        }
    }

    /// The batching delay for the proposals that follow these inputs; it ends early once ``SchedulingLoad/company``
    /// proposals are queued. One append and send costs as much as ten proposals, here and on every follower. Messages
    /// that commit the current batch are not delayed, nor is a single writer.
    ///
    /// - Returns: nil if there are no proposals among the inputs.
    private func company(of inputs: ArraySlice<RaftInput>) -> Duration? {
        let count = inputs.count { if case .propose = $0 { true } else { false } }
        return count == 0 ? nil : min(ManagerLimits.batchDelayPerProposal * count, ManagerLimits.maximumBatchDelay)
    }

    // MARK: Inputs

    private mutating func take(_ input: RaftInput) throws {
        switch input {
        case .message(let message): try member.step(message)
        case .propose(let proposal, let completion): member.propose(proposal, completion)
        case .changeMembership(let changes, let base, let completion): member.change(changes, from: base, completion)
        case .read(let completion): member.read(at: Clock.now, completion)
        case .snapshot(let tables, let message, let completion): try receive(tables, message, completion)
        case .watch(let observer, let completion):
            // No directive is in progress here, so everything applied has been published.
            completion(.success(Replica.Watch(tables: replica.tables, number: replica.observe(observer))))
        case .holdings(let completion):
            completion(.success(RaftHoldings(tables: replica.tables, entries: member.node.unappliedEntries)))
        case .snapshotSent(let peer, let succeeded): member.onSnapshotSent(to: peer, succeeded: succeeded)
        case .unreachable(let peer):
            member.onUnreachable(peer)
            member.onDisconnected(from: peer)
        case .transferLeadership(let peer): member.transferLeadership(to: peer)
        case .stop: break
        }
    }

    // MARK: Directives

    /// Performs directives until there are no more.
    mutating func performAll() throws {
        while case let directives = member.ready(), !directives.isEmpty {
            for directive in directives { try perform(directive) }
        }
    }

    /// Performs directives until there are no more, or until an apply backlog remains. Messages are handled between
    /// batches, so that peers do not consider this member dead.
    ///
    /// - Returns: whether there may be more to do.
    private mutating func performSome() throws -> Bool {
        while case let directives = member.ready(), !directives.isEmpty {
            for directive in directives { try perform(directive) }
            if member.node.appliedIndex < member.node.commitIndex { return true }
        }
        return false
    }

    private mutating func perform(_ directive: Directive) throws {
        switch directive {
        case .status(let status):
            member.onStatus(status)
            publish()
        case .send(let messages): send(messages)
        case .persist(let request):
            try member.adoptReceived(for: request, in: &storage)
            if !request.entries.isEmpty {
                crowd.onBatch(underWay: max(request.entries.count, member.proposalsUnderWay))
            }
            let begun = Clock.now
            try storage.persist([request])
            lastWrite = Clock.now
            figures.syncs.note(Clock.now - begun)
            member.onPersisted(request.number)
        case .sendSnapshot(let transfer):
            do {
                guard let source = try storage.readSnapshot() else { throw Failure(.notFound, "there is none") }
                sendSnapshot(transfer, source)
            } catch {
                // An unreadable snapshot is not fatal, since the log can still be written.
                warn("the snapshot for raft id \(transfer.message.to) cannot be read: \(error)")
                member.onSnapshotSent(to: transfer.message.to, succeeded: false)
            }
        case .installSnapshot(let metadata): try install(metadata)
        case .apply(let entries): try apply(entries)
        case .serveReads(let states): member.serve(states)
        }
    }

    private mutating func apply(_ entries: [LogEntry]) throws {
        var committed = try member.commit(entries)
        while !committed.areApplied {
            // The lock is released between slices to let readers in.
            replica.change { committed.apply(changes: ManagerLimits.changesAppliedAtOnce, to: &$0) }
        }
        replica.changeOutcomes { committed.note(in: &$0) }
        member.onApplied(committed)
        publish(committed.changes)
        let now = Clock.now
        member.answer(committed) { [figures] in figures.transactions.note(now - $0) }
        snapshotIfDue()
    }

    mutating func publish(_ changes: [StateChange] = []) {
        published = member.peers
        figures.commitIndex.set(member.node.commitIndex)
        let (roster, index, format) = replica.look { ($0.roster, $0.index, $0.format) }
        replica.update(
            Replica.View(
                roster: roster, index: index, format: format, status: member.node.status,
                membership: member.node.membership, peers: published, leadsUpToDate: member.node.leadsUpToDate),
            changes)
    }

    /// Fails all waiting callers before doing anything that may block on the disk, and rejects later inputs.
    private mutating func end(_ failure: Failure, _ queue: InputQueue) {
        let view = replica.view
        replica.update(
            Replica.View(
                roster: view.roster, index: view.index, format: view.format,
                status: RaftStatus(role: .follower, term: view.status.term, leader: nil),
                membership: view.membership, peers: view.peers, failure: failure))
        // Restore the policy: the threads are shared with the rest of the daemon, which keeps running.
        if crowd.policy != .normal { schedule(.normal) }
        let told = Failure.stopped(failure)
        member.failPending(told, others: told)
        for input in waiting + queue.close() { input.fail(told) }
        waiting = []
        snapshotJob?.end()
        receivedJob?.end()
        member.failReceived(told)
        storage.close()
    }
}

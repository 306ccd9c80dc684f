import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import DurableLog
import ManagerCore
import Orchestration
import Primitives

/// The process died between two directives.
struct CrashedAtDirective: Error {}

/// The shell of ``RaftMember`` in a simulation, as `RaftLoop` is on real machines.
///
/// A turn runs at one virtual instant. The time it spends on fsyncs delays its outputs and the next turn.
final class ManagerProcess {
    private static let tickMicroseconds = Int(MemberLimits.tick.wholeMilliseconds) * 1000
    private static let electionTicks = 10
    /// Small, so that snapshots have several chunks.
    private static let snapshotChunkBytes = 512

    unowned let world: Simulation
    unowned let manager: SimulatedManager
    var member: RaftMember
    var storage: SegmentedStorage<SimulatedDisk>
    var tables: ClusterTables
    var outcomes: RecentOutcomes
    private(set) var isOver = false
    /// Set while this manager leads.
    var duties: SimulatedLeader?
    var roles: RoleKeeper?

    private let startedAt: Microseconds
    private var inbox: [ManagerInput] = []
    private var turnBegan: Microseconds = 0
    private var busyUntil: Microseconds = 0
    private var nextTick: Microseconds = 0
    private var planned: Microseconds?
    var pausedUntil: Microseconds = 0
    /// Nothing reaches the machine until this time.
    var suspendedUntil: Microseconds = 0
    /// Directives left until the process crashes; nil for never.
    var directivesLeft: Int?
    /// Whether that crash was scheduled for its first moments as leader.
    var isDoomedAsLeader = false

    /// Reads whose index is not applied yet.
    var waitingReads: [(index: LogIndex, completion: (Result<ClusterTables, Failure>) -> Void)] = []
    /// The background writes of a local snapshot and of a received one.
    var asideWriting: AsideWriting?
    var receivedWriting: AsideWriting?
    var pendingWrites: [PersistRequest] = []
    var isWriting = false

    var id: RaftID { manager.id }
    var node: RaftNode { member.node }

    /// - Throws: ``Failure`` if the log is rejected or the disk fails, ``Violation`` if the restored state is wrong.
    init(_ manager: SimulatedManager, in world: Simulation) throws {
        self.manager = manager
        self.world = world
        manager.disk.spent = 0
        let opened = try SegmentedStorage.open(
            manager.disk, founders: manager.founders, sealing: manager.sealing(),
            sizes: LogSizes(segmentBytes: world.options.segmentBytes, snapshotChunkBytes: Self.snapshotChunkBytes))
        storage = opened.storage
        var loader = Snapshot.Loader()
        if var snapshot = opened.snapshot { while let piece = try snapshot.next() { try loader.append(piece) } }
        tables = opened.snapshot == nil ? ClusterTables() : try loader.finish()
        let node: RaftNode
        do {
            node = try RaftNode(
                id: manager.id, restored: opened.restored,
                configuration: RaftConfiguration(
                    electionTicks: Self.electionTicks, heartbeatTicks: 2, usesLeases: world.options.usesLeases,
                    maximumAppendBytes: world.options.appendBytes),
                random: SeededRandom(seed: world.chance.seed()))
        } catch {
            throw Failure(.dataLoss, "\(error)")
        }
        outcomes = RecentOutcomes(after: tables.index)
        startedAt = world.now
        // Trigger snapshots by entry count alone, since simulated entries are small.
        member = RaftMember(
            node, snapshotIndex: tables.index, snapshotBytes: loader.bytes, firstRead: world.chance.seed(),
            pace: SnapshotPace(
                entries: world.options.entriesBetweenSnapshots, growth: 0,
                entriesKept: world.options.entriesKeptBehindSnapshot))
        busyUntil = world.now + manager.disk.spent
        nextTick = busyUntil + tickInterval
        if tables.index > 0 {
            world.coverage.note(.stateComparedAfterSnapshot)
            try world.checker.compare(tables, of: id, world.coverage)
        }
        plan()
    }

    func end() {
        isOver = true
        if let asideWriting, asideWriting.outcome == nil { world.coverage.note(.asideSnapshotInterrupted) }
        asideWriting = nil
        if let receivedWriting, receivedWriting.outcome == nil { world.coverage.note(.receivedSnapshotInterrupted) }
        receivedWriting = nil
        endLeading()
        // These failures reach no caller, since the process is gone.
        let silence = Failure(.unknown, "the manager is gone")
        member.failPending(silence, others: silence)
        member.failReceived(silence)
        waitingReads = []
        inbox = []
    }

    func endLeading() {
        duties?.end()
        duties = nil
        roles?.end()
        roles = nil
    }

    private var tickInterval: Microseconds { Self.tickMicroseconds * 1000 / manager.clockPerMille }

    /// The time spent in the current turn so far.
    var elapsed: Microseconds { manager.disk.spent }

    var clock: ClockReading { manager.clock(at: world.now + elapsed) }

    // MARK: Turns

    func push(_ input: ManagerInput) {
        if isOver { return }
        inbox.append(input)
        plan()
    }

    func propose(_ transaction: Transaction, _ completion: @escaping (Result<LogIndex, Failure>) -> Void = { _ in }) {
        push(.propose(transaction, completion))
    }

    /// Wraps a completion that the member calls during a turn, so that it runs after the turn, unless the process is
    /// gone.
    func answering<Value>(_ body: @escaping (Result<Value, Failure>) -> Void) -> RaftCompletion<Value> {
        // Safe, since a simulation runs on one thread.
        nonisolated(unsafe) let (process, body) = (self, body)
        return { result in
            if !process.isOver { process.world.scheduler.after(process.elapsed) { body(result) } }
        }
    }

    private func plan() {
        var time = max(busyUntil, pausedUntil, world.now)
        if inbox.isEmpty { time = max(time, nextTick) }
        if let planned, planned <= time { return }
        planned = time
        world.scheduler.after(time - world.now) { [self] in
            guard planned == time, !isOver else { return }
            planned = nil
            if pausedUntil > world.now { return plan() }
            try turn()
            if !isOver { plan() }
        }
    }

    /// Whether the current turn has taken so long that another manager may lead by now.
    var isStuck: Bool {
        world.now < busyUntil && world.now - turnBegan > Int(MemberLimits.longestTurn.wholeMilliseconds) * 1000
            && node.membership.voters.count > 1
    }

    private func turn() throws {
        turnBegan = world.now
        manager.disk.spent = 0
        do {
            try work()
        } catch is CrashedAtDirective {
            world.coverage.note(isDoomedAsLeader ? .newLeaderDoomed : .crashAtDirective)
            return world.crash(manager, losesPower: world.chance.percent(50))
        } catch let failure as Failure {
            return try world.ended(manager, failure)
        } catch let error as ProtocolViolation {
            throw Violation.safety("manager \(id) was sent what no correct member sends: \(error)")
        }
        // The member ignores a failed removal, but a power loss must still end the process.
        if manager.disk.trouble == .powerLost { return try world.ended(manager, Failure(.unavailable, "power lost")) }
        busyUntil = world.now + elapsed
    }

    private func work() throws {
        let inputs = inbox
        inbox = []
        for input in inputs { try take(input) }
        if world.now >= nextTick {
            let clock = manager.clock(at: world.now)
            member.tick(at: clock.monotonic, clock: clock)
            try finishSnapshot()
            try finishReceived()
            nextTick = world.now + tickInterval
        }
        try performAll()
        try world.checker.observeLeader(node, world.coverage)
    }

    private func take(_ input: ManagerInput) throws {
        switch input {
        case .message(let message):
            noteVoteAfterRestart(message)
            try member.step(message)
        case .propose(let transaction, let completion):
            let data = transaction.encoded(for: tables.format)
            member.propose(
                Proposal(transaction: transaction, data: data, begun: clock.monotonic), answering(completion))
        case .changeMembership(let changes, let base, let completion):
            member.change(changes, from: base, answering { _ in completion?() })
        case .read(let completion):
            let isLeased = member.read(at: clock.monotonic, clock: clock, answering { [self] in read($0, completion) })
            if isLeased { world.coverage.note(.readByLease) }
        case .snapshot(let state, let message, let completion): try receive(state, message, completion)
        case .snapshotSent(let peer, let succeeded): member.onSnapshotSent(to: peer, succeeded: succeeded)
        case .unreachable(let peer): member.onUnreachable(peer)
        case .transferLeadership(let peer): member.transferLeadership(to: peer)
        case .persisted(let number): member.onPersisted(number)
        case .perform(let directive): try performNow(directive)
        }
    }

    /// Counts vote requests right after a restart, when the member has forgotten its lease promise and must not answer.
    private func noteVoteAfterRestart(_ message: Message) {
        guard case .requestVote(let request) = message.payload, !request.isTransfer, world.options.usesLeases,
            node.leader == nil, world.now < startedAt + Self.electionTicks * Self.tickMicroseconds
        else { return }
        world.coverage.note(.voteAskedAfterRestart)
    }

    func rolePlan(_ active: KeyPath<KnownPeers, Set<RaftID>> = \.active) -> RolePlan {
        let peers = member.peers
        return RolePlan(
            roster: tables.roster, membership: node.membership, own: id, active: peers[keyPath: active],
            ready: peers.ready)
    }
}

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
    private var storage: SegmentedStorage<SimulatedDisk>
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
    /// Whether the crash in `directivesLeft` was scheduled because this manager had just become leader.
    var isDoomedAsLeader = false

    /// Reads whose index is not applied yet.
    private var waitingReads: [(index: LogIndex, completion: (Result<ClusterTables, Failure>) -> Void)] = []
    /// The background writes of a local snapshot and of a received one.
    private var asideWriting: AsideWriting?
    private var receivedWriting: AsideWriting?
    private var pendingWrites: [PersistRequest] = []
    private var isWriting = false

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
        tables = opened.snapshot == nil ? ClusterTables(format: world.options.firstFormat) : try loader.finish()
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

    private func endLeading() {
        duties?.end()
        duties = nil
        roles?.end()
        roles = nil
    }

    private var tickInterval: Microseconds { Self.tickMicroseconds * 1000 / manager.clockPerMille }

    /// The time spent in the current turn so far.
    private var elapsed: Microseconds { manager.disk.spent }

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
            try world.checkFormat(of: data, transaction, in: tables)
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

extension ManagerProcess {
    /// Performs directives until there are no more.
    private func performAll() throws {
        while case let directives = member.ready(), !directives.isEmpty {
            for directive in directives {
                if let left = directivesLeft {
                    if left == 0 { throw CrashedAtDirective() }
                    directivesLeft = left - 1
                }
                world.coverage.note(directive.kind)
                try perform(directive)
            }
        }
    }

    private func perform(_ directive: Directive) throws {
        switch directive {
        case .apply, .installSnapshot:
            guard world.options.isApplicationAsynchronous else { break }
            return world.scheduler.after(elapsed + world.chance.pick(0...20_000)) { [self] in push(.perform(directive))
            }
        default: break
        }
        try performNow(directive)
    }

    private func performNow(_ directive: Directive) throws {
        switch directive {
        case .status(let status):
            world.trace("manager \(id) is \(status.role) in term \(status.term)")
            if status.role == .leader {
                try world.checker.observeLeader(node, world.coverage)
                world.noteTransfer(to: id)
                world.hurryClients(to: id)
                world.troubleNewLeader(self)
            }
            member.onStatus(status)
            follow(status)
        case .send(let messages): for message in messages { world.send(message, after: elapsed) }
        case .persist(let request): try persist(request)
        case .sendSnapshot(let transfer): try sendSnapshot(transfer)
        case .installSnapshot(let metadata): try install(metadata)
        case .apply(let entries): try apply(entries)
        case .serveReads(let states): member.serve(states)
        }
    }

    /// Restarts the leader's duties for each new term.
    private func follow(_ status: RaftStatus) {
        if status.role != .leader || ledTerm != status.term { endLeading() }
        if status.role == .leader, world.options.workers > 0 || world.options.keepsRoles { prepare(for: status.term) }
    }

    /// Applies everything from earlier terms before making any decision.
    private func prepare(for term: Term) {
        push(
            .read { [self] outcome in
                guard !isOver, node.role == .leader, node.term == term, ledTerm == nil else { return }
                if case .success = outcome { return lead(term) }
                world.scheduler.after(50_000) { [self] in prepare(for: term) }
            })
    }

    private var ledTerm: Term? { duties?.term ?? roles?.term }

    private func lead(_ term: Term) {
        if world.options.workers > 0 {
            let duties = SimulatedLeader(self, term: term, in: world)
            self.duties = duties
            duties.start()
        }
        guard world.options.keepsRoles else { return }
        let roles = RoleKeeper(self, term: term, in: world)
        self.roles = roles
        roles.start()
    }

    // MARK: Storage

    private func persist(_ request: PersistRequest) throws {
        if request.truncatesFrom != nil { world.coverage.note(DirectiveKind.persistTruncating) }
        if request.snapshot != nil { world.coverage.note(DirectiveKind.persistSnapshot) }
        try world.checker.persists(request.entries, by: id, world.coverage)
        guard world.options.isStorageAsynchronous else {
            try write(request)
            return member.onPersisted(request.number)
        }
        pendingWrites.append(request)
        writeLater()
    }

    private func write(_ request: PersistRequest) throws {
        try member.adoptReceived(for: request, in: &storage)
        try storage.persist([request])
    }

    /// Writes all pending requests with a single completion.
    private func writeLater() {
        guard !isWriting, !pendingWrites.isEmpty else { return }
        isWriting = true
        world.scheduler.after(elapsed + world.chance.pick(0...2 * manager.disk.syncMicroseconds)) { [self] in
            guard !isOver else { return }
            isWriting = false
            let requests = pendingWrites
            pendingWrites = []
            do {
                for request in requests { try write(request) }
            } catch let failure as Failure {
                return try world.ended(manager, failure)
            }
            if let last = requests.last { push(.persisted(last.number)) }
            writeLater()
        }
    }

    /// Cuts the power in the middle of the asynchronous writes.
    func breakWrites() {
        guard isWriting else { return }
        manager.disk.operationsLeft = world.chance.pick(0...6)
        for request in pendingWrites {
            do { try write(request) } catch { return }
        }
    }

    // MARK: The state machine

    private func apply(_ entries: [LogEntry]) throws {
        guard let last = entries.last else { return }
        let isLastNews = last.index > world.checker.lastApplied
        var committed = try member.commit(entries)
        for entry in entries {
            let isNews = try world.checker.applied(entry, by: id, world.coverage)
            let known = committed.changes.count
            committed.apply(changes: 1, to: &tables)
            if isNews {
                let changes = Array(committed.changes[known...])
                world.withdrawalChecker.note(changes, at: world.now)
                world.sickness.note(changes)
                world.replicas.note(changes, tables)
                try world.clusterChecker.check(changes, tables, world.coverage)
                try world.checkAddresses(changes, tables)
                try world.checkData(changes, tables)
                try world.checkDeployments(changes, tables)
            }
            if case .membership(let membership) = entry.kind {
                try world.membershipApplied(membership, at: entry.index)
            }
            if entry.index % world.options.entriesBetweenComparisons == 0 {
                try world.checker.compare(tables, of: id, world.coverage)
            }
        }
        committed.note(in: &outcomes)
        // Checking the last entry suffices: a member that lacks an earlier one lacks that too.
        if isLastNews {
            let nodes = world.managers.compactMap(\.process?.node)
            try world.checker.requireNoRival(without: last, among: nodes, world.coverage)
        }
        member.onApplied(committed)
        duties?.push(committed.changes)
        member.answer(committed)
        serveReads()
        try snapshotIfDue()
    }

    /// Continues a read once its read index is known.
    func read(_ index: Result<LogIndex, Failure>, _ completion: @escaping (Result<ClusterTables, Failure>) -> Void) {
        if isOver { return }
        switch index {
        case .failure(let failure): completion(.failure(failure))
        case .success(let index):
            world.coverage.note(node.role == .leader ? .readByLeader : .readByFollower)
            waitingReads.append((index, completion))
            serveReads()
        }
    }

    /// Serves the reads whose index is applied.
    func serveReads() {
        guard !waitingReads.isEmpty else { return }
        let ready = waitingReads.filter { $0.index <= tables.index }
        waitingReads.removeAll { $0.index <= tables.index }
        let state = tables
        world.scheduler.after(elapsed) { for read in ready { read.completion(.success(state)) } }
    }
}

extension Directive {
    var kind: DirectiveKind {
        switch self {
        case .status: .status
        case .send: .send
        case .persist: .persist
        case .sendSnapshot: .sendSnapshot
        case .installSnapshot: .installSnapshot
        case .apply: .apply
        case .serveReads: .serveReads
        }
    }
}

extension ManagerProcess {
    private func writeAside(_ tables: ClusterTables, _ metadata: SnapshotMetadata) throws -> AsideWriting {
        var aside = storage.asideSnapshot(metadata)
        let pieces = Snapshot.pieces(tables, metadata)
        var bytes = 0
        let operations = try manager.disk.postpone { () throws(Failure) in bytes = try aside.write(pieces) }
        let writing = AsideWriting(metadata, operations, bytes: bytes, by: self)
        writing.goOn(after: elapsed)
        return writing
    }

    private func warn(_ text: String) { world.trace("manager \(id): \(text)") }

    // MARK: Local snapshots

    private func snapshotIfDue() throws {
        guard let metadata = member.dueSnapshot(at: clock.monotonic) else { return }
        world.coverage.note(.snapshotTaken)
        try world.checker.compare(tables, of: id, world.coverage)
        asideWriting = try writeAside(tables, metadata)
    }

    /// Called on each tick; finishes the local snapshot once its write has ended.
    private func finishSnapshot() throws {
        guard let writing = asideWriting, let outcome = writing.outcome else { return }
        asideWriting = nil
        let before = (snapshot: member.snapshotIndex, log: node.firstIndex)
        try member.onSnapshotEnd(outcome, at: clock.monotonic, in: &storage, warn: warn)
        let metadata = writing.metadata
        if case .failure = outcome { return world.coverage.note(.asideSnapshotFailed) }
        guard member.snapshotIndex == metadata.index, before.snapshot != metadata.index else {
            return world.coverage.note(.asideSnapshotDiscarded)
        }
        if node.appliedIndex > metadata.index { world.coverage.note(.snapshotAdoptedBehindLaterEntries) }
        if node.firstIndex > before.log { world.coverage.note(.logCompacted) }
        try world.checker.requireNoGap(behind: metadata, in: node)
    }

    func sendSnapshot(_ transfer: SnapshotTransfer) throws {
        guard var reader = try storage.snapshotReader() else {
            return member.onSnapshotSent(to: transfer.message.to, succeeded: false)
        }
        guard reader.index == transfer.metadata.index, reader.term == transfer.metadata.term else {
            throw Violation.safety(
                "manager \(id) is to send its snapshot at \(transfer.metadata.index) and has the one at \(reader.index)"
            )
        }
        world.send(transfer, try reader.readAll(), after: elapsed, from: self)
    }

    // MARK: Received snapshots

    private func receive(
        _ state: ClusterTables, _ message: Message, _ completion: @escaping (Result<Void, Failure>) -> Void
    ) throws {
        if member.isReceiving { world.coverage.note(.receivedSnapshotRefused) }
        let metadata = try member.receive(state, message, answering(completion))
        if let metadata { receivedWriting = try writeAside(state, metadata) }
    }

    /// Called on each tick; finishes the received snapshot once its write has ended.
    private func finishReceived() throws {
        if let writing = receivedWriting, let outcome = writing.outcome {
            receivedWriting = nil
            if case .failure = outcome { world.coverage.note(.receivedSnapshotFailed) }
            try member.onReceived(outcome)
            try performAll()
            if case .success = outcome, !member.wantsReceived { world.coverage.note(.receivedSnapshotDiscarded) }
        }
        // Called on every tick, because an asynchronous state machine may install the snapshot later.
        try member.endReceived(in: &storage, warn: warn)
    }

    private func install(_ metadata: SnapshotMetadata) throws {
        world.trace("manager \(id) installs the snapshot at \(metadata.index)")
        tables = try member.tables(of: metadata)
        outcomes = RecentOutcomes(after: metadata.index)
        world.coverage.note(.stateComparedAfterSnapshot)
        try world.checker.compare(tables, of: id, world.coverage)
        member.onInstalled(metadata)
        serveReads()
    }
}

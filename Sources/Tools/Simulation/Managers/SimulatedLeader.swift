import AgentCore
import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import ManagerCore
import NodeExchange
import Orchestration
import Primitives

/// The shell of ``LeaderDuties`` in a simulation, as `Leader` is on real machines.
final class SimulatedLeader {
    /// Every node's underlay MTU, in bytes.
    private static let underlay: UInt32 = 1_500

    private unowned let world: Simulation
    private let process: ManagerProcess
    let term: Term
    private var duties = LeaderDuties(hostRoutes: [], mtu: 1398)
    private var backlog = ChangeBacklog()
    private var isKnocked = false
    private var isWorking = false
    /// The raft index at which the loops' caches were last compared with the state.
    private var checkedIndex: UInt64 = 0
    private var sessions: [SessionID: AgentSession] = [:]

    init(_ process: ManagerProcess, term: Term, in world: Simulation) {
        self.process = process
        self.term = term
        self.world = world
    }

    var manager: RaftID { process.id }
    var isOver: Bool { duties.hasEnded }
    private var tables: ClusterTables { process.tables }
    private var now: Instant { Instant(nanoseconds: UInt64(1_000_000_000_000 + world.now * 1000)) }
    private var wallClock: Timestamp { world.wallClock(of: process.id) }

    func start() {
        perform(duties.begin(tables, now: now))
        knock()
        tickLater()
    }

    func end() { perform(duties.end()) }

    /// Queues locally applied changes for the loops.
    func push(_ changes: [StateChange]) {
        let changes = ChangeBacklog.relevant(changes)
        if changes.isEmpty { return }
        backlog.add(changes)
        knock()
    }

    func leases(_ request: LeaseRequest, from node: NodeID) -> [LeaseOrder] {
        duties.onLeaseRequest(request, from: node, tables, now: now)
    }

    // MARK: Control loops

    private func tickLater() {
        later(LeaderLimits.tick) { [self] in
            if process.isStuck { perform(duties.onStuck(tables, now: now)) }
            if process.pausedUntil <= world.now { knock() }
            tickLater()
        }
    }

    private func knock() {
        if isOver || isKnocked || isWorking {
            isKnocked = !isOver
            return
        }
        isKnocked = true
        world.scheduler.after(world.chance.pick(50...1_000)) { [self] in
            if isOver { return }
            isKnocked = false
            isWorking = true
            perform(duties.beginPass(backlog.take(), tables, now: now, wallClock: wallClock))
            goOn()
        }
    }

    private func goOn() {
        world.members.noteDrains(in: tables, at: wallClock)
        while let work = duties.work(tables, now: now, wallClock: wallClock, random: &world.chance.random) {
            world.coverage.note(.loopWrote)
            propose(work)
        }
        guard !duties.isWaiting, isWorking else { return }
        isWorking = false
        for (id, inquiry) in duties.takePathInquiries() { sessions[id]?.deliver { $0.answer(inquiry) } }
        if checkedIndex != tables.index {
            checkedIndex = tables.index
            invariant(duties.contradiction(to: tables) == nil, duties.contradiction(to: tables) ?? "")
        }
        if isKnocked {
            isKnocked = false
            knock()
        }
    }

    private func propose(_ work: LoopSchedule.Work) {
        var open = work.transactions.count
        var refused = 0
        world.trace("the loop \(work.kind) writes at \(tables.index)")
        do throws(Violation) {
            try world.checkDecisions(work.transactions.flatMap(\.changes), in: tables)
            if work.kind == .volumes { try world.checkSwitches(work.transactions.flatMap(\.changes), in: tables) }
            try world.members.check(
                work.transactions.flatMap(\.changes), of: work.kind, in: tables, at: wallClock, world.coverage)
        } catch { world.fail(error) }
        for transaction in work.transactions {
            world.noteProposal(transaction.changes, in: tables)
            process.propose(transaction) { [self] outcome in
                open -= 1
                if case .failure = outcome { refused += 1 }
                guard open == 0, !isOver else { return }
                if refused > 0 { world.coverage.note(.loopWasRefused) }
                duties.onOutcomes(of: work, refused: refused, at: now)
                perform(duties.onChanges(backlog.take(), tables))
                goOn()
            }
        }
    }

    // MARK: Sessions

    func register(_ session: AgentSession, _ description: NodeDescription, held: [ViewDigest]) {
        let id = duties.newSession()
        session.id = id
        if tables.roster.isRevoked(session.node) { world.coverage.note(.removedNodeTurnedAway) }
        sessions[id] = session
        duties.take(underlay: Self.underlay, of: session.node, tables)
        perform(
            duties.onRegister(
                id, node: session.node, marks: SessionMarks(), held: held, description: description,
                address: "192.0.2.1", tables, now: now, wallClock: wallClock))
    }

    func heartbeat(_ id: SessionID) {
        if !isOver { duties.onHeartbeat(id, [], now: now) }
    }

    func volumes(_ id: SessionID, _ volumes: [NodeVolume], removed: [VolumeIdentity]) {
        if !isOver { perform(duties.onVolumes(id, volumes, removed: removed, tables)) }
    }

    func conditions(_ id: SessionID, _ conditions: [NodeCondition]) {
        if !isOver { perform(duties.onConditions(id, conditions, tables, wallClock: wallClock)) }
    }

    func paths(_ id: SessionID, _ answer: PathInquiry) {
        duties.onPaths(id, answer)
        knock()
    }

    /// Returns whether the node may go.
    func handOver(_ id: SessionID) -> Bool {
        if isOver { return false }
        let (directives, awaited) = duties.onHandover(id, tables, wallClock: wallClock)
        perform(directives)
        return awaited.isEmpty
    }

    func shutdown(_ id: SessionID) {
        if !isOver { perform(duties.onShutdown(id, tables, wallClock: wallClock)) }
    }

    func leave(_ node: NodeID) {
        if !isOver { perform(duties.onLeave(node, tables, wallClock: wallClock)) }
    }

    func answer(_ id: SessionID, _ answer: AssignmentsAnswer) {
        if !isOver { perform(duties.onAnswer(id, answer)) }
    }

    func statuses(_ id: SessionID, _ statuses: [(task: TaskID, status: TaskStatus)]) {
        if !isOver { perform(duties.onStatuses(id, statuses, tables, wallClock: wallClock)) }
    }

    func disconnect(_ id: SessionID) {
        if isOver { return }
        duties.onDisconnect(id)
        sessions[id] = nil
    }

    // MARK: Directives

    private func perform(_ directives: [LeaderDuties.Directive]) {
        for directive in directives {
            switch directive {
            case .send(let id, let message): sessions[id]?.send(message)
            case .end(let id, _), .fence(let id, _): sessions.removeValue(forKey: id)?.close()
            case .endAll:
                for id in sessions.keys.sorted() { sessions.removeValue(forKey: id)?.close() }
            case .flush(let delay): later(delay) { [self] in perform(duties.flush(tables, now: now)) }
            case .writeReports: writeReports()
            }
        }
    }

    private func later(_ delay: Duration, _ body: @escaping () -> Void) {
        world.scheduler.after(Int(delay.wholeMilliseconds) * 1000) { [self] in if !isOver { body() } }
    }

    private func writeReports() {
        guard let transaction = duties.takeReports(at: wallClock) else { return }
        process.propose(transaction) { [self] outcome in
            if isOver { return }
            guard case .failure(let refusal) = outcome else {
                duties.onReportsWritten()
                return writeReports()
            }
            switch duties.onReportsRefused(refusal) {
            case .nothingLost, .givenUp: writeReports()
            case .comesAgain(let delay): later(delay, writeReports)
            }
        }
    }
}

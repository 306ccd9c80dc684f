import ClusterModel
import ClusterState
import Consensus
import LinuxSystem
import Logging
import ManagerCore
import NodeExchange
import Orchestration
import Primitives
import Synchronization

/// The shell of ``LeaderDuties``, recreated for each term in which this manager leads.
actor Leader {
    typealias Propose = @Sendable (Transaction) async throws -> Void
    typealias Watch =
        @Sendable (@escaping @Sendable ([StateChange], Replica.View) -> Void) async throws -> Replica.Watch

    /// The term in which it was created.
    nonisolated let term: Term
    private let replica: Replica
    private let propose: Propose
    private let isStuck: @Sendable () -> Bool
    private let log: Logger
    private let mailbox = ChangeMailbox()
    private var duties: LeaderDuties
    private var random: SeededRandom
    private var sessions: [SessionID: AsyncStream<SessionEvent>.Continuation] = [:]
    private var observer: UInt64?
    private var registrations = RegistrationQueue<CheckedContinuation<Void, Never>>()
    private var isRegistering = false
    /// The time of the earliest tick that is under way.
    private var tickAt = Instant(nanoseconds: 0)
    /// Callers that wait until the control loops have finished their present step.
    private var scheduleWaiters: [CheckedContinuation<Void, Never>] = []
    private var traffic: [(id: SessionID, report: DoorTraffic)] = []

    /// An event to send to an agent.
    enum SessionEvent: Sendable {
        case heartbeatAnswer
        case reachQuestion(UInt64)
        case handover(awaited: [String])
        case paths(PathInquiry)
        case assignments(AssignmentMessage)
        case end(reason: String, isFenced: Bool = false)
    }

    /// - Parameter isStuck: whether the Raft thread hangs, in which case another manager may lead by now.
    init(
        replica: Replica, hostRoutes: [IPv4Network], ownRoutes: [IPv4Network] = [], inheritedRoutes: [IPv4Network] = [],
        mtu: UInt16, seed: UInt64, log: Logger,
        isStuck: @escaping @Sendable () -> Bool, propose: @escaping Propose
    ) {
        self.replica = replica
        term = replica.view.status.term
        self.propose = propose
        self.isStuck = isStuck
        self.log = log
        random = SeededRandom(seed: seed)
        duties = LeaderDuties(
            hostRoutes: hostRoutes, ownRoutes: ownRoutes, inheritedRoutes: inheritedRoutes, mtu: mtu, checksReach: true
        ) {
            SystemTimeZones.rules(of: $0)
        }
    }

    /// Takes the current state and subscribes to all later changes.
    func begin(_ watch: Watch) async throws {
        let start = try await watch { [mailbox] changes, _ in mailbox.push(changes) }
        observer = start.number
        perform(duties.begin(start.tables, now: Clock.now))
    }

    /// Runs until it is cancelled at the end of the term. Call `begin(_:)` first.
    func run() async {
        await withDiscardingTaskGroup { group in
            group.addTask { [mailbox] in
                while !Task.isCancelled {
                    try? await PollTimer.wait(LeaderLimits.idleTick)
                    await self.letGoIfStuck()
                    mailbox.knock()
                }
            }
            await orchestrate()
            group.cancelAll()
        }
        end()
    }

    /// Must be called after `begin(_:)`, whether or not the leader ran.
    func end() {
        if let observer { replica.endObservation(observer) }
        observer = nil
        perform(duties.end())
    }

    func letGoIfStuck() {
        guard isStuck() else { return }
        if !sessions.isEmpty {
            log.warning("the log is not written any more: its disk hangs; the agents are to look for another leader")
        }
        perform(duties.onStuck(replica.tables, now: Clock.now))
    }

    // MARK: Control loops

    private func orchestrate() async {
        mailbox.knock()
        for await _ in mailbox.bell.rings {
            if Task.isCancelled { return }
            // Take the changes first, so that the tables include at least these.
            let changes = mailbox.take()
            for (id, report) in exchange(&traffic, with: []) {
                duties.onTraffic(id, report, replica.tables, wallClock: Clock.wallTime)
            }
            perform(duties.beginPass(changes, replica.tables, now: Clock.now, wallClock: Clock.wallTime))
            while let work = await work() {
                let refusals = await propose(work.transactions)
                let count = duties.onOutcomes(of: work, refused: refusals.count, at: Clock.now)
                if let refusal = refusals.first { report(refusal, of: work.kind, count) }
                let changes = mailbox.take()
                perform(duties.onChanges(changes, replica.tables))
            }
            for (id, number) in duties.takeReachQuestions(wallClock: Clock.wallTime) {
                sessions[id]?.yield(.reachQuestion(number))
            }
            for (id, inquiry) in duties.takePathInquiries() { sessions[id]?.yield(.paths(inquiry)) }
            scheduleTick()
        }
    }

    private func scheduleTick() {
        let now = Clock.now
        guard let delay = replica.look({ duties.nextTick($0, now: now, wallClock: Clock.wallTime) }),
            tickAt <= now || now + delay < tickAt
        else { return }
        tickAt = now + delay
        // The task needs no handle: it ends after the delay.
        Task { [mailbox] in
            try? await Clock.sleep(for: delay)
            mailbox.knock()
        }
    }

    /// Runs the loops outside of the actor. With a million tasks a step takes seconds, and agents whose heartbeats went
    /// unanswered that long would all look for another leader.
    private func work() async -> LoopSchedule.Work? {
        let step = LoopStep(duties.lendSchedule(), random)
        await step.run(on: replica)
        let work = step.finish(&duties, &random)
        for waiter in exchange(&scheduleWaiters, with: []) { waiter.resume() }
        return work
    }

    private func report(_ refusal: any Error, of kind: ControlLoopKind, _ count: Int) {
        let text = "\(kind) loop: transaction refused \(count) times in a row: \(refusal)"
        if count.isMultiple(of: LeaderLimits.refusalsToReport) { log.warning("\(text)") } else { log.debug("\(text)") }
    }

    private func propose(_ transactions: [Transaction]) async -> [any Error] {
        let refusals = await transactions.concurrentMap { [propose] transaction -> (any Error)? in
            do { try await propose(transaction) } catch { return error }
            return nil
        }
        return refusals.compactMap { $0 }
    }

    // MARK: Sessions

    /// Registers an agent. Its events go to `toAgent`, which is finished when the session ends.
    func register(_ hello: AgentHello, _ toAgent: AsyncStream<SessionEvent>.Continuation) async -> SessionID? {
        // Agents register one at a time, so that those with a session are served in between.
        if exchange(&isRegistering, with: true) {
            await withCheckedContinuation { registrations.add($0, of: hello.node) }
        }
        await Task.yield()
        defer {
            let next = registrations.next(preferring: duties.awaitedNodes)
            isRegistering = next != nil
            next?.resume()
        }
        return Task.isCancelled ? nil : admit(hello, toAgent)
    }

    private func admit(_ hello: AgentHello, _ toAgent: AsyncStream<SessionEvent>.Continuation) -> SessionID? {
        if duties.hasEnded || isStuck() { return nil }
        duties.take(underlay: hello.underlay, of: hello.node, replica.tables)
        let id = duties.newSession()
        sessions[id] = toAgent
        perform(
            duties.onRegister(
                id, node: hello.node, marks: hello.marks, held: hello.held, description: hello.description,
                address: hello.address, replica.tables, now: Clock.now, wallClock: Clock.wallTime))
        return id
    }

    /// The number of connected agents.
    var sessionCount: Int { sessions.count }

    /// - Parameter used: the resource usage of the node's tasks; usually empty.
    func heartbeat(_ id: SessionID, _ used: [TaskUsage]) { duties.onHeartbeat(id, used, now: Clock.now) }

    func routes(_ id: SessionID, _ routes: NodeRoutes) { duties.onRoutes(id, routes) }

    func volumes(_ id: SessionID, _ volumes: [NodeVolume], removed: [VolumeIdentity]) {
        perform(duties.onVolumes(id, volumes, removed: removed, replica.tables))
    }

    var outdatedDoors: [NodeID] { duties.outdatedDoors(replica.tables) }

    func doorStatus(_ id: SessionID, _ status: DoorStatus) { perform(duties.onDoorStatus(id, status, replica.tables)) }

    func conditions(_ id: SessionID, _ conditions: [NodeCondition]) {
        perform(replica.look { duties.onConditions(id, conditions, $0, wallClock: Clock.wallTime) })
    }

    func backups(_ id: SessionID, _ report: NodeBackups) { perform(replica.look { duties.onBackups(id, report, $0) }) }

    func paths(_ id: SessionID, _ answer: PathInquiry) {
        duties.onPaths(id, answer)
        mailbox.knock()
    }

    func reachAnswer(_ id: SessionID, number: UInt64) {
        duties.onReachAnswer(id, number: number)
        mailbox.knock()
    }

    func traffic(_ id: SessionID, _ report: DoorTraffic) {
        traffic.append((id, report))
        mailbox.knock()
    }

    /// Records that the node now routes clients according to all messages up to `sequence`.
    func answer(_ id: SessionID, _ answer: AssignmentsAnswer) { perform(duties.onAnswer(id, answer)) }

    func statuses(_ id: SessionID, _ statuses: [(task: TaskID, status: TaskStatus)]) {
        // Do not copy the tables: statuses arrive constantly, and a copy would force copy-on-write on the next change.
        perform(replica.look { duties.onStatuses(id, statuses, $0, wallClock: Clock.wallTime) })
    }

    /// Call only after a majority has confirmed ``term``.
    func leases(_ request: LeaseRequest, from node: NodeID) async -> [LeaseOrder] {
        while duties.isScheduleLent { await withCheckedContinuation { scheduleWaiters.append($0) } }
        return replica.look { duties.onLeaseRequest(request, from: node, $0, now: Clock.now) }
    }

    func disconnect(_ id: SessionID) {
        duties.onDisconnect(id)
        sessions.removeValue(forKey: id)?.finish()
    }

    func isCopy(_ node: NodeID, _ marks: SessionMarks) -> Bool? { duties.isCopy(node, marks, now: Clock.now) }

    /// Handles a node that leaves the cluster.
    func leave(_ node: NodeID) { perform(duties.onLeave(node, replica.tables, wallClock: Clock.wallTime)) }

    func handOver(_ id: SessionID) {
        let (directives, awaited) = duties.onHandover(id, replica.tables, wallClock: Clock.wallTime)
        perform(directives)
        sessions[id]?.yield(.handover(awaited: awaited))
    }

    /// Handles an agent whose machine shuts down.
    func shutDown(_ id: SessionID) { perform(duties.onShutdown(id, replica.tables, wallClock: Clock.wallTime)) }

    // MARK: Directives

    private func perform(_ directives: [LeaderDuties.Directive]) {
        for directive in directives {
            switch directive {
            case .send(let id, let message):
                guard let session = sessions[id] else { continue }
                if case .dropped = session.yield(.assignments(message)) { disconnect(id) }
            case .end(let id, let reason): end(id, .end(reason: reason))
            case .fence(let id, let reason):
                if sessions[id] != nil { log.warning("two machines with one identity: \(reason)") }
                end(id, .end(reason: reason, isFenced: true))
            case .endAll(let reason): for id in sessions.keys { end(id, .end(reason: reason)) }
            case .flush(let delay): flush(after: delay)
            case .writeReports: writeReports()
            }
        }
    }

    private func end(_ id: SessionID, _ last: SessionEvent) {
        guard let session = sessions.removeValue(forKey: id) else { return }
        session.yield(last)
        session.finish()
    }

    private func flush(after delay: Duration) {
        // The task needs no handle: it ends after the delay.
        Task {
            try? await Clock.sleep(for: delay)
            perform(duties.flush(replica.tables, now: Clock.now))
        }
    }

    private func writeReports() {
        // The task needs no handle: it ends when all reports are written or the term is over.
        Task {
            while let transaction = duties.takeReports(at: Clock.wallTime) {
                let further = duties.takeFurtherReports(at: Clock.wallTime)
                do {
                    if let refusal = await propose([transaction] + further).first { throw refusal }
                    duties.onReportsWritten()
                } catch {
                    switch duties.onReportsRefused(error) {
                    case .nothingLost: break
                    case .givenUp(let lost):
                        log.error("an agent's report cannot be written and is given up: \(error): \(lost)")
                    case .comesAgain(let delay):
                        log.debug("observations not written yet: \(error)")
                        try? await Clock.sleep(for: delay)
                    }
                }
            }
        }
    }
}

/// One call of the control loops, with the state that it has borrowed from the ``Leader``.
private final class LoopStep: Sendable {
    private struct State {
        var schedule: LoopSchedule
        var random: SeededRandom
        var work: LoopSchedule.Work?
    }

    private let state: Mutex<State?>

    init(_ schedule: consuming LoopSchedule, _ random: SeededRandom) {
        state = Mutex(State(schedule: schedule, random: random))
    }

    @concurrent func run(on replica: Replica) async { work(replica.tables) }

    private func work(_ tables: ClusterTables) {
        state.withLock { stored in
            guard var state = stored.take() else { return }
            state.work = state.schedule.work(tables, now: Clock.wallTime, instant: Clock.now, random: &state.random)
            stored = state
        }
    }

    /// Returns the borrowed state without keeping a reference, which would make the next change copy it.
    func finish(_ duties: inout LeaderDuties, _ random: inout SeededRandom) -> LoopSchedule.Work? {
        guard let state = state.withLock({ $0.take() }) else { return nil }
        duties.takeBack(state.schedule)
        random = state.random
        return state.work
    }
}

public import ClusterModel
public import ClusterState
public import NodeExchange
public import Orchestration
import Placing
public import Primitives

/// The leader's work: runs the control loops and the agent sessions.
///
/// An Instance, recreated for each term; everything that must outlast it is in the log. Events return the directives
/// that the shell performs, in order. The shell pulls slow work one piece at a time: ``work(_:now:wallClock:random:)``,
/// ``takeReports(at:)``.
public struct LeaderDuties: Sendable {
    public enum Directive: Sendable {
        case send(SessionID, AssignmentMessage)
        /// Close the session; the agent reconnects.
        case end(SessionID, reason: String)
        /// Reject the session: another machine with the same node identity is alive.
        case fence(SessionID, reason: String)
        /// Close all sessions; the agents look for another leader.
        case endAll(reason: String)
        /// Call ``flush(_:now:)`` after this delay.
        case flush(after: Duration)
        /// Call ``takeReports(at:)`` until it returns nil.
        case writeReports
    }

    /// Nil while the shell has borrowed it.
    private var schedule: LoopSchedule?
    private var dispatcher = Dispatcher()
    private var lastSession: UInt64 = 0
    private var isFlushDue = false
    private var lastChange: (index: UInt64, seenAt: Instant)?
    private var pause = FlushPause(messages: 0, began: Instant(nanoseconds: 0))
    private var observations = ObservationQueue()
    private var isWritingObservations = false
    /// The batch of reports whose proposal is in flight.
    private var underWay: [Change] = []
    private var underlays: UnderlaySurvey
    private var routes: RouteSurvey
    /// Whether reports are stored without their new fields, because the format has not been raised.
    private var stripsReports: Bool = false
    /// Task resource usage that nodes have reported since the last pass.
    private var usage: [NodeID: [TaskUsage]] = [:]
    /// The latest question that each node has answered since the last pass.
    private var reachAnswers: [NodeID: UInt64] = [:]
    private var pathAnswers: [(node: NodeID, answer: PathInquiry)] = []
    /// The routes that count besides the reported ones, until this leader knows those of every node.
    private let provisionalRoutes: [IPv4Network]
    public private(set) var hasEnded = false

    /// - Parameters:
    ///   - ownRoutes: the routes that this machine had when the manager started.
    ///   - inheritedRoutes: the routes of all nodes, as the former leader has shared them.
    ///   - mtu: the network MTU that this manager's underlay allows.
    ///   - checksReach: whether the shell passes on ``takeReachQuestions(wallClock:)`` and their answers.
    ///   - zones: time zones for scheduled jobs.
    public init(
        hostRoutes: [IPv4Network], ownRoutes: [IPv4Network] = [], inheritedRoutes: [IPv4Network] = [], mtu: UInt16,
        checksReach: Bool = false, zones: @escaping TimeZones = { _ in .utc }
    ) {
        schedule = LoopSchedule(hostRoutes: hostRoutes, mtu: mtu, zones: zones)
        underlays = UnderlaySurvey(own: mtu)
        routes = RouteSurvey(initial: ownRoutes)
        provisionalRoutes = ownRoutes + inheritedRoutes
        schedule?.reach = ReachChecks(isEnabled: checksReach)
        schedule?.paths = PathSurvey(isEnabled: true)
    }

    /// - Parameter tables: the initial state; the caller must report every later change.
    public mutating func begin(_ tables: ClusterTables, now: Instant) -> [Directive] {
        stripsReports = !tables.isUpgraded
        return follow(dispatcher.onLeadership(tables, now: now))
    }

    /// Ends the leadership; nothing is written afterwards.
    public mutating func end() -> [Directive] {
        hasEnded = true
        return [.endAll(reason: "this manager no longer leads")]
    }

    /// Drops all sessions because Raft is blocked on disk I/O and another manager may lead by now. That leader would
    /// mark healthy nodes down if they stayed connected here. This manager may continue to lead once the disk recovers.
    public mutating func onStuck(_ tables: ClusterTables, now: Instant) -> [Directive] {
        follow(dispatcher.onLeadership(tables, now: now)) + [.endAll(reason: "the disk of this manager hangs")]
    }

    // MARK: Control loops

    /// Starts a pass after a change or a timer tick. ``work(_:now:wallClock:random:)`` then returns the loops' writes.
    ///
    /// - Parameter changes: the changes since the last call; nil if there were too many to track.
    public mutating func beginPass(
        _ changes: [StateChange]?, _ tables: ClusterTables, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        // The flush after these changes sends a view that is at least as recent as the allocator's request.
        dispatcher.wantedViewRequest = withSchedule { $0.views.request }
        var directives = onChanges(changes, tables)
        observations.turn(at: now)
        directives += follow(dispatcher.onTick(tables: tables, now: now, wallClock: wallClock))
        if stripsReports, tables.isUpgraded {
            stripsReports = false
            // The agents reconnect immediately, and report everything again.
            directives += dispatcher.disconnectAll().map {
                .end($0, reason: "all nodes are upgraded: reconnect to report in full")
            }
        }
        let (mtu, usage) = (underlays.mtu(tables, now: now), exchange(&self.usage, with: [:]))
        directives += settleRoutes(tables)
        let routed = routes.hasHeardAll ? routes.all : routes.all + provisionalRoutes
        let answers = exchange(&reachAnswers, with: [:])
        let paths = exchange(&pathAnswers, with: [])
        let views = exchange(&dispatcher.acknowledgedViews, with: [:])
        withSchedule { schedule in
            for (node, number) in views { schedule.views.onAcknowledgement(of: number, by: node) }
            for (node, number) in answers { schedule.reach.onAnswer(number, of: node) }
            for (node, answer) in paths { schedule.paths.onAnswer(answer, of: node) }
            schedule.give(mtu: mtu)
            schedule.give(routes: routed)
            schedule.take(usage, at: wallClock)
            schedule.beginPass()
        }
        return directives
    }

    /// The delay of the next pass; nil if the one at each ``LeaderLimits/idleTick`` is soon enough. Call it after a pass.
    public mutating func nextTick(_ tables: ClusterTables, now: Instant, wallClock: Timestamp) -> Duration? {
        if lastChange?.index != tables.index { lastChange = (tables.index, now) }
        // Leases expire by their own clock. With frequent heartbeats, a late idle tick would count as a stall.
        guard let lastChange, now >= lastChange.seenAt + LeaderLimits.idleDelay, tables.cluster?.leases.isEmpty == true,
            tables.heartbeatPeriod > .seconds(AssignmentLimits.lateTickSeconds)
        else { return LeaderLimits.tick }
        var delay = min(dispatcher.earliestHeartbeatDeadline, now + LeaderLimits.idleTick) - now
        if let wake = schedule?.nextWake, wake < wallClock + delay { delay = wake - wallClock }
        return delay < LeaderLimits.idleTick ? max(delay, LeaderLimits.tick) : nil
    }

    private mutating func settleRoutes(_ tables: ClusterTables) -> [Directive] {
        var directives: [Directive] = []
        for (node, report) in routes.settle(tables) {
            directives += follow(dispatcher.onRoutes(report, of: node, tables: tables))
        }
        return dispatcher.share(routes.shared) ? directives + flushLater() : directives
    }

    /// - Parameter changes: the changes since the last call; nil if there were too many to track.
    public mutating func onChanges(_ changes: [StateChange]?, _ tables: ClusterTables) -> [Directive] {
        withSchedule { $0.onChanges(changes) }
        let changes = changes ?? [StateChange(before: nil, after: nil)]
        pause.note(changes)
        routes.onChanges(changes)
        return follow(dispatcher.onChanges(changes, tables: tables)) + flushLater()
    }

    /// The next transactions, to be proposed together. Afterwards call ``onOutcomes(of:refused:at:)``, and
    /// ``onChanges(_:_:)`` with the resulting changes.
    ///
    /// - Returns: nil at the end of the pass.
    public mutating func work(
        _ tables: ClusterTables, now: Instant, wallClock: Timestamp, random: inout SeededRandom
    ) -> LoopSchedule.Work? {
        withSchedule { $0.work(tables, now: wallClock, instant: now, random: &random) }
    }

    /// Hands out the control loops, so that the shell can call their `work` on another thread while it serves sessions.
    /// Until ``takeBack(_:)``, it must not pass on changes, outcomes, lease requests or traffic, nor begin a pass.
    public mutating func lendSchedule() -> LoopSchedule {
        guard let schedule = self.schedule.take() else {
            preconditionFailure("the control loops are used while they run")
        }
        return schedule
    }

    public mutating func takeBack(_ schedule: consuming LoopSchedule) { self.schedule = schedule }

    public var isScheduleLent: Bool { schedule == nil }

    private mutating func withSchedule<Value>(_ body: (inout LoopSchedule) -> Value) -> Value {
        var schedule = lendSchedule()
        let value = body(&schedule)
        takeBack(schedule)
        return value
    }

    /// Whether a result of ``work(_:now:wallClock:random:)`` awaits its outcome. Until then there is no further work
    /// and no new pass.
    public var isWaiting: Bool { schedule?.isUnderWay ?? true }

    /// - Returns: the number of consecutive runs of this loop that had a refused transaction.
    @discardableResult
    public mutating func onOutcomes(of work: LoopSchedule.Work, refused: Int, at now: Instant) -> Int {
        withSchedule { $0.onOutcomes(of: work, refused: refused, at: now) }
    }

    /// See ``LoopSchedule/contradiction(to:)``.
    public func contradiction(to tables: ClusterTables) -> String? { schedule?.contradiction(to: tables) }

    /// Renews a node's leases. Call it only after a majority has confirmed this term, later than the request arrived.
    public mutating func onLeaseRequest(
        _ request: LeaseRequest, from node: NodeID, _ tables: ClusterTables, now: Instant
    ) -> [LeaseOrder] {
        withSchedule { $0.leases.onRequest(request, from: node, tables, now: now) }
    }

    // MARK: Sessions

    public mutating func newSession() -> SessionID {
        lastSession += 1
        return SessionID(value: lastSession)
    }

    /// Nodes without a session that have new assignments.
    public var awaitedNodes: Set<NodeID> { dispatcher.awaited }

    /// Registers an agent's session.
    ///
    /// - Parameters:
    ///   - id: a result of ``newSession()``.
    ///   - held: the shared assignments that the agent has.
    public mutating func onRegister(
        _ id: SessionID, node: NodeID, marks: SessionMarks, held: [ViewDigest] = [], description: NodeDescription,
        address: String, _ tables: ClusterTables, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        let asked = dispatcher.onRegister(
            id, node: node, marks: marks, held: held, description: description.bounded(for: node, in: tables),
            address: address, tables: tables, now: now, wallClock: wallClock)
        if let reported = description.routes { onRoutes(id, reported) }
        return follow(news(in: asked, tables))
    }

    /// Records a node's routes, which count from the next pass on.
    public mutating func onRoutes(_ id: SessionID, _ report: NodeRoutes) {
        if let node = dispatcher.node(of: id) { routes.onReport(report, of: node) }
    }

    /// Records a node's underlay MTU in bytes; 0 if the node does not know it.
    public mutating func take(underlay: UInt32, of node: NodeID, _ tables: ClusterTables) {
        underlays.onTold(underlay, by: node, tables)
    }

    /// - Parameter used: the resource usage of the node's tasks; usually empty.
    public mutating func onHeartbeat(_ id: SessionID, _ used: [TaskUsage], now: Instant) {
        dispatcher.onHeartbeat(id, now: now)
        if !used.isEmpty, let node = dispatcher.node(of: id) { usage[node] = used }
    }

    /// Passes an entry node's report to the control loops. Begin a pass afterwards: requests may be waiting.
    public mutating func onTraffic(
        _ id: SessionID, _ traffic: DoorTraffic, _ tables: ClusterTables, wallClock: Timestamp
    ) {
        guard let node = dispatcher.node(of: id), tables.entryNodes.contains(where: { $0.id == node }) else { return }
        withSchedule { $0.take(traffic, of: node, at: wallClock) }
    }

    /// Records that a node's volumes were changed or used.
    public mutating func onVolumes(
        _ id: SessionID, _ volumes: [NodeVolume], removed: [VolumeIdentity] = [], _ tables: ClusterTables
    ) -> [Directive] {
        guard let node = dispatcher.node(of: id) else { return [] }
        return follow(dispatcher.onVolumes(volumes, removed: removed, of: node, tables: tables))
    }

    /// Records the state of a node's front door.
    public mutating func onDoorStatus(_ id: SessionID, _ status: DoorStatus, _ tables: ClusterTables) -> [Directive] {
        guard let node = dispatcher.node(of: id) else { return [] }
        return follow(dispatcher.onDoorStatus(status.bounded(in: tables), of: node, tables: tables))
    }

    /// Records a node's backups.
    public mutating func onBackups(_ id: SessionID, _ report: NodeBackups, _ tables: ClusterTables) -> [Directive] {
        guard let node = dispatcher.node(of: id) else { return [] }
        return follow(dispatcher.onBackups(report, of: node, tables: tables))
    }

    /// Records all conditions that a node has. Nothing is written if they are the stored ones.
    public mutating func onConditions(
        _ id: SessionID, _ conditions: [NodeCondition], _ tables: ClusterTables, wallClock: Timestamp
    ) -> [Directive] {
        guard let node = dispatcher.node(of: id) else { return [] }
        return follow(dispatcher.onConditions(conditions.bounded, of: node, tables: tables, wallClock: wallClock))
    }

    /// The questions for round trips that handovers wait for. Call it at the end of each pass.
    public mutating func takeReachQuestions(wallClock: Timestamp) -> [(session: SessionID, number: UInt64)] {
        let questions = withSchedule { $0.reach.takeQuestions(now: wallClock) }
        return questions.compactMap { node, number in dispatcher.session(of: node).map { ($0, number) } }
    }

    /// The questions about the paths of pending tasks. Call it at the end of each pass.
    public mutating func takePathInquiries() -> [(SessionID, PathInquiry)] {
        withSchedule { [dispatcher] in $0.paths.takeInquiries(dispatcher.session(of:)) }
    }

    /// Records a node's answer about paths. Begin a pass afterwards.
    public mutating func onPaths(_ id: SessionID, _ answer: PathInquiry) {
        if let node = dispatcher.node(of: id) { pathAnswers.append((node, answer)) }
    }

    /// Records a node's round trip. Begin a pass afterwards.
    public mutating func onReachAnswer(_ id: SessionID, number: UInt64) {
        if let node = dispatcher.node(of: id) { reachAnswers[node] = max(number, reachAnswers[node] ?? 0) }
    }

    /// Records that the node now routes clients according to all messages up to the answer's.
    public mutating func onAnswer(_ id: SessionID, _ answer: AssignmentsAnswer) -> [Directive] {
        dispatcher.onAnswer(id, sequence: answer.sequence, dropped: answer.droppedTasks)
        return flushLater()
    }

    public func outdatedDoors(_ tables: ClusterTables) -> [NodeID] { dispatcher.outdatedDoors(tables) }

    public mutating func onStatuses(
        _ id: SessionID, _ statuses: [(task: TaskID, status: TaskStatus)], _ tables: ClusterTables, wallClock: Timestamp
    ) -> [Directive] {
        let asked = dispatcher.onStatuses(id, statuses, tables: tables, wallClock: wallClock)
        return follow(news(in: asked, tables), isAwaited: { tables.tasks[$0]?.awaitsPredecessor == true })
    }

    /// Drops the reports that need not be written.
    private func news(in asked: [Dispatcher.Directive], _ tables: ClusterTables) -> [Dispatcher.Directive] {
        asked.map { directive in
            guard case .write(let changes) = directive else { return directive }
            return .write(storable(changes).filter { observations.isNews($0, tables) && !isSecondEnd($0) })
        }
    }

    private func storable(_ reports: [Change]) -> [Change] {
        stripsReports && !isMutant("NEW_FIELDS_REPORTED_EARLY") ? reports.map(\.forLastRelease) : reports
    }

    /// Whether a task is reported as failed while its end is being written: a power cut has lost the agent's record.
    private func isSecondEnd(_ change: Change) -> Bool {
        guard case .observeTask(let id, let status) = change, status.state == .failed else { return false }
        return underWay.contains {
            guard case .observeTask(id, let first) = $0 else { return false }
            return first.state.isTerminal && first.state != .failed
        }
    }

    public mutating func onDisconnect(_ id: SessionID) {
        dispatcher.onDisconnect(id)
    }

    /// Whether an agent that asks to leave is a clone of its node; nil if that is not known yet.
    public mutating func isCopy(_ node: NodeID, _ marks: SessionMarks, now: Instant) -> Bool? {
        dispatcher.isCopy(node, marks, now: now)
    }

    /// Handles a node that leaves the cluster.
    public mutating func onLeave(_ node: NodeID, _ tables: ClusterTables, wallClock: Timestamp) -> [Directive] {
        follow(dispatcher.onLeave(node, tables: tables, wallClock: wallClock))
    }

    /// Handles an agent that asks whether its machine can shut down. It repeats that until no service is awaited.
    public mutating func onHandover(_ id: SessionID, _ tables: ClusterTables, wallClock: Timestamp) -> (
        directives: [Directive], awaited: [String]
    ) {
        let (asked, awaited) = dispatcher.onHandover(id, tables: tables, wallClock: wallClock)
        return (follow(asked), awaited)
    }

    /// Handles an agent whose machine shuts down.
    public mutating func onShutdown(_ id: SessionID, _ tables: ClusterTables, wallClock: Timestamp) -> [Directive] {
        guard let node = dispatcher.node(of: id) else { return [] }
        return follow(dispatcher.onLeave(node, .shutsDown, tables: tables, wallClock: wallClock))
    }

    // MARK: Dispatcher directives

    private mutating func follow(
        _ asked: [Dispatcher.Directive], isAwaited: (TaskID) -> Bool = { _ in false }
    ) -> [Directive] {
        var directives: [Directive] = []
        for directive in asked {
            switch directive {
            case .send(let id, let message): directives.append(.send(id, message))
            case .close(let id, let reason): directives.append(.end(id, reason: reason))
            case .fence(let id, let reason): directives.append(.fence(id, reason: reason))
            case .write(let changes): observations.add(storable(changes), isAwaited: isAwaited)
            }
        }
        guard !isWritingObservations, !observations.isEmpty, !hasEnded else { return directives }
        isWritingObservations = true
        return directives + [.writeReports]
    }

    /// Schedules a flush, which also covers changes made during the delay.
    private mutating func flushLater() -> [Directive] {
        guard dispatcher.hasUnsentChanges, !isFlushDue else { return [] }
        isFlushDue = true
        return [.flush(after: LeaderLimits.assignmentBatch)]
    }

    /// Sends the changed assignments to the agents, unless the ``FlushPause`` after the previous flush still lasts.
    public mutating func flush(_ tables: ClusterTables, now: Instant) -> [Directive] {
        guard pause.isOver(at: now, isWriting: isWaiting || isWritingObservations) else {
            return [.flush(after: LeaderLimits.assignmentBatch)]
        }
        let asked = dispatcher.flush(tables: tables)
        (pause, isFlushDue) = (FlushPause(messages: asked.count, began: now), false)
        return follow(asked) + flushLater()
    }

    // MARK: Reports

    /// How a refused batch of reports is handled. ``takeReports(at:)`` continues with the next batch.
    public enum RefusedReports: Sendable {
        /// The reports are retried in smaller batches.
        case nothingLost
        /// This report can never be written and is dropped.
        case givenUp(Change)
        /// The reports are retried after this delay, merged with newer ones.
        case comesAgain(after: Duration)
    }

    /// The next batch of agent reports to propose; follow with ``onReportsWritten()`` or ``onReportsRefused(_:)``. Only
    /// one batch is in flight; reports that arrive in the meantime go into the next.
    ///
    /// - Parameter now: wall time.
    /// - Returns: nil if everything is written; then wait for the next ``Directive/writeReports``.
    public mutating func takeReports(at now: Timestamp) -> Transaction? {
        guard !observations.isEmpty, !hasEnded else {
            isWritingObservations = false
            return nil
        }
        underWay = observations.takeBatch()
        return Transaction(underWay, time: now)
    }

    /// More reports, to be proposed together with the result of ``takeReports(at:)``. There is one outcome for all: if
    /// any is refused, all are written again.
    public mutating func takeFurtherReports(at now: Timestamp) -> [Transaction] {
        var transactions: [Transaction] = []
        while transactions.count + 1 < LeaderLimits.reportTransactions, !observations.isEmpty {
            let batch = observations.takeFurtherBatch()
            if batch.isEmpty { break }
            underWay += batch
            transactions.append(Transaction(batch, time: now))
        }
        return transactions
    }

    public mutating func onReportsWritten() {
        underWay = []
        observations.onWritten()
    }

    public mutating func onReportsRefused(_ refusal: any Error) -> RefusedReports {
        defer { underWay = [] }
        if (refusal as? Failure)?.code == .invalidArgument {
            return observations.onRefused(underWay).map(RefusedReports.givenUp) ?? .nothingLost
        }
        observations.putBack(underWay)
        return .comesAgain(after: LeaderLimits.reportRetry)
    }
}

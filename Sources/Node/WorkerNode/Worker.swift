public import AgentCore
public import ClusterModel
import DockerSchema
import LaunchProtocol
import LinuxSystem
public import Logging
public import NodeExchange
import NodeNetwork
public import Primitives
import Synchronization
import VolumeStore

/// A node's agent: keeps its tasks in the state that the managers want, with or without a connection to them.
public actor Worker {
    private let runtime: ContainerTasks
    private let log: Logger
    private var agent = Agent()
    public nonisolated let leases: NodeLeases
    private var work: [TaskID: Task<Void, Never>] = [:]
    private var waits: [TaskID: Task<Void, Never>] = [:]
    private var preparations: [TaskID: Preparation] = [:]
    private var preparationReports: Task<Void, Never>?
    /// The latest admission change. Each waits for the previous one, which keeps them in order.
    private var admission: Task<Void, Never>?
    private var alarm = Alarm()
    private var session: AsyncStream<AgentReport>.Continuation?
    private var networkUpdates = NetworkUpdates()
    private var networkAlarm = Alarm()
    /// Tasks whose latest record is not on the disk.
    private var unsaved: Set<TaskID> = []
    private var saveBackoff = Backoff.ofContainer
    private var saveAlarm = Alarm()
    private var usage = TaskMeter()
    /// The sequence number of the latest assignments in this session that still need an acknowledgement.
    private var unanswered: UInt64?
    private var statuses = StatusOutbox()
    private var sessionCount = 0
    /// The volumes last reported in this session.
    private var toldVolumes: [NodeVolume]?
    private var toldRemovals: [VolumeIdentity] = []
    private var toldDoor = DoorStatus.off
    private var conditions: [NodeCondition]?
    private var toldConditions: [NodeCondition]?
    private var backups: NodeBackups?
    private nonisolated let clocks = Mutex(ClockComparison())
    private var trafficReports: Task<Void, Never>?
    /// All orders for the node's volumes, at each change from the first complete assignments on.
    public nonisolated let volumeOrders: AsyncStream<[VolumeOrder]>
    private let orderFeed: AsyncStream<[VolumeOrder]>.Continuation
    private var toldOrders: [String: VolumeOrder]?
    /// The orders of the present session; empty until its first complete assignments, and without a session.
    private(set) var confirmedVolumeOrders: [VolumeOrder] = []
    private var isStopped = false
    /// The machine is shutting down: no new session is opened.
    public private(set) var isEnding = false
    private var isFarewellDue = false
    /// The leader's answer to the latest request for a handover.
    private var handoverAnswer: [String]?
    private var shutdownWaiters: [CheckedContinuation<Void, Never>] = []

    /// The managers' last known addresses, as `HOST:PORT`.
    public private(set) var managers: [String]
    public private(set) var heartbeatPeriod = Duration.seconds(5)
    private var heartbeatTimer: Task<Void, Never>?
    private var isolatesIngress = false
    private var isDrill = false
    private var toldRoutes: NodeRoutes?
    /// The private subnets that any node has a route to.
    public private(set) var clusterRoutes: [IPv4Network] = []
    private let onManagers: @Sendable ([String]) -> Void

    /// A message to the managers.
    enum AgentReport: Sendable {
        /// The latest status of each task, sorted by task.
        case statuses([(task: TaskID, status: TaskStatus)])
        /// Carries the usage of autoscaled services' tasks, and the node's volumes if they have changed.
        case heartbeat([TaskUsage], [NodeVolume]?, removed: [VolumeIdentity])
        case door(DoorStatus)
        case conditions([NodeCondition])
        case traffic(DoorTraffic)
        case backups(NodeBackups)
        case routes(NodeRoutes)
        case reachAnswer(UInt64)
        case paths(PathInquiry)
        case answer(AssignmentsAnswer)
        case handoverRequest
        /// The machine is shutting down.
        case farewell
    }

    /// - Parameter onManagers: persists the list of managers for the next start.
    public init(
        runtime: ContainerTasks, stateFolder: String, managers: [String], log: Logger,
        onManagers: @escaping @Sendable ([String]) -> Void
    ) {
        self.runtime = runtime
        self.managers = managers
        self.log = log
        self.onManagers = onManagers
        leases = NodeLeases(tasks: runtime, stateFolder: stateFolder)
        leases.follow(managers: managers)
        (volumeOrders, orderFeed) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// Restores the tasks of an earlier run of the daemon. Call once, before any session.
    public func restore() async throws {
        try leases.restore()
        followLeases()
        for (record, container) in try await runtime.restore() {
            let id = record.task.id
            act { $0.onRestored(record, container, now: $1, wallClock: $2) }
            if case .running = container { watch(id) }
        }
        await runtime.freezer.thawLeftovers()
        runtime.volumes.observer.withLock { $0 = { [weak self] in Task { await self?.reportVolumes() } } }
    }

    /// Cancels all work and leaves containers running. The cancellations are not treated as task exits.
    public func stop() {
        isStopped = true
        for task in work.values { task.cancel() }
        for task in waits.values { task.cancel() }
        alarm.cancel()
        networkAlarm.cancel()
        saveAlarm.cancel()
        trafficReports?.cancel()
        preparationReports?.cancel()
        session?.finish()
        resumeShutdownWaiters()
    }

    /// Handles machine shutdown: notifies the managers, stops all tasks as their services specify, and starts no more.
    ///
    /// Returns when no task runs, or when the daemon stops.
    public func end(inOrder: Bool) async {
        if !isEnding {
            (isEnding, isFarewellDue) = (true, true)
            act { $0.onMachineEnd(inOrder: inOrder, now: $1, wallClock: $2) }
        }
        if agent.isAtRest || isStopped { return }
        await withCheckedContinuation { shutdownWaiters.append($0) }
    }

    private func resumeShutdownWaiters() {
        guard isStopped || isEnding && agent.isAtRest else { return }
        for wait in shutdownWaiters { wait.resume() }
        shutdownWaiters = []
    }

    // MARK: Sessions

    /// Starts a session and returns the stream of messages to send in it.
    ///
    /// - Parameters:
    ///   - volumes: the volumes reported in its registration.
    ///   - door: likewise, the front door's status.
    func beginSession(_ volumes: [NodeVolume]?, _ door: DoorStatus) -> AsyncStream<AgentReport> {
        let (stream, continuation) = AsyncStream.makeStream(
            of: AgentReport.self, bufferingPolicy: .bufferingOldest(WorkerLimits.outgoingMessages))
        session?.finish()
        session = continuation
        toldRoutes = nil
        (unanswered, sessionCount, toldVolumes, toldDoor) = (nil, sessionCount + 1, volumes, door)
        (toldRemovals, toldConditions) = ([], nil)
        perform(agent.onSession())
        if let backups { report(.backups(backups)) }
        reportConditions()
        return stream
    }

    func digests() -> [ViewDigest] { agent.digests() }

    func endSession() {
        session?.finish()
        session = nil
        confirmedVolumeOrders = []
        let hadManager = agent.hasManager
        agent.onSessionEnd(now: Clock.now)
        if hadManager, !isStopped, !isEnding, !Task.isCancelled { updateNetworks() }
        if !isStopped { setAlarm() }
    }

    func heartbeat() {
        let volumes = changedVolumes { $0 != $1 }
        report(.heartbeat(usage.take(), volumes, removed: volumes == nil ? [] : toldRemovals))
        reportDoor()
        reportConditions()
        let isDue = usage.begins(now: Clock.now)
        // A deployment may be waiting for a task that does not serve, or watching one whose workers hit their limit.
        let watched = agent.tasks.filter { record in
            let limits = record.task.spec.limits
            let isLimited: Bool = limits.memoryBytes > 0 || limits.pids > 0
            return record.phase == .running && (isDue || isLimited || !record.status.isServing)
        }
        readFindings(of: watched.map(\.task.id))
        guard isDue else { return }
        let tasks = agent.tasks.filter { $0.phase == .running && $0.task.reportsUsage }.map(\.task.id)
        // Sample in the background, so that no heartbeat waits for the kernel; a later one reports the result.
        run { [runtime] in
            let readings = tasks.isEmpty ? [:] : await runtime.usage(of: tasks)
            await self.measured(readings)
        }
    }

    private func readFindings(of tasks: [TaskID]) {
        if tasks.isEmpty { return }
        run { [runtime] in
            for id in tasks {
                let found = runtime.findings(of: id)
                if !found.isEmpty { await self.act { agent, _, _ in agent.onFindings(id, found) } }
            }
        }
    }

    private func measured(_ readings: [TaskID: TaskMeter.Reading]) { usage.onReadings(readings, now: Clock.now) }

    /// Sends the machine's routes to the leader, unless this session has sent the same ones.
    public func report(routes: NodeRoutes) {
        if exchange(&toldRoutes, with: routes) != routes { report(.routes(routes)) }
    }

    /// Reports a change at once, without waiting for the next heartbeat.
    public func setConditions(_ present: [NodeCondition]) {
        conditions = present
        reportConditions()
    }

    func setBackups(_ present: NodeBackups) {
        if exchange(&backups, with: present) != present { report(.backups(present)) }
    }

    private func reportConditions() {
        guard let conditions, conditions != toldConditions else { return }
        toldConditions = conditions
        report(.conditions(conditions))
    }

    /// Answers the leader's question if a round trip through the overlay succeeds.
    func answerReach(_ number: UInt64) {
        Task { [asker = sessionCount] in
            if await runtime.network.makesRoundTrip(), asker == sessionCount { report(.reachAnswer(number)) }
        }
    }

    func answerPaths(_ inquiry: PathInquiry) {
        Task { [asker = sessionCount] in
            do {
                let answer = try await runtime.paths.answer(inquiry)
                if asker == sessionCount { report(.paths(answer)) }
            } catch { log.error("cannot tell the managers which sources of binds this node has: \(error)") }
        }
    }

    nonisolated func onLeaderTime(_ time: Timestamp) {
        clocks.withLock { $0.onAnswer(leader: time, own: Clock.wallTime) }
    }

    public nonisolated var clockSample: ConditionSample { clocks.withLock { $0.sample } }

    /// Replaces the managers' addresses; an empty list is ignored.
    public func follow(_ known: [String]) {
        guard !known.isEmpty, known != managers else { return }
        managers = known
        leases.follow(managers: known)
        onManagers(managers)
    }

    /// A shortened period applies at once, because a new leader would expect heartbeats at the new period.
    func waitUntilHeartbeatIsDue() async throws {
        let jitter = Double.random(in: 1 - WorkerLimits.heartbeatJitter...1 + WorkerLimits.heartbeatJitter)
        let start = Clock.now
        while case let left = start + heartbeatPeriod * jitter - Clock.now, left > .zero {
            try Task.checkCancellation()
            let timer = Task<Void, Never> { _ = try? await Clock.sleep(for: left) }
            heartbeatTimer = timer
            await withTaskCancellationHandler(operation: { await timer.value }, onCancel: { timer.cancel() })
        }
    }

    func take(_ message: AssignmentMessage) {
        if message.heartbeatPeriod < heartbeatPeriod { heartbeatTimer?.cancel() }
        heartbeatPeriod = message.heartbeatPeriod
        follow(message.managers)
        if message.sequence == 1 || message.routes != nil { clusterRoutes = message.routes?.destinations ?? [] }
        if let protections = message.protections {
            isolatesIngress = protections.isolatesIngress
            isDrill = protections.isDrill
            runtime.setAppArmorDefault(protections.usesAppArmor)
        }
        act { [identities = runtime.volumes.identities] agent, now, wallClock in
            let directives = agent.onAssignments(message, now: now, wallClock: wallClock)
            // The marks must be in place before any task of these assignments claims a volume.
            if let orders = agent.volumeOrders { identities.follow(orders.values.flatMap(\.marks)) }
            return directives
        }
        if message.wantsAnswer { unanswered = message.sequence }
        updateNetworks()
        if session != nil, message.kind == .incremental || message.isLast {
            confirmedVolumeOrders = agent.volumeOrders.map { Array($0.values) } ?? []
            leases.follow(confirmedVolumeOrders, isNewSession: message.kind == .complete)
        }
        if let orders = agent.volumeOrders?.mapValues(\.withoutMarks), orders != toldOrders {
            toldOrders = orders
            orderFeed.yield(orders.sorted { $0.key < $1.key }.map(\.value))
        }
    }

    func followLeases() {
        let time = Clock.now
        leases.takeRenewalsOfFence()
        let standings = leases.standings
        if standings != agent.leases { act { $0.onLeases(standings, now: $1, wallClock: $2) } }
        guard !standings.isEmpty else { return }
        let stops = agent.onLeasesKnown(until: time, wallClock: Clock.wallTime)
        if !stops.isEmpty { perform(stops) }
    }

    private func report(_ report: AgentReport) {
        guard let session else { return }
        if case .dropped = session.yield(report) {
            log.warning("the manager does not keep up with this node's reports: starting a new session")
            endSession()
        }
    }

    // MARK: Networks

    private func updateNetworks() {
        // Before the last part of the first assignments the view is empty, and would take the networks away.
        guard !networkUpdates.isUnderWay, var view = agent.networkView() else { return }
        view.isolatesIngress = isolatesIngress
        switch networkUpdates.step(to: view) {
        case .done: answer(unanswered, in: sessionCount)
        case .apply(let view): apply(view)
        }
    }

    /// Applies one view at a time; changes that arrive meanwhile follow immediately.
    private func apply(_ view: NetworkView) {
        Task { [unanswered, sessionCount] in
            do {
                try await runtime.update(view)
                networkUpdates.onApplied()
                answer(unanswered, in: sessionCount)
                reportDoor()
                updateNetworks()
            } catch {
                let pause = networkUpdates.onFailure(now: Clock.now)
                if isStopped { return }
                log.error("networks, trying again in \(pause): \(error)")
                networkAlarm.set(for: networkUpdates.retryAt) { [weak self] in await self?.retryNetworks() }
            }
        }
    }

    /// The leader starts a task in the same message in which its dependency begins to serve. The task waits until that
    /// message's names and routes apply, because its program may connect at once.
    private func awaitRoutes(toDependenciesOf id: TaskID) async throws {
        guard networkUpdates.isUnderWay, let service = agent[id]?.task.serviceID,
            agent.services.values.contains(where: { $0.service == service && $0.traits?.dependencies.isEmpty == false })
        else { return }
        let (mark, deadline) = (networkUpdates.mark, Clock.now + WorkerLimits.dependencyRoutesTimeout)
        while !networkUpdates.hasPassed(mark), Clock.now < deadline {
            try await Clock.sleep(for: WorkerLimits.dependencyRoutesPollInterval)
        }
    }

    private func reportDoor() {
        let status = runtime.doorStatus
        if exchange(&toldDoor, with: status) != status { report(.door(status)) }
        guard trafficReports == nil, !isStopped, runtime.isMeasuringTraffic else { return }
        trafficReports = Task { [runtime] in
            await runtime.measureTraffic { await self.report(.traffic($0)) }
            trafficReports = nil
            reportDoor()
        }
    }

    private func retryNetworks() {
        networkAlarm = Alarm()
        if !isStopped { updateNetworks() }
    }

    /// - Parameter session: the session in which the assignments arrived, because sequence numbers restart with each
    ///   session.
    private func answer(_ sequence: UInt64?, in session: Int) {
        guard let sequence, session == sessionCount else { return }
        if unanswered == sequence { unanswered = nil }
        let isAnyStopping: Bool = networkUpdates.hasStoppingTask
        guard runtime.isDoorBehind || isAnyStopping else {
            return report(.answer(AssignmentsAnswer(sequence: sequence)))
        }
        // The answer lets withdrawn tasks stop, so it waits for the proxy. Later views are applied meanwhile.
        Task {
            await runtime.awaitDoor()
            let dropped: [TaskID] = isAnyStopping ? await runtime.droppedTasks() : []
            guard session == sessionCount, !isStopped else { return }
            report(.answer(AssignmentsAnswer(sequence: sequence, droppedTasks: dropped)))
        }
    }

    // MARK: Directives

    private func isDraining(_ id: TaskID) -> Bool { agent.isDraining(id) }

    /// Passes an event to the agent and performs the resulting directives.
    private func act(_ event: @Sendable (inout Agent, Instant, Timestamp) -> [Agent.Directive]) {
        perform(event(&agent, Clock.now, Clock.wallTime))
    }

    /// Like ``act(_:)``, for an event that returns no directives.
    private func note(_ event: @Sendable (inout Agent, Instant) -> Void) {
        event(&agent, Clock.now)
        setAlarm()
    }

    private func perform(_ directives: [Agent.Directive]) {
        if isStopped { return }
        // The managers replace all tasks at the farewell, so it waits until the last ones begin to stop.
        if isFarewellDue, !agent.isStoppingInOrder {
            isFarewellDue = false
            report(.farewell)
        }
        for directive in directives { perform(directive) }
        reportStatuses()
        setAlarm()
    }

    /// The volumes to report; nil if the session already has them. Managers store the whole list each time.
    private func changedVolumes(_ areNews: ([NodeVolume], [NodeVolume]) -> Bool) -> [NodeVolume]? {
        let volumes = runtime.reportedVolumes
        let removals = runtime.volumes.removed
        guard session != nil, removals != toldRemovals || toldVolumes.map({ areNews(volumes, $0) }) ?? true else {
            return nil
        }
        (toldVolumes, toldRemovals) = (volumes, removals)
        return volumes
    }

    /// Changed usage times can wait for the next heartbeat.
    private func reportVolumes() {
        let volumes = changedVolumes { now, told in
            now.count != told.count || zip(now, told).contains { !$0.isSame(as: $1) }
        }
        if let volumes { report(.heartbeat([], volumes, removed: toldRemovals)) }
    }

    private func reportStatuses() {
        let found = statuses.take(now: Clock.now)
        if found.isEmpty { return }
        if agent.admitsOwnTasks, !isEnding { updateNetworks() }
        // Report volumes first, so that the managers know them by the time they see the task's container.
        reportVolumes()
        for start in stride(from: 0, to: found.count, by: WorkerLimits.statusesPerMessage) {
            report(.statuses(Array(found[start...].prefix(WorkerLimits.statusesPerMessage))))
        }
    }

    private func perform(_ directive: Agent.Directive) {
        switch directive {
        case .prepare(let task, let secrets, let configs): prepare(task, secrets, configs)
        case .cancelPreparation(let id): work[id]?.cancel()
        case .searchServers(let id, let delay): run { await self.searchServers(of: id, after: delay) }
        case .start(let id): start(id)
        case .probe(let id, let check, let timeout):
            run { [runtime] in
                // No result means that the container has exited, which is reported separately.
                guard let result = await runtime.probe(id, check, timeout: timeout) else { return }
                await self.probed(id, check, result.log, exitCode: result.exitCode)
            }
        case .ask(let id, let readiness):
            run { [runtime, plan = agent.probePlan(of: id)] in
                let answer = await runtime.answer(of: id, to: readiness, plan)
                await self.act { $0.onProbed(id, answer, now: $1, wallClock: $2) }
            }
        case .scanPorts(let id, let delay):
            run { [weak self] in
                try? await Clock.sleep(for: delay)
                await self?.scanPorts(of: id)
            }
        case .findListener(let id):
            run { [runtime] in
                if await runtime.mayListen(id) { return }
                await self.act { agent, _, _ in agent.onNoClients(id) }
            }
        case .awaitClients(let id, let ports):
            run { [runtime] in
                var backoff: Backoff = WorkerLimits.requestPolls
                while runtime.mayHaveClient(id, at: ports) {
                    guard (try? await Clock.sleep(for: backoff.next())) != nil, await self.isDraining(id) else {
                        return
                    }
                }
                await self.act { agent, _, _ in agent.onNoClients(id) }
            }
        case .admit(let id, let isReady):
            admission = Task { [runtime, admission] in
                await admission?.value
                await runtime.admit(id, isReady)
            }
        case .stop(let id, let signal, let grace):
            run { [runtime, log] in
                do {
                    try await runtime.stop(id, signal: signal, grace: grace) { await self.isRelieved(id) }
                } catch {
                    log.error("cannot stop task \(id), trying again: \(error)")
                    await self.note { $0.onStopFailed(id, now: $1) }
                }
            }
            // A container that was never started has no exit watcher yet.
            if waits[id] == nil { watch(id) }
        case .remove(let id):
            run { [runtime, log] in
                do {
                    try await self.awaitRecord(of: id)
                    try await runtime.remove(id)
                    await self.note { agent, _ in agent.onRemoved(id) }
                } catch {
                    log.error("cannot remove task \(id), trying again: \(error)")
                    await self.note { $0.onRemovalFailed(id, now: $1) }
                }
            }
        case .save(let record): save(record)
        case .report(let id, let status):
            // The next session reports this end. Before the farewell, it would be a case for the restart policy.
            if isEnding, status.state.isTerminal { return }
            statuses.add(status, of: id, isOfJob: agent[id]?.task.isOfJob == true, now: Clock.now)
        }
    }

    /// Writes a record, and retries until the disk takes it: without it, the next swarmd would not know the container.
    private func save(_ record: TaskRecord) {
        let id = record.task.id
        do {
            if try runtime.save(record) {
                if unsaved.remove(id) != nil, unsaved.isEmpty { saveBackoff.reset() }
            } else {
                unsaved.insert(id)
                saveAlarm.set(for: Clock.now + WorkerLimits.diskPoll) { [weak self] in await self?.retrySaving() }
            }
        } catch {
            if unsaved.insert(id).inserted { log.error("task \(id): \(error); trying again") }
            if saveBackoff.retryAt == nil { saveBackoff.onFailure(now: Clock.now) }
            saveAlarm.set(for: saveBackoff.retryAt) { [weak self] in await self?.retrySaving() }
        }
    }

    /// Waits for an overdue write, so that a task's record is written before its container is made, started or removed.
    ///
    /// - Throws: if the disk hangs, so that the managers give the task to another node.
    private func awaitRecord(of id: TaskID) async throws {
        while true {
            if unsaved.contains(id), let record = agent[id], record.phase != .removing, !isStopped { save(record) }
            guard let since = runtime.writer.busySince else { return }
            guard Clock.now < since + .seconds(WorkerLimits.hungDiskSeconds) else {
                throw Failure(
                    .unavailable,
                    "cannot write the task's record: the node's disk has not answered for "
                        + "\(WorkerLimits.hungDiskSeconds) s; look for its errors with dmesg")
            }
            try await Clock.sleep(for: WorkerLimits.diskPoll)
        }
    }

    private func retrySaving() {
        saveAlarm = Alarm()
        saveBackoff.begin()
        if isStopped { return }
        for id in unsaved.sorted() {
            if let record = agent[id], record.phase != .removing { save(record) } else { unsaved.remove(id) }
        }
    }

    /// Runs background work, which finishes by itself and reports back as an event.
    private func run(_ body: @escaping @Sendable () async -> Void) { Task { await body() } }

    private func prepare(_ task: ClusterTask, _ secrets: [Secret], _ configs: [Config], awaitsRoom: Bool = true) {
        let steps = Preparation()
        preparations[task.id] = steps
        if preparationReports == nil { preparationReports = Task { await reportPreparations() } }
        work[task.id] = Task { [runtime] in
            let result: Result<PreparedContainer, TaskFailure>
            do {
                try await self.awaitRecord(of: task.id)
                if self.isDrill {
                    try await runtime.enclose(task, in: task.networks.compactMap { self.agent.networks[$0.network] })
                }
                await runtime.makeRoom(for: task.id)
                result = .success(try await runtime.prepare(task, secrets: secrets, configs: configs, steps))
            } catch {
                result = .failure(await runtime.diagnose(error, of: task.id))
                if let missing = await runtime.missingRoom(for: task) {
                    let files = await runtime.ownFiles { $0.task.id != task.id }
                    if self.deferPreparation(of: task.id, cause: result.cause, missing, files) { return }
                    if awaitsRoom, await self.awaitRoom(for: task.id, cause: result.cause, missing, files) {
                        return self.prepare(task, secrets, configs, awaitsRoom: false)
                    }
                }
            }
            self.prepared(task.id, result)
        }
    }

    /// - Returns: whether a failed preparation is repeated after the end of a predecessor that fills the disk.
    private func deferPreparation(
        of id: TaskID, cause: TaskCause, _ missing: DiskAmount, _ files: [TaskID: DiskAmount]
    ) -> Bool {
        let directives = agent.onDiskFull(
            id, cause: cause, missing: missing, ownFiles: files, now: Clock.now, wallClock: Clock.wallTime)
        guard let directives else { return false }
        work[id] = nil
        preparations[id] = nil
        perform(directives)
        return true
    }

    /// - Returns: whether the end of another task has made room, so that a failed preparation is repeated.
    private func awaitRoom(for id: TaskID, cause: TaskCause, _ missing: DiskAmount, _ files: [TaskID: DiskAmount]) async
        -> Bool
    {
        guard let directives = agent.onAwaitingRoom(id, cause: cause, missing: missing, ownFiles: files) else {
            return false
        }
        preparations[id] = nil
        perform(directives)
        return await runtime.awaitRoom() && !Task.isCancelled && !isStopped
    }

    /// Reports the activities of all preparations in one batch per interval, until none is left.
    private func reportPreparations() async {
        while !preparations.isEmpty, (try? await Clock.sleep(for: WorkerLimits.preparationReportInterval)) != nil {
            var activities: [(task: TaskID, text: String?)] = []
            for (id, steps) in preparations {
                let text = await runtime.activity(of: steps.slowStep)
                activities.append((id, text))
            }
            perform(activities.flatMap { agent.onPreparing($0.task, activity: $0.text) })
        }
        preparationReports = nil
    }

    private func prepared(_ id: TaskID, _ result: Result<PreparedContainer, TaskFailure>) {
        work[id] = nil
        preparations[id] = nil
        let prepared = try? result.get()
        perform(
            agent.onPrepared(
                id, result.map(\.status).mapError(\.failure), imageHealthcheck: prepared?.imageHealthcheck,
                hasEmptyStorage: prepared?.hasEmptyStorage == true, logDriver: prepared?.logDriver, cause: result.cause,
                subject: result.subject, imagePorts: prepared?.imagePorts ?? [],
                sharesSlotVolume: prepared?.sharesSlotVolume == true,
                newDatabaseFolders: prepared?.newDatabaseFolders ?? [], now: Clock.now, wallClock: Clock.wallTime))
    }

    private func start(_ id: TaskID) {
        run { [runtime] in
            let result: Result<ContainerStatus, TaskFailure>
            do {
                // Root's reserved blocks may have sufficed for the container, but not for its program.
                await runtime.makeRoom(for: id)
                try await self.awaitRoutes(toDependenciesOf: id)
                try await self.awaitRecord(of: id)
                try self.leases.cover(id)
                result = .success(try await runtime.start(id) { await self.isEnding })
            } catch { result = .failure(await runtime.diagnose(error, of: id)) }
            await self.started(id, result)
        }
    }

    private func started(_ id: TaskID, _ result: Result<ContainerStatus, TaskFailure>) {
        act {
            $0.onStarted(
                id, result.mapError(\.failure), cause: result.cause, subject: result.subject, quote: result.quote,
                now: $1, wallClock: $2)
        }
        if case .success = result { watch(id) }
    }

    private func probed(_ id: TaskID, _ check: Healthcheck, _ probe: Docker.Health.Probe, exitCode: Int32?) async {
        if agent.needsScan(beforeHealthOf: id) { await scanPorts(of: id) }
        var next = agent.healthMonitor(of: id)
        next?.onResult(exitCode: probe.completedExitCode, now: Clock.now)
        let isLacking =
            next?.state == .unhealthy ? await runtime.lacksProgram(id, of: check, exitCode: exitCode) : false
        let before = agent.healthMonitor(of: id)?.state
        act {
            $0.onHealthResult(
                id, exitCode: probe.completedExitCode, output: probe.Output, lacksProgram: isLacking, now: $1,
                wallClock: $2)
        }
        guard let monitor = agent.healthMonitor(of: id) else { return }
        runtime.note(probe, of: id, monitor, hasChanged: monitor.state != before)
    }

    private func scanPorts(of id: TaskID) async {
        guard !isStopped, agent[id]?.phase == .running else { return }
        let ports = await runtime.listeningPorts(of: id)
        if let record = agent[id], !record.importFolders.isEmpty, runtime.hasBecomeServer(record.task) {
            agent.onServerProcess(id)
        }
        let directives = agent.onPorts(
            id, ports?.open, local: ports?.local ?? [:], now: Clock.now, wallClock: Clock.wallTime)
        // Most scans change nothing. They skip resetting the timer, which looks at every task.
        if case .scanPorts? = directives.first { perform(directives[0]) } else { perform(directives) }
    }

    private func searchServers(of id: TaskID, after delay: Duration) async {
        if delay > .zero { try? await Clock.sleep(for: delay) }
        guard !isStopped, let record = agent[id], record.phase == .prepared else { return }
        let (answers, feed) = AsyncStream.makeStream(of: OutsideServer<FileIdentity>?.self)
        run { [runtime] in feed.yield(await runtime.server(of: record.task, among: runtime.outsideServers())) }
        run { if (try? await Clock.sleep(for: WorkerLimits.serverSearchTimeout)) != nil { feed.finish() } }
        let server = await answers.first { @Sendable _ in true } ?? nil
        act { $0.onServerSearch(id, server: server?.name, advice: server?.advice ?? "", now: $1, wallClock: $2) }
    }

    private func isRelieved(_ id: TaskID) -> Bool { agent.isRelieved(id) }

    private func watch(_ id: TaskID) {
        guard waits[id] == nil else { return }
        if let news = runtime.bindWrites.news(of: id) {
            run { for await targets in news { await self.noteWrites(of: id, to: targets) } }
        }
        waits[id] = Task { [runtime, log] in
            do {
                var exit = try await runtime.waitForExit(of: id)
                if let folders = self.agent[id]?.importFolders, !folders.isEmpty {
                    exit.leftPartialImport = await runtime.hasFiles(in: folders)
                }
                self.noteWrites(of: id, to: await runtime.finalWrites(of: id))
                self.exited(id, exit)
            } catch {
                if Task.isCancelled { return }
                log.error("lost task \(id): \(error)")
                self.exited(id, ContainerExit(code: ContainerExit.unknownCode, finishedAt: Clock.wallTime))
            }
        }
    }

    private func noteWrites(of id: TaskID, to targets: [String]) {
        if !targets.isEmpty { act { agent, _, _ in agent.onWrites(id, to: targets) } }
    }

    private func exited(_ id: TaskID, _ exit: ContainerExit) {
        waits[id] = nil
        let found: TaskFindings = exit.code == 0 ? [] : runtime.findings(of: id)
        act { $0.onFindings(id, found) + $0.onExited(id, exit, now: $1, wallClock: $2) }
    }

    /// Called after each event: sets the timer, and resumes `end()` once no task runs.
    private func setAlarm() {
        resumeShutdownWaiters()
        let next = [agent.nextWakeUp, statuses.nextWakeUp].compactMap { $0 }.min()
        alarm.set(for: next) { [weak self] in await self?.ring() }
    }

    private func ring() {
        alarm = Alarm()
        act { $0.onTick(now: $1, wallClock: $2) }
    }
}

/// The first step of a shutdown.
extension Worker {
    /// Serves on until the managers have replaced the tasks that can run elsewhere.
    ///
    /// - Returns: a warning if that took too long.
    public func handOver() async -> [String] {
        guard !isEnding, agent.hasManager, agent.tasks.contains(where: \.status.isServing) else { return [] }
        let deadline = Clock.now + WorkerLimits.handoverTimeout
        var (answerDue, requestDue) = (Clock.now + WorkerLimits.firstHandoverAnswer, Clock.now)
        var awaited: [String] = []
        repeat {
            if let answer = handoverAnswer.take() {
                if answer.isEmpty { return [] }
                if answer != awaited { log.info("waiting for replacements of \(answer.joined(separator: ", "))") }
                (awaited, answerDue) = (answer, Clock.now + WorkerLimits.nextHandoverAnswer)
            }
            if isStopped || Clock.now >= min(deadline, answerDue) { break }
            if Clock.now >= requestDue {
                report(.handoverRequest)
                requestDue = Clock.now + WorkerLimits.handoverInterval
            }
        } while (try? await Clock.sleep(for: WorkerLimits.handoverAnswerPoll)) != nil
        return awaited.map { "\($0) was stopped before its replacement served: see \(Remedy.listTasks($0))" }
    }

    func onHandover(awaited: [String]) { handoverAnswer = awaited }
}

extension NodeVolume {
    /// Compares everything except `usedAt`.
    fileprivate func isSame(as other: Self) -> Bool {
        var copy = self
        copy.usedAt = other.usedAt
        return copy == other
    }
}

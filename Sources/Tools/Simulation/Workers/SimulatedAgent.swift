import AgentCore
import ClusterModel
import Consensus
import NodeExchange
import Primitives

/// A worker's machine: its daemon, its files, and its containers, which outlive the daemon.
final class SimulatedAgent {
    struct Container {
        enum State: Equatable { case created, running, exited(Int32) }
        var state: State
    }

    let id: NodeID
    unowned let world: Simulation
    private(set) var description: NodeDescription
    /// The installed version, which the daemon reports from its next registration on.
    var version: EngineVersion = .simulated {
        didSet { description.engineVersion = version.description }
    }
    private var toldVolumes: [NodeVolume]?
    var volumes = SimulatedVolumes()
    /// The sources of binds that the machine has.
    var folders: [String: PathState.Content] = [:]
    /// The paths whose files on this machine an operator has given up.
    var releasedFolders: Set<String> = []
    /// Set while the data disk is full.
    var fullDisk: NodeCondition?
    var leases = SimulatedLeases()
    var transfers = SimulatedTransfers()
    /// Whether the daemon stops its tasks for a shutdown or to leave.
    var isEnding = false
    private let clockOffset: Microseconds
    /// Nil while the daemon is down.
    var daemon: Agent?
    private(set) var records: [TaskID: TaskRecord] = [:]
    /// Each task's last synced record. A power loss reverts a record younger than ``unsynced`` to it.
    private var earlierRecords: [TaskID: TaskRecord] = [:]
    var containers: [TaskID: Container] = [:]
    private(set) var session: AgentSession?
    private var hint: UInt64?
    private var heartbeat: Duration = .seconds(5)
    private(set) var isRetired = false
    /// Whether the node was removed and its machine is about to be wiped.
    var isLeaving = false
    /// The agent cannot connect until this time.
    var cutOffUntil: Microseconds = 0
    /// Managers that the agent cannot reach, and until when.
    var partedFrom: [RaftID: Microseconds] = [:]
    /// The machine keeps its old routing until this time.
    var tablesBusyUntil: Microseconds = 0
    /// No task's preparation ends before this time.
    var stalledUntil: Microseconds = 0
    /// Tasks that the machine routes clients to, whether or not its daemon is running.
    private(set) var led: Set<TaskID> = []
    /// Tasks in the machine's networks whose own addresses its clients have looked up.
    private var lookedUp: Set<TaskID> = []
    /// The addresses that the machine forwards to, whether or not its daemon is running.
    private(set) var view: AddressChecker.View = [:]
    /// When the leader last heard from the node. After a long silence it marks the node down and stops waiting for it.
    private var lastHeard: Microseconds = 0
    private var mayBeGivenUpUntil: Microseconds = 0
    /// The daemon's incarnation. Pending events of an earlier one are dropped.
    private(set) var life = 0
    private var reports: [(task: TaskID, status: TaskStatus)] = []
    private var plannedTick: Microseconds?

    init(_ id: NodeID, name: String, in world: Simulation) {
        self.id = id
        self.world = world
        description = NodeDescription(
            hostname: name, resources: Resources(nanoCPUs: 64_000_000_000, memoryBytes: 64 << 30),
            engineVersion: EngineVersion.simulated.description, volumes: [])
        let error = world.options.agentClockErrorSeconds * 1_000_000
        clockOffset = error == 0 ? 0 : world.chance.pick(-error...error)
        world.facts.clockOffsets[id] = clockOffset
        if clockOffset != 0 { world.coverage.note(.agentClockWrong) }
    }

    var now: Instant { Instant(nanoseconds: UInt64(1_000_000_000_000 + world.now * 1000)) }
    var wallClock: Timestamp { Timestamp(nanoseconds: Int64(1_700_000_000_000_000 + world.now + clockOffset) * 1000) }

    /// How long an unsynced file may stay only in memory (ext4(5), commit=).
    private static let unsynced = Duration.seconds(5)

    // MARK: Daemon lifecycle

    func start() {
        guard daemon == nil, !isRetired else { return }
        life += 1
        world.trace("agent \(description.hostname) starts")
        daemon = Agent()
        (transfers, isEnding) = (SimulatedTransfers(), false)
        for name in volumes.folders.keys {
            volumes.folders[name]?.volume.sender = nil
            volumes.folders[name]?.volume.transferFault = ""
        }
        describeVolumes()
        restoreLeases()
        // Remove containers that have no task record.
        for id in containers.keys where records[id] == nil { containers[id] = nil }
        for (id, record) in records.sorted(by: { $0.key < $1.key }) {
            let container: RestoredContainer
            switch containers[id]?.state {
            case .running?: container = .running(ContainerStatus(containerID: "\(id)"))
            case .exited(let code)?: container = .exited(ContainerExit(code: code, finishedAt: wallClock))
            case .created?:
                containers[id] = nil
                container = .unstarted
            case nil: container = .none
            }
            act { $0.onRestored(record, container, now: now, wallClock: wallClock) }
        }
        connectLater()
    }

    /// - Parameter isReboot: whether the containers die too.
    func crash(isReboot: Bool) {
        guard daemon != nil else { return }
        world.trace("agent \(description.hostname) \(isReboot ? "reboots" : "is killed")")
        life += 1
        daemon = nil
        plannedTick = nil
        reports = []
        session?.breakUp()
        session = nil
        guard isReboot else { return }
        leases.holder = LeaseHolder(orders: leases.holder.orders)
        leases.hasStandIn = false
        led = []
        view = [:]
        for id in containers.keys.sorted() {
            if world.chance.percent(50) { containers[id] = nil } else { containers[id]?.state = .exited(255) }
        }
        // Most records are not synced: a power loss reverts the most recent ones.
        for (id, record) in records where isUnsynced(record) {
            records[id] = earlierRecords[id]
            world.coverage.note(.agentRecordLost)
        }
    }

    private func save(_ record: TaskRecord) {
        let id = record.task.id
        if let last = records[id], !isUnsynced(last) { earlierRecords[id] = last }
        records[id] = record
    }

    private func forgetRecord(of task: TaskID) {
        records[task] = nil
        earlierRecords[task] = nil
    }

    private func isUnsynced(_ record: TaskRecord) -> Bool {
        !record.isDurable && record.status.timestamp + SimulatedAgent.unsynced >= wallClock
    }

    func cutOff(until time: Microseconds) {
        cutOffUntil = world.options.agentOutages > 0 ? max(time, cutOffUntil) : time
        if leases.isTicking, world.chance.percent(50) { leases.bridgedUntil = max(time, leases.bridgedUntil) }
        session?.breakUp()
    }

    /// Removes the machine from the cluster permanently, with all its state.
    func retire() {
        crash(isReboot: false)
        containers = [:]
        led = []
        loseVolumes()
        (records, earlierRecords) = ([:], [:])
        isRetired = true
    }

    func isParted(from manager: RaftID) -> Bool { partedFrom[manager].map { $0 > world.now } ?? false }

    // MARK: The session

    private func connectLater(_ delay: Microseconds? = nil) {
        let life = life
        world.scheduler.after(delay ?? world.chance.pick(50_000...800_000)) { [self] in
            guard life == self.life, session == nil, !isEnding else { return }
            connect()
        }
    }

    private func connect() {
        guard cutOffUntil <= world.now else { return connectLater() }
        let target = hint.flatMap { world.manager($0) } ?? world.chance.pick(world.managers)
        hint = nil
        guard let process = target?.process, process.suspendedUntil <= world.now, !isParted(from: process.id) else {
            return connectLater()
        }
        guard let duties = process.duties, !duties.isOver, !process.isStuck else {
            hint = process.node.leader
            return connectLater(hint == nil ? nil : 10_000)
        }
        let session = AgentSession(self, with: duties, in: world)
        self.session = session
        world.coverage.note(.agentRegistered)
        if mayBeGivenUp { mayBeGivenUpUntil = world.now + WithdrawalChecker.memory }
        heard(by: duties)
        toldVolumes = description.volumes
        duties.register(session, description, held: daemon?.digests() ?? [])
        act { $0.onSession() }
        reportConditions()
        beat(session)
    }

    private func beat(_ session: AgentSession) {
        world.scheduler.after(Int(heartbeat.wholeMilliseconds) * 1000) { [self] in
            guard session.isOpen, self.session === session else { return }
            session.submit { [self] duties, id in
                heard(by: duties)
                duties.heartbeat(id)
            }
            beat(session)
        }
    }

    /// Updates `lastHeard`, but only for the current leader: a deposed one, which may not know it yet, does not pass on
    /// what it hears.
    private func heard(by duties: SimulatedLeader) {
        if world.leader?.duties === duties { lastHeard = world.now }
    }

    func sessionEnded(_ ended: AgentSession) {
        guard session === ended else { return }
        session = nil
        daemon?.onSessionEnd(now: now)
        if daemon != nil { connectLater() }
    }

    func take(_ message: AssignmentMessage) {
        heartbeat = message.heartbeatPeriod
        act { $0.onAssignments(message, now: now, wallClock: wallClock) }
        if message.kind == .complete, !message.isLast { return }
        compareWithOrders()
        followLeases()
        delayWithdrawal()
        later(1...50, butNotBefore: tablesBusyUntil) { [self, session] in
            guard let daemon else { return }
            led = daemon.ledTasks
            view = daemon.addressView
            let answer = AssignmentsAnswer(sequence: message.sequence, droppedTasks: followLookups(in: daemon))
            if message.wantsAnswer { session?.submit { duties, id in duties.answer(id, answer) } }
        }
    }

    /// Lets the machine's clients look up every fourth serving task, and returns the tasks that it has dropped.
    private func followLookups(in daemon: Agent) -> [TaskID] {
        guard world.options.listsDroppedTasks else { return [] }
        let endpoints: [NetworkEndpoint] = daemon.endpoints.values.map(\.value)
        lookedUp.formUnion(led.filter { ($0.value ^ id.value) % 4 == 0 })
        lookedUp.formIntersection(endpoints.map(\.task))
        let addresses: [IPv4Address] = endpoints.filter { lookedUp.contains($0.task) }.map(\.address)
        return AssignmentsAnswer.droppedTasks(among: endpoints, lookedUp: Set(addresses))
    }

    /// Randomly delays the withdrawal of endpoints, as on a machine with hundreds of containers to stop. Managers must
    /// wait for it.
    private func delayWithdrawal() {
        guard let daemon, world.options.lateWithdrawalPercent > 0, !world.isCalm, !led.isSubset(of: daemon.ledTasks),
            world.chance.percent(world.options.lateWithdrawalPercent)
        else { return }
        world.coverage.note(.agentWithdrawalLate)
        tablesBusyUntil = world.now + world.chance.pick(2_000_000...10_000_000)
    }

    /// Whether a leader may have stopped waiting for the node, now or recently.
    private var mayBeGivenUp: Bool {
        world.now < mayBeGivenUpUntil || world.now - lastHeard > 2 * Int(heartbeat.wholeMilliseconds) * 1000
    }

    // MARK: Directives

    /// Feeds an event to the daemon and performs the resulting directives.
    func act(_ event: (inout Agent) -> [Agent.Directive]) {
        guard var running = daemon else { return }
        daemon = nil
        // No server is outside of the tasks. An answer at once draws no random number, so recorded seeds keep their runs.
        let directives = event(&running).flatMap { directive -> [Agent.Directive] in
            guard case .searchServers(let id, _) = directive else { return [directive] }
            return running.onServerSearch(id, server: nil, now: now, wallClock: wallClock)
        }
        running.assertSound()
        daemon = running
        for directive in directives { perform(directive) }
        planTick()
    }

    /// - Parameter range: the delay in milliseconds.
    func later(_ range: ClosedRange<Int>, butNotBefore time: Microseconds = 0, _ body: @escaping () -> Void) {
        let life = life
        world.scheduler.after(max(world.chance.pick(range) * 1000, time - world.now)) { [self] in
            if life == self.life { body() }
        }
    }

    /// Updates the volumes in the node's description. The next report carries them.
    func describeVolumes() {
        (description.volumes, description.removedVolumes) = (volumes.described(use: use), volumes.removed)
    }

    func reportVolumes() {
        guard let session, let volumes = description.volumes, volumes != toldVolumes else { return }
        toldVolumes = volumes
        session.submit { [removed = description.removedVolumes] duties, id in
            duties.volumes(id, volumes, removed: removed)
        }
    }

    func report(_ task: TaskID, _ status: TaskStatus) {
        guard let session else { return }
        reports.append((task, status))
        guard reports.count == 1 else { return }
        later(0...5) { [self] in
            let batch = reports
            reports = []
            describeVolumes()
            reportVolumes()
            session.submit { duties, id in duties.statuses(id, batch) }
        }
    }

    private func planTick() {
        guard let wakeUp = daemon?.nextWakeUp else { return }
        let time = max(world.now, Int((wakeUp - now).wholeNanoseconds / 1000) + 1 + world.now)
        if let plannedTick, plannedTick <= time { return }
        plannedTick = time
        let life = life
        world.scheduler.after(time - world.now) { [self] in
            guard life == self.life, plannedTick == time else { return }
            plannedTick = nil
            act { $0.onTick(now: now, wallClock: wallClock) }
        }
    }
}

extension Agent {
    fileprivate var addressView: AddressChecker.View {
        var view: AddressChecker.View = [:]
        // Sorted, so that a run stays deterministic if an address is in two endpoints.
        for endpoint in endpoints.values.map(\.value).sorted(by: { $0.task < $1.task }) {
            view[endpoint.network, default: [:]][endpoint.address] = endpoint.serviceName
        }
        for service in services.values.sorted(by: { $0.service < $1.service }) {
            for address in service.virtualIPs { view[service.network, default: [:]][address] = service.name }
        }
        return view
    }

    /// The tasks that the managers want clients routed to.
    fileprivate var ledTasks: Set<TaskID> { Set(endpoints.values.filter(\.value.isServing).map(\.value.task)) }
}

extension SimulatedAgent {
    func perform(_ directive: Agent.Directive) {
        checkSidecars(before: directive)
        switch directive {
        case .prepare(let task, _, _):
            later(5...300, butNotBefore: stalledUntil) { [self] in prepared(task) }
        case .cancelPreparation, .searchServers: break
        case .start(let id):
            requireFresh(id)
            leases.covered[id] = records[id].map { .init(of: $0.task) }
            later(5...100) { [self] in startOnceVolumeIsOwn(id) }
        case .probe(let id, _, _):
            later(5...50) { [self] in
                let isConverting = world.deployers.conversions.isConverting(id, now: world.now)
                act { $0.onHealthResult(id, exitCode: isConverting ? 1 : 0, now: now, wallClock: wallClock) }
                guard isConverting, let record = records[id] else { return }
                if record.status.container?.health == .unhealthy {
                    world.fail(.safety("\(record.task.name) is stopped for its health during a conversion"))
                }
            }
        case .ask(let id, _):
            later(5...50) { [self] in act { $0.onReadinessAnswer(id, nil, now: now, wallClock: wallClock) } }
        case .scanPorts(let id, let delay):
            // Scans are slower than in the product, which keeps the runs short.
            later(5...50, butNotBefore: world.now + Int(delay.wholeMilliseconds) * 4_000) { [self] in scanned(id) }
        case .findListener(let id):
            guard let container = records[id]?.task.spec.container, ListenerChecker.isDeaf(container),
                !ListenerChecker.isOnLoopback(container)
            else { break }
            later(5...50) { [self] in act { $0.onNoClients(id) } }
        case .awaitClients(let id, _):
            requireDropped(id)
            later(1...3_000) { [self] in act { $0.onNoClients(id) } }
        case .admit: break
        case .stop(let id, _, let grace):
            requireUnreached(id)
            let isStubborn =
                !world.isCalm && containers[id]?.state == .running
                && records[id]?.task.spec.container.labels[TaskSpec.stubbornLabel] != nil
            if isStubborn { world.coverage.note(.stopSignalIgnored) }
            later(10...400, butNotBefore: isStubborn ? world.now + Int(grace.wholeMilliseconds) * 1000 : 0) { [self] in
                stopped(id)
            }
        case .remove(let id): later(5...50) { [self] in removed(id) }
        case .save(let record): save(record)
        case .report(let id, let status): report(id, status)
        }
    }

    /// Checks that a container is started only once. The agent learns each task's state when its session begins.
    private func requireFresh(_ id: TaskID) {
        guard let told = records[id]?.task.status.state, told >= .starting else { return }
        world.fail(
            .safety("task \(id) is started on \(description.hostname), and the managers know it as \(told.name)"))
    }

    /// Checks that no node routes clients to a task that is stopped for replacement, unless it is the last one serving.
    private func requireUnreached(_ id: TaskID) {
        guard let record = records[id], record.status.state == .running, !record.task.networks.isEmpty,
            record.task.desiredState > .running, !record.isForgotten, !isEnding
        else { return }
        let others = world.agents.filter { $0 !== self && !$0.mayBeGivenUp && !$0.isEnding }
        do throws(Violation) {
            if record.status.isServing {
                return try world.withdrawalChecker.checkLast(record.task, on: description.hostname)
            }
            // A program without its port refuses clients whether it runs or not, and leaves them to others unasked.
            if record.status.lacksPort, ListenerChecker.isDeaf(record.task.spec.container) { return }
            try world.withdrawalChecker.checkStop(
                of: record.task, on: description.hostname,
                ledBy: others.filter { $0.led.contains(id) }.map { ($0.id, $0.description.hostname) }, at: world.now,
                world.coverage)
        } catch { world.fail(error) }
    }

    /// Checks that no client can still connect to a task whose drain may end early.
    private func requireDropped(_ id: TaskID) {
        guard let task = records[id]?.task else { return }
        let nodes = world.agents.filter { !$0.mayBeGivenUp && !$0.isEnding && $0.lookedUp.contains(id) }
        do throws(Violation) {
            try world.withdrawalChecker.checkEarlyEnd(
                of: task, on: description.hostname, lookedUpBy: nodes.map { ($0.id, $0.description.hostname) },
                at: world.now, world.coverage)
        } catch { world.fail(error) }
    }

    private func prepared(_ task: ClusterTask) {
        if task.spec.container.image == "missing" || isTooSick(for: task.id) || isUnlucky {
            let failure = Failure(.notFound, "no such image: \(task.spec.container.image)")
            return act { $0.onPrepared(task.id, .failure(failure), now: now, wallClock: wallClock) }
        }
        guard createFolders(of: task) else {
            let failure = Failure(.failedPrecondition, "the source of a bind is missing")
            return act { $0.onPrepared(task.id, .failure(failure), now: now, wallClock: wallClock) }
        }
        claimVolume(of: task)
    }

    func createContainer(of task: ClusterTask) {
        containers[task.id] = Container(state: .created)
        let status = ContainerStatus(containerID: "\(task.id)")
        let isShared = sharesSlotVolume(task.id)
        act { $0.onPrepared(task.id, .success(status), sharesSlotVolume: isShared, now: now, wallClock: wallClock) }
    }

    func started(_ id: TaskID) {
        guard containers[id] != nil, !isUnlucky else {
            let failure = Failure(.internal, "the container does not start")
            return act { $0.onStarted(id, .failure(failure), now: now, wallClock: wallClock) }
        }
        containers[id]?.state = .running
        world.coverage.note(.containerStarted)
        if let claim = volumes.claims[id] { world.checkStart(of: claim, on: self) }
        if let task = records[id]?.task {
            world.checkFolders(of: task, on: self)
            do throws(Violation) { try world.deploymentChecker.checkStart(of: task) } catch { world.fail(error) }
        }
        let image = records[id]?.task.spec.container.image
        let time = world.now
        let isBad = image == "bad" || records[id].map { world.deployers.conversions.start($0.task, now: time) } == false
        act { $0.onStarted(id, .success(ContainerStatus(containerID: "\(id)")), now: now, wallClock: wallClock) }
        reportWrites(of: id)
        guard isBad || image == Simulation.jobImage || isUnlucky else { return }
        // The container exits whether or not the daemon is running.
        var lifetime = world.chance.pick(50...1_500) * 1000
        // A former version that outlasted its `monitor` of one second would rightly pass its trial.
        if isBad, image != "bad" { lifetime /= 2 }
        world.scheduler.after(lifetime) { [self] in exited(id, code: isBad ? 1 : 0) }
    }

    private func scanned(_ id: TaskID) {
        let container = records[id]?.task.spec.container
        let isConverting = world.deployers.conversions.isConverting(id, now: world.now)
        let open: Set<UInt16> = isConverting || container.map(ListenerChecker.isDeaf) == true ? [] : [80]
        let local: [UInt16: String] = container.map(ListenerChecker.isOnLoopback) == true ? [80: "127.0.0.1"] : [:]
        let isRunning = containers[id]?.state == .running
        act { $0.onPorts(id, isRunning ? open : nil, local: local, now: now, wallClock: wallClock) }
    }

    private var isUnlucky: Bool { !world.isCalm && world.chance.perMille(world.options.taskFailuresPerMille) }

    private func exited(_ id: TaskID, code: Int32) {
        guard containers[id]?.state == .running else { return }
        if !world.isCalm { world.coverage.note(.containerFailed) }
        containers[id]?.state = .exited(code)
        noteEnd(of: id)
        if code == 0, let task = records[id]?.task { world.deploymentChecker.noteCompletion(of: task) }
        act { $0.onExited(id, ContainerExit(code: code, finishedAt: wallClock), now: now, wallClock: wallClock) }
    }

    /// Makes one running container exit.
    ///
    /// - Parameter task: nil for any.
    /// - Returns: whether there was one.
    func endContainer(of task: TaskID? = nil) -> Bool {
        let running = containers.filter { $0.value.state == .running && $0.key == task ?? $0.key }
        guard let id = running.keys.min() else { return false }
        world.trace("the container of task \(id) on \(description.hostname) ends")
        exited(id, code: 1)
        return true
    }

    private func stopped(_ id: TaskID) {
        if isUnlucky {
            return act { agent in
                agent.onStopFailed(id, now: now); return []
            }
        }
        if containers[id]?.state == .running, volumes.claims[id]?.task.spec.savesAtStop == true { write(as: id) }
        if containers[id]?.state == .running { noteEnd(of: id) }
        if containers[id] != nil { containers[id]?.state = .exited(143) }
        act { $0.onExited(id, ContainerExit(code: 143, finishedAt: wallClock), now: now, wallClock: wallClock) }
    }

    private func removed(_ id: TaskID) {
        if isUnlucky {
            return act { agent in
                agent.onRemovalFailed(id, now: now); return []
            }
        }
        containers[id] = nil
        forgetRecord(of: id)
        act { agent in
            agent.onRemoved(id); return []
        }
    }
}

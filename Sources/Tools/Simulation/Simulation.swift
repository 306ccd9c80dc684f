import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import Orchestration
import Primitives

/// The result of a run.
public struct SimulationResult: Sendable {
    public var seed: UInt64
    public var violation: Violation?
    public var coverage: Coverage
    public var simulated: Microseconds
    /// A hash of all applied entries. Two runs with the same seed must have the same digest.
    public var digest: UInt64
}

/// A whole cluster in one thread, driven by one seed: a fault phase, then a calm phase in which it must converge.
public final class Simulation {
    /// The time after the faults until clients stop, and the time limit for convergence.
    private static let clientsAfterFaults: Microseconds = 4_000_000
    private static let calm: Microseconds = 40_000_000
    /// Longer with services, to allow for backoffs, updates and lost nodes.
    private static let calmWithServices: Microseconds = 400_000_000

    let options: SimulationOptions
    let chance: Chance
    let volumeChance: Chance
    let scheduler = Scheduler()
    private(set) var network: SimulatedNetwork
    private(set) var managers: [SimulatedManager] = []
    private(set) var agents: [SimulatedAgent] = []
    private var lastNode = 0
    var checker = RaftChecker()
    var clusterChecker = ClusterChecker()
    var members = MemberChecker()
    var withdrawalChecker = WithdrawalChecker()
    var dataChecker = DataChecker()
    var checkouts: CheckoutChecker = CheckoutChecker()
    var sickness = SicknessChecker()
    var replicas = ReplicaChecker()
    var instants = InstantChecker()
    var waits = WaitFacts()
    var facts = DataFacts()
    var badDay = BadDay()
    var deployers = Deployers()
    var deploymentChecker = DeploymentChecker()
    var hasCrowdedService = false
    /// Registers with a write of unknown outcome that is about to be retried.
    var doubted: Set<Int> = []
    var history: History
    let coverage = CoverageCounter()
    private let script: Script?
    private let story: ((String) -> Void)?
    private(set) var clients: [SimulatedClient] = []
    private var lastValue: UInt64 = 0
    private var violation: Violation?
    private(set) var isCalm = false
    private(set) var isOverForClients = false
    private var memberships: MembershipChecker
    private var probe: Probe?
    private var retired: [SimulatedManager] = []
    private var lastManagerID: RaftID = 0
    /// Used in runs where the nodes' specs determine the managers.
    var machines: [ManagerMachine] = []
    var roleChange: RoleChange?
    /// Role changes still to make in the calm phase.
    var calmRoleChanges = 2
    var leaseTrap: LeaseTrap?
    /// The last requested leader transfer.
    var transfer: (to: RaftID, at: Microseconds)?

    private enum Probe {
        case proposed
        case applied(at: LogIndex)
    }

    /// - Parameters:
    ///   - faultSeconds: overrides the seed's length of the fault phase.
    ///   - script: replaces that phase.
    ///   - story: receives each trace line.
    public init(seed: UInt64, faultSeconds: Int? = nil, script: Script? = nil, story: ((String) -> Void)? = nil) {
        chance = Chance(runOf: seed)
        volumeChance = Chance(volumesOf: seed)
        var options = SimulationOptions(seed: seed, isScripted: script != nil)
        options.faultSeconds = faultSeconds ?? options.faultSeconds
        self.options = options
        self.script = script
        self.story = story
        history = History(keys: options.keys)
        memberships = MembershipChecker(founding: Membership(voters: (1...UInt64(options.managers)).map { $0 }))
        network = SimulatedNetwork(options: options, scheduler: scheduler, chance: chance, coverage: coverage)
    }

    public func run() -> SimulationResult {
        do {
            try play()
        } catch let violation as Violation {
            self.violation = violation
        } catch {
            violation = .safety("\(error)")
        }
        if let violation { trace("\(violation)") }
        let digest = checker.history.reduce(into: UInt64(scheduler.now)) { digest, entry in
            for byte in entry.data { digest = (digest ^ UInt64(byte)) &* 0x0000_0100_0000_01b3 }
            digest = (digest ^ entry.term) &* 0x0000_0100_0000_01b3
        }
        return SimulationResult(
            seed: options.seed, violation: violation, coverage: coverage.value, simulated: scheduler.now, digest: digest
        )
    }

    /// The first register's history of a run, for tests of the checker.
    public func recordedHistory() throws -> [Operation] {
        try play()
        return history.known(0)
    }

    private func play() throws {
        trace("options: \(options)")
        if options.kind == .managers, options.seed % 4 == 2 { try RepositoryRun(in: self).play() }
        let founders = (1...UInt64(options.managers)).map { $0 }
        for id in founders { _ = try addManager(id, founders: founders) }
        clients = (0..<options.clients).map { SimulatedClient($0 + 1, in: self) }
        for client in clients { client.start() }
        agents = (0..<options.workers).map { number in
            SimulatedAgent(Self.nodeID(number), name: "worker-\(number)", in: self)
        }
        lastNode = agents.count - 1
        if options.isUpgrade { planUpgrade() }
        for agent in agents { agent.start() }
        if !agents.isEmpty { planOperations() }
        if !agents.isEmpty { planVolumeSteps() }
        if options.deployments > 0 { planDeployments() }
        if let script { try play(script) } else { try playRandomFaults() }
        try beginCalm()
        try run(until: now + Self.clientsAfterFaults)
        isOverForClients = true
        try comeToRest()
        coverage.note(.clusterConverged)
        if !agents.isEmpty { coverage.note(.servicesConverged) }
        // Make containers exit in the converged cluster, where no other event could trigger their replacement.
        if !agents.filter({ $0.endContainer() }).isEmpty { try comeToRest() }
        try history.check(coverage)
        if options.kind == .managers, options.seed % 4 == 2 { try RecoveryRun(in: self).play() }
        if options.kind == .managers, options.seed % 4 == 2 { try ProbationRun(in: self).play() }
        if options.kind == .managers, options.seed % 4 == 2 { try FullDiskRun(in: self).play() }
        if options.kind == .managers, options.seed % 4 == 2 { try StopRun(in: self).play() }
        if options.kind == .managers, options.seed % 4 == 2 { try ScalingRun(in: self).play() }
    }

    private func playRandomFaults() throws {
        if options.isOfTakeovers, !hasTraps || options.kind != .takeovers { planSourceLoss() }
        if hasTraps { planTraps() }
        if hasOverlapTraps { planOverlapTraps() }
        if hasTraps, options.kind == .mounts, options.isBadDay { planRestoreTraps() }
        if options.ailments > 0 { planSickness() }
        if options.fullDataDisks > 0 { planFullDisks() }
        planFaults()
        planRoles()
        try run(until: options.faultSeconds * 1_000_000)
    }

    private func comeToRest() throws {
        let end = now + calm
        // Check only periodically, since the check scans everything.
        while now < end, !(isConverged && servicesProblem == nil) { try run(until: now + 250_000) }
        try requireConvergence()
    }

    func run(until end: Microseconds, isOver: () -> Bool = { false }) throws {
        try scheduler.run(until: end) { violation != nil || isOver() }
        if let violation { throw violation }
    }

    /// Ends the run.
    func fail(_ violation: Violation) { self.violation = self.violation ?? violation }

    var now: Microseconds { scheduler.now }
    var actsByChance: Bool { !isCalm && !options.isScripted }
    var isTraced: Bool { story != nil }

    func trace(_ text: @autoclosure () -> String) {
        guard let story else { return }
        let milliseconds = "\(now / 1000)"
        story(String(repeating: " ", count: max(0, 8 - milliseconds.count)) + milliseconds + " ms  " + text())
    }

    func nextValue() -> UInt64 {
        lastValue += 1
        return lastValue
    }

    func saw(_ value: UInt64, version: UInt64) {
        do throws(Violation) { try history.saw(value, version: version) } catch { violation = error }
    }

    // MARK: Managers

    func manager(_ id: RaftID) -> SimulatedManager? { managers.first { $0.id == id } }

    func newManagerID() -> RaftID {
        lastManagerID += 1
        return lastManagerID
    }

    func addManager(_ id: RaftID, founders: [RaftID], state: ClusterTables? = nil) throws -> SimulatedManager {
        let drift = chance.pick(-options.driftPerMille...options.driftPerMille)
        if drift != 0 { coverage.note(.clockDrift) }
        let manager = SimulatedManager(
            id: id, founders: founders,
            disk: SimulatedDisk(syncMicroseconds: options.syncMicroseconds, chance: chance, coverage: coverage),
            secrets: SeededRandom(seed: options.seed ^ id << 32), clockPerMille: 1000 + drift)
        if let state { try manager.install(state) }
        managers.append(manager)
        lastManagerID = max(lastManagerID, id)
        try start(manager)
        return manager
    }

    /// The newest membership that any member has applied.
    var membership: Membership { memberships.current }

    /// Removes a manager permanently.
    func retire(_ manager: SimulatedManager) {
        manager.process?.end()
        manager.process = nil
        manager.retire()
        // Keep it alive: its process refers to it and may still have events scheduled.
        retired.append(manager)
        managers.removeAll { $0 === manager }
    }

    /// Ends all managers, and restores the backup on a new machine. Only the data's history continues.
    func replaceManagers(by backup: ClusterTables) throws {
        for manager in managers { retire(manager) }
        let id = newManagerID()
        var node = Self.machineNode(Self.machineID(Int(id)), member: id)
        // The machine has no agent. Down without a cause, it would count as shut down, and get the leases of a reboot.
        node.status.cause = .heartbeatFailure
        let state = try SoleManager(backup).successor(staying: node, at: time)
        checker = RaftChecker(after: state.index)
        memberships = MembershipChecker(founding: Membership(voters: [id]))
        clusterChecker = ClusterChecker()
        withdrawalChecker.noteRestore(of: state, at: now)
        replicas.noteRestore(of: backup)
        waits = WaitFacts(restoredAt: time, unheard: Set(workers(backup).map(\.id)))
        leaseTrap = nil
        _ = try addManager(id, founders: [], state: state)
    }

    func agent(_ id: NodeID) -> SimulatedAgent? { agents.first { $0.id == id } }

    /// Rejoins a removed worker's machine as a new node.
    func replaceAgent(_ id: NodeID) {
        guard let index = agents.firstIndex(where: { $0.id == id }) else { return }
        agents[index].retire()
        lastNode += 1
        agents[index] = SimulatedAgent(Self.nodeID(lastNode), name: "worker-\(lastNode)", in: self)
        agents[index].start()
    }

    func start(_ manager: SimulatedManager) throws {
        guard manager.process == nil, !manager.isRetired else { return }
        if manager.isCorruptionDue {
            manager.isCorruptionDue = false
            if let place = manager.disk.corrupt() { trace("manager \(manager.id): a bit has turned in \(place)") }
        }
        manager.disk.trouble = nil
        let cuts = manager.disk.cuts
        do {
            manager.process = try ManagerProcess(manager, in: self)
        } catch let failure as Failure {
            return try refused(manager, failure)
        }
        if manager.disk.isDamaged {
            throw Violation.safety("manager \(manager.id) started from a damaged disk and did not notice")
        }
        coverage.note(.restarted)
        if manager.disk.cuts > cuts { coverage.note(.tornTailCut) }
        trace("manager \(manager.id) starts")
    }

    private func refused(_ manager: SimulatedManager, _ failure: Failure) throws {
        switch manager.disk.trouble {
        case .powerLost?:
            coverage.note(.crashAtDiskOperation)
            manager.disk.cutPower()
        case .full?: break
        case nil:
            guard manager.disk.isDamaged, [.dataLoss, .failedPrecondition].contains(failure.code) else {
                throw Violation.safety("manager \(manager.id) does not start: \(failure)")
            }
            coverage.note(.damageRefused)
            if !isCalm, try loseDisk(of: manager) { return }
            manager.disk.repair()
        }
        restartLater(manager)
    }

    /// The process or the machine dies.
    func crash(_ manager: SimulatedManager, losesPower: Bool, restartingAfter delay: Microseconds? = nil) {
        guard let process = manager.process else { return }
        trace("manager \(manager.id) \(losesPower ? "loses power" : "is killed")")
        if losesPower { process.breakWrites() }
        process.end()
        manager.process = nil
        if losesPower { manager.disk.cutPower() }
        restartLater(manager, after: delay)
    }

    /// Handles a process that stopped because its disk failed.
    func ended(_ manager: SimulatedManager, _ failure: Failure) throws {
        switch manager.disk.trouble {
        case .powerLost?:
            coverage.note(.crashAtDiskOperation)
            crash(manager, losesPower: true)
        case .full?: crash(manager, losesPower: false)
        case nil: throw Violation.safety("manager \(manager.id) ended: \(failure)")
        }
    }

    private func restartLater(_ manager: SimulatedManager, after delay: Microseconds? = nil) {
        scheduler.after(delay ?? restartDelay) { [self] in try start(manager) }
    }

    private var restartDelay: Microseconds {
        if isCalm { return 50_000 }
        if chance.percent(options.quickRestartPercent) { return chance.pick(1_000...300_000) }
        return chance.pick(20_000...(chance.percent(80) ? 2_000_000 : 15_000_000))
    }

    func wallClock(of id: RaftID) -> Timestamp {
        Timestamp(nanoseconds: Int64(1_700_000_000_000_000 + now + (manager(id)?.wallOffset ?? 0)) * 1000)
    }

    func membershipApplied(_ membership: Membership, at index: LogIndex) throws(Violation) {
        guard let before = try memberships.applied(membership, at: index) else { return }
        trace("members: voters \(membership.voters) + \(membership.outgoingVoters), learners \(membership.learners)")
        coverage.note(.membershipsCompared)
        if membership.isJoint { noteJointChange(from: before, to: membership) }
        if membership.learners.contains(where: { !before.contains($0) }) { coverage.note(.learnerAdded) }
        if membership.voters.contains(where: { before.learners.contains($0) }) { coverage.note(.learnerPromoted) }
        if before.voters.contains(where: { !membership.contains($0) }) { coverage.note(.voterRemoved) }
        if membership.learners.contains(where: { before.voters.contains($0) }) { coverage.note(.voterDemoted) }
    }

    private func noteJointChange(from before: Membership, to membership: Membership) {
        coverage.note(.changedJointly)
        if machines.isEmpty { return }
        let incoming = membership.voters.count { !before.voters.contains($0) }
        let outgoing = before.voters.count { !membership.voters.contains($0) }
        if incoming > 1 { coverage.note(.managersPromotedTogether) }
        if outgoing > 1 { coverage.note(.managersDemotedTogether) }
        if incoming > 0, outgoing > 0 { coverage.note(.managersSwapped) }
    }

    // MARK: The calm phase

    private func beginCalm() throws {
        trace("calm")
        isCalm = true
        network.isCalm = true
        network.heal()
        for manager in managers {
            manager.disk.isFull = false
            manager.disk.operationsLeft = nil
            manager.disk.syncMicroseconds = options.syncMicroseconds
            manager.isCorruptionDue = false
            manager.process?.directivesLeft = nil
            manager.process?.pausedUntil = 0
            manager.process?.suspendedUntil = 0
            try start(manager)
        }
        for agent in agents {
            agent.cutOffUntil = 0
            agent.partedFrom = [:]
            agent.leases.partedFromWorkersUntil = 0
            agent.tablesBusyUntil = 0
            agent.start()
        }
    }

    var leader: ManagerProcess? {
        managers.compactMap(\.process).filter { $0.node.role == .leader }.max { $0.node.term < $1.node.term }
    }

    /// Whether a probe write has gone through the leader and reached all members.
    private var isConverged: Bool {
        guard rolesAreSettled, let leader, let index = probedIndex(leader) else { return false }
        return leader.node.membership.members.allSatisfy { id in
            guard let process = manager(id)?.process else { return false }
            return process.tables.index >= index && process.tables.index == leader.tables.index
                && process.node.leader == leader.id && process.node.membership == leader.node.membership
        }
    }

    private func probedIndex(_ leader: ManagerProcess) -> LogIndex? {
        if case .applied(let index)? = probe { return index }
        if probe == nil {
            probe = .proposed
            leader.propose(Transaction([], time: .zero)) { [self] outcome in
                if case .success(let index) = outcome { probe = .applied(at: index) } else { probe = nil }
            }
        }
        return nil
    }

    private var calm: Microseconds { agents.isEmpty ? Self.calm : Self.calmWithServices }

    private func requireConvergence() throws(Violation) {
        if isConverged {
            for process in managers.compactMap(\.process) {
                try checker.compare(process.tables, of: process.id, coverage)
            }
            guard let servicesProblem else { return }
            throw .liveness("the services do not come to rest: \(servicesProblem)")
        }
        let states = managers.map { manager in
            guard let process = manager.process else { return "manager \(manager.id) is down" }
            let node = process.node
            return "manager \(manager.id): \(node.role) of term \(node.term), leader \(node.leader ?? 0), last "
                + "\(node.lastIndex), committed \(node.commitIndex), applied \(node.appliedIndex), voters "
                + "\(node.membership.voters), learners \(node.membership.learners)"
        }
        throw .liveness(
            "no common state \(calm / 1_000_000) s after the last fault; " + states.joined(separator: "; "))
    }
}

/// Jobs, whose containers exit successfully after a while.
extension Simulation {
    static let jobImage = "job"

    func newJob(_ number: UInt64, _ networks: [NetworkAttachmentSpec]) -> Service {
        let completions = UInt64(chance.pick(1...6))
        var spec = ServiceSpec(
            name: "job-\(number)", task: TaskSpec(container: ContainerSpec(image: Self.jobImage)),
            mode: number % 4 == 0
                ? .globalJob : .replicatedJob(completions: completions, concurrent: UInt64(chance.pick(1...3))))
        spec.task.networks = networks
        spec.task.restart = RestartPolicy(
            condition: .onFailure, delay: .milliseconds(chance.pick([0, 200, 2_000]) ?? 0))
        let id = ServiceID(value: UInt128(1_000 + number))
        guard options.hasSchedules else { return ServiceUpdates.created(id, spec, now: time) }
        let labels: [JobSchedule.Label: String?] = [
            .times: "* * * * *", .timeout: "\(chance.pick(2...8))s",
            .concurrency: chance.pick(JobSchedule.Concurrency.allCases)?.rawValue,
        ]
        for (label, text) in labels { spec.labels[label.rawValue] = text }
        // The containers of other images never exit.
        if chance.percent(60) { spec.task.container.image = "v1" }
        return ServiceUpdates.started(ServiceUpdates.created(id, spec, now: time), now: time)
    }

    /// Turns a scheduled job into one that runs once. It waits until the runs are over, which may take their timeout.
    func unscheduling(_ job: Service, _ tables: ClusterTables) -> [Change] {
        let isStopped = tables.tasks(of: job.id).allSatisfy { $0.desiredState > .running || $0.status.state.isTerminal }
        // A timeout follows the wall clock, like its schedule, so a clock that was set back puts it off.
        guard isStopped && JobProgress(job, in: tables).areAllOver || options.clockJumps > 0 else { return [] }
        return update(job) {
            $0.labels = [:]
            $0.task.container.image = Self.jobImage
            $0.task.forceUpdate += 1
        }
    }

    /// Why a job is not done; nil if it is.
    func problem(ofJob service: Service, _ tables: ClusterTables) -> String? {
        if service.isCommand { return "the command \(service.spec.name) outlasts its client" }
        if service.spec.schedule != nil { return "a run of \(service.spec.name) outlasts its timeout" }
        let tasks = tables.tasks(of: service.id).filter { task in
            // A global job's slot on a removed node is never completed.
            task.serviceVersion == service.taskVersion
                && (task.slot > 0 || task.nodeID.map { tables.nodes[$0] != nil } ?? false)
        }
        let slots = Dictionary(grouping: tasks, by: TaskSlot.init(of:))
        let done = slots.values.count { $0.contains { $0.status.state == .complete } }
        var wanted = slots.count
        if case .replicatedJob(let completions, _) = service.spec.mode { wanted = Int(completions) }
        if done == wanted { return nil }
        let states = tasks.map { "\($0.slot):\($0.status.state):\($0.status.error)" }
        return "\(service.spec.name) has \(done) of \(wanted) complete (\(states.joined(separator: " ")))"
    }
}

import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

@Suite struct AgentTests {
    private var agent = Agent() { didSet { agent.assertSound() } }
    private var random = SeededRandom(seed: 3)
    private var sequence: UInt64 = 0
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let clock = Timestamp(nanoseconds: 42)
    private let container = ContainerStatus(containerID: "c", pid: 7)

    private mutating func task(_ change: (inout ClusterTask) -> Void = { _ in }) -> ClusterTask {
        var task = ClusterTask(
            id: TaskID(using: &random), serviceID: ServiceID(using: &random), slot: 1, nodeID: NodeID(using: &random),
            name: "web.1", serviceName: "web", serviceVersion: 1,
            spec: TaskSpec(container: ContainerSpec(image: "busybox")), status: TaskStatus(state: .assigned))
        change(&task)
        return task
    }

    private mutating func assign(
        _ items: [AssignmentItem], removals: [AssignmentKey] = [], complete: Bool = false, isLast: Bool = true
    ) -> [Agent.Directive] {
        sequence += 1
        return agent.onAssignments(
            AssignmentMessage(
                kind: complete ? .complete : .incremental, sequence: sequence, isLast: isLast, updates: items,
                removals: removals, managers: [], heartbeatPeriod: .seconds(5)),
            now: start, wallClock: clock)
    }

    private mutating func run(_ task: ClusterTask) {
        _ = assign([.task(task)])
        _ = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        _ = agent.onStarted(task.id, .success(container), now: start, wallClock: clock)
    }

    private func reported(_ directives: [Agent.Directive]) -> [TaskState] {
        directives.compactMap { if case .report(_, let status) = $0 { status.state } else { nil } }
    }

    @Test mutating func runsATaskStepByStep() {
        let task = task()
        let accepted = assign([.task(task)])
        #expect(reported(accepted) == [.accepted, .preparing])
        #expect(accepted.last == .prepare(task, [], []))
        let prepared = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        #expect(reported(prepared) == [.ready, .starting])
        #expect(prepared.last == .start(task.id))
        let started = agent.onStarted(task.id, .success(container), now: start, wallClock: clock)
        #expect(reported(started) == [.running])
        #expect(agent[task.id]?.status.isServing == true)
    }

    @Test mutating func aCompleteSetKeepsOnlyThePartsThatItNames() {
        let networks = [1, 2].map { Network(id: NetworkID(value: $0), spec: NetworkSpec(name: "n\($0)")) }
        let services = networks.map {
            ServiceEndpoint(network: $0.id, service: ServiceID(value: 3), virtualIPs: [], name: "web")
        }
        let peer = AssignmentItem.peer(OverlayPeer(node: NodeID(value: 4), key: [1], endpoint: "10.1.1.1:4789"))
        _ = assign(networks.map { .network($0) } + services.map { .service($0) } + [peer], complete: true)
        let held = agent.digests()
        let sum = AssignmentItem.network(networks[0]).digest &+ AssignmentItem.service(services[0]).digest
        let first = ViewDigest(.network(networks[0].id), value: sum)
        #expect(held.count == 3 && held.starts(with: [ViewDigest(.peers, value: peer.digest), first]))
        let message = AssignmentMessage(
            kind: .complete, sequence: 1, updates: [], managers: [], heartbeatPeriod: .seconds(5), kept: [first])
        _ = agent.onAssignments(message, now: start, wallClock: clock)
        #expect(Array(agent.networks.values) == [networks[0]] && Array(agent.services.values) == [services[0]])
        #expect(agent.peers.isEmpty)
        let left = agent.digests()
        #expect(left == [first])
    }

    private mutating func writer(readOnly: Bool = false) -> ClusterTask {
        var mount = Mount(source: .volume(name: "data", copiesImageContent: true), target: "/d")
        mount.readOnly = readOnly
        return task { $0.spec.container.mounts = [mount] }
    }

    @Test(arguments: [true, false]) mutating func aTaskStartsOnlyAfterItsRivalHasExited(isNamedByNew: Bool) {
        var (old, new) = (writer(), writer())
        if isNamedByNew { new.rivals = [old.serviceID] } else { old.rivals = [new.serviceID] }
        run(old)
        run(new)
        #expect(agent[new.id]?.phase == .prepared && agent[new.id]?.status.cause == .volumeHasWriter)
        (old.rivals, old.desiredState) = ([ServiceID(value: 0)], .remove)
        _ = assign([.task(old)])
        #expect(agent[new.id]?.phase == .prepared && agent[new.id]?.status.error == "")
        let next = agent.onExited(old.id, ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
        #expect(next.contains(.start(new.id)))
    }

    @Test(arguments: [true, false]) mutating func aDatabaseWaitsForAnOutsideServer(getsLabel: Bool) {
        var database = task { $0.change { $0.isSoleServer = true } }
        let id = database.id
        _ = assign([.task(database)])
        let prepared = agent.onPrepared(id, .success(container), now: start, wallClock: clock)
        #expect(prepared.last == .searchServers(id, after: .zero))
        let found = agent.onServerSearch(id, server: "container old", now: start, wallClock: clock)
        #expect(reported(found) == [.ready] && agent[id]?.status.cause == .volumeHasWriter)
        #expect(agent[id]?.status.error.hasPrefix("waiting: container old serves") == true)
        let again = agent.onServerSearch(id, server: "container old", now: start, wallClock: clock)
        #expect(again == [.searchServers(id, after: .seconds(2))])
        let unchanged = assign([.task(database)])
        #expect(unchanged.count == 1 && agent[id]?.phase == .prepared)
        database.change { $0.isSoleServer = false }
        let next =
            getsLabel ? assign([.task(database)]) : agent.onServerSearch(id, server: nil, now: start, wallClock: clock)
        #expect(next.last == .start(id) && agent[id]?.status.error == "")
        let late = agent.onServerSearch(id, server: "container old", now: start, wallClock: clock)
        #expect(late.isEmpty)
    }

    @Test mutating func theWaitForComposesServerNamesTheMigration() throws {
        let database = task { $0.change { $0.isSoleServer = true } }
        _ = assign([.task(database)])
        _ = agent.onPrepared(database.id, .success(container), now: start, wallClock: clock)
        var server = try #require(OutsideServer<Int>(program: "postgres", cgroups: "", tasks: [], plain: []))
        #expect(!server.advice.contains("migrate compose"))
        server.isOfCompose = true
        _ = agent.onServerSearch(
            database.id, server: "container old", advice: server.advice, now: start, wallClock: clock)
        #expect(agent[database.id]?.status.error.contains("by itself. `swarmctl migrate compose` moves") == true)
    }

    @Test mutating func aDatabaseSearchesAgainAfterAnotherWait() {
        var database = task { $0.change { $0.isSoleServer = true } }
        run(database)
        database.desiredState = .ready
        _ = assign([.task(database)])
        let held = agent.onServerSearch(database.id, server: nil, now: start, wallClock: clock)
        database.desiredState = .running
        let released = assign([.task(database)])
        #expect(held.isEmpty && released.last == .searchServers(database.id, after: .zero))
    }

    @Test(arguments: [true, false], [true, false])
    mutating func onlyAnHeirWaitsForAStoppingPredecessor(isStopping: Bool, hasVolume: Bool) {
        var old = task()
        let new = task { ($0.serviceID, $0.handsOnVolumes) = (old.serviceID, true) }
        run(old)
        if isStopping { old.desiredState = .shutdown }
        var prepared = new
        if isStopping { prepared.desiredState = .ready }
        let accepted = assign([.task(new), .task(old)])
        #expect(accepted.contains(.prepare(prepared, [], [])))
        let isHeir = isStopping && hasVolume
        let early = agent.onPrepared(
            new.id, .success(container), sharesSlotVolume: isHeir, now: start, wallClock: clock)
        let late = agent.onExited(old.id, ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
        #expect(early.contains(.start(new.id)) == !isHeir && late.contains(.start(new.id)) == isHeir)
    }

    @Test mutating func aTaskInheritsNothingWhileAnotherOfItsSlotKeepsRunning() {
        var first = task()
        let second = task { $0.serviceID = first.serviceID }
        let third = task { ($0.serviceID, $0.handsOnVolumes) = (first.serviceID, true) }
        for task in [first, second] { run(task) }
        first.desiredState = .shutdown
        let accepted = assign([.task(first), .task(third)])
        #expect(accepted.contains(.prepare(third, [], [])))
    }

    @Test mutating func anUpdatesPreparedTaskKeepsNoRestartFromInheriting() {
        var old = task()
        let updated = task { ($0.serviceID, $0.desiredState) = (old.serviceID, .preparing) }
        var restart = task { ($0.serviceID, $0.handsOnVolumes) = (old.serviceID, true) }
        run(old)
        old.desiredState = .shutdown
        let accepted = assign([.task(old), .task(updated), .task(restart)])
        restart.desiredState = .ready
        #expect(accepted.contains(.prepare(restart, [], [])))
    }

    @Test mutating func readersAndAllowedWritersStart() {
        let old = writer()
        var (reader, second) = (writer(readOnly: true), writer())
        (reader.rivals, second.rivals) = ([old.serviceID], [old.serviceID])
        for task in [old, reader, second] { run(task) }
        #expect(agent[reader.id]?.phase == .running && agent[second.id]?.phase == .prepared)
        second.rivals = []
        let next = assign([.task(second)])
        #expect(next.contains(.start(second.id)))
    }

    @Test mutating func aGracePeriodEndsBeforeTheTaskIsReplaced() {
        var limited = task { $0.stopsAfter = .seconds(30) }
        limited.change { $0.killsAfter = .seconds(38) }
        run(limited)
        agent.onSessionEnd(now: start)
        _ = agent.onTick(now: start + .seconds(30), wallClock: clock)
        #expect(agent.nextWakeUp == start + .seconds(38))
        let last = agent.onTick(now: start + .seconds(38), wallClock: clock)
        #expect(last == [.stop(limited.id, signal: "KILL", grace: .zero)] && agent.nextWakeUp == nil)
    }

    @Test mutating func aLeaseDecidesWhetherATaskStartsAndRunsOn() {
        let leased = task { $0.stopsAfter = .seconds(30) }
        let (id, grantor) = (LeaseID(value: 1), NodeID(value: 2))
        let lease = WriterLease(
            id: id, node: NodeID(value: 1), slot: .init(of: leased), volumes: [], grantor: grantor,
            duration: .seconds(17))
        var holder = LeaseHolder(orders: [LeaseOrder(lease: lease)])
        _ = agent.onLeases(holder.standings, now: start, wallClock: clock)
        run(leased)
        #expect(agent[leased.id]?.phase == .prepared)
        holder.onRenewal(of: [id], by: grantor, sentAt: start)
        let next = agent.onLeases(holder.standings, now: start, wallClock: clock)
        #expect(next.contains(.start(leased.id)))
        _ = agent.onStarted(leased.id, .success(ContainerStatus(containerID: "c")), now: start, wallClock: clock)
        agent.onSessionEnd(now: start)
        #expect(agent.nextWakeUp == nil)
        _ = agent.onExited(
            leased.id, ContainerExit(code: 137, finishedAt: clock), now: start + .seconds(17), wallClock: clock)
        #expect(agent[leased.id]?.status.cause == .managersUnreachable)
    }

    @Test mutating func aTaskGetsItsStopSignalShortlyBeforeItsLeaseEnds() {
        let (leased, other) = (task(), task())
        let lease = WriterLease(
            id: LeaseID(value: 1), node: NodeID(value: 1), slot: .init(of: leased), volumes: [],
            grantor: NodeID(value: 2), duration: .seconds(17))
        var holder = LeaseHolder()
        holder.onAnswer([LeaseOrder(lease: lease)], on: lease.node, sentAt: start)
        _ = agent.onLeases(holder.standings, now: start, wallClock: clock)
        run(leased)
        run(other)
        let early = agent.onLeasesKnown(until: start + .seconds(13), wallClock: clock)
        let uninformed = agent.onTick(now: start + .seconds(14), wallClock: clock)
        #expect(early.isEmpty && uninformed.isEmpty)
        let due = agent.onLeasesKnown(until: start + .seconds(14), wallClock: clock)
        let spec = leased.spec.container
        #expect(due.last == .stop(leased.id, signal: spec.stopSignal, grace: spec.stopGracePeriod))
        _ = agent.onExited(
            leased.id, ContainerExit(code: 0, finishedAt: clock), now: start + .seconds(15), wallClock: clock)
        #expect(agent[leased.id]?.status.cause == .managersUnreachable && agent[other.id]?.phase == .running)
    }

    @Test mutating func aPreparationReportsEachActivityOnce() {
        let task = task()
        _ = assign([.task(task)])
        func report(_ message: String) -> [Agent.Directive] {
            [.report(task.id, TaskStatus(state: .preparing, timestamp: clock, message: message))]
        }
        #expect(agent.onPreparing(task.id, activity: nil).isEmpty)
        #expect(agent.onPreparing(task.id, activity: "pulling") == report("pulling"))
        #expect(agent.onPreparing(task.id, activity: "pulling").isEmpty)
        #expect(agent.onPreparing(task.id, activity: nil) == report("preparing"))
        _ = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        #expect(agent.onPreparing(task.id, activity: "pulling").isEmpty)
    }

    /// A node that is cut off from the managers cannot know that they start a replacement task.
    @Test mutating func r30ATaskWithADisconnectTimeoutStopsWithoutManagerContact() throws {
        let limited = task { $0.stopsAfter = .seconds(60) }
        let steady = task()
        run(limited)
        run(steady)
        #expect(agent.nextWakeUp == nil)
        agent.onSessionEnd(now: start)
        #expect(agent.nextWakeUp == start + .seconds(60))
        // Opening a session does not count as contact; only a message from a manager does.
        _ = agent.onSession()
        agent.onSessionEnd(now: start + .seconds(30))
        #expect(agent.nextWakeUp == start + .seconds(60))
        _ = assign([])
        #expect(agent.nextWakeUp == nil)
        agent.onSessionEnd(now: start + .seconds(40))
        #expect(agent.onTick(now: start + .seconds(99), wallClock: clock) == [])
        let directives = agent.onTick(now: start + .seconds(100), wallClock: clock)
        #expect(directives.last == .stop(limited.id, signal: "", grace: .seconds(10)))
        #expect(agent[limited.id]?.status.isServing == false && agent[steady.id]?.phase == .running)
        _ = agent.onExited(
            limited.id, ContainerExit(code: 143, finishedAt: clock), now: start + .seconds(101), wallClock: clock)
        let status = try #require(agent[limited.id]?.status)
        #expect(status.state == .shutdown && status.error.hasPrefix("stopped: no manager was heard of for 60"))
        #expect(agent.nextWakeUp == nil)
    }

    @Test mutating func waitsInReadyUntilRunningIsWanted() {
        var task = task { $0.desiredState = .ready }
        _ = assign([.task(task)])
        let prepared = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        #expect(reported(prepared) == [.ready])
        task.desiredState = .running
        #expect(assign([.task(task)]).contains(.start(task.id)))
    }

    /// `shutdown`: an update, a rollback or a drained node. `remove`: fewer replicas or a removed service. nil: the
    /// managers no longer know the task.
    @Test(arguments: [TaskState.shutdown, .remove, nil])
    mutating func drainsATaskThatOthersReachBeforeStoppingIt(desired: TaskState?) {
        var task = task { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        run(task)
        task.desiredState = desired ?? .running
        let withdrawn = desired == nil ? assign([], removals: [.task(task.id)]) : assign([.task(task)])
        #expect(!withdrawn.contains { if case .stop = $0 { true } else { false } })
        #expect(agent[task.id]?.status.isServing == false)
        #expect(agent.nextWakeUp == start + .seconds(2))
        #expect(agent.onTick(now: start + .seconds(1), wallClock: clock).isEmpty)
        let stopped = agent.onTick(now: start + .seconds(2), wallClock: clock)
        #expect(stopped.last == .stop(task.id, signal: "", grace: .seconds(10)))
        let ended = agent.onExited(
            task.id, ContainerExit(code: 143, finishedAt: clock), now: start, wallClock: clock)
        #expect(reported(ended) == [.shutdown])
    }

    @Test(arguments: ["worker", "published", "has listened"])
    mutating func drainingEndsEarlyOnlyForATaskThatCannotHaveClients(kind: String) {
        let attachment = NetworkAttachment(network: NetworkID(value: 7), address: IPv4Address(10, 0, 0, 2))
        var task = task { $0.networks = [attachment] }
        if kind == "published" { task.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        run(task)
        if kind != "worker" { _ = agent.onPorts(task.id, [80], now: start, wallClock: clock) }
        if kind != "published" { _ = agent.onPorts(task.id, [], now: start, wallClock: clock) }
        let whileRunning = agent.onNoClients(task.id)
        task.desiredState = .shutdown
        let withdrawn = assign([.task(task)])
        #expect(whileRunning.isEmpty && agent.nextWakeUp == start + .seconds(2))
        #expect(withdrawn.contains(.findListener(task.id)) == (kind == "worker"))
        guard kind == "worker" else { return }
        let (first, second) = (agent.onNoClients(task.id), agent.onNoClients(task.id))
        #expect(first.last == .stop(task.id, signal: "", grace: .seconds(10)) && second.isEmpty)
    }

    @Test mutating func aTaskThatAllNodesHaveDroppedDrainsUntilItsLastClientHasLeft() {
        var task = task { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        run(task)
        var message = AssignmentMessage(
            kind: .incremental, sequence: sequence + 1, updates: [], managers: [], heartbeatPeriod: .seconds(5))
        message.droppedTasks = [task.id]
        let whileWanted = agent.onAssignments(message, now: start, wallClock: clock)
        task.desiredState = .shutdown
        message.updates = [.task(task)]
        let withdrawn = agent.onAssignments(message, now: start, wallClock: clock)
        #expect(whileWanted.isEmpty && withdrawn.last == .awaitClients(task.id, ports: [80]))
        #expect(agent.isDraining(task.id) && agent.nextWakeUp == start + .seconds(2))
        let stopped = agent.onNoClients(task.id)
        #expect(stopped.last == .stop(task.id, signal: "", grace: .seconds(10)) && !agent.isDraining(task.id))
    }

    /// If the managers keep routing clients to the task, no other task is serving.
    @Test(arguments: [true, false]) mutating func theLastServingTaskKeepsServingUntilItExits(isLed: Bool) {
        let network = NetworkID(value: 7)
        let address = IPv4Address(10, 0, 0, 2)
        var task = task { $0.networks = [NetworkAttachment(network: network, address: address)] }
        run(task)
        task.desiredState = .shutdown
        let endpoint = NetworkEndpoint(
            network: network, task: task.id, node: NodeID(value: 1), address: address, serviceName: "web",
            taskName: "web.1", aliases: [], isServing: isLed, ports: [])
        let stop = Agent.Directive.stop(task.id, signal: "", grace: .seconds(10))
        let told = assign([.endpoint(Shared(endpoint)), .task(task)])
        #expect(told.contains(stop) == isLed && agent[task.id]?.status.isServing == isLed)
        #expect(agent.nextWakeUp == (isLed ? nil : start + .seconds(2)))
        _ = agent.onExited(task.id, ContainerExit(code: 143, finishedAt: clock), now: start, wallClock: clock)
        #expect(agent[task.id]?.status.isServing == false)
    }

    @Test mutating func anUnrequestedExitIsCompleteOrFailedByExitCode() {
        for (code, state) in [(0, TaskState.complete), (3, .failed)] as [(Int32, TaskState)] {
            let task = task()
            run(task)
            let ended = agent.onExited(
                task.id, ContainerExit(code: code, finishedAt: clock), now: start, wallClock: clock)
            #expect(reported(ended) == [state])
            #expect(agent[task.id]?.status.container?.exitCode == code)
        }
    }

    @Test mutating func aFailedPreparationIsRejectedWithItsError() {
        let task = task()
        _ = assign([.task(task)])
        let failure = Failure(.notFound, "no such image")
        #expect(
            reported(agent.onPrepared(task.id, .failure(failure), now: start, wallClock: clock)) == [.rejected])
        #expect(agent[task.id]?.status.error == "no such image")
    }

    /// Its successor is waiting, and no program has started that could exit gracefully.
    @Test mutating func aTaskThatHasNotRunIsStoppedWithoutAGracePeriod() {
        var task = task { $0.desiredState = .ready }
        _ = assign([.task(task)])
        _ = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        task.desiredState = .shutdown
        #expect(assign([.task(task)]).last == .stop(task.id, signal: "", grace: .zero))
    }

    @Test mutating func aTaskThatIsNoLongerAssignedIsStoppedAndRemoved() {
        let task = task()
        run(task)
        #expect(assign([], complete: true).last == .stop(task.id, signal: "", grace: .seconds(10)))
        let ended = agent.onExited(
            task.id, ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
        #expect(ended.last == .remove(task.id))
        agent.onRemoved(task.id)
        #expect(agent.tasks.isEmpty)
    }

    @Test mutating func r45NothingIsKeptOfTasksThatAreGone() {
        func size(_ agent: Agent) -> Int {
            var text = ""
            dump(agent, to: &text)
            return text.count
        }
        for number in 0..<1_000 {
            let task = task {
                if number % 2 == 0 { $0.spec.container.healthcheck = Healthcheck(test: ["CMD", "ok"]) }
                if number % 3 == 0 { $0.spec.container.readiness = Readiness(.tcp(80)) }
            }
            run(task)
            _ = assign([], removals: [.task(task.id)])
            _ = agent.onExited(task.id, ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
            if number % 5 == 0 { agent.onRemovalFailed(task.id, now: start) }
            agent.onRemoved(task.id)
        }
        #expect(agent.tasks.isEmpty && agent.nextWakeUp == nil)
        #expect(size(agent) == size(Agent()))
    }

    @Test mutating func aFailedRemovalIsRetriedWithBackoff() {
        let task = task()
        run(task)
        _ = assign([], complete: true)
        let ended = agent.onExited(task.id, ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
        #expect(ended.last == .remove(task.id))
        agent.onRemovalFailed(task.id, now: start)
        #expect(agent[task.id]?.phase == .removing)
        #expect(agent.nextWakeUp == start + .seconds(1))
        #expect(agent.onTick(now: start + .seconds(1), wallClock: clock) == [.remove(task.id)])
        #expect(agent.nextWakeUp == nil)
        agent.onRemovalFailed(task.id, now: start + .seconds(1))
        #expect(agent.nextWakeUp == start + .seconds(3))
        agent.onRemoved(task.id)
        #expect(agent.tasks.isEmpty)
        #expect(agent.nextWakeUp == nil)
    }

    @Test mutating func aCompleteAssignmentSetIsAppliedOnlyAfterItsLastPart() {
        let first = task()
        let second = task()
        run(first)
        #expect(assign([.task(second)], complete: true, isLast: false).isEmpty)
        _ = assign([.task(first)], complete: true)
        #expect(agent[first.id]?.phase == .running)
        #expect(agent[second.id]?.phase == .preparing)
    }

    @Test mutating func anEndedTaskThatIsUnknownHereIsNotRunAgain() {
        let task = task { $0.status = TaskStatus(state: .failed) }
        #expect(assign([.task(task)]).isEmpty)
        #expect(agent.tasks.isEmpty)
    }

    /// A power failure lost the record, and the reboot ended the container.
    @Test(arguments: [TaskState.starting, .running])
    mutating func aStartedTaskThatIsUnknownHereIsLostAndNotRunAgain(_ state: TaskState) {
        let task = task { $0.status = TaskStatus(state: state) }
        let directives = assign([.task(task)], complete: true)
        #expect(reported(directives) == [.failed])
        #expect(!directives.contains { if case .prepare = $0 { true } else { false } })
        #expect(agent[task.id]?.phase == .ended)
    }

    /// Nothing was lost: the task's container has never run.
    @Test mutating func aTaskThatWasOnlyPreparedAndIsUnknownHereBeginsAnew() {
        let task = task { $0.status = TaskStatus(state: .ready) }
        #expect(reported(assign([.task(task)], complete: true)) == [.accepted, .preparing])
    }

    @Test mutating func isServingOnlyOnceHealthyAndStoppedWhenUnhealthy() {
        let task = task {
            $0.spec.container.healthcheck = Healthcheck(test: ["CMD", "ok"], interval: .seconds(1), retries: 2)
        }
        run(task)
        #expect(agent[task.id]?.status.state == .starting)
        var now = start + .seconds(1)
        #expect(!agent.onTick(now: now, wallClock: clock).isEmpty)
        #expect(reported(agent.onHealthResult(task.id, exitCode: 0, now: now, wallClock: clock)) == [.running])
        #expect(agent[task.id]?.status.isServing == true)
        for _ in 0..<2 {
            now = now + .seconds(1)
            _ = agent.onTick(now: now, wallClock: clock)
            _ = agent.onHealthResult(task.id, exitCode: 1, output: "asking\nrefused\n", now: now, wallClock: clock)
        }
        #expect(agent[task.id]?.phase == .stopping)
        let ended = agent.onExited(
            task.id, ContainerExit(code: 143, finishedAt: clock), now: now, wallClock: clock)
        #expect(agent[task.id]?.status.error == "task: unhealthy container (exit 143): refused")
        #expect(agent[task.id]?.status.quote == ": refused")
        #expect(reported(ended) == [.failed])
    }

    /// The service's settings take precedence; the image supplies the rest.
    @Test mutating func theImagesHealthCheckIsTakenWhereTheServiceHasNone() {
        let image = Healthcheck(test: ["CMD", "image"], interval: .seconds(2), retries: 1)
        let cases: [(Healthcheck?, Healthcheck?)] = [
            (nil, image),
            (Healthcheck(test: ["CMD", "own"]), Healthcheck(test: ["CMD", "own"], interval: .seconds(2), retries: 1)),
            (Healthcheck(test: ["NONE"]), nil),
        ]
        for (own, expected) in cases {
            let task = task { $0.spec.container.healthcheck = own }
            _ = assign([.task(task)])
            _ = agent.onPrepared(
                task.id, .success(container), imageHealthcheck: image, now: start, wallClock: clock)
            _ = agent.onStarted(task.id, .success(container), now: start, wallClock: clock)
            #expect(agent[task.id]?.status.state == (expected == nil ? .running : .starting))
            let probes = agent.onTick(now: start + .milliseconds(100), wallClock: clock)
            #expect(probes == (expected.map { [.probe(task.id, $0, timeout: .seconds(30))] } ?? []))
        }
    }

    @Test mutating func aRestartedDaemonKeepsARunningTaskAndReportsAnEnd() {
        let running = task()
        let exited = task()
        run(running)
        run(exited)
        let records = agent.tasks
        agent = Agent()
        for record in records {
            let found: RestoredContainer =
                record.task.id == running.id ? .running(container) : .exited(ContainerExit(code: 9, finishedAt: clock))
            _ = agent.onRestored(record, found, now: start, wallClock: clock)
        }
        #expect(Set(reported(agent.onSession())) == [.running, .failed])
        #expect(agent[running.id]?.phase == .running)
        #expect(agent[exited.id]?.status.container?.exitCode == 9)
    }

    @Test mutating func aTaskWhoseContainerIsGoneAfterARebootFails() throws {
        let task = task()
        run(task)
        let record = try #require(agent[task.id])
        agent = Agent()
        _ = agent.onRestored(record, .none, now: start, wallClock: clock)
        #expect(agent[task.id]?.status.state == .failed)
        #expect(agent[task.id]?.status.container?.exitCode == 255)
    }

    /// The daemon exited during the image pull, or just before the start.
    @Test(arguments: [TaskState.preparing, .ready, .starting])
    mutating func anUnstartedTaskIsPreparedAgainAfterADaemonRestart(state: TaskState) throws {
        var task = task { $0.desiredState = state == .starting ? .running : .ready }
        _ = assign([.task(task)])
        if state >= .ready { _ = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock) }
        let record = try #require(agent[task.id])
        #expect(record.status.state == state)
        agent = Agent()
        let found = agent.onRestored(
            record, state == .preparing ? .none : .unstarted, now: start, wallClock: clock)
        #expect(reported(found + agent.onSession()) == [.accepted])
        // The task's dependencies arrive with the assignments.
        task.status.state = min(state, .ready)
        #expect(reported(assign([.task(task)], complete: true)) == [.preparing])
        // The managers know that the task was started, so this record predates a power failure.
        agent = Agent()
        _ = agent.onRestored(record, .none, now: start, wallClock: clock)
        task.status.state = .running
        _ = assign([.task(task)], complete: true)
        #expect(agent[task.id]?.status.state == .failed)
    }

    /// Simulates a daemon restart that finds the record and a running container.
    private mutating func restart(_ record: TaskRecord) -> [Agent.Directive] {
        agent = Agent()
        return agent.onRestored(record, .running(container), now: start, wallClock: clock)
    }

    /// The daemon's exit may have cut the drain period short.
    @Test mutating func aTaskThatWasBeingWithdrawnIsNotStoppedAtOnceByTheNextDaemon() throws {
        var task = task { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        run(task)
        task.desiredState = .shutdown
        _ = assign([.task(task)])
        let directives = restart(try #require(agent[task.id]))
        #expect(!directives.contains { if case .stop = $0 { true } else { false } })
        #expect(agent[task.id]?.status.isServing == false)
        let stopped = agent.onTick(now: start + .seconds(2), wallClock: clock)
        #expect(stopped.last == .stop(task.id, signal: "", grace: .seconds(10)))
    }

    /// `service ps` shows how long the task has been running.
    @Test mutating func aHealthyTaskKeepsItsStatusAndTimestampAfterADaemonRestart() throws {
        let task = task {
            $0.spec.container.healthcheck = Healthcheck(test: ["CMD", "ok"], interval: .seconds(1), retries: 2)
        }
        run(task)
        _ = agent.onTick(now: start + .seconds(1), wallClock: clock)
        _ = agent.onHealthResult(task.id, exitCode: 0, now: start + .seconds(1), wallClock: clock)
        let record = try #require(agent[task.id])
        _ = restart(record)
        #expect(agent[task.id]?.status == record.status)
        let later = clock + .seconds(3600)
        _ = agent.onTick(now: start + .seconds(1), wallClock: later)
        _ = agent.onHealthResult(task.id, exitCode: 0, now: start + .seconds(1), wallClock: later)
        #expect(agent[task.id]?.status == record.status)
    }

    @Test mutating func aTaskThatStartedWhileTheDaemonWasAwayIsRunning() throws {
        let task = task()
        _ = assign([.task(task)])
        _ = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        let directives = restart(try #require(agent[task.id]))
        let record = try #require(agent[task.id])
        #expect(record.phase == .running)
        #expect(record.status.state == .running && record.status.isServing)
        #expect(directives.contains(.save(record)))
        #expect(reported(agent.onSession()) == [.running])
    }

    @Test mutating func aTaskThatStartedWhileTheDaemonWasAwayHasToPassItsHealthCheck() throws {
        let task = task {
            $0.spec.container.healthcheck = Healthcheck(test: ["CMD", "ok"], interval: .seconds(1), retries: 2)
        }
        _ = assign([.task(task)])
        _ = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        _ = restart(try #require(agent[task.id]))
        #expect(agent[task.id]?.status.state == .starting)
        #expect(agent[task.id]?.status.container?.health == .starting)
        let now = start + .seconds(1)
        _ = agent.onTick(now: now, wallClock: clock)
        #expect(reported(agent.onHealthResult(task.id, exitCode: 0, now: now, wallClock: clock)) == [.running])
    }

    @Test mutating func aRestartedDaemonGoesOnStoppingAndKeepsTheReason() throws {
        let task = task {
            $0.spec.container.healthcheck = Healthcheck(test: ["CMD", "ok"], interval: .seconds(1), retries: 1)
        }
        run(task)
        _ = agent.onTick(now: start + .seconds(1), wallClock: clock)
        _ = agent.onHealthResult(task.id, exitCode: 1, now: start + .seconds(1), wallClock: clock)
        let directives = restart(try #require(agent[task.id]))
        #expect(directives == [.stop(task.id, signal: "", grace: .seconds(10))])
        #expect(agent[task.id]?.phase == .stopping)
        let ended = agent.onExited(task.id, ContainerExit(code: 143, finishedAt: clock), now: start, wallClock: clock)
        #expect(reported(ended) == [.failed])
    }

    @Test mutating func aFailedStopIsRetriedWithExponentialBackoff() {
        var task = task()
        run(task)
        task.desiredState = .shutdown
        let stop = Agent.Directive.stop(task.id, signal: "", grace: .seconds(10))
        #expect(assign([.task(task)]).last == stop)
        var now = start
        for delay in [1, 2, 4, 8, 16, 32, 60, 60] {
            #expect(agent.nextWakeUp == nil)
            agent.onStopFailed(task.id, now: now)
            #expect(agent.nextWakeUp == now + .seconds(delay))
            now = now + .seconds(delay)
            #expect(agent.onTick(now: now, wallClock: clock) == [stop])
        }
        _ = agent.onExited(task.id, ContainerExit(code: 0, finishedAt: clock), now: now, wallClock: clock)
        agent.onStopFailed(task.id, now: now)
        #expect(agent.nextWakeUp == nil)
    }
}

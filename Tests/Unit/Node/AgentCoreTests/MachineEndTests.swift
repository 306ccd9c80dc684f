import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

/// During a machine shutdown, the agent stops its containers gracefully and starts no new ones.
@Suite struct MachineEndTests {
    private var agent = Agent() { didSet { agent.assertSound() } }
    private var random = SeededRandom(seed: 7)
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let clock = Timestamp(nanoseconds: 42)
    private let container = ContainerStatus(containerID: "c", pid: 7)

    private mutating func assign(_ change: (inout ClusterTask) -> Void = { _ in }) -> ClusterTask {
        var spec = TaskSpec(container: ContainerSpec(image: "busybox"))
        spec.container.stopSignal = "SIGQUIT"
        var task = ClusterTask(
            id: TaskID(using: &random), serviceID: ServiceID(using: &random), slot: 1, nodeID: NodeID(using: &random),
            name: "web.1", serviceName: "web", serviceVersion: 1, spec: spec, status: TaskStatus(state: .assigned))
        change(&task)
        _ = agent.onAssignments(
            AssignmentMessage(
                kind: .incremental, sequence: 1, isLast: true, updates: [.task(task)], removals: [], managers: [],
                heartbeatPeriod: .seconds(5)),
            now: start, wallClock: clock)
        return task
    }

    private mutating func prepare(_ task: ClusterTask) -> [Agent.Directive] {
        agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
    }

    private mutating func run(_ task: ClusterTask) {
        _ = prepare(task)
        _ = agent.onStarted(task.id, .success(container), now: start, wallClock: clock)
    }

    /// Runs a task of a service with one dependency.
    private mutating func run(_ name: String, after dependency: String) -> TaskID {
        let task = assign { $0.serviceName = name }
        var service = ServiceEndpoint(
            network: NetworkID(value: 1), service: task.serviceID, virtualIPs: [], name: name, aliases: [], stack: "")
        service.traits = ServiceTraits()
        service.traits?.dependencies = [dependency]
        let message = AssignmentMessage(
            kind: .incremental, sequence: 1, isLast: true, updates: [.service(service)], removals: [], managers: [],
            heartbeatPeriod: .seconds(5))
        _ = agent.onAssignments(message, now: start, wallClock: clock)
        run(task)
        return task.id
    }

    @Test mutating func aDependencyOutlastsItsDependentsForALimitedTime() {
        let ids = [run("web", after: "app"), run("app", after: "db"), run("db", after: "absent")]
        _ = agent.onMachineEnd(now: start, wallClock: clock)
        #expect(phases(ids) == [.stopping, .running, .running])
        _ = agent.onExited(ids[0], ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
        #expect(phases(ids) == [.ended, .stopping, .running])
        _ = agent.onTick(now: start + .seconds(120), wallClock: clock)
        #expect(phases(ids) == [.ended, .stopping, .stopping])
    }

    @Test mutating func servicesInACycleStopTogether() {
        let ids = [run("a", after: "b"), run("b", after: "a")]
        _ = agent.onMachineEnd(now: start, wallClock: clock)
        #expect(phases(ids) == [.stopping, .stopping])
    }

    private func phases(_ ids: [TaskID]) -> [TaskRecord.Phase] { ids.compactMap { agent[$0]?.phase } }

    @Test mutating func aRunningTaskIsWithdrawnThenStoppedWithItsStopSignal() throws {
        let task = assign { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        run(task)
        let withdrawn = agent.onMachineEnd(now: start, wallClock: clock)
        #expect(!withdrawn.contains { if case .stop = $0 { true } else { false } })
        #expect(agent[task.id]?.status.isServing == false && !agent.isAtRest)
        let stopped = agent.onTick(now: start + .seconds(2), wallClock: clock)
        #expect(stopped.last == .stop(task.id, signal: "SIGQUIT", grace: .seconds(10)))
        _ = agent.onExited(task.id, ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
        // Not `complete`: the task must be replaced, whatever the restart policy says about successful exits.
        let status = try #require(agent[task.id]?.status)
        #expect(status.state == .shutdown && status.error == "stopped: its machine was shut down")
        #expect(agent.isAtRest)
    }

    @Test mutating func noTaskStartsDuringAMachineShutdown() {
        let (preparing, starting) = (assign(), assign())
        #expect(prepare(starting).last == .start(starting.id))
        #expect(agent.onMachineEnd(now: start, wallClock: clock) == [])
        #expect(!agent.isAtRest)
        #expect(!prepare(preparing).contains(.start(preparing.id)))
        let late = assign()
        #expect(agent[late.id]?.phase == .accepted)
        // A container whose start was already in progress is stopped immediately.
        let started = agent.onStarted(starting.id, .success(container), now: start, wallClock: clock)
        #expect(started.last == .stop(starting.id, signal: "SIGQUIT", grace: .seconds(10)))
        _ = agent.onExited(starting.id, ContainerExit(code: 0, finishedAt: clock), now: start, wallClock: clock)
        #expect(agent.isAtRest)
    }
}

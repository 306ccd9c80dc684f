import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

/// A task with a volume, whose health check has two retries.
@Suite struct DataTaskTests {
    private var agent = Agent() { didSet { agent.assertSound() } }
    private var now = Instant(nanoseconds: 1_000_000_000)
    private let clock = Timestamp(nanoseconds: 42)
    private let container = ContainerStatus(containerID: "c", pid: 7)

    private mutating func assign(_ task: ClusterTask) {
        let message = AssignmentMessage(
            kind: .incremental, sequence: 1, updates: [.task(task)], managers: [], heartbeatPeriod: .seconds(5))
        _ = agent.onAssignments(message, now: now, wallClock: clock)
    }

    private mutating func run(version: UInt64 = 2, _ change: (inout ClusterTask) -> Void = { _ in }) -> ClusterTask {
        var spec = ContainerSpec(image: "app:2")
        spec.healthcheck = Healthcheck(test: ["CMD", "check"], interval: .seconds(10), retries: 2)
        spec.mounts = [Mount(source: .volume(name: "data", copiesImageContent: true), target: "/data")]
        var task = ClusterTask(
            id: TaskID(value: UInt128(version)), serviceID: ServiceID(value: 1), slot: 1, name: "app.1",
            serviceName: "app", serviceVersion: version, spec: TaskSpec(container: spec),
            status: TaskStatus(state: .assigned))
        change(&task)
        assign(task)
        _ = agent.onPrepared(task.id, .success(container), now: now, wallClock: clock)
        _ = agent.onStarted(task.id, .success(container), now: now, wallClock: clock)
        return task
    }

    /// Fails a check every ten seconds, and returns the seconds until the task is stopped.
    private mutating func secondsOfFailures(_ task: ClusterTask) -> Int? {
        for seconds in stride(from: 10, through: 900, by: 10) {
            now = now + .seconds(10)
            _ = agent.onHealthResult(task.id, exitCode: 1, now: now, wallClock: clock)
            if agent[task.id]?.phase == .stopping { return seconds }
        }
        return nil
    }

    private mutating func end(_ task: ClusterTask, outlastsGrace: Bool) -> TaskStatus? {
        var stopped = task
        stopped.desiredState = .shutdown
        assign(stopped)
        var exit = ContainerExit(code: 137, finishedAt: clock)
        exit.outlastedGrace = outlastsGrace
        _ = agent.onExited(task.id, exit, now: now, wallClock: clock)
        return agent[task.id]?.status
    }

    @Test mutating func aNewVersionHasTenMinutes() {
        let task = run { $0.predecessorPorts = VersionPorts(taskVersion: 1, ports: [80], hasEntryPort: true) }
        let seconds = secondsOfFailures(task)
        #expect(seconds == 610)
    }

    @Test(arguments: [1, 2] as [UInt64]) mutating func aStartPeriodDoesNotShortenThem(version: UInt64) {
        let task = run(version: version) { $0.spec.container.healthcheck?.startPeriod = .seconds(10) }
        let seconds = secondsOfFailures(task)
        #expect(seconds == 610)
    }

    @Test(arguments: [true, false]) mutating func aHealthyDatabaseHasThemUntilItListens(listens: Bool) {
        let task = run(version: 1) { $0.spec.container.image = "postgres:17" }
        _ = agent.onHealthResult(task.id, exitCode: 0, now: now, wallClock: clock)
        _ = agent.onPorts(task.id, listens ? [5432] : [], now: now, wallClock: clock)
        let seconds = secondsOfFailures(task)
        #expect(seconds == (listens ? 20 : 610))
    }

    @Test(arguments: [true, false]) mutating func aFirstStartThatIsKilledUnheardIsMarked(listens: Bool) {
        let task = run(version: 1)
        _ = agent.onPorts(task.id, listens ? [80] : [], now: now, wallClock: clock)
        _ = secondsOfFailures(task)
        _ = agent.onExited(task.id, ContainerExit(code: 143, finishedAt: clock), now: now, wallClock: clock)
        #expect(agent[task.id]?.status.findings.contains(.killedSetUp) == !listens)
    }

    @Test(arguments: [10, 700]) mutating func anUnheardServerThatWasHealthyForLongIsNotMarked(seconds: Int) {
        let task = run(version: 1) { $0.spec.container.image = "postgres:17" }
        now = now + .seconds(seconds)
        _ = agent.onHealthResult(task.id, exitCode: 0, now: now, wallClock: clock)
        _ = secondsOfFailures(task)
        _ = agent.onExited(task.id, ContainerExit(code: 143, finishedAt: clock), now: now, wallClock: clock)
        #expect(agent[task.id]?.status.findings.contains(.killedSetUp) == (seconds == 10))
    }

    @Test(arguments: ["read-only", "no mount", "proven", "job"])
    mutating func otherTasksHaveTheirRetries(kind: String) {
        let task = run { task in
            switch kind {
            case "read-only": task.spec.container.mounts[0].readOnly = true
            case "no mount": task.spec.container.mounts = []
            case "proven": task.predecessorPorts = VersionPorts(taskVersion: 2, ports: [80], hasEntryPort: true)
            default: task.isOfJob = kind == "job"
            }
        }
        let seconds = secondsOfFailures(task)
        #expect(seconds == 20)
    }

    @Test(arguments: [true, false]) mutating func anyPortEndsTheExcuse(isLocal: Bool) {
        let task = run()
        #expect(agent.needsScan(beforeHealthOf: task.id))
        _ = agent.onPorts(task.id, isLocal ? [] : [80], local: isLocal ? [80: "::1"] : [:], now: now, wallClock: clock)
        let seconds = secondsOfFailures(task)
        #expect(seconds == 20)
    }

    @Test mutating func aTaskThatWasHealthyHasItsRetries() {
        let task = run()
        _ = agent.onHealthResult(task.id, exitCode: 0, now: now, wallClock: clock)
        let seconds = secondsOfFailures(task)
        #expect(seconds == 20)
    }

    @Test(arguments: [true, false]) mutating func aSpecThatHasBeenUpIsNoChange(wasUp: Bool) {
        let former = run()
        if wasUp { _ = agent.onHealthResult(former.id, exitCode: 0, now: now, wallClock: clock) }
        _ = end(former, outlastsGrace: false)
        let task = run(version: 3) { $0.spec.forceUpdate = 1 }
        let seconds = secondsOfFailures(task)
        #expect(seconds == (wasUp ? 20 : 610))
    }

    @Test(arguments: [1, 2]) mutating func aSpecThatCameUpLateIsSparedAtItsRestart(failures: Int) {
        let former = run()
        for exitCode in [Int32](repeating: 1, count: failures) + [0] {
            now = now + .seconds(10)
            _ = agent.onHealthResult(former.id, exitCode: exitCode, now: now, wallClock: clock)
        }
        #expect(agent[former.id]?.status.findings == (failures == 2 ? .lateStart : []))
        _ = end(former, outlastsGrace: false)
        let task = run(version: 3) {
            $0.predecessorPorts = VersionPorts(taskVersion: 3, ports: [80], hasEntryPort: true)
        }
        let seconds = secondsOfFailures(task)
        #expect(seconds == (failures == 2 ? 610 : 20))
    }

    @Test(arguments: [true, false], [true, false])
    mutating func onlyAKillWithDataIsNamed(hasData: Bool, outlastsGrace: Bool) throws {
        let task = run { if !hasData { $0.spec.container.mounts = [] } }
        let ended = end(task, outlastsGrace: outlastsGrace)
        let status = try #require(ended)
        let isNamed = hasData && outlastsGrace
        #expect(status.state == .shutdown && status.cause == (isNamed ? .graceExpired : nil))
        #expect(status.error.hasPrefix("killed after stop_grace_period (10 seconds)") == isNamed)
    }
}

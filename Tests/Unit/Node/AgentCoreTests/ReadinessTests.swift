import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

@Suite struct ReadinessTests {
    private var agent = Agent() { didSet { agent.assertSound() } }
    private var random = SeededRandom(seed: 5)
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let clock = Timestamp(nanoseconds: 42)
    private let container = ContainerStatus(containerID: "c", pid: 7)
    private let readiness = Readiness(.tcp(5432), interval: .seconds(5), retries: 2)

    private mutating func run(_ change: (inout ContainerSpec) -> Void = { _ in }) -> ClusterTask {
        var spec = ContainerSpec(image: "db")
        spec.readiness = readiness
        change(&spec)
        let task = ClusterTask(
            id: TaskID(using: &random), serviceID: ServiceID(using: &random), slot: 1, nodeID: NodeID(using: &random),
            name: "db.1", serviceName: "db", serviceVersion: 1, spec: TaskSpec(container: spec),
            ports: [PortConfig(targetPort: 5432, publishedPort: 5432)], status: TaskStatus(state: .assigned))
        assign(task)
        _ = agent.onPrepared(task.id, .success(container), now: start, wallClock: clock)
        _ = agent.onStarted(task.id, .success(container), now: start, wallClock: clock)
        return task
    }

    private mutating func assign(_ task: ClusterTask) {
        _ = agent.onAssignments(
            AssignmentMessage(
                kind: .incremental, sequence: 1, updates: [.task(task)], managers: [], heartbeatPeriod: .seconds(5)),
            now: start, wallClock: clock)
    }

    /// Advances to the next probe and gives it this answer.
    private mutating func answer(_ task: ClusterTask, _ answer: String?, at now: inout Instant) throws
        -> [Agent.Directive]
    {
        now = try #require(agent.nextWakeUp)
        #expect(agent.onTick(now: now, wallClock: clock) == [.ask(task.id, readiness)])
        return agent.onReadinessAnswer(task.id, answer, now: now, wallClock: clock + (now - start))
    }

    @Test mutating func aTaskRunsAndServesOnceItIsReady() throws {
        let task = run()
        var now = start
        let waiting = try #require(agent[task.id]?.status)
        #expect(waiting.state == .running && !waiting.isServing && waiting.isUnready)
        #expect(waiting.message == "running, not ready" && waiting.error == "not ready yet")
        let refused = try answer(task, "port 5432: connection refused", at: &now)
        #expect(refused.count == 2, "saved and reported: \(refused)")
        #expect(agent[task.id]?.status.error == "not ready: port 5432: connection refused")
        #expect(agent[task.id]?.status.unquotedError == "not ready")
        #expect(agent[task.id]?.status.timestamp == clock, "nothing else is new")
        // An unchanged answer is not reported again.
        #expect(try answer(task, "port 5432: connection refused", at: &now) == [])
        let ready = try answer(task, nil, at: &now)
        let status = try #require(agent[task.id]?.status)
        #expect(status.isServing && !status.isUnready && status.error.isEmpty && status.message == "started")
        #expect(ready.last == .admit(task.id, true) && ready.contains(.report(task.id, status)))
        #expect(now < start + .seconds(2), "it is asked often until then")
        #expect(agent.nextWakeUp == now + .seconds(5))
    }

    @Test mutating func aTaskThatBecomesUnreadyKeepsRunningAndServesAgainOnceReady() throws {
        let task = run()
        var now = start
        _ = try answer(task, nil, at: &now)
        #expect(try answer(task, "busy", at: &now) == [], "once is a bad moment")
        #expect(agent[task.id]?.status.isServing == true)
        let lost = try answer(task, "busy", at: &now)
        #expect(lost.last == .admit(task.id, false))
        #expect(agent[task.id]?.phase == .running && agent[task.id]?.status.isServing == false)
        #expect(try answer(task, nil, at: &now).last == .admit(task.id, true))
        #expect(agent[task.id]?.status.isServing == true)
    }

    /// Otherwise a message that contains a timestamp would cause a write on the managers for every probe.
    @Test mutating func changingProbeMessagesAreRateLimited() throws {
        let task = run()
        var now = start
        var told = 0
        while now < start + .seconds(60) {
            if try !answer(task, "not yet at \(now.nanoseconds)", at: &now).isEmpty { told += 1 }
        }
        #expect((6...8).contains(told), "\(told)")
    }

    @Test mutating func aReadyTaskServesOnlyAfterPassingItsHealthCheck() throws {
        let minute = Duration.seconds(60)
        let task = run { $0.healthcheck = Healthcheck(test: ["CMD", "ok"], interval: minute, startInterval: minute) }
        var now = start
        _ = try answer(task, nil, at: &now)
        #expect(agent[task.id]?.status.state == .starting && agent[task.id]?.status.isServing == false)
        _ = agent.onHealthResult(task.id, exitCode: 0, now: now, wallClock: clock)
        #expect(agent[task.id]?.status.state == .running && agent[task.id]?.status.isServing == true)
    }

    @Test mutating func aStoppingTaskIsNoLongerProbed() throws {
        var task = run()
        var now = start
        _ = try answer(task, nil, at: &now)
        task.desiredState = .shutdown
        assign(task)
        #expect(agent[task.id]?.status.container?.isReady == nil && agent[task.id]?.status.isServing == false)
        #expect(agent.nextWakeUp == start + .seconds(2), "when it is told to stop")
        #expect(agent.onReadinessAnswer(task.id, nil, now: now, wallClock: clock) == [])
        #expect(agent[task.id]?.status.isServing == false)
    }

    /// The task's clients do not notice the restart.
    @Test(arguments: [true, false]) mutating func readinessSurvivesADaemonRestart(isReady: Bool) throws {
        let task = run()
        var now = start
        _ = try answer(task, isReady ? nil : "busy", at: &now)
        let record = try #require(agent[task.id])
        agent = Agent()
        _ = agent.onRestored(record, .running(container), now: now, wallClock: clock)
        #expect(agent[task.id]?.status.isServing == isReady)
        #expect(agent[task.id]?.status.container?.isReady == isReady)
    }

    @Test func anHTTPProbeSendsItsPathAndHeaders() {
        let probe = Readiness.HTTP(port: 80, path: "/ready?deep=1", headers: ["host": "shop.example", "X-Probe": "1"])
        let lines = String(decoding: probe.request, as: UTF8.self).split(
            separator: "\r\n", omittingEmptySubsequences: false)
        #expect(lines.first == "GET /ready?deep=1 HTTP/1.1" && lines.suffix(2) == ["", ""])
        #expect(lines.count { $0.lowercased().hasPrefix("host:") } == 1 && lines.contains("host: shop.example"))
        #expect(lines.contains("X-Probe: 1") && lines.contains("Connection: close"))
    }

    @Test(
        arguments: [
            ("HTTP/1.1 200 OK\r\n", nil), ("HTTP/1.0 302 Found\r\nLocation: /\r\n", nil), ("HTTP/1.1 204\n", nil),
            ("HTTP/1.1 503 Service Unavailable\r\n", "GET /ready at port 80: 503 Service Unavailable"),
            ("SSH-2.0-x\r\n", "GET /ready at port 80: the answer is not HTTP"),
            ("", "GET /ready at port 80: closed without an answer"),
        ] as [(String, String?)])
    func anHTTPProbeEvaluatesTheStatusLine(answer: String, fault: String?) {
        #expect(Readiness.HTTP(port: 80, path: "/ready").fault(in: Array(answer.utf8)) == fault)
    }
}

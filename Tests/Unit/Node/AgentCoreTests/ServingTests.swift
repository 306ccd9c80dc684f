import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import AgentCore

/// When a new task takes clients, and when it counts against its version.
@Suite struct ServingTests {
    enum Check: CaseIterable, Sendable { case nothing, health, probe }

    struct Row: Sendable {
        var routed: [UInt16] = []
        var published: [UInt16] = []
        /// The predecessor's ports. It routed or published ports 80 and 82.
        var former: [UInt16]?
        var open: Set<UInt16> = []
        var isAlone = false
        /// The second from which the task takes clients; nil for never.
        var serves: Int?
        /// Whether a check that passes lets it serve at once.
        var trustsCheck = false
        var lacks: UInt16?
        var firstAnswer: String?
        var hasAnswered = false
    }

    static let rows: [Row] = [
        Row(serves: 0),
        Row(former: [], serves: 0),
        Row(former: [90], isAlone: true, serves: 0),
        Row(former: [90, 91], open: [91], serves: 0),
        Row(former: [90], open: [92], serves: 10),

        Row(routed: [80], published: [81], former: [80, 90], open: [80, 81], serves: 0),
        Row(routed: [81], former: [80], open: [81], serves: 0),

        Row(routed: [80, 81], former: [80, 81], open: [80], lacks: 81),
        Row(routed: [80, 81], former: [80, 81], open: [80], isAlone: true, serves: 10, lacks: 81),
        Row(routed: [80], former: [80], isAlone: true, lacks: 80),
        Row(routed: [81], former: [80], open: [80], lacks: 81),
        Row(routed: [81], former: [90], open: [90], lacks: 81),
        Row(published: [80], former: [80], open: [90], lacks: 80),
        Row(published: [81], former: [80], open: [80], lacks: 81),
        Row(published: [80], former: [80], isAlone: true, serves: 0, lacks: 80),

        Row(routed: [80, 81], open: [80], isAlone: true, serves: 1),
        Row(routed: [80, 81], former: [80], open: [80], serves: 1),
        Row(routed: [80], isAlone: true),
        Row(published: [80, 81], former: [80, 81], open: [80], serves: 10),
        Row(published: [80, 81], open: [80], serves: 10, trustsCheck: true),
        Row(published: [81], former: [90], open: [90], serves: 10, trustsCheck: true),
        Row(published: [82], former: [80], open: [80], serves: 10, trustsCheck: true),
        Row(published: [80, 81], former: [80, 81], open: [80], isAlone: true, serves: 0),
        Row(published: [80], serves: 10, trustsCheck: true),
        Row(published: [80], isAlone: true, serves: 0),
    ]

    private var agent = Agent() { didSet { agent.assertSound() } }
    private let id = TaskID(value: 1)
    private let network = NetworkID(value: 7)
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let container = ContainerStatus(containerID: "c", pid: 7)
    private var status: TaskStatus { agent[id]?.status ?? .blank }

    private mutating func assign(_ item: AssignmentItem) {
        let message = AssignmentMessage(
            kind: .incremental, sequence: 1, isLast: true, updates: [item], removals: [], managers: [],
            heartbeatPeriod: .seconds(5))
        _ = agent.onAssignments(message, now: start, wallClock: .zero)
    }

    private mutating func tell(of task: TaskID = TaskID(value: 2), isServing: Bool, lacksPort: Bool = false) {
        let endpoint = NetworkEndpoint(
            network: network, task: task, node: NodeID(value: 1), address: IPv4Address(10, 0, 0, 3),
            serviceName: "web", taskName: "web.2", aliases: [], isServing: isServing, ports: [], lacksPort: lacksPort)
        assign(.endpoint(Shared(endpoint)))
    }

    @discardableResult
    private mutating func run(_ row: Row, _ check: Check = .nothing) -> [Agent.Directive] {
        var task = ClusterTask(
            id: id, serviceID: ServiceID(value: 1), slot: 1, name: "web.1", serviceName: "web", serviceVersion: 2,
            spec: TaskSpec(container: ContainerSpec(image: "web")), status: TaskStatus(state: .assigned))
        task.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 0, 2))]
        task.spec.httpPorts = row.routed
        task.spec.container.labels[FirstAnswer.label] = row.firstAnswer
        task.ports = [PortConfig(targetPort: 70, mode: .host), PortConfig(protocol: .udp, targetPort: 71)]
        task.ports += row.published.map { PortConfig(targetPort: $0) }
        task.predecessorPorts = row.former.map {
            VersionPorts(taskVersion: 1, ports: $0, hasEntryPort: $0.contains(80), unusedEntryPorts: [82])
        }
        if row.hasAnswered { task.predecessorPorts?.admittedAddresses = ["shop.test/"] }
        if check == .health { task.spec.container.healthcheck = Healthcheck(test: ["CMD", "ok"]) }
        if check == .probe { task.spec.container.readiness = Readiness(.tcp(80)) }
        tell(isServing: !row.isAlone)
        assign(.task(task))
        _ = agent.onPrepared(id, .success(container), now: start, wallClock: .zero)
        return agent.onStarted(id, .success(container), now: start, wallClock: Timestamp(nanoseconds: 1))
    }

    @discardableResult
    private mutating func scan(_ open: Set<UInt16>?, local: [UInt16: String] = [:], at second: Int) -> [Agent.Directive]
    {
        agent.onPorts(id, open, local: local, now: start + .seconds(second), wallClock: Timestamp(nanoseconds: 2))
    }

    private func reports(_ directives: [Agent.Directive]) -> Int {
        directives.count { if case .report = $0 { true } else { false } }
    }

    @Test(arguments: rows, Check.allCases) mutating func theTableHolds(row: Row, check: Check) {
        run(row, check)
        scan(row.open, at: 0)
        if check != .nothing { #expect(!status.isServing && !status.lacksPort, "before its check passes") }
        _ = agent.onTick(now: start + .milliseconds(100), wallClock: .zero)
        _ = agent.onHealthResult(id, exitCode: 0, now: start + .milliseconds(100), wallClock: .zero)
        _ = agent.onReadinessAnswer(id, nil, now: start + .milliseconds(100), wallClock: .zero)
        let serves = row.trustsCheck && check != .nothing ? 0 : row.serves ?? Int.max
        #expect(status.isServing == (serves == 0))
        for second in [1, 9, 10, 100_000] {
            scan(row.open, at: second)
            #expect(status.isServing == (second >= serves), "after \(second) s")
            #expect(status.lacksPort == (row.lacks != nil), "after \(second) s")
        }
        if let port = row.lacks { #expect(status.error.hasPrefix("clients cannot reach port \(port):")) }
        scan([80, 81], at: 100_001)
        #expect(status.isFullyServing && status.error.isEmpty && status.container?.listeningPorts == [80, 81])
        scan([], at: 100_002)
        #expect(status.isFullyServing && status.container?.listeningPorts == [])
    }

    /// The open ports, those on loopback, the cause's subject, and a part of the error.
    static let findings: [(Set<UInt16>, UInt16?, String, String)] = [
        ([], nil, "nowhere", "on no port yet"), ([81], nil, "other-port", "Set `port: 81`"),
        ([], 80, "loopback", "port 80 only at 127.0.0.1"), ([81], 80, "loopback", "port 80 only at 127.0.0.1"),
        ([], 81, "other-local-port", "port 81, and only at 127.0.0.1"),
    ]

    @Test(arguments: findings)
    mutating func theErrorNamesWhatIsOpen(open: Set<UInt16>, port: UInt16?, subject: String, words: String) {
        run(Row(routed: [80], former: [80]))
        let local: [UInt16: String] = port.map { [$0: "127.0.0.1"] } ?? [:]
        scan(open, local: local, at: 1)
        #expect(status.statedCause?.listenerFault == nil)
        scan(open, local: local, at: 11)
        #expect(status.causeSubject == subject && status.error.contains(words))
    }

    @Test mutating func onlyTheFirstAnswerHasToBeGood() {
        func asks(_ directives: [Agent.Directive]) -> Bool {
            directives.contains { if case .ask = $0 { true } else { false } }
        }
        run(Row(routed: [80], former: [80], firstAnswer: "shop.test:80/"))
        let early = [scan([], at: 1), scan([80], at: 2), scan([80], at: 3)]
        #expect(early.map(asks) == [false, true, false])
        _ = agent.onReadinessAnswer(id, "500", now: start + .seconds(3), wallClock: .zero)
        let again = scan([80], at: 11)
        #expect(asks(again) && !status.isServing && status.statedCause?.listenerFault == .badAnswer)
        _ = agent.onReadinessAnswer(id, nil, now: start + .seconds(11), wallClock: .zero)
        let late = scan([80], at: 100)
        #expect(!asks(late) && status.isFullyServing && status.error.isEmpty)
    }

    /// - Parameter hasAnswered: whether the former version is known to answer below 500.
    @Test(arguments: [true, false], [true, false])
    mutating func onlyAnOldTaskThatAnswersKeepsClientsFromANewOneForLong(hasAnswered: Bool, isAlone: Bool) {
        run(Row(routed: [80], former: [80], isAlone: isAlone, firstAnswer: "shop.test:80/", hasAnswered: hasAnswered))
        for second in [1, 30, 31] {
            #expect(!status.isServing, "before \(second) s")
            scan([80], at: second)
            _ = agent.onReadinessAnswer(id, "503", httpStatus: 503, now: start + .seconds(second), wallClock: .zero)
        }
        #expect(status.isServing == (isAlone || !hasAnswered))
        #expect(status.lacksPort == hasAnswered, "the update waits only for a version that is worse than the former")
        let asks = scan([80], at: 120).contains { if case .ask = $0 { true } else { false } }
        _ = agent.onReadinessAnswer(id, nil, now: start + .seconds(120), wallClock: .zero)
        #expect(asks && status.isFullyServing && status.container?.admittedAddresses == ["shop.test/"])
    }

    @Test mutating func aQuickStartIsReportedOnceWithItsPorts() {
        let steps = [
            run(Row(former: [80])), scan([], at: 0), scan([80], at: 0), scan([80], at: 5), scan(nil, at: 6),
        ]
        #expect(steps.map(reports) == [0, 0, 1, 0, 0])
        #expect(status.isServing && status.container?.listeningPorts == [80])
    }

    @Test mutating func aTaskThatLacksAPortServesOnlyWhileNoBetterOneDoes() {
        run(Row(published: [80], former: [80]))
        for (isServing, lacksPort) in [(true, false), (false, false), (true, true), (true, false)] {
            tell(isServing: isServing, lacksPort: lacksPort)
            scan([], at: 20)
            #expect(status.isServing == (!isServing || lacksPort) && status.lacksPort)
        }
    }

    @Test(arguments: [true, false]) mutating func aRestartOfTheDaemonChangesNoVerdict(isAlone: Bool) throws {
        run(Row(routed: [80, 81], former: [80, 81], isAlone: isAlone))
        scan([80], at: 20)
        let record = try #require(agent[id])
        agent = Agent()
        _ = agent.onRestored(record, .running(container), now: start + .seconds(30), wallClock: .zero)
        #expect(status.isServing == isAlone && status.lacksPort)
        scan([80], at: 60)
        #expect(status.isServing == isAlone && status.lacksPort)
    }

    @Test mutating func aTaskOfAnOlderDaemonKeepsServingAndReportsItsPorts() throws {
        run(Row(routed: [80, 81]))
        var record = try #require(agent[id])
        record.status = TaskStatus(state: .running, container: container, isServing: true)
        agent = Agent()
        let restored = agent.onRestored(record, .running(container), now: start, wallClock: .zero)
        #expect(restored.contains(.scanPorts(id, after: AgentLimits.portScanInterval)) && status == record.status)
        scan([80], at: 1)
        #expect(status.isFullyServing && status.container?.listeningPorts == [80] && status.timestamp == .zero)
    }

    @Test mutating func requestsAreAwaitedOnlyWhileAnotherTaskServes() {
        run(Row(routed: [80]))
        #expect(agent.isRelieved(id))
        // The managers lead clients to stopping tasks only if all tasks stop.
        tell(of: id, isServing: true)
        #expect(!agent.isRelieved(id))
        tell(of: id, isServing: false)
        tell(isServing: false)
        #expect(!agent.isRelieved(id))
    }
}

import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import AgentCore

/// When the node sends its request to a new proxy that depends on `app`.
@Suite struct EarlyRequestTests {
    enum Replica: Sendable { case starting, running, listening }
    enum Entry: CaseIterable, Sendable { case route, firstAnswer }

    private var agent = Agent() { didSet { agent.assertSound() } }
    private let id = TaskID(value: 1)
    private let network = NetworkID(value: 7)
    private let start = Instant(nanoseconds: 1_000_000_000)
    private var status: TaskStatus { agent[id]?.status ?? .blank }

    private mutating func assign(_ item: AssignmentItem) {
        let message = AssignmentMessage(
            kind: .incremental, sequence: 1, isLast: true, updates: [item], removals: [], managers: [],
            heartbeatPeriod: .seconds(5))
        _ = agent.onAssignments(message, now: start, wallClock: .zero)
    }

    private mutating func tell(of key: String, _ replicas: [Replica], needs: String? = nil, mayComplete: Bool = false) {
        let number = UInt128(["web", "app", "db"].firstIndex(of: key) ?? 0) + 1
        var service = ServiceEndpoint(
            network: network, service: ServiceID(value: number), virtualIPs: [], name: "a_\(key)")
        var traits = ServiceTraits()
        traits.dependencies = needs.map { ["a_\($0)", $0] } ?? []
        traits.mayComplete = mayComplete
        traits.routeRequest = "shop.test:80/"
        service.traits = traits
        assign(.service(service))
        for (index, replica) in replicas.enumerated() {
            var endpoint = NetworkEndpoint(
                network: network, task: TaskID(value: number * 10 + UInt128(index)), node: NodeID(value: 2),
                address: IPv4Address(10, 0, 0, 3), serviceName: service.name, taskName: "", aliases: [],
                isServing: replica != .starting, ports: [])
            endpoint.isListening = replica == .listening
            assign(.endpoint(Shared(endpoint)))
        }
    }

    /// Starts the task as an update. With a first answer, it is a return of the proven version.
    private mutating func run(_ entry: Entry, otherServes: Bool = false) {
        tell(of: "web", otherServes ? [.listening] : [], needs: "app")
        var task = ClusterTask(
            id: id, serviceID: ServiceID(value: 1), slot: 1, name: "a_web.1", serviceName: "a_web", serviceVersion: 2,
            spec: TaskSpec(container: ContainerSpec(image: "web")), status: TaskStatus(state: .assigned))
        task.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 0, 2))]
        task.spec.container.labels[ClusterTask.stackLabel] = "a"
        task.spec.httpPorts = [80]
        if entry == .firstAnswer { task.spec.container.labels[FirstAnswer.label] = "shop.test:80/" }
        task.predecessorPorts = VersionPorts(
            taskVersion: entry == .firstAnswer ? 2 : 1, ports: [80], hasEntryPort: true)
        task.predecessorPorts?.admittedAddresses = ["shop.test/"]
        assign(.task(task))
        let container = ContainerStatus(containerID: "c", pid: 7)
        _ = agent.onPrepared(id, .success(container), now: start, wallClock: .zero)
        _ = agent.onStarted(id, .success(container), now: start, wallClock: .zero)
    }

    private mutating func asks(at second: Int) -> Bool {
        agent.onPorts(id, [80], now: start + .seconds(second), wallClock: .zero).contains {
            if case .ask = $0 { true } else { false }
        }
    }

    static let dependencies: [([Replica], Bool)] = [
        ([], false), ([.starting], false), ([.running], false), ([.listening, .running], false), ([.listening], true),
        ([.listening, .starting], true),
    ]

    @Test(arguments: dependencies, Entry.allCases)
    mutating func onlyAListeningDependencyAllowsARequest(app: ([Replica], Bool), entry: Entry) {
        tell(of: "app", app.0)
        run(entry)
        let asked = [asks(at: 1), asks(at: 1000)]
        #expect(asked == [app.1, false])
        #expect(app.1 || status.isFullyServing, "nothing waits for a request that is not sent")
    }

    @Test mutating func aChainListensToItsEnd() {
        tell(of: "app", [.listening], needs: "db")
        run(.route)
        let whileUnknown = asks(at: 1)
        tell(of: "db", [.running], needs: "web")
        let whileStarting = asks(at: 2)
        tell(of: "db", [.listening], needs: "web")
        let atLast = asks(at: 100)
        #expect(!whileUnknown && !whileStarting && atLast)
    }

    @Test(arguments: [[], [Replica.running]]) mutating func aSetUpServiceCountsOnceItIsComplete(replicas: [Replica]) {
        tell(of: "app", replicas, mayComplete: true)
        run(.route)
        let asked = asks(at: 1)
        #expect(asked == replicas.isEmpty)
    }

    @Test(arguments: [true, false]) mutating func aRestartedDaemonAsksOnlyATaskWithoutAnAnswer(hasAnswered: Bool) throws
    {
        tell(of: "app", [.listening])
        run(.route)
        _ = asks(at: 1)
        _ = agent.onReadinessAnswer(id, hasAnswered ? nil : "500", now: start + .seconds(1), wallClock: .zero)
        let record = try #require(agent[id])
        agent = Agent()
        let container = ContainerStatus(containerID: "c", pid: 7)
        _ = agent.onRestored(record, .running(container), now: start + .seconds(200), wallClock: .zero)
        let beforeAssignments = asks(at: 200)
        tell(of: "app", [.listening])
        tell(of: "web", [], needs: "app")
        let afterwards = asks(at: 201)
        #expect(!beforeAssignments && afterwards == !hasAnswered)
    }

    @Test mutating func aRequestThatHoldsVisitorsBackIsSentAtOnce() {
        tell(of: "app", [.running])
        run(.firstAnswer, otherServes: true)
        let asked = asks(at: 1)
        #expect(asked && !status.isServing)
    }
}

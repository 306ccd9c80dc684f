import AgentCore
import ClusterMessages
import ClusterModel
import ClusterWire
import GRPCCore
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization

/// A node with its own certificate and connection, a real agent, and simulated containers.
final class SimulatedNode: Sendable {
    /// A container event, delivered at the next step.
    fileprivate enum Event: Sendable {
        case prepared(TaskID)
        case started(TaskID)
        case probed(TaskID)
        case asked(TaskID)
        case listening(TaskID)
        case exited(TaskID, Int32)
        case removed(TaskID)
    }

    fileprivate struct State: Sendable {
        var agent = Agent()
        var events: [Event] = []
        var containers: Set<TaskID> = []
        var statuses = StatusOutbox()
        var outgoing: AsyncStream<AgentMessage>.Continuation?
        var managers: [String]
        var heartbeatPeriod = Duration.seconds(5)
        var nextHeartbeat = Clock.now
        /// When to check the agent's timers next.
        var nextLook = Clock.now
        /// Whether the node has received assignments in this session.
        var isConnected = false
    }

    let number: Int
    private let score: Score
    private let description: NodeDescription
    private let connections: NodeConnections
    private let state: Mutex<State>

    var isConnected: Bool { state.withLock { $0.isConnected } }
    /// The number of running containers.
    var running: Int { state.withLock { $0.containers.count } }

    // MARK: Joining

    init(joining token: JoinToken, number: Int, pools: Int, _ score: Score) async throws {
        self.number = number
        self.score = score
        var description = NodeDescription(
            hostname: "agent-\(number)", resources: Resources(nanoCPUs: 64_000_000_000, memoryBytes: 256 << 30),
            engineVersion: EngineVersion.current.description)
        if pools > 0 {
            description.engineLabels = ["pool": "\(number % pools)"]
            description.overlayKey = (0..<32).map { _ in UInt8.random(in: .min ... .max) }
            // A loopback address, so that the real nodes' datagrams for this one stay on their machines.
            description.overlayEndpoint = "127.1.\(number / 250 % 250).\(number % 250 + 1):9"
        }
        self.description = description
        let joiner = try JoinerCredentials(at: Clock.wallTime)
        let admission = try await SimulatedNode.admission(token, description, joiner)
        let credentials = try Credentials(
            certificatePEM: admission.certificate, keyPEM: joiner.keyPEM(), rootsPEM: admission.rootCertificates)
        connections = NodeConnections(credentials: CredentialStore(credentials) { Clock.wallTime })
        state = Mutex(State(managers: admission.managers.map(\.address)))
    }

    /// Requests admission from the leader, following the redirects of other managers.
    private static func admission(
        _ token: JoinToken, _ description: NodeDescription, _ joiner: JoinerCredentials
    ) async throws -> Admission {
        var candidates = token.addresses
        let deadline = Clock.now + .seconds(BenchLimits.joinSeconds)
        while let address = candidates.first, Clock.now < deadline {
            let answer = try await NodeConnections.withJoiner(
                to: address, credentials: joiner, rootDigest: token.rootDigest, clock: { Clock.wallTime }
            ) { client in
                var options = CallOptions.defaults
                options.timeout = .seconds(BenchLimits.joinSeconds)
                let request = AdmissionRequest(
                    tokenSecret: token.secret, machine: Shared(description), advertisedAddress: "")
                return try await client.ask(NodeCalls.join, request, options: options)
            }
            switch answer {
            case .admission(let admission): return admission
            case .notLeader(let leader) where !leader.isEmpty: candidates.insert(leader, at: 0)
            case .notLeader: try await Task.sleep(for: BenchLimits.sessionRetryDelay)
            }
        }
        throw Failure(.unavailable, "no manager has admitted a node in \(BenchLimits.joinSeconds) s")
    }

    // MARK: Sessions

    /// Opens sessions one after another, until cancelled.
    func run() async {
        var search = ManagerSearch()
        while !Task.isCancelled, let address = search.next(of: state.withLock { $0.managers }) {
            let end = (try? await session(with: address)) ?? .lost
            let hasAnswered = state.withLock { state in
                state.outgoing?.finish()
                state.outgoing = nil
                state.agent.onSessionEnd(now: Clock.now)
                return exchange(&state.isConnected, with: false) || end != .lost
            }
            if search.dropsConnection(to: address, after: end, hasAnswered: hasAnswered) {
                connections.dropSessionClients { $0 == address }
            }
            if search.onEnded(at: address, end) { try? await Task.sleep(for: BenchLimits.sessionRetryDelay) }
        }
    }

    private func session(with address: String) async throws -> ManagerSearch.End {
        let client = try connections.sessionClient(to: address)
        let (messages, outgoing) = AsyncStream.makeStream(
            of: AgentMessage.self, bufferingPolicy: .bufferingOldest(BenchLimits.outgoingMessages))
        let registration = registration()
        act { state in
            state.outgoing = outgoing
            return state.agent.onSession()
        }
        var options = CallOptions.defaults
        options.waitForReady = false
        return try await client.exchange(
            NodeCalls.session, options: options,
            writing: { writer in
                try await writer.write(registration)
                for await message in messages { try await writer.write(message) }
            }
        ) { [self] answers in
            for try await message in answers {
                switch message.value {
                case .assignments(let message): take(message)
                case .end(let end): return .redirected(leader: end.leaderAddress)
                case .heartbeatAnswer: connections.dropSessionClients { $0 != address }
                case .reachQuestion(let number): answerReach(number)
                case .paths, .handover, nil: continue
                }
            }
            return .lost
        }
    }

    private func answerReach(_ number: UInt64) {
        var heartbeat = AgentHeartbeat()
        heartbeat.reachAnswer = number
        state.withLock { $0.outgoing }?.yield(.heartbeat(heartbeat))
    }

    private func registration() -> AgentMessage {
        let mark = (0..<16).map { _ in UInt8.random(in: .min ... .max) }
        let held = state.withLock { $0.agent.digests() }
        return .registration(Registration(machine: description, mark: mark, held: held))
    }

    private func take(_ message: AssignmentMessage) {
        score.onMessage(message, to: number)
        act { state in
            state.managers = message.managers
            state.heartbeatPeriod = message.heartbeatPeriod
            if !state.isConnected {
                state.isConnected = true
                state.nextHeartbeat = Clock.now + state.heartbeatPeriod * Double.random(in: BenchLimits.jitter)
            }
            let directives = state.agent.onAssignments(message, now: Clock.now, wallClock: Clock.wallTime)
            if message.wantsAnswer {
                state.outgoing?.yield(.answer(AssignmentsAnswer(sequence: message.sequence)))
            }
            return directives
        }
    }

    // MARK: Containers

    /// Completes the container operations that were started in the previous step.
    func step() {
        let now = Clock.now
        act { state in
            var directives: [Agent.Directive] = []
            let events = state.events
            state.events = []
            for event in events { directives += happen(event, &state, now) }
            if now >= state.nextLook {
                state.nextLook = now + BenchLimits.look
                if let wakeUp = state.agent.nextWakeUp, wakeUp <= now {
                    directives += state.agent.onTick(now: now, wallClock: Clock.wallTime)
                }
            }
            if state.isConnected, now >= state.nextHeartbeat {
                state.outgoing?.yield(.heartbeat(AgentHeartbeat()))
                state.nextHeartbeat = now + state.heartbeatPeriod * Double.random(in: BenchLimits.jitter)
            }
            return directives
        }
    }

    private func happen(_ event: Event, _ state: inout State, _ now: Instant) -> [Agent.Directive] {
        let wallClock = Clock.wallTime
        switch event {
        case .prepared(let id):
            let status = ContainerStatus(containerID: "\(id)")
            return state.agent.onPrepared(id, .success(status), now: now, wallClock: wallClock)
        case .started(let id):
            state.containers.insert(id)
            score.onStarted(at: now)
            let status = ContainerStatus(containerID: "\(id)", pid: 1)
            return state.agent.onStarted(id, .success(status), now: now, wallClock: wallClock)
        case .probed(let id): return state.agent.onHealthResult(id, exitCode: 0, now: now, wallClock: wallClock)
        case .asked(let id): return state.agent.onReadinessAnswer(id, nil, now: now, wallClock: wallClock)
        case .listening(let id):
            // Programs listen at once and never change their ports, so one scan is enough.
            let open = state.agent[id].map { $0.task.entryPorts(in: $0.status.container) }
            return state.agent.onPorts(id, open, now: now, wallClock: wallClock).dropLast()
        case .exited(let id, let code):
            if state.containers.remove(id) != nil { score.onEnded(at: now) }
            let exit = ContainerExit(code: code, finishedAt: wallClock)
            return state.agent.onExited(id, exit, now: now, wallClock: wallClock)
        case .removed(let id):
            state.agent.onRemoved(id)
            return []
        }
    }

    private func act(_ body: (inout State) -> [Agent.Directive]) {
        let now = Clock.now
        let assigned = state.withLock { state in
            var assigned = 0
            for directive in body(&state) {
                switch directive {
                case .prepare(let task, _, _):
                    assigned += 1
                    state.events.append(.prepared(task.id))
                case .start(let id): state.events.append(.started(id))
                case .probe(let id, _, _): state.events.append(.probed(id))
                case .ask(let id, _): state.events.append(.asked(id))
                case .scanPorts(let id, _): state.events.append(.listening(id))
                case .stop(let id, _, _): state.events.append(.exited(id, 143))
                case .remove(let id): state.events.append(.removed(id))
                case .report(let id, let status): state.statuses.add(status, of: id, isOfJob: false, now: now)
                case .cancelPreparation, .searchServers, .findListener, .awaitClients, .save, .admit: break
                }
            }
            state.sendStatuses(now: now)
            return assigned
        }
        score.onAssigned(assigned)
    }
}

extension SimulatedNode.State {
    /// Without a session the reports are dropped; the agent reports again when the next session starts.
    fileprivate mutating func sendStatuses(now: Instant) {
        let reports = statuses.take(now: now)
        if reports.isEmpty { return }
        outgoing?.yield(.statuses(reports.map { TaskReport(task: $0.task, status: $0.status) }))
    }
}

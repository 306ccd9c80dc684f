import AgentCore
import ClusterMessages
public import ClusterModel
public import ClusterWire
import GRPCCore
import LinuxSystem
public import Logging
public import NodeExchange
import NodeNetwork
public import Primitives
import Synchronization

/// The agent's connection to the managers: finds the leader, and finds the next one when it is lost.
public struct ManagerSession: Sendable {
    private let worker: Worker
    private let connections: NodeConnections
    private let marks: SessionMarkBook
    private let contact: ManagerContact
    private let lineage: @Sendable () -> UInt64?
    private let describe: @Sendable () async throws -> NodeDescription
    private let onAssignments: @Sendable (AssignmentMessage) async -> Void
    private let onRefusal: @Sendable (Failure) async -> Void
    private let devices: DeviceWatch = DeviceWatch()
    private let log: Logger

    /// - Parameters:
    ///   - marks: the node's session marks, including those of earlier sessions.
    ///   - lineage: the lineage of the local manager's state; nil if there is none.
    ///   - describe: the machine's current description; called at the start of each session.
    ///   - onAssignments: receives each message, for its node-level parts: the wanted role and trust.
    ///   - onRefusal: receives the reason when the managers reject the node.
    public init(
        worker: Worker, connections: NodeConnections, marks: SessionMarkBook, contact: ManagerContact, log: Logger,
        lineage: @escaping @Sendable () -> UInt64?,
        describe: @escaping @Sendable () async throws -> NodeDescription,
        onAssignments: @escaping @Sendable (AssignmentMessage) async -> Void,
        onRefusal: @escaping @Sendable (Failure) async -> Void
    ) {
        self.worker = worker
        self.connections = connections
        self.marks = marks
        self.contact = contact
        self.log = log
        self.lineage = lineage
        self.describe = describe
        self.onAssignments = onAssignments
        self.onRefusal = onRefusal
    }

    private struct Ended: Error {
        var leader: String
        var message: String
        var isFenced: Bool
        var isParted: Bool
    }

    /// Ends a session whose registration has other devices than the node has now. Only a registration reports them.
    private struct DevicesChanged: Error {}

    /// Opens one session after another, until cancelled.
    public func run() async {
        var search = ManagerSearch()
        let complaints = RepeatedLogFilter()
        var lapses = CertificateRejections()
        while !Task.isCancelled, await !worker.isEnding {
            let managers = await worker.managers
            guard let address = search.next(of: managers) else { return }
            let generation = connections.generation(of: address)
            var ending = ManagerSearch.End.lost
            var rest = WorkerLimits.sessionBackoff
            var hasAnswered = false
            do {
                try await session(with: address, &hasAnswered)
                lapses.onOther(at: address)
                complaints.forget()
            } catch is DevicesChanged {
                ending = .cutOff
            } catch let end as Ended {
                lapses.onOther(at: address)
                ending = .redirected(leader: end.leader)
                log.debug("session with \(address) ended: \(end.message)")
                if end.isParted { await onRefusal(Failure(.failedPrecondition, end.message)) }
                if end.isFenced {
                    await onRefusal(Failure(.alreadyExists, end.message))
                    rest = WorkerLimits.refusedBackoff
                }
            } catch {
                if Task.isCancelled { break }
                if let refusal = refusal(error, by: address, of: managers, &lapses) {
                    await onRefusal(refusal)
                    rest = WorkerLimits.refusedBackoff
                } else if connections.generation(of: address) != generation {
                    ending = .cutOff
                } else {
                    let reason = connections.problem(at: address) ?? "\(error)"
                    let complaint = "no session with the manager at \(address): \(reason)"
                    if complaints.isNews(complaint, at: Clock.now) { log.info("\(complaint)") }
                }
            }
            await worker.endSession()
            if search.dropsConnection(to: address, after: ending, hasAnswered: hasAnswered) {
                connections.dropSessionClients { $0 == address }
            }
            if let outage = contact.onSessionEnd(managers: managers, now: Clock.now) { log.warning("\(outage)") }
            if search.onEnded(at: address, ending) {
                try? await Clock.sleep(for: rest)
            }
        }
        await worker.endSession()
    }

    /// The managers' reason for rejecting this node; nil if the error is no rejection, or the other managers may
    /// disagree.
    private func refusal(
        _ error: any Error, by address: String, of managers: [String], _ lapses: inout CertificateRejections
    ) -> Failure? {
        guard let answer = error as? RPCError, [.unauthenticated, .permissionDenied].contains(answer.code) else {
            lapses.onSilence(at: address)
            return nil
        }
        if answer.code == .permissionDenied, !lapses.onLapse(at: address, known: managers) { return nil }
        return Failure(.unauthenticated, answer.message)
    }

    /// The host part of `HOST:PORT`.
    private func host(of address: String) -> String {
        address[..<(address.lastIndex(of: ":") ?? address.endIndex)].filter { $0 != "[" && $0 != "]" }
    }

    private func session(with address: String, _ hasAnswered: inout Bool) async throws {
        let machine = try await describe()
        let underlay = Underlay.mtu(of: host(of: machine.overlayEndpoint), toward: [host(of: address)])
        let client = try connections.sessionClient(to: address)
        let held = await worker.digests()
        let reports = await worker.beginSession(machine.volumes, machine.frontDoor)
        let silence = SharedManagerTimeout()
        defer { hasAnswered = silence.hasAnswered }
        let write = { @Sendable [worker, marks, lineage] (writer: RPCWriter<AgentMessage>) async throws in
            try await writer.write(.registration(of: machine, marks.next(), lineage(), underlay: underlay, held: held))
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    while true {
                        try await worker.waitUntilHeartbeatIsDue()
                        await worker.heartbeat()
                        silence.onHeartbeat()
                    }
                }
                for await report in reports { try await writer.write(AgentMessage(report)) }
                group.cancelAll()
            }
        }
        var options = CallOptions.defaults
        options.waitForReady = false
        let told: DeviceWatch.Report = DeviceWatch.Report(names: machine.deviceNames, faults: machine.deviceFaults)
        try await watching(silence, address, told) {
            [worker, connections, marks, contact, log, onAssignments, options] in
            try await client.exchange(NodeCalls.session, options: options, writing: write) { messages in
                for try await message in messages {
                    silence.onMessage()
                    switch message.value {
                    case .assignments(let message):
                        marks.onAnswer()
                        if let end = contact.onAssignments(now: Clock.now) { log.info("\(end)") }
                        await worker.take(message)
                        await onAssignments(message)
                    case .end(let end):
                        throw Ended(
                            leader: end.leaderAddress, message: end.message, isFenced: end.isFenced,
                            isParted: end.isParted)
                    case .heartbeatAnswer(let time):
                        worker.onLeaderTime(time)
                        // Not earlier: after an election the managers are busy enough with new connections.
                        connections.dropSessionClients { $0 != address }
                    case .reachQuestion(let number): await worker.answerReach(number)
                    case .paths(let inquiry): await worker.answerPaths(inquiry)
                    case .handover(let awaited): await worker.onHandover(awaited: awaited)
                    case nil: continue
                    }
                }
            }
        }
    }

    /// Runs the session until it ends or its manager times out, or the node's devices differ from those that it has told.
    private func watching(
        _ silence: SharedManagerTimeout, _ address: String, _ told: DeviceWatch.Report,
        _ session: @escaping @Sendable () async throws -> Void
    ) async throws {
        let untilChange: @Sendable () async throws -> Void = { [devices] in
            try await withWatchdog(session) {
                try await devices.awaitChange(of: told)
                throw DevicesChanged()
            }
        }
        try await withWatchdog(untilChange) { [worker] in
            while await !silence.isTooLong(heartbeatPeriod: worker.heartbeatPeriod) {
                try await PollTimer.wait(silence.safeTime ?? WorkerLimits.silenceCheck)
            }
            throw Failure(.unavailable, "the manager at \(address) does not answer")
        }
    }
}

/// One session's ``ManagerTimeout``, shared by its sending and receiving tasks.
private final class SharedManagerTimeout: Sendable {
    private let silence = Mutex(ManagerTimeout(now: Clock.now))

    var hasAnswered: Bool { silence.withLock { $0.hasAnswered } }
    var safeTime: Duration? { silence.withLock { $0.safeTime } }

    func onHeartbeat() { silence.withLock { $0.onHeartbeat(now: Clock.now) } }
    func onMessage() { silence.withLock { $0.onMessage() } }
    func isTooLong(heartbeatPeriod: Duration) -> Bool {
        silence.withLock { $0.isTooLong(heartbeatPeriod: heartbeatPeriod, now: Clock.now) }
    }
}

extension AgentMessage {
    /// Kept out of the sending function: the compiler (6.3.1) corrupts the stack of an async function that holds a
    /// struct with this many fields.
    fileprivate static func registration(
        of machine: NodeDescription, _ marks: (own: [UInt8], earlier: [[UInt8]]), _ lineage: UInt64?, underlay: UInt16?,
        held: [ViewDigest]
    ) -> AgentMessage {
        .registration(
            Registration(
                machine: machine, mark: marks.own, earlierMarks: marks.earlier, lineage: lineage,
                underlayMTU: UInt32(underlay ?? 0), held: held))
    }

    fileprivate init(_ report: Worker.AgentReport) {
        switch report {
        case .heartbeat(let usage, let volumes, let removed):
            self = .heartbeat(AgentHeartbeat(usage: usage, volumes: volumes, removedVolumes: removed))
        case .door(let status): self = .heartbeat(AgentHeartbeat(frontDoor: status))
        case .conditions(let conditions): self = .heartbeat(AgentHeartbeat(conditions: conditions))
        case .traffic(let traffic): self = .heartbeat(AgentHeartbeat(traffic: traffic))
        case .answer(let answer): self = .answer(answer)
        case .routes(let routes):
            var heartbeat = AgentHeartbeat()
            heartbeat.routes = routes
            self = .heartbeat(heartbeat)
        case .backups(let backups):
            var heartbeat = AgentHeartbeat()
            heartbeat.backups = backups
            self = .heartbeat(heartbeat)
        case .reachAnswer(let number):
            var heartbeat = AgentHeartbeat()
            heartbeat.reachAnswer = number
            self = .heartbeat(heartbeat)
        case .paths(let answer):
            var heartbeat = AgentHeartbeat()
            heartbeat.paths = answer
            self = .heartbeat(heartbeat)
        case .handoverRequest:
            var heartbeat = AgentHeartbeat()
            heartbeat.asksForHandover = true
            self = .heartbeat(heartbeat)
        case .farewell: self = .farewell
        case .statuses(let statuses): self = .statuses(statuses.map { TaskReport(task: $0.task, status: $0.status) })
        }
    }
}

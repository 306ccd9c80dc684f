import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import GRPCCore
import LinuxSystem
import ManagerCore
import NodeExchange
import Primitives
import Synchronization

/// The agents' sessions: sends assignments, receives statuses and heartbeats.
struct DispatcherService: RegistrableRPCService {
    let slot: ManagerSlot

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.exchange(NodeCalls.session) { request, response, caller in
            let manager = try slot.require()
            let node = try caller.member()
            switch try await manager.whoLeads() {
            case .here(let leader): try await AgentSession(node, manager, leader, caller, request, response).run()
            case .elsewhere(let address):
                let end = SessionEnd(leaderAddress: address, message: "this manager does not lead")
                try await response.write(.end(end))
            case .unknown:
                try await response.write(.end(SessionEnd(message: "the cluster has no leader at the moment")))
            }
        }
    }
}

/// One agent's session.
///
/// A class, because the compiler (6.3.1) corrupts the stack of an async function whose closures capture this many
/// values.
private final class AgentSession: Sendable {
    private let node: NodeID
    private let manager: Manager
    private let leader: Leader
    private let caller: Caller
    private let request: RPCAsyncSequence<AgentMessage, any Error>
    private let response: RPCWriter<IfKnown<ManagerMessage>>
    private let events: AsyncStream<Leader.SessionEvent>
    private let toAgent: AsyncStream<Leader.SessionEvent>.Continuation
    private let isBehindNAT = Atomic(false)

    init(
        _ node: NodeID, _ manager: Manager, _ leader: Leader, _ caller: Caller,
        _ request: RPCAsyncSequence<AgentMessage, any Error>, _ response: RPCWriter<IfKnown<ManagerMessage>>
    ) {
        self.node = node
        self.manager = manager
        self.leader = leader
        self.caller = caller
        self.request = request
        self.response = response
        (events, toAgent) = AsyncStream.makeStream(
            of: Leader.SessionEvent.self, bufferingPolicy: .bufferingOldest(ManagerLimits.sessionMessages))
    }

    /// Sends and receives until either direction ends.
    func run() async throws {
        try await withWatchdog({ try await self.tell() }, watchdog: { try await self.hear() })
    }

    private func tell() async throws {
        for await event in events {
            switch event {
            case .assignments(let message):
                try await response.write(.assignments(message, isBehindNAT: isBehindNAT.load(ordering: .acquiring)))
            case .heartbeatAnswer: try await response.write(.heartbeatAnswer)
            case .handover(let awaited): try await response.write(IfKnown(.handover(awaited: awaited)))
            case .paths(let inquiry): try await response.write(IfKnown(.paths(inquiry)))
            case .reachQuestion(let number): try await response.write(IfKnown(.reachQuestion(number: number)))
            case .end(let reason, let isFenced):
                return try await response.write(.end(SessionEnd(message: reason, isFenced: isFenced)))
            }
        }
    }

    private func hear() async throws {
        var id: SessionID?
        do {
            // The request can be iterated only once, so the registration is handled in this loop as its first message.
            for try await message in request {
                if let id {
                    try await take(message, id)
                } else if let known = try await register(message) {
                    id = known
                } else {
                    return
                }
            }
        } catch {
            if let id { await leader.disconnect(id) }
            throw error
        }
        if let id { await leader.disconnect(id) }
    }

    /// - Returns: nil if the node was rejected and has been sent the reason.
    private func register(_ message: AgentMessage) async throws -> SessionID? {
        if let lineage = message.lineage, manager.parts(from: lineage) {
            try await response.write(.parted(from: manager.settings.address))
            return nil
        }
        // A manager without its address calls itself on loopback, which must not change what `node.ip` matches.
        var address = caller.host
        if address == "127.0.0.1", let known = manager.roster.nodes[node], !known.status.address.isEmpty,
            known.manager?.address == manager.settings.address
        {
            address = known.status.address
        }
        let hello = try AgentHello(message, node: node, address: address, caller.certificate)
        if let refusal = manager.refusal(of: hello.description) {
            try await response.write(.keptOut(refusal.description))
            return nil
        }
        isBehindNAT.store(hello.isBehindNAT, ordering: .releasing)
        // Thousands of agents may be ahead of this one. Without a sign of life it would give up, and queue again.
        let signs = Task { [toAgent] in
            while (try? await Clock.sleep(for: ManagerLimits.registrationKeepAlive)) != nil {
                toAgent.yield(.heartbeatAnswer)
            }
        }
        defer { signs.cancel() }
        guard let id = await leader.register(hello, toAgent) else {
            throw RPCError(code: .unavailable, message: "this manager no longer leads")
        }
        return id
    }

    private func take(
        _ message: AgentMessage, _ id: SessionID
    ) async throws {
        switch message {
        case .heartbeat(let heartbeat):
            await leader.heartbeat(id, heartbeat.usage)
            if let routes = heartbeat.routes { await leader.routes(id, routes) }
            if let volumes = heartbeat.volumes { await leader.volumes(id, volumes, removed: heartbeat.removedVolumes) }
            if let status = heartbeat.frontDoor { await leader.doorStatus(id, status) }
            if let traffic = heartbeat.traffic { await leader.traffic(id, traffic) }
            if let conditions = heartbeat.conditions { await leader.conditions(id, conditions) }
            if heartbeat.asksForHandover { await leader.handOver(id) }
            if let report = heartbeat.backups { await leader.backups(id, report) }
            if let paths = heartbeat.paths { await leader.paths(id, paths) }
            if heartbeat.reachAnswer != 0 { await leader.reachAnswer(id, number: heartbeat.reachAnswer) }
            // A full buffer drops this answer. That is harmless: the queued messages also show that the leader is
            // alive.
            toAgent.yield(.heartbeatAnswer)
        case .statuses(let reports): await leader.statuses(id, reports.map { (task: $0.task, status: $0.status) })
        case .answer(let answer): await leader.answer(id, answer)
        case .farewell: await leader.shutDown(id)
        case .registration:
            throw RPCError(code: .invalidArgument, message: "a second registration in one session")
        }
    }
}

extension AgentMessage {
    fileprivate var lineage: UInt64? {
        if case .registration(let registration) = self { registration.lineage } else { nil }
    }
}

extension IfKnown<ManagerMessage> {
    fileprivate static func assignments(_ message: AssignmentMessage, isBehindNAT: Bool) -> Self {
        var message = message
        message.isBehindNAT = isBehindNAT
        return Self(.assignments(message))
    }

    fileprivate static var heartbeatAnswer: Self { Self(.heartbeatAnswer(time: Clock.wallTime)) }
    fileprivate static func end(_ end: SessionEnd) -> Self { Self(.end(end)) }

    /// Rejects a manager whose state has a different lineage.
    fileprivate static func parted(from address: String) -> Self {
        .keptOut(
            "the manager at \(address) leads another state of this swarm, since `recover` or `restore` made two of one, and this "
                + "manager keeps its own state. Where the other one is to stay, \(Remedy.forceLeave) here and join it; where "
                + "this one is, do so there")
    }

    /// Rejects a node, which keeps its state, displays the reason and retries.
    fileprivate static func keptOut(_ reason: String) -> Self {
        .end(SessionEnd(message: reason, isParted: true))
    }
}

extension SessionMarks {
    /// The marks that an agent presents, truncated to the limits.
    init(shown own: [UInt8], earlier: [[UInt8]]) {
        self.init(
            own: Array(own.prefix(ManagerLimits.markBytes)),
            earlier: earlier.suffix(ManagerLimits.earlierMarks).map { Array($0.prefix(ManagerLimits.markBytes)) })
    }
}

import ClusterModel
import ManagerCore
import NodeExchange

/// An agent's connection to the leader. Messages arrive in order; losing one breaks the connection.
final class AgentSession {
    let node: NodeID
    var id: SessionID?
    private(set) var isOpen = true
    private unowned let world: Simulation
    private weak var agent: SimulatedAgent?
    private let duties: SimulatedLeader
    private var isStuck = false
    private var lastToAgent: Microseconds = 0
    private var lastToManager: Microseconds = 0

    init(_ agent: SimulatedAgent, with duties: SimulatedLeader, in world: Simulation) {
        node = agent.id
        self.agent = agent
        self.duties = duties
        self.world = world
    }

    func leads(to leader: SimulatedLeader) -> Bool { isOpen && !isStuck && duties === leader }

    private func delay(after last: inout Microseconds) -> Microseconds {
        let most = world.isCalm ? 1_000 : world.options.delayMicroseconds
        last = max(last + 1, world.now + world.chance.pick(100...100 + most))
        return last - world.now
    }

    /// Sends from the manager to the agent.
    func send(_ message: AssignmentMessage) {
        world.coverage.note(.assignmentsSent)
        deliver { $0.take(message) }
    }

    func deliver(_ body: @escaping (SimulatedAgent) -> Void) {
        world.scheduler.after(delay(after: &lastToAgent)) { [self] in
            guard isOpen, !isLost else { return }
            if isBroken { return breakUp() }
            if let agent { body(agent) }
        }
    }

    /// Sends from the agent to the manager.
    func submit(_ body: @escaping (SimulatedLeader, SessionID) -> Void) {
        world.scheduler.after(delay(after: &lastToManager)) { [self] in
            guard isOpen, !isLost, let id else { return }
            if isBroken { return breakUp() }
            body(duties, id)
        }
    }

    /// Whether the link is cut. Nothing in flight or sent later arrives, and the agent eventually gives up. The manager
    /// is not notified.
    private var isLost: Bool {
        if isStuck { return true }
        guard let agent, agent.isParted(from: duties.manager) else { return false }
        isStuck = true
        world.scheduler.after(world.chance.pick(200_000...3_000_000)) { [self] in
            guard isOpen else { return }
            isOpen = false
            world.coverage.note(.agentSessionHalfOpen)
            self.agent?.sessionEnded(self)
        }
        return true
    }

    private var isBroken: Bool { !world.isCalm && world.chance.perMille(world.options.lossPerMille / 10) }

    /// Closes the session from the manager's side.
    func close() {
        guard isOpen else { return }
        world.scheduler.after(delay(after: &lastToAgent)) { [self] in
            guard isOpen, !isLost else { return }
            isOpen = false
            agent?.sessionEnded(self)
        }
    }

    /// Breaks the connection so that both sides notice.
    func breakUp() {
        guard isOpen else { return }
        isOpen = false
        world.coverage.note(.agentSessionBroken)
        if let id, !isStuck { duties.disconnect(id) }
        agent?.sessionEnded(self)
    }
}

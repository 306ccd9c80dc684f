import ClusterModel
import ClusterState
import Primitives

/// Workers that fall sick and recover while they keep sending heartbeats.
extension Simulation {
    private static let interval: Microseconds = 500_000

    func planSickness() {
        scheduler.after(Self.interval) { [self] in
            if isCalm { return endSickness() }
            if chance.perMinute(options.ailments, every: Self.interval), let agent = chance.pick(agents),
                let kind = chance.pick(Ailment.Kind.allCases)
            {
                infect(agent, with: kind)
            } else if let agent = agentOfSuccessor, chance.percent(10) {
                infect(agent, with: .firewall)
            }
            if sickness.ailments.values.contains(where: \.rejectsTasks), chance.percent(20) { runJobAgain() }
            planSickness()
        }
    }

    private func runJobAgain() {
        guard let leader, let job = chance.pick(leader.tables.services.sorted.filter(\.spec.mode.isJob)) else { return }
        propose(update(job) { $0.task.forceUpdate += 1 }, through: leader)
    }

    /// The machine of a task that is about to take over from a serving one.
    private var agentOfSuccessor: SimulatedAgent? {
        guard let tables = leader?.tables else { return nil }
        let successor = tables.tasks.sorted.first { task in
            task.desiredState == .running
                && tables.tasks(in: TaskSlot(of: task)).contains {
                    $0.desiredState == .running && $0.status.isServing && $0.meta.createdAt < task.meta.createdAt
                }
        }
        return successor?.nodeID.flatMap { agent($0) }
    }

    private func infect(_ agent: SimulatedAgent, with kind: Ailment.Kind) {
        guard sickness.ailments[agent.id] == nil else { return }
        let mark = "ailment \(nextValue())"
        trace("agent \(agent.description.hostname) falls sick: \(kind)")
        sickness.ailments[agent.id] = Ailment(kind: kind, mark: mark)
        scheduler.after(chance.pick(0...3_000_000)) { [self] in
            guard sickness.ailments[agent.id]?.mark == mark else { return }
            sickness.ailments[agent.id]?.isMeasured = true
            agent.reportConditions()
        }
        scheduler.after(chance.pick(4_000_000...30_000_000)) { [self] in
            guard sickness.ailments[agent.id]?.mark == mark else { return }
            trace("agent \(agent.description.hostname) recovers")
            sickness.ailments[agent.id] = nil
            agent.reportConditions()
        }
    }

    /// Cures all machines, or cuts all of them off for good, which must not keep any update from completing.
    private func endSickness() {
        let lasting = chance.percent(50) ? Ailment(kind: .firewall, mark: "lasting", isMeasured: true) : nil
        trace(lasting == nil ? "all agents recover" : "all agents stay behind firewalls")
        for agent in agents {
            sickness.ailments[agent.id] = lasting
            agent.reportConditions()
        }
    }

    func conditions(of node: NodeID) -> [NodeCondition] {
        if let condition = agent(node)?.fullDisk { return [condition] }
        guard let ailment = sickness.ailments[node], ailment.isMeasured else { return [] }
        switch ailment.kind {
        case .brokenRuntime: return []
        case .fullDisk: return [NodeCondition(kind: .disk, measured: ailment.mark)]
        case .hungProxy: return [NodeCondition(kind: .proxy, measured: ailment.mark)]
        case .firewall:
            let peers = agents.map(\.id).filter { $0 != node }
            return [NodeCondition(kind: .overlay, measured: ailment.mark, silentPeers: peers)]
        }
    }

    /// Describes a node whose stored conditions are not those that it measures; nil if there is none.
    func conditionsProblem(_ tables: ClusterTables) -> String? {
        workers(tables).first { $0.conditions.map(\.measured) != conditions(of: $0.id).map(\.measured) }
            .map { "the stored conditions of \($0.hostname) are outdated" }
    }
}

extension SimulatedAgent {
    func reportConditions() {
        guard world.options.ailments > 0 || world.options.fullDataDisks > 0 else { return }
        session?.submit { [conditions = world.conditions(of: id)] duties, id in duties.conditions(id, conditions) }
    }

    /// Whether an ailment keeps the machine from preparing the task.
    func isTooSick(for task: TaskID) -> Bool {
        guard world.sickness.ailments[id]?.rejectsTasks == true else { return false }
        world.sickness.ailments[id]?.rejected.insert(task)
        world.coverage.note(.sickNodeRejectedTask)
        return true
    }
}

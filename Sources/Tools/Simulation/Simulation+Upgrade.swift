import ClusterModel
import ClusterState
import Placing
import Primitives

extension EngineVersion {
    /// The version that upgraded nodes report, which reads the current format. The length of its text affects each
    /// run, so another length would give the recorded seeds other histories.
    static let simulated: EngineVersion = EngineVersion(9, 0, 0)
}

extension SimulationOptions {
    /// Whether the cluster begins with the last release's format and workers.
    var isUpgrade: Bool { workers > 0 && !isScripted && (seed % 84 == 10 || seed % 48 == 3) }

    var firstFormat: UInt8 { isUpgrade ? StateFormat.lastRelease : StateFormat.current }
}

/// A rolling upgrade. The older workers differ only in the version that they report, so the leader has to hold back the
/// new fields of their reports too.
extension Simulation {
    /// Upgrades the workers one by one during the fault phase. The last one may be cut off until its turn.
    func planUpgrade() {
        let interval: Microseconds = options.faultSeconds * 1_000_000 / (agents.count + 1)
        for (index, agent) in agents.enumerated() {
            agent.version = .lastRelease
            let turn: Microseconds = (index + 1) * interval
            scheduler.after(turn) { [self] in upgrade(agent) }
            if index == agents.count - 1, chance.percent(50) {
                scheduler.after(turn - interval) { agent.cutOff(until: turn) }
            }
        }
    }

    private func upgrade(_ agent: SimulatedAgent) {
        trace("agent \(agent.description.hostname) is upgraded")
        let isRunning = agent.daemon != nil
        agent.crash(isReboot: false)
        agent.version = .simulated
        if isRunning { agent.start() }
    }

    /// Checks that only the entry that raises the format is newer than the state, and that every node can read it.
    func checkFormat(of entry: [UInt8], _ transaction: Transaction, in tables: ClusterTables) throws(Violation) {
        guard let format = entry.first, format > tables.format else { return }
        guard format == transaction.raisesFormatTo else {
            throw .safety("a new field is proposed before the format is raised")
        }
        if let older = agents.first(where: { $0.version == .lastRelease && tables.nodes[$0.id] != nil }) {
            throw .safety("the format is raised while \(older.description.hostname) runs the last release")
        }
        coverage.note(.formatRaised)
    }

    /// The reason why the upgrade has not ended; nil if it has.
    func upgradeProblem(_ tables: ClusterTables) -> String? {
        guard options.isUpgrade else { return nil }
        guard tables.isUpgraded else { return "the format is not raised, although all nodes are upgraded" }
        for agent in agents {
            let stored = tables.nodes[agent.id]?.oldCopies.map(\.name) ?? []
            if let name = agent.volumes.oldCopies.keys.sorted().first(where: { !stored.contains($0) }) {
                return "the old copy \(name) on \(agent.description.hostname) is not stored"
            }
        }
        return nil
    }
}

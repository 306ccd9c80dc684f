import ClusterModel
import ClusterState
import Placing

/// Workers' data disks that fill up. Containers still overwrite their files, but no volume, copy or refresh finds room.
extension Simulation {
    private static let interval: Microseconds = 500_000
    /// The longest outlasts the minute for which a move waits once its tasks have successors.
    private static let durations: ClosedRange<Microseconds> = 3_000_000...90_000_000
    /// The share of the moments of a move at which one of its disks fills up.
    private static let duringMovePercent = 8

    func planFullDisks() {
        scheduler.after(Self.interval) { [self] in
            if isCalm { return agents.forEach(makeRoom) }
            let transfers = leader?.tables.transfers ?? []
            if let move = chance.pick(transfers.filter(\.phase.isMoving)), chance.percent(Self.duringMovePercent) {
                fillDisk(of: chance.pick([move.source, move.target]))
            } else if chance.perMinute(options.fullDataDisks, every: Self.interval) {
                fillDisk(of: chance.pick(agents.map(\.id) + transfers.flatMap { [$0.source, $0.target] }))
            }
            planFullDisks()
        }
    }

    private func fillDisk(of node: NodeID?) {
        guard let agent = node.flatMap({ agent($0) }), agent.fullDisk == nil else { return }
        trace("agent \(agent.description.hostname): the data disk is full")
        agent.fullDisk = NodeCondition(kind: .disk, measured: "full disk \(nextValue())")
        agent.reportConditions()
        scheduler.after(chance.pick(Self.durations)) { [self] in makeRoom(on: agent) }
    }

    private func makeRoom(on agent: SimulatedAgent) {
        guard agent.fullDisk != nil else { return }
        trace("agent \(agent.description.hostname): the data disk has room")
        agent.fullDisk = nil
        agent.reportConditions()
    }
}

public import ClusterModel
public import ClusterState
import LoopCore
import Placing
public import Primitives

/// The tasks of a service that a new deployment would place elsewhere, limited to moves for which there is room now.
public struct RebalancePlan: Hashable, Sendable {
    public struct Move: Hashable, Sendable {
        public let task: ClusterTask
        public let from: NodeID
        public let to: NodeID
    }

    public let moves: [Move]

    /// - Parameters:
    ///   - limit: the maximum number of moves.
    ///   - ignoresRoom: also include moves to nodes without room, to find out whether room is the obstacle.
    public init(
        of service: Service, _ tables: ClusterTables, limit: Int, ignoresRoom: Bool = false, now: Timestamp
    ) {
        // Tasks of a global service and tasks tied to their volumes or to each other cannot move.
        let isTied = tables.volumeTie(of: service) == .firm || tables.sharesNetwork(service)
        let active = (isTied ? [] : tables.activeTasks(of: service.id))
            .filter { $0.slot > 0 && !$0.status.state.isTerminal }
            .sorted { $0.id < $1.id }
        guard var example = active.last(where: { !$0.isUnassigned }) else {
            moves = []
            return
        }
        // All tasks have the same spec, or an update would come first. But a task that satisfies a newer placement
        // still carries the old one.
        example.spec.placement = service.spec.task.placement
        example.serviceVersion = service.taskVersion
        if ignoresRoom { example.spec.reservations = Resources() }
        var round = SchedulingRound(tables, for: [example], now: now)
        var tasks: [NodeID: [ClusterTask]] = [:]
        for task in active {
            let isLost = task.nodeID.map { tables.nodes[$0]?.status.state != .ready } ?? false
            if isLost || tables.isLeaving(task) {
                round.release(task)
            } else if task.isUnassigned {
                if let node = task.preferredNode { round.expect(task, on: node) }
            } else if let node = task.nodeID {
                tasks[node, default: []].append(task)
            }
        }
        let nodes = tables.nodes.sorted.map(\.id)
        var balance = SpreadBalance(round.outlook(for: example))
        var moves: [Move] = []
        while moves.count < limit, let (from, to) = balance.nextMove {
            // The newest task has the least to lose. A prepared one cannot be replaced while its predecessor runs.
            let candidates = (tasks[nodes[from]] ?? []).filter { !$0.awaitsPredecessor }
            guard let task = candidates.max(by: { $0.creationOrder < $1.creationOrder }) else {
                break
            }
            tasks[nodes[from]]?.removeAll { $0.id == task.id }
            round.expect(task, on: nodes[to])
            balance.move(from: from, to: to, making: round.outlook(for: example, at: to))
            moves.append(Move(task: task, from: nodes[from], to: nodes[to]))
        }
        self.moves = moves
    }
}

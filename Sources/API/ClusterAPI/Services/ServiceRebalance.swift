import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import Orchestration
import Placing
import Primitives

extension ClusterAPI {
    /// Moves a service's tasks to where a new deployment would place them. With `node`, acts only if some task would
    /// move to that node. With `dry-run`, only reports the moves.
    func serviceRebalance(_ name: String, _ exchange: Exchange) async throws -> Response {
        let (isTrial, nodeName) = (exchange.query.flag("dry-run"), exchange.query["node"])
        let now = cluster.now()
        var moves: [RebalancePlan.Move] = []
        var hindered: RebalancePlan.Move?
        try await write { tables in
            var service = try Lookup.service(name, in: tables)
            guard case .replicated = service.spec.mode else {
                throw Failure(
                    .invalidArgument,
                    "service \(service.spec.name) cannot be rebalanced: it is not replicated")
            }
            if tables.volumeTie(of: service) == .firm {
                throw Failure(
                    .failedPrecondition,
                    "service \(service.spec.name) cannot be rebalanced: its tasks stay with their volumes, unless it has the label "
                        + "\(SlotHomes.label)=false")
            }
            moves = RebalancePlan(of: service, tables, limit: EngineLimits.listedMoves, now: now).moves
            hindered =
                moves.isEmpty
                ? RebalancePlan(of: service, tables, limit: 1, ignoresRoom: true, now: now).moves.first : nil
            if let nodeName {
                let node = try Lookup.node(nodeName, in: tables).id
                if !moves.contains(where: { $0.to == node }) { moves = [] }
                if hindered?.to != node { hindered = nil }
            }
            if isTrial || moves.isEmpty || service.rebalance?.state == .moving { return [] }
            service.rebalance = Rebalance(startedAt: now, message: "asked for")
            return [.update(.service(service), bySpec: false)]
        }
        return try Reply.json(
            Docker.RebalanceAnswer(Moves: moves.map(Docker.TaskMove.init), Hindered: hindered.map(Docker.TaskMove.init))
        )
    }
}

extension Docker.TaskMove {
    fileprivate init(_ move: RebalancePlan.Move) {
        self.init(
            TaskID: move.task.id.description, Slot: move.task.slot, From: move.from.description, To: move.to.description
        )
    }
}

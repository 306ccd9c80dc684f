import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Placing
import Primitives

/// Names what would stop if a machine died, where a user has set up something to prevent that.
extension Advice {
    static func lostMachine(in tables: ClusterTables, now: Timestamp) -> [Advice] {
        guard tables.nodes.count > 1 else { return [] }
        return twoManagers(in: tables) + standbysWithoutFailover(in: tables) + replicasOnOneNode(in: tables, now: now)
    }

    private static func twoManagers(in tables: ClusterTables) -> [Advice] {
        let nodes = tables.nodes.sorted
        let managers = nodes.filter { $0.spec.role == .manager }
        guard managers.count == 2, managers.allSatisfy({ $0.status.state == .ready }),
            let newer = managers.max(by: { $0.meta.createdAt < $1.meta.createdAt })
        else {
            return []
        }
        var advice = Advice(
            kind: .twoManagers, subject: "cluster", summary: "With two managers, the loss of either leaves no leader")
        advice.details = ["Running tasks would go on, but none would be replaced. A majority of two is two."]
        advice.remedies = [
            Docker.Remedy("Add a third manager, or keep one", .demoteNode, newer.argument(among: nodes))
        ]
        return [advice]
    }

    private static func standbysWithoutFailover(in tables: ClusterTables) -> [Advice] {
        tables.transfers.compactMap { transfer -> Advice? in
            guard transfer.phase == .standby, let volume = transfer.volumes.first,
                let manager = [transfer.source, transfer.target].compactMap({ tables.nodes[$0] })
                    .first(where: tables.isNeededForMajority)
            else { return nil }
            let name = tables.shownName(of: manager.id)
            let result =
                manager.id == transfer.source
                ? "the standby copy of volume \(volume) cannot take over"
                : "the task with volume \(volume) stops too, since its standby copy is there"
            var advice = Advice(kind: .noFailover, subject: volume, summary: "If manager \(name) dies, \(result)")
            advice.details = ["A failover needs a majority of the managers. Use three managers, or two workers."]
            advice.stack = transfer.slots.first.flatMap { tables.services[$0.service]?.spec.stack }
            return advice
        }
    }

    /// Services that a constraint or a volume holds on their node are left out.
    private static func replicasOnOneNode(in tables: ClusterTables, now: Timestamp) -> [Advice] {
        tables.services.sorted.compactMap { service -> Advice? in
            guard case .replicated(2...) = service.spec.mode, service.update?.state != .updating else { return nil }
            let tasks = tables.tasks(of: service.id, desiring: .running)
            guard tasks.count > 1, let node = tasks.first?.nodeID, tasks.allSatisfy({ $0.nodeID == node }),
                !RebalancePlan(of: service, tables, limit: 1, now: now).moves.isEmpty
            else { return nil }
            let name = service.spec.name
            return Advice(
                kind: .oneNode, subject: name,
                summary: "All replicas of \(name) run on \(tables.shownName(of: node)), and would stop with it",
                remedies: [Docker.Remedy("To spread them", .rebalance, name)],
                stack: service.spec.stack)
        }
    }
}

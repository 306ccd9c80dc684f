import ClusterModel
import ClusterState
import Primitives

/// Services that share an `x-quorum`, and the operators who disturb several of them at once.
extension Simulation {
    /// Turns a new service into members of the run's one group.
    func makeMember(of spec: inout ServiceSpec) {
        spec.labels[MemberGroup.label] = "members"
        if spec.task.container.mounts.isEmpty {
            spec.mode = .replicated(chance.percent(60) ? 1 : UInt64(chance.pick(2...3)))
            if chance.percent(30) { spec.labels[SlotHomes.label] = "true" }
        }
        (spec.update.parallelism, spec.update.order) = (options.quorumBudget, .stopFirst)
        spec.rollback.order = .stopFirst
    }

    /// Updates all members in one write, as a deployment does, drains several nodes, or activates all.
    func quorumOperation(_ tables: ClusterTables) -> [Change] {
        switch chance.pick(0...4) {
        case 0:
            trace("operator: drain several nodes")
            return workers(tables).filter { _ in chance.percent(50) }.flatMap { set(.drain, $0) }
        case 1, 2: return workers(tables).flatMap { set(.active, $0) }
        default:
            trace("operator: update all members")
            return tables.services.sorted.filter { $0.spec.memberGroup != nil }.flatMap { service in
                update(service) {
                    $0.task.container.image = "v1"
                    $0.task.forceUpdate += 1
                }
            }
        }
    }
}

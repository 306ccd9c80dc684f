import ClusterModel
import ClusterState
import Primitives

extension Simulation {
    /// Updates a service with a published port to a version that never listens, or back from it. Operators wait for the
    /// outcome of each such update.
    func listenerOperation(_ tables: ClusterTables) -> [Change] {
        let services = tables.services.sorted.filter { !$0.spec.ports.isEmpty && $0.update?.state != .updating }
        guard let service = chance.pick(services) else { return [] }
        // One period ends before a task without a predecessor would get clients, and one after.
        let period = chance.percent(50) ? "3s" : "20s"
        return update(service) {
            let isDeaf = $0.task.container.image == ListenerChecker.deafImage
            $0.task.container.image = isDeaf ? "v1" : ListenerChecker.deafImage
            $0.labels[Readiness.Label.startPeriod.rawValue] = period
        }
    }
}

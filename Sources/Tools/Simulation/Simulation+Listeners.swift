import ClusterModel
import ClusterState
import Primitives
import SettingParsers

extension Simulation {
    /// Updates a service with a published port to a version that never listens, or back from it. Operators wait for the
    /// outcome of each such update.
    func listenerOperation(_ tables: ClusterTables) -> [Change] {
        let services = tables.services.sorted.filter { !$0.spec.ports.isEmpty && $0.update?.state != .updating }
        guard let service = chance.pick(services) else { return [] }
        // One period ends before a task without a predecessor would get clients, and one after.
        let period = chance.percent(50) ? "3s" : "20s"
        if service.spec.task.container.image == "v1", service.spec.task.container.arguments.isEmpty, chance.percent(40)
        {
            // A change of only the command must not pass as a repair.
            return update(service) {
                $0.task.container.arguments = ListenerChecker.loopbackArguments
                $0.labels[Readiness.Label.startPeriod.rawValue] = nil
            }
        }
        return update(service) {
            $0.task.container.image = ListenerChecker.isDeaf($0.task.container) ? "v1" : ListenerChecker.deafImage
            $0.task.container.arguments = []
            $0.labels[Readiness.Label.startPeriod.rawValue] = period
        }
    }

    /// Makes a global service start first where there is room. The first of them reserves more than half of each node.
    func startFirstWhereItFits(_ spec: inout ServiceSpec) {
        spec.update = UpdateConfig(
            parallelism: spec.update.parallelism, monitor: spec.update.monitor, order: .startFirst)
        spec.rollback = spec.update
        spec.labels[UpdateOrder.fallbackLabel] = UpdateOrder.fallbackValue
        if !hasCrowdedService { spec.task.reservations.memoryBytes = 40 << 30 }
        hasCrowdedService = true
    }
}

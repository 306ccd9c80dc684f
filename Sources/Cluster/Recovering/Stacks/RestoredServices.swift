public import ClusterModel
public import ClusterState
import Deploying
import Orchestration
public import Primitives

/// The past of the services that start on restored data, as far as the restore's verdict needs it.
extension ClusterTables {
    /// The names of the services that are failing before this data is restored, and do not fail the restore. The data may
    /// be why a service fails, so it is not among them if it depends on a user of that data, or if its stack has a
    /// database or a failing server on it.
    public func failingNeighbours(of data: [LostData], among services: [Service], at now: Timestamp) -> [String] {
        let users = Set(data.flatMap(\.services))
        let failing = services.filter { service in
            let statuses = tasks(of: service.id).map(\.status)
            // A service without errors is only starting, and one that has outlasted its watch has recovered.
            guard statuses.contains(where: { !$0.error.isEmpty || $0.state == .complete }) else { return false }
            let isYoung = statuses.contains {
                $0.state == .running && now - $0.stateSince < service.spec.update.monitor
            }
            return glance(at: service) != nil || isYoung && isFailing(service, at: now)
        }.map(\.spec)
        let servers = services.map(\.spec).filter { spec in
            users.contains(spec.name)
                && (spec.task.container.runsDatabaseServer
                    || !spec.isSetUp && failing.contains { $0.name == spec.name })
        }
        return failing.filter { spec in
            users.isDisjoint(with: spec.dependencyNames) && !servers.contains { $0.stack == spec.stack }
        }.map(\.name)
    }

    /// The image that a service had at the backup of its own data, or else of its stack's; nil if it still has it.
    public func formerImage(of service: Service, at data: [LostData]) -> String? {
        let own = data.filter { $0.services.contains(service.spec.name) }
        let shared = data.filter { specs(using: $0).contains { $0.stack != nil && $0.stack == service.spec.stack } }
        guard let time = (own.isEmpty ? shared : own).map(\.savedAt).min() else { return nil }
        let history = RevisionHistory(of: service, in: self).entries
        let image = (history.last { $0.since <= time } ?? history.first)?.services.first?.task.container.image
        return image == service.spec.task.container.image ? nil : image
    }
}

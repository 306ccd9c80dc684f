import ClusterModel
import Compose
import DockerSchema

extension StackDeployment {
    /// The watches by service ID: for services whose file sets `monitor`, or for all with `--on-failure`.
    func watches() throws -> [String: FirstStartWatch] {
        let timeout = try wait.limit()
        let created = Set(made.map(\.id))
        var watches: [String: FirstStartWatch] = [:]
        for service in plan.services where watchesAll || undoes || service.setsMonitor {
            guard let id = requested.first(where: { $0.value.spec.Name == service.spec.name })?.key else { continue }
            watches[id] = FirstStartWatch(
                monitor: service.spec.update.monitor, timeout: timeout, isNew: created.contains(id))
            watches[id]?.hasPeers = plan.services.count > 1
            watches[id]?.countsAllFailures = countsAllFailures
        }
        return watches
    }

    /// Nil for a single service, which its ``FirstStartWatch`` judges.
    func crashWatch() throws -> CrashWatch? {
        guard countsAllFailures, plan.services.count > 1, let timeout = try wait.limit() else { return nil }
        return CrashWatch(created: Set(made.map(\.id)), timeout: timeout)
    }
}

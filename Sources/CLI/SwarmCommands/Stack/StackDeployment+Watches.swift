import ClusterModel
import Compose
import DockerSchema
import SwarmClient

extension StackDeployment {
    /// Notes the services that are failing before the first change, and so are no reason for a rollback.
    mutating func noteFailingServices() async throws {
        // The changes of an earlier attempt look like services that were failing before.
        guard !isContinuation, !objects.services(of: plan.name).isEmpty else { return }
        scope.failing = DeploymentScope.failing(in: try await StackSnapshot(at: plan.name, engine), at: LocalTime.now)
    }

    /// Waits until the services have converged.
    mutating func watch(since beginning: ContinuousClock.Instant) async throws {
        if scope.isOfCommit {
            for name in scope.neighbours.intersection(plan.services.map(\.spec.name)).sorted() {
                Console.warning("service \(name) did not work before this commit, which does not change it")
                requested = requested.filter { $0.value.spec.Name != name }
            }
        }
        var stackWait = StackWait(
            engine: engine, stack: plan.name, options: wait, requested: requested, notes: notes, beginning: beginning,
            watches: try watches(), crashes: try crashWatch(), listenerTimeouts: listenerTimeouts, binds: binds,
            scope: scope)
        defer { (requested, scope) = (stackWait.requested, stackWait.scope) }
        try await stackWait.watch()
    }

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

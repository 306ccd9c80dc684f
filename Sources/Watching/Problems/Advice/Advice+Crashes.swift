import ClusterModel
import ClusterState
import Primitives
import Updating

extension Advice {
    /// Services that run again after a crash which came too late to fail their deployment, and is no loop.
    static func crashes(in tables: ClusterTables, now: Timestamp) -> [Advice] {
        var found: [Advice] = []
        tables.services.forEachUnordered { service in
            let spec = service.spec
            guard !spec.mode.isJob, tables.tally(of: service.id)[.failed] > 0 else { return }
            let recovered = ReplicaHistory.all(of: service, in: tables).filter {
                $0.current.status.state == .running && $0.crashLoop(at: now).isEmpty
            }
            let hasCrashed = recovered.flatMap(\.ended).contains { task in
                guard task.status.cause == .nonZeroExit || task.status.cause == .unhealthy else { return false }
                return task.lifetime > spec.update.monitor && now - task.status.timestamp < ProblemLimits.crashRetention
            }
            guard hasCrashed else { return }
            var advice = Advice(
                kind: .crashedTask, subject: spec.name,
                summary: "A task of \(spec.name) has crashed in the last hour, and was started again"
                    + (service.lastImageUpdate.map { "; \($0)" } ?? ""))
            (advice.remedies, advice.stack) = ([service.tasksRemedy, service.logRemedy], spec.stack)
            found.append(advice)
        }
        return found
    }
}

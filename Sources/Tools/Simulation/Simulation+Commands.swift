import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// The clients of `service run` with a command. None removes its job, so the leader has to, whatever happens to it.
extension Simulation {
    static let commandOperationsPerMinute = 20

    /// Starts a command, or renews one.
    func commandOperation(_ tables: ClusterTables) -> [Change] {
        guard var service = chance.pick(tables.services.sorted.filter(\.spec.task.container.mounts.isEmpty)) else {
            return []
        }
        if service.isCommand {
            service.job?.lease?.renewals += 1
            return [.update(.service(service), bySpec: false)]
        }
        guard !tables.services.sorted.contains(where: \.isCommand) else { return [] }
        let id = ServiceID(value: UInt128(1_000 + nextValue()))
        do {
            let job = try CommandJob(["console"]).job(id, for: service, in: tables, now: time).job
            trace("operator: runs \(job.spec.name)")
            return [.create(.service(job))]
        } catch {
            trace("operator: no command for \(service.spec.name): \(error)")
            return []
        }
    }
}

import ClusterModel
import ClusterState

extension Advice {
    /// Services of stacks that finish again and again. A compose file does not always show which service only sets up.
    static func repeatedWork(in tables: ClusterTables) -> [Advice] {
        var found: [Advice] = []
        tables.services.forEachUnordered { service in
            let spec = service.spec
            guard spec.stack != nil, !spec.mode.isJob, spec.ports.isEmpty, spec.task.restart == RestartPolicy(),
                tables.tally(of: service.id)[.complete] > 1
            else { return }
            let runs = tables.tasks(of: service.id).filter {
                $0.serviceVersion == service.taskVersion && $0.status.state == .complete
            }
            guard runs.count > Set(runs.map(\.slot)).count else { return }
            var advice = Advice(
                kind: .repeatedWork, subject: spec.name,
                summary: "Service \(spec.name) exits with 0, and is started again each time")
            advice.details = ["If it should run once, write restart: on-failure in its compose file, and deploy again."]
            advice.stack = spec.stack
            found.append(advice)
        }
        return found
    }
}

public import ClusterModel
public import ClusterState
import Deploying
import Orchestration
import Primitives

/// A hook or set-up service that has run after the backup of restored data. No restore runs it, because people restore
/// to escape a migration.
public struct MissedMigration: Sendable {
    public let text: String
    public let command: String
}

extension ClusterTables {
    /// A migration reaches its database over the network, so all data of its stack counts, and that of the
    /// databases in its networks.
    ///
    /// - Returns: in the order in which they have run.
    public func migrations(missedBy data: [LostData]) -> [MissedMigration] {
        var found: [(time: Timestamp, migration: MissedMigration)] = []
        for service in services.sorted where !service.spec.isHook {
            guard let stack = service.spec.stack, case let runs = runs(of: service), !runs.isEmpty else { continue }
            let networks = Set(service.spec.task.networks.map(\.network))
            let own = data.filter { specs(using: $0).contains { $0.stack == stack } }
            let reached = data.filter { item in
                specs(using: item).contains { spec in
                    spec.task.container.runsDatabaseServer
                        && !networks.isDisjoint(with: spec.task.networks.map(\.network))
                }
            }
            guard let oldest = (own + reached).min(by: { $0.savedAt < $1.savedAt }) else { continue }
            for run in runs where run.time > oldest.savedAt {
                let text =
                    "The data of \(oldest.name) is older than \(run.title) of \(run.time.rfc3339). "
                    + "If the present version needs that migration, run it again"
                let command = run.remedy.line(service.spec.name)
                found.append((run.time, MissedMigration(text: text, command: command)))
            }
        }
        return found.sorted { $0.time < $1.time }.map(\.migration)
    }

    private func runs(of service: Service) -> [(time: Timestamp, title: String, remedy: Remedy)] {
        let spec = service.spec
        var runs: [(time: Timestamp, title: String, remedy: Remedy)] = []
        if preDeployHook(of: spec) != nil {
            let ends = deployments(ofStack: spec.stack ?? "").flatMap { deployment in
                deployment.steps.filter { $0.kind == .hook && $0.subject == spec.name && $0.state == .done }
                    .map { deployment.meta.createdAt + ($0.ended ?? .zero) }
            }
            // Once its deployment has left the history, the hook's time is at most that of the service's last change.
            let time = ends.max() ?? revisions(of: .service(service.id)).map(\.since).max() ?? service.meta.createdAt
            runs.append((time, "\(spec.name)'s x-pre-deploy", .runPreDeploy))
        }
        let completed = tasks(of: service.id).filter { $0.status.state == .complete && $0.desiredState <= .running }
        if spec.isSetUp, let time = completed.map(\.status.timestamp).max() {
            runs.append((time, "\(spec.name)'s run", spec.mode.isJob ? .runJob : .restartService))
        }
        return runs
    }
}

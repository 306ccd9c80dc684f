import ClusterModel
import ClusterState
import Orchestration

extension RunDraft {
    var saves: [ImageUpdater.Save] { tables.saves(ofStack: run.stack) }
}

extension ClusterTables {
    /// The backups of all the stack's data that has one: an application also converts the data of its database.
    func saves(ofStack stack: String) -> [ImageUpdater.Save] {
        nodes.sorted.flatMap { node -> [ImageUpdater.Save] in
            let all = coverage(on: node)
            let names = all.filter { $0.services.contains { $0.spec.stack == stack } }.map { data -> String in
                if case .inside(let outer) = data.cover { outer } else { data.name }
            }
            return all.filter { names.contains($0.name) }.compactMap { order(for: $0, on: node) }
                .map { ImageUpdater.Save(order: $0, node: node) }
        }
    }

    private func order(for data: CoveredData, on node: Node) -> BackupOrder? {
        guard data.cover == .own else { return kitOrder(for: data) }
        guard let cluster, let policy = backupPolicy(of: data.name, on: node),
            let repository = cluster.repository(at: policy.labels[BackupPolicy.Label.repository.rawValue] ?? "")
        else { return nil }
        return BackupOrder(
            volume: data.name, service: policy.service, labels: policy.labels, repository: repository,
            incarnation: cluster.incarnation)
    }
}

public import ClusterModel
public import ClusterState

extension ServiceSpec {
    /// The ``backupLabels`` as nodes get them in orders.
    ///
    /// A deployer's command must not run in another service, which an administrator may give privileges at any time.
    /// Such an order also has the label of its stack, and nodes then take the command only from that service's order.
    public var orderedBackupLabels: [String: [String: String]] {
        guard task.isConfined else { return backupLabels }
        return backupLabels.mapValues { labels in
            guard let runner = labels[BackupPolicy.Label.service.rawValue], !runner.isEmpty, runner != name else {
                return labels
            }
            return labels.merging([ClusterTask.stackLabel: stack ?? ""]) { $1 }
        }
    }
}

extension ClusterTables {
    /// The backup labels that a service gives the volume. Those with a command are preferred, as in the node's schedule.
    public func backupPolicy(of name: String, on node: Node) -> (service: ServiceID, labels: [String: String])? {
        guard let volume = ownVolumes(of: node).named(name) else { return nil }
        let found: [(service: ServiceID, labels: [String: String])] = services(naming: volume, on: node).compactMap {
            let all = $0.spec.orderedBackupLabels
            guard let labels = all[name] ?? all.keys.filter(volume.fits).max().flatMap({ all[$0] }) else { return nil }
            return ($0.id, labels)
        }
        let commands = found.filter { $0.labels[BackupPolicy.Label.before.rawValue] != nil }
        return commands.first { $0.labels[ClusterTask.stackLabel] == nil } ?? commands.first ?? found.first
    }
}

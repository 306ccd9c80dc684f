public import ClusterModel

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

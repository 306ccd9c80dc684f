public import ClusterModel
public import ClusterState
import LoopCore

extension ServiceSpec {
    /// The ``backupLabels`` as nodes get them in orders.
    ///
    /// A deployer's command must not run in another service, which an administrator may give privileges at any time.
    /// Such an order also has the label of its stack, and nodes then take the command only from that service's order.
    public var orderedBackupLabels: [String: [String: String]] { ordered(backupLabels) }

    fileprivate func ordered(_ volumes: [String: [String: String]]) -> [String: [String: String]] {
        guard task.isConfined else { return volumes }
        return volumes.mapValues { labels in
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
        policy(of: name, on: node, in: backupLabels)
    }

    /// The ``ServiceSpec/orderedBackupLabels``, but without commands while the stack is stopped: its files are at rest.
    public func backupLabels(of spec: ServiceSpec) -> [String: [String: String]] {
        guard isStopped(stack: spec.stack) else { return spec.orderedBackupLabels }
        let command = [BackupPolicy.Label.before, .service].map(\.rawValue)
        return spec.backupLabels.mapValues { $0.filter { !command.contains($0.key) } }
    }

    /// The volume's ``KitDump`` as the labels of a policy. Nil while its service is scaled to zero or stopped: the files are then at
    /// rest, and are saved without the command.
    public func kitDump(of name: String, on node: Node, to repository: String)
        -> (service: ServiceID, labels: [String: String])?
    {
        guard let dump = policy(of: name, on: node, in: { $0.ordered($0.kitDumps) }) else { return nil }
        let runner = dump.labels[BackupPolicy.Label.service.rawValue].flatMap { service(named: $0) }
        if (runner ?? services[dump.service]).map(wantedMode) == .replicated(0) { return nil }
        return (dump.service, KitDump.policyLabels(dump.labels, repository: repository))
    }

    private func policy(of name: String, on node: Node, in volumes: (ServiceSpec) -> [String: [String: String]])
        -> (service: ServiceID, labels: [String: String])?
    {
        guard let volume = ownVolumes(of: node).named(name) else { return nil }
        let found: [(service: ServiceID, labels: [String: String])] = services(naming: volume, on: node).compactMap {
            let all = volumes($0.spec)
            guard let labels = all[name] ?? all.keys.filter(volume.fits).max().flatMap({ all[$0] }) else { return nil }
            return ($0.id, labels)
        }
        let commands = found.filter { $0.labels[BackupPolicy.Label.before.rawValue] != nil }
        return commands.first { $0.labels[ClusterTask.stackLabel] == nil } ?? commands.first ?? found.first
    }
}

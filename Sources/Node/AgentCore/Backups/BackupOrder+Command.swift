public import ClusterModel
public import NodeExchange

extension BackupOrder {
    /// Whether a confined service asks for a command in another service. Managers mark this with the label of the stack.
    public var isCommandWithheld: Bool { labels[ClusterTask.stackLabel] != nil }

    /// Whether the order's command runs in the task, which mounts the volume.
    public func runsCommand(in task: ClusterTask) -> Bool {
        if isCommandWithheld { return false }
        let runner = labels[BackupPolicy.Label.service.rawValue] ?? ""
        return runner.isEmpty ? task.serviceID == service : task.serviceName == runner
    }

    /// Whether the order takes the place of an earlier one for its volume. The first with a command that may run wins.
    public func replaces(_ earlier: BackupOrder) -> Bool {
        func hasCommand(_ order: BackupOrder) -> Bool {
            order.labels[BackupPolicy.Label.before.rawValue]?.isEmpty == false
        }
        if isOfKit != earlier.isOfKit { return earlier.isOfKit }
        return !hasCommand(earlier) || earlier.isCommandWithheld && hasCommand(self) && !isCommandWithheld
    }
}

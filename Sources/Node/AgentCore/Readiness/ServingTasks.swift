import ClusterModel
import NodeExchange

/// An index of the fully serving tasks in this node's networks, so that a lookup does not depend on their number.
struct ServingTasks: Sendable {
    private struct Key: Hashable, Sendable {
        var network: NetworkID
        var service: String
    }

    private var tasks: [Key: Set<TaskID>] = [:]

    mutating func replace(_ old: NetworkEndpoint?, by new: NetworkEndpoint?) {
        if let old {
            let key = Key(network: old.network, service: old.serviceName)
            tasks[key]?.remove(old.task)
            if tasks[key]?.isEmpty == true { tasks[key] = nil }
        }
        if let new, new.isServing, !new.lacksPort, !new.isLost {
            tasks[Key(network: new.network, service: new.serviceName), default: []].insert(new.task)
        }
    }

    /// Whether another task of the same service serves in one of this task's networks.
    func hasOther(than task: ClusterTask) -> Bool {
        task.networks.contains { attachment in
            let serving = tasks[Key(network: attachment.network, service: task.serviceName)] ?? []
            return serving.count > (serving.contains(task.id) ? 1 : 0)
        }
    }
}

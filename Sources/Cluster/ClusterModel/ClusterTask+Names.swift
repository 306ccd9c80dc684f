public import Primitives

extension ClusterTask {
    /// The label that `docker stack` and `swarmctl stack` put on the objects they create.
    public static let stackLabel = "com.docker.stack.namespace"

    /// The stack of the task's service; empty if none.
    public var stack: String { spec.stack }

    /// Names of this container alone, in addition to the task name. Programs that announce themselves to peers use one
    /// of these.
    ///
    /// - Parameter node: the node that runs the task.
    public func ownNames(on node: NodeNames) -> [String] {
        let id = status.container.map { String($0.containerID.prefix(12)) } ?? ""
        let name = expanded(spec.container.hostname, on: node)
        return [id, name].filter { !$0.isEmpty }
    }

    /// Expands Docker's placeholders in a string of the spec, such as the hostname, a variable or a mount.
    public func expanded(_ text: String, on node: NodeNames) -> String {
        guard text.mayBeTemplate else { return text }
        return text.fillingPlaceholders { action in
            // Other service labels have already been substituted by ``ServiceSpec/taskWithLabels``.
            if let label = action.serviceLabel { return label == ClusterTask.stackLabel ? spec.stack : nil }
            return action.field.map { value(of: $0, on: node) } ?? action.constant
        }
    }

    private func value(of field: TaskField, on node: NodeNames) -> String {
        switch field {
        case .serviceID: serviceID.description
        case .serviceName: serviceName
        case .nodeID: node.id.description
        case .nodeHostname: node.hostname
        case .nodeArchitecture: node.architecture
        case .nodeOS: node.os
        case .taskID: id.description
        case .taskName: name
        case .taskSlot: slot == 0 && spec.namesSlotsAfterNodes ? node.id.description : String(shownSlot)
        }
    }
}

/// The node properties available to a task's placeholders.
public struct NodeNames: Hashable, Sendable {
    public var id: NodeID
    public var hostname: String
    public var os: String
    /// The kernel's name for the architecture, which Docker also uses in placeholders.
    public var architecture: String

    /// - Parameter description: nil if the node has not reported one yet.
    public init(_ id: NodeID, _ description: NodeDescription?) {
        self.id = id
        hostname = description?.hostname ?? ""
        os = description?.os ?? ""
        architecture = description?.architecture ?? ""
    }
}

extension TaskSpec {
    /// The stack of the service; empty if none.
    public var stack: String { container.labels[ClusterTask.stackLabel] ?? "" }
}

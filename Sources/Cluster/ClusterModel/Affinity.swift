import Primitives

/// Placement of a service's tasks relative to the tasks of other services.
///
/// Configured with service labels, which every client passes through unchanged. Each value is a comma-separated list of
/// service names.
public enum Affinity: String, Hashable, Sendable, CaseIterable {
    /// Only on nodes that run a task of each listed service.
    case with
    /// Never on the same node as the listed services; applies in both directions.
    case without
    /// A preference that breaks ties between otherwise equal nodes.
    case preferWith = "prefer-with"
    case preferWithout = "prefer-without"

    public static let labelPrefix = OwnLabel.affinity.keyPrefix

    /// The full label name. Literals avoid building a string, because the label is looked up for every service.
    public var label: String {
        switch self {
        case .with: "swarm.affinity.with"
        case .without: "swarm.affinity.without"
        case .preferWith: "swarm.affinity.prefer-with"
        case .preferWithout: "swarm.affinity.prefer-without"
        }
    }

    /// The service names listed in this label, unresolved.
    public func names(in labels: [String: String]) -> [String] {
        guard let text = labels[label] else { return [] }
        return text.split(separator: ",").map { String($0.stripped) }.filter { !$0.isEmpty }
    }
}

extension ServiceSpec {
    /// The services that `name` may refer to, by priority: a service of the same stack comes first.
    public func namesakes(of name: String) -> [String] {
        task.stack.isEmpty ? [name] : ["\(task.stack)_\(name)", name]
    }
}

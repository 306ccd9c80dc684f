public import LaunchProtocol
import LinuxSystem

/// The additions that a container gets with a device: the `containerEdits` of a CDI file.
public struct ContainerEdits: Hashable, Sendable {
    /// A device file. Without a mode it has that of the node's own; without an owner, the container's user.
    struct Node: Hashable, Sendable {
        var path: String
        var hostPath: String
        var kind: DeviceRule.Kind?
        var major: UInt32?
        var minor: UInt32
        var mode: UInt32?
        var access: DeviceRule.Access
        var user: UInt32?
        var group: UInt32?
    }

    /// The qualified names of the devices.
    public internal(set) var names: [String] = []
    var environment: [String] = []
    var nodes: [Node] = []
    var rules: [DeviceRule] = []
    public internal(set) var mounts: [LaunchMount] = []
    public internal(set) var groups: [UInt32] = []
    public internal(set) var hooks: [LaunchHook] = []

    /// The paths of the device files in the container.
    public var devicePaths: [String] { nodes.map(\.path) }

    /// A container's variables, of which the edits replace those of the same name.
    public func environment(over own: [String]) -> [String] {
        var variables: [String] = own
        variables.replace(with: environment, by: \.variableName)
        return variables
    }

    /// Adds later edits, which replace those of the same variable or path. An equal hook is not added again, because
    /// `all` repeats the edits of each card.
    mutating func add(_ other: ContainerEdits) {
        environment.replace(with: other.environment, by: \.variableName)
        nodes.replace(with: other.nodes, by: \.path)
        rules.replace(with: other.rules, by: \.self)
        mounts.replace(with: other.mounts, by: \.target)
        groups.replace(with: other.groups, by: \.self)
        hooks.replace(with: other.hooks, by: \.self)
    }
}

extension Array {
    /// Appends elements. One whose key is there already takes the place of the earlier one.
    fileprivate mutating func replace<Key: Hashable>(with others: [Element], by key: (Element) -> Key) {
        var places: [Key: Int] = [:]
        for (index, element) in enumerated() { places[key(element)] = index }
        for other in others {
            if let index = places[key(other)] {
                self[index] = other
            } else {
                places[key(other)] = count
                append(other)
            }
        }
    }
}

extension String {
    fileprivate var variableName: Substring { prefix { $0 != "=" } }
}

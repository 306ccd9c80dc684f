public import ClusterModel

/// A placeholder address in ``ContainerSpec/hosts`` for the address at which containers reach their node.
public enum HostGateway {
    public static let name = "host-gateway"
}

extension ContainerSpec {
    public var namesHostGateway: Bool { hosts.contains(where: Self.isOfHostGateway) }

    /// Returns the spec with the placeholder replaced by the node's address in the /etc/hosts lines.
    public func withHostGateway(_ address: String) -> ContainerSpec {
        guard namesHostGateway else { return self }
        var result = self
        result.hosts = hosts.map { Self.isOfHostGateway($0) ? address + $0.dropFirst(HostGateway.name.count) : $0 }
        return result
    }

    private static func isOfHostGateway(_ line: String) -> Bool { line.prefix { $0 != " " } == HostGateway.name }
}

public import Primitives

/// Docker's predefined networks. Every node has them, and the cluster does not store them: services refer to them by
/// fixed ids.
public enum PredefinedNetwork: String, Hashable, Sendable, CaseIterable {
    /// The node's network for outbound traffic. Tasks without a network use it too.
    case bridge
    /// The node's own network namespace.
    case host
    case loopback = "none"

    /// A prefix that no random id has in practice.
    private static let ids: UInt128 = 0x7072_6564_6566_696e_6564_0000_0000_0000

    public var id: NetworkID {
        switch self {
        case .bridge: NetworkID(value: PredefinedNetwork.ids | 1)
        case .host: NetworkID(value: PredefinedNetwork.ids | 2)
        case .loopback: NetworkID(value: PredefinedNetwork.ids | 3)
        }
    }

    /// Nil for the id of a cluster network.
    public init?(_ id: NetworkID) {
        guard let found = PredefinedNetwork.allCases.first(where: { $0.id == id }) else { return nil }
        self = found
    }
}

extension TaskSpec {
    /// The predefined network that the containers use, in addition to or instead of cluster networks.
    public var predefinedNetwork: PredefinedNetwork? {
        networks.lazy.compactMap { PredefinedNetwork($0.network) }.first
    }

    /// Whether the containers have interfaces of their own besides loopback.
    public var hasInterfaces: Bool { predefinedNetwork != .host && predefinedNetwork != .loopback }
}

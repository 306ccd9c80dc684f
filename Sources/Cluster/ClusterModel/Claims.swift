public import Primitives

extension PortConfig {
    /// Whether this port fulfills the request. Any published port matches if none was requested.
    public func isChoice(for asked: PortConfig) -> Bool {
        var asked = asked
        if publishedPort == 0 { return false }
        if asked.publishedPort == 0 { asked.publishedPort = publishedPort }
        return self == asked
    }

    /// Whether all ports of a service fulfill their requests, compared in order.
    public static func isChoice(_ ports: [PortConfig], for asked: [PortConfig]) -> Bool {
        ports.count == asked.count && zip(ports, asked).allSatisfy { $0.isChoice(for: $1) }
    }

    /// Whether two services cannot have both ports. Host-mode ports may be equal, because their tasks then run on
    /// different nodes.
    public func conflicts(with other: PortConfig) -> Bool {
        publishedPort == other.publishedPort && publishedPort != 0 && `protocol` == other.protocol
            && (mode == .ingress || other.mode == .ingress)
    }
}

extension Service {
    /// Whether the allocated ports match the spec.
    public var hasChosenPorts: Bool { PortConfig.isChoice(ports, for: spec.ports) }

    /// Ports unavailable to other services: the allocated ones, or the requested ones while allocation is pending.
    public var claimedPorts: [PortConfig] { hasChosenPorts ? ports : spec.ports }
}

extension Network {
    /// The subnet that no other network may overlap; nil until it is chosen, and after the network is removed.
    public var claimedSubnet: IPv4Network? { isRemoved ? nil : allocation?.subnet ?? spec.subnet }
}

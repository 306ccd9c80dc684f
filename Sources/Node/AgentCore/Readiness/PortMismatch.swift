import ClusterModel

/// Compares the ports that clients cannot reach with those at which the program listens.
struct PortMismatch {
    var closed: Set<UInt16>
    var routed: Set<UInt16>
    var open: Set<UInt16>
    /// The ports that are open only at an address that clients do not reach, with that address.
    var local: [UInt16: String]

    var isOnLoopback: Bool { closed.contains { local[$0] != nil } }
    var listensNowhere: Bool { open.isEmpty && local.isEmpty }

    /// The measurement and its remedy.
    var text: String {
        let start = "clients cannot reach port \(Self.list(closed)): the program listens"
        if let port = closed.sorted().first(where: { local[$0] != nil }), let address = local[port] {
            return "\(start) on port \(port) only at \(address). Make it listen at 0.0.0.0"
        }
        guard let first = open.min() else {
            guard let other = local.min(by: { $0.key < $1.key }) else { return "\(start) on no port yet" }
            return "\(start) on port \(other.key), and only at \(other.value). Make it listen at "
                + "0.0.0.0:\(closed.min() ?? 0)"
        }
        let choice = open.count == 1 ? "\(first)" : "PORT"
        let setting =
            closed.isDisjoint(with: routed) ? "Publish port \(choice) instead" : "Set `port: \(choice)` in x-http"
        return "\(start) on port \(Self.list(open)). \(setting), or make it listen on \(Self.list(closed))"
    }

    static func list(_ ports: Set<UInt16>) -> String {
        let named = ports.sorted().prefix(AgentLimits.namedPorts).map(\.description).joined(separator: ", ")
        return ports.count > AgentLimits.namedPorts ? "\(named) and more" : named
    }
}

/// Round-robin DNS whose answers never go stale: a service's name resolves to two virtual IPs, in alternating order,
/// instead of to its tasks. With one replica it resolves to the first alone. Both always lead to all tasks, so an answer
/// stays valid when the service is scaled.
public enum StableNames {
    /// The service label that selects stable names when set to ``value``. The endpoint mode `dnsrr` alone does not:
    /// older versions write it into every service, and Docker clients send it back unchanged.
    public static let label = OwnLabel.names.name
    public static let value = "stable"
    /// The name that `swarmctl`, stacks and the API accept as an endpoint mode.
    public static let mode = "stable"
    /// Virtual IPs per service and network. With two, a proxy can fall back to the second if the first does not
    /// respond; more would leave little room for tasks in a /24.
    public static let addresses = 2
}

extension ServiceSpec {
    public var hasStableNames: Bool {
        get { endpointMode == .dnsrr && labels[StableNames.label] == StableNames.value }
        set {
            if newValue { endpointMode = .dnsrr }
            labels[StableNames.label] = newValue ? StableNames.value : nil
        }
    }
}

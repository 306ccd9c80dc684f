public import Primitives

/// The dashboard that `swarmctl dashboard enable` has every manager serve.
///
/// Without a host name, each manager listens at ``port`` with the ``certificate``. With one, each manager listens at
/// ``innerPort`` of its address in the ingress network, and the front door has a route to it like that of a service.
/// All entry nodes lead to the same manager. With ``trustedProxies``, the user's own reverse proxy leads to ``port``.
public struct ServedDashboard: Hashable, Sendable {
    public static let usualPort: UInt16 = 8443
    /// Below the ports from which the proxy connects.
    public static let innerPort: UInt16 = 444
    /// The name of its route, and of the route's certificate. No service can have a name with a dot.
    public static let name = "swarm.dashboard"
    /// The header in which the front door presents the ``proof``.
    public static let proofHeader = "x-swarm-door"
    /// The user id of its process, which no account has.
    public static let user: UInt32 = 60599

    /// Empty if it is served at ``port``.
    public var host = ""
    public var port: UInt16 = 0
    /// PEM. A host for which the cluster orders certificates uses it only if it is ``isOwnCertificate``.
    public var certificate = ""
    public var key = ""
    /// False for a self-signed one that the command has made.
    public var isOwnCertificate = false
    /// A secret of the entry nodes and the managers. Tasks reach ``innerPort`` too, but cannot present it.
    public var proof = ""
    /// The IP address of ``port``; empty for all addresses.
    public var listenAddress = ""
    /// What browsers call the user's reverse proxy: `NAME` or `NAME:PORT`. Links have the first.
    public var hostNames: [String] = []
    /// The addresses and subnets of that proxy. Other clients are refused. Empty exactly if ``hostNames`` is.
    public var trustedProxies: [String] = []

    public init() {}

    /// Whether the dashboard itself speaks TLS.
    public var speaksTLS: Bool { host.isEmpty && (trustedProxies.isEmpty || isOwnCertificate) }
}

extension ServedDashboard: StructMessage {
    public static let blank = ServedDashboard()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "host", &host)
        try coder.field(2, "port", &port)
        try coder.field(3, "certificate", &certificate)
        try coder.field(4, "key", &key)
        try coder.field(5, "is_own_certificate", &isOwnCertificate)
        try coder.field(6, "proof", &proof)
        try coder.field(7, "listen_address", &listenAddress)
        try coder.list(8, "host_names", &hostNames)
        try coder.list(9, "trusted_proxies", &trustedProxies)
        coder.isNew(if: !listenAddress.isEmpty || !trustedProxies.isEmpty)
    }
}

extension FrontDoor {
    /// The dashboard's route as a service's spec; nil unless the dashboard has a host name.
    public var dashboardSite: ServiceSpec? {
        guard let dashboard, let host = try? HostName(dashboard.host) else { return nil }
        let isOrdered =
            !dashboard.isOwnCertificate
            && ordersCertificate(for: HTTPClaim(host: host, path: "", certificate: .automatic))
        let labels = [
            HTTPRoute.label(nil): dashboard.host, HTTPRoute.label(.port): "\(ServedDashboard.innerPort)",
            HTTPRoute.label(.certificate): isOrdered ? "auto" : ServedDashboard.name,
            HTTPRoute.label(.requestHeaders): "\(ServedDashboard.proofHeader): \(dashboard.proof)",
            HTTPRoute.label(.headers): "Strict-Transport-Security: max-age=31536000",
        ]
        var spec = ServiceSpec(
            name: ServedDashboard.name, labels: labels, task: TaskSpec(container: ContainerSpec(image: "")))
        spec.deriveHTTPPorts()
        return spec
    }

    /// Why the service cannot be in a cluster with this dashboard; nil if it can. Any path of the dashboard's host could
    /// run scripts with its logins, and a published port would get its passwords.
    public func dashboardConflict(with spec: ServiceSpec) -> String? {
        guard let dashboard else { return nil }
        let hasHost = !dashboard.host.isEmpty
        if let port = spec.port(ofDoor: hasHost ? hostPorts : [dashboard.port]) {
            let remedy = hasHost ? FrontDoor.moveRemedy : "move the dashboard with \(Remedy.moveDashboard)"
            return
                "service '\(spec.name)' and the dashboard cannot both have port \(port): publish another, or \(remedy)"
        }
        guard hasHost, spec.httpClaims.contains(where: { $0.host.description == dashboard.host }) else { return nil }
        return "service '\(spec.name)' and the dashboard cannot share the host name \(dashboard.host): choose another"
    }
}

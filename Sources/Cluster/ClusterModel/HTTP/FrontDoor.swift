public import Primitives

/// The cluster's settings for its HTTP proxy. The proxy runs while a service or the dashboard has an ``HTTPRoute``.
public struct FrontDoor: Hashable, Sendable {
    /// The standard ports of HTTP and HTTPS. Relays use them inside the ingress network, whatever ``hostPorts`` are.
    public static let ports: [UInt16] = [80, 443]
    /// The remedy for a port that another program needs.
    public static let moveRemedy = "move the reverse proxy with \(Remedy.moveDoor)"
    /// The node label that makes a node an entry node (`true`), or keeps a manager from being one (`false`).
    public static let entryLabel = OwnLabel.entryNode.name
    /// The statuses for which a page can be set.
    public static let pageStatuses: [UInt64] = [404, 503]

    /// Addresses and subnets of proxies in front of the nodes, whose statements about the client are believed.
    public var trustedProxies: [String] = []
    /// Whether the trusted proxies begin each connection with a PROXY protocol header.
    public var expectsProxyProtocol = false
    /// HTML by status, for the front door's own answers.
    public var pages: [UInt64: String] = [:]
    public var acme = ACMESettings()
    /// Whether entry nodes write a line for each request.
    public var hasAccessLog = false
    /// Nil unless it is enabled.
    public var dashboard: ServedDashboard?
    /// Empty for the standard ports.
    private var otherPorts: [UInt16] = []

    public init() {}

    /// The two ports of every node that it takes: HTTP and HTTPS.
    public var hostPorts: [UInt16] {
        get { otherPorts.count == Self.ports.count ? otherPorts : Self.ports }
        set { otherPorts = newValue == Self.ports ? [] : newValue }
    }

    /// Whether the host is served by HTTPS with a certificate from the ACME authority.
    public func ordersCertificate(for claim: HTTPClaim) -> Bool {
        claim.certificate == .automatic && !claim.host.isAddress && !(claim.host.isPrivate && acme.directory.isEmpty)
    }
}

extension FrontDoor: StructMessage {
    public static let blank = FrontDoor()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "trusted_proxies", &trustedProxies)
        try coder.field(2, "expects_proxy_protocol", &expectsProxyProtocol)
        try coder.map(3, "pages", &pages)
        try coder.field(4, "acme", &acme)
        try coder.field(5, "has_access_log", &hasAccessLog)
        try coder.list(6, "other_ports", &otherPorts)
        try coder.field(7, "dashboard", &dashboard)
    }
}

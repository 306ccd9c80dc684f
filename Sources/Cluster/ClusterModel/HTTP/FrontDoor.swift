public import Primitives

/// The cluster's settings for its HTTP proxy. The proxy runs while any service has an ``HTTPRoute``.
public struct FrontDoor: Hashable, Sendable {
    /// The ports of every node that it takes: HTTP and HTTPS.
    public static let ports: [UInt16] = [80, 443]
    /// The node label that makes a node an entry node (`true`), or keeps a manager from being one (`false`).
    public static let entryLabel = "swarm.http.entry"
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

    public init() {}

    /// Whether the host is served by HTTPS with a certificate from the ACME authority.
    public func ordersCertificate(for claim: HTTPClaim) -> Bool {
        claim.certificate == .automatic && IPv4Address(claim.host.description) == nil
            && !(claim.host.isPrivate && acme.directory.isEmpty)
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
    }
}

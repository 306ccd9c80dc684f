import ClusterModel
import Primitives

/// The reverse proxies whose header `X-Forwarded-For` is believed.
struct DashboardProxies: Hashable {
    static let onThisMachine = DashboardProxies(subnets: ["127.0.0.0/8", "::1"])

    /// Addresses and subnets.
    var subnets: [String]

    func contains(_ address: String) -> Bool {
        switch IPAddress(address) {
        case .v4(let own)?: subnets.contains { IPv4Address($0) == own || IPv4Network($0)?.contains(own) == true }
        case .v6(let own)?: subnets.contains { IPv6Address($0) == own || IPv6Network($0)?.contains(own) == true }
        case nil: false
        }
    }
}

extension DashboardProxies {
    /// The cluster's own reverse proxy connects from any address of the ingress network, and shows a proof.
    init(_ served: ServedDashboard) { self.init(subnets: served.host.isEmpty ? served.trustedProxies : ["0.0.0.0/0"]) }
}

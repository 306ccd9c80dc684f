import ClusterModel
import Primitives

/// A proxy whose settings become routes, if the top-level `x-http` names it.
enum ReplacedProxy: String {
    case traefik
    case nginxProxy = "nginx-proxy"
}

/// A service's settings for a ``ReplacedProxy``.
protocol ProxySettings {
    /// Whether they ask for routes. ``translate()`` refuses settings that do not.
    var isEnabled: Bool { get }
    /// The hosts that they name, in lower case, even if ``translate()`` refuses them.
    var hosts: [String] { get }
    /// The routers that may guard hosts that they do not name. ``translate()`` refuses settings that have one.
    var hostlessRouters: [HostlessRouter] { get }
    /// The names of the proxy's listeners that lead to the service; empty for all.
    var entrypoints: Set<String> { get }

    /// - Throws: ``Failure``, naming what is not understood.
    func translate() throws(Failure) -> ProxyTranslation
}

extension ProxySettings {
    var isEnabled: Bool { true }
}

/// A router that may take requests for any host, and so may guard a part of another service.
struct HostlessRouter {
    var name: String
    /// Empty for all.
    var entrypoints: Set<String>

    /// - Parameter others: the entrypoints of a service; empty for all.
    func listens(atAnyOf others: Set<String>) -> Bool {
        entrypoints.isEmpty || others.isEmpty || !entrypoints.isDisjoint(with: others)
    }
}

/// The routes that ``ProxySettings`` stand for.
struct ProxyTranslation {
    struct Route: Hashable {
        var settings: [HTTPRoute.Key: String] = [:]
        /// The content of the login's password file.
        var users: [UInt8]?
    }

    private(set) var routes: [(hosts: [String], route: Route)] = []
    /// Warnings about settings that are dropped. None of them may restrict access.
    var notes: [String] = []

    static func refusal(_ text: String) -> Failure { Failure(.invalidArgument, text) }

    /// Splits at commas and white space.
    static func list(_ text: String?) -> [String] {
        (text ?? "").split { $0 == "," || $0.isWhitespace }.map(String.init)
    }

    /// Hosts with equal settings share a route.
    mutating func add(_ route: Route, host: String) {
        guard let index = routes.firstIndex(where: { $0.route == route }) else { return routes.append(([host], route)) }
        if !routes[index].hosts.contains(host) { routes[index].hosts.append(host) }
    }

    /// Leaves out `compress` and `sticky`, which never keep a service from being published.
    mutating func dropOptions(because reason: String) {
        let (former, options) = (routes, [HTTPRoute.Key.compress, .sticky])
        for key in options where former.contains(where: { $0.route.settings[key] != nil }) {
            notes.append("\(key.rawValue) is ignored: \(reason)")
        }
        routes = []
        for (hosts, route) in former {
            let plain = Route(settings: route.settings.filter { !options.contains($0.key) }, users: route.users)
            for host in hosts { add(plain, host: host) }
        }
    }

    /// The labels of ``HTTPRoute``, added to the existing ones.
    ///
    /// - Parameter secret: gives the name of the secret with a password file.
    /// - Throws: ``Failure`` if the managers would refuse them.
    func labels(after existing: [String: String] = [:], secret: ([UInt8]) -> String) throws(Failure) -> [String: String]
    {
        var labels = existing
        let last = (1...ModelLimits.routesPerService).last { existing[HTTPRoute.label(nil, ofRoute: $0)] != nil } ?? 0
        for (number, (hosts, route)) in zip((last + 1)..., routes) {
            labels[HTTPRoute.label(nil, ofRoute: number)] = hosts.joined(separator: ",")
            for (key, text) in route.settings { labels[HTTPRoute.label(key, ofRoute: number)] = text }
            labels[HTTPRoute.label(.auth, ofRoute: number)] = route.users.map(secret)
        }
        var seen: Set<String> = []
        for claim in try HTTPRoute.all(in: labels).flatMap(\.claims) where !seen.insert(claim.description).inserted {
            throw Self.refusal("\(claim) has two routes with different settings")
        }
        return labels
    }
}

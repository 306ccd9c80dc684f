import ClusterModel

/// The ways in which a request for one route may reach what another route guards, because its task reads it differently
/// than the proxy.
struct RouteOverlaps: Sendable {
    /// A route with a login, an `allow` or a rate, whose path is above or below that of another route, in any letter case.
    struct Neighbour: Sendable {
        var route: ProxyPlan.Route
        /// Whether the other route is an exception from this one's guards.
        var isAbove: Bool
        /// The hosts that both routes have.
        var hosts: [HostName] = []
    }

    struct Overlap: Sendable {
        /// Ordered by rate, the lowest first.
        var neighbours: [Neighbour] = []
        /// The hosts on which the route's tasks also serve a login that the route lacks.
        var hostsWithLogin: [HostName] = []
        /// Whether they serve such a login that one of the route's hosts does not have.
        var hasLoginElsewhere = false
    }

    /// The value in ``guardedPaths`` for a route that has no guard and is below none.
    static let unguarded = "open"

    /// The hosts on which another reading may avoid a guard, or reach a path that is not published.
    private(set) var strictHosts: [HostName] = []
    /// The routes of those hosts, by backend.
    private(set) var overlaps: [String: Overlap] = [:]
    /// The lines of a map from their hosts and paths, in lower case, to backends.
    private(set) var guardedPaths: [String] = []

    init() {}

    /// - Parameter backends: the backend for each path of each host.
    init(_ routes: [ProxyPlan.Route], _ backends: ProxyConfiguration.Backends) {
        let byBackend = Dictionary(routes.map { ($0.backend, $0) }) { first, _ in first }
        for (host, paths) in backends {
            let present = paths.values.sorted().compactMap { byBackend[$0] }
            let guarded = present.filter(\.isGuarded)
            let differsByPath = paths[""] == nil || (paths.count > 1 && !guarded.isEmpty)
            guard differsByPath || present.contains(where: { !$0.otherLogins.isEmpty }) else { continue }
            strictHosts.append(host)
            for route in present { add(route, on: host, guarded: guarded) }
        }
    }

    private mutating func add(_ route: ProxyPlan.Route, on host: HostName, guarded: [ProxyPlan.Route]) {
        var overlap = overlaps[route.backend] ?? Overlap()
        let logins = guarded.filter { $0.service == route.service && route.otherLogins.contains($0.settings) }
        if !logins.isEmpty { overlap.hostsWithLogin.append(host) }
        if logins.count < route.otherLogins.count { overlap.hasLoginElsewhere = true }
        let path = route.foldedPath
        for other in guarded where other.backend != route.backend {
            let isBelow = other.foldedPath.hasPrefix(path)
            guard isBelow || path.hasPrefix(other.foldedPath) else { continue }
            if let index = overlap.neighbours.firstIndex(where: { $0.route.backend == other.backend }) {
                overlap.neighbours[index].hosts.append(host)
            } else {
                overlap.neighbours.append(Neighbour(route: other, isAbove: !isBelow, hosts: [host]))
            }
        }
        overlap.neighbours.sort { $0.route.requestsPerSecond < $1.route.requestsPerSecond }
        overlaps[route.backend] = overlap
        // Paths that differ only by case have one key, which belongs to the guarded one.
        guard route.isGuarded || !guarded.contains(where: { $0.foldedPath == path }) else { return }
        let isCovered = guarded.contains { path.hasPrefix($0.foldedPath) }
        guardedPaths.append("\(host)\(path) \(isCovered ? route.backend : Self.unguarded)")
    }
}

extension ProxyPlan.Route {
    /// The path in lower case, with a final slash.
    var foldedPath: String { settings.path.lowercased() + "/" }

    fileprivate var requestsPerSecond: Double {
        settings.rate.map { Double($0.requests) / Double($0.seconds) } ?? .infinity
    }
}

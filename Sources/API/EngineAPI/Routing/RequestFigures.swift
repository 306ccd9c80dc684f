import EngineCore
import HTTPTypes
import ImageAPI
import Synchronization
import Telemetry

/// Request counts and latencies by route. The number of series is bounded by the number of routes.
final class RequestFigures: Sendable {
    /// The metrics of one route.
    final class Route: Sendable {
        private let latency = Histogram(.latency)
        private let statuses = Route.known.map { _ in Counter() }
        private let otherStatuses = Counter()
        private static let known = [
            101, 200, 201, 204, 304, 400, 401, 403, 404, 409, 500, 501, 503, 504,
        ]

        fileprivate var isUsed: Bool { otherStatuses.value > 0 || statuses.contains { $0.value > 0 } }

        func note(status: Int, after duration: Duration) {
            latency.note(duration)
            (Route.known.firstIndex(of: status).map { statuses[$0] } ?? otherStatuses).add()
        }

        fileprivate func writeRequests(to samples: inout Samples, _ labels: MetricLabels) {
            for (status, counter) in zip(Route.known, statuses) where counter.value > 0 {
                samples.add(counter.value, labels.with("code", String(status)))
            }
            if otherStatuses.value > 0 { samples.add(otherStatuses.value, labels.with("code", "other")) }
        }

        fileprivate func writeLatency(to samples: inout Samples, _ labels: MetricLabels) {
            samples.add(latency, labels)
        }
    }

    private struct Kind: Hashable {
        var method: String
        var path: String

        /// All unmatched requests share one series, because clients can invent methods and paths.
        static let unknown = Kind(method: "", path: "unknown")

        init(method: String, path: String) {
            self.method = method
            self.path = path
        }

        init(_ route: BriefRoute) {
            switch route {
            case .ping: self.init(method: "GET", path: "/_ping")
            case .secretCreate: self.init(method: "POST", path: "/secrets/create")
            case .configCreate: self.init(method: "POST", path: "/configs/create")
            }
        }
    }

    private let routes = Mutex<[Kind: Route]>([:])
    /// These routes get thousands of requests per second, so they are looked up without a lock.
    private let brief: [BriefRoute: Route]

    init() {
        brief = Dictionary(uniqueKeysWithValues: BriefRoute.allCases.map { ($0, Route()) })
        routes.withLock { routes in for (route, figures) in brief { routes[Kind(route)] = figures } }
    }

    func note(_ route: BriefRoute, status: Int, after duration: Duration) {
        brief[route]?.note(status: status, after: duration)
    }

    /// - Parameter path: the decoded segments of a matched route; nil for unmatched requests.
    func route(_ method: HTTPRequest.Method, _ path: [String]?) -> Route {
        let kind = path.map { Kind(method: method.rawValue, path: RequestFigures.name(of: $0)) } ?? .unknown
        return routes.withLock { routes in
            if let route = routes[kind] { return route }
            let route = Route()
            routes[kind] = route
            return route
        }
    }

    func write(to exposition: inout Exposition) {
        let routes = routes.withLock { $0 }.filter(\.value.isUsed)
            .sorted { ($0.key.path, $0.key.method) < ($1.key.path, $1.key.method) }
            .map { kind, route in (["method": kind.method, "route": kind.path] as MetricLabels, route) }
        exposition.add(EngineMetric.requests) { samples in
            for (labels, route) in routes { route.writeRequests(to: &samples, labels) }
        }
        exposition.add(EngineMetric.requestLatency) { samples in
            for (labels, route) in routes { route.writeLatency(to: &samples, labels) }
        }
    }

    /// The path with object names replaced by `{name}`: `/services/{name}/update`. Image names can contain slashes.
    private static func name(of path: [String]) -> String {
        guard path.count > 1, let last = path.last else { return "/" + path.joined() }
        if path[0] == "v2" { return registryName(of: path) }
        let end = words.contains(last) ? last : "{name}"
        if path[0] == "swarm", path.count == 3, words.contains(path[1]) { return "/swarm/\(path[1])/\(end)" }
        return "/\(path[0])/" + (path.count > 2 && end != "{name}" ? "{name}/" : "") + end
    }

    /// Like `name(of:)`, for registry paths, which can hold two names: `/v2/{name}/manifests/{name}`.
    private static func registryName(of path: [String]) -> String {
        switch try? RegistryCall(path: path) {
        case .tags: "/v2/{name}/tags/list"
        case .referrers: "/v2/{name}/referrers/{name}"
        case .manifest: "/v2/{name}/manifests/{name}"
        case .blob: "/v2/{name}/blobs/{name}"
        case .uploads: "/v2/{name}/blobs/uploads"
        case .upload: "/v2/{name}/blobs/uploads/{name}"
        case .catalog: "/v2/_catalog"
        case .version, nil: "/v2"
        }
    }

    /// The words that end routes, as opposed to object names. An object with such a name is counted under that word,
    /// which is harmless.
    private static let words: Set<String> = [
        "archive", "attach", "backup", "backups", "cancel", "changes", "check", "connect", "create", "curves", "df",
        "deployments", "disconnect", "dismissals", "coverage", "include", "exclude", "drain", "exec", "export",
        "forward", "get", "history", "init", "join", "json", "kill", "leave", "load", "logs", "move", "pause",
        "maintenance", "placement", "problems", "promote", "run",
        "prune", "push", "rebalance", "recover", "remove", "rename", "renew", "http", "repositories", "resize",
        "attachable", "binds", "password", "reboot", "restart", "restore", "variables", "values",
        "resume", "revisions", "slots", "folders", "source", "sync", "sessions", "tokens", "use",
        "rollback", "start", "stats", "stop", "tag", "top", "unlock", "unlockkey", "unpause", "update", "volumes",
        "entry", "wait", "ws", "key", "unwrap", "admission", "policy", "approve", "plan", "events", "retry", "kit",
        "draft",
        "state", "outdated", "files", "read", "origins", "neighbors", "stops", "content", "folder", "list",
    ]
}

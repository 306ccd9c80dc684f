import ClusterModel
import Primitives

/// Commands that bring a running proxy's servers and relay addresses to those of a plan (HAProxy's Runtime API).
enum ProxyCommands {
    static let showServers = "show servers state"
    static let showNodes = "show acl \(ProxyConfiguration.nodesFile)"
    static let showProxies = "show stat -1 3 -1"
    static let showServerCounters = "show stat -1 4 -1"
    static let showFailedCalls = "show table \(ProxyConfiguration.failedCallsTable)"
    static let showHold = "show table \(ProxyConfiguration.holdTable)"

    /// New servers come first, so that no backend is empty in between. A disabled server gets no more requests. A later
    /// call deletes it, and tries again if it still has connections.
    ///
    /// - Parameter state: the answer to ``showServers``.
    static func changes(from state: String, to plan: ProxyPlan) -> (needed: [String], tidying: [String]) {
        var holds: [String: Bool] = [:]
        for route in plan.routes { for backend in route.stableBackends { holds[backend] = route.holds } }
        var needed: [String] = []
        var isEnabled: [String: Bool] = [:]
        var retired: Set<String> = []
        for line in state.split(separator: "\n") where !line.hasPrefix("#") {
            let fields = line.split(separator: " ")
            guard fields.count > 9, fields[1] != ProxyConfiguration.splitterBackend else { continue }
            let name = "\(fields[1])/\(fields[3])"
            if fields[3] == ProxyConfiguration.holdServer {
                // The operational state, because the administrative one remembers `disabled` from the configuration.
                if let wanted = holds[String(fields[1])], wanted == (fields[5] == "0") {
                    needed.append("\(wanted ? "enable" : "disable") server \(name)")
                }
                continue
            }
            isEnabled[name] = fields[6] == "0"
            if fields[6] != "0", Int(fields[9]) ?? 0 >= ProxyLimits.deletionSeconds { retired.insert(name) }
        }
        let sticky = Set(
            plan.routes.filter { $0.settings.sticky != nil }.flatMap { $0.stableBackends + $0.canaryBackends })
        for (backend, servers) in plan.serversWithTwins.sorted(by: { $0.key < $1.key }) {
            for server in servers {
                let name = "\(backend)/\(server)"
                let known = isEnabled.removeValue(forKey: name)
                if known == nil { needed.append("add server \(name) \(server) \(server.options)") }
                // HAProxy 2.6 computes no cookie for a server that is added.
                if known != true, sticky.contains(backend) { needed.append("enable dynamic-cookie backend \(backend)") }
                if known != true { needed.append("enable server \(name)") }
            }
        }
        needed += isEnabled.filter(\.value).keys.sorted().map { "disable server \($0)" }
        return (needed, isEnabled.keys.filter(retired.contains).sorted().map { "del server \($0)" })
    }

    /// Closes the idle connections to disabled servers, because a task is stopped only once it has no connections.
    /// HAProxy closes them when a server enters maintenance, but keeps those whose request ends later. A server gets no
    /// requests in either of the two states.
    ///
    /// - Parameter servers: the answer to ``showServerCounters``.
    /// - Returns: nil if no disabled server has a connection left.
    static func sweep(_ servers: ProxyStatistics) -> [String]? {
        let disabled = servers.rows.filter { $0.isDisabled && $0.server != ProxyConfiguration.holdServer }
        let idle = disabled.filter { $0["idle_conn_cur"] > 0 || $0["safe_conn_cur"] > 0 }
        guard !idle.isEmpty || disabled.contains(where: { $0["scur"] > 0 }) else { return nil }
        return idle.flatMap { row in ["drain", "maint"].map { "set server \(row.proxy)/\(row.server) state \($0)" } }
    }

    /// - Parameter list: the answer to ``showNodes``.
    static func changes(from list: String, to nodes: [IPv4Address]) -> [String] {
        let known = Set(list.split(whereSeparator: \.isWhitespace).compactMap { IPv4Address(String($0)) })
        let file = ProxyConfiguration.nodesFile
        return nodes.filter { !known.contains($0) }.map { "add acl \(file) \($0)" }
            + known.subtracting(nodes).sorted().map { "del acl \(file) \($0)" }
    }
}

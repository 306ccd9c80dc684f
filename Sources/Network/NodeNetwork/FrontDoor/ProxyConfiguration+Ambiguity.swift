import ClusterModel
import Primitives

/// The rules that keep a request from avoiding a route's guards by a tunnel, or by a spelling that tasks read
/// differently than the proxy.
extension ProxyConfiguration {
    /// The value in the map of guarded paths for a route that has no guard and is below none.
    private static let unguarded = "open"
    private static let asksForWebSocket = "{ req.hdr(upgrade) -i websocket }"

    // MARK: Tunnels

    /// Prevents tunnels that carry HTTP, whose requests the proxy would not see. A 2xx answer to CONNECT opens one.
    /// HAProxy presents HTTP/2's extended CONNECT as a GET with `Upgrade`.
    mutating func addTunnelRules() {
        let carriesHTTP = #"{ req.fhdr(upgrade) -m reg -i 'h2c|(^|,)\s*(h2|http|tls)\b' }"#
        add(
            """
            http-request deny deny_status 405 if { method CONNECT }
            http-request del-header http2-settings
            http-request set-header upgrade websocket if \(carriesHTTP) \(Self.asksForWebSocket)
            http-request del-header connection if \(carriesHTTP)
            http-request del-header upgrade if \(carriesHTTP)
            """)
    }

    /// Allows only WebSockets to tasks that also serve a login: any other protocol may carry requests, as SPDY does.
    mutating func addUpgradeRules(of route: ProxyPlan.Route) {
        guard route.sharesTasksWithLogin else { return }
        add(
            """
            http-request set-header upgrade websocket if \(Self.asksForWebSocket)
            http-request del-header connection if { req.fhdr(upgrade) -m found } !\(Self.asksForWebSocket)
            http-request del-header upgrade unless \(Self.asksForWebSocket)
            """)
    }

    // MARK: Spellings

    /// Refuses requests that a task may read as those of a guarded route, or of a path that is not published.
    /// The rules follow the choice of the backend, and apply only to hosts where that is possible.
    ///
    /// - Parameter backends: the backend for each path of each host.
    mutating func addSpellingRules(_ backends: [(key: HostName, value: [String: String])]) {
        let guarded = Set(plan.routes.filter(\.isGuarded).map(\.backend))
        let sharing = Set(plan.routes.filter(\.sharesTasksWithLogin).map(\.backend))
        var hosts: [String] = []
        var lines: [String] = []
        for (host, paths) in backends {
            let guardedPaths = paths.filter { guarded.contains($0.value) }.map { $0.key.lowercased() + "/" }
            let differsByPath = paths[""] == nil || (paths.count > 1 && !guardedPaths.isEmpty)
            guard differsByPath || paths.values.contains(where: { sharing.contains($0) }) else { continue }
            hosts.append(host.description)
            var folded: [String: String] = [:]
            for (path, backend) in paths.sorted(by: { $0.key < $1.key }) {
                let key = path.lowercased() + "/"
                let isCovered = guardedPaths.contains { key.hasPrefix($0) }
                if folded[key] == nil || guarded.contains(backend) {
                    folded[key] = isCovered ? backend : Self.unguarded
                }
                if guardedPaths.contains(where: { $0 != key && key.hasPrefix($0) }) { belowGuards.insert(backend) }
            }
            lines += folded.map { "\(host)\($0.key) \($0.value)" }.sorted()
        }
        if hosts.isEmpty { return }
        let list = file("strict.list", hosts)
        add("http-request set-var(txn.strict) bool(true) if { var(txn.host) -m str -f \(list) }")
        addTargetRules()
        addLenientReading(guards: file("guards.map", lines))
    }

    private static let isStrict = "{ var(txn.strict) -m found }"
    private static let refuse = "http-request deny deny_status 400 if \(ProxyConfiguration.isStrict)"

    /// URL parsers read `//x/admin` as the path `/admin` of the host `x`, and `a:@b` as the host `b`. Some PHP
    /// frameworks prefer the two headers to the target. HAProxy itself refuses a second host, in a header or the target.
    private mutating func addTargetRules() {
        let authority = #"[-\w.]+(:\d*)?"#
        add(
            #"""
            \#(Self.refuse) !{ req.fhdr(host) -m reg '^\#(authority)$' }
            \#(Self.refuse) !{ url_reg -i '^(/|[*]$|https?://\#(authority)(/|$))' }
            \#(Self.refuse) { path_reg -i '^/(/|%2f|%5c)|[\x01-\x20\x23\x5c\x7f]' }
            http-request del-header ^x[-_](original|rewrite)[-_]url$ -m reg if \#(Self.isStrict)
            """#)
    }

    /// Reads the path as the most lenient task would: decoded twice, up to a decoded `?` or `#`, without white space
    /// and control characters, in any case. That reading must lead to the chosen route, or to one without guards.
    private mutating func addLenientReading(guards: String) {
        let reading = [
            "var(txn.path)", #"regsub("%(?![0-9a-f]{2})|%00",_,gi)"#, "url_dec",
            #"regsub("[\x01-\x20\x7f]|\xc2?[\x85\xa0]|;[^/]*",,g)"#, #"regsub("[?\x23].*",/)"#,
            #"regsub("[/\x5c]+",/,g)"#, "lower",
        ].joined(separator: ",")
        let isRead = "{ var(txn.lenient) -m found }"
        add(
            """
            http-request set-var(txn.lenient) '\(reading)' if \(Self.isStrict)
            \(Self.refuse) { var(txn.lenient) -m sub /./ /../ }
            http-request set-var(txn.guard) var(txn.host),concat(,txn.lenient),map_beg(\(guards)) if \(isRead)
            \(Self.refuse) \(isRead) !{ var(txn.guard) -m str \(Self.unguarded) } \
            !{ var(txn.guard),strcmp(txn.backend) eq 0 }
            """)
    }
}

import ClusterModel
import Primitives

/// The backends of an entry node's routes.
extension ProxyConfiguration {
    /// Adds the frontend's rules that choose a route's canary. `nbsrv` would count the hold server as a task, whereas
    /// `be_conn_free` is -1 only if a server without `maxconn` is usable.
    mutating func addCanaryChoice(of route: ProxyPlan.Route) {
        guard let rule = route.canary else { return }
        let choice =
            "use_backend \(route.canaryBackend) if { var(txn.backend) -m str \(route.backend) } "
            + "{ be_conn_free(\(route.canaryBackend)) lt 0 }"
        var share = "{ rand(100) lt \(rule.percent) }"
        if let header = rule.header {
            add("\(choice) { req.hdr(\(header)) -i always }")
            share += " !{ req.hdr(\(header)) -i never }"
        }
        if rule.percent > 0 { add("\(choice) \(share)") }
    }

    /// The table that counts failed gRPC calls by `BACKEND/SERVER`. Their HTTP status is 200.
    static let failedCallsTable = "failed-calls"

    mutating func addFailedCalls() {
        guard plan.routes.contains(where: { $0.canary != nil }) else { return }
        section("backend \(Self.failedCallsTable)")
        add(
            "stick-table type string len \(ProxyLimits.serverKeyBytes) size \(ProxyLimits.failingServers) "
                + "expire \(ProxyLimits.failedCallSeconds)s store gpc0")
    }

    /// Counts the codes that blame the server: UNKNOWN, DEADLINE_EXCEEDED, UNIMPLEMENTED, INTERNAL, UNAVAILABLE and
    /// DATA_LOSS. Rules cannot read trailers, so they see only calls that fail before their first message.
    private mutating func countFailedCalls() {
        let hasFailed = "{ var(txn.failed) -m found }"
        add(
            """
            http-response set-var(txn.failed) srv_name if { status 200 } { res.hdr_val(grpc-status) 2 4 12 13 14 15 }
            http-response track-sc1 be_name,concat(/,txn.failed) table \(Self.failedCallsTable) if \(hasFailed)
            http-response sc-inc-gpc0(1) if \(hasFailed)
            """)
    }

    mutating func addBackends(of route: ProxyPlan.Route) {
        let settings = route.settings
        if let file = route.users, userLists[file] == nil {
            userLists[file] = route.backend
            section("userlist \(route.backend)")
            for user in file.users { add("user \(user.name) password \(user.hash)") }
        }
        let hold = "server \(Self.holdServer) \(holdAddress(of: route)) backup"
        section("backend \(route.backend)")
        if route.holds {
            add(hold)
            add(Self.releaseRules)
        }
        if let rate = settings.rate {
            add(
                "stick-table type ipv6 size \(ProxyLimits.ratedClients) expire \(2 * rate.seconds)s "
                    + "store gpc0_rate(\(rate.seconds)s)")
        }
        addRules(of: route)
        lines.append(.servers(route.backend))
        if route.canary != nil {
            section("backend \(route.canaryBackend)")
            // A request whose canary has vanished reaches the other tasks this way.
            if route.holds { add("\(hold) maxconn \(ProxyLimits.descriptors)") }
            addRules(of: route)
            lines.append(.servers(route.canaryBackend))
        }
        if settings.redirectedHosts.isEmpty { return }
        section("backend \(route.backend).redirect")
        add("http-request redirect prefix %[var(txn.scheme)]://\(settings.hosts[0]) code 308")
    }

    private mutating func addRules(of route: ProxyPlan.Route) {
        let settings = route.settings
        addGuards(of: route)
        addUpgradeRules(of: route)
        if route.canary != nil { countFailedCalls() }
        let prefix = settings.path.replacing(".", with: "[.]")
        // A task that does not decode paths reads any other spelling of the prefix as a path of the route above.
        if settings.stripsPath || belowGuards.contains(route.backend) {
            add("http-request deny deny_status 400 unless { path_reg '^\(prefix)(/|$)' }")
        }
        if settings.stripsPath {
            add("http-request replace-path '^\(prefix)/*(.*)' '/\\1'")
            add("http-request set-header x-forwarded-prefix %[req.fhdr(x-forwarded-prefix),rtrim(/)]\(settings.path)")
        }
        for (action, headers) in [
            ("http-request", settings.requestHeaders), ("http-response", settings.responseHeaders),
        ] {
            for header in headers {
                add("\(action) \(header.value.isEmpty ? "del" : "set")-header \(header.name) \(literal(header.value))")
            }
        }
    }

    /// The rate comes first, because it also limits guesses at passwords.
    private mutating func addGuards(of route: ProxyPlan.Route) {
        if let rate = route.settings.rate {
            // An IPv6 client usually has a whole /64.
            add("http-request track-sc0 var(txn.client),ipmask(32,64) table \(route.backend)")
            // Only admitted requests count. HAProxy keeps a count of 1 for a second period, so that one is doubled.
            let weight: UInt32 = rate.requests == 1 ? 2 : 1
            add("http-request deny deny_status 429 if { sc_gpc0_rate(0) ge \(rate.requests * weight) }")
            for _ in 0..<weight { add("http-request sc-inc-gpc0(0)") }
        }
        if let list = route.users.flatMap({ userLists[$0] }) {
            add("http-request auth realm login unless { http_auth(\(list)) }")
        } else if route.settings.auth != nil {
            add("http-request deny deny_status 503")
        }
        guard let bytes = route.settings.maxBodyBytes else { return }
        let hasLength = "{ req.hdr(content-length) -m found }"
        add(
            """
            http-request deny deny_status 413 if { req.hdr_val(content-length) gt \(bytes) }
            http-request wait-for-body time \(ProxyLimits.headSeconds)s at-least 1 unless \(hasLength)
            http-request return status 411 content-type text/plain string \(literal("Content-Length is required.\n")) \
            if !\(hasLength) { req.body_len gt 0 }
            """)
    }
}

import ClusterModel
import NodeExchange
import Primitives

/// The backends of an entry node's routes.
extension ProxyConfiguration {
    /// Adds the frontend's rules that choose a route's canary. `nbsrv` would count the hold server as a task, whereas
    /// `be_conn_free` is -1 only if a server without `maxconn` is usable.
    mutating func addCanaryChoice(of route: ProxyPlan.Route) {
        guard let rule = route.canary else { return }
        let (canary, needsTwin) = (route.canaryBackend, Self.twinCondition(of: route))
        for (backend, condition) in [(canary, "!" + needsTwin), (ProxyPlan.twin(of: canary), needsTwin)] {
            let choice =
                "use_backend \(backend) if { var(txn.backend) -m str \(route.backend) } \(condition) "
                + "{ be_conn_free(\(backend)) lt 0 }"
            if let header = rule.header { add("\(choice) { req.hdr(\(header)) -i always }") }
            let consent: String = rule.header.map { " !{ req.hdr(\($0)) -i never }" } ?? ""
            for share in Self.shareConditions(of: route, rule) where rule.percent > 0 {
                add("\(choice) \(share)\(consent)")
            }
        }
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

    /// The map in which the proxy counts each route's refusals, because its statistics have only classes of statuses.
    static let refusalsFile = "refusals.map"

    private mutating func countRefusals(of route: ProxyPlan.Route) {
        let map = file(Self.refusalsFile, [])
        let statuses = FirstAnswer.refusingStatuses.map(\.description).joined(separator: " ")
        add(
            "http-response set-map(\(map)) \(route.backend) %[str(\(route.backend)),map(\(map),0),add(1)] "
                + "if { status \(statuses) }")
    }

    mutating func addBackends(of route: ProxyPlan.Route) {
        let settings = route.settings
        for isCanary in route.canary == nil ? [false] : [false, true] {
            for isTwin in [false, true] { addBackend(of: route, isCanary: isCanary, isTwin: isTwin) }
        }
        if settings.redirectedHosts.isEmpty { return }
        section("backend \(route.backend).redirect")
        let redirect = "http-request redirect prefix %[\(scheme)]://\(settings.hosts[0])"
        for port in plan.door.settings.hostPorts where !FrontDoor.ports.contains(port) {
            add("\(redirect):\(port) code 308 if \(Self.names(port: port))")
        }
        add("\(redirect) code 308")
        addHeaders(settings.responseHeaders, by: "http-after-response")
    }

    private mutating func addBackend(of route: ProxyPlan.Route, isCanary: Bool, isTwin: Bool) {
        let original = isCanary ? route.canaryBackend : route.backend
        let name = isTwin ? ProxyPlan.twin(of: original) : original
        // Held streams get a connection each, like those to tasks.
        let reuse = route.settings.usesHTTP2 ? " max-reuse 0" : ""
        let hold = "server \(Self.holdServer) \(holdAddress(of: route))\(reuse) backup"
        section("backend \(name)")
        // Only a reload changes the keywords of present servers, and this line causes one.
        if route.settings.usesTLS { add("description https") }
        if route.service == ServedDashboard.name { add("timeout server \(ProxyLimits.dashboardSilenceSeconds)s") }
        addEndingRules(of: route, isTwin: isTwin)
        addCompression(of: route)
        addCookie(of: route)
        if isCanary {
            // A request whose canary has vanished reaches the other tasks this way.
            add("\(hold) maxconn \(ProxyLimits.descriptors)")
        } else {
            lines.append(.switched(hold, isEnabled: route.holds))
            add(Self.releaseRules)
        }
        if name == route.backend, let rate = route.settings.rate {
            add(
                "stick-table type ipv6 size \(ProxyLimits.ratedClients) expire \(2 * rate.seconds)s "
                    + "store gpt0,gpc0")
        }
        addRules(of: route, isTwin: isTwin)
        if route.settings.usesHTTP2, !isTwin { addSlotRules(of: route) }
        lines.append(.servers(name))
    }

    private mutating func addRules(of route: ProxyPlan.Route, isTwin: Bool) {
        let settings = route.settings
        confinePath(to: route)
        addSlashRule(of: route)
        confineTargetHeaders(to: route)
        addGuards(of: route)
        addBodyLimit(of: route, isTwin: isTwin)
        addRedirects(of: route)
        addEntityTagRules(of: route)
        addUpgradeRules(of: route)
        if route.canary != nil { countFailedCalls() }
        countRefusals(of: route)
        if settings.stripsPath {
            add("http-request deny deny_status 400 unless \(route.hasExactPrefix)")
            // URL parsers would read the rest of `/prefix/\host/x` as another host.
            let slash = ambiguity.overlaps[route.backend] == nil ? "/" : #"[/\x5c]"#
            add("http-request replace-path '^\(route.pathPattern)\(slash)*(.*)' '/\\1'")
            add("http-request set-header x-forwarded-prefix %[req.fhdr(x-forwarded-prefix),rtrim(/)]\(settings.path)")
        }
        addHeaders(settings.requestHeaders, by: "http-request")
        addHeaders(settings.responseHeaders, by: "http-response")
    }

    mutating func addHeaders(_ headers: [HTTPRoute.Header], by keyword: String, if condition: String? = nil) {
        let suffix: String = condition.map { " if " + $0 } ?? ""
        for header in headers {
            let verb = header.value.isEmpty ? "del" : "set"
            add("\(keyword) \(verb)-header \(header.name) \(literal(header.value))\(suffix)")
        }
    }
}

import ClusterModel
import SettingParsers

/// The logins and limits in a route's backend.
extension ProxyConfiguration {
    mutating func addUserLists() {
        for route in plan.routes {
            guard let file = route.users, userLists[file] == nil else { continue }
            userLists[file] = route.backend
            section("userlist \(route.backend)")
            for user in file.users { add("user \(user.name) password \(user.hash)") }
        }
    }

    /// Adds the route's own guards, and those of the routes to which other readings of a request lead: all their
    /// addresses and logins, and the lowest of their rates. Rates precede logins, because they also limit guesses at
    /// passwords.
    mutating func addGuards(of route: ProxyPlan.Route) {
        let others = addReadings(of: route)
        addAllowed(of: route, if: nil)
        for (other, condition) in others { addAllowed(of: other, if: condition) }
        addRate(of: route, counter: 0, if: nil)
        // HAProxy has three counters for a request, and failed gRPC calls use the second. A slot takes the third if it is free.
        for (other, condition) in others where other.settings.rate != nil {
            add("http-request set-var(txn.rated) str(\(other.backend)) if \(condition) !{ var(txn.rated) -m found }")
            addRate(of: other, counter: 2, if: "{ var(txn.rated) -m str \(other.backend) }")
        }
        if route.securesLogin { addRedirectToHTTPS(if: nil) }
        for (other, condition) in others where other.securesLogin && !route.securesLogin {
            addRedirectToHTTPS(if: condition)
        }
        addLogin(of: route, if: nil)
        for (other, condition) in others where other.users == nil || other.users != route.users {
            addLogin(of: other, if: condition)
        }
        addForwardedHeaders()
        removeIdentityHeaders(of: route)
        for (other, condition) in others where other.settings.forwardAuth != route.settings.forwardAuth {
            addForwardAuth(of: other, copiesHeaders: other.service == route.service, if: condition)
        }
        addForwardAuth(of: route, copiesHeaders: true, if: nil)
        // A password for one service must not reach the tasks of another.
        for (other, condition) in others where other.users != nil && other.service != route.service {
            if route.users == nil { addRule("del-header authorization", if: condition) }
        }
    }

    mutating func addRule(_ action: String, if conditions: String?...) {
        let condition = conditions.compactMap { $0 }.joined(separator: " ")
        add("http-request \(action)" + (condition.isEmpty ? "" : " if \(condition)"))
    }

    private mutating func addAllowed(of route: ProxyPlan.Route, if condition: String?) {
        if route.settings.allowed.isEmpty { return }
        let list = file("\(route.backend).allowed.list", route.settings.allowed)
        addRule("deny deny_status 403", if: condition, "!{ \(client) -m ip -f \(list) }")
    }

    private mutating func addRate(of route: ProxyPlan.Route, counter: Int, if condition: String?) {
        guard let rate = route.settings.rate else { return }
        // An IPv6 client usually has a whole /64.
        addRule("track-sc\(counter) \(client),ipmask(32,64) table \(route.backend)", if: condition)
        // A client's period begins with its first request after the last period. HAProxy's own rates are estimates,
        // which refuse a part of a burst that follows another by a whole period. `gpt0` has 32 bits.
        let skew = ProxyLimits.clockSkewMilliseconds
        let period: Int = Int(rate.seconds) * 1000 - ProxyLimits.rateJitterMilliseconds
        let age = "sc_get_gpt0(\(counter)),neg,add(txn.now),add(\(skew)),and(\(UInt32.max))"
        addRule(
            "sc-set-gpt0(\(counter)) var(txn.now)", if: condition,
            "{ date(0,ms),and(\(UInt32.max)),set-var(txn.now) -m found }", "{ \(age) ge \(period + skew) }",
            "{ sc_clr_gpc0(\(counter)) ge 0 }")
        addRule("deny deny_status 429", if: condition, "{ sc_inc_gpc0(\(counter)) gt \(rate.requests) }")
    }

    private mutating func addLogin(of route: ProxyPlan.Route, if condition: String?) {
        if let list = route.users.flatMap({ userLists[$0] }) {
            // The worker keeps a digest of each user's verified password in memory. A changed file starts a new worker.
            let known = file("\(list).logins.map", [])
            let isNew = "!{ http_auth_user,map_str(\(known)),secure_memcmp(txn.password) -m bool }"
            addRule("set-var(txn.password) http_auth_pass,sha2,hex", if: condition)
            addRule("auth realm login", if: condition, isNew, "!{ http_auth(\(list)) }")
            addRule("set-map(\(known)) %[http_auth_user] %[var(txn.password)]", if: condition, isNew)
        } else if route.settings.auth != nil {
            addRule("deny deny_status 503", if: condition)
        }
    }

    /// Bodies of unknown length all go to the twin, whose filter counts them. A WebSocket over HTTP/2 is no body.
    mutating func addBodyLimit(of route: ProxyPlan.Route, isTwin: Bool) {
        guard let bytes = route.settings.maxBodyBytes else { return }
        add("http-request deny deny_status 413 if { req.hdr_val(content-length) gt \(bytes) }")
        guard isTwin else { return }
        add(
            """
            http-request deny deny_status 413 if { req.body_len gt \(bytes) }
            http-request lua.limit_body \(bytes) unless { internal.htx.has_eom } || \
            { req.fhdr(content-length) -m found } || { fc_http_major 2 } { req.fhdr(upgrade) -m found }
            """)
    }
}

import ClusterModel
import NodeExchange
import Primitives

/// The rules that keep a request from avoiding a route's guards by a tunnel, or by a spelling that tasks read
/// differently than the proxy.
extension ProxyConfiguration {
    private static let asksForWebSocket = "{ req.hdr(upgrade) -i websocket }"

    // MARK: Tunnels

    /// Prevents tunnels that carry HTTP, whose requests the proxy would not see. The frontend also refuses CONNECT.
    /// HAProxy presents HTTP/2's extended CONNECT as a GET with `Upgrade`.
    mutating func addTunnelRules() {
        let carriesHTTP = #"{ req.fhdr(upgrade) -m reg -i 'h2c|(^|,)\s*(h2|http|tls)\b' }"#
        add(
            """
            http-request del-header http2-settings
            http-request set-header upgrade websocket if \(carriesHTTP) \(Self.asksForWebSocket)
            http-request del-header connection if \(carriesHTTP)
            http-request del-header upgrade if \(carriesHTTP)
            """)
    }

    /// Limits the tunnels to tasks that also serve a login. SPDY carries requests, for any host. An unknown protocol
    /// may do so too, and is refused on the login's own host. WebSockets and Docker's `tcp` carry only data.
    mutating func addUpgradeRules(of route: ProxyPlan.Route) {
        guard !route.otherLogins.isEmpty, let overlap = ambiguity.overlaps[route.backend] else { return }
        add("acl may_pass_login req.fhdr(upgrade) -m sub -i spdy")
        for host in overlap.hostsWithLogin { add("acl may_pass_login var(txn.host) -m str \(host)") }
        let isRefused = "{ req.fhdr(upgrade) -m found } may_pass_login !{ req.hdr(upgrade) -i websocket tcp }"
        add(
            """
            http-request set-header upgrade websocket if \(Self.asksForWebSocket)
            http-request set-header upgrade tcp if { req.hdr(upgrade) -i tcp }
            http-request del-header connection if \(isRefused)
            http-request del-header upgrade if \(isRefused)
            """)
    }

    // MARK: Spellings

    static let isStrict = "{ var(txn.strict) -m found }"
    private static let refuse = "http-request deny deny_status 400 if \(ProxyConfiguration.isStrict)"
    /// The spellings of a slash.
    private static let slash = #"(?:/|\x5c|%2[fF]|%5[cC])"#
    /// The middle words of the headers `X-…-URL`.
    private static let targetHeaders = ["original", "rewrite"]
    private static let decoding = #"regsub("%(?![0-9a-f]{2})|%00",_,gi),url_dec"#
    private static let blanks = #"[\x01-\x20\x7f]|\xc2?[\x85\xa0]"#
    private static let mergingSlashes = #"regsub("[/\x5c]+",/,g)"#
    /// Converters that read a decoded path as the most lenient task would: decoded again, up to a `?` or `#`, without
    /// white space and control characters, in any case.
    private static let lenientReading = [
        ProxyConfiguration.decoding, #"regsub("\#(ProxyConfiguration.blanks)|;[^/]*",,g)"#,
        #"regsub("[?\x23].*",/)"#, ProxyConfiguration.mergingSlashes, "lower",
    ].joined(separator: ",")
    /// A segment with a `;parameter` and an encoded slash, at which only some tasks end the parameter.
    private static let hasHiddenSlash =
        #"{ path_reg -i '/(?=[^/]*?(;|%3b|%25[3%]))[^/]*?(%2f|%5c|\x5c|%25[25%])' }"#

    /// Refuses the requests that may mean any host, so that no guard can be chosen: parsers read `a:@b` as the host `b`.
    /// HAProxy itself refuses a second host, in a header or the target.
    mutating func addAuthorityRules() {
        if ambiguity.strictHosts.isEmpty { return }
        let list = file("strict.list", ambiguity.strictHosts.map(\.description))
        let authority = #"[-\w.]+(:\d*)?"#
        add(
            #"""
            http-request set-var(txn.strict) bool(true) if { var(txn.host) -m str -f \#(list) }
            \#(Self.refuse) !{ req.fhdr(host) -m reg '^\#(authority)$' }
            \#(Self.refuse) !{ url_reg -i '^([*]$|(https?://\#(authority)(?=/|$)|(?=/))[^\x01-\x20\x23\x7f?]*+([?]|$))' }
            """#)
    }

    /// Adds the frontend's rules that find a request's other readings, each as host and path: `txn.lenient`, and
    /// `txn.relative` for URL parsers, which read `//x/admin` as the path `/admin` of the host `x`.
    mutating func addSpellingRules() {
        if ambiguity.strictHosts.isEmpty { return }
        let isRead = "{ var(txn.lenient) -m found }"
        add(
            #"""
            http-request unset-var(txn.lenient)
            http-request set-var(txn.lenient) 'var(txn.path),\#(Self.lenientReading)' if \#(Self.isStrict)
            \#(Self.refuse) { var(txn.path) -m found } !\#(isRead)
            http-request set-var(txn.lenient) var(txn.host),concat(,txn.lenient) if \#(isRead)
            http-request set-var(txn.relative) 'var(txn.lenient),regsub("/[^/]+",)' \#
            if \#(isRead) { path_reg '^/\#(Self.slash)' }
            """#)
        addCertainPrefix(if: isRead)
        addTargetHeaderRules()
    }

    /// Some paths have too many readings to list. For those, `txn.certain` is the host and the segments on which all
    /// tasks agree: the request may mean any path below. Agreement ends at a `.` segment, and at a `;` that may hide a
    /// slash. A `..` leaves nothing certain, because tasks count the segments before it differently.
    private mutating func addCertainPrefix(if isRead: String) {
        let (decoded, set) = ("var(txn.decoded)", "http-request set-var(txn.certain)")
        let beginning = #"'\#(decoded),regsub("(^//|/[.][;/]|;).*",/),concat(/),\#(Self.mergingSlashes),lower'"#
        add(
            #"""
            http-request set-var(txn.decoded) \#
            'path,url_dec,\#(Self.decoding),regsub("\#(Self.blanks)",,g),regsub("\x5c",/,g)' if \#(isRead)
            \#(Self.refuse) \#(isRead) !{ \#(decoded) -m found }
            \#(set) \#(beginning) if { \#(decoded) -m reg '/[.](;[^/]*+)?/' } || \#
            { \#(decoded) -m sub ; } \#(Self.hasHiddenSlash)
            \#(set) str(/) if { \#(decoded) -m reg '/[.][.]([/;?\x23]|$)' }
            \#(set) var(txn.host),concat(,txn.certain) if { var(txn.certain) -m found }
            """#)
    }

    /// Refuses the requests that a task may read as a path outside of its route, which is not published.
    mutating func confinePath(to route: ProxyPlan.Route) {
        if route.settings.path.isEmpty { return }
        let refuse = "http-request deny deny_status 400 if"
        add(
            """
            \(refuse) { var(txn.path) -m sub /../ }
            \(refuse) !{ path_beg \(route.settings.path)/ } \(Self.hasHiddenSlash)
            """)
        guard ambiguity.overlaps[route.backend] != nil else { return }
        add("\(refuse) { var(txn.certain) -m reg '^[^/]+\(route.ancestorsPattern)' }")
    }

    /// Some PHP frameworks prefer two headers to the target. Only a trusted proxy may send them, and not for another
    /// route with guards, because it may have passed on its client's.
    private mutating func addTargetHeaderRules() {
        let removal = "http-request del-header ^x[-_](original|rewrite)[-_]url$ -m reg if \(Self.isStrict)"
        if plan.door.settings.trustedProxies.isEmpty { return add(removal) }
        let (proxies, guards) = (trusted(), file("guards.map", ambiguity.guardedPaths))
        add("\(removal) !{ src \(proxies) }")
        add("http-request del-header ^x(?=.*_)[-_](original|rewrite)[-_]url$ -m reg if \(Self.isStrict)")
        for name in Self.targetHeaders {
            let (header, path, route) = ("x-\(name)-url", "txn.\(name)_path", "txn.\(name)_route")
            let isSent = "\(Self.isStrict) { req.fhdr(\(header)) -m found }"
            let remove = "http-request del-header \(header) if \(isSent)"
            let origin = #"https?://[-\w.:]+"#
            add(
                #"""
                \#(remove) { req.fhdr_cnt(\#(header)) gt 1 }
                \#(remove) { req.fhdr(\#(header)) -m reg -i '^[^?]*([;\x23]|%(23|25|3b|3f))' }
                \#(remove) !{ req.fhdr(\#(header)) -m reg '^(\#(origin))?(/(?!\#(Self.slash)|\s)|$)' }
                http-request set-var(\#(path)) 'req.fhdr(\#(header)),regsub("^\#(origin)",),\#(Self.decoding),\#
                concat(/),\#(Self.lenientReading)' if \#(isSent)
                \#(remove) { var(\#(path)) -m sub /./ /../ }
                http-request set-var(\#(route)) \#
                var(txn.host),concat(,\#(path)),map_beg(\#(guards),\#(RouteOverlaps.unguarded)) if \#(isSent)
                \#(remove) !{ var(\#(route)) -m str \#(RouteOverlaps.unguarded) } \#
                !{ var(\#(route)),strcmp(txn.backend) eq 0 }
                """#)
        }
    }

    /// Keeps those headers within the route's own host and path, if a login or a guard above lies outside of them.
    mutating func confineTargetHeaders(to route: ProxyPlan.Route) {
        guard !plan.door.settings.trustedProxies.isEmpty, let overlap = ambiguity.overlaps[route.backend],
            !route.otherLogins.isEmpty || overlap.neighbours.contains(where: \.isAbove)
        else { return }
        for name in Self.targetHeaders {
            let (remove, value) = ("http-request del-header x-\(name)-url", "req.fhdr(x-\(name)-url)")
            add("\(remove) unless { \(value) -m reg '^(https?://[^/]+)?\(route.pathPattern)([/?]|$)' }")
            guard overlap.hasLoginElsewhere else { continue }
            add("\(remove) if !{ \(value) -m beg / } !{ \(value),field(3,/),field(1,:),lower,strcmp(txn.host) eq 0 }")
        }
    }

    /// Merges a path's leading slashes wherever the guards of `txn.relative` do not cover what a URL parser makes of
    /// them: a path outside of the route, a login's host, or an authority that parsers end at different places.
    mutating func addSlashRule(of route: ProxyPlan.Route) {
        guard let overlap = ambiguity.overlaps[route.backend] else { return }
        let merge = #"http-request replace-path '^/\#(Self.slash)+(.*)' '/\1' if \#(Self.isStrict)"#
        let isCovered = route.settings.path.isEmpty && !overlap.hasLoginElsewhere
        add(isCovered ? #"\#(merge) !{ path_reg '^/\#(Self.slash)+([-\w.~]+(/(?!\#(Self.slash))|$)|$)' }"# : merge)
    }

    /// Declares in a route's backend which of its requests can be read as those of other routes with guards. A request
    /// that may mean any path below `txn.certain` counts for the rates there, and is refused if there is another login
    /// or `allow`.
    ///
    /// - Returns: those routes, the lowest rate first, each with the condition for its guards.
    mutating func addReadings(of route: ProxyPlan.Route) -> [(route: ProxyPlan.Route, condition: String)] {
        let readings = route.settings.path.isEmpty ? ["txn.lenient", "txn.relative"] : ["txn.lenient"]
        var found: [(route: ProxyPlan.Route, condition: String)] = []
        for other in ambiguity.overlaps[route.backend]?.neighbours ?? [] {
            let name = "reads:\(other.route.backend)"
            for host in other.hosts {
                for reading in readings { add("acl \(name) var(\(reading)) -m beg \(host)\(other.route.foldedPath)") }
                if other.isAbove { continue }
                let mayReach = #"var(txn.certain) -m reg '^\Q\#(host)\E\#(other.route.ancestorsPattern)'"#
                let admitsFewer = other.route.settings.admitsFewer(than: route.settings)
                add(admitsFewer ? "http-request deny deny_status 400 if { \(mayReach) }" : "acl \(name) \(mayReach)")
            }
            // A task that does not decode paths reads any other spelling of the prefix as a path of the route above.
            found.append((other.route, other.isAbove ? "\(name) !\(route.hasExactPrefix)" : name))
        }
        return found
    }
}

extension ProxyPlan.Route {
    var pathPattern: String { settings.path.replacing(".", with: "[.]") }

    /// Matches the rest of a text if that is a path above the route's, in lower case: `/` and `/a/` for `/a/b`.
    var ancestorsPattern: String {
        let segments = pathPattern.lowercased().split(separator: "/").dropLast()
        return "/" + segments.reversed().reduce("") { "(?:\($1)/\($0))?" } + "$"
    }

    /// The condition that a request spells the route's path as the route does.
    var hasExactPrefix: String { "{ path_reg '^\(pathPattern)(/|$)' }" }
}

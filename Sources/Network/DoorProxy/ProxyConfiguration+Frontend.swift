import ClusterModel
import NodeExchange
import Primitives

/// An entry node's frontend, which chooses each request's backend.
///
/// Each rule costs a request about 1 % of its time, so rules that cannot apply to any host are left out, and `allow` ends
/// the frontend's rules for requests to which the later ones cannot apply. It admits nobody: the guards are in the backends.
extension ProxyConfiguration {
    /// The value in the map of hosts for one whose routes differ by path.
    private static let byPath = "paths"
    private static let isByPath = "{ var(txn.backend) -m str \(ProxyConfiguration.byPath) }"
    private static let isKnown = "{ var(txn.backend) -m found }"
    private static let redirectSuffix = ".redirect"
    private static let challengePrefix = "/.well-known/acme-challenge/"
    /// Matches every header that a rule after the last `allow` reads or removes.
    private static let hasSpecialHeader =
        "{ req.hdr_names -m reg '(^|,)(upgrade(,|$)|http2-settings|forwarded|x[-_](forwarded|real|original|rewrite)[-_])' }"

    private var hasProxies: Bool { !plan.door.settings.trustedProxies.isEmpty }
    /// The sample with the client's address.
    var client: String { hasProxies ? "var(txn.client)" : "src" }
    /// The sample that is `http` or `https`.
    var scheme: String { hasProxies ? "var(txn.scheme)" : "var(sess.scheme)" }
    private var lacksTLS: String { "{ \(scheme) -m str http }" }

    mutating func addFrontend() {
        let backends = backends.sorted { $0.key < $1.key }
        ambiguity = RouteOverlaps(plan.routes, backends)
        section("frontend door")
        addListeners()
        addSplitterChoice(backends)
        if plan.door.settings.hasAccessLog { add(AccessLogFormat.rules(inTCPMode: plan.hasHTTP2Tasks)) }
        addClient()
        add(
            """
            http-request deny deny_status 405 if { method CONNECT }
            http-request disable-l7-retry unless { method GET HEAD OPTIONS }
            """)
        addDirectHosts(backends)
        addHostRules(backends)
        addCertificateRules()
        addAuthorityRules()
        let hasPaths = backends.contains { Self.onlyBackend(among: $0.value) == nil }
        let paths = file(
            "paths.map", backends.flatMap { host, paths in paths.map { "\(host)\($0.key)/ \($0.value)" }.sorted() })
        if hasPaths { addPlainPathRules(paths) }
        add("http-request allow if \(hasPaths ? "!\(Self.isByPath) " : "")!\(Self.hasSpecialHeader)")
        if hasPaths { addPathRules(paths) }
        addSpellingRules()
        removeForwardedHeaders()
        addTunnelRules()
        addTwinConditions()
        addMaintenanceChoice()
        for route in plan.routes { addCanaryChoice(of: route) }
        addTwinChoice()
        add("use_backend %[var(txn.backend)]")
        addSplitterBackend()
    }

    private mutating func addListeners() {
        // A client that asks for an address sends no name. Without `strict-sni`, it gets the first certificate.
        let strictness = plan.selfSigned.keys.contains(where: \.isAddress) ? "" : " strict-sni"
        let tls = "ssl crt-list \(certificateList())\(strictness) alpn h2,http/1.1"
        // Tasks are in the ingress network too, and must not be able to claim a client's address.
        add(
            """
            bind "${\(Self.socketVariables[0])}"
            bind "${\(Self.socketVariables[1])}" \(tls)
            bind \(plan.address):\(FrontDoor.ports[0]) name relay transparent accept-proxy
            bind \(plan.address):\(FrontDoor.ports[1]) name relay transparent accept-proxy \(tls)
            tcp-request connection reject if { so_name relay } !{ src -f \(Self.nodesFile) }
            """)
        if plan.door.settings.expectsProxyProtocol {
            add(
                "tcp-request connection expect-proxy layer4 if !{ so_name relay \(Self.laneListener) } { src \(trusted()) }"
            )
        }
        add("tcp-request session set-var(sess.scheme) ssl_fc,iif(https,http)")
        // Without proxies, a connection has one client, whose address is formatted only once.
        if !hasProxies { add("tcp-request session set-var(sess.client) src,concat()") }
    }

    private mutating func certificateList() -> String {
        var names: [String: String] = [:]
        var list: [String] = []
        let certified = plan.certificates.compactMapValues { $0 }
        // HAProxy serves a host without a certificate with its wildcard's, which clients may trust.
        let selfSigned = plan.selfSigned.filter { certified[$0.key.coveringWildcard ?? $0.key] == nil }
            .sorted { $0.key.isAddress == $1.key.isAddress ? $0.key < $1.key : $0.key.isAddress }
        for (host, pem) in selfSigned + certified.sorted(by: { $0.key < $1.key }) {
            let path = names[pem] ?? file("\(names.count).pem", [pem])
            names[pem] = path
            list.append("\(path) \(host)")
        }
        // HTTP/2 could pass the splitter, after which no rule sees the name in the handshake.
        list += plan.placeholderHosts.map { "\(PlaceholderCertificate.file) [alpn http/1.1] \($0)" }
        return file("certificates.list", list)
    }

    // MARK: The client

    /// Finds the address and scheme of a client behind trusted proxies.
    private mutating func addClient() {
        if hasProxies || plan.door.settings.hasAccessLog { add("http-request set-var(txn.client) src") }
        guard hasProxies else { return }
        let trusted = trusted()
        add(
            """
            http-request set-var(txn.scheme) var(sess.scheme)
            http-request set-var(txn.scheme) str(https) if { src \(trusted) } { req.hdr(x-forwarded-proto) -i https }
            """)
        for hop in 1...ProxyLimits.trustedHops {
            // An entry that is no address ends the search: the client may have written those before it.
            let senders = ["src"] + (1..<hop).map { "req.hdr_ip(x-forwarded-for,-\($0))" }
            add(
                "http-request set-var(txn.client) req.hdr_ip(x-forwarded-for,-\(hop)) if "
                    + senders.map { "{ \($0) \(trusted) }" }.joined(separator: " "))
        }
    }

    /// Removes whatever an untrusted client has said about its address and scheme. CGI reads `_` in a header's name as `-`.
    private mutating func removeForwardedHeaders() {
        // A proxy that replaces its client's headers does not know these spellings of them.
        if hasProxies { add("http-request del-header ^x(_forwarded[-_]|-forwarded.*_|[-_]real[-_]ip) -m reg") }
        let unlessTrusted = hasProxies ? " unless { src \(trusted()) }" : ""
        add("http-request del-header ^(forwarded$|x[-_](forwarded[-_]|real[-_]ip)) -m reg\(unlessTrusted)")
    }

    /// Adds a backend's rules that tell its tasks about the client.
    mutating func addForwardedHeaders() {
        // Without proxies, no such header is left to replace.
        let (verb, address) = hasProxies ? ("set", client) : ("add", "var(sess.client)")
        let unlessNamed = hasProxies ? " unless { req.fhdr(x-forwarded-host) -m found }" : ""
        add(
            """
            http-request \(verb)-header x-forwarded-for %[\(address)]
            http-request \(verb)-header x-real-ip %[\(address)]
            http-request \(verb)-header x-forwarded-proto %[\(scheme)]
            http-request \(verb)-header x-forwarded-host %[req.fhdr(host)]\(unlessNamed)
            """)
    }

    // MARK: Routing

    typealias Backends = [(key: HostName, value: [String: String])]

    /// The backend for each path of each host. The first of two routes with one claim gets it.
    private var backends: [HostName: [String: String]] {
        var found: [HostName: [String: String]] = [:]
        for route in plan.routes.reversed() {
            for host in route.settings.hosts { found[host, default: [:]][route.settings.path] = route.backend }
            for host in route.settings.redirectedHosts {
                found[host, default: [:]][""] = route.backend + Self.redirectSuffix
            }
        }
        let stacks = Dictionary(plan.routes.map { ($0.backend, $0.confinedStack) }) { first, _ in first }
        func stack(of backend: String) -> String? {
            (stacks[backend] ?? stacks[String(backend.dropLast(Self.redirectSuffix.count))]).flatMap { $0 }
        }
        // A host that has only some paths leaves the others to its wildcard. A confined stack would get the host's
        // cookies with them, so it takes them only on hosts where it has a route.
        for (host, paths) in found where paths[""] == nil {
            guard let wildcard = try? HostName("*" + host.description.drop { $0 != "." }) else { continue }
            let present = Set(paths.values.map(stack(of:)) + [nil])
            let inherited = (found[wildcard] ?? [:]).filter { present.contains(stack(of: $0.value)) }
            found[host] = paths.merging(inherited) { own, _ in own }
        }
        return found
    }

    /// Nil if a host's backend depends on the path.
    private static func onlyBackend(among paths: [String: String]) -> String? { paths.count == 1 ? paths[""] : nil }

    /// Routes the requests that need no other rule: those whose host has a single route and is spelled as usual. A
    /// trusted proxy's requests all have special headers.
    private mutating func addDirectHosts(_ backends: Backends) {
        if hasProxies { return }
        let strict = Set(ambiguity.strictHosts).union(plan.placeholderHosts)
        let hasTLS = plan.hasHTTP2Tasks ? "{ var(sess.scheme) -m str https }" : "{ ssl_fc }"
        let noChallenge = plan.door.settings.acme.thumbprint.isEmpty ? "" : " !{ path_beg \(Self.challengePrefix) }"
        let ports = plan.door.settings.hostPorts
        for (port, condition) in zip(ports, ["!" + hasTLS, hasTLS]).reversed() {
            let lines = backends.flatMap { host, paths -> [String] in
                let needsTLS = port == ports[0] && plan.certificates[host] != nil
                guard let backend = Self.onlyBackend(among: paths), !host.isWildcard, !strict.contains(host), !needsTLS
                else { return [] }
                return ["\(host) \(backend)", "\(host):\(port) \(backend)"]
            }
            let map = file("direct-\(port).map", lines)
            let isDirect = "{ req.fhdr(host),map_str(\(map)),set-var(txn.backend) -m found }"
            add("http-request allow if \(condition) \(isDirect) !\(Self.hasSpecialHeader)\(noChallenge)")
        }
    }

    private mutating func addHostRules(_ backends: Backends) {
        let hosts = file(
            "hosts.map", backends.map { "\($0.key) \(Self.onlyBackend(among: $0.value) ?? Self.byPath)" })
        add(
            """
            http-request set-var(txn.host) req.fhdr(host),lower,field(1,:),rtrim(.)
            http-request set-var(txn.backend) var(txn.host),map_str(\(hosts))
            """)
        if backends.contains(where: \.key.isWildcard) {
            add(
                """
                http-request set-var(txn.host) 'var(txn.host),\(Self.toWildcard)' unless \(Self.isKnown)
                http-request set-var(txn.backend) var(txn.host),map_str(\(hosts)) unless \(Self.isKnown)
                """)
        }
        add("http-request deny deny_status 404 unless \(Self.isKnown)")
    }

    /// The converter from a host to the wildcard that covers it.
    static let toWildcard = #"regsub("^[^.]+",*)"#

    /// Routes the paths that have no other reading than in another letter case.
    private mutating func addPlainPathRules(_ paths: String) {
        let isPlain = "{ var(txn.path) -m found }"
        add(
            #"""
            http-request set-var(txn.path) path,concat(/) if \#(Self.isByPath) !{ path_reg '[^-\w/.~,=+@:]|/[/.]' }
            http-request set-var(txn.backend) var(txn.host),concat(,txn.path),map_beg(\#(paths)) if \#(isPlain)
            """#)
        if ambiguity.strictHosts.isEmpty { return }
        add("http-request set-var(txn.lenient) var(txn.host),concat(,txn.path),lower if \(Self.isStrict) \(isPlain)")
    }

    /// The converter that masks a `%` which begins no escape, not even `%u002e` or `%%32e`. Strict hosts refuse it later.
    /// The path must not grow, because `regsub` silently cuts off what exceeds a buffer. No route's path has a `*`.
    private static let maskingPercentSigns = #"regsub("%(?![0-9a-f]{2}|u|.?%)",*,gi)"#

    /// Routes by the path as a task would read it, so that no spelling of it avoids a route's login. Clients resolve the
    /// segments `.` and `..` themselves, so no file has such a path.
    private mutating func addPathRules(_ paths: String) {
        add(
            #"""
            http-request deny deny_status 400 if \#(Self.isByPath) { path_reg -i '%00|/([.]|%2e){1,2}(/|$)' }
            http-request set-var(txn.path) 'path,\#(Self.maskingPercentSigns),url_dec,\#
            regsub(";[^/\x5c]*",,g),regsub("[/\x5c]+",/,g),concat(/)' \#
            if \#(Self.isByPath)
            http-request deny deny_status 400 if \#(Self.isByPath) !{ var(txn.path) -m found }
            http-request set-var(txn.backend) var(txn.host),concat(,txn.path),map_beg(\#(paths)) if \#(Self.isByPath)
            http-request deny deny_status 404 if \#(Self.isByPath)
            """#)
    }

    /// The condition that a client has asked for this port. The clients of a proxy in front name that proxy's port.
    static func names(port: UInt16) -> String {
        "{ req.fhdr(host) -m reg '\(port == FrontDoor.ports[0] ? "^[^:]*$|" : ""):\(port)$' }"
    }

    mutating func addRedirectToHTTPS(if condition: String?) {
        let redirect = "redirect prefix https://%[req.fhdr(host),field(1,:)]"
        let ports = plan.door.settings.hostPorts
        if ports[1] != FrontDoor.ports[1] {
            addRule("\(redirect):\(ports[1]) code 308", if: lacksTLS, condition, Self.names(port: ports[0]))
        }
        addRule("\(redirect) code 308", if: lacksTLS, condition)
    }

    private mutating func addCertificateRules() {
        func isAmong(_ name: String, _ hosts: some Sequence<HostName>) -> String {
            "{ var(txn.host) -m str -f \(file(name, hosts.sorted().map(\.description))) }"
        }
        let thumbprint = plan.door.settings.acme.thumbprint
        if !thumbprint.isEmpty {
            // The answer follows from the token and the account (RFC 8555 section 8.3), so it needs no order.
            let prefix = Self.challengePrefix
            let isChallenged = isAmong("challenged.list", plan.challengedHosts.filter { !$0.isWildcard })
            add(
                "http-request return status 200 content-type text/plain lf-string %[path,field(4,/)].\(literal(thumbprint)) "
                    + "if { path_beg \(prefix) } \(isChallenged) { path_reg '^\(prefix)[-_a-zA-Z0-9]+$' }")
        }
        let (secured, waiting) = (plan.certificates.filter { $0.value != nil }.keys, plan.waitingHosts)
        let (isSecured, isWaiting) = (isAmong("secured.list", secured), isAmong("waiting.list", waiting))
        let notice = literal("This host is waiting for its certificate.\n")
        if !secured.isEmpty { addRedirectToHTTPS(if: isSecured) }
        if !waiting.isEmpty {
            add("http-request return status 503 content-type text/plain string \(notice) if \(lacksTLS) \(isWaiting)")
        }
        let uncertified = plan.placeholderHosts.map(\.description)
        if !uncertified.isEmpty {
            let hasPlaceholder = "{ ssl_fc_sni,lower -m str -f \(file("placeholder.list", uncertified)) }"
            add("http-request return status 503 content-type text/plain string \(notice) if \(hasPlaceholder)")
        }
    }
}

import ClusterModel
import Primitives

/// HAProxy's configuration for a ``ProxyPlan``, with the files that it refers to.
///
/// The proxy's master reads it as root. Every text in it has been validated to need no quoting, or passes `literal`.
struct ProxyConfiguration: Sendable {
    enum Line {
        case text(String)
        /// The servers of a backend.
        case servers(String)
    }

    /// The variables that name the listening sockets of ports 80 and 443.
    static let socketVariables = ["HTTP", "HTTPS"]
    /// The list of ``ProxyPlan/nodes``.
    static let nodesFile = "nodes.list"
    /// The root folder of the workers.
    static let emptyFolder = "empty"
    /// The server to which a backend without tasks sends requests to wait.
    static let holdServer = "hold"

    let plan: ProxyPlan
    /// The folder of ``files``, relative to the proxy's working directory.
    private let folder: String
    var lines: [Line] = []
    /// Routes share a list, because HAProxy computes each hash when it reads the configuration.
    var userLists: [PasswordFile: String] = [:]
    private(set) var ambiguity = RouteOverlaps()
    private(set) var files: [String: String] = [:]

    /// - Parameter name: the name of the files' folder, which the running proxy also reports as its description.
    init(_ plan: ProxyPlan, name: String) {
        self.plan = plan
        folder = name
        addGlobal()
        guard plan.door.isEntry else {
            for (port, variable) in zip(FrontDoor.ports, Self.socketVariables) { addRelay(port, variable) }
            return
        }
        addFrontend()
        addHoldFrontends()
        addAuthListeners()
        addFailedCalls()
        addUserLists()
        for route in plan.routes { addBackends(of: route) }
    }

    /// - Parameter withServers: false gives the part that only a reload changes.
    func text(withServers: Bool = true) -> String {
        lines.flatMap { line -> [String] in
            switch line {
            case .text(let text): [text]
            case .servers(let backend):
                (withServers ? plan.servers[backend] ?? [] : []).map { "    server \($0) \($0) \($0.options)" }
            }
        }.joined(separator: "\n") + "\n"
    }

    /// A configuration that only loads a certificate.
    static func trial(ofCertificate file: String) -> String {
        "defaults\n    timeout client 1s\nfrontend trial\n    bind 127.0.0.1:443 ssl crt \(file)\n"
    }

    mutating func section(_ head: String) { lines.append(.text(head)) }

    mutating func add(_ text: String) { lines += text.split(separator: "\n").map { .text("    " + $0) } }

    /// - Returns: the file's path in the configuration.
    mutating func file(_ name: String, _ content: [String]) -> String {
        files[name] = content.map { $0 + "\n" }.joined()
        return folder + "/" + name
    }

    /// Any text as one argument in which HAProxy expands neither variables nor samples.
    func literal(_ text: String) -> String { word(text).replacing("\\x25", with: "%%") }

    /// Any text as one argument of a keyword that does not expand samples.
    func word(_ text: String) -> String {
        text.utf8.map { $0.isLetterOrDigit ? String(Unicode.Scalar($0)) : "\\x" + Hexadecimal.text(of: [$0]) }.joined()
    }

    // MARK: All nodes

    private mutating func addGlobal() {
        section("global")
        // The cache of pattern matches costs more than a search of these short lists and trees.
        add(
            """
            description \(folder)
            chroot \(Self.emptyFolder)
            uid 65534
            gid 65534
            fd-hard-limit \(ProxyLimits.descriptors)
            mworker-max-reloads \(ProxyLimits.reloadsOfOldWorker)
            tune.bufsize \(ProxyLimits.bufferBytes)
            tune.h2.initial-window-size \(ProxyLimits.streamWindowBytes)
            tune.maxrewrite \(ProxyLimits.rewriteBytes)
            tune.pattern.cache-size 0
            ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets
            ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20
            """)
        if plan.door.isEntry { add("lua-load \(file("hold.lua", [Self.holdScript]))") }
        if plan.routes.contains(where: { $0.settings.forwardAuth != nil }) {
            add("lua-load \(file("auth.lua", [Self.forwardAuthScript]))")
        }
        section("defaults")
        add(
            """
            balance roundrobin
            retries \(ProxyLimits.retries)
            option redispatch 1
            timeout connect \(ProxyLimits.connectSeconds)s
            timeout tunnel \(ProxyLimits.tunnelSilenceSeconds)s
            timeout client \(ProxyLimits.clientSilenceSeconds)s
            timeout client-fin \(ProxyLimits.closingSeconds)s
            timeout server \(ProxyLimits.taskSilenceSeconds)s
            option clitcpka
            option srvtcpka
            srvtcpka-idle \(ProxyLimits.probeSeconds)s
            srvtcpka-intvl \(ProxyLimits.probeSeconds)s
            srvtcpka-cnt \(ProxyLimits.probes)
            """)
        guard plan.door.isEntry else { return }
        // Without `abortonclose`, a request whose client has left stays open for as long as its task is silent.
        add(
            """
            mode http
            option abortonclose
            retry-on conn-failure empty-response
            timeout http-request \(ProxyLimits.headSeconds)s
            timeout http-keep-alive \(ProxyLimits.keepAliveSeconds)s
            """)
        for (status, page) in plan.door.settings.pages.sorted(by: { $0.key < $1.key }) {
            add(
                "http-error status \(status) content-type \"text/html; charset=utf-8\" file \(file("\(status).html", [page]))"
            )
        }
    }

    /// The pattern option that matches the trusted proxies.
    mutating func trusted() -> String { "-f \(file("trusted.list", plan.door.settings.trustedProxies))" }

    private mutating func addRelay(_ port: UInt16, _ variable: String) {
        section("listen \(ProxyPlan.relayBackend(port))")
        add("bind \"${\(variable)}\"")
        if plan.door.settings.expectsProxyProtocol {
            add("tcp-request connection expect-proxy layer4 if { src \(trusted()) }")
        }
        lines.append(.servers(ProxyPlan.relayBackend(port)))
    }
}

/// The parts for entry nodes.
extension ProxyConfiguration {
    /// The value in the map of hosts for one whose routes differ by path.
    private static let byPath = "paths"
    private static let redirectSuffix = ".redirect"

    private var hasProxies: Bool { !plan.door.settings.trustedProxies.isEmpty }

    private mutating func addFrontend() {
        let tls = "ssl crt-list \(certificateList()) strict-sni alpn h2,http/1.1"
        section("frontend door")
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
            add("tcp-request connection expect-proxy layer4 if !{ so_name relay } { src \(trusted()) }")
        }
        // Without proxies, a connection has one client, whose address is formatted only once.
        if !hasProxies { add("tcp-request session set-var(sess.client) src,concat()") }
        if plan.door.settings.hasAccessLog { add(AccessLogFormat.rules) }
        addClient()
        addTunnelRules()
        addRouting()
    }

    private mutating func certificateList() -> String {
        var names: [String: String] = [:]
        var list: [String] = []
        for case (let host, let pem?) in plan.certificates.sorted(by: { $0.key < $1.key }) {
            let path = names[pem] ?? file("\(names.count).pem", [pem])
            names[pem] = path
            list.append("\(path) \(host)")
        }
        return file("certificates.list", list)
    }

    /// Finds the client's address and scheme, and replaces whatever an untrusted client has said about them. CGI
    /// reads `_` in a header's name as `-`.
    private mutating func addClient() {
        add(
            """
            http-request set-var(txn.client) src
            http-request set-var(txn.scheme) ssl_fc,iif(https,http)
            """)
        var (unlessTrusted, unlessNamed) = ("", "")
        if hasProxies {
            let trusted = trusted()
            unlessTrusted = " unless { src \(trusted) }"
            unlessNamed = " unless { req.fhdr(x-forwarded-host) -m found }"
            // A proxy that replaces its client's headers does not know these spellings of them.
            add("http-request del-header ^x(_forwarded[-_]|-forwarded.*_|[-_]real[-_]ip) -m reg")
            add(
                "http-request set-var(txn.scheme) str(https) "
                    + "if { src \(trusted) } { req.hdr(x-forwarded-proto) -i https }")
            for hop in 1...ProxyLimits.trustedHops {
                add(
                    "http-request set-var(txn.client) req.hdr_ip(x-forwarded-for,-\(hop)) "
                        + "if { var(txn.client) -m ip \(trusted) }")
            }
        }
        // Without proxies, no such header is left to replace.
        let (verb, client) = hasProxies ? ("set", "txn.client") : ("add", "sess.client")
        add(
            """
            http-request del-header forwarded\(unlessTrusted)
            http-request del-header ^x[-_](forwarded[-_]|real[-_]ip) -m reg\(unlessTrusted)
            http-request \(verb)-header x-forwarded-for %[var(\(client))]
            http-request \(verb)-header x-real-ip %[var(\(client))]
            http-request \(verb)-header x-forwarded-proto %[var(txn.scheme)]
            http-request \(verb)-header x-forwarded-host %[req.fhdr(host)]\(unlessNamed)
            """)
    }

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

    private mutating func addRouting() {
        let backends = backends.sorted { $0.key < $1.key }
        let hosts = file(
            "hosts.map", backends.map { "\($0.key) \(Self.onlyBackend(among: $0.value) ?? Self.byPath)" })
        let paths = file(
            "paths.map", backends.flatMap { host, paths in paths.map { "\(host)\($0.key)/ \($0.value)" }.sorted() })
        let isKnown = "{ var(txn.backend) -m found }"
        // Every request pays for each rule, so those that cannot apply to any host are left out.
        add(
            """
            http-request set-var(txn.host) req.fhdr(host),lower,field(1,:),rtrim(.)
            http-request set-var(txn.backend) var(txn.host),map_str(\(hosts))
            """)
        if backends.contains(where: \.key.isWildcard) {
            add(
                """
                http-request set-var(txn.host) 'var(txn.host),regsub("^[^.]+",*)' unless \(isKnown)
                http-request set-var(txn.backend) var(txn.host),map_str(\(hosts)) unless \(isKnown)
                """)
        }
        add("http-request deny deny_status 404 unless \(isKnown)")
        addCertificateRules()
        if backends.contains(where: { Self.onlyBackend(among: $0.value) == nil }) { addPathRules(paths) }
        add("http-request disable-l7-retry unless { method GET HEAD OPTIONS }")
        ambiguity = RouteOverlaps(plan.routes, backends)
        addSpellingRules()
        for route in plan.routes { addCanaryChoice(of: route) }
        add("use_backend %[var(txn.backend)]")
    }

    /// Nil if a host's backend depends on the path.
    private static func onlyBackend(among paths: [String: String]) -> String? { paths.count == 1 ? paths[""] : nil }

    /// Routes by the path as a task would read it, so that no spelling of it avoids a route's login.
    private mutating func addPathRules(_ paths: String) {
        let isByPath = "{ var(txn.backend) -m str \(Self.byPath) }"
        add(
            """
            http-request deny deny_status 400 if \(isByPath) { path_reg -i '%00|(;|%3b)[^/]*(%2f|%5c|\\x5c)' }
            http-request set-var(txn.path) 'path,url_dec,regsub(";[^/]*",,g),regsub("[/\\x5c]+",/,g),concat(/)' if \(isByPath)
            http-request deny deny_status 400 if \(isByPath) !{ var(txn.path) -m found }
            http-request deny deny_status 400 if \(isByPath) { var(txn.path) -m sub /./ /../ }
            http-request set-var(txn.backend) var(txn.host),concat(,txn.path),map_beg(\(paths)) if \(isByPath)
            http-request deny deny_status 404 if \(isByPath)
            """)
    }

    private mutating func addCertificateRules() {
        func isAmong(_ name: String, _ hosts: some Sequence<HostName>) -> String {
            "{ var(txn.host) -m str -f \(file(name, hosts.sorted().map(\.description))) }"
        }
        let thumbprint = plan.door.settings.acme.thumbprint
        if !thumbprint.isEmpty {
            // The answer follows from the token and the account (RFC 8555 section 8.3), so it needs no order.
            let prefix = "/.well-known/acme-challenge/"
            let isChallenged = isAmong("challenged.list", plan.challengedHosts.filter { !$0.isWildcard })
            add(
                "http-request return status 200 content-type text/plain lf-string %[path,field(4,/)].\(literal(thumbprint)) "
                    + "if { path_beg \(prefix) } \(isChallenged) { path_reg '^\(prefix)[-_a-zA-Z0-9]+$' }")
        }
        let isPlain = "{ var(txn.scheme) -m str http }"
        let (secured, waiting) = (plan.certificates.filter { $0.value != nil }.keys, plan.waitingHosts)
        let (isSecured, isWaiting) = (isAmong("secured.list", secured), isAmong("waiting.list", waiting))
        let notice = literal("This host is waiting for its certificate.\n")
        if !secured.isEmpty {
            add("http-request redirect prefix https://%[req.fhdr(host),field(1,:)] code 308 if \(isPlain) \(isSecured)")
        }
        if !waiting.isEmpty {
            add("http-request return status 503 content-type text/plain string \(notice) if \(isPlain) \(isWaiting)")
        }
    }
}

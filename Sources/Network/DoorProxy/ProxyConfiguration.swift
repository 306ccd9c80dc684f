import ClusterModel
import NodeExchange
import Primitives
import SettingParsers

/// HAProxy's configuration for a ``ProxyPlan``, with the files that it refers to.
///
/// The proxy's master reads it as root. Every text in it has been validated to need no quoting, or passes `literal`.
struct ProxyConfiguration: Sendable {
    enum Line {
        case text(String)
        /// The servers of a backend.
        case servers(String)
        /// A server that is enabled and disabled without a reload.
        case switched(String, isEnabled: Bool)
    }

    /// The variables that name the listening sockets for HTTP and HTTPS.
    static let socketVariables = ["HTTP", "HTTPS"]
    /// The list of ``ProxyPlan/nodes``.
    static let nodesFile = "nodes.list"
    /// The root folder of the workers.
    static let emptyFolder = "empty"
    /// The user and the group of the workers.
    static let user: UInt32 = 65_534
    /// The server to which a backend without tasks sends requests to wait.
    static let holdServer = "hold"

    let plan: ProxyPlan
    /// The folder of ``files``, relative to the proxy's working directory.
    private let folder: String
    var lines: [Line] = []
    /// Routes share a list, because HAProxy computes each hash when it reads the configuration.
    var userLists: [PasswordFile: String] = [:]
    var ambiguity = RouteOverlaps()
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
        addMaintenanceBackends()
        addAuthListeners()
        addFailedCalls()
        addSlotTable()
        addCutsTable()
        addUserLists()
        for route in plan.routes { addBackends(of: route) }
    }

    /// - Parameter withServers: false gives the part that only a reload changes.
    func text(withServers: Bool = true) -> String {
        let servers = withServers ? plan.serversWithTwins : [:]
        return lines.flatMap { line -> [String] in
            switch line {
            case .text(let text): [text]
            case .switched(let server, let isEnabled):
                ["    " + server + (withServers && !isEnabled ? " disabled" : "")]
            case .servers(let backend):
                (servers[backend] ?? []).map { "    server \($0) \($0) \($0.options)" }
            }
        }.joined(separator: "\n") + "\n"
    }

    /// A configuration that only loads a certificate.
    static func trial(ofCertificate file: String) -> String {
        "defaults\n    timeout client 1s\nfrontend trial\n    bind 127.0.0.1:443 ssl crt \(file)\n"
    }

    mutating func section(_ head: String) { lines.append(.text(head)) }

    mutating func add(_ text: String) { lines += text.split(separator: "\n").map { .text("    " + $0) } }

    /// Adds lines that only versions of HAProxy before the given one read.
    mutating func add(_ text: String, before version: String) { add(".if version_before(\(version))\n\(text)\n.endif") }

    /// - Returns: the file's path in the configuration.
    mutating func file(_ name: String, _ content: [String]) -> String {
        files[name] = content.map { $0 + "\n" }.joined()
        return folder + "/" + name
    }

    /// Each thread gets its own copy of a script. HAProxy 2.6 does not lock a shared one for filters, and cannot run both
    /// kinds for one request.
    mutating func load(_ name: String, _ script: String) {
        if !files.keys.contains(where: { $0.hasSuffix(".lua") }) {
            // This is their default, but these versions warn unless it is stated before the first script.
            add(".if version_atleast(3.2)\ntune.lua.bool-sample-conversion pre-3.1-bug\n.endif")
        }
        add("lua-load-per-thread \(file(name, [script]))")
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
            uid \(Self.user)
            gid \(Self.user)
            fd-hard-limit \(ProxyLimits.descriptors)
            mworker-max-reloads \(ProxyLimits.reloadsOfOldWorker)
            tune.bufsize \(ProxyLimits.bufferBytes)
            tune.http.maxhdr \(ProxyLimits.headers)
            tune.maxrewrite \(ProxyLimits.rewriteBytes)
            tune.pattern.cache-size 0
            ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets
            ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20
            """)
        if plan.door.isEntry {
            load("hold.lua", Self.holdScript)
            loadEndingsScript()
            loadStreamScript()
            addStreamSettings()
        }
        if plan.routes.contains(where: { $0.settings.forwardAuth != nil }) {
            load("auth.lua", Self.forwardAuthScript)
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
            default-server pool-purge-delay \(ProxyLimits.poolPurgeMilliseconds)ms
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

import ClusterModel
import Primitives

/// The variables and labels of nginx-proxy and its ACME companion on one service.
struct NginxProxySettings: ProxySettings {
    /// Without empty ones, which nginx-proxy treats as unset.
    private var variables: [String: String] = [:]
    /// The names after ``labelPrefix``, sorted.
    private let labels: [String]
    private let ruleFile: String?

    private static let labelPrefix = "com.github.nginx-proxy.nginx-proxy."
    private static let droppedLabels = ["loadbalance", "keepalive", "http2.enable", "http3.enable"]
    private static let droppedVariables = [
        "CERT_NAME", "SSL_POLICY", "SERVER_TOKENS", "ENABLE_HTTP_ON_MISSING_CERT", "ACME_HTTP_CHALLENGE_LOCATION",
    ]
    /// `VIRTUAL_ENV` belongs to Python.
    private static let knownVariables = [
        "VIRTUAL_HOST", "VIRTUAL_PORT", "VIRTUAL_PATH", "VIRTUAL_DEST", "VIRTUAL_PROTO", "LETSENCRYPT_HOST",
        "VIRTUAL_ENV",
    ]
    /// The default of `HSTS` for hosts with a certificate.
    private static let strictTransport = "max-age=31536000"

    /// - Parameter ruleFile: the result of ``ruleFile(of:)`` for any service of the stack.
    /// - Returns: nil for a service that nginx-proxy would not serve.
    init?(_ environment: [String], _ labels: [String: String], ruleFile: String?) {
        self.labels = labels.keys.filter { $0.hasPrefix(Self.labelPrefix) }
            .map { String($0.dropFirst(Self.labelPrefix.count)) }.sorted()
        self.ruleFile = ruleFile
        for line in environment {
            let name = line.prefix { $0 != "=" }
            let value = line.dropFirst(name.count + 1).stripped
            if !value.isEmpty { variables[String(name)] = String(value) }
        }
        if variables["VIRTUAL_HOST"] == nil, variables["VIRTUAL_HOST_MULTIPORTS"] == nil { return nil }
    }

    /// Describes a mount of the service that may hold logins or access rules of nginx-proxy; nil if it has none.
    static func ruleFile(of service: ServicePlan) -> String? {
        let container = service.spec.task.container
        let targets = (container.mounts.map(\.target) + (service.configs + service.secrets).map(\.target))
            .map { ProjectFolder.absolute($0, in: "/") }
        var folders = ["/etc/nginx/htpasswd", "/etc/nginx/vhost.d"]
        // Other servers use /etc/nginx too. In the proxy, even `certs` can hold the authority of client certificates.
        if container.image.contains("nginx-proxy") || targets.contains("/tmp/docker.sock") {
            folders = ["/etc/nginx", "/etc/docker-gen", "/app/nginx.tmpl"]
        }
        let target = targets.first { target in folders.contains { (target + "/").hasPrefix($0 + "/") } }
        return target.map { "services.\(service.key) mounts \($0)" }
    }

    /// `VIRTUAL_HOST_MULTIPORTS` is refused without parsing, so each of its words counts as a host.
    var hosts: [String] {
        let words = (variables["VIRTUAL_HOST_MULTIPORTS"] ?? "").lowercased()
            .split { $0.isWhitespace || "{}:,\"'".contains($0) }
        return ProxyTranslation.list(variables["VIRTUAL_HOST"]?.lowercased()) + words.map { String($0) }
    }

    /// A pattern in `VIRTUAL_HOST` guards no other service, because nginx prefers exact names.
    var hostlessRouters: [HostlessRouter] { [] }
    var entrypoints: Set<String> { [] }

    func translate() throws(Failure) -> ProxyTranslation {
        if let ruleFile { throw ProxyTranslation.refusal("\(ruleFile), which may hold logins or access rules") }
        var translation = ProxyTranslation()
        try checkOthers(&translation.notes)
        if hosts.isEmpty { throw refusal("VIRTUAL_HOST") }
        var route = ProxyTranslation.Route()
        route.settings[.port] = variables["VIRTUAL_PORT"]
        route.settings[.path] = variables["VIRTUAL_PATH"] == "/" ? nil : variables["VIRTUAL_PATH"]
        switch variables["VIRTUAL_DEST"] {
        case nil: break
        case "/": if route.settings[.path] != nil { route.settings[.stripPath] = "true" }
        default: throw refusal("VIRTUAL_DEST")
        }
        switch variables["VIRTUAL_PROTO"] {
        case nil, "http": break
        case "grpc": route.settings[.protocol] = "grpc"
        default: throw refusal("VIRTUAL_PROTO")
        }
        try readHTTPS(into: &route, &translation.notes)
        for host in hosts { translation.add(route, host: host) }
        return translation
    }

    private func refusal(_ name: String) -> Failure {
        ProxyTranslation.refusal("\(name)=\((variables[name] ?? "").debugDescription) is not understood")
    }

    /// Refuses or drops the settings that have no counterpart in a route.
    private func checkOthers(_ notes: inout [String]) throws(Failure) {
        if let access = variables["NETWORK_ACCESS"], access != "external" {
            throw ProxyTranslation.refusal("NETWORK_ACCESS=\(access) limits its clients' addresses, and routes cannot")
        }
        for name in variables.keys.sorted() where !Self.knownVariables.contains(name) {
            if name.hasPrefix("VIRTUAL_") || ["EXTERNAL_HTTP_PORT", "EXTERNAL_HTTPS_PORT"].contains(name) {
                throw ProxyTranslation.refusal("\(name) is not understood")
            }
            if name.hasPrefix("LETSENCRYPT_") || Self.droppedVariables.contains(name) {
                notes.append("\(name) is ignored by the reverse proxy")
            }
        }
        for label in labels {
            guard Self.droppedLabels.contains(label) else {
                throw ProxyTranslation.refusal("\(Self.labelPrefix)\(label) is not understood")
            }
            notes.append("\(Self.labelPrefix)\(label) is ignored by the reverse proxy")
        }
    }

    /// A host without `LETSENCRYPT_HOST` also gets a certificate, because the proxy may have had one in a file.
    private func readHTTPS(into route: inout ProxyTranslation.Route, _ notes: inout [String]) throws(Failure) {
        let method = variables["HTTPS_METHOD"] ?? "redirect"
        let publicHosts = hosts.filter { (try? HostName($0))?.isPrivate != true }
        switch method {
        case "nohttps":
            route.settings[.certificate] = "none"
            return
        case "redirect": break
        case "nohttp" where publicHosts != hosts:
            throw ProxyTranslation.refusal("HTTPS_METHOD=nohttp forbids plain HTTP, by which private names are served")
        case "nohttp", "noredirect": notes.append("HTTPS_METHOD=\(method) is ignored: HTTP redirects to HTTPS")
        default: throw refusal("HTTPS_METHOD")
        }
        let certified = ProxyTranslation.list(variables["LETSENCRYPT_HOST"]?.lowercased())
        for host in certified where !hosts.contains(host) {
            notes.append("\(host) in LETSENCRYPT_HOST is ignored: it is not in VIRTUAL_HOST")
        }
        for host in publicHosts where !certified.contains(host) {
            notes.append(
                "\(host) is not in LETSENCRYPT_HOST, but gets a certificate: write HTTPS_METHOD=nohttps for plain HTTP")
        }
        let policy = variables["HSTS"] ?? (hosts.allSatisfy(certified.contains) ? Self.strictTransport : "off")
        if policy != "off", method != "noredirect" {
            route.settings[.headers] = TextList.text(of: ["strict-transport-security: \(policy)"])
        }
    }
}

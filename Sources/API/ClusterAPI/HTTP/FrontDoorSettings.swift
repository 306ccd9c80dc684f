import ClusterModel
import DockerSchema
import EnginePorts
import LoopCore
import NIOSSL
import Primitives

/// - Parameter setting: as users write it, such as the option of `swarmctl http set`.
private func refusal(_ setting: String, _ text: String) -> Failure { Failure(.invalidArgument, "\(setting): \(text)") }

extension FrontDoor {
    static func checkEntryLabel(in labels: [String: String]) throws(Failure) {
        guard let text = labels[entryLabel], Bool(text) == nil else { return }
        throw refusal("the label \(entryLabel)", "\(text.debugDescription) is not true or false")
    }

    /// Changes the settings that the request names.
    mutating func merge(_ request: Docker.HTTPSettings) throws(Failure) {
        if let proxies = request.TrustedProxies {
            guard proxies.count <= EngineLimits.trustedProxies else {
                throw refusal(
                    "--trusted-proxy", "\(proxies.count) are more than the limit of \(EngineLimits.trustedProxies)")
            }
            trustedProxies = try proxies.map(FrontDoor.proxy)
        }
        expectsProxyProtocol = request.ProxyProtocol ?? expectsProxyProtocol
        if expectsProxyProtocol, trustedProxies.isEmpty {
            throw refusal("--proxy-protocol", "it needs trusted proxies, since only their headers are believed")
        }
        for (text, page) in (request.Pages ?? [:]).sorted(by: { $0.key < $1.key }) {
            guard let status = UInt64(text), FrontDoor.pageStatuses.contains(status) else {
                let statuses = FrontDoor.pageStatuses.map { String($0) }.joined(separator: ", ")
                throw refusal("--page", "\(text.debugDescription) is not one of \(statuses)")
            }
            guard page.utf8.count <= ModelLimits.pageBytes else {
                throw refusal(
                    "--page", "the page for \(status) is larger than the limit of \(ModelLimits.pageBytes) bytes")
            }
            pages[status] = page.isEmpty ? nil : page
        }
        hasAccessLog = request.AccessLog ?? hasAccessLog
        if let ports = request.Ports { hostPorts = try Self.checked(ports: ports) }
        if let wish = request.Dashboard {
            dashboard = wish.Enabled ? try ServedDashboard(wish, replacing: dashboard) : nil
        }
        try acme.mergeAuthority(request)
        try acme.mergeProvider(request)
        try acme.mergeDNS(request)
    }

    private static func checked(ports: [UInt16]) throws(Failure) -> [UInt16] {
        if ports.isEmpty { return Self.ports }
        guard ports.count == 2, ports[0] != ports[1], !ports.contains(0) else {
            throw refusal("--ports", "two different ports are needed, for HTTP and HTTPS, such as 8080 and 8443")
        }
        let dynamic = OrchestrationLimits.dynamicPorts
        if ports.contains(where: { dynamic.contains($0) }) {
            throw refusal(
                "--ports", "\(dynamic.lowerBound) to \(dynamic.upperBound) are assigned to services: choose others")
        }
        return ports
    }

    /// - Returns: the parsed value as text, so that nothing else reaches the proxy's configuration.
    static func proxy(_ text: String) throws(Failure) -> String {
        let parsed =
            IPv4Address(text)?.description ?? IPv4Network(text)?.description ?? IPv6Address(text)?.description
            ?? IPv6Network(text)?.description
        guard let parsed else {
            throw refusal(
                "--trusted-proxy", "\(text.debugDescription) is not an address or a subnet such as 10.0.0.0/8")
        }
        return parsed
    }
}

extension ACMESettings {
    private static func isWord(_ text: some StringProtocol) -> Bool {
        (1...EngineLimits.doorSettingBytes).contains(text.utf8.count)
            && text.utf8.allSatisfy { (0x21..<0x7f).contains($0) }
    }

    /// Parses `HOST`, `HOST:PORT` or `[ADDRESS]:PORT`.
    ///
    /// - Returns: the text with a port; nil if it is none of those.
    private static func server(_ text: Substring, defaultPort: UInt16) -> String? {
        let colon = text.hasSuffix("]") ? nil : text.lastIndex(of: ":")
        let host = text[..<(colon ?? text.endIndex)]
        guard let port = colon.map({ UInt16(text[$0...].dropFirst()) }) ?? defaultPort, port > 0 else { return nil }
        let isIPv6 =
            host.hasPrefix("[") && host.hasSuffix("]") && IPv6Address(String(host.dropFirst().dropLast())) != nil
        return isIPv6 || (try? HostName(host))?.isWildcard == false ? "\(host):\(port)" : nil
    }

    fileprivate mutating func mergeAuthority(_ request: Docker.HTTPSettings) throws(Failure) {
        if let url = request.ACMEDirectory {
            let server = Self.server(url.dropFirst("https://".count).prefix { $0 != "/" }, defaultPort: 443)
            guard url.isEmpty || url.hasPrefix("https://") && Self.isWord(url) && server != nil else {
                throw refusal("--acme-directory", "\(url.debugDescription) is not a URL that begins with https://")
            }
            // Certificates for private names are ordered only from a directory other than the default.
            directory = url == Self.defaultDirectory ? "" : url
        }
        if let text = request.ACMEEmail {
            let parts = text.split(separator: "@", omittingEmptySubsequences: false)
            guard text.isEmpty || parts.count == 2 && Self.isWord(parts[0]) && (try? HostName(parts[1])) != nil else {
                throw refusal("--acme-email", "\(text.debugDescription) is not an email address")
            }
            email = text
        }
        if let pem = request.ACMECACert {
            guard pem.utf8.count <= EngineLimits.acmeRootsBytes else {
                throw refusal("--acme-cacert", "it is larger than the limit of \(EngineLimits.acmeRootsBytes) bytes")
            }
            guard pem.isEmpty || (try? NIOSSLCertificate.fromPEMBytes(Array(pem.utf8)))?.isEmpty == false else {
                throw refusal("--acme-cacert", "it holds no certificates in PEM")
            }
            if pem.contains("PRIVATE KEY") {
                throw refusal("--acme-cacert", "it holds a key: give only the certificates")
            }
            roots = pem
        }
        skipsCheck = request.ACMESkipCheck ?? skipsCheck
    }

    /// No error here quotes a setting, because a user may have put the token in its place.
    fileprivate mutating func mergeProvider(_ request: Docker.HTTPSettings) throws(Failure) {
        // One provider never gets the credentials of another.
        if let name = request.DNSProvider, name != dnsProvider.name {
            (dnsProvider.name, dnsProvider.credentials) = (name, [:])
            if name.isEmpty { dnsProvider.zone = "" }
        }
        dnsProvider.zone = request.DNSZone?.lowercased() ?? dnsProvider.zone
        dnsProvider.credentials = request.DNSCredentials ?? dnsProvider.credentials
        if dnsProvider == DNSProvider() { return }
        let (name, credentials) = (dnsProvider.name, dnsProvider.credentials)
        guard (1...EngineLimits.dnsProviderBytes).contains(name.utf8.count),
            name.allSatisfy({ $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "_") })
        else { throw refusal("--dns-provider", "name cloudflare, or one of Lexicon's providers") }
        guard (try? HostName(dnsProvider.zone))?.isWildcard == false else {
            throw refusal("--dns-zone", "name a zone of the provider, such as example.com")
        }
        let bytes = credentials.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        guard (1...EngineLimits.dnsCredentialBytes).contains(bytes) else {
            throw refusal(
                "--dns-token-file",
                "give the provider's token, of up to \(EngineLimits.dnsCredentialBytes) bytes")
        }
        guard name == DNSProvider.cloudflare else { return }
        guard Self.isWord(credentials[DNSProvider.tokenName] ?? ""), dnsProvider.cloudflareURL.hasPrefix("https://"),
            Set(credentials.keys).isSubset(of: [DNSProvider.tokenName, DNSProvider.addressName])
        else {
            throw refusal(
                "--dns-token-file",
                "Cloudflare takes an API token without spaces, and optionally an api_url with https://")
        }
    }

    fileprivate mutating func mergeDNS(_ request: Docker.HTTPSettings) throws(Failure) {
        if let text = request.DNSServer {
            guard let server = text.isEmpty ? "" : Self.server(text[...], defaultPort: 53) else {
                throw refusal("--dns-server", "\(text.debugDescription) is not HOST or HOST:PORT")
            }
            dnsServer = server
            if server.isEmpty { dnsKey = "" }
        }
        if let key = request.DNSKey {
            let algorithms = ["hmac-sha1", "hmac-sha256", "hmac-sha384", "hmac-sha512"]
            let parts = key.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
            guard
                key.isEmpty
                    || Self.isWord(key) && parts.count == 3 && algorithms.contains(parts[0]) && !parts[1].isEmpty
                        && !parts[2].isEmpty && DockerJSON.bytes(base64: parts[2]).map(DockerJSON.base64) == parts[2]
            else {
                throw refusal(
                    "--dns-key-file",
                    "it is not ALGORITHM:NAME:BASE64 with one of \(algorithms.joined(separator: ", "))")
            }
            dnsKey = key
        }
        if let path = request.DNSHook {
            let isPath = path.hasPrefix("/") && path.utf8.count <= EngineLimits.doorSettingBytes
            guard path.isEmpty || isPath && path.utf8.allSatisfy({ $0 >= 0x20 }) else {
                throw refusal("--dns-hook", "\(path.debugDescription) is not an absolute path")
            }
            dnsHook = path
        }
        if let text = request.DNSHookCNAME {
            guard let mode = text.isEmpty ? HookAlias.auto : HookAlias.allCases.first(where: { $0.name == text }) else {
                throw refusal("--dns-hook-cname", "\(text.debugDescription) is not auto, follow or ignore")
            }
            hookAlias = mode
        }
        guard dnsServer.isEmpty == dnsKey.isEmpty else {
            throw refusal("--dns-server", "a name server and its key go together")
        }
        guard dnsServer.isEmpty || dnsHook.isEmpty else {
            throw refusal(
                "--dns-hook", "records are set by a name server or by a hook: set the other to the empty string")
        }
        guard !dnsProvider.isSet || dnsServer.isEmpty && dnsHook.isEmpty else {
            throw refusal(
                "--dns-provider",
                "records are set by a provider, a name server or a hook: set the other to the empty string")
        }
    }
}

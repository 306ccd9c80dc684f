public import Primitives

/// The proxy settings for registries, read from the environment as in Docker's daemon (Go's `ProxyFromEnvironment`).
public struct ProxySettings: Hashable, Sendable {
    /// An HTTP proxy. HTTPS is tunneled through it with CONNECT.
    struct Proxy: Hashable, Sendable {
        var host: String
        var port: Int
        var credentials: RegistryCredentials?
    }

    /// A `NO_PROXY` entry: hosts that are contacted directly.
    fileprivate enum Exception: Hashable, Sendable {
        case everybody
        case network(HostNetwork)
        case address(String, port: Int?)
        /// Matches subdomains, and the domain itself only if `isIncluded`.
        case domain(String, port: Int?, isIncluded: Bool)
    }

    private var plain: Proxy?
    private var secure: Proxy?
    private var exceptions: [Exception] = []

    public static let none = ProxySettings()

    var isEmpty: Bool { plain == nil && secure == nil }
    var proxies: Set<Proxy> { Set([plain, secure].compactMap { $0 }) }

    private init() {}

    /// - Parameter environment: `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, or the same in lower case.
    /// - Throws: ``Failure`` naming a variable that is not the address of an HTTP proxy.
    public init(environment: (String) -> String?) throws(Failure) {
        func value(_ name: String) -> String {
            [name, name.lowercased()].compactMap(environment).first { !$0.isEmpty } ?? ""
        }
        plain = try ProxySettings.proxy("HTTP_PROXY", value("HTTP_PROXY"))
        secure = try ProxySettings.proxy("HTTPS_PROXY", value("HTTPS_PROXY"))
        exceptions = value("NO_PROXY").split { $0 == "," || $0.isWhitespace }.map { ProxySettings.exception($0) }
    }

    /// The proxy for a URL; nil for a direct connection. Loopback addresses never use a proxy.
    func proxy(for url: String) -> Proxy? {
        let isSecure = url.hasPrefix("https:")
        guard let proxy = isSecure ? secure : plain else { return nil }
        let authority = url.drop { $0 != ":" }.dropFirst(3).prefix { !"/?#".contains($0) }
        let (host, port) = ProxySettings.split(String(authority.split(separator: "@").last ?? ""))
        let name = host.lowercased()
        if name == "localhost" || name == "::1" || IPv4Address(name)?.bytes.first == 127 { return nil }
        return exceptions.contains { $0.holds(name, port ?? (isSecure ? 443 : 80)) } ? nil : proxy
    }

    private static func proxy(_ variable: String, _ text: String) throws(Failure) -> Proxy? {
        if text.isEmpty { return nil }
        let parts = text.split(separator: "://", maxSplits: 1)
        let address = parts.last ?? ""
        guard parts.count < 2 || parts[0].lowercased() == "http" else {
            throw Failure(
                .invalidArgument,
                "\(variable): a proxy that is asked by \(parts[0]) is not supported; give one as http://HOST:PORT")
        }
        let authority = address.prefix { !"/?#".contains($0) }
        let at = authority.lastIndex(of: "@")
        let (host, port) = split(String(at.map { authority[authority.index(after: $0)...] } ?? authority))
        let usual = parts.count < 2 ? nil : 80
        guard !host.isEmpty, let port = port ?? usual, (1...65_535).contains(port) else {
            // Omit the value from the error, because it may contain a password.
            throw Failure(.invalidArgument, "\(variable) is not the address of a proxy: give http://HOST:PORT")
        }
        return Proxy(host: host, port: port, credentials: at.map { credentials(authority[..<$0]) })
    }

    private static func credentials(_ text: Substring) -> RegistryCredentials {
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map { unescaped($0) }
        return RegistryCredentials(username: parts[0], password: parts.count > 1 ? parts[1] : "")
    }

    private static func unescaped(_ text: Substring) -> String {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%"), rest.count > 1,
                let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
            {
                bytes.append(value)
                rest = rest.dropFirst(2)
            } else {
                bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func exception(_ text: Substring) -> Exception {
        if text == "*" { return .everybody }
        if let network = HostNetwork(String(text)) { return .network(network) }
        let (host, port) = split(text.lowercased())
        if IPv4Address(host) != nil || host.contains(":") { return .address(host, port: port) }
        if host.hasPrefix("*.") { return .domain(String(host.dropFirst(2)), port: port, isIncluded: false) }
        return host.hasPrefix(".")
            ? .domain(String(host.dropFirst()), port: port, isIncluded: false)
            : .domain(host, port: port, isIncluded: true)
    }

    /// Splits host and port, removing the brackets of an IPv6 address.
    private static func split(_ authority: String) -> (host: String, port: Int?) {
        if authority.hasPrefix("[") {
            let rest = authority.drop { $0 != "]" }.dropFirst()
            return (String(authority.dropFirst().prefix { $0 != "]" }), Int(rest.dropFirst()))
        }
        let parts = authority.split(separator: ":", omittingEmptySubsequences: false)
        // More than one colon means an IPv6 address.
        return parts.count == 2 ? (String(parts[0]), Int(parts[1])) : (authority, nil)
    }
}

extension ProxySettings.Exception {
    fileprivate func holds(_ host: String, _ port: Int) -> Bool {
        switch self {
        case .everybody: true
        case .network(let network): network.contains(host)
        case .address(let address, let own): address == host && (own ?? port) == port
        case .domain(let domain, let own, let isIncluded):
            (host.hasSuffix("." + domain) || isIncluded && host == domain) && (own ?? port) == port
        }
    }
}

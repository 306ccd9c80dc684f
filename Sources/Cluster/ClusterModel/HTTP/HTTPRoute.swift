public import Primitives

/// Requests that the front door leads to a service, and what it does with them on the way.
///
/// Configured with service labels, which every client passes through unchanged: `swarm.http` and `swarm.http.KEY` for
/// the first route, `swarm.http.2` and `swarm.http.2.KEY` for the second.
public struct HTTPRoute: Hashable, Sendable {
    /// The settings besides the hosts. Stacks use the same words, with `_` for `-`.
    public enum Key: String, Hashable, Sendable, CaseIterable {
        case path, port, `protocol`, certificate, auth, rate, headers
        case stripPath = "strip-path"
        case redirectFrom = "redirect-from"
        case maxBody = "max-body"
        case requestHeaders = "request-headers"
        case allow
        case forwardAuth = "forward-auth"
        case forwardAuthHeaders = "forward-auth-headers"
        case compress, sticky, redirects

        /// Whether its label begins with ``HTTPRoute/optionLabel``.
        var isOption: Bool { [.compress, .sticky, .redirects].contains(self) }
    }

    public enum Certificate: Hashable, Sendable {
        /// From the cluster's ACME authority.
        case automatic
        /// Plain HTTP only.
        case none
        /// The name of a secret with the chain and the key, in PEM.
        case secret(String)
    }

    public struct Header: Hashable, Sendable {
        public var name: String
        /// Empty removes the header.
        public var value: String

        static func isName(_ text: some StringProtocol) -> Bool {
            !text.isEmpty && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
        }
    }

    /// The most requests of one client in a period.
    public struct Rate: Hashable, Sendable {
        public var requests: UInt32
        public var seconds: UInt32
    }

    public static let label = OwnLabel.http.name
    /// Replaces ``label`` for the keys that have ``Key/isOption``.
    static let optionLabel = OwnLabel.httpOption.name
    /// Stands for the only TCP port that the image exposes.
    public static let exposedPort: UInt16 = 0

    /// Counts a service's routes from 1.
    public var number: Int
    /// Not empty.
    public var hosts: [HostName]
    /// A prefix of whole segments without the final slash, such as `/api`; empty for all paths.
    public var path = ""
    public var stripsPath = false
    /// The container's port, or ``exposedPort``.
    public var port = HTTPRoute.exposedPort
    /// Whether tasks speak HTTP/2 without TLS, as gRPC servers do.
    public var usesHTTP2 = false
    /// Whether tasks speak HTTP/1.1 over TLS. The proxy does not check their certificates.
    public var usesTLS = false
    public var certificate = Certificate.automatic
    /// Hosts that redirect to the first of ``hosts``.
    public var redirectedHosts: [HostName] = []
    /// The name of a secret with a ``PasswordFile``.
    public var auth: String?
    /// The addresses and subnets of the clients that may pass, in their standard form; empty for all clients.
    public var allowed: [String] = []
    public var forwardAuth: ForwardAuth?
    /// The headers, in lower case, that are copied from the answer of ``forwardAuth`` to the request.
    public var forwardAuthHeaders: [String] = []
    public var maxBodyBytes: Int64?
    public var rate: Rate?
    public var responseHeaders: [Header] = []
    public var requestHeaders: [Header] = []
    public var compresses = false
    public var sticky: StickyCookie?
    /// The first one that matches applies.
    public var redirects: [PathRedirect] = []

    /// Whether the name has the prefix of these labels. Unknown labels count too, so that they are rejected.
    public static func isLabel(_ name: String) -> Bool {
        OwnLabel.http.covers(name) || isOptionLabel(name)
    }

    /// Whether the label restricts who may use a route.
    public static func isAccessLabel(_ name: String) -> Bool {
        isLabel(name) && [Key.allow, .forwardAuth].contains { name.hasSuffix("." + $0.rawValue) }
    }

    public static func isOptionLabel(_ name: String) -> Bool { OwnLabel.httpOption.covers(name) }

    /// - Parameter key: nil for the hosts.
    public static func label(_ key: Key?, ofRoute number: Int = 1) -> String {
        let prefix = key?.isOption == true ? optionLabel : label
        return prefix + (number == 1 ? "" : ".\(number)") + (key.map { "." + $0.rawValue } ?? "")
    }

    /// The routes in a service's labels, in the order of their numbers.
    ///
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public static func all(in labels: [String: String]) throws(Failure) -> [HTTPRoute] {
        var unread = Set(labels.keys.filter(isLabel))
        var routes: [HTTPRoute] = []
        for number in 1...ModelLimits.routesPerService where !unread.isEmpty {
            let own = ([nil] + Key.allCases).map { label($0, ofRoute: number) }.filter { unread.remove($0) != nil }
            // A stored spec may have the options of a route that was removed.
            if !own.allSatisfy(isOptionLabel) { routes.append(try HTTPRoute(number, labels)) }
        }
        guard let unknown = unread.min() else { return routes }
        func keys(isOption: Bool) -> String {
            Key.allCases.filter { $0.isOption == isOption }.map(\.rawValue).joined(separator: ", ")
        }
        throw Failure(
            .invalidArgument,
            "the label \(unknown) is not known: there are \(label) and \(label).KEY, and \(label).N and \(label).N.KEY "
                + "for the routes 2 to \(ModelLimits.routesPerService), with the keys "
                + "\(keys(isOption: false)); the labels for \(keys(isOption: true)) begin with \(optionLabel) instead")
    }

    public var hasLogin: Bool { auth != nil || forwardAuth != nil }

    /// Whether it has a login, and does not ask for plain HTTP.
    public var hasSecurableLogin: Bool { hasLogin && certificate != .none }

    /// The names of the secrets that it needs.
    public var secrets: [String] {
        if case .secret(let name) = certificate { [name] + [auth].compactMap { $0 } } else { [auth].compactMap { $0 } }
    }
}

/// Reads the labels of one route.
extension HTTPRoute {
    private init(_ number: Int, _ labels: [String: String]) throws(Failure) {
        (self.number, hosts) = (number, [])
        var current: Key?
        do throws(Failure) {
            hosts = try HTTPRoute.hosts(labels[HTTPRoute.label(nil, ofRoute: number)] ?? "")
            for key in Key.allCases {
                current = key
                if let text = labels[HTTPRoute.label(key, ofRoute: number)] { try set(key, to: text) }
            }
        } catch {
            throw Failure(label: HTTPRoute.label(current, ofRoute: number), error.message)
        }
    }

    /// A key's check may depend on the keys before it in ``Key``.
    private mutating func set(_ key: Key, to text: String) throws(Failure) {
        func refusal(_ expected: String) -> Failure { HTTPRoute.refusal("\(text.debugDescription) is not \(expected)") }
        switch key {
        case .path: path = try HTTPRoute.path(text)
        case .port:
            guard let number = UInt16(text), number > 0 else { throw refusal("a port") }
            port = number
        case .protocol:
            guard ["http", "https", "h2c", "grpc"].contains(text) else { throw refusal("http, https, h2c or grpc") }
            (usesHTTP2, usesTLS) = (!text.hasPrefix("http"), text == "https")
        case .certificate:
            if text.isEmpty { throw refusal("auto, none or the name of a secret") }
            certificate = text == "auto" ? .automatic : text == "none" ? .none : .secret(text)
        case .auth:
            if text.isEmpty { throw refusal("the name of a secret") }
            auth = text
        case .rate:
            let parts = text.split(separator: "/", omittingEmptySubsequences: false)
            guard parts.count == 2, let requests = Int32(parts[0]), requests > 0,
                let seconds: UInt32 = ["s": 1, "m": 60, "h": 3600][parts[1]]
            else { throw refusal("a rate, such as 100/s, 600/m or 1000/h") }
            rate = Rate(requests: UInt32(requests), seconds: seconds)
        case .headers: responseHeaders = try HTTPRoute.headers(text)
        case .requestHeaders: requestHeaders = try HTTPRoute.headers(text)
        case .stripPath:
            guard let strips = Bool(text) else { throw refusal("true or false") }
            if strips, path.isEmpty { throw HTTPRoute.refusal("it has no effect without a path") }
            stripsPath = strips
        case .redirectFrom:
            if hosts[0].isWildcard { throw HTTPRoute.refusal("it cannot redirect to the wildcard \(hosts[0])") }
            redirectedHosts = try HTTPRoute.hosts(text)
        case .maxBody:
            guard let bytes = Int64(dockerSize: text), bytes > 0 else { throw refusal("a size, such as 10M") }
            if usesHTTP2 { throw HTTPRoute.refusal("it needs the protocol http: streams do not announce their size") }
            maxBodyBytes = bytes
        case .allow: allowed = try HTTPRoute.addresses(text)
        case .forwardAuth: forwardAuth = try ForwardAuth(text)
        case .forwardAuthHeaders:
            if forwardAuth == nil { throw HTTPRoute.refusal("it has no effect without forward-auth") }
            forwardAuthHeaders = try HTTPRoute.headerNames(text)
        case .compress:
            guard let isOn = Bool(text) else { throw refusal("true or false") }
            compresses = isOn
        case .sticky: if text != "false" { sticky = try StickyCookie(text) }
        case .redirects: redirects = try PathRedirect.all(in: text, of: self)
        }
    }

    private static func words(_ text: String, _ what: String, limit: Int) throws(Failure) -> [String] {
        let words = text.split(whereSeparator: { $0 == "," || $0 == " " }).map(String.init)
        guard (1...limit).contains(words.count) else {
            throw refusal("1 to \(limit) \(what) are needed, not \(words.count)")
        }
        return words
    }

    static func addresses(_ text: String) throws(Failure) -> [String] {
        var addresses: [String] = []
        for word in try words(text, "addresses or subnets", limit: ModelLimits.allowedPerRoute) {
            let ipv4: String? = IPv4Address(word)?.description ?? IPv4Network(word)?.description
            guard let parsed = ipv4 ?? IPv6Address(word)?.description ?? IPv6Network(word)?.description else {
                throw refusal("\(word.debugDescription) is not an address or a subnet such as 192.0.2.0/24")
            }
            addresses.append(parsed)
        }
        return addresses
    }

    private static func headerNames(_ text: String) throws(Failure) -> [String] {
        guard text.utf8.count <= ModelLimits.routeHeaderBytes else {
            throw refusal("\(text.utf8.count) bytes are more than the limit of \(ModelLimits.routeHeaderBytes)")
        }
        let names = try words(text, "names of headers", limit: ModelLimits.forwardAuthHeaders).map { $0.lowercased() }
        for name in names {
            guard Header.isName(name) else { throw refusal("\(name.debugDescription) is not the name of a header") }
            if name == "host" || framingHeaders.contains(name) { throw refusal("\(name) cannot be changed") }
        }
        return names
    }

    private static let framingHeaders = ["connection", "content-length", "te", "transfer-encoding", "upgrade"]

    private static func refusal(_ text: String) -> Failure { Failure(.invalidArgument, text) }

    private static func hosts(_ text: String) throws(Failure) -> [HostName] {
        var hosts: [HostName] = []
        for word in text.split(whereSeparator: { $0 == "," || $0 == " " }) { hosts.append(try HostName(word)) }
        if hosts.isEmpty { throw refusal("a host name is needed, such as shop.example.com") }
        guard hosts.count <= ModelLimits.hostsPerRoute else {
            throw refusal("\(hosts.count) hosts are more than the limit of \(ModelLimits.hostsPerRoute)")
        }
        return hosts
    }

    private static func path(_ text: String) throws(Failure) -> String {
        let segments = text.split(separator: "/")
        let isPlain = segments.allSatisfy { segment in
            segment != "." && segment != ".."
                && segment.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._~".contains($0)) }
        }
        guard text.hasPrefix("/"), isPlain, text.count <= ModelLimits.routePathCharacters else {
            throw refusal(
                "\(text.debugDescription) is not a path prefix such as /api, of at most "
                    + "\(ModelLimits.routePathCharacters) letters, digits and -._~/")
        }
        return segments.map { "/" + $0 }.joined()
    }

    /// - Parameter text: `Name: value`, or a ``TextList`` of those.
    private static func headers(_ text: String) throws(Failure) -> [Header] {
        guard text.utf8.count <= ModelLimits.routeHeaderBytes else {
            throw refusal("\(text.utf8.count) bytes are more than the limit of \(ModelLimits.routeHeaderBytes)")
        }
        var headers: [Header] = []
        for line in TextList.read(text) ?? [text] {
            let name = line.prefix { $0 != ":" }
            let value = line.dropFirst(name.count + 1).stripped
            guard Header.isName(name), name.count < line.count, value.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
            else {
                throw refusal("\(line.debugDescription) is not a header, such as X-Frame-Options: DENY")
            }
            if framingHeaders.contains(name.lowercased()) {
                throw refusal("\(name) frames the message, and cannot be changed")
            }
            headers.append(Header(name: String(name), value: String(value)))
        }
        return headers
    }
}

/// The requests for a host and path, which only one route can have.
public struct HTTPClaim: Hashable, Sendable, CustomStringConvertible {
    public var host: HostName
    public var path: String
    public var certificate: HTTPRoute.Certificate

    public init(host: HostName, path: String, certificate: HTTPRoute.Certificate) {
        self.host = host
        self.path = path
        self.certificate = certificate
    }

    public var description: String { host.description + path }

    /// Why the two cannot both hold; nil if they can.
    ///
    /// - Parameter owner: the words for the holder of `other`.
    public func conflict(with other: HTTPClaim, of owner: String) -> String? {
        if host != other.host { return nil }
        if path == other.path { return "\(self) is already served by \(owner)" }
        if certificate == other.certificate { return nil }
        return "\(host) has another certificate setting in \(owner): all routes of a host need the same"
    }
}

extension HTTPRoute {
    public var claims: [HTTPClaim] {
        hosts.map { HTTPClaim(host: $0, path: path, certificate: certificate) }
            + redirectedHosts.map { HTTPClaim(host: $0, path: "", certificate: certificate) }
    }

    /// The port of a task to which the route leads. An outdated task with a single port gets the requests there, so
    /// that an update can change the port; nil if the task has none for this route.
    ///
    /// - Parameters:
    ///   - ports: the task's ``TaskSpec/httpPorts``, each with the port that it stands for.
    ///   - routes: all routes of the service. A port that another one names may be behind its login.
    public func port(among ports: [UInt16: UInt16], besides routes: [HTTPRoute]) -> UInt16? {
        if let own = ports[port] { return own }
        guard ports.count == 1, let (named, real) = ports.first else { return nil }
        return routes.contains { $0.port == named || $0.port == real } && real != port ? nil : real
    }
}

extension ServiceSpec {
    public var hasRoutes: Bool { !task.httpPorts.isEmpty }

    /// Ignores errors, because stored specs have been validated. Labels that an earlier version stored without knowing
    /// them have no effect until the service is updated.
    public var httpRoutes: [HTTPRoute] { hasRoutes ? (try? HTTPRoute.all(in: labels)) ?? [] : [] }

    public var httpClaims: [HTTPClaim] { httpRoutes.flatMap(\.claims) }

    /// Whether its tasks are in the ingress network.
    public var needsIngress: Bool { hasRoutes || ports.contains { $0.mode == .ingress } }

    /// A published port that the front door needs too; nil if there is none.
    public func port(ofDoor doorPorts: [UInt16]) -> UInt16? {
        ports.first { $0.protocol == .tcp && doorPorts.contains($0.publishedPort) }?.publishedPort
    }

    /// Why the two services cannot both be in a cluster; nil if they can.
    ///
    /// - Parameters:
    ///   - doorPorts: the cluster's ``FrontDoor/hostPorts``.
    ///   - claims: this service's ``httpClaims``, if the caller has them.
    public func httpConflict(with other: ServiceSpec, doorPorts: [UInt16], claims: [HTTPClaim]? = nil) -> String? {
        if let port = port(ofDoor: doorPorts), other.hasRoutes {
            return "port '\(port)' is already in use by the reverse proxy, which service '\(other.name)' needs: "
                + "give this service a host name with x-http, or publish another port"
        }
        guard hasRoutes else { return nil }
        if let port = other.port(ofDoor: doorPorts) {
            return
                "the reverse proxy needs port '\(port)', which service '\(other.name)' publishes: remove that port first, "
                + "or \(FrontDoor.moveRemedy)"
        }
        let taken = other.httpClaims
        if taken.isEmpty { return nil }
        return (claims ?? httpClaims).lazy.flatMap { claim in
            taken.compactMap { claim.conflict(with: $0, of: "service '\(other.name)'") }
        }.first
    }
}

extension TaskSpec {
    /// The port that ``HTTPRoute/exposedPort`` stands for; 0 if no route needs it.
    ///
    /// - Parameter exposed: the image's ports, such as `80/tcp`.
    /// - Throws: ``Failure`` unless exactly one of them is a TCP port.
    public func exposedPort(among exposed: [String]) throws(Failure) -> UInt16 {
        guard httpPorts.contains(HTTPRoute.exposedPort) else { return 0 }
        let ports = Set(exposed.compactMap { UInt16($0.hasSuffix("/tcp") ? $0.dropLast(4) : $0[...]) }).sorted()
        if ports.count == 1 { return ports[0] }
        let found = ports.isEmpty ? "no TCP port" : "the ports " + ports.map(\.description).joined(separator: ", ")
        throw Failure(
            .failedPrecondition,
            CauseText.unclearPort.before + container.image + CauseText.unclearPort.after
                + "\(found): name the one for HTTP, with `port` in x-http or --http-port"
        )
    }
}

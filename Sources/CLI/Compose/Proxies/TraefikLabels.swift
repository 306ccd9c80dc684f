import ClusterModel
import Primitives

/// The labels of Traefik 2 and 3 on one service.
struct TraefikLabels: ProxySettings {
    private struct Match: Hashable {
        var host: String?
        var path: String?
    }

    private(set) var isEnabled = false
    /// Settings by the name of their router, service or middleware. Keys are in lower case, as Traefik ignores case.
    private var routers: [String: [String: String]] = [:]
    private var services: [String: [String: String]] = [:]
    private var middlewares: [String: [String: String]] = [:]
    /// They are refused, but take connections before any router for HTTP.
    private var tcpRouters: [String: [String: String]] = [:]
    private var unknownLabels: [String] = []
    /// The middlewares that it does not define, and that other services define in different ways.
    private var conflicts: Set<String> = []
    private(set) var usesOthersMiddlewares = false

    private static let plainEntrypoints: Set<String> = ["web", "http"]
    private static let secureEntrypoints: Set<String> = ["websecure", "web-secure", "https"]
    /// The lowest priority of a router that is translated: by default, it is the length of the rule.
    private static let lowestPriority = "Host(`a`)".count
    /// They only tell Traefik how to reach the tasks.
    private static let needless: Set<String> = [
        "enable", "docker.network", "swarm.network", "docker.lbswarm", "swarm.lbswarm",
    ]
    /// The options of `loadbalancer` that are dropped, each with the consequence.
    private static let droppedBalancing = [
        "healthcheck": "write x-readiness to keep requests from tasks that are not ready",
        "responseforwarding": "responses are passed on at once",
    ]

    /// - Returns: nil for a service that Traefik would not serve.
    init?(_ labels: [String: String]) {
        var own: [String: String] = [:]
        for (name, value) in labels.sorted(by: { $0.key < $1.key }) where name.lowercased().hasPrefix("traefik.") {
            own[String(name.lowercased().dropFirst("traefik.".count))] = value
        }
        if own.isEmpty || own["enable"]?.lowercased() == "false" { return nil }
        isEnabled = own["enable"]?.lowercased() == "true"
        for (name, value) in own where !Self.needless.contains(name) {
            let parts = name.split(separator: ".", maxSplits: 3).map(String.init)
            if parts.count == 4, name.hasPrefix("tcp.routers.") { tcpRouters[parts[2], default: [:]][parts[3]] = value }
            switch parts.count == 4 && parts[0] == "http" ? parts[1] : "" {
            case "routers": routers[parts[2], default: [:]][parts[3]] = value
            case "services": services[parts[2], default: [:]][parts[3]] = value
            case "middlewares": middlewares[parts[2], default: [:]][parts[3]] = value
            // By convention, the label with which several Traefiks divide the services. Only the public one is replaced.
            case _ where name == "constraint-label" && value == "traefik-public": break
            default: unknownLabels.append(name)
            }
        }
    }

    var hasMiddlewares: Bool { !middlewares.isEmpty }
    /// Whether the labels only define middlewares, for the routers of other services.
    var definesOnlyMiddlewares: Bool { hasMiddlewares && routers.isEmpty && services.isEmpty && unknownLabels.isEmpty }

    /// A copy that also has the middlewares which its routers name, and which only other services define.
    func borrowingMiddlewares(from stack: [TraefikLabels]) -> TraefikLabels {
        var copy = self
        let named = routers.values.flatMap { Self.list($0["middlewares"]) }.map(Self.localName)
        for name in Set(named) where middlewares[name] == nil {
            let definitions = Set(stack.compactMap { $0.middlewares[name] })
            copy.usesOthersMiddlewares = true
            if definitions.count > 1 { copy.conflicts.insert(name) } else { copy.middlewares[name] = definitions.first }
        }
        return copy
    }

    /// Every quoted text of the rules that is a host name, because a rule that is refused cannot be parsed.
    var hosts: [String] {
        let rules: [String] = (Array(routers.values) + Array(tcpRouters.values)).compactMap { $0["rule"] }
        return rules.flatMap { rule in rule.split { "`\"".contains($0) } }
            .compactMap { try? HostName(String($0).filter { !$0.isWhitespace }).description }
    }

    var hostlessRouters: [HostlessRouter] {
        let http = routers.filter { mayGuard($0.value) }
        // A router for TCP at another entrypoint serves another protocol, such as a database's.
        let web = Self.plainEntrypoints.union(Self.secureEntrypoints)
        let tcp = tcpRouters.filter { Self.hostless($0.key, $0.value).listens(atAnyOf: web) }
        let all = http.sorted { $0.key < $1.key } + tcp.sorted { $0.key < $1.key }
        return all.filter { !TraefikHostScope.namesAllHosts(of: $0.value["rule"] ?? "") }
            .map { Self.hostless($0.key, $0.value) }
    }

    var entrypoints: Set<String> {
        let lists: [[String]] = routers.values.filter { !redirectsPlainHTTP($0) }.map { Self.list($0["entrypoints"]) }
        return lists.contains { $0.isEmpty } ? [] : Set(lists.joined())
    }

    private static func hostless(_ name: String, _ router: [String: String]) -> HostlessRouter {
        HostlessRouter(name: name, entrypoints: Set(list(router["entrypoints"])))
    }

    /// Whether the router may keep requests from other services. Diverting them is enough, so it needs no middleware,
    /// unless it has Traefik's default rule.
    private func mayGuard(_ router: [String: String]) -> Bool {
        let chain = Self.list(router["middlewares"])
        if router["rule"] == nil, chain.isEmpty { return false }
        if let priority = Int(router["priority"] ?? ""), priority != 0, priority < Self.lowestPriority { return false }
        let isPlain = router["entrypoints"] == nil && !router.keys.contains { $0.hasPrefix("tls") }
        return !redirectsPlainHTTP(router) && !(isPlain && chain.count == 1 && redirects(router))
    }

    func translate() throws(Failure) -> ProxyTranslation {
        guard isEnabled else { throw Self.refusal("traefik.enable is not true") }
        if let name = unknownLabels.min() { throw Self.refusal("traefik.\(name) is not understood") }
        var translation = ProxyTranslation()
        for (name, router) in routers.sorted(by: { $0.key < $1.key }) where !isReplacedByRedirect(router) {
            try check(router, named: name, &translation.notes)
            let target = try target(of: router, named: name, &translation.notes)
            var chain = TraefikMiddlewares()
            for middleware in Self.list(router["middlewares"]) {
                guard let settings = middlewares[Self.localName(middleware)] else {
                    let fault =
                        conflicts.contains(Self.localName(middleware))
                        ? "has different definitions in this stack"
                        : "is not defined by a service of this stack that has traefik.enable=true"
                    throw Self.refusal("the middleware \(middleware) of the router \(name) \(fault)")
                }
                try chain.append(settings, named: middleware, &translation.notes)
            }
            for match in try matches(of: router, named: name) {
                var route = try chain.route(at: match.path == "/" ? nil : match.path)
                route.settings[.redirects] = try chain.redirects(host: match.host ?? "", path: match.path ?? "/")
                route.settings.merge(target) { $1 }
                translation.add(route, host: match.host ?? "")
            }
        }
        if translation.routes.isEmpty { throw Self.refusal("it has no router that leads to it") }
        return translation
    }

    private static func refusal(_ text: String) -> Failure { ProxyTranslation.refusal(text) }

    private static func list(_ text: String?) -> [String] { ProxyTranslation.list(text?.lowercased()) }

    /// Removes the suffix of the providers that read labels. Others, such as `@file`, stay and so match no label.
    private static func localName(_ name: String) -> String {
        name.hasSuffix("@docker") || name.hasSuffix("@swarm") ? String(name.prefix { $0 != "@" }) : name
    }

    private func matches(of router: [String: String], named name: String) throws(Failure) -> [Match] {
        var rule = Rule(router["rule"] ?? "")
        guard rule.rest.count <= ComposeLimits.traefikRuleCharacters, let matches = rule.alternatives(),
            rule.rest.isEmpty, matches.allSatisfy({ $0.host != nil })
        else {
            throw Self.refusal("the rule of the router \(name) is not understood: only Host, with PathPrefix, is")
        }
        return matches
    }

    /// Whether the router takes only plain HTTP, and either redirects it or has a twin for HTTPS. The front door
    /// redirects those requests.
    private func isReplacedByRedirect(_ router: [String: String]) -> Bool {
        guard Self.isOnly(router, at: Self.plainEntrypoints) else { return false }
        return redirects(router)
            || routers.values.contains { $0["rule"] == router["rule"] && Self.isOnly($0, at: Self.secureEntrypoints) }
    }

    private func redirectsPlainHTTP(_ router: [String: String]) -> Bool {
        Self.isOnly(router, at: Self.plainEntrypoints) && redirects(router)
    }

    private func redirects(_ router: [String: String]) -> Bool {
        let chain = Self.list(router["middlewares"]).compactMap { middlewares[Self.localName($0)] }
        return chain.contains { $0["redirectscheme.scheme"] == "https" }
    }

    private static func isOnly(_ router: [String: String], at entrypoints: Set<String>) -> Bool {
        let own = list(router["entrypoints"])
        return !own.isEmpty && own.allSatisfy(entrypoints.contains)
    }

    private func check(_ router: [String: String], named name: String, _ notes: inout [String]) throws(Failure) {
        let known = ["rule", "entrypoints", "middlewares", "service", "tls", "tls.certresolver"]
        for key in router.keys.sorted() where !known.contains(key) {
            guard key.hasPrefix("tls.domains[") else {
                throw Self.refusal("\(key) of the router \(name) is not understood")
            }
            notes.append("tls.domains of the router \(name) is ignored: each host gets its own certificate")
        }
        for entrypoint in Self.list(router["entrypoints"])
        where !Self.plainEntrypoints.union(Self.secureEntrypoints).contains(entrypoint) {
            throw Self.refusal("the entrypoint \(entrypoint) of the router \(name) may not be public")
        }
    }

    /// The port and protocol of the tasks, and the cookie that chooses among them.
    private func target(
        of router: [String: String], named name: String, _ notes: inout [String]
    ) throws(Failure) -> [HTTPRoute.Key: String] {
        if router["service"] == nil, services.isEmpty { return [:] }
        let only = services.count == 1 ? services.keys.first : nil
        guard
            let service = (router["service"].map { Self.localName($0.lowercased()) } ?? only).flatMap({ services[$0] })
        else { throw Self.refusal("the router \(name) does not lead to one port of this service") }
        var target: [HTTPRoute.Key: String] = [:]
        target[.sticky] = Self.cookie(of: service, &notes)
        for (key, value) in service.sorted(by: { $0.key < $1.key }) where !key.hasPrefix(Self.stickyKey) {
            switch (key, value.lowercased()) {
            case ("loadbalancer.server.port", _): target[.port] = value
            case ("loadbalancer.server.scheme", "h2c"): target[.protocol] = "h2c"
            case ("loadbalancer.server.scheme", "http"), ("loadbalancer.passhostheader", "true"): break
            default:
                let parts = key.split(separator: ".").map(String.init)
                guard parts.count > 1, parts[0] == "loadbalancer", let effect = Self.droppedBalancing[parts[1]] else {
                    throw Self.refusal("\(key)=\(value) is not understood")
                }
                notes.append("loadbalancer.\(parts[1]) is ignored: \(effect)")
            }
        }
        return target
    }

    private static let stickyKey = "loadbalancer.sticky"

    /// The value of a route's `sticky`. Any option of the cookie turns it on.
    private static func cookie(of service: [String: String], _ notes: inout [String]) -> String? {
        let options = service.filter { $0.key.hasPrefix(stickyKey) }.sorted { $0.key < $1.key }
        var parts = ["true"]
        for (key, value) in options {
            let isOn = Scalars.bool(value) != false
            switch String(key.dropFirst(stickyKey.count)) {
            case "", ".cookie": if !isOn { return nil }
            case ".cookie.name": if !value.isEmpty { parts[0] = value }
            case ".cookie.secure": if isOn { parts.append("Secure") }
            case ".cookie.httponly": if isOn { parts.append("HttpOnly") }
            case ".cookie.samesite": if !value.isEmpty { parts.append("SameSite=" + value) }
            case ".cookie.maxage": if value != "0" { parts.append("Max-Age=" + value) }
            case ".cookie.domain": parts.append("Domain=" + value)
            case ".cookie.path" where value == "/": break
            default: notes.append("\(key) is ignored: the reverse proxy's cookie has no such option")
            }
        }
        return options.isEmpty ? nil : parts.joined(separator: "; ")
    }

    /// Parses a rule. Its methods return nil for what they do not understand.
    private struct Rule {
        var rest: Substring
        var depth = 0

        /// Removes the white space outside of quotes.
        init(_ text: String) {
            var quote: Character?
            let kept: String = text.filter { character in
                if character == quote {
                    quote = nil
                } else if quote == nil, "`\"".contains(character) {
                    quote = character
                }
                return quote != nil || !character.isWhitespace
            }
            rest = kept[...]
        }

        mutating func alternatives() -> [Match]? {
            var all: [Match] = []
            repeat {
                guard let matches = conjunction() else { return nil }
                all += matches
            } while take("||")
            return all
        }

        private mutating func conjunction() -> [Match]? {
            var all = [Match()]
            repeat {
                guard let matches = term() else { return nil }
                let pairs = all.flatMap { one in matches.map { (one, $0) } }
                guard pairs.allSatisfy({ ($0.host == nil || $1.host == nil) && ($0.path == nil || $1.path == nil) })
                else {
                    return nil
                }
                all = pairs.map { Match(host: $0.host ?? $1.host, path: $0.path ?? $1.path) }
            } while take("&&")
            return all
        }

        private mutating func term() -> [Match]? {
            if take("(") {
                depth += 1
                defer { depth -= 1 }
                guard depth <= ComposeLimits.traefikRuleDepth, let matches = alternatives(), take(")") else {
                    return nil
                }
                return matches
            }
            let isHost = take("Host(")
            guard isHost || take("PathPrefix(") else { return nil }
            var matches: [Match] = []
            repeat {
                guard let quote = rest.popFirst(), "`\"".contains(quote) else { return nil }
                let text = String(rest.prefix { $0 != quote })
                guard take(text + String(quote)) else { return nil }
                matches.append(isHost ? Match(host: text.lowercased().filter { !$0.isWhitespace }) : Match(path: text))
            } while take(",")
            return take(")") ? matches : nil
        }

        private mutating func take(_ text: String) -> Bool {
            guard rest.hasPrefix(text) else { return false }
            rest = rest.dropFirst(text.count)
            return true
        }
    }
}

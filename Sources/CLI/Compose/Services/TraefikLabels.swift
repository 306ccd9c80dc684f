import ClusterModel
import Primitives

/// Translates the labels of Traefik 2 and 3 into those of ``HTTPRoute``.
///
/// It translates all of a service or nothing: without a router that guards `/admin`, the one for `/` would serve it.
struct TraefikLabels {
    private struct Match: Hashable {
        var host: String?
        var path: String?
    }

    /// Settings by the name of their router, service or middleware. Keys are in lower case, as Traefik ignores case.
    private var routers: [String: [String: String]] = [:]
    private var services: [String: [String: String]] = [:]
    private var middlewares: [String: [String: String]] = [:]

    private static let plainEntrypoints: Set<String> = ["web", "http"]
    private static let secureEntrypoints: Set<String> = ["websecure", "web-secure", "https"]
    /// They only tell Traefik how to reach the tasks.
    private static let needless: Set<String> = [
        "enable", "docker.network", "swarm.network", "docker.lbswarm", "swarm.lbswarm",
    ]

    /// - Returns: no labels for a service that Traefik would not serve.
    /// - Throws: ``Failure``, naming what is not understood.
    static func translate(_ labels: [String: String]) throws(Failure) -> [String: String] {
        var own: [String: String] = [:]
        for (name, value) in labels where name.lowercased().hasPrefix("traefik.") {
            own[String(name.lowercased().dropFirst("traefik.".count))] = value
        }
        if own.isEmpty || own["enable"]?.lowercased() == "false" { return [:] }
        guard own["enable"]?.lowercased() == "true" else { throw refusal("traefik.enable is not true") }
        var traefik = TraefikLabels()
        for (name, value) in own.sorted(by: { $0.key < $1.key }) where !needless.contains(name) {
            let parts = name.split(separator: ".", maxSplits: 3).map(String.init)
            switch parts.count == 4 && parts[0] == "http" ? parts[1] : "" {
            case "routers": traefik.routers[parts[2], default: [:]][parts[3]] = value
            case "services": traefik.services[parts[2], default: [:]][parts[3]] = value
            case "middlewares": traefik.middlewares[parts[2], default: [:]][parts[3]] = value
            // By convention, the label with which several Traefiks divide the services. Only the public one is replaced.
            case _ where name == "constraint-label" && value == "traefik-public": break
            default: throw refusal("traefik.\(name) is not understood")
            }
        }
        return try traefik.routeLabels()
    }

    private static func refusal(_ text: String) -> Failure { Failure(.invalidArgument, text) }

    private static func list(_ text: String?) -> [String] {
        (text ?? "").lowercased().split { $0 == "," || $0 == " " }.map(String.init)
    }

    private func routeLabels() throws(Failure) -> [String: String] {
        if routers.isEmpty { throw Self.refusal("it has no router") }
        var routes: [(hosts: [String], path: String?, port: String?)] = []
        for (name, router) in routers.sorted(by: { $0.key < $1.key }) where !isPlainTwin(router) {
            try check(router, named: name)
            let port = try port(of: router, named: name)
            var rule = Rule(rest: (router["rule"] ?? "").filter { !$0.isWhitespace }[...])
            guard rule.rest.count <= ComposeLimits.traefikRuleCharacters, let matches = rule.alternatives(),
                rule.rest.isEmpty, matches.allSatisfy({ $0.host != nil })
            else {
                throw Self.refusal("the rule of the router \(name) is not understood: only Host, with PathPrefix, is")
            }
            for match in matches {
                guard let index = routes.firstIndex(where: { $0.path == match.path && $0.port == port }) else {
                    routes.append(([match.host ?? ""], match.path, port))
                    continue
                }
                if let host = match.host, !routes[index].hosts.contains(host) { routes[index].hosts.append(host) }
            }
        }
        var labels: [String: String] = [:]
        for (number, route) in zip(1..., routes) {
            labels[HTTPRoute.label(nil, ofRoute: number)] = route.hosts.joined(separator: ",")
            labels[HTTPRoute.label(.path, ofRoute: number)] = route.path
            labels[HTTPRoute.label(.port, ofRoute: number)] = route.port
        }
        _ = try HTTPRoute.all(in: labels)
        return labels
    }

    /// Whether it serves by HTTP what another router serves by HTTPS. The front door redirects those requests.
    private func isPlainTwin(_ router: [String: String]) -> Bool {
        func isOnly(_ router: [String: String], at entrypoints: Set<String>) -> Bool {
            let own = Self.list(router["entrypoints"])
            return !own.isEmpty && own.allSatisfy(entrypoints.contains)
        }
        return isOnly(router, at: Self.plainEntrypoints)
            && routers.values.contains { $0["rule"] == router["rule"] && isOnly($0, at: Self.secureEntrypoints) }
    }

    private func check(_ router: [String: String], named name: String) throws(Failure) {
        let known = ["rule", "entrypoints", "middlewares", "service", "tls", "tls.certresolver"]
        if let key = router.keys.filter({ !known.contains($0) }).min() {
            throw Self.refusal("\(key) of the router \(name) is not understood")
        }
        for entrypoint in Self.list(router["entrypoints"])
        where !Self.plainEntrypoints.union(Self.secureEntrypoints).contains(entrypoint) {
            throw Self.refusal("the entrypoint \(entrypoint) of the router \(name) may not be public")
        }
        for middleware in Self.list(router["middlewares"]) {
            let settings = middlewares[middleware] ?? [:]
            guard settings["redirectscheme.scheme"] == "https",
                settings.keys.allSatisfy({ $0.hasPrefix("redirectscheme.") })
            else { throw Self.refusal("the middleware \(middleware) of the router \(name) is not understood") }
        }
    }

    private func port(of router: [String: String], named name: String) throws(Failure) -> String? {
        if router["service"] == nil, services.isEmpty { return nil }
        let only = services.count == 1 ? services.keys.first : nil
        guard let service = (router["service"]?.lowercased() ?? only).flatMap({ services[$0] }) else {
            throw Self.refusal("the router \(name) does not lead to one port of this service")
        }
        let port = "loadbalancer.server.port"
        if let key = service.keys.filter({ $0 != port }).min() { throw Self.refusal("\(key) is not understood") }
        return service[port]
    }

    /// Parses a rule without white space. Its methods return nil for what they do not understand.
    private struct Rule {
        var rest: Substring
        var depth = 0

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
                matches.append(isHost ? Match(host: text.lowercased()) : Match(path: text))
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

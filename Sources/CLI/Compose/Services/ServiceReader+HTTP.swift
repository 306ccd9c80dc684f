import ClusterModel
import DockerSchema
import Primitives
import SettingParsers

extension HTTPRoute.Key {
    var composeKey: String { String(rawValue.map { $0 == "-" ? "_" : $0 }) }

    /// The keys of a route in `x-http`.
    static let composeKeys = ["host"] + allCases.map(\.composeKey)
}

extension Element {
    /// Whether it is the short form of `x-http`: a host or a list of hosts.
    var isHosts: Bool {
        if case .list(let items) = content {
            !items.isEmpty && items.allSatisfy { $0.text != nil }
        } else {
            text != nil
        }
    }
}

/// `x-http`: the requests that the front door leads to the service. It is translated into the labels of ``HTTPRoute``.
extension ServiceReader {
    mutating func readRoutes() throws(ComposeError) {
        if let http = service.written("x-http") {
            let routes = http.element.isHosts || http.element.isMap ? [http] : try http.items()
            if !routes.isEmpty, let label = spec.labels.keys.filter(HTTPRoute.isLabel).min() {
                throw http.error("cannot be combined with the label \(label): write all routes in one of the two ways")
            }
            guard routes.count <= ModelLimits.routesPerService else {
                throw http.error("has \(routes.count) routes, more than the limit of \(ModelLimits.routesPerService)")
            }
            for (index, route) in routes.enumerated() { try readRoute(route, number: index + 1) }
            let claims = ((try? HTTPRoute.all(in: spec.labels)) ?? []).flatMap(\.claims)
            for (index, claim) in claims.enumerated() {
                let conflicts = claims[..<index].compactMap { claim.conflict(with: $0, of: "this service") }
                if let conflict = conflicts.first { throw ComposeError("\(http.path): \(conflict)", at: http.place) }
            }
        }
        spec.deriveHTTPPorts()
    }

    private mutating func readRoute(_ route: Field, number: Int) throws(ComposeError) {
        guard route.element.isMap else { return try note(nil, try hosts(route), of: route, number) }
        for field in try route.members() where !HTTPRoute.Key.composeKeys.contains(field.key) {
            throw ComposeError(
                "\(field.path) is not one of \(HTTPRoute.Key.composeKeys.joined(separator: ", "))"
                    + KnownKeys.advice(for: field), at: field.keyPlace)
        }
        guard let host = route.written("host") else { throw route.error("has no host") }
        try note(nil, try hosts(host), of: host, number)
        for key in HTTPRoute.Key.allCases {
            // An empty guard is an error, because ignoring it would publish the service to everybody.
            let isGuard = [.auth, .allow, .forwardAuth].contains(key)
            guard let field = isGuard ? route[key.composeKey] : route.written(key.composeKey) else { continue }
            try note(key, try text(of: key, field), of: field, number)
        }
    }

    /// Checks after each label, so that an error has the place of its cause.
    private mutating func note(_ key: HTTPRoute.Key?, _ text: String, of field: Field, _ number: Int)
        throws(ComposeError)
    {
        let label = HTTPRoute.label(key, ofRoute: number)
        spec.labels[label] = text
        do throws(Failure) {
            _ = try HTTPRoute.all(in: spec.labels)
        } catch {
            throw ComposeError("\(field.path): \(error.fault(of: label))\(field.unsetNote)", at: field.place)
        }
    }

    private func hosts(_ field: Field) throws(ComposeError) -> String {
        var hosts: [String] = []
        for item in try field.itemsOrSelf() {
            let host = try item.nonEmptyText()
            guard Bool(host) == nil else { throw item.error("must be a host such as shop.example.com, not \(host)") }
            hosts.append(host)
        }
        return hosts.joined(separator: ",")
    }

    private mutating func text(of key: HTTPRoute.Key, _ field: Field) throws(ComposeError) -> String {
        switch key {
        case .path, .port, .protocol, .rate, .maxBody: return try field.nonEmptyText()
        case .forwardAuth: return try field.nonEmptyText()
        case .allow, .forwardAuthHeaders: return try field.texts().joined(separator: ",")
        case .stripPath, .compress: return String(try field.bool())
        case .sticky:
            let text = try field.nonEmptyText()
            return Scalars.bool(text).map { String($0) } ?? text
        case .redirects:
            guard field.element.isMap else { return TextList.text(of: try field.texts()) }
            var lines: [String] = []
            for member in try field.members() { lines.append(member.key + " " + (try member.nonEmptyText())) }
            return TextList.text(of: lines)
        case .redirectFrom: return try hosts(field)
        case .headers, .requestHeaders:
            let pairs = try field.pairs(separators: [":", "="])
            return TextList.text(of: pairs.map { "\($0.key): \(($0.value ?? "").stripped)" })
        case .certificate:
            let text = try field.nonEmptyText()
            if text == "none" || text == "false" { return "none" }
            return text == "auto" || text == "true" ? "auto" : try secret(field)?.name ?? text
        case .auth:
            guard let plan = try secret(field) else { return try field.text() }
            guard case .created(_, let data, _) = plan.source else { return plan.name }
            do throws(Failure) { _ = try PasswordFile(data) } catch {
                throw field.error("names a secret that is no password file: \(error.message)")
            }
            return plan.name
        }
    }

    /// - Returns: nil if another file may still declare it.
    private mutating func secret(_ field: Field) throws(ComposeError) -> PayloadPlan? {
        let key = try field.nonEmptyText()
        guard let plan = stack.secrets[key] else {
            try stack.miss(field.error("names the secret \"\(key)\", which is not declared under secrets"))
            return nil
        }
        if plan.isTemplate { throw field.error("names the secret \"\(key)\", a template, which only tasks can use") }
        return plan
    }
}

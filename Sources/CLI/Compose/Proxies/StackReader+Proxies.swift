import ClusterModel
import DockerSchema
import Primitives

/// Gives routes to the services that have settings for a ``ReplacedProxy`` and no routes of their own.
///
/// A service is translated completely or not at all: without the route that guards `/admin`, the one for `/` would
/// serve it. For the same reason, services that share a host are only published together, and a
/// ``HostlessRouter`` keeps all services at its entrypoints from being published.
extension StackReader {
    private struct Candidate {
        /// The position of the service that gets the routes. A sidecar's go to its owner.
        var index: Int
        var field: Field
        /// The hosts that its settings name, even if they are refused.
        var hosts: Set<String>
        var hostlessRouters: [HostlessRouter]
        var entrypoints: Set<String>
        /// The cause of the warning if the service is not published.
        var cause: ComposeWarning.Cause
        var translation = ProxyTranslation()
        var refusal: String?
        /// The values of stored variables that the middlewares of other services may bring into its routes.
        var storedValues: [String] = []
    }

    /// - Returns: the secrets that the routes' logins need.
    mutating func translateProxySettings(of services: inout [ServicePlan], in root: Field) throws(ComposeError)
        -> [PayloadPlan]
    {
        guard let proxy = ReplacedProxy(rawValue: root["x-http"]?.element.text ?? ""), let section = root["services"]
        else { return [] }
        let candidates = candidates(proxy, services, section)
        let byHost = Dictionary(grouping: candidates.flatMap { one in one.hosts.map { ($0, one) } }, by: \.0)
        var logins: [String: PayloadPlan] = [:]
        for candidate in candidates {
            let (path, place) = (candidate.field.path, candidate.field.keyPlace)
            let ofHosts = candidate.hosts.sorted().lazy.compactMap { Self.refusal(of: $0, byHost[$0]?.map(\.1) ?? []) }
            if let refusal = candidate.refusal ?? ofHosts.first {
                let subject = candidate.field.sidecarMode == nil ? "it" : services[candidate.index].key
                diagnostics.warn(
                    "\(path) is not published: \(refusal); write x-http for \(subject)", at: place,
                    cause: candidate.cause)
                continue
            }
            if let refusal = Self.refusal(of: candidate, byRoutersOf: candidates) {
                diagnostics.warn("\(path) is not published: \(refusal)", at: place, cause: candidate.cause)
                continue
            }
            for note in candidate.translation.notes { diagnostics.warn("\(path): \(note)", at: place) }
            for users in candidate.translation.routes.compactMap(\.route.users) {
                let source = PayloadPlan.Source.created(labels: labels(), data: users, isVersioned: true)
                logins[secretName(users)] = PayloadPlan(name: secretName(users), source: source, place: place)
            }
            do throws(Failure) {
                let existing = services[candidate.index].spec.labels
                services[candidate.index].spec.labels = try candidate.translation.labels(
                    after: existing, secret: secretName)
            } catch {
                throw candidate.field.error(
                    "shares its routes with the other services of its network: \(error.message)")
            }
            services[candidate.index].spec.deriveHTTPPorts()
            services[candidate.index].storedValues += candidate.storedValues
        }
        return logins.values.filter { login in !secrets.values.contains { $0.name == login.name } }
    }

    private func secretName(_ users: [UInt8]) -> String { "\(stack)_login-\(ContentVersion.of(users))" }

    private func candidates(_ proxy: ReplacedProxy, _ services: [ServicePlan], _ section: Field) -> [Candidate] {
        let ruleFile = services.lazy.compactMap(NginxProxySettings.ruleFile).first
        let allLabels = services.map { $0.spec.task.container.labels.merging($0.spec.labels) { $1 } }
        let traefik = allLabels.map { proxy == .traefik ? TraefikLabels($0) : nil }
        let definers = traefik.compactMap { $0 }.filter(\.isEnabled)
        var candidates: [Candidate] = []
        for (index, service) in services.enumerated() {
            guard let field = section[service.key], field.written("x-http") == nil,
                !service.spec.labels.keys.contains(where: HTTPRoute.isLabel),
                traefik[index]?.definesOnlyMiddlewares != true
            else { continue }
            let settings: (any ProxySettings)? =
                switch proxy {
                case .traefik: traefik[index]?.borrowingMiddlewares(from: definers)
                case .nginxProxy:
                    NginxProxySettings(service.spec.task.container.environment, allLabels[index], ruleFile: ruleFile)
                }
            guard let settings else { continue }
            // `resolveSidecars` reports an owner that is missing.
            let target = field.sidecarMode.flatMap { try? owner(namedBy: $0, services, section) } ?? index
            var candidate = Candidate(
                index: target, field: field, hosts: Set(settings.hosts), hostlessRouters: settings.hostlessRouters,
                entrypoints: settings.entrypoints,
                cause: settings.isEnabled ? .refusedRoutes(service: services[target].spec.name) : .setting)
            if (settings as? TraefikLabels)?.usesOthersMiddlewares == true {
                candidate.storedValues = zip(services, traefik).filter { $1?.hasMiddlewares == true }.flatMap(
                    \.0.storedValues)
            }
            do throws(Failure) {
                candidate.translation = try settings.translate()
                do throws(Failure) { _ = try candidate.translation.labels(secret: secretName) } catch {
                    candidate.translation.dropOptions(because: error.message)
                }
                _ = try candidate.translation.labels(secret: secretName)
            } catch { candidate.refusal = error.message }
            if target != index, candidate.translation.routes.contains(where: { $0.route.settings[.port] == nil }) {
                candidate.refusal = "it uses the network of \(services[target].key), and its settings name no port"
            }
            candidates.append(candidate)
        }
        return candidates
    }

    /// Why a router without a host keeps the service from being published, and what to do; nil if none does.
    private static func refusal(of candidate: Candidate, byRoutersOf all: [Candidate]) -> String? {
        for other in all {
            guard let router = other.hostlessRouters.first(where: { $0.listens(atAnyOf: candidate.entrypoints) })
            else { continue }
            return "the router \(router.name) of \(other.field.path) is left out, and may guard a part of this service "
                + "because its rule is not limited to named hosts; add Host(…) to that rule, "
                + "or write x-http for this service, with auth where it needs a login"
        }
        return nil
    }

    /// Why none of the services that name a host can be published; nil if they can.
    private static func refusal(of host: String, _ sharers: [Candidate]) -> String? {
        if let refused = sharers.first(where: { $0.refusal != nil }) {
            return "it would get the requests for \(host) that belong to \(refused.field.path), which is not published"
        }
        // Traefik chooses among paths differently: `/admin` also matches `/admin.php`, and the longest rule wins.
        let routes = sharers.flatMap(\.translation.routes).filter { $0.hosts.contains(host) }
        func differ<Value: Hashable>(_ value: (ProxyTranslation.Route) -> Value) -> Bool {
            Set(routes.map { value($0.route) }).count > 1
        }
        if differ(\.users) || differ({ $0.settings[.forwardAuth] }) { return "a login guards only a part of \(host)" }
        return differ { $0.settings[.allow] } ? "a list of addresses guards only a part of \(host)" : nil
    }
}

package import ClusterModel
package import NodeExchange
package import Primitives
import SettingParsers

/// The work of a node's proxy, according to the managers' orders and the tasks' endpoints.
package struct ProxyPlan: Hashable, Sendable {
    package struct Route: Hashable, Sendable {
        package var service: String
        package var settings: HTTPRoute
        /// Nil if the route's password file is missing or invalid.
        var users: PasswordFile?
        /// Whether requests wait for a task.
        var holds: Bool
        var canary: CanaryRule?
        /// The service's routes that may lead to the same port, with a login or an `allow` that this one lacks.
        var otherLogins: [HTTPRoute] = []
        /// The service's stack, if that is confined.
        var confinedStack: String?
        var maintenance: StackMaintenance?
        /// Whether plain HTTP is redirected before the login.
        var securesLogin: Bool = false

        var isGuarded: Bool { settings.hasLogin || !settings.allowed.isEmpty || settings.rate != nil }
        package var backend: String { "\(service).\(settings.number)" }
        /// Exists as long as the service has a ``canary`` rule, so that no update needs a reload.
        var canaryBackend: String { backend + ".canary" }
        var stableBackends: [String] { [backend, ProxyPlan.twin(of: backend)] }
        var canaryBackends: [String] { [canaryBackend, ProxyPlan.twin(of: canaryBackend)] }
        var holdFrontend: String { "hold:" + backend }
    }

    struct Server: Hashable, Comparable, Sendable, CustomStringConvertible {
        var address: IPv4Address
        var port: UInt16
        /// HAProxy's keywords for the server.
        var options: String

        /// Its address, which is also its name.
        var description: String { "\(address):\(port)" }

        static func < (a: Server, b: Server) -> Bool { (a.address, a.port) < (b.address, b.port) }
    }

    var door: DoorOrder
    /// This node's address in the ingress network.
    let address: IPv4Address
    private(set) var routes: [Route] = []
    /// The hosts that are served by HTTPS, each with its chain and key; nil while it has none.
    var certificates: [HostName: String?] = [:]
    /// The chains and keys of the hosts that need HTTPS only for their logins.
    private(set) var selfSigned: [HostName: String] = [:]
    /// The hosts for which the node answers ACME challenges.
    private(set) var challengedHosts: Set<HostName> = []
    /// The servers by backend. They and ``nodes`` change without a reload.
    private(set) var servers: [String: [Server]] = [:]
    /// The addresses that may relay connections to this node.
    private(set) var nodes: [IPv4Address] = []
    /// The canary tasks, by their address.
    private(set) var canaries: [IPv4Address: TaskID] = [:]
    /// The tasks that get requests, by the name of their service.
    private(set) var tasks: [String: Set<TaskID>] = [:]
    /// The names of the services whose traffic the leader wants.
    private(set) var measured: Set<String> = []
    private(set) var hasSleepingService = false
    /// The door's ports that containers of this node publish, each with one of them. No socket of the host sees their
    /// clients, and none has to hold them.
    package var portRivals: [UInt16: String] = [:]
    /// Problems that affect single routes.
    package var faults: [String] = []

    /// Without both keywords, HAProxy 2.6 connects anew for each request to a server that was added at runtime.
    private static let poolOptions = "pool-max-conn -1 pool-purge-delay \(ProxyLimits.poolPurgeMilliseconds)ms"
    private static let twinOptions = "pool-max-conn -1 pool-purge-delay \(ProxyLimits.twinPurgeMilliseconds)ms"

    var hasHTTP2Tasks: Bool { routes.contains(where: \.settings.usesHTTP2) }

    /// The backend for the requests that need more care when they are cut: those of HTTP/2 clients or, if the tasks
    /// speak HTTP/2, uploads of unknown length.
    static func twin(of backend: String) -> String { backend + ".twin" }

    var serversWithTwins: [String: [Server]] {
        var all = servers
        for route in routes {
            let options =
                route.settings.usesHTTP2
                ? ProxyConfiguration.unpooledOptions : ProxyPlan.twinOptions + route.settings.protocolOptions
            for backend in [route.backend, route.canaryBackend] {
                all[ProxyPlan.twin(of: backend)] = servers[backend]?.map {
                    Server(address: $0.address, port: $0.port, options: options)
                }
            }
        }
        return all
    }

    static func relayBackend(_ port: UInt16) -> String { "relay:\(port)" }

    /// - Parameter unreachable: nodes that do not answer this one.
    /// - Returns: nil if the front door is off.
    /// - Throws: ``Failure`` if the node cannot reach tasks.
    package init?(_ orders: [HTTPOrder], _ view: NetworkView, node: NodeID, unreachable: Set<NodeID>) throws(Failure) {
        guard let door = orders.lazy.compactMap({ if case .door(let door) = $0 { door } else { nil } }).first else {
            return nil
        }
        guard let ingress = view.networks.first(where: \.spec.isIngress),
            let addresses = ingress.allocation?.nodeAddresses, let address = addresses[node]
        else { throw Failure(.unavailable, "the node has no address in the ingress network yet") }
        (self.door, self.address) = (door, address)
        guard door.isEntry else {
            let entries = ProxyPlan.preferring(door.entries) { !unreachable.contains($0) }.compactMap { addresses[$0] }
            for port in FrontDoor.ports {
                servers[ProxyPlan.relayBackend(port)] =
                    entries.map { Server(address: $0, port: port, options: "send-proxy-v2") }.sorted()
            }
            return
        }
        nodes = addresses.values.sorted()
        var issued: [String: String] = [:]
        for case .certificate(let certificate) in orders { issued[certificate.host] = certificate.pem }
        let serving = view.endpoints.filter { $0.network == ingress.id && $0.isServing && !$0.httpPorts.isEmpty }
        for endpoint in serving where endpoint.isCanary { canaries[endpoint.address] = endpoint.task }
        let endpoints = Dictionary(grouping: serving, by: \.serviceName)
        for case .site(let site) in orders {
            add(site, issued, ProxyPlan.preferring(endpoints[site.name] ?? []) { !unreachable.contains($0.node) })
            let managers = ProxyPlan.preferring(site.managers) { !unreachable.contains($0) }
            if let manager = managers.compactMap({ addresses[$0] }).first, let route = routes.last,
                route.service == site.name
            {
                servers[route.backend] = [
                    Server(address: manager, port: route.settings.port, options: ProxyPlan.poolOptions)
                ]
            }
        }
        addAuthServers(view, ingress: ingress.id, unreachable: unreachable)
    }

    private mutating func addAuthServers(_ view: NetworkView, ingress: NetworkID, unreachable: Set<NodeID>) {
        for route in routes {
            guard let auth = route.settings.forwardAuth else { continue }
            let tasks = view.endpoints.filter { $0.network == ingress && $0.serviceName == auth.service }
            let serving = ProxyPlan.preferring(tasks.filter(\.isServing)) { !unreachable.contains($0.node) }
            servers[auth.backend] =
                Set(serving.map { Server(address: $0.address, port: auth.port, options: ProxyPlan.poolOptions) })
                .sorted()
            guard tasks.isEmpty, !view.services.contains(where: { $0.network == ingress && $0.name == auth.service })
            else { continue }
            faults.append(
                "\(route.settings.hosts[0]) refuses all requests: its forward_auth needs a service named "
                    + "\(auth.service) that has a route or a published port")
        }
    }

    /// The hosts that refuse requests because they lack a certificate. A private name without a login keeps its plain
    /// HTTP instead, since the authority may never certify it.
    var waitingHosts: [HostName] {
        let withLogin = Set(routes.filter(\.settings.hasLogin).flatMap(\.settings.hosts))
        let missing = certificates.filter { $0.value == nil }.keys
        return missing.filter { host in
            // A host leaves the paths that it does not have to its wildcard.
            let hasLogin = withLogin.contains(host) || host.coveringWildcard.map(withLogin.contains) == true
            return !host.isPrivate || !challengedHosts.contains(host) || hasLogin
        }.sorted()
    }

    /// The reachable ones, or all if there is none: this node may be the one that is cut off.
    private static func preferring<Element>(_ all: [Element], _ isReachable: (Element) -> Bool) -> [Element] {
        all.contains(where: isReachable) ? all.filter(isReachable) : all
    }

    private mutating func add(_ site: SiteOrder, _ issued: [String: String], _ endpoints: [NetworkEndpoint]) {
        let all: [HTTPRoute]
        do throws(Failure) { all = try HTTPRoute.all(in: site.labels) } catch {
            return faults.append("service \(site.name): \(error.message)")
        }
        var canary: CanaryRule?
        do throws(Failure) { canary = try CanaryRule(labels: site.labels) } catch {
            faults.append("service \(site.name): \(error.message)")
        }
        tasks[site.name] = Set(endpoints.map(\.task))
        if site.isMeasured { measured.insert(site.name) }
        if site.isAsleep { hasSleepingService = true }
        for settings in all {
            let users = settings.auth.flatMap { site.secrets[$0] }.flatMap { try? PasswordFile(Array($0.utf8)) }
            let otherLogins = all.filter { other in
                let mayShare =
                    other.port == settings.port || [other.port, settings.port].contains(HTTPRoute.exposedPort)
                return mayShare && other.admitsFewer(than: settings)
            }
            let route = Route(
                service: site.name, settings: settings, users: users, holds: !site.isStopped, canary: canary,
                otherLogins: otherLogins, confinedStack: site.labels[ClusterTask.stackLabel],
                maintenance: site.maintenance, securesLogin: site.securesLogins && settings.hasSecurableLogin)
            routes.append(route)
            if let name = settings.auth, users == nil {
                faults.append("\(settings.hosts[0]) refuses all requests: the secret \(name) is no password file")
            }
            for claim in settings.claims {
                if door.settings.ordersCertificate(for: claim) {
                    challengedHosts.insert(claim.host)
                    certificates.updateValue(issued[claim.host.description], forKey: claim.host)
                } else if case .secret(let name) = claim.certificate {
                    certificates.updateValue(site.secrets[name], forKey: claim.host)
                } else {
                    selfSigned[claim.host] = issued[claim.host.description]
                }
            }
            let options = ProxyPlan.poolOptions + settings.protocolOptions
            let targets = endpoints.compactMap { endpoint in
                settings.port(among: endpoint.httpPorts, besides: all).map {
                    Server(address: endpoint.address, port: $0, options: options)
                }
            }
            let sorted = Set(targets).sorted()
            let stable = sorted.filter { canaries[$0.address] == nil }
            servers[route.backend] = stable.isEmpty && canary?.percent != 0 ? sorted : stable
            if canary != nil { servers[route.canaryBackend] = sorted.filter { canaries[$0.address] != nil } }
        }
    }
}

extension HTTPRoute {
    /// A server's keywords for the tasks' protocol. Tasks have self-signed certificates, and may choose one by the name.
    fileprivate var protocolOptions: String {
        if usesTLS { return " ssl verify none sni req.fhdr(host),field(1,:)" }
        return usesHTTP2 ? " " + ProxyConfiguration.http2Options : ""
    }

    /// Whether this route has a login or a list of addresses that the other one lacks.
    func admitsFewer(than other: HTTPRoute) -> Bool {
        if auth != nil, auth != other.auth { return true }
        if forwardAuth != nil, forwardAuth != other.forwardAuth { return true }
        return !allowed.isEmpty && allowed != other.allowed
    }
}

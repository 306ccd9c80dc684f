import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Orchestration
import Primitives

/// The front door's assignments for all nodes. They are computed once for each change, and not for each node.
struct DoorOrders: Hashable, Sendable {
    /// The order for nodes other than ``entries``; nil while the front door is off.
    private(set) var relay: DoorOrder?
    private(set) var entries: Set<NodeID> = []
    /// The sites and certificates, which only entry nodes get.
    private var content: [HTTPOrder] = []

    init() {}

    init(_ tables: ClusterTables) {
        let services = tables.routedServices
        guard tables.isDoorOpen, var settings = tables.cluster?.frontDoor else { return }
        // A host that has changed from its own certificate to an ordered one keeps the former until that is there.
        var formerSecrets: [HostName: String] = [:]
        for claim in services.flatMap({ $0.previousSpec?.httpClaims ?? [] }) {
            if case .secret(let name) = claim.certificate { formerSecrets[claim.host] = name }
        }
        for host in tables.automaticHosts {
            guard let pem = tables.servedCertificate(of: host)?.pem ?? formerSecrets[host].flatMap(tables.routeSecret)
            else { continue }
            content.append(.certificate(CertificateOrder(host: host.description, pem: pem)))
        }
        for case let record? in tables.selfSignedHosts.map(tables.certificate(of:)) where record.isSelfSigned {
            content.append(.certificate(CertificateOrder(host: record.host, pem: record.pem)))
        }
        let confined = Set(services.filter(\.spec.task.isConfined).compactMap(\.spec.stack))
        content += services.filter { !tables.isWithdrawn($0) }.map { service in
            var site = SiteOrder(service, tables)
            // Entry nodes keep the wildcards of these stacks off the hosts of others.
            if let stack = service.spec.stack, confined.contains(stack) { site.labels[ClusterTask.stackLabel] = stack }
            return .site(site)
        }
        if let site = SiteOrder(dashboardOf: settings, tables) { content.append(.site(site)) }
        settings.dashboard = nil
        var acme = ACMESettings()
        (acme.directory, acme.thumbprint) = (settings.acme.directory, settings.acme.thumbprint)
        settings.acme = acme
        let nodes = tables.entryNodes
        entries = Set(nodes.map(\.id))
        // If none is known to work, relays try them all: the managers may only have lost contact with them.
        let working = nodes.filter(\.servesHTTP)
        relay = DoorOrder(settings: settings, isEntry: false, entries: (working.isEmpty ? nodes : working).map(\.id))
    }

    func orders(of node: NodeID) -> [HTTPOrder] {
        guard let relay else { return [] }
        guard entries.contains(node) else { return [.door(relay)] }
        return [.door(DoorOrder(settings: relay.settings, isEntry: true, entries: []))] + content
    }

    func isAffected(by change: StateChange) -> Bool {
        switch (change.before, change.after) {
        case (nil, nil): return true
        case (.service(let before), .service(let after)):
            return (before.spec.hasRoutes || after.spec.hasRoutes)
                && (before.spec != after.spec || before.isAsleep != after.isAsleep
                    || before.isTestingCanary != after.isTestingCanary)
        case (.service(let service), _), (_, .service(let service)): return service.spec.hasRoutes
        case (_, .cluster(let cluster)) where cluster.frontDoor.dashboard != nil: return true
        case _ where relay == nil: return false
        case (.node(let before), .node(let after)):
            return before.spec != after.spec || entries.contains(after.id) && before.servesHTTP != after.servesHTTP
                || after.spec.role == .manager && before.status.state != after.status.state
        case (.certificate(let before), .certificate(let after)): return before.pem != after.pem
        case (.task, _), (_, .task), (.revision, _), (_, .revision), (.network, _), (_, .network): return false
        case (.volume, _), (_, .volume): return false
        default: return true
        }
    }
}

extension SiteOrder {
    /// Prefers the oldest manager that is up, so that a new manager ends no session.
    fileprivate init?(dashboardOf door: FrontDoor, _ tables: ClusterTables) {
        guard let spec = door.dashboardSite, let dashboard = door.dashboard else { return nil }
        self.init(
            name: spec.name, labels: spec.labels, secrets: [spec.name: dashboard.certificate + "\n" + dashboard.key])
        let all = tables.nodes.sorted.filter { $0.spec.role == .manager }
            .sorted { ($0.meta.createdAt, $0.id) < ($1.meta.createdAt, $1.id) }
        let up = all.filter { $0.status.state != .down }
        managers = (up.isEmpty ? all : up).map(\.id)
    }

    fileprivate init(_ service: Service, _ tables: ClusterTables) {
        let spec = service.spec
        var secrets: [String: String] = [:]
        for name in spec.httpRoutes.flatMap(\.secrets) { secrets[name] = tables.routeSecret(named: name) }
        self.init(
            name: spec.name, labels: spec.labels.filter { HTTPRoute.isLabel($0.key) || CanaryRule.isLabel($0.key) },
            secrets: secrets,
            isStopped: spec.mode == .replicated(0) || tables.isStopped(service),
            isMeasured: service.isTestingCanary || spec.sleepsAfter != nil || spec.autoscaling?.requests != nil,
            isAsleep: service.isAsleep && !tables.isStopped(service))
        maintenance = tables.maintenance(ofStack: spec.stack)
        securesLogins = service.securesLogins
    }
}

extension ClusterTables {
    /// Checks the size again, because a secret that was removed and created anew has not been validated.
    fileprivate func routeSecret(named name: String) -> String? {
        guard let data = secret(named: name)?.data, data.count <= ModelLimits.routeSecretBytes else { return nil }
        return String(decoding: data, as: UTF8.self)
    }
}

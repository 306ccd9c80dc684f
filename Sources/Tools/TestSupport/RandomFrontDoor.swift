public import ClusterModel
public import NodeExchange
import Primitives

extension RandomObjects {
    public mutating func frontDoor() -> FrontDoor {
        var door = FrontDoor()
        (door.trustedProxies, door.expectsProxyProtocol) = (texts(), flag())
        door.pages = Dictionary(list { ($0.number(), $0.text()) }) { first, _ in first }
        for field in [\ACMESettings.directory, \.email, \.roots, \.dnsServer, \.dnsKey, \.dnsHook, \.thumbprint] {
            door.acme[keyPath: field] = text()
        }
        (door.acme.skipsCheck, door.acme.accountKey) = (flag(), someBytes())
        door.hasAccessLog = flag()
        door.acme.hookAlias = flag() ? .auto : flag() ? .follow : .ignore
        (door.acme.dnsProvider.name, door.acme.dnsProvider.zone) = (text(), text())
        door.acme.dnsProvider.credentials = pairs()
        door.hostPorts = flag() ? FrontDoor.ports : [number(), number()]
        if flag() { return door }
        var dashboard = ServedDashboard()
        for field in [\ServedDashboard.host, \.certificate, \.key, \.proof] { dashboard[keyPath: field] = text() }
        (dashboard.port, dashboard.isOwnCertificate) = (number(), flag())
        dashboard.listenAddress = text()
        dashboard.hostNames = texts()
        dashboard.trustedProxies = texts()
        door.dashboard = dashboard
        return door
    }

    public mutating func hostCertificate() -> HostCertificate {
        var certificate = HostCertificate(id: id(), host: text())
        for field in [\HostCertificate.pem, \.fault, \.directory, \.orderURL, \.orderDirectory, \.dnsValue] {
            certificate[keyPath: field] = text()
        }
        for field in [\HostCertificate.notAfter, \.retryAt, \.renewAt, \.attemptedAt] {
            certificate[keyPath: field] = timestamp()
        }
        (certificate.meta, certificate.orderKey) = (meta(), someBytes())
        (certificate.attempts, certificate.settingsDigest) = (number(), number())
        return certificate
    }

    public mutating func httpOrder() -> HTTPOrder {
        if flag() { return .door(DoorOrder(settings: frontDoor(), isEntry: flag(), entries: list { $0.id() })) }
        if flag() { return .certificate(CertificateOrder(host: text(), pem: text())) }
        var site = SiteOrder(
            name: text(), labels: pairs(), secrets: pairs(), isStopped: flag(), isMeasured: flag(), isAsleep: flag())
        site.managers = list { $0.id() }
        site.securesLogins = flag()
        return .site(site)
    }
}

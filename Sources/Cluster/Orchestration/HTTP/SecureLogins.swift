public import ClusterModel
public import ClusterState

extension ServiceSpec {
    /// Whether writing this spec sets `Service.securesLogins`. A running service waits for a change of its routes or
    /// containers. Scaling, a restart and a newer image of the same tag are none, because they happen unattended too.
    ///
    /// - Parameter former: nil for a new service.
    public func securesLogins(replacing former: ServiceSpec?, in tables: ClusterTables) -> Bool {
        let routes = httpRoutes
        guard tables.isUpgraded, routes.contains(where: \.hasSecurableLogin) else { return false }
        guard let former, former.httpRoutes == routes else { return true }
        var kept = former.task
        kept.forceUpdate = task.forceUpdate
        if TaggedImage(kept.container.image).name == TaggedImage(task.container.image).name {
            kept.container.image = task.container.image
            kept.placement.platforms = task.placement.platforms
        }
        return !kept.makesSameTask(as: task)
    }

    /// The hosts of its logins that no authority certifies.
    fileprivate func uncertifiedLoginHosts(at door: FrontDoor) -> [HostName] {
        httpRoutes.filter { $0.hasLogin && $0.certificate == .automatic }.flatMap(\.hosts).filter { host in
            !door.ordersCertificate(for: HTTPClaim(host: host, path: "", certificate: .automatic))
        }
    }
}

extension ClusterTables {
    /// The hosts that get a self-signed certificate, sorted.
    public var selfSignedHosts: [HostName] {
        guard let door = cluster?.frontDoor else { return [] }
        return Set(routedServices.filter(\.securesLogins).flatMap { $0.spec.uncertifiedLoginHosts(at: door) }).sorted()
    }

    /// A warning for each host at which the update moves a login to HTTPS.
    public func loginWarnings(updating service: Service, to spec: ServiceSpec) -> [String] {
        guard let door = cluster?.frontDoor, !service.securesLogins,
            spec.securesLogins(replacing: service.spec, in: self)
        else { return [] }
        return Set(spec.uncertifiedLoginHosts(at: door)).sorted().map { host in
            "the login at \(host) now needs HTTPS, with a self-signed certificate. To keep plain HTTP, as behind a "
                + "proxy that ends TLS, set `certificate: none` in x-http"
        }
    }
}

import ClusterModel
import SettingParsers

/// The settings with which a broken release of a web service gets no requests, and replicas stay apart.
///
/// They follow from the services as read, since routes and ports have many spellings.
enum WebDefaults {
    static func compress(_ routes: [HTTPRoute], of spec: inout ServiceSpec) {
        for route in routes where !route.usesHTTP2 {
            let label = HTTPRoute.label(.compress, ofRoute: route.number)
            if spec.labels[label] == nil { spec.labels[label] = "true" }
        }
    }

    /// - Returns: a hint if the service's site is down in each update.
    static func fill(_ service: inout ServicePlan, _ written: Field) -> ComposeWarning? {
        if service.spec.mode.isJob { return nil }
        // Invalid routes are refused where they are read, or by the managers.
        let routes: [HTTPRoute] = (try? HTTPRoute.all(in: service.spec.labels)) ?? []
        if service.spec.labels[Rebalance.label] == ServiceSpec.defaultRebalance {
            service.spec.labels[OwnLabel.statedRebalance.name] = "true"
        }
        if mayRunTwice(service, written) {
            if !routes.isEmpty || !service.spec.ports.isEmpty { startFirst(&service.spec, written) }
            spread(&service.spec, written)
        }
        if let route = routes.first(where: { !$0.usesHTTP2 && !$0.usesTLS }) { awaitAnswer(of: &service, at: route) }
        if written["deploy"]?["update_config"]?.written("failure_action") == nil,
            service.spec.labels[OwnLabel.undoesCrashes.name] == nil
        {
            service.spec.labels[OwnLabel.undoesCrashes.name] = "true"
        }
        return routes.isEmpty ? nil : hintAtOutage(of: service, written)
    }

    /// Whether two tasks of one replica would share no files, device, port or identity.
    private static func mayRunTwice(_ service: ServicePlan, _ written: Field) -> Bool {
        let spec = service.spec
        let writes = spec.task.container.mounts.contains { mount in
            switch mount.source {
            case .bind, .volume: !mount.readOnly
            case .tmpfs, .image: false
            }
        }
        let host = spec.task.container.host
        let hasDevice =
            host.isPrivileged || !host.devices.isEmpty || !host.deviceRequests.isEmpty
            || !spec.task.reservations.generic.isEmpty
        let mode: String = written["network_mode"]?.element.text ?? ""
        let hasPort = mode == "host" || mode.hasPrefix("service:") || spec.ports.contains { $0.mode == .host }
        let hasIdentity = spec.memberGroup != nil || service.networks.contains { $0.address != nil }
        return !(writes || hasDevice || hasPort || hasIdentity)
    }

    private static func hintAtOutage(of site: ServicePlan, _ written: Field) -> ComposeWarning? {
        guard !mayRunTwice(site, written), written["deploy"]?["update_config"]?.written("order") == nil else {
            return nil
        }
        // Other replicas serve meanwhile.
        if case .replicated(let count) = site.spec.mode, site.spec.update.parallelism != 0,
            count > site.spec.update.parallelism
        {
            return nil
        }
        // Two tasks never share an anonymous volume.
        var rest = site
        rest.spec.task.container.mounts.removeAll {
            if case .volume("", _, _) = $0.source { false } else { true }
        }
        let remedy =
            mayRunTwice(rest, written)
            ? "If two tasks may share its files (uploads, but no database such as SQLite, and no VOLUME of its image), "
                + "set deploy.update_config.order to start-first, and otherwise to stop-first"
            : "It cannot run twice: to accept that, set deploy.update_config.order to stop-first"
        return ComposeWarning(
            "\(written.path) stops first in an update, so the site is down until the new version answers. \(remedy)",
            at: written.keyPlace, cause: .hint)
    }

    private static func startFirst(_ spec: inout ServiceSpec, _ written: Field) {
        guard written["deploy"]?["update_config"]?.written("order") == nil else { return }
        spec.update.order = .startFirst
        if written["deploy"]?["rollback_config"]?.written("order") == nil {
            spec.rollback.order = .startFirst
        }
        guard spec.labels[UpdateOrder.fallbackLabel] == nil else { return }
        spec.labels[UpdateOrder.fallbackLabel] = UpdateOrder.fallbackValue
    }

    /// A rebalance moves as many tasks at once as an update does.
    private static func spread(_ spec: inout ServiceSpec, _ written: Field) {
        guard case .replicated(2...) = spec.mode, spec.update.parallelism == 1, written.written("x-rebalance") == nil,
            spec.labels[Rebalance.label] == nil, spec.labels[SlotHomes.label] == nil,
            spec.labels[OwnLabel.statedRebalance.name] != "true"
        else { return }
        spec.labels[Rebalance.label] = ServiceSpec.defaultRebalance
    }

    private static func awaitAnswer(of service: inout ServicePlan, at route: HTTPRoute) {
        let labels = service.spec.labels
        guard !Readiness.Label.probes.contains(where: { labels[$0.rawValue] != nil }),
            service.spec.task.container.labels[FirstAnswer.label] == nil
        else { return }
        service.spec.task.container.labels[FirstAnswer.label] = FirstAnswer(route).description
    }
}

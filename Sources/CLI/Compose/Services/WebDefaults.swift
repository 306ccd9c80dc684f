import ClusterModel

/// The settings with which a broken release of a web service gets no requests, and replicas stay apart.
///
/// They follow from the services as read, since routes and ports have many spellings.
struct WebDefaults {
    /// The settings that were filled in, by their keys from the top of a file.
    var filled: [(path: [String], value: String)] = []
    /// The keys of the services that get none: see ``Edition/defaultsKey``.
    var exempt: Set<String> = []
    var hints: [ComposeWarning] = []
    /// The routes in `x-http` that got `compress`.
    private var compressed: [(service: String, number: Int)] = []

    mutating func compress(_ services: inout [ServicePlan], writtenIn section: Field) {
        for index in services.indices where !exempt.contains(services[index].key) {
            let key = services[index].key
            for route in services[index].spec.httpRoutes where !route.usesHTTP2 {
                let label = HTTPRoute.label(.compress, ofRoute: route.number)
                guard services[index].spec.labels[label] == nil else { continue }
                services[index].spec.labels[label] = "true"
                if section[key]?.written("x-http") == nil {
                    filled.append((["services", key, "deploy", "labels", label], "true"))
                } else {
                    compressed.append((key, route.number))
                }
            }
        }
    }

    mutating func fill(_ services: inout [ServicePlan], writtenIn section: Field) {
        for index in services.indices where !services[index].spec.mode.isJob {
            guard let written = section[services[index].key], !exempt.contains(written.key) else { continue }
            // Invalid routes are refused where they are read, or by the managers.
            let routes: [HTTPRoute] = (try? HTTPRoute.all(in: services[index].spec.labels)) ?? []
            let hasClients = !routes.isEmpty || !services[index].spec.ports.isEmpty
            if hasClients, Self.mayRunTwice(services[index], written) { startFirst(&services[index].spec, written) }
            if !routes.isEmpty { hintAtOutage(of: services[index], written) }
            if let route = routes.first(where: { !$0.usesHTTP2 && !$0.usesTLS }) {
                awaitAnswer(of: &services[index], at: route)
            }
            if Self.mayRunTwice(services[index], written) { spread(&services[index].spec, written) }
        }
    }

    /// Lets the services that are not tied to their backed-up volumes wait for them in a new cluster.
    mutating func awaitBackups(_ services: inout [ServicePlan]) {
        for (index, service) in services.enumerated() where !service.spec.backupLabels.isEmpty {
            let labels = service.spec.labels
            let isTied =
                service.spec.localVolumeTie == .firm
                && !service.spec.backupLabels.keys.contains { $0.contains(".Node.") }
            guard !isTied, !exempt.contains(service.key), labels[SlotHomes.label] != "false",
                labels[AwaitedData.label] == nil
            else { continue }
            services[index].spec.labels[AwaitedData.label] = "true"
            filled.append((["services", service.key, "deploy", "labels", AwaitedData.label], "true"))
        }
    }

    /// Adds the settings to the files, for `stack config`.
    func show(in root: inout Element) {
        for (path, value) in filled {
            var element = Element(content: .scalar(Element.Scalar(text: value, isPlain: false)), place: root.place)
            for key in path.reversed() {
                element = Element(
                    content: .map([Element.Entry(key: key, keyPlace: root.place, value: element)]), place: root.place)
            }
            root = Merging.merge(root, element)
        }
        for (service, number) in compressed {
            Self.showCompression(ofRoute: number, in: &root, at: ["services", service, "x-http"])
        }
    }

    private static func showCompression(ofRoute number: Int, in element: inout Element, at path: ArraySlice<String>) {
        if let key = path.first {
            guard case .map(var entries) = element.content, let index = entries.firstIndex(where: { $0.key == key })
            else { return }
            showCompression(ofRoute: number, in: &entries[index].value, at: path.dropFirst())
            element.content = .map(entries)
        } else if case .list(var routes) = element.content, !element.isHosts {
            guard number <= routes.count else { return }
            showCompression(ofRoute: 1, in: &routes[number - 1], at: [])
            element.content = .list(routes)
        } else {
            let place = element.place
            var entries = [Element.Entry(key: "host", keyPlace: place, value: element)]
            if case .map(let written) = element.content { entries = written.filter { $0.key != "compress" } }
            let value = Element(content: .scalar(Element.Scalar(text: "true", isPlain: true)), place: place)
            element.content = .map(entries + [Element.Entry(key: "compress", keyPlace: place, value: value)])
        }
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
        let hasDevice = host.isPrivileged || !host.devices.isEmpty || !spec.task.reservations.generic.isEmpty
        let mode: String = written["network_mode"]?.element.text ?? ""
        let hasPort = mode == "host" || mode.hasPrefix("service:") || spec.ports.contains { $0.mode == .host }
        let hasIdentity = spec.memberGroup != nil || service.networks.contains { $0.address != nil }
        return !(writes || hasDevice || hasPort || hasIdentity)
    }

    private mutating func hintAtOutage(of site: ServicePlan, _ written: Field) {
        guard !Self.mayRunTwice(site, written), written["deploy"]?["update_config"]?.written("order") == nil else {
            return
        }
        // Other replicas serve meanwhile.
        if case .replicated(let count) = site.spec.mode, site.spec.update.parallelism != 0,
            count > site.spec.update.parallelism
        {
            return
        }
        // Two tasks never share an anonymous volume.
        var rest = site
        rest.spec.task.container.mounts.removeAll {
            if case .volume("", _, _) = $0.source { false } else { true }
        }
        let remedy =
            Self.mayRunTwice(rest, written)
            ? "If two tasks may share its files (uploads, but no database such as SQLite, and no VOLUME of its image), "
                + "set deploy.update_config.order to start-first, and otherwise to stop-first"
            : "It cannot run twice: to accept that, set deploy.update_config.order to stop-first"
        hints.append(
            ComposeWarning(
                "\(written.path) stops first in an update, so the site is down until the new version answers. \(remedy)",
                at: written.keyPlace, cause: .hint))
    }

    private mutating func startFirst(_ spec: inout ServiceSpec, _ written: Field) {
        let deploy = ["services", written.key, "deploy"]
        guard written["deploy"]?["update_config"]?.written("order") == nil else { return }
        spec.update.order = .startFirst
        filled.append((deploy + ["update_config", "order"], "start-first"))
        if written["deploy"]?["rollback_config"]?.written("order") == nil {
            spec.rollback.order = .startFirst
            filled.append((deploy + ["rollback_config", "order"], "start-first"))
        }
        guard spec.labels[UpdateOrder.fallbackLabel] == nil else { return }
        spec.labels[UpdateOrder.fallbackLabel] = UpdateOrder.fallbackValue
        filled.append((deploy + ["labels", UpdateOrder.fallbackLabel], UpdateOrder.fallbackValue))
    }

    /// A rebalance moves as many tasks at once as an update does.
    private mutating func spread(_ spec: inout ServiceSpec, _ written: Field) {
        guard case .replicated(2...) = spec.mode, spec.update.parallelism == 1, written.written("x-rebalance") == nil,
            spec.labels[Rebalance.label] == nil, spec.labels[SlotHomes.label] == nil
        else { return }
        spec.labels[Rebalance.label] = ServiceSpec.defaultRebalance
        filled.append((["services", written.key, "x-rebalance"], ServiceSpec.defaultRebalance))
    }

    private mutating func awaitAnswer(of service: inout ServicePlan, at route: HTTPRoute) {
        let labels = service.spec.labels
        guard !Readiness.Label.probes.contains(where: { labels[$0.rawValue] != nil }),
            service.spec.task.container.labels[FirstAnswer.label] == nil
        else { return }
        let request = FirstAnswer(route).description
        service.spec.task.container.labels[FirstAnswer.label] = request
        filled.append((["services", service.key, "labels", FirstAnswer.label], request))
    }
}

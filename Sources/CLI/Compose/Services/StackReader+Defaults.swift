import ClusterModel

/// Fills in the settings in which a stack differs from Docker's, unless the files state them.
extension StackReader {
    /// A service with `false` at this key gets Docker's defaults, and nothing from the ``Edition``.
    static let defaultsKey: String = "x-swarm-defaults"
    /// The first of a scheduled run's three attempts is no restart.
    private static let scheduledRestarts: UInt64 = 2

    /// - Parameter ownRoutes: the routes of each service that are not translated from a proxy's settings.
    mutating func fillDefaults(of services: inout [ServicePlan], ownRoutes: [[HTTPRoute]], in root: Field) {
        let all: [Field] = (try? root["services"]?.members()) ?? []
        let fields: [String: Field] = Dictionary(all.map { ($0.key, $0) }) { first, _ in first }
        let setUp = SetUpServices(among: all)
        let closed: Set<String> = InternalServices(in: root.element).keys
        for (index, routes) in ownRoutes.enumerated() {
            var service: ServicePlan = services[index]
            guard let written = fields[service.key],
                written[Self.defaultsKey]?.element.text.flatMap({ Scalars.bool($0) }) != false
            else { continue }
            let edition: Edition? = service.edition
            edition?.contain(&service, written, macvlanNetworks: loader.macvlanNetworks)
            let stated: ServiceSpec = service.spec
            WebDefaults.compress(routes, of: &service.spec)
            if let hint = WebDefaults.fill(&service, written) { diagnostics.add(hint) }
            Self.awaitBackups(&service.spec)
            Self.limitAttempts(&service.spec, written)
            Self.requireSandbox(&service.spec.task.container)
            if closed.contains(service.key) {
                service.spec.task.container.labels[EgressRule.label] = EgressRule.Reach.nothing.rawValue
            }
            let isUndecided: Bool = setUp.undecided.contains(service.key)
            if isUndecided, setUp.areComplete { service.spec.task.restart = FilledDefaults.completingRestart }
            service.defaults = FilledDefaults(stated: stated, filled: service.spec, leavesRestartOpen: isUndecided)
            services[index] = service
        }
    }

    /// Lets a service that is not tied to its backed-up volumes wait for them in a new cluster.
    private static func awaitBackups(_ spec: inout ServiceSpec) {
        let isTied = spec.localVolumeTie == .firm && !spec.backupLabels.keys.contains { $0.contains(".Node.") }
        guard !spec.backupLabels.isEmpty, !isTied, spec.labels[SlotHomes.label] != "false",
            spec.labels[AwaitedData.label] == nil
        else { return }
        spec.labels[AwaitedData.label] = "true"
    }

    /// Keeps a scheduled run that fails from repeating its effects forever. A stated limit of 0 means none.
    private static func limitAttempts(_ spec: inout ServiceSpec, _ written: Field) {
        let isStated: Bool =
            written["deploy"]?["restart_policy"].map { $0.written("max_attempts") != nil }
            ?? (written["restart"]?.element.text?.contains(":") == true)
        guard spec.labels[JobSchedule.Label.times.rawValue] != nil, spec.task.restart.condition != .none, !isStated
        else { return }
        spec.task.restart.maxAttempts = scheduledRestarts
    }

    /// Keeps a container from starting without the profile or user namespace that its files ask for.
    private static func requireSandbox(_ container: inout ContainerSpec) {
        if !["", HostSettings.noAppArmorProfile].contains(container.host.appArmorProfile),
            container.labels[HostSettings.appArmorRequiredLabel] == nil
        {
            container.labels[HostSettings.appArmorRequiredLabel] = "true"
        }
        if container.userNamespace == .auto { container.userNamespace = .required }
    }
}

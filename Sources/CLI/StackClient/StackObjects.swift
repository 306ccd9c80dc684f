import AccessSchema
import ClusterModel
package import Compose
package import Deploying
package import DockerSchema
import Primitives
package import SwarmClient

/// A snapshot of the cluster's objects, and their translation for the planner. Only ``look(_:)`` does I/O.
package struct StackObjects: Sendable {
    package enum PayloadKind: String {
        case secrets
        case configs

        package var singular: String { self == .secrets ? "secret" : "config" }
    }

    package struct Unused: Hashable {
        /// The API's path: `networks`.
        package var kind: String
        package var id: String
        package var name: String
        package var singular: Substring { kind.dropLast() }
        /// Nil for a service.
        var key: ObjectKey? { ObjectKey(plannedPath: "\(kind)/\(id)") }
    }

    package var networks: [Docker.Network] = []
    package var secrets: [Docker.Payload] = []
    package var configs: [Docker.Payload] = []
    var doorPorts = FrontDoor.ports
    package var services: [Docker.Service] = [] {
        didSet { places = Dictionary(services.indices.map { (services[$0].Spec.Name, $0) }) { first, _ in first } }
    }
    /// The index of each name in ``services``.
    private var places: [String?: Int] = [:]
    /// The plan's AppArmor profiles that would have no effect in the cluster as it is now.
    var idleProfiles: Set<String> = []
    /// Placeholder IDs of objects that a preview would create, by keys such as `networks/app_default`.
    private var expected: [String: String] = [:]

    package init() {}

    /// Fetches the networks, secrets and configs of all stacks.
    package mutating func look(_ engine: EngineClient) async throws {
        let filters = try EngineClient.filters([("scope", "swarm")])
        async let networks = engine.get(["networks"], filters, as: [Docker.Network].self)
        async let secrets = engine.get(["secrets"], as: [Docker.Payload].self)
        async let configs = engine.get(["configs"], as: [Docker.Payload].self)
        self.networks = try await networks
        self.secrets = try await secrets
        self.configs = try await configs
    }

    /// Assigns a placeholder ID, which counts unless the object exists.
    mutating func expect(_ kind: String, _ name: String) {
        var random = SystemRandomNumberGenerator()
        expected["\(kind)/\(name)"] = Identifier<Never>(using: &random).description
    }

    /// A copy with placeholder IDs for the objects that the plan would create.
    func expecting(_ plan: StackPlan) -> StackObjects {
        var future = self
        for case .created(let spec) in plan.networks { future.expect("networks", spec.name) }
        for secret in plan.secrets where secret.source != .external { future.expect("secrets", secret.name) }
        for config in plan.configs where config.source != .external { future.expect("configs", config.name) }
        return future
    }

    /// Returns a network's name, also for a placeholder ID.
    package func networkName(_ id: String) -> String {
        if let name = networks.first(where: { $0.Id == id })?.Name { return name }
        if let predefined = NetworkID(id).flatMap(PredefinedNetwork.init) { return predefined.rawValue }
        return expected.first { $0.value == id && $0.key.hasPrefix("networks/") }.map { String($0.key.dropFirst(9)) }
            ?? id
    }

    package subscript(kind: PayloadKind) -> [Docker.Payload] {
        get { kind == .secrets ? secrets : configs }
        set { if kind == .secrets { secrets = newValue } else { configs = newValue } }
    }

    package func services(of stack: String) -> [Docker.Service] {
        let own: [Docker.Service] = services.filter { $0.Spec.Labels?[StackLabels.namespace] == stack }
        // A comparison of two services would copy both.
        let names: [String] = own.map { $0.Spec.Name ?? "" }
        return own.indices.sorted { names[$0] < names[$1] }.map { own[$0] }
    }

    package func service(named name: String) -> Docker.Service? { places[name].map { services[$0] } }

    /// - Throws: ``CommandFailure`` for a network, secret or config that is used, external and does not exist.
    func checkExternal(_ plan: StackPlan) throws {
        for case .external(let name, let place) in plan.networks
        where !networks.contains(where: { $0.Name == name }) && PredefinedNetwork(rawValue: name) == nil {
            throw CommandFailure(
                "\(place): network \"\(name)\" is declared as external, but could not be found. You need to create a "
                    + "swarm-scoped network before the stack is deployed")
        }
        let files: [FileUse] = plan.services.flatMap { $0.secrets + $0.configs }
        let routes: [HTTPRoute] = plan.services.flatMap { $0.spec.httpRoutes }
        let used = Set(files.map { $0.name }).union(routes.flatMap { $0.secrets })
        for (kind, plans) in [(PayloadKind.secrets, plan.secrets), (.configs, plan.configs)] {
            for payload in plans where payload.source == .external && used.contains(payload.name) {
                guard !self[kind].contains(where: { $0.Spec.Name == payload.name }) else { continue }
                // Kept files treat an object from a file as external, and `stack rm` has removed it.
                let fault =
                    plan.isFromKeptFiles
                    ? "does not exist, and the stack does not keep its content: create it, or deploy from the stack's folder"
                    : "is declared as external, but could not be found. Create it before the stack is deployed"
                throw CommandFailure("\(payload.place): \(kind.singular) \"\(payload.name)\" \(fault)")
            }
        }
    }

    /// Whether a deployment makes an existing network attachable: the files ask for that, and it is the stack's own.
    static func opens(_ network: Docker.Network, _ spec: NetworkSpec, of plan: StackPlan) -> Bool {
        spec.isAttachable && !network.Attachable && !plan.unstatedAttachable.contains(spec.name)
            && network.Labels[StackLabels.namespace] == plan.name
    }

    /// Returns the first setting in which an existing network differs from the spec.
    static func difference(_ network: Docker.Network, _ spec: NetworkSpec, of plan: StackPlan) -> String? {
        if network.Labels != spec.labels { return "set of labels" }
        if network.Internal != spec.isInternal { return "value of internal" }
        if network.Attachable != spec.isAttachable, !plan.unstatedAttachable.contains(spec.name) {
            return "value of attachable"
        }
        let config = network.IPAM.Config?.first
        if let wanted = spec.subnet, config?.Subnet != wanted.description { return "subnet" }
        if let wanted = spec.range, config?.IPRange != wanted.description { return "ip_range" }
        if !spec.reserved.isEmpty, config?.AuxiliaryAddresses != spec.reserved.mapValues(\.description) {
            return "set of aux_addresses"
        }
        if network.EnableIPv6 != spec.hasIPv6 { return "value of enable_ipv6" }
        if let wanted = spec.ipv6Subnet,
            network.IPAM.Config?.contains(where: { $0.Subnet == wanted.description }) != true
        {
            return "IPv6 subnet"
        }
        // Compare only the requested options, because the daemon adds its own.
        for (name, value) in spec.driverOptions
        where name != NetworkSpec.ipv6Option && network.Options[name] != value { return "driver option" }
        return nil
    }

    // MARK: Services

    /// A service of the files, with the names of its objects resolved to IDs.
    package func wanted(_ service: ServicePlan, resolution: ImageResolution) throws -> WantedService {
        var spec = service.spec
        spec.task.networks = try service.networks.map { use in
            NetworkAttachmentSpec(
                network: try networkID(named: use.network), aliases: use.aliases, address: use.address)
        }
        spec.task.container.secrets = try service.secrets.map { use in
            try FileReference(use, id: try id(of: use.name, .secrets))
        }
        spec.task.container.configs = try service.configs.map { use in
            try FileReference(use, id: try id(of: use.name, .configs))
        }
        var wanted = WantedService(spec)
        (wanted.procedure, wanted.setsMonitor) = (service.procedure, service.setsMonitor)
        (wanted.isImageLookedUp, wanted.choosesEndpointMode) = (resolution == .always, service.choosesEndpointMode)
        wanted.addressPlaces = service.networks.compactMap(\.addressPlace).map(\.lineDescription)
        for (use, place) in zip(service.networks, spec.task.networks) where use.hasContainerName {
            wanted.containerNameNetworks.insert(place.network)
        }
        if let name = service.lookupName { wanted.spec.labels[ServiceSpec.containerNameLabel] = name }
        return keepingIdle(wanted, service.defaults)
    }

    /// Leaves a running service the defaults that are due: none unless it changes, and those of its tasks only if they are
    /// replaced anyway.
    func withDueDefaults(_ files: WantedService, _ defaults: FilledDefaults?) -> WantedService {
        guard let defaults, var running = service(named: files.spec.name).map(present) else { return files }
        var wanted: WantedService = files
        wanted.spec = defaults.settled(
            files.spec, for: running.spec, appliesUserNamespace: files.procedure.appliesUserNamespace)
        var plain: WantedService = wanted
        plain.spec = defaults.withheld(from: wanted.spec, for: running.spec)
        if plain.spec == wanted.spec { return wanted }
        // Another attempt at a paused update is no change of the files.
        running.isPaused = false
        let (spec, isChange) = comparison.compare(plain, with: running, restarts: false)
        guard isChange else { return plain }
        // A first port replaces no task by itself, but must not open a way out of internal networks.
        let closes: Bool = plain.spec.task.container.egress != wanted.spec.task.container.egress
        guard !closes, !spec.mode.isJob, let next = read(Docker.ServiceSpec(spec)), next.ports == running.spec.ports,
            next.endpointMode == running.spec.endpointMode
        else { return wanted }
        // Running tasks take new aliases, and stay on a node that a new placement allows.
        var task: TaskSpec = running.spec.task.withAliases(of: next.task)
        task.placement = next.task.placement
        if task.makesSameTask(as: next.task) { wanted.spec.task = plain.spec.task }
        return wanted
    }

    package func present(_ service: Docker.Service) -> PresentService {
        let spec = read(service.Spec)
        var present = PresentService(spec ?? ServiceSpec(salvaging: service.Spec))
        (present.isWhole, present.ports) = (spec != nil, service.claimedPorts)
        (present.isPaused, present.isExhausted) = (service.isPaused, service.isExhausted)
        return present
    }

    var comparison: SpecComparison {
        var comparison = SpecComparison { read(Docker.ServiceSpec($0)) }
        comparison.idleProfiles = idleProfiles
        return comparison
    }

    /// The action that a deployment takes for a service.
    enum Step {
        case create(ServiceSpec)
        case update(Docker.Service, ServiceSpec)
        case keep(Docker.Service, ServiceSpec)

        var spec: ServiceSpec {
            switch self {
            case .create(let spec), .update(_, let spec), .keep(_, let spec): spec
            }
        }
    }

    /// Compares one service with the present one.
    func step(for service: ServicePlan, _ policy: DeploymentPolicy) throws -> Step {
        let wanted = try wanted(service, resolution: policy.resolution(for: service))
        guard let existing = self.service(named: service.spec.name) else { return .create(wanted.spec) }
        let (spec, isChange) = comparison.compare(wanted, with: present(existing), restarts: false)
        return isChange ? .update(existing, spec) : .keep(existing, spec)
    }

    /// Specs are compared after a conversion from Docker's types, so that they get the same defaults.
    private func read(_ spec: Docker.ServiceSpec) -> ServiceSpec? { try? ServiceSpec(spec, resolving: references) }

    package var references: References {
        let (secrets, configs) = (secrets, configs)
        return References(
            network: { text throws(Failure) in try Self.identifier(text) },
            secret: { text throws(Failure) in
                let name = secrets.first { $0.ID == text }?.Spec.Name ?? ""
                return Secret(id: try Self.identifier(text), name: name, data: [])
            },
            config: { text throws(Failure) in
                let name = configs.first { $0.ID == text }?.Spec.Name ?? ""
                return Config(id: try Self.identifier(text), name: name, data: [])
            })
    }

    private static func identifier<Tag>(_ text: String) throws(Failure) -> Identifier<Tag> {
        guard let id = Identifier<Tag>(text) else {
            throw Failure(.invalidArgument, "the daemon answered \"\(text)\", which is not an id")
        }
        return id
    }

    private func networkID(named name: String) throws -> NetworkID {
        guard let network = networks.first(where: { $0.Name == name }) else {
            if let id = expected["networks/\(name)"] { return try Self.identifier(id) }
            if let predefined = PredefinedNetwork(rawValue: name) { return predefined.id }
            throw CommandFailure("network \(name) was removed during the deployment: deploy again")
        }
        return try Self.identifier(network.Id)
    }

    private func id(of name: String, _ kind: PayloadKind) throws -> String {
        guard let payload = self[kind].first(where: { $0.Spec.Name == name }) else {
            if let id = expected["\(kind.rawValue)/\(name)"] { return id }
            throw CommandFailure("\(kind.singular) \(name) was removed during the deployment: deploy again")
        }
        return payload.ID
    }

    // MARK: Pruning

    /// The stack's services that the plan does not ask for.
    func surplusServices(for plan: StackPlan) -> [Docker.Service] {
        let wanted = Set(plan.services.map(\.spec.name))
        return services(of: plan.name).filter { !wanted.contains($0.Spec.Name ?? "") && !$0.isPreDeploy }
    }

    func removals(for plan: StackPlan, _ policy: DeploymentPolicy) -> [Docker.Service] {
        policy.prunes ? surplusServices(for: plan) : []
    }

    /// Returns the stack's objects that are not used by the plan, by a service, or by a spec that a rollback could
    /// restore.
    ///
    /// - Parameter remembered: the specs of the stack's revisions.
    package func unused(_ plan: StackPlan, remembered: [Docker.ServiceSpec]) -> [Unused] {
        let used = Set(
            (services.map(\.Spec) + services.compactMap(\.PreviousSpec) + remembered).flatMap(self.used(by:)))
        return unplanned(plan).filter { !used.contains($0.id) }
    }

    /// The stack's objects that its files lack.
    func unplanned(_ plan: StackPlan) -> [Unused] {
        var planned = Set(plan.networks.map { "networks/" + $0.name })
        planned.formUnion(plan.secrets.map { "secrets/" + $0.name })
        planned.formUnion(plan.configs.map { "configs/" + $0.name })
        return all(of: plan.name).filter { !planned.contains("\($0.kind)/\($0.name)") }
    }

    /// The IDs of the networks, secrets and configs that a spec needs, also for its routes.
    package func used(by spec: Docker.ServiceSpec) -> Set<String> {
        let task = spec.TaskTemplate
        var used = Set((task?.Networks ?? []).compactMap(\.Target))
        used.formUnion((task?.ContainerSpec?.Secrets ?? []).compactMap(\.SecretID))
        used.formUnion((task?.ContainerSpec?.Configs ?? []).compactMap(\.ConfigID))
        let named = ServiceSpec(routesOf: spec).httpRoutes.flatMap(\.secrets)
        if !named.isEmpty { used.formUnion(secrets.filter { named.contains($0.Spec.Name ?? "") }.map(\.ID)) }
        return used
    }

    /// The networks, secrets and configs that bear the stack's label.
    package func all(of stack: String) -> [Unused] {
        let found =
            networks.filter { $0.Labels[StackLabels.namespace] == stack }
            .map { Unused(kind: "networks", id: $0.Id, name: $0.Name) }
        return [PayloadKind.secrets, .configs].reduce(into: found) { found, kind in
            found += self[kind].filter { $0.Spec.Labels?[StackLabels.namespace] == stack }
                .map { Unused(kind: kind.rawValue, id: $0.ID, name: $0.Spec.Name ?? $0.ID) }
        }
    }
}

extension FileReference {
    fileprivate init<Tag>(_ use: FileUse, id text: String) throws where ID == Identifier<Tag> {
        guard let id = Identifier<Tag>(text) else {
            throw CommandFailure("the daemon answered \"\(text)\", which is not an id")
        }
        self.init(id: id, name: use.name, target: use.target, uid: use.uid, gid: use.gid, mode: use.mode)
    }
}

extension [Docker.ServiceSpec] {
    var byName: [String?: Docker.ServiceSpec] { Dictionary(map { ($0.Name, $0) }) { first, _ in first } }
}

extension Docker.Service {
    /// Whether its last update or rollback is paused until the user acts.
    package var isPaused: Bool { ["paused", "rollback_paused"].contains(UpdateStatus?.State ?? "") }
    /// Whether a replica has used up its restarts. Any update gives it new ones.
    var isExhausted: Bool { ExhaustedTasks?.isEmpty == false }
}

public import Primitives

/// What a deployment does to the services of its stack. Its networks, secrets, configs and images already exist.
///
/// It is stored in parts, as revisions with the subject ``Revision/Subject/deployment(_:)``. No route shows it.
public struct DeploymentPlan: Hashable, Sendable {
    /// The removals that come first, then the services of the files, ordered by name.
    public var services: [PlannedService] = []
    /// `--detach`: services follow their dependencies at once, whatever the conditions.
    public var skipsConditions = false
    /// The volumes and binds that get a new writer. Their former writers must stop first.
    public var gainedVolumes: [String] = []
    /// The services that are not in the files, and keep writing to such a volume.
    public var sharers: [ServiceID] = []
    /// Whether a new service fails as soon as its program keeps exiting. Otherwise it has until the timeout.
    public var countsAllFailures = false
    /// `--prune`: the networks, secrets and configs of earlier deployments that the files lack. Unused ones go last.
    public var surplusObjects: [ObjectKey] = []
    /// The networks, secrets and configs that the client has created for this plan. A rollback removes them.
    public var createdObjects: [ObjectKey] = []
    /// `--new-volumes`: a renamed volume starts empty, instead of waiting for a choice.
    public var startsEmpty = false
    /// The client's address and the manager that took the plan, for the audit log.
    public var origin = ""
    public var manager = ""

    public init(services: [PlannedService] = []) { self.services = services }

    /// The specs of its services and hooks.
    public var specs: [ServiceSpec] { services.flatMap { [$0.spec, $0.hook?.job].compactMap(\.self) } }
}

extension DeploymentPlan {
    /// The positions of the services in the order of an execution without waits.
    public var order: [Int] {
        var ordered = services.indices.filter { services[$0].action == .remove }
        var open = services.indices.filter { services[$0].action != .remove }
        var names = Set(open.map { services[$0].name })
        while case let count = open.count, count > 0 {
            open.removeAll { index in
                if services[index].dependencies.contains(where: { names.contains($0.service) }) { return false }
                ordered.append(index)
                names.remove(services[index].name)
                return true
            }
            // A cycle, which fails the execution.
            if open.count == count { break }
        }
        return ordered + open
    }
}

/// One service of a ``DeploymentPlan``.
public struct PlannedService: Hashable, Sendable {
    public enum Action: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case keep, create, update
        /// An update that replaces the tasks even if nothing else changes.
        case restart
        /// An unchanged spec with a registry account, which only the managers can compare.
        case resend
        /// An unchanged service whose replicas get new restarts.
        case revive
        case remove

        /// Whether the service waits for its dependencies, runs its hook, and restarts its dependents.
        public var isChange: Bool { [.create, .update, .restart].contains(self) }
    }

    public struct Dependency: Hashable, Sendable {
        /// The other service's full name.
        public var service: String
        public var condition: ServiceProcedure.Dependency.Condition
        public var isOptional = false
        /// Its file and line, for messages.
        public var place = ""

        public init(_ service: String, _ condition: ServiceProcedure.Dependency.Condition = .started) {
            (self.service, self.condition) = (service, condition)
        }
    }

    public struct Hook: Hashable, Sendable {
        public var job: ServiceSpec
        /// The command as users see it.
        public var title = ""
        /// Nil for the deployment's timeout; zero for no limit.
        public var timeout: Duration?

        public init(job: ServiceSpec) { self.job = job }
    }

    public var name: String
    public var action: Action
    /// Nil for a service that the files do not change. A retry keeps it for those that are already as planned.
    public var spec: ServiceSpec?
    /// The service as the planner saw it; nil if it did not exist.
    public var former: StoredDeployment.ServiceChange?
    public var dependencies: [Dependency] = []
    public var hook: Hook?
    /// What the stack's revision keeps of the hook and the conditions.
    public var procedure: ServiceProcedure?

    /// The names of the services that give it ports or hosts, and of those that give it volumes.
    public var portGivers: [String] = []
    public var volumeGivers: [String] = []
    /// The data that its slots wait for, such as a former cluster's backups.
    public var bindings: [VolumeBinding] = []
    /// Whether autoscaling owns the number of replicas.
    public var keepsReplicas = false
    /// The files and lines of its static addresses, if it may do without them.
    public var addressPlaces: [String] = []

    /// The end of its line of output, such as `replicas 1 → 2`, and the lines that follow it.
    public var details = ""
    public var notes: [String] = []

    /// Whether its first version is watched even after its health check has passed, and repeated crashes end the wait.
    public var isMonitored = false
    /// Whether its new command fails the deployment if it listens nowhere.
    public var mustListen = false
    /// Whether it was failing before the deployment.
    public var wasFailing = false

    public init(_ name: String, _ action: Action, spec: ServiceSpec? = nil) {
        (self.name, self.action, self.spec) = (name, action, spec)
    }
}

extension ServiceSpec {
    /// The label with the image as the files name it. Docker's client sets it too.
    public static let imageLabel = "com.docker.stack.image"
    /// The label with the keys of `depends_on`, separated by commas.
    public static let dependenciesLabel = OwnLabel.dependencies.name
    /// The label with the digest of the inputs of a commit's build.
    public static let buildLabel = OwnLabel.build.name
    /// The label, also of containers, with the settings that hold values of encrypted files.
    public static let encryptedLabel = OwnLabel.encrypted.name
    /// The label with the file's `container_name`, which may be an alias too.
    public static let containerNameLabel = OwnLabel.containerName.name

    public var withoutStaticAddresses: ServiceSpec {
        var spec = self
        for index in spec.task.networks.indices { spec.task.networks[index].address = nil }
        return spec
    }

    /// The names in `depends_on` as written; resolve them with ``namesakes(of:)``.
    public var dependencyKeys: [Substring] { labels[ServiceSpec.dependenciesLabel]?.split(separator: ",") ?? [] }
}

extension DeploymentPlan: StructMessage {
    public static let blank = DeploymentPlan()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "services", &services)
        try coder.field(2, "skips_conditions", &skipsConditions)
        try coder.list(3, "gained_volumes", &gainedVolumes)
        try coder.list(4, "sharers", &sharers)
        try coder.field(5, "counts_all_failures", &countsAllFailures)
        try coder.field(6, "origin", &origin)
        try coder.field(7, "manager", &manager)
        try coder.list(8, "surplus_objects", &surplusObjects)
        try coder.list(9, "created_objects", &createdObjects)
        try coder.field(10, "starts_empty", &startsEmpty)
    }
}

extension PlannedService: StructMessage {
    public static let blank = PlannedService("", .keep)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "action", &action)
        try coder.field(3, "spec", &spec)
        try coder.field(4, "former", &former)
        try coder.list(5, "dependencies", &dependencies)
        try coder.field(6, "hook", &hook)
        try coder.field(7, "procedure", &procedure)
        try coder.list(8, "port_givers", &portGivers)
        try coder.list(9, "volume_givers", &volumeGivers)
        try coder.list(10, "bindings", &bindings)
        try coder.field(11, "keeps_replicas", &keepsReplicas)
        try coder.list(12, "address_places", &addressPlaces)
        try coder.field(13, "details", &details)
        try coder.list(14, "notes", &notes)
        try coder.field(15, "is_monitored", &isMonitored)
        try coder.field(16, "must_listen", &mustListen)
        try coder.field(17, "was_failing", &wasFailing)
    }
}

extension PlannedService.Dependency: StructMessage {
    public static let blank = PlannedService.Dependency("")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service", &service)
        try coder.field(2, "condition", &condition)
        try coder.field(3, "is_optional", &isOptional)
        try coder.field(4, "place", &place)
    }
}

extension PlannedService.Hook: StructMessage {
    public static let blank = PlannedService.Hook(job: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "job", &job)
        try coder.field(2, "title", &title)
        try coder.field(3, "timeout", &timeout)
    }
}

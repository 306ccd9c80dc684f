public import ClusterModel
public import ClusterState
import Deploying
import LoopCore
import Placing
public import Primitives

/// Makes the job for a command in a new container of a service. See ``CommandLease``.
public struct CommandJob: Sendable {
    private static let suffixCharacters = 6

    public enum Origin: Hashable, Sendable {
        case storedService
        /// The spec is from a client's files, and its service need not be deployed.
        case files(keepsPorts: Bool, keepsAliases: Bool)
    }

    public var origin = Origin.storedService
    /// Empty for the image's command, which only a spec from files may ask for.
    public var command: [String]
    /// Nil keeps the service's; `[""]` removes it.
    public var entrypoint: [String]?
    /// Literal `KEY=VALUE` pairs.
    public var environment: [String] = []
    public var user: String?
    public var workingDirectory: String?
    public var hasTerminal = false
    public var hasInput = false
    /// As pid 1, most programs would ignore ctrl-c.
    public var usesInit = true
    /// Runs the service's `x-pre-deploy` in place of ``command``.
    public var isPreDeploy = false

    public init(_ command: [String]) { self.command = command }

    /// - Returns: the job, and warnings for its client.
    public func job(_ id: ServiceID, for service: Service, in tables: ClusterTables, now: Timestamp) throws(Failure)
        -> (job: Service, warnings: [String])
    {
        if let stack = service.spec.stack, tables.isStopped(stack: stack) {
            throw Failure(.failedPrecondition, "stack \(stack) is stopped: first run \(Remedy.startStack(stack))")
        }
        guard let hook = isPreDeploy ? tables.preDeployHook(of: service.spec) : ServiceProcedure.Hook() else {
            throw Failure(.failedPrecondition, "\(service.spec.name) was deployed without x-pre-deploy")
        }
        guard isPreDeploy || !command.isEmpty || origin != .storedService else {
            throw Failure(.invalidArgument, "the command is missing")
        }
        guard !service.spec.isHook else {
            throw Failure(.invalidArgument, "\(service.spec.name) is a temporary job: name its service")
        }
        let replica = tables.firstReplica(of: service, now: now)
        var spec = self.spec(id, for: service, like: replica, from: hook)
        if let node = try tables.nodeWithData(of: replica, service, isStored: origin == .storedService) {
            spec.task.placement.constraints.append(Constraint(key: .nodeID, .equal(node.description)))
        }
        if case .files(let keepsPorts, let keepsAliases) = origin {
            spec.createdBindTargets = service.spec.createdBindTargets
            if keepsPorts { spec.ports = service.spec.ports }
            if keepsAliases { spec.task.networks = service.spec.withoutStaticAddresses.task.networks }
            try ServiceValidation.validate(spec, in: tables)
        } else {
            try ServiceValidation.validateAlone(spec)
        }
        spec.labels.merge(service.spec.labels.filter { $0.key.hasPrefix(Disconnect.labelPrefix) }) { $1 }
        var job = ServiceUpdates.created(id, spec, now: tables.startOfRun(of: spec, at: now))
        job.job?.lease = CommandLease(service: service.id)
        let warnings = tables.keepOneWriter(of: service, beside: &job)
        return (job, warnings)
    }

    private func spec(
        _ id: ServiceID, for service: Service, like replica: ClusterTask, from base: ServiceProcedure.Hook
    ) -> ServiceSpec {
        var source = service.spec
        source.task = replica.specWithOwnNames
        var hook = base
        if !isPreDeploy { (hook.command, hook.entrypoint) = (command, entrypoint ?? []) }
        hook.environment += environment.map(ContainerSpec.literal(variable:))
        var spec = hook.job(for: source, hasTasks: false)
        let suffix = "_run-" + String(id.description.suffix(Self.suffixCharacters))
        spec.name = String(source.name.prefix(ModelLimits.serviceNameCharacters - suffix.count)) + suffix
        spec.labels[CommandLease.label] = source.name
        spec.labels[ServiceSpec.createdBindsLabel] = nil
        // The service's nodes already have its image.
        spec.labels[Affinity.preferWith.label] = source.name
        // A console or a dump must reach neither the node's disk nor a collector.
        spec.task.logDriver = LogDriver(name: "none")
        var container = spec.task.container
        // Proxies such as Traefik send traffic by the labels of containers.
        container.labels = container.labels.filter {
            $0.key.hasPrefix(OwnLabel.prefix) || $0.key == ClusterTask.stackLabel
        }
        container.labels[FirstAnswer.label] = nil
        container.labels[CommandLease.label] = source.name
        (container.terminal, container.openStdin, container.initProcess) = (hasTerminal, hasInput, usesInit)
        container.user = user ?? container.user
        container.workingDirectory = workingDirectory ?? container.workingDirectory
        // The service's signal, such as SIGWINCH for Apache, was meant for its own program.
        (container.stopSignal, container.stopGracePeriod) = ("SIGTERM", OrchestrationLimits.commandGracePeriod)
        spec.task.container = container
        return spec
    }
}

extension ClusterTables {
    /// The `x-pre-deploy` in the last revision of the service's stack.
    package func preDeployHook(of spec: ServiceSpec) -> ServiceProcedure.Hook? {
        spec.stack.flatMap { revisions(of: .stack($0)).last }?.procedures.first { $0.service == spec.name }?.hook
    }

    /// The jobs of the commands that run for a service.
    public func commands(of service: ServiceID) -> [Service] {
        services.sorted.filter { $0.job?.lease?.service == service && $0.id != service }
    }

    /// The next task of the service's first slot, preferably of one that runs. It is never stored.
    fileprivate func firstReplica(of service: Service, now: Timestamp) -> ClusterTask {
        let active = activeTasks(of: service.id)
        let slot = active.filter { $0.status.state == .running }.map(\.slotKey).min() ?? active.map(\.slotKey).min()
        var random = SeededRandom(seed: 0)
        return TaskFactory.task(of: service, slot: slot ?? .number(1), now: now, random: &random)
    }

    /// The node of the replica's volumes and writable binds; nil if it has none yet.
    ///
    /// - Throws: ``Failure`` if the command would run on an empty or outdated volume of the same name.
    fileprivate func nodeWithData(of replica: ClusterTask, _ service: Service, isStored: Bool) throws(Failure)
        -> NodeID?
    {
        guard
            replica.spec.container.mounts.contains(where: { $0.folderName != nil || !$0.readOnly && $0.dataPath != nil }
            )
        else {
            return nil
        }
        func refusal(_ reason: String) -> Failure {
            Failure(.failedPrecondition, "cannot run a command for \(service.spec.name): \(reason)")
        }
        let users = VolumeUsers(self)
        let data = placement(of: replica, users)
        if let wait = data.wait { throw refusal(wait.text) }
        let slot = VolumeTransfer.Slot(of: replica)
        if data.claims[.arriving] != nil || transfers.contains(where: { $0.phase.isMoving && $0.slots.contains(slot) })
        {
            throw refusal("its volumes are moving; try again when \(Remedy.listClusterVolumes) shows the end")
        }
        if data.claims[.chosen] != nil { throw refusal("it has to start once on the data that was chosen for it") }
        let folder = storedVolumes { $0.folder?.use == .started && $0.service == service.spec.name }
            .first { $0.binding.slot == replica.slot || $0.binding.slot == 0 }
        // Files may mount the volumes of other services, or of earlier commands, which only their names identify.
        var single = service
        single.spec.mode = .replicated(1)
        let places: [NodeID?] = [
            data.home, replica.nodeID, lastContainer(in: TaskSlot(of: replica))?.nodeID,
            replica.slot > 0 ? placeOfVolumes(of: replica, among: users) : nil, folder?.binding.node,
            isStored ? nil : homeByName(of: replica, single, users),
        ]
        guard let node = places.compactMap({ $0 }).compactMap({ nodes[$0] }).first else { return nil }
        guard node.isAvailable else {
            throw refusal("its data is on node \(node.hostname), which takes no tasks now: see \(Remedy.listNodes)")
        }
        return node.id
    }

    /// Lets the job write to a database's files, or to a volume with a standby copy, only while the service has no
    /// replicas. The service's tasks and further commands then wait for the job's end.
    ///
    /// - Returns: a warning for each mount that becomes read-only.
    fileprivate func keepOneWriter(of service: Service, beside job: inout Service) -> [String] {
        let (spec, container) = (service.spec, service.spec.task.container)
        if spec.sharesVolumes { return [] }
        let isUndeployed = service.id == job.id
        var warnings: [String] = []
        for (index, mount) in container.mounts.enumerated() where !mount.readOnly {
            let source = mount.nameOrPath
            let isDatabase =
                container.servesDatabase(at: mount.target)
                || isUndeployed && job.spec.task.container.servesDatabase(at: mount.target)
            guard !source.isEmpty, isDatabase || spec.standbyInterval != nil && mount.folderName != nil else {
                continue
            }
            // Agents compare the sources of rivals as they are written.
            let canWait = !source.contains("{{")
            // A service that is only in a client's files may mount the data of a deployed server.
            let servers = services.sorted.filter { other in
                let theirs = other.spec.task.container
                return isUndeployed && !other.spec.mode.isJob
                    && theirs.mounts.contains { $0.nameOrPath == source && theirs.servesDatabase(at: $0.target) }
            }
            let writer = servers.first { $0.spec.mode != .replicated(0) }?.spec ?? spec
            if writer.mode == .replicated(0), canWait {
                let others = services.sorted.filter { $0.isCommand && $0.spec.labels[CommandLease.label] == spec.name }
                let rivals = Set((others + servers + [service]).map(\.id)).union(service.rivals).union(job.rivals)
                job.rivals = rivals.subtracting([job.id]).sorted()
                continue
            }
            job.spec.task.container.mounts[index].readOnly = true
            let stop =
                canWait && writer.mode.kind == .replicated ? ", or first \(Remedy.scale(writer.name, 0))" : ""
            warnings.append(
                "\(mount.target) is read-only, because it takes only one writer: to write there, use \(Remedy.exec)\(stop)"
            )
        }
        return warnings
    }
}

extension Mount {
    /// The volume's name or the bind's path; empty for other mounts.
    fileprivate var nameOrPath: String { if case .volume(let name, _, _) = source { name } else { boundPath ?? "" } }
}

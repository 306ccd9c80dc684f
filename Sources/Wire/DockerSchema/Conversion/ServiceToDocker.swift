public import ClusterModel
public import Primitives

extension Docker.Service {
    /// - Parameters:
    ///   - update: a job's outcome, reported in place of the update status.
    ///   - network: looks up the networks of the service's virtual IPs.
    public init(
        _ service: ClusterModel.Service, status: Docker.ServiceStatus? = nil, update: Docker.UpdateStatus? = nil,
        network: (NetworkID) -> ClusterModel.Network? = { _ in nil }
    ) {
        ID = service.id.description
        Version = Docker.ObjectVersion(Index: service.meta.specVersion)
        CreatedAt = service.meta.createdAt.rfc3339
        UpdatedAt = service.meta.updatedAt.rfc3339
        Spec = Docker.ServiceSpec(service.spec)
        PreviousSpec = service.previousSpec.map(Docker.ServiceSpec.init)
        Endpoint = Docker.Endpoint(
            Spec: Spec.EndpointSpec, Ports: service.ports.map(Docker.PortConfig.init).nonEmpty,
            VirtualIPs: service.virtualIPs.map { virtual in
                let length = network(virtual.network)?.allocation?.subnet.prefixLength ?? 32
                return Docker.EndpointVirtualIP(
                    NetworkID: virtual.network.description, Addr: "\(virtual.address)/\(length)")
            }.nonEmpty)
        UpdateStatus = update ?? service.update.map(Docker.UpdateStatus.init)
        RebalanceStatus = service.rebalance.map(Docker.UpdateStatus.init)
        AutoscaleStatus = service.spec.autoscaling.map { Docker.AutoscaleStatus($0, service.autoscale) }
        AsleepSince = service.asleepSince?.rfc3339
        ServiceStatus = status
        JobStatus = service.job.map { job in
            Docker.JobStatus(
                JobIteration: Docker.ObjectVersion(Index: service.taskVersion), LastExecution: job.startedAt?.rfc3339)
        }
    }
}

extension Docker.UpdateStatus {
    /// For a job's outcome, which is reported in this field because Docker clients wait on it.
    public init(_ state: UpdateState, _ message: String) {
        self.init(State: state.dockerName, Message: message)
    }

    public init(_ update: ClusterModel.UpdateStatus) {
        State = update.state.dockerName
        StartedAt = update.startedAt.rfc3339
        CompletedAt = update.completedAt?.rfc3339
        Message = update.message
        statedCause = update.knownCause
        Canary = update.isCanary ? true : nil
    }
}

extension Docker.UpdateStatus {
    init(_ rebalance: Rebalance) {
        State = String(describing: rebalance.state)
        StartedAt = rebalance.startedAt.rfc3339
        CompletedAt = rebalance.completedAt?.rfc3339
        Message = rebalance.message
    }
}

extension Docker.AutoscaleStatus {
    init(_ rule: AutoscaleRule, _ status: ClusterModel.AutoscaleStatus?) {
        self.init(
            MinReplicas: rule.replicas.lowerBound, MaxReplicas: rule.replicas.upperBound,
            ChangedAt: status?.changedAt.rfc3339, Message: status?.message)
    }
}

extension Docker.ServiceSpec {
    /// Converts a spec with all that the user has set, except the registry credentials. ``ClusterModel/ServiceSpec``
    /// reads it back.
    public init(_ spec: ClusterModel.ServiceSpec) {
        Name = spec.name
        Labels = spec.labels
        if spec.hasSpelling { Labels?[SpecSpelling.label] = nil }
        TaskTemplate = Docker.TaskSpec(spec.task)
        switch spec.mode {
        case .replicated(let count): Mode = Docker.ServiceMode(Replicated: Docker.ReplicatedService(Replicas: count))
        case .global: Mode = Docker.ServiceMode(Global: Docker.Empty())
        case .replicatedJob(let completions, let concurrent):
            Mode = Docker.ServiceMode(
                ReplicatedJob: Docker.JobMode(MaxConcurrent: concurrent, TotalCompletions: completions))
        case .globalJob: Mode = Docker.ServiceMode(GlobalJob: Docker.Empty())
        }
        if !spec.mode.isJob {
            UpdateConfig = Docker.UpdateConfig(spec.update)
            RollbackConfig = Docker.UpdateConfig(spec.rollback)
        }
        EndpointSpec = Docker.EndpointSpec(
            Mode: spec.endpointMode.dockerName, Ports: spec.ports.map(Docker.PortConfig.init).nonEmpty)
    }
}

extension Docker.UpdateConfig {
    public init(_ config: ClusterModel.UpdateConfig) {
        Parallelism = config.parallelism
        Delay = config.delay.nonZeroNanoseconds
        FailureAction = config.failureAction.dockerName
        Monitor = config.monitor.wholeNanoseconds
        MaxFailureRatio = config.maxFailureRatio
        Order = config.order.dockerName
    }
}

extension Docker.PortConfig {
    public init(_ port: ClusterModel.PortConfig) {
        Name = port.name.nonEmpty
        portProtocol = port.protocol.dockerName
        TargetPort = port.targetPort
        PublishedPort = port.publishedPort.nonZero
        PublishMode = port.mode.dockerName
        HostIP = port.hostAddress
    }
}

extension Docker.TaskSpec {
    public init(_ spec: ClusterModel.TaskSpec) {
        ContainerSpec = Docker.ContainerSpec(spec.container)
        Resources = Docker.ResourceRequirements(
            Limits: Docker.Resources(
                NanoCPUs: spec.limits.nanoCPUs.nonZero, MemoryBytes: spec.limits.memoryBytes.nonZero,
                Pids: spec.limits.pids.nonZero),
            Reservations: Docker.Resources(
                NanoCPUs: spec.reservations.nanoCPUs.nonZero, MemoryBytes: spec.reservations.memoryBytes.nonZero,
                GenericResources: Docker.GenericResource.all(spec.reservations.generic)),
            SwapBytes: spec.limits.swapBytes, MemorySwappiness: spec.container.host.swappiness)
        RestartPolicy = Docker.RestartPolicy(spec.restart)
        Placement = Docker.Placement(spec.placement)
        Networks =
            spec.networks.map { attachment in
                Docker.NetworkAttachmentConfig(
                    Target: attachment.network.description, Aliases: attachment.aliases.nonEmpty,
                    IPv4Address: attachment.address?.description)
            }.nonEmpty
        LogDriver = spec.logDriver.map { Docker.Driver(Name: $0.name, Options: $0.options.nonEmpty) }
        ForceUpdate = spec.forceUpdate
        Runtime = "container"
    }
}

extension Docker.RestartPolicy {
    public init(_ policy: ClusterModel.RestartPolicy) {
        Condition = policy.condition.dockerName
        Delay = policy.delay.wholeNanoseconds
        MaxAttempts = policy.maxAttempts
        Window = policy.window.nonZeroNanoseconds
    }
}

extension Docker.Placement {
    public init(_ placement: ClusterModel.Placement) {
        Constraints = placement.constraints.map(\.description).nonEmpty
        Preferences =
            placement.spread.map {
                Docker.PlacementPreference(Spread: Docker.SpreadPreference(SpreadDescriptor: $0))
            }.nonEmpty
        MaxReplicas = placement.maxReplicasPerNode.nonZero
        Platforms =
            placement.platforms.map {
                Docker.Platform(Architecture: $0.architecture.nonEmpty, OS: $0.os.nonEmpty)
            }.nonEmpty
    }
}

extension Docker.ContainerSpec {
    public init(_ spec: ClusterModel.ContainerSpec) {
        Image = spec.image
        Labels = spec.labels.nonEmpty
        Command = spec.command.nonEmpty
        Args = spec.arguments.nonEmpty
        Env = spec.environment.nonEmpty
        Privileges = Docker.Privileges(spec)
        Mounts = spec.mounts.map(Docker.Mount.init).nonEmpty
        StopGracePeriod = spec.stopGracePeriod.wholeNanoseconds
        Healthcheck = spec.healthcheck.map(Docker.HealthConfig.init)
        Hosts = spec.hosts.nonEmpty
        Secrets =
            spec.secrets.map { secret in
                Docker.SecretReference(
                    File: Docker.FileTarget(secret), SecretID: secret.id.description, SecretName: secret.name)
            }.nonEmpty
        Configs =
            spec.configs.map { config in
                Docker.ConfigReference(
                    File: Docker.FileTarget(config), ConfigID: config.id.description, ConfigName: config.name)
            }.nonEmpty
        Sysctls = spec.sysctls.nonEmpty
        CapabilityAdd = spec.capabilitiesAdded.nonEmpty
        CapabilityDrop = spec.capabilitiesDropped.nonEmpty
        Ulimits = spec.ulimits.map { Docker.Ulimit(Name: $0.name, Soft: $0.soft, Hard: $0.hard) }.nonEmpty
        HostConfig = Docker.HostConfig(ofService: spec.host)
        PreStart = spec.startSteps.map(Docker.Hook.init).nonEmpty
        PostStart = spec.startHooks.map(Docker.Hook.init).nonEmpty
        PreStop = spec.stopHooks.map(Docker.Hook.init).nonEmpty
        copySettings(of: spec)
    }
}

extension Docker.FileTarget {
    fileprivate init<ID>(_ reference: FileReference<ID>) {
        self.init(
            Name: reference.target, UID: String(reference.uid), GID: String(reference.gid), Mode: reference.mode)
    }
}

extension Docker.HealthConfig {
    public init(_ check: ClusterModel.Healthcheck) {
        // Clients remove a check by sending an empty object, and expect that back.
        Test = check == ClusterModel.Healthcheck(test: []) ? nil : check.test
        Interval = check.interval.nonZeroNanoseconds
        Timeout = check.timeout.nonZeroNanoseconds
        StartPeriod = check.startPeriod.nonZeroNanoseconds
        StartInterval = check.startInterval.nonZeroNanoseconds
        Retries = check.retries.nonZero
    }
}

extension Docker.Mount {
    public init(_ mount: ClusterModel.Mount) {
        self.init(Target: mount.target, ReadOnly: mount.readOnly.ifTrue)
        switch mount.source {
        case .bind(let path, let propagation, let createsSource):
            mountType = "bind"
            Source = path
            if propagation != .rprivate || createsSource || mount.recursion != .enabled {
                var options = Docker.BindOptions(
                    Propagation: propagation.dockerName, CreateMountpoint: createsSource.ifTrue)
                options.set(mount.recursion)
                BindOptions = options
            }
        case .volume(let name, let copiesImageContent, let definition):
            mountType = "volume"
            Source = name.nonEmpty
            let options = Docker.VolumeOptions(
                NoCopy: copiesImageContent ? nil : true, Labels: definition.labels.nonEmpty,
                DriverConfig: Docker.Driver(definition), Subpath: mount.subpath.nonEmpty)
            if options != Docker.VolumeOptions() { VolumeOptions = options }
        case .tmpfs(let size, let mode):
            mountType = "tmpfs"
            if size != 0 || mode != MountDefaults.tmpfsMode {
                TmpfsOptions = Docker.TmpfsOptions(SizeBytes: size.nonZero, Mode: mode)
            }
        case .image(let reference):
            mountType = "image"
            Source = reference
            ImageOptions = mount.subpath.nonEmpty.map { Docker.ImageOptions(Subpath: $0) }
        }
    }
}

extension Docker.BindOptions {
    public mutating func set(_ recursion: BindRecursion) {
        NonRecursive = (recursion == .disabled).ifTrue
        ReadOnlyNonRecursive = (recursion == .writable).ifTrue
        ReadOnlyForceRecursive = (recursion == .readonly).ifTrue
    }
}

extension Docker.Service {
    /// Says why no task of a stopped stack's service starts.
    public static func note(onStopped stack: String) -> String {
        "stack \(stack) is stopped, so no task runs until \(Remedy.startStack(stack))"
    }

    /// Docker's client would wait for tasks without end, unless the update is complete.
    public mutating func showStop(toDocker isForDocker: Bool) {
        Stopped = true
        guard isForDocker else { return }
        UpdateStatus = Docker.UpdateStatus(
            State: "completed", StartedAt: UpdatedAt, CompletedAt: UpdatedAt, Message: "its stack is stopped")
    }
}

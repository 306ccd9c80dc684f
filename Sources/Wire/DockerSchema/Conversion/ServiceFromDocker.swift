public import ClusterModel
public import Primitives
import SettingParsers

extension ClusterModel.ServiceSpec {
    /// Reads a request's spec. Omitted fields get Docker's defaults.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    public init(_ docker: Docker.ServiceSpec, resolving references: References) throws(Failure) {
        guard let template = docker.TaskTemplate else {
            throw Failure(.invalidArgument, "TaskTemplate is missing")
        }
        var task = try TaskSpec(template, resolving: references)
        if task.networks.isEmpty {
            task.networks = try TaskSpec.networks(docker.Networks, field: "Networks", resolving: references)
        }
        task.container.readiness = try Readiness(labels: docker.Labels ?? [:])
        // Refuses invalid routes, which `deriveHTTPPorts` would skip.
        _ = try HTTPRoute.all(in: docker.Labels ?? [:])
        let endpoint = docker.EndpointSpec
        var ports: [PortConfig] = []
        for (index, port) in (endpoint?.Ports ?? []).enumerated() {
            ports.append(try PortConfig(port, field: "EndpointSpec.Ports[\(index)]"))
        }
        let isStable = endpoint?.Mode == StableNames.mode
        self.init(
            name: docker.Name ?? "", labels: docker.Labels ?? [:], task: task, mode: try ServiceMode(docker.Mode),
            update: try UpdateConfig(docker.UpdateConfig, field: "UpdateConfig"),
            rollback: try UpdateConfig(docker.RollbackConfig, field: "RollbackConfig"),
            endpointMode: try EndpointMode(
                dockerName: isStable ? EndpointMode.dnsrr.dockerName : endpoint?.Mode, default: .vip,
                field: "EndpointSpec.Mode"),
            ports: ports)
        deriveHTTPPorts()
        if isStable { hasStableNames = true }
        if mode.isJob, docker.UpdateConfig != nil {
            throw Failure(.invalidArgument, "UpdateConfig: Jobs may not have an update config")
        }
        adaptToJob()
    }
}

extension ClusterModel.ServiceMode {
    init(_ docker: Docker.ServiceMode?) throws(Failure) {
        guard let docker else {
            self = .replicated(1)
            return
        }
        guard docker.chosen.count < 2 else {
            throw Failure(
                .invalidArgument, "Mode: \(docker.chosen.joined(separator: " and ")) are set; give one of them")
        }
        if let job = docker.ReplicatedJob {
            let concurrent = job.MaxConcurrent ?? 1
            self = .replicatedJob(completions: job.TotalCompletions ?? concurrent, concurrent: concurrent)
        } else if docker.GlobalJob != nil {
            self = .globalJob
        } else {
            self = docker.Global != nil ? .global : .replicated(docker.Replicated?.Replicas ?? 1)
        }
    }
}

extension ClusterModel.UpdateConfig {
    init(_ docker: Docker.UpdateConfig?, field: String) throws(Failure) {
        guard let docker else {
            self.init()
            return
        }
        let ratio = docker.MaxFailureRatio ?? 0
        guard (0...1).contains(ratio) else {
            throw Failure(.invalidArgument, "\(field).MaxFailureRatio: \(ratio) is not between 0 and 1")
        }
        let monitor = try FieldCheck.duration(docker.Monitor, default: .zero, "\(field).Monitor")
        self.init(
            parallelism: docker.Parallelism ?? 0,
            delay: try FieldCheck.duration(docker.Delay, default: .zero, "\(field).Delay"),
            failureAction: try UpdateFailureAction(
                dockerName: docker.FailureAction, default: .pause, field: "\(field).FailureAction"),
            monitor: monitor == .zero ? ClusterModel.UpdateConfig().monitor : monitor, maxFailureRatio: ratio,
            order: try UpdateOrder(dockerName: docker.Order, default: .stopFirst, field: "\(field).Order"))
    }
}

extension ClusterModel.PortConfig {
    init(_ docker: Docker.PortConfig, field: String) throws(Failure) {
        guard let target = docker.TargetPort, target > 0 else {
            throw Failure(.invalidArgument, "\(field).TargetPort is missing")
        }
        self.init(
            name: docker.Name ?? "",
            protocol: try PortProtocol(dockerName: docker.portProtocol, default: .tcp, field: "\(field).Protocol"),
            targetPort: target, publishedPort: docker.PublishedPort ?? 0,
            mode: try PublishMode(dockerName: docker.PublishMode, default: .ingress, field: "\(field).PublishMode"),
            hostAddress: docker.HostIP?.nonEmpty)
    }
}

extension ClusterModel.TaskSpec {
    init(_ docker: Docker.TaskSpec, resolving references: References) throws(Failure) {
        let field = "TaskTemplate"
        if let runtime = docker.Runtime?.nonEmpty, runtime != "container" {
            throw Failure(.unimplemented, "\(field).Runtime: \"\(runtime)\" is not supported; use container")
        }
        guard let container = docker.ContainerSpec else {
            throw Failure(.invalidArgument, "\(field).ContainerSpec is missing")
        }
        self.init(
            container: try ContainerSpec(container, field: "\(field).ContainerSpec", resolving: references),
            limits: try ResourceLimits(docker.Resources, field: "\(field).Resources"),
            reservations: try Resources(docker.Resources?.Reservations, field: "\(field).Resources.Reservations"),
            restart: try RestartPolicy(docker.RestartPolicy, field: "\(field).RestartPolicy"),
            placement: try Placement(docker.Placement, field: "\(field).Placement"),
            networks: try Self.networks(docker.Networks, field: "\(field).Networks", resolving: references),
            logDriver: docker.LogDriver.flatMap(LogDriver.init),
            forceUpdate: docker.ForceUpdate ?? 0)
        do throws(Failure) {
            self.container.host.swappiness = try Docker.swappiness(docker.Resources?.MemorySwappiness)
            try checkProcessorTime()
        } catch { throw Failure(error.code, "\(field).Resources: \(error.message)") }
    }

    /// Rejects NanoCPUs together with a CPU period or quota, because both set the CPU limit.
    func checkProcessorTime() throws(Failure) {
        guard limits.nanoCPUs > 0, container.host.cpuPeriod != 0 || container.host.cpuQuota != 0 else { return }
        throw Failure(
            .invalidArgument, "Conflicting options: Nano CPUs and CPU Period or Quota cannot both be set")
    }

    static func networks(
        _ docker: [Docker.NetworkAttachmentConfig]?, field: String, resolving references: References
    ) throws(Failure) -> [NetworkAttachmentSpec] {
        var networks: [NetworkAttachmentSpec] = []
        for (index, network) in (docker ?? []).enumerated() {
            guard let target = network.Target?.nonEmpty else {
                throw Failure(.invalidArgument, "\(field)[\(index)].Target is missing")
            }
            let address = try network.IPv4Address?.nonEmpty.map { text throws(Failure) in
                guard let address = IPv4Address(text) else {
                    throw Failure(
                        .invalidArgument, "\(field)[\(index)].IPv4Address: \"\(text)\" is not an IPv4 address")
                }
                return address
            }
            networks.append(
                NetworkAttachmentSpec(
                    network: try references.network(target), aliases: network.Aliases ?? [], address: address))
        }
        return networks
    }
}

extension ClusterModel.LogDriver {
    /// Options without a driver name apply to the default driver.
    public init?(_ docker: Docker.Driver) {
        let options = docker.Options ?? [:]
        guard let name = docker.Name?.nonEmpty ?? (options.isEmpty ? nil : LogDriver.standard) else { return nil }
        self.init(name: name, options: options)
    }
}

extension ClusterModel.ResourceLimits {
    init(_ docker: Docker.ResourceRequirements?, field: String) throws(Failure) {
        let limits = docker?.Limits
        self.init(
            nanoCPUs: try FieldCheck.notNegative(limits?.NanoCPUs, "\(field).Limits.NanoCPUs"),
            memoryBytes: try FieldCheck.notNegative(limits?.MemoryBytes, "\(field).Limits.MemoryBytes"),
            // Docker uses both -1 and 0 for "no limit".
            pids: max(0, limits?.Pids ?? 0), swapBytes: docker?.SwapBytes)
        guard let swapBytes else { return }
        guard memoryBytes > 0 else {
            throw Failure(.invalidArgument, "\(field).SwapBytes needs a memory limit too")
        }
        guard swapBytes >= -1 else {
            throw Failure(
                .invalidArgument, "\(field).SwapBytes is \(swapBytes): use -1 for unlimited swap, or 0 for none")
        }
    }
}

extension ClusterModel.Resources {
    init(_ docker: Docker.Resources?, field: String) throws(Failure) {
        self.init(
            nanoCPUs: try FieldCheck.notNegative(docker?.NanoCPUs, "\(field).NanoCPUs"),
            memoryBytes: try FieldCheck.notNegative(docker?.MemoryBytes, "\(field).MemoryBytes"),
            generic: try Docker.GenericResource.read(docker?.GenericResources, field: "\(field).GenericResources"))
    }
}

extension ClusterModel.RestartPolicy {
    init(_ docker: Docker.RestartPolicy?, field: String) throws(Failure) {
        let defaults = ClusterModel.RestartPolicy()
        self.init(
            condition: try RestartCondition(
                dockerName: docker?.Condition, default: defaults.condition, field: "\(field).Condition"),
            delay: try FieldCheck.duration(docker?.Delay, default: defaults.delay, "\(field).Delay"),
            maxAttempts: docker?.MaxAttempts ?? defaults.maxAttempts,
            window: try FieldCheck.duration(docker?.Window, default: defaults.window, "\(field).Window"))
    }
}

extension ClusterModel.Placement {
    init(_ docker: Docker.Placement?, field: String) throws(Failure) {
        var constraints: [Constraint] = []
        for text in docker?.Constraints ?? [] { constraints.append(try Constraint(parsing: text)) }
        var spread: [String] = []
        for (index, preference) in (docker?.Preferences ?? []).enumerated() {
            guard let descriptor = preference.Spread?.SpreadDescriptor.nonEmpty else {
                throw Failure(.invalidArgument, "\(field).Preferences[\(index)].Spread.SpreadDescriptor is missing")
            }
            spread.append(descriptor)
        }
        // Manifests without a platform, such as signatures, are listed with the OS "unknown".
        let platforms = (docker?.Platforms ?? []).filter { $0.OS != "unknown" }.map {
            Platform(architecture: $0.Architecture ?? "", os: $0.OS ?? "")
        }
        self.init(
            constraints: constraints, spread: spread, maxReplicasPerNode: docker?.MaxReplicas ?? 0,
            platforms: platforms)
    }
}

extension Docker.Service {
    /// How strongly the service's tasks are tied to the nodes that have their volumes.
    ///
    /// - Parameter keepers: ``Docker/NodeDescription/ServicesWithVolumes`` of all nodes.
    public func volumeTie(_ keepers: Set<String>) -> VolumeTie {
        guard let spec = Spec.placed else { return .none }
        return keepers.contains(ID) ? spec.localVolumeTie : spec.volumeTie
    }

    /// See ``ClusterModel/ServiceSpec/disruptionBudget``.
    public var disruptionBudget: Int? {
        guard var spec = Spec.placed else { return nil }
        if let update = Spec.UpdateConfig { spec.update.parallelism = update.Parallelism ?? 0 }
        return spec.disruptionBudget
    }
}

extension Docker.ServiceSpec {
    /// A spec with only the fields that determine the volume tie.
    fileprivate var placed: ClusterModel.ServiceSpec? {
        guard let mode = try? ClusterModel.ServiceMode(Mode) else { return nil }
        var container = ClusterModel.ContainerSpec(image: "")
        container.mounts = (TaskTemplate?.ContainerSpec?.Mounts ?? []).compactMap {
            try? ClusterModel.Mount($0, field: "Mounts")
        }
        let task = ClusterModel.TaskSpec(container: container)
        return ClusterModel.ServiceSpec(name: "", labels: Labels ?? [:], task: task, mode: mode)
    }
}

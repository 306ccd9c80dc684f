import ClusterModel
import DockerSchema
import Primitives

/// The inverse of ``ServiceReader``. Extension keys such as `x-http` are written as the labels that they stand for.
extension StackWriter {
    private typealias Members = [(String, Element?)]

    mutating func service(_ spec: ServiceSpec, key: String, _ procedure: ServiceProcedure?) -> Element? {
        let container = spec.task.container
        let dependencies = (spec.labels[StackLabels.dependencies] ?? "").split(separator: ",").map(String.init)
        var members = Self.program(container)
        members.append(("ports", .list(spec.ports.map(Self.port))))
        let exposed = ExposedPorts.ports(in: spec.labels[ExposedPorts.label])
        members.append(("expose", .texts(exposed.sorted().map(\.description))))
        members += mounts(container.mounts, created: spec.createdBindTargets)
        var derived = [OwnHostLines.domainLabel, UserNamespace.label]
        if let owner = spec.task.networkOwner {
            let name = String(owner.trimmingPrefix("\(stack)_"))
            members.append(("network_mode", .value("service:" + name)))
            let isStated = procedure?.dependencies.contains { $0.service == name && $0.condition == .healthy } == true
            derived += [Sidecar.ownerLabel] + (isStated ? [Sidecar.healthLabel] : [])
        } else {
            members.append(networks(spec.task.networks, of: key))
        }
        members.append(("secrets", files(container.secrets, in: "secrets")))
        members.append(("configs", files(container.configs, in: "configs")))
        members += [
            ("depends_on", .texts(dependencies)),
            (ServiceDependency.detailsKey, Self.details(procedure?.dependencies ?? [], of: dependencies)),
            ("x-pre-deploy", procedure?.hook.flatMap(Self.preDeploy)),
            ("labels", ownLabels(container.labels.filter { !derived.contains($0.key) })),
        ]
        members += Self.settings(container) + Self.host(container) + Self.hostLimits(spec.task)
        if let driver = spec.task.logDriver {
            members.append(("logging", .map([("driver", .value(driver.name)), ("options", .labels(driver.options))])))
        }
        return .map(members + [("deploy", deploy(spec))])
    }

    private static func details(_ dependencies: [ServiceProcedure.Dependency], of keys: [String]) -> Element? {
        .map(
            dependencies.filter { keys.contains($0.service) }.map { dependency -> (String, Element?) in
                let condition =
                    switch dependency.condition {
                    case .started: "service_started"
                    case .healthy: "service_healthy"
                    case .completed: "service_completed_successfully"
                    }
                let members: Members = [
                    ("condition", .value(condition)), ("restart", .value(dependency.restarts, unless: false)),
                    ("required", .value(!dependency.isOptional, unless: true)),
                ]
                return (dependency.service, .map(members))
            })
    }

    private static func preDeploy(_ hook: ServiceProcedure.Hook) -> Element? {
        .map([
            ("image", .value(hook.image, unless: "")), ("entrypoint", .texts(hook.entrypoint)),
            ("command", .texts(hook.command)), ("environment", .texts(hook.environment)),
            ("timeout", hook.timeout.flatMap { .duration($0) }),
        ])
    }

    private static func program(_ container: ContainerSpec) -> Members {
        let check = container.healthcheck.map { check -> Element in
            .map([
                ("test", .texts(check.test)), ("interval", .duration(check.interval)),
                ("timeout", .duration(check.timeout)), ("start_period", .duration(check.startPeriod)),
                ("start_interval", .duration(check.startInterval)), ("retries", .value(check.retries, unless: 0)),
            ]) ?? .emptyMap
        }
        let grace = ContainerSpec(image: "").stopGracePeriod
        return [
            ("image", .value(container.image)), ("entrypoint", .texts(container.command)),
            ("command", .texts(container.arguments)), ("environment", .texts(container.environment)),
            ("healthcheck", check), ("stop_grace_period", .duration(container.stopGracePeriod, unless: grace)),
            ("pre_start", .list(container.startSteps.compactMap(hook))),
            ("post_start", .list(container.startHooks.compactMap(hook))),
            ("pre_stop", .list(container.stopHooks.compactMap(hook))),
        ]
    }

    private static func hook(_ hook: ContainerHook) -> Element? {
        .map([
            ("command", .texts(hook.command)), ("environment", .texts(hook.environment)),
            ("user", .value(hook.user, unless: "")), ("working_dir", .value(hook.workingDirectory, unless: "")),
            ("privileged", .value(hook.isPrivileged, unless: false)), ("image", .value(hook.image, unless: "")),
        ])
    }

    private static func port(_ port: PortConfig) -> Element {
        guard port.mode == .ingress, port.name.isEmpty, port.hostAddress == nil, port.publishedPort != 0 else {
            return PortNotation.element(port, at: Place(file: ""))
        }
        return .value("\(port.publishedPort):\(port.targetPort)" + (port.protocol == .tcp ? "" : "/\(port.protocol)"))
    }

    private static func settings(_ container: ContainerSpec) -> Members {
        var members: Members = ContainerSettings.texts.map {
            ($0.key, .value(container[keyPath: $0.model], unless: ""))
        }
        for row in ContainerSettings.switches {
            members.append((row.key, .value(container[keyPath: row.model], unless: false)))
        }
        for (row, _) in ContainerSettings.numbers {
            members.append((row.key, .value(container[keyPath: row.model], unless: 0)))
        }
        for row in ContainerSettings.lists { members.append((row.key, .texts(container[keyPath: row.model]))) }
        let domain: String = container.labels[OwnHostLines.domainLabel] ?? ""
        members.append(("domainname", .value(domain, unless: "")))
        members.append(("userns_mode", .value(container.userNamespace.rawValue, unless: "host")))
        let hosts = container.hosts.flatMap { line in
            let words = line.split(whereSeparator: \.isWhitespace)
            return words.dropFirst().map { "\($0):\(words[0])" }
        }
        let limits: Members = container.ulimits.map {
            ($0.name, .map([("soft", .value($0.soft)), ("hard", .value($0.hard))]))
        }
        return members + [
            ("extra_hosts", .texts(hosts)), ("cap_add", .texts(container.capabilitiesAdded)),
            ("cap_drop", .texts(container.capabilitiesDropped)), ("sysctls", .labels(container.sysctls)),
            ("ulimits", .map(limits)),
        ]
    }

    // MARK: The host

    private static func host(_ container: ContainerSpec) -> Members {
        let host = container.host
        var security = container.noNewPrivileges ? ["no-new-privileges"] : []
        if host.systemCalls == .all { security.append("seccomp=unconfined") }
        if !host.appArmorProfile.isEmpty { security.append("apparmor=\(host.appArmorProfile)") }
        if host.maskedPaths == [], host.readOnlyPaths == [] { security.append("systempaths=unconfined") }
        return [
            ("privileged", .value(host.isPrivileged, unless: false)), ("security_opt", .texts(security)),
            ("devices", .texts(host.devices.map { "\($0.path):\($0.target):\($0.access)" })),
            ("runtime", host.deviceRequests.contains(.ofRuntime) ? .value(DeviceRequest.runtimeName) : nil),
            ("device_cgroup_rules", .texts(host.devicePermissions.map(\.description))),
            ("pid", host.sharesProcesses ? .value("host") : nil), ("uts", host.sharesHostname ? .value("host") : nil),
            ("ipc", .value("\(host.interProcess)", unless: "own")),
            ("cgroup_parent", .value(host.cgroupParent, unless: "")),
        ]
    }

    private static func hostLimits(_ task: TaskSpec) -> Members {
        let host = task.container.host
        var block: Members = [("weight", .value(host.blockWeight, unless: 0))]
        for (key, kind) in ServiceReader.blockLimits.sorted(by: { $0.key < $1.key }) {
            let limits = host.blockLimits.filter { $0.kind == kind }.compactMap {
                Element.map([("path", .value($0.path)), (kind == .weight ? "weight" : "rate", .value($0.value))])
            }
            block.append((key, .list(limits)))
        }
        let swap = task.limits.swapBytes.flatMap { Element.bytes($0 < 0 ? -1 : $0 &+ task.limits.memoryBytes) }
        return [
            ("shm_size", .bytes(host.sharedMemoryBytes)), ("memswap_limit", swap),
            ("mem_swappiness", host.swappiness.map { .value($0) }),
            ("oom_kill_disable", .value(host.survivesOutOfMemory, unless: false)),
            ("cpuset", .value(host.cpus, unless: "")), ("cpu_shares", .value(host.cpuShares, unless: 0)),
            ("cpu_period", .value(host.cpuPeriod, unless: 0)), ("cpu_quota", .value(host.cpuQuota, unless: 0)),
            ("cpu_rt_period", .value(host.realtimePeriod, unless: 0)),
            ("cpu_rt_runtime", .value(host.realtimeRuntime, unless: 0)), ("blkio_config", .map(block)),
        ]
    }

    // MARK: deploy

    private func deploy(_ spec: ServiceSpec) -> Element? {
        let derived = [
            StackLabels.image, StackLabels.dependencies, StackLabels.folder, SharingGroup.label,
            ServiceSpec.createdBindsLabel, ServiceSpec.relativeBindsLabel, ExposedPorts.label, StackLabels.templates,
        ]
        var labels = spec.labels.filter { !derived.contains($0.key) }
        if spec.hasStableNames { labels[StableNames.label] = nil }
        let endpoint = spec.hasStableNames ? StableNames.mode : "\(spec.endpointMode)"
        let replicas: UInt64? =
            switch spec.mode {
            case .replicated(let count), .replicatedJob(let count, _): count
            case .global, .globalJob: nil
            }
        return .map([
            ("mode", .value(spec.mode.kind.rawValue, unless: "replicated")), ("replicas", replicas.map { .value($0) }),
            ("endpoint_mode", .value(endpoint, unless: spec.mode.isJob ? "dnsrr" : StableNames.mode)),
            ("labels", ownLabels(labels)), ("placement", Self.placement(spec.task.placement)),
            ("resources", Self.resources(spec.task)), ("restart_policy", Self.policy(spec.task.restart)),
            ("update_config", Self.config(spec.update)), ("rollback_config", Self.config(spec.rollback)),
        ])
    }

    private static func placement(_ placement: Placement) -> Element? {
        .map([
            ("constraints", .texts(placement.constraints.map(\.description))),
            ("preferences", .list(placement.spread.compactMap { .map([("spread", .value($0))]) })),
            ("max_replicas_per_node", .value(placement.maxReplicasPerNode, unless: 0)),
        ])
    }

    private static func resources(_ task: TaskSpec) -> Element? {
        let generic = task.reservations.generic.compactMap { resource -> Element? in
            guard case .count(let count) = resource.amount else { return nil }
            return .map([("discrete_resource_spec", .map([("kind", .value(resource.kind)), ("value", .value(count))]))])
        }
        let limits: Members = [
            ("cpus", .processors(task.limits.nanoCPUs)), ("memory", .bytes(task.limits.memoryBytes)),
            ("pids", .value(task.limits.pids, unless: 0)),
        ]
        let reservations: Members = [
            ("cpus", .processors(task.reservations.nanoCPUs)), ("memory", .bytes(task.reservations.memoryBytes)),
            ("generic_resources", .list(generic)),
            ("devices", .list(task.container.host.deviceRequests.compactMap(device))),
        ]
        return .map([("limits", .map(limits)), ("reservations", .map(reservations))])
    }

    private static func device(_ request: DeviceRequest) -> Element? {
        guard let written = request.written else { return nil }
        return .map([
            ("driver", .value(written.driver, unless: "")),
            ("count", written.count.map { $0 == -1 ? .value("all") : .value($0) }),
            ("device_ids", .texts(written.ids)), ("capabilities", .texts(["gpu"])),
        ])
    }

    private static func policy(_ policy: RestartPolicy) -> Element? {
        let usual = RestartPolicy()
        return .map([
            ("condition", .value(policy.condition.dockerName, unless: usual.condition.dockerName)),
            ("delay", .duration(policy.delay, unless: usual.delay)),
            ("max_attempts", .value(policy.maxAttempts, unless: usual.maxAttempts)),
            ("window", .duration(policy.window, unless: usual.window)),
        ])
    }

    private static func config(_ config: UpdateConfig) -> Element? {
        let usual = UpdateConfig()
        return .map([
            ("parallelism", .value(config.parallelism, unless: usual.parallelism)),
            ("delay", .duration(config.delay, unless: usual.delay)),
            ("failure_action", .value(config.failureAction.dockerName, unless: usual.failureAction.dockerName)),
            ("monitor", .duration(config.monitor, unless: usual.monitor)),
            ("max_failure_ratio", .value(config.maxFailureRatio, unless: usual.maxFailureRatio)),
            ("order", .value(config.order.dockerName, unless: usual.order.dockerName)),
        ])
    }
}

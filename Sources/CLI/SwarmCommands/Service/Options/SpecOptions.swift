import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import StackClient
import SwarmClient

/// The single-valued options of a service, shared by `create` and `update`.
struct SpecOptions: ParsableArguments {
    @Option(help: "Number of tasks; for a job, number of tasks to complete (default: 1)", transform: FlagValue.count)
    var replicas: UInt64?
    @Option(help: "Job tasks that run at the same time (default: all)", transform: FlagValue.count) var maxConcurrent:
        UInt64?
    @Option(help: "Maximum number of tasks per node (default: 0, unlimited)", transform: FlagValue.count)
    var replicasMaxPerNode: UInt64?
    @Option(help: "Replace the image's entrypoint; split as a shell does") var entrypoint: String?
    @Option(help: "Host name in the containers; may contain placeholders such as {{.Task.Slot}}") var hostname: String?
    @Option(name: [.customShort("u"), .long], help: "User to run as: NAME|UID[:GROUP|GID]") var user: String?
    @Option(name: [.customShort("w"), .long], help: "Working directory in the containers") var workdir: String?
    @Flag(name: .shortAndLong, inversion: .prefixedNo, help: "Allocate a terminal") var tty: Bool?
    @Flag(
        name: .customLong("init"), inversion: .prefixedNo,
        help: "Run an init process that forwards signals and reaps processes")
    var initProcess: Bool?
    @Flag(inversion: .prefixedNo, help: "Mount the containers' root filesystem as read only") var readOnly: Bool?
    @Flag(
        inversion: .prefixedNo, help: "Prevent processes from gaining privileges, for example through setuid programs")
    var noNewPrivileges: Bool?
    @Option(help: "Signal that stops a container (default: the image's, or SIGTERM)") var stopSignal: String?
    @Option(help: "Time to wait before killing a container on stop (default: 10s)") var stopGracePeriod: String?
    @OptionGroup var settings: SettingOptions
    @Option(help: "CPU limit of each task, such as 0.5") var limitCpu: String?
    @Option(help: "Memory limit of each task, such as 64M") var limitMemory: String?
    @Option(
        parsing: .unconditional,
        help: "Swap limit of each task in addition to --limit-memory, such as 64M; 0 for none, -1 for unlimited")
    var memorySwap: String?
    @Option(
        help: "Limit of processes of each task (default: 0, unlimited)",
        transform: { try FlagValue.integer($0, as: Int64.self) }) var limitPids: Int64?
    @Option(help: "CPUs reserved for each task, such as 0.5") var reserveCpu: String?
    @Option(help: "Memory reserved for each task, such as 64M") var reserveMemory: String?
    @Option(
        help:
            "What the service's name resolves to: stable for two virtual IPs, vip for one, dnsrr for the tasks' addresses (default: stable)",
        completion: .list([StableNames.mode, "vip", "dnsrr"])
    ) var endpointMode: String?
    @Option(
        help: "Log driver: json-file, local, syslog, journald, gelf, fluentd or none (default: json-file)",
        completion: .list(["json-file", "local", "syslog", "journald", "gelf", "fluentd", "none"]))
    var logDriver: String?
    @Option(name: .customLong("log-opt"), help: "Log driver option, such as max-size=10m; repeatable")
    var logOptions: [String] = []
    @OptionGroup(title: "Node") var host: HostOptions
    @OptionGroup(title: "Health") var health: HealthOptions
    @OptionGroup(title: "Readiness") var readiness: ReadinessOptions
    @OptionGroup(title: "Reverse proxy") var routes: HTTPOptions
    @OptionGroup(title: "Restart") var restart: RestartOptions
    @OptionGroup(title: "Updates") var update: UpdateOptions
    @OptionGroup(title: "Rollbacks") var rollback: RollbackOptions

    /// Applies only the options that were given.
    func apply(to spec: inout Docker.ServiceSpec) throws {
        try applyNumbers(to: &spec)
        spec.Labels = try readiness.applied(to: spec.Labels)
        spec.Labels = try routes.applied(to: spec.Labels)
        var task = spec.TaskTemplate ?? Docker.TaskSpec()
        var container = task.ContainerSpec ?? Docker.ContainerSpec()
        try apply(to: &container)
        task.ContainerSpec = container
        try applyResources(to: &task)
        try host.apply(to: &task)
        if let replicasMaxPerNode {
            var placement = task.Placement ?? Docker.Placement()
            placement.MaxReplicas = replicasMaxPerNode
            task.Placement = placement
        }
        if logDriver != nil || !logOptions.isEmpty {
            task.LogDriver = Docker.Driver(
                Name: logDriver ?? task.LogDriver?.Name ?? "json-file", Options: try FlagValue.pairs(logOptions))
        }
        task.RestartPolicy = try restart.applied(to: task.RestartPolicy)
        spec.TaskTemplate = task
        spec.UpdateConfig = try update.values.applied(to: spec.UpdateConfig)
        if update.values.action != nil { spec.Labels?[OwnLabel.undoesCrashes.name] = nil }
        spec.RollbackConfig = try rollback.values.applied(to: spec.RollbackConfig)
        if let endpointMode { spec.setEndpointMode(endpointMode) }
    }

    private func applyNumbers(to spec: inout Docker.ServiceSpec) throws {
        if let replicas {
            guard spec.Mode?.Global == nil, spec.Mode?.GlobalJob == nil else {
                throw CommandFailure("--replicas cannot be used with a global service: it runs one task on each node")
            }
            if spec.Mode?.ReplicatedJob != nil {
                spec.Mode?.ReplicatedJob?.TotalCompletions = replicas
            } else {
                spec.Mode = Docker.ServiceMode(Replicated: Docker.ReplicatedService(Replicas: replicas))
            }
        }
        guard let maxConcurrent else { return }
        guard spec.Mode?.ReplicatedJob != nil else {
            throw CommandFailure("--max-concurrent can only be used with the mode replicated-job")
        }
        spec.Mode?.ReplicatedJob?.MaxConcurrent = maxConcurrent
    }

    /// Splits a command line as a shell does. Text without quotes, or with an unclosed quote, is split at spaces for
    /// compatibility.
    static func words(_ text: String) -> [String] {
        let hasQuotes = text.contains { "'\"\\".contains($0) }
        let words = hasQuotes ? ShellWords.split(text, hasComments: false) : nil
        return words ?? text.split(separator: " ").map(String.init)
    }

    private func apply(to container: inout Docker.ContainerSpec) throws {
        if let entrypoint { container.Command = SpecOptions.words(entrypoint) }
        container.Hostname = hostname ?? container.Hostname
        container.User = user ?? container.User
        container.Dir = workdir ?? container.Dir
        container.TTY = tty ?? container.TTY
        container.Init = initProcess ?? container.Init
        container.ReadOnly = readOnly ?? container.ReadOnly
        container.StopSignal = stopSignal ?? container.StopSignal
        container.StopGracePeriod = try stopGracePeriod.map(FlagValue.duration) ?? container.StopGracePeriod
        settings.apply(to: &container)
        if let noNewPrivileges {
            container.Privileges = container.Privileges ?? Docker.Privileges()
            container.Privileges?.NoNewPrivileges = noNewPrivileges
        }
        container.Healthcheck = try health.applied(to: container.Healthcheck)
    }

    private func applyResources(to task: inout Docker.TaskSpec) throws {
        var resources = task.Resources ?? Docker.ResourceRequirements()
        var limits = resources.Limits ?? Docker.Resources()
        limits.NanoCPUs = try limitCpu.map(FlagValue.nanoCPUs) ?? limits.NanoCPUs
        limits.MemoryBytes = try limitMemory.map(FlagValue.bytes) ?? limits.MemoryBytes
        limits.Pids = limitPids ?? limits.Pids
        var reservations = resources.Reservations ?? Docker.Resources()
        reservations.NanoCPUs = try reserveCpu.map(FlagValue.nanoCPUs) ?? reservations.NanoCPUs
        reservations.MemoryBytes = try reserveMemory.map(FlagValue.bytes) ?? reservations.MemoryBytes
        resources.Limits = limits
        resources.SwapBytes = try memorySwap.map { $0 == "-1" ? -1 : try FlagValue.bytes($0) } ?? resources.SwapBytes
        resources.Reservations = reservations
        task.Resources = resources
    }
}

extension Docker.ServiceSpec {
    /// Sets the endpoint mode. `stable` is written as `dnsrr` plus a label.
    mutating func setEndpointMode(_ mode: String) {
        let isStable = mode == StableNames.mode
        EndpointSpec = Docker.EndpointSpec(Mode: isStable ? "dnsrr" : mode, Ports: EndpointSpec?.Ports)
        if isStable {
            Labels = (Labels ?? [:]).merging([StableNames.label: StableNames.value]) { $1 }
        } else {
            Labels?[StableNames.label] = nil
        }
    }
}

struct RestartOptions: ParsableArguments {
    @Option(
        help: "When to restart a task: none, on-failure or any (default: any)",
        completion: .list(["none", "on-failure", "any"]))
    var restartCondition: String?
    @Option(help: "Delay between restarts (default: 5s)") var restartDelay: String?
    @Option(help: "Maximum number of restarts (default: 0, unlimited)", transform: FlagValue.count)
    var restartMaxAttempts: UInt64?
    @Option(help: "Time window in which restarts are counted (default: 0s, all restarts count)") var restartWindow:
        String?

    func applied(to current: Docker.RestartPolicy?) throws -> Docker.RestartPolicy? {
        var policy = current ?? Docker.RestartPolicy()
        policy.Condition = restartCondition ?? policy.Condition
        policy.Delay = try restartDelay.map(FlagValue.duration) ?? policy.Delay
        policy.MaxAttempts = restartMaxAttempts ?? policy.MaxAttempts
        policy.Window = try restartWindow.map(FlagValue.duration) ?? policy.Window
        return policy == Docker.RestartPolicy() ? nil : policy
    }
}

struct UpdateOptions: ParsableArguments {
    @Option(help: "Tasks updated at the same time (default: 1, 0 for all)", transform: FlagValue.count)
    var updateParallelism: UInt64?
    @Option(help: "Delay between updates of tasks (default: 0s)") var updateDelay: String?
    @Option(
        help: "Stop the old task first, or start the new one first: stop-first or start-first (default: stop-first)",
        completion: .list(["stop-first", "start-first"]))
    var updateOrder: String?
    @Option(
        help: "What to do if an update fails: pause, continue or rollback (default: pause)",
        completion: .list(["pause", "continue", "rollback"]))
    var updateFailureAction: String?
    @Option(help: "Share of failed tasks to tolerate, 0 to 1 (default: 0)") var updateMaxFailureRatio: Double?
    @Option(help: "Time after the start of each new task in which a failure counts (default: 5s)") var updateMonitor:
        String?

    var values: UpdateValues {
        UpdateValues(
            parallelism: updateParallelism, delay: updateDelay, order: updateOrder, action: updateFailureAction,
            ratio: updateMaxFailureRatio, monitor: updateMonitor)
    }
}

struct RollbackOptions: ParsableArguments {
    @Option(help: "Tasks rolled back at the same time (default: 1, 0 for all)", transform: FlagValue.count)
    var rollbackParallelism: UInt64?
    @Option(help: "Delay between rollbacks of tasks (default: 0s)") var rollbackDelay: String?
    @Option(
        help: "Stop the new task first, or start the old one first: stop-first or start-first (default: stop-first)",
        completion: .list(["stop-first", "start-first"]))
    var rollbackOrder: String?
    @Option(
        help: "What to do if a rollback fails: pause or continue (default: pause)",
        completion: .list(["pause", "continue"]))
    var rollbackFailureAction: String?
    @Option(help: "Share of failed tasks to tolerate, 0 to 1 (default: 0)") var rollbackMaxFailureRatio: Double?
    @Option(help: "Time after the start of each task in which a failure counts (default: 5s)") var rollbackMonitor:
        String?

    var values: UpdateValues {
        UpdateValues(
            parallelism: rollbackParallelism, delay: rollbackDelay, order: rollbackOrder,
            action: rollbackFailureAction, ratio: rollbackMaxFailureRatio, monitor: rollbackMonitor)
    }
}

/// The values of the update or rollback options.
struct UpdateValues {
    var parallelism: UInt64?
    var delay: String?
    var order: String?
    var action: String?
    var ratio: Double?
    var monitor: String?

    func applied(to current: Docker.UpdateConfig?) throws -> Docker.UpdateConfig? {
        let isGiven =
            parallelism != nil || delay != nil || order != nil || action != nil || ratio != nil || monitor != nil
        guard isGiven else { return current }
        // The API reads a missing parallelism as all at once, but the option's default is one at a time.
        var config = current ?? Docker.UpdateConfig(Parallelism: 1)
        config.Parallelism = parallelism ?? config.Parallelism
        config.Delay = try delay.map(FlagValue.duration) ?? config.Delay
        config.Order = order ?? config.Order
        config.FailureAction = action ?? config.FailureAction
        config.MaxFailureRatio = ratio ?? config.MaxFailureRatio
        config.Monitor = try monitor.map(FlagValue.duration) ?? config.Monitor
        return config
    }
}

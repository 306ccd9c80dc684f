public import AgentCore
public import ClusterModel
public import ContainerRuntime
public import DockerSchema
public import ImageStore
public import LaunchProtocol
import LinuxSystem
public import Logging
public import NodeNetwork
public import Primitives
import Synchronization

/// Runs the agent's tasks as containers on this machine.
public final class ContainerTasks: Sendable {
    let host: ContainerHost
    let images: LocalImages
    let records: TaskRecords
    let network: ClusterNetwork
    private let machine: @Sendable () async throws -> NodeDescription
    let identity: NodeNames
    private let apiSocket: String
    private let logs: LogDefaults
    private let tell: @Sendable (ClusterTask, Notice) -> Void
    let log: Logger
    let containers = Mutex<[TaskID: Container]>([:])
    private let healthLogs = Mutex<[TaskID: Docker.Health]>([:])
    private let networks = Mutex<[NetworkID: Network]>([:])

    /// A lifecycle event of a task's container.
    public enum Notice: Hashable, Sendable {
        case created, removed
        /// The start time precedes the first log line, because clients request the log since that time.
        case started(Timestamp?)
        case health(HealthState)
        case ended(ExitRecord)
    }

    /// - Parameter tell: receives each container's events, in order.
    public init(
        runtime: ContainerRuntime, images: LocalImages, volumes: NodeVolumes, recordsFolder: String,
        network: ClusterNetwork, identity: NodeNames, apiSocket: String, logs: LogDefaults, log: Logger,
        tell: @escaping @Sendable (ClusterTask, Notice) -> Void = { _, _ in },
        machine: @escaping @Sendable () async throws -> NodeDescription
    ) throws {
        host = ContainerHost(
            of: .task, runtime: runtime, volumes: volumes, networks: network, hostname: identity.hostname, log: log)
        self.images = images
        records = try TaskRecords(folder: recordsFolder)
        self.network = network
        self.identity = identity
        self.apiSocket = apiSocket
        self.logs = logs
        self.log = log
        self.tell = tell
        self.machine = machine
    }

    /// Derives the container's id from the task's, so that a half-created container can be found after a daemon
    /// restart.
    public static func containerID(of task: TaskID) -> String {
        ContentDigest(hashing: Array(task.description.utf8)).hex
    }

    /// Adds the address of a task without cluster networks to its /etc/hosts, so that its hostname resolves. The
    /// address is known only after attaching.
    private func noteLoneAddress(of task: ClusterTask, _ configuration: ContainerConfiguration) async {
        guard let address = await network.loneAddress(of: task.id) else { return }
        do {
            try OwnHostLines.change(
                in: runtime.folder(of: configuration.id), from: [], to: [address],
                names: OwnHostLines.names(hostname: configuration.hostname))
        } catch { log.warning("task \(task.name) does not find itself by its hostname: \(error)") }
    }

    public var volumes: NodeVolumes { host.volumes }
    var runtime: ContainerRuntime { host.runtime }
    /// The node's volumes that later tasks may need, sorted by name.
    var reportedVolumes: [NodeVolume] { volumes.reported }
    public func describe() async throws -> NodeDescription { try await machine() }
    /// Persists the record for ``restore()``.
    func save(_ record: TaskRecord) throws { try records.save(record) }
    /// Applies the managers' view of the networks that this node's tasks are in.
    func update(_ view: NetworkView) async throws {
        networks.withLock { $0 = Dictionary(view.networks.map { ($0.id, $0) }) { first, _ in first } }
        try await network.update(view)
    }

    /// A network that a task of this node is in.
    public func network(with id: NetworkID) -> Network? { networks.withLock { $0[id] } }
    /// All networks of this node's tasks, and `ingress`.
    public var knownNetworks: [Network] { networks.withLock { $0.values.sorted { $0.spec.name < $1.spec.name } } }

    /// The tasks that have a running or exited container here, with the container's id.
    public var recordsOfContainers: [(id: String, record: TaskRecord)] {
        records.byContainer.filter { $0.value.status.container != nil }
            .map { (id: $0.key, record: $0.value) }.sorted { $0.record.task.id < $1.record.task.id }
    }

    /// The record of the task that owns a container.
    public func record(ofContainer id: String) -> TaskRecord? {
        records.record(ofContainer: id).flatMap { $0.status.container == nil ? nil : $0 }
    }

    /// The creation time and exit record of the task's container; each is nil if unknown.
    public func times(of task: TaskID) -> (createdAt: Timestamp?, exit: ExitRecord?) {
        (try? runtime.records(of: ContainerTasks.containerID(of: task))) ?? (nil, nil)
    }

    /// The directory of the task's container.
    public func folder(of task: TaskID) -> String { runtime.folder(of: ContainerTasks.containerID(of: task)) }

    // MARK: Images

    /// The id of the image that the container was created from; the name may refer to another by now. Empty if unknown.
    public func imageID(of task: TaskID) -> String { records.image(of: task)?.description ?? "" }

    // MARK: Lifecycle

    /// Pulls the image and creates the container without starting it. Honours cancellation.
    func prepare(_ task: ClusterTask, secrets: [Secret], configs: [Config]) async throws -> PreparedContainer {
        let id = ContainerTasks.containerID(of: task.id)
        var own = asOnThisNode(task)
        let log = task.spec.logDriver
        own.spec.logDriver = logs.driver(named: log?.name, options: log?.options ?? [:])
        let image = try await image(task.spec.container.image, for: task)
        let mounted = try await mountedImages(of: own)
        try records.save(image: image.id, mounted: mounted.values.sorted(), of: task.id)
        try Task.checkCancellation()
        let plan = ContainerPlan(
            task: own, image: image.config, containerID: id,
            layers: try await images.layersForMount(imageID: image.id),
            mountedImages: try await images.layersForMount(imageIDs: mounted), apiSocket: apiSocket, node: identity,
            secrets: secrets, configs: configs)
        // Remove leftovers of an interrupted attempt.
        try await runtime.remove(id)
        let configuration = try await host.configuration(plan) { configuration in
            configuration.takeNames(
                in: task.spec.predefinedNetwork, own.spec.container, resolverFile: network.resolverFile(for: task))
            configuration.isTransient = true
        }
        await reportMissing(configuration.limits, of: task)
        let made = try await host.make(configuration, for: task)
        do {
            if task.spec.hasInterfaces {
                try await host.connect(made)
                await noteLoneAddress(of: task, configuration)
            }
            try Task.checkCancellation()
        } catch {
            await host.end(made.container, of: task.id)
            try await runtime.remove(id)
            throw error
        }
        containers.withLock { $0[task.id] = made.container }
        tell(task, .created)
        return PreparedContainer(
            status: ContainerStatus(made.container), imageHealthcheck: image.config.healthcheck.map(Healthcheck.init),
            hasEmptyStorage: made.hasEmptyStorage, logDriver: own.spec.logDriver)
    }

    /// The task's container, running or exited; nil if this run of the daemon has not seen it run.
    public func container(of task: TaskID) -> Container? { containers.withLock { $0[task] } }

    private func find(_ task: TaskID) throws -> (container: Container, record: TaskRecord) {
        guard let container = container(of: task), let record = records[task] else {
            throw Failure(.notFound, "task \(task) has no container here")
        }
        return (container, record)
    }

    func start(_ id: TaskID) async throws -> ContainerStatus {
        let (container, record) = try find(id)
        do {
            try await volumes.awaitHandover(to: container.id)
            try await container.start()
            tell(record.task, .started(container.startedAt))
            forwardLog(of: record)
            try await runStartHooks(of: record.task, in: container)
        } catch {
            let exit = await host.end(container, of: id)
            if let exit, container.startedAt != nil { tell(record.task, .ended(exit)) }
            throw error
        }
        return ContainerStatus(container)
    }

    /// Returns when the container has exited.
    func waitForExit(of id: TaskID) async throws -> ContainerExit {
        let (container, record) = try find(id)
        // The `die` event precedes the unmounts, which may wait for a volume plugin. `awaitEnd` throws the same error again.
        if let exit = try? await container.wait() { tell(record.task, .ended(exit)) }
        let exit = try await host.awaitEnd(of: container, id, named: record.task.name)
        return ContainerExit(exit)
    }

    /// Stops log forwarding and this daemon's part of the network; container traffic continues.
    public func stop() async {
        await host.stop()
        await network.stop()
    }

    /// Removes all containers, task records and network state.
    public func removeEverything() async throws {
        networks.withLock { $0 = [:] }
        for id in try await runtime.list() { try await runtime.remove(id) }
        for record in records.all {
            try await volumes.release(ContainerTasks.containerID(of: record.task.id), isSlotGone: true)
            try records.remove(record.task.id)
        }
        try await network.removeAll()
    }

    /// Runs a health check; nil if the container has exited.
    func probe(_ task: TaskID, _ check: Healthcheck, timeout: Duration) async -> Docker.Health.Probe? {
        guard let container = container(of: task) else { return nil }
        return await host.probe(container, check.test, timeout: timeout)
    }

    func note(_ probe: Docker.Health.Probe, of task: TaskID, _ monitor: HealthMonitor, hasChanged: Bool) {
        healthLogs.withLock { logs in
            let probes = (logs[task]?.Log ?? []) + [probe]
            logs[task] = Docker.Health(monitor, log: probes)
        }
        if hasChanged, let record = records[task] { tell(record.task, .health(monitor.state)) }
    }

    /// The latest health checks since swarmd started. They stay after the task's exit, until its container is removed.
    public func health(of task: TaskID) -> Docker.Health? { healthLogs.withLock { $0[task] } }

    /// Signals, waits for the grace period, kills.
    func stop(_ task: TaskID, signal: String, grace: Duration) async throws {
        guard let container = container(of: task) else { return }
        let name = signal.isEmpty ? await imageStopSignal(of: task) : signal
        let rest = await runStopHooks(of: task, in: container, grace: grace)
        try await container.stop(signal: Signal.number(name) ?? Signal.terminate, grace: rest)
    }

    private func imageStopSignal(of task: TaskID) async -> String {
        guard let image = records[task]?.task.spec.container.image else { return "" }
        return (try? await images.inspect(image).config.stopSignal) ?? ""
    }

    /// Removes the container and its resources. Succeeds for a task that was never prepared.
    func remove(_ task: TaskID) async throws {
        let id = ContainerTasks.containerID(of: task)
        containers.withLock { _ = $0.removeValue(forKey: task) }
        healthLogs.withLock { $0[task] = nil }
        await host.leaveNetworks(task)
        try await host.remove(id)
        // Only tasks of removed services have a desired state other than `shutdown` here: they are marked for removal
        // or simply unassigned.
        let removed = records[task].flatMap { $0.task.desiredState == .shutdown ? nil : $0.task.serviceID }
        try await volumes.release(id, isSlotGone: removed != nil)
        if let removed, removed.value != 0 { volumes.abandon(removed) }
        if let record = records[task], record.status.container != nil { tell(record.task, .removed) }
        try records.remove(task)
    }

    /// The resource usage of tasks; those that do not run are omitted.
    func usage(of tasks: [TaskID]) async -> [TaskID: TaskMeter.Reading] {
        let running = tasks.compactMap { task in container(of: task).map { (task: task, container: $0) } }
        // Use new gauges for each sample: cached files would stay open after a container's exit.
        guard let readings = try? await ContainerGauges().read(running.map(\.container)) else { return [:] }
        var found: [TaskID: TaskMeter.Reading] = [:]
        for (task, reading) in zip(running.map(\.task), readings) {
            let counted = reading.cgroup
            // Cgroup v1 and v2 name it differently.
            let cache = counted.memoryDetails["total_inactive_file"] ?? counted.memoryDetails["inactive_file"] ?? 0
            found[task] = TaskMeter.Reading(
                cpuNanoseconds: counted.cpuNanoseconds,
                memoryBytes: counted.memoryBytes - min(cache, counted.memoryBytes))
        }
        return found
    }

    // MARK: Logs

    func forwardLog(of record: TaskRecord) {
        let task = record.task
        let spec = task.spec.container
        var source = LogSource(
            containerID: ContainerTasks.containerID(of: task.id), containerName: task.name,
            imageID: imageID(of: task.id), imageName: spec.image)
        source.command = (spec.command + spec.arguments).joined(separator: " ")
        // Managers do not send a task's creation time to nodes; omit it instead of reporting 1970.
        if task.meta.createdAt.nanoseconds != 0 { source.created = task.meta.createdAt.rfc3339 }
        source.labels = spec.labels.merging(task.containerLabels) { $1 }
        source.environment = spec.environment
        host.forwardLog(record.logDriver, from: source)
    }

    /// The task's log, oldest line first. It ends at the last line or, when following, when the task exits.
    public func logs(of task: TaskID, _ query: LogQuery) throws -> TaskLog {
        TaskLog(try runtime.log(of: ContainerTasks.containerID(of: task)), query)
    }
}

/// A container that is created but not started.
struct PreparedContainer {
    var status: ContainerStatus
    /// The health check defined by its image.
    var imageHealthcheck: Healthcheck?
    /// A data mount is empty, so the program may be about to initialize it.
    var hasEmptyStorage: Bool
    /// The effective log driver, with the node's defaults applied.
    var logDriver: LogDriver?
}

extension Healthcheck {
    /// Converts an image's health check; unset fields become zero.
    public init(_ image: ImageConfig.Healthcheck) {
        self.init(
            test: image.test, interval: image.interval ?? .zero, timeout: image.timeout ?? .zero,
            startPeriod: image.startPeriod ?? .zero, startInterval: image.startInterval ?? .zero,
            retries: image.retries ?? 0)
    }
}

extension ContainerStatus {
    init(_ container: Container) { self.init(containerID: container.id, pid: container.pid) }
}

extension ClusterTask {
    /// The labels that Docker adds to a task's container.
    public var containerLabels: [String: String] {
        [
            "com.docker.swarm.node.id": nodeID?.description ?? "", "com.docker.swarm.service.id": serviceID.description,
            "com.docker.swarm.service.name": serviceName, "com.docker.swarm.task": "",
            "com.docker.swarm.task.id": id.description, "com.docker.swarm.task.name": name,
        ]
    }
}

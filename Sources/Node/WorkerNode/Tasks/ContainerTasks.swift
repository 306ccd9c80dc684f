public import AgentCore
public import ClusterModel
public import ContainerRuntime
public import DockerSchema
import Glibc
public import ImageStore
public import LaunchProtocol
import LinuxSystem
public import Logging
import NodeExchange
public import NodeNetwork
public import Primitives
public import SettingParsers
import Synchronization
public import TaskLogs
public import VolumeStore

/// Runs the agent's tasks as containers on this machine.
public final class ContainerTasks: Sendable {
    let host: ContainerHost
    let images: LocalImages
    package let records: TaskRecords
    let network: ClusterNetwork
    let writer: RecordWriter
    private let machine: @Sendable () async throws -> NodeDescription
    public let identity: NodeNames
    let sockets: APISockets
    let paths: FolderProbe
    let boundFiles: BoundFiles
    let bindWrites: BindWrites = BindWrites()
    private let logs: LogDefaults
    package let keptLogs: KeptLogs
    private let tell: @Sendable (ClusterTask, Notice) -> Void
    let plainContainer: @Sendable (String) async -> Container?
    let plainMounts: @Sendable () async -> [PlainMounts]
    let log: Logger
    let containers = Mutex<[TaskID: Container]>([:])
    /// The commands whose start waits for their client.
    let awaitingClient = Mutex<Set<TaskID>>([])
    /// Whether a task has answered the ``TLSProbe``, if it got one.
    let handshakes = Mutex<[TaskID: Bool]>([:])
    /// Written by ``StandbyImages``.
    let standbyImages = Mutex<[ContentDigest: ImageUser]>([:])
    /// A client and the agent may remove a container at the same time.
    private let removals = Turns()
    private let healthLogs = Mutex<[TaskID: Docker.Health]>([:])
    private let networks = Mutex<[NetworkID: Network]>([:])

    /// The payloads of prepared tasks that may need a second preparation, and the sources that their containers have
    /// bound. Without sources, the container lacks its volumes and always needs one.
    private let provisional = Mutex<[TaskID: ([Secret], [Config], [FileIdentity?]?)]>([:])
    /// The prepared containers that get their interfaces at their start, because a predecessor may use their addresses.
    private let unconnected = Mutex<[TaskID: (ContainerHost.Made, ContainerConfiguration)]>([:])
    /// The configurations of prepared sidecars, which join their owners at their start.
    private let unjoined = Mutex<[TaskID: ContainerConfiguration]>([:])

    /// The configurations of the pre_start steps of prepared tasks.
    let pendingSteps = Mutex<[TaskID: [StartStep]]>([:])
    /// The tasks of a service with steps start one at a time.
    let stepTurns = Turns()

    /// A lifecycle event of a task's container.
    public enum Notice: Hashable, Sendable {
        case created, removed
        /// The start time precedes the first log line, because clients request the log since that time.
        case started(Timestamp?)
        case health(HealthState)
        case ended(ExitRecord)
    }

    /// - Parameters:
    ///   - tell: receives each container's events, in order.
    ///   - plainContainer: finds a running plain container by its id.
    public init(
        runtime: ContainerRuntime, images: LocalImages, volumes: NodeVolumes, recordsFolder: String,
        network: ClusterNetwork, identity: NodeNames, sockets: APISockets, logs: LogDefaults, keptLogs: KeptLogs,
        log: Logger,
        tell: @escaping @Sendable (ClusterTask, Notice) -> Void = { _, _ in },
        plainContainer: @escaping @Sendable (String) async -> Container? = { _ in nil },
        plainMounts: @escaping @Sendable () async -> [PlainMounts] = { [] },
        machine: @escaping @Sendable () async throws -> NodeDescription
    ) throws {
        host = ContainerHost(
            of: .task, runtime: runtime, volumes: volumes, networks: network, hostname: identity.hostname, log: log)
        self.images = images
        records = try TaskRecords(folder: recordsFolder)
        writer = try RecordWriter()
        self.network = network
        self.identity = identity
        self.sockets = sockets
        paths = FolderProbe(sockets)
        boundFiles = BoundFiles(log: log)
        self.logs = logs
        self.keptLogs = keptLogs
        self.log = log
        self.tell = tell
        self.plainContainer = plainContainer
        self.plainMounts = plainMounts
        self.machine = machine
    }

    /// Follows the cluster's ``Protections/usesAppArmor``, also for plain containers.
    func setAppArmorDefault(_ isDefault: Bool) {
        do { try host.runtime.appArmor.setDefault(isDefault) } catch { log.warning("\(error)") }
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
                names: OwnHostLines.names(hostname: configuration.hostname, domainName: configuration.domainName))
        } catch { log.warning("task \(task.name) does not find itself by its hostname: \(error)") }
    }

    public var hostname: String { identity.hostname }
    public var volumes: NodeVolumes { host.volumes }
    var runtime: ContainerRuntime { host.runtime }
    var freezer: VolumeFreezer {
        VolumeFreezer(volumes: volumes, runtime: runtime) { [self] path in
            writers(of: path, await plainMounts())
        } container: { [self] id in
            if let task = containers.withLock({ $0.values.first { $0.id == id } }) { return task }
            return await plainContainer(id)
        }
    }
    /// The node's volumes that later tasks may need, sorted by name.
    var reportedVolumes: [NodeVolume] { volumes.settled }
    var doorStatus: DoorStatus { network.doorStatus }
    var isDoorBehind: Bool { network.isDoorBehind }
    func awaitDoor() async { await network.awaitDoor() }
    func droppedTasks() async -> [TaskID] { await network.droppedTasks() }
    var isMeasuringTraffic: Bool { network.isMeasuringTraffic }
    func measureTraffic(_ send: @Sendable (DoorTraffic) async -> Void) async { await network.measureTraffic(send) }
    public func describe() async throws -> NodeDescription { try await machine() }
    /// Persists the record for ``restore()``, and returns false if the disk has not answered in time.
    func save(_ record: TaskRecord) throws -> Bool {
        records.note(record)
        return try writer.run { [records] in try records.write(record) }
    }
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
        records.byContainer.filter { hasContainer($0.value, id: $0.key) }
            .map { (id: $0.key, record: $0.value) }.sorted { $0.record.task.id < $1.record.task.id }
    }

    /// The record of the task that owns a container.
    public func record(ofContainer id: String) -> TaskRecord? {
        records.record(ofContainer: id).flatMap { hasContainer($0, id: id) ? $0 : nil }
    }

    /// An ended task's record outlives a container that a user has removed.
    private func hasContainer(_ record: TaskRecord, id: String) -> Bool {
        guard record.status.container != nil else { return false }
        return (record.phase != .ended && record.phase != .removing) || runtime.hasFolder(of: id)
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
    func prepare(_ task: ClusterTask, secrets: [Secret], configs: [Config], _ steps: Preparation) async throws
        -> PreparedContainer
    {
        let id = ContainerTasks.containerID(of: task.id)
        var own = asOnThisNode(task)
        let log = task.spec.logDriver
        own.spec.logDriver = logs.driver(named: log?.name, options: log?.options ?? [:])
        let image = try await image(task.spec.container.image, for: task, steps)
        let mounted = try await mountedImages(of: own, steps)
        let exposedPort = try TaskFailure.checkingSpec { try task.spec.exposedPort(among: image.config.exposedPorts) }
        let stepImages = try await stepImages(of: task, own: image, steps)
        try records.save(image: image.id, mounted: mounted.values.sorted() + stepImages.map(\.id), of: task.id)
        try Task.checkCancellation()
        // A choice renames volumes, which must wait for the predecessor's end, and an update stops that only after this
        // task is ready. So the container is created without volumes now, and again at its start.
        let isProvisional = task.desiredState < .running && volumes.hasOpenChoice(among: task.volumeBindings)
        if isProvisional {
            own.spec.container.mounts.removeAll { if case .volume = $0.source { true } else { false } }
            own.handsOnVolumes = false
        }
        let plan = ContainerPlan(
            task: own, image: image.config, containerID: id,
            layers: try await images.layersForMount(imageID: image.id),
            mountedImages: try await images.layersForMount(imageIDs: mounted), sockets: sockets, node: identity,
            secrets: secrets, configs: configs)
        try TaskFailure.checkingSpec(plan.checkCommand)
        try await host.awaitDevices(plan.deviceRequests, of: task.name) { missing in
            steps.awaitDevice(missing: missing)
            return true
        }
        try await createFolders(of: own, layers: plan.layers, imageUser: image.config.user)
        let sources = isProvisional ? nil : task.desiredState < .running ? try await boundSources(of: own) : []
        // Remove leftovers of an interrupted attempt.
        try await runtime.remove(id)
        steps.begin(.volumes(own.spec.container.mounts.compactMap { VolumeRequest($0, of: own)?.name }))
        let configuration = try await host.configuration(plan) { configuration in
            configuration.takeNames(
                in: task.spec.predefinedNetwork, own.spec.container, resolverFile: network.resolverFile(for: task))
            configuration.isTransient = true
        }
        await reportMissing(configuration.limits, of: task)
        let newFolders: [String] = await newDatabaseFolders(of: own.spec.container, in: configuration)
        let made = try await make(configuration, for: task)
        steps.begin(nil)
        let awaitsAddress = task.desiredState < .running && task.networks.contains(where: \.isInherited)
        do {
            if awaitsAddress {
                try await network.checkAttachment(of: task)
            } else if task.spec.hasInterfaces {
                try await host.connect(made)
                await noteLoneAddress(of: task, configuration)
            }
            try await planSteps(of: own, images: stepImages, like: configuration)
            try Task.checkCancellation()
        } catch {
            await host.end(made.container, of: task.id)
            try await runtime.remove(id)
            throw error
        }
        containers.withLock { $0[task.id] = made.container }
        provisional.withLock { $0[task.id] = task.desiredState < .running ? (secrets, configs, sources) : nil }
        unconnected.withLock { $0[task.id] = awaitsAddress ? (made, configuration) : nil }
        unjoined.withLock { $0[task.id] = task.ownerTask == nil ? nil : configuration }
        tell(task, .created)
        var status = ContainerStatus(made.container)
        status.exposedPort = exposedPort
        return PreparedContainer(
            status: status, imageHealthcheck: image.config.healthcheck.map(Healthcheck.init),
            hasEmptyStorage: made.hasEmptyStorage, logDriver: own.spec.logDriver,
            imagePorts: ExposedPorts.tcp(among: image.config.exposedPorts),
            sharesSlotVolume: volumes.sharesSlotVolume(id), newDatabaseFolders: newFolders)
    }

    /// The task's container, in any state; nil unless this run of the daemon created it or found it running.
    public func container(of task: TaskID) -> Container? { containers.withLock { $0[task] } }

    private func find(_ task: TaskID) throws -> (container: Container, record: TaskRecord) {
        guard let container = container(of: task), let record = records[task] else {
            throw Failure(.notFound, "task \(task) has no container here")
        }
        return (container, record)
    }

    /// Whether a prepared task's container has other binds or anonymous volumes than it would get now.
    private func isOutdated(_ task: ClusterTask, boundTo sources: [FileIdentity?]?) async throws -> Bool {
        let container = ContainerTasks.containerID(of: task.id)
        if volumes.hasOutdatedVolume(container, bindings: task.volumeBindings) { return true }
        return try await boundSources(of: asOnThisNode(task)) != sources
    }

    /// - Parameter isEnding: whether the machine is going down.
    func start(_ id: TaskID, isEnding: @Sendable () async -> Bool = { false }) async throws -> ContainerStatus {
        if let (secrets, configs, sources) = provisional.withLock({ $0.removeValue(forKey: id) }),
            try await isOutdated(find(id).record.task, boundTo: sources)
        {
            let (container, record) = try find(id)
            await host.end(container, of: id)
            var task = record.task
            task.desiredState = .running
            _ = try await prepare(task, secrets: secrets, configs: configs, Preparation())
        }
        let (prepared, record) = try find(id)
        var container = prepared
        do {
            try await volumes.awaitArrival(of: container.id)
            try await volumes.awaitHandover(to: container.id)
            try volumes.checkBindings(record.task.volumeBindings, of: container.id)
            if let (made, configuration) = unconnected.withLock({ $0.removeValue(forKey: id) }) {
                try await host.connect(made)
                await noteLoneAddress(of: made.task, configuration)
            }
            if let configuration = unjoined.withLock({ $0.removeValue(forKey: id) }) {
                container = try await join(record.task, configuration)
            }
            try await network.takePorts(for: id)
            if record.task.isOfCommand { try await awaitClient(of: record.task) }
            try await start(container, of: record.task, isEnding: isEnding)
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
        let scoring = Task { [policy = OutOfMemoryPolicy(record.task.spec)] in await policy.follow(container) }
        defer { scoring.cancel() }
        let resolving = Task { [host, spec = record.task.spec] in
            if spec.predefinedNetwork == .host { await host.followResolverOfNode(in: container, spec.container.dns) }
        }
        defer { resolving.cancel() }
        // Emit the `die` event before the unmounts, which may wait for a volume plugin. An error is ignored here,
        // because `awaitEnd` throws it again.
        if let exit = try? await container.wait() { tell(record.task, .ended(exit)) }
        var exit = ContainerExit(try await host.awaitEnd(of: container, id, named: record.task.name))
        forgetBoundFiles(of: id)
        exit.wasToldToStop = container.wasToldToStop
        exit.outlastedGrace = container.outlastedGrace && exit.code == 128 + Signal.kill
        return exit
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
        try await volumes.forgetTransfers()
    }

    /// Runs a health check; nil if the container has exited.
    /// The exit code is also set for a program that did not start, where Docker's log has -1.
    func probe(_ task: TaskID, _ check: Healthcheck, timeout: Duration) async -> (
        log: Docker.Health.Probe, exitCode: Int32?
    )? {
        guard let container = container(of: task) else { return nil }
        var code: Int32?
        let probe = await host.probe(container, check.test, timeout: timeout) { code = $0 }
        return probe.map { ($0, code ?? $0.completedExitCode) }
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
    ///
    /// - Parameter isRelieved: whether another task serves. Only then does the signal wait for requests under way.
    func stop(_ task: TaskID, signal: String, grace: Duration, isRelieved: @Sendable () async -> Bool) async throws {
        guard let container = container(of: task) else { return }
        let name = signal.isEmpty ? await imageStopSignal(of: task) : signal
        await awaitRequests(of: records[task]?.task.ownerTask ?? task, in: container, within: grace, while: isRelieved)
        if grace > .zero { await awaitSidecars(of: task) }
        let rest = await runStopHooks(of: task, in: container, grace: grace)
        try await container.stop(signal: Signal.number(name) ?? Signal.terminate, grace: rest)
    }

    private func imageStopSignal(of task: TaskID) async -> String {
        // By id: the name may refer to another image by now.
        guard let image = records.image(of: task)?.description ?? records[task]?.task.spec.container.image else {
            return ""
        }
        return (try? await images.inspect(image).config.stopSignal) ?? ""
    }

    /// Removes an ended task's container with its files, and keeps the end of its log. The task keeps its record, image
    /// and volumes, which its successor may need, until the managers forget it.
    public func removeContainer(of task: TaskID) async throws {
        let id = ContainerTasks.containerID(of: task)
        containers.withLock { _ = $0.removeValue(forKey: task) }
        healthLogs.withLock { $0[task] = nil }
        handshakes.withLock { $0[task] = nil }
        provisional.withLock { $0[task] = nil }
        unconnected.withLock { $0[task] = nil }
        unjoined.withLock { $0[task] = nil }
        pendingSteps.withLock { $0[task] = nil }
        forgetBoundFiles(of: task)
        bindWrites.forget(task)
        await host.leaveNetworks(task)
        try await removals.take(id) { [self] in
            let shown = record(ofContainer: id)
            if let shown, !shown.task.isOfCommand { try await keepLog(of: shown) }
            try await host.remove(id)
            if let shown { tell(shown.task, .removed) }
        }
    }

    /// Removes the container and its resources. Succeeds for a task that was never prepared.
    func remove(_ task: TaskID) async throws {
        let id = ContainerTasks.containerID(of: task)
        try await removeContainer(of: task)
        // Only tasks of removed services have a desired state other than `shutdown` here: they are marked for removal
        // or simply unassigned.
        let removed = records[task].flatMap { $0.task.desiredState == .shutdown ? nil : $0.task.serviceID }
        try await volumes.release(id, isSlotGone: removed != nil)
        if let removed, removed.value != 0 { volumes.abandon(removed) }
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
            // Subtract the inactive page cache, whose counter has different names in cgroup v1 and v2.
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
        if !network.areExitsClosed { host.forwardLog(record.logDriver, from: source) }
    }

    /// The task's log, oldest line first. It ends at the last line or, when following, when the task exits.
    public func logs(of task: TaskID, _ query: LogQuery) throws -> TaskLog {
        TaskLog(try keptLogs.lines(of: task) ?? runtime.log(of: ContainerTasks.containerID(of: task)), query)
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
    var imagePorts: Set<UInt16>
    /// It has inherited an anonymous volume that another task still has.
    var sharesSlotVolume: Bool
    /// See ``TaskRecord/importFolders``.
    var newDatabaseFolders: [String] = []
}

extension Healthcheck {
    /// Converts an image's health check; unset fields become zero.
    public init(_ image: ImageHealthcheck) {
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

extension ContainerTasks {
    /// Resolves the node-specific parts of a spec: the host's address in its hosts entries, and placeholders in its
    /// mounts.
    public func asOnThisNode(_ task: ClusterTask) -> ClusterTask {
        var own = task.withOwnMounts(on: identity)
        own.spec.container = own.spec.container.withHostGateway(NodeNetwork.hostAddress.description)
        return own
    }

    /// Logs the limits that this node's kernel does not support. They are ignored, as for plain containers.
    private func reportMissing(_ limits: CgroupLimits, of task: ClusterTask) async {
        guard task.spec.container.hasHostSettings else { return }
        do {
            for option in try await runtime.missing(limits) {
                log.warning("task \(task.name) is without \(option): this node's kernel does not support it")
            }
        } catch { log.error("limits of task \(task.name): \(error)") }
    }
}

/// The images of tasks' containers.
extension ContainerTasks {
    /// Pulls an image unless it is present. A present tag is not checked for updates: a service's reference is normally
    /// pinned by digest.
    func image(_ name: String, for task: ClusterTask, _ steps: Preparation) async throws -> ImageSummary {
        let reference = try TaskFailure.checkingSpec { try ImageReference(parsing: name) }
        if await images.contains(reference) { return try await images.inspect(name) }
        do {
            return try await pull(reference, named: name, for: task, steps)
        } catch { throw TaskFailure(error, .imageUnavailable) }
    }

    private func pull(
        _ reference: ImageReference, named name: String, for task: ClusterTask, _ steps: Preparation
    ) async throws -> ImageSummary {
        var attempts = RegistryAttempts(
            for: name, of: task.spec.container, service: task.serviceName, logins: task.logins)
        while true {
            let credentials = attempts.account.map { RegistryCredentials(username: $0.username, password: $0.password) }
            steps.begin(.pull(reference, credentials))
            do {
                let image = try await images.pullForTask(reference, credentials: credentials) { isPaused in
                    steps.proceed(
                        to: isPaused ? .rateLimit(registry: reference.registry) : .pull(reference, credentials))
                }
                if let warning = attempts.warning { log.warning("\(warning)") }
                return image
            } catch let failure as Failure {
                do throws(Failure) {
                    try attempts.retry(after: failure)
                } catch {
                    steps.proceed(to: .pull(reference, nil))
                    let image = try await images.copy(reference, runBy: task.serviceID.description, after: error)
                    log.warning("task \(task.name) has its image from another node: \(error)")
                    return image
                }
            }
        }
    }

    /// The images that unfinished tasks run or mount, and those of each service's last finished task here. A
    /// replacement or a job's next run usually needs the same image, which may not be in any registry.
    public var imagesInUse: [ContentDigest: ImageUser] {
        let users = (records.unended + records.lastEnded).flatMap { record in
            let task = record.task
            let (name, id) = ("\(task.name).\(task.id)", ContainerTasks.containerID(of: task.id))
            let user: ImageUser =
                record.phase == .ended ? .container(name: name, id: id) : .runningContainer(name: name, id: id)
            return records.images(of: task.id).map { ($0, user) }
        }
        return Dictionary(users) { min($0, $1) }.merging(standbyImages.withLock { $0 }) { min($0, $1) }
    }

    /// The ids of the images that the task mounts, by target path.
    func mountedImages(of task: ClusterTask, _ steps: Preparation) async throws -> [String: ContentDigest] {
        var found: [String: ContentDigest] = [:]
        for mount in task.spec.container.mounts {
            guard case .image(let name) = mount.source else { continue }
            found[mount.target] = try await image(name, for: task, steps).id
        }
        return found
    }
}

extension LocalImages {
    /// Like ``layersForMount(imageID:)``, for several images; keys are preserved.
    public func layersForMount(imageIDs: [String: ContentDigest]) throws -> [String: [String]] {
        try imageIDs.mapValues { try layersForMount(imageID: $0) }
    }
}

/// A service's post_start and pre_stop hooks.
extension ContainerTasks {
    /// - Throws: ``TaskFailure`` naming the first hook that fails, unless the container itself has exited meanwhile.
    private func runStartHooks(of task: ClusterTask, in container: Container) async throws {
        for hook in task.spec.container.startHooks {
            guard let fault = await fault(of: hook, in: container, within: WorkerLimits.startHookTime) else { continue }
            // If the container has exited, report that exit instead of the hook that died with it.
            if try await container.wait(upTo: WorkerLimits.containerEndWait) != nil { return }
            throw TaskFailure(ofStartHook: fault)
        }
    }

    /// Runs the pre_stop hooks. The container is stopped afterwards even if they fail.
    ///
    /// - Returns: the remaining grace period.
    private func runStopHooks(of task: TaskID, in container: Container, grace: Duration) async -> Duration {
        let hooks = records[task]?.task.spec.container.stopHooks ?? []
        guard !hooks.isEmpty, container.startedAt != nil, container.process.isAlive else { return grace }
        let end = Clock.now + grace
        for hook in hooks {
            let rest = end - Clock.now
            guard rest > .zero else {
                log.warning("task \(task): no time is left for pre_stop: \(hook.command.joined(separator: " "))")
                break
            }
            if let fault = await fault(of: hook, in: container, within: rest) {
                log.warning("task \(task): pre_stop: \(fault)")
            }
        }
        return max(end - Clock.now, min(grace, WorkerLimits.graceAfterHooks))
    }

    /// Runs a hook to completion.
    ///
    /// - Returns: nil if it exited with 0, otherwise a description of the failure.
    private func fault(of hook: ContainerHook, in container: Container, within limit: Duration) async -> String? {
        let name = hook.command.joined(separator: " ")
        do {
            return try await run(hook, in: container, within: limit).fault(of: name, within: limit)
        } catch { return "\(name): \(error)" }
    }

    private func run(
        _ hook: ContainerHook, in container: Container, within limit: Duration
    ) async throws -> ExecResult {
        let user = hook.user.isEmpty ? nil : hook.user
        let folder = hook.workingDirectory.isEmpty ? nil : hook.workingDirectory
        guard hook.isPrivileged else {
            return try await container.exec(
                hook.command, environment: hook.environment, user: user, workingDirectory: folder, timeout: limit,
                outputBytesMax: WorkerLimits.programOutputBytes)
        }
        var request = ProgramRequest(arguments: hook.command)
        request.environment = hook.environment
        request.user = user
        request.workingDirectory = folder
        request.isPrivileged = true
        let program = try await container.run(request)
        let code: Int32? = try await withTimeout(limit) { () -> Int32? in
            try await program.wait()
        } otherwise: {
            // The wait then sees the exit.
            Glibc.kill(program.pid, SIGKILL)
            return nil
        }
        return ExecResult(exitCode: code ?? -1, timedOut: code == nil, output: [], outputWasCut: false)
    }
}

extension TaskRecord {
    /// Whether the post_start hooks may have been running when the record was written.
    var isRunningStartHooks: Bool { phase == .starting && !task.spec.container.startHooks.isEmpty }
}

extension ContainerTasks {
    func addresses(of task: TaskID) -> [IPv4Address] {
        records[records[task]?.task.ownerTask ?? task]?.task.networks.map(\.address) ?? []
    }

    /// Enables or disables forwarding from this node's ports to the task.
    func admit(_ task: TaskID, _ isReady: Bool) async {
        do {
            try await network.admit(task, isReady)
        } catch { log.error("ports of this node that lead to task \(task): \(error)") }
    }
}

/// The beginning and the end of a task's service to its clients.
extension ContainerTasks {
    /// The TCP ports at which clients reach the task's program, and its other ones; nil if it has exited.
    func listeningPorts(of task: TaskID) async -> (open: Set<UInt16>, local: [UInt16: String])? {
        try? await container(of: task)?.listeningPorts(at: clientAddresses(of: task))
    }

    /// False only if it is certain that the task listens at no TCP or UDP port.
    func mayListen(_ task: TaskID) async -> Bool { (try? await container(of: task)?.hasListener()) ?? true }

    /// False only if it is certain that the task has no client at these or its open ports.
    func mayHaveClient(_ task: TaskID, at ports: Set<UInt16>) -> Bool {
        (try? container(of: task)?.mayHaveClient(at: ports)) ?? true
    }

    /// Returns when the front door has no request under way at a task that the managers have withdrawn. Entry nodes
    /// close their idle connections to such a task, so each one that is left carries a request.
    private func awaitRequests(
        of task: TaskID, in container: Container, within limit: Duration, while isRelieved: @Sendable () async -> Bool
    ) async {
        let ports = routedPorts(of: task)
        guard !ports.isEmpty, let record = records[task], record.task.desiredState > .running || record.isForgotten,
            record.status.state == .running, record.status.container?.health != .unhealthy,
            let addresses = ingress(of: task)?.network.allocation?.nodeAddresses
        else { return }
        let (nodes, deadline) = (Set(addresses.values), Clock.now + limit)
        var backoff = WorkerLimits.requestPolls
        while Clock.now < deadline, await isRelieved(), let sockets = try? container.sockets(),
            sockets.contains(where: { ports.contains($0.port) && $0.isOpen(to: nodes) })
        {
            do { try await Clock.sleep(for: backoff.next()) } catch { return }
        }
    }

    func routedPorts(of task: TaskID) -> Set<UInt16> {
        records[task].map { Set($0.task.httpPorts(in: $0.status.container).values) } ?? []
    }

    private func ingress(of task: TaskID) -> (network: Network, address: IPv4Address)? {
        for attachment in records[task]?.task.networks ?? [] {
            guard let network = networks.withLock({ $0[attachment.network] }), network.spec.isIngress else { continue }
            return (network, attachment.address)
        }
        return nil
    }

    /// The front door and published ports lead to a task's address in the ingress network, if it has one, and from
    /// there to its first address, which is that of its host name.
    func clientAddresses(of task: TaskID) -> [IPv4Address] {
        let all = addresses(of: task)
        guard let entrance = ingress(of: task)?.address else { return all }
        return [entrance] + Array(all.prefix(1))
    }
}

import AgentCore
import ClusterModel
import ClusterWire
import ContainerFiles
import ContainerRuntime
import DockerSchema
import EnginePorts
import Glibc
import ImageBuild
import ImageStore
import LinuxSystem
import LocalContainers
import LogReading
import Logging
import NodeNetwork
import NodeProbes
import OverlayProtocol
import Primitives
import SettingParsers
import Synchronization
import TaskLogs
import Telemetry
import VolumeStore
import WorkerNode

/// This machine's images, volumes, containers and host information.
final class Machine: NodePort {
    private let settings: DaemonSettings
    private let log: Logger
    private let runtime: ContainerRuntime
    let images: ImageAdapter
    let volumes: VolumeAdapter
    let nodeVolumes: NodeVolumes
    var unsentVolumes: [NodeVolume] { nodeVolumes.unsent }
    private let network: NodeNetwork
    /// The networks of plain containers.
    let networks: LocalNetworks
    private let tasks = RunningTasks()
    var taskContainers: [TaskContainer] { tasks.containers }
    private let events: EventHub
    private let plain: PlainContainers
    var allContainers: NodeContainers { NodeContainers(plain: plain, tasks: tasks, images: images.store, execs: execs) }
    private let execs = ExecTable()
    let shortfalls = ShortfallWatch()
    private let devices: DeviceWatch = DeviceWatch()
    private let fileWork: ContainerFiles
    /// The cgroup limits that the kernel lacks. Cached, because the kernel does not change while the daemon runs.
    private let missingLimits = Mutex<Set<String>?>(nil)
    let builds: BuildAdapter
    let keptLogs: KeptLogs
    var containerFiles: ContainerFileAdapter {
        ContainerFileAdapter(
            files: fileWork, containers: allContainers, images: images, plain: plain,
            tasks: runtime, running: tasks, sockets: settings.sockets)
    }

    static let engineVersion = EngineVersion.current.description
    private let engineID: String

    init(settings: DaemonSettings, log: Logger) throws {
        self.settings = settings
        self.log = log
        let events = EventHub()
        self.events = events
        nodeVolumes = NodeVolumes(folder: settings.volumesFolder, log: log) { event in
            events.publish(
                NodeEvent(
                    kind: "volume", action: event.action, id: event.volume, attributes: event.attributes,
                    time: Clock.wallTime))
        }
        volumes = VolumeAdapter(volumes: nodeVolumes)
        images = ImageAdapter(tasks: tasks, events: events)
        fileWork = try ContainerFiles()
        network = NodeNetwork(
            runFolder: "\(settings.run)/network", accessLogFile: "\(settings.state)/http/access.log",
            cgroup: try Cgroup(layout: .ofThisNode(), path: settings.cgroupParent).child("network")
        ) { log.warning("\($0)") }
        networks = try LocalNetworks(
            network, folder: "\(settings.state)/engine/networks", containers: "\(settings.state)/containers",
            bridgeIPv6: settings.bridgeIPv6, tasks: tasks, events: events, log: log)
        let appArmor = AppArmor(marker: "\(settings.state)/apparmor-default")
        runtime = try settings.runtime(for: "tasks", appArmor: appArmor)
        plain = try PlainContainers(
            runtime: try settings.runtime(for: "containers", appArmor: appArmor),
            folder: "\(settings.state)/engine/containers", sockets: settings.sockets, logs: settings.logs,
            images: images.store, volumes: nodeVolumes, networks: networks, tasks: tasks, events: events, log: log)
        engineID = Machine.engineID(folder: "\(settings.state)/engine", log)
        keptLogs = try KeptLogs(folder: "\(settings.state)/logs", log: log)
        builds = BuildAdapter(maker: plain.maker, images: images, keptLogs: keptLogs, events: events, log: log)
        tasks.set(plain)
    }

    /// A UUID that is stable for this state directory, independent of cluster membership.
    private static func engineID(folder: String, _ log: Logger) -> String {
        let path = folder + "/id"
        do {
            if File.exists(path) { return try File.readText(path) }
            let id = try File.readText("/proc/sys/kernel/random/uuid").filter { !$0.isNewline }
            try File.replace(path, with: Array(id.utf8))
            return id
        } catch {
            log.warning("this engine has no id: \(error)")
            return ""
        }
    }

    /// Performs the slow part of initialization.
    func open() async throws {
        try nodeVolumes.open()
        let store = try await LocalImages.open(
            folder: "\(settings.state)/images", insecureRegistries: settings.insecureRegistries,
            proxies: try ProxySettings { name in getenv(name).map { String(cString: $0) } },
            mirrors: settings.mirrors, makesLayerImages: settings.makesLayerImages,
            warn: { [log] in log.warning("\($0)") })
        if settings.makesLayerImages, !store.makesLayerImages {
            log.warning("layers become folders in spite of --layer-images: this kernel has no EROFS below overlays")
        }
        images.set(store)
        try await images.store().ask(images.cluster)
        builds.set(
            try await ImageBuilder.open(
                folder: "\(settings.state)/build", images: try images.store(), files: fileWork, log: log))
        try await network.start()
        await shortfalls.measureMachine(runtime)
        try await plain.restore()
    }

    /// Watches the machine's memory and shortfalls, until cancelled.
    func watch() async {
        async let measuring: Void = shortfalls.run(runtime, tasks)
        // The daemon does not start without cgroups.
        if let parent = try? Cgroup(layout: .ofThisNode(), path: settings.cgroupParent) {
            await ThrashingGuard(containers: parent.child("containers"), log: log).run()
        }
        await measuring
    }

    /// Configures networking for a node that is not in a cluster.
    func standAlone() async {
        await networks.cluster.enter(.alone)
        do { try await network.leave() } catch {
            log.error("cannot clear the networks of a former cluster away: \(error)")
        }
    }

    /// Stops the plain containers for a machine shutdown; see ``Daemon/endContainers()``.
    func endPlainContainers() async { await plain.endAll() }

    /// Shuts down, cancelling pulls in progress. No method may be called afterwards.
    func close() async {
        await plain.stop()
        await network.stop()
        do { try await images.store().shutdown() } catch { log.debug("the image store is not closed: \(error)") }
    }

    /// Remounts the API socket in containers that still have the socket of an earlier daemon run.
    func renewMounts(ofSocket path: String) async {
        for runtime in [runtime, plain.maker.runtime] {
            do {
                for (_, failure) in try await runtime.renewMounts(ofSocket: path) { log.error("\(failure)") }
            } catch { log.error("containers may have lost the API's socket: \(error)") }
        }
    }

    private var overlayKeyFile: OverlayKeyFile { OverlayKeyFile(path: "\(settings.run)/network/overlay.key") }

    func tasks(for membership: NodeMembership, _ identity: PeerIdentity) async throws -> ContainerTasks {
        let overlayKeys = try overlayKeyFile.load()
        let network = ClusterNetwork(
            network,
            .init(
                cluster: identity.cluster, node: identity.node, underlayAddress: membership.boundDataPath,
                dataPathPort: membership.dataPathPort, keys: overlayKeys))
        let endpoint = HostPort.join(membership.dataPathAddress, Int(membership.dataPathPort))
        let names = NodeNames(identity.node, try await description())
        let tasks = try ContainerTasks(
            runtime: runtime, images: try images.store(), volumes: nodeVolumes,
            recordsFolder: "\(settings.state)/records", network: network,
            identity: names, sockets: settings.sockets, logs: settings.logs, keptLogs: keptLogs, log: log,
            tell: { [events] task, notice in
                for event in NodeEvent.all(notice, of: task) { events.publish(event) }
            },
            plainContainer: { [plain] text in
                guard let id = ContainerID(text) else { return nil }
                return try? await plain.process(id)
            },
            plainMounts: { [plain] in await plain.mounts() }
        ) { [self] in
            var description = try await description()
            description.overlayKey = overlayKeys.publicKey.bytes
            description.overlayEndpoint = endpoint
            description.agentPort = membership.agentPort
            description.otherAddresses = Interfaces.all().filter(\.isShared).map(\.address.description)
                .filter { $0 != membership.dataPathAddress }
            description.routes = await networks.routes()
            description.routes?.shortfalls = shortfalls.all
            let found: DeviceWatch.Report = devices.current
            description.deviceNames = found.names
            description.deviceFaults = found.faults
            description.volumes = nodeVolumes.settled
            description.removedVolumes = nodeVolumes.removed
            description.frontDoor = network.doorStatus
            return description
        }
        self.tasks.set(tasks)
        return tasks
    }

    func conditionWatch() throws -> ConditionWatch {
        ConditionWatch(
            folder: settings.state, cgroup: try Cgroup(layout: .ofThisNode(), path: settings.cgroupParent),
            network: network, images: try images.store(), log: log
        ) { [tasks, folder = settings.state] in await tasks.current?.diskUsers(besides: folder) ?? [] }
    }

    func forgetTasks() {
        removeTree("\(settings.state)/records")
        keptLogs.trim(toBytes: 0)
    }

    /// Removes the overlay key, so that the next cluster gets a new one.
    func forgetOverlayKey() {
        do { try File.remove(overlayKeyFile.path) } catch { log.warning("the overlay's key is not removed: \(error)") }
    }

    func removeTree(_ path: String) {
        do {
            if File.exists(path) { try File.removeTree(path) }
        } catch { log.error("cannot remove \(path): \(error)") }
    }

    // MARK: Host information

    private var hostname: String {
        var name = utsname()
        uname(&name)
        return text(of: name.nodename)
    }

    private func text<Tuple>(of tuple: Tuple) -> String {
        withUnsafeBytes(of: tuple) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
    }

    func description() async throws -> NodeDescription {
        var name = utsname()
        uname(&name)
        return NodeDescription(
            hostname: text(of: name.nodename), architecture: text(of: name.machine),
            resources: Resources(
                nanoCPUs: Int64(MachineSize.cpus) * 1_000_000_000, memoryBytes: MachineSize.memoryBytes,
                generic: settings.genericResources),
            engineVersion: Machine.engineVersion, engineLabels: settings.labels)
    }

    func facts() async -> NodeFacts {
        var name = utsname()
        uname(&name)
        let release = (try? File.readText("/etc/os-release")) ?? ""
        let system = release.split(separator: "\n").first { $0.hasPrefix("PRETTY_NAME=") }
        var facts = NodeFacts(
            hostname: text(of: name.nodename), cpus: MachineSize.cpus, memoryBytes: MachineSize.memoryBytes,
            kernelVersion: text(of: name.release),
            operatingSystem: system.map { $0.dropFirst("PRETTY_NAME=".count).filter { $0 != "\"" } } ?? "Linux",
            architecture: text(of: name.machine),
            cgroupVersion: File.exists("/sys/fs/cgroup/cgroup.controllers") ? 2 : 1, rootFolder: settings.state,
            engineVersion: Machine.engineVersion, labels: settings.labels)
        facts.subnets = hostRoutes()
        facts.routes = await networks.clusterRoutes
        facts.engineID = engineID
        facts.deviceNames = devices.current.names
        for mirror in settings.mirrors { facts.mirrors[mirror.registry, default: []].append(mirror.url) }
        facts.logDriver = settings.logs.driverName
        if AppArmor.isEnabled, runtime.appArmor.isDefault {
            do {
                try await runtime.prepare(appArmorProfile: AppArmor.defaultProfile)
                facts.appArmorProfile = AppArmor.defaultProfile
            } catch { facts.warnings.append("containers run without AppArmor: \(error)") }
        }
        do {
            var missing = missingLimits.withLock { $0 }
            if missing == nil { missing = Set(try await runtime.missing(Machine.usualLimits)) }
            missingLimits.withLock { [missing] in $0 = missing }
            facts.missingLimits = missing ?? []
        } catch { log.warning("cannot find out which limits this node's kernel knows: \(error)") }
        return facts
    }

    /// One value for each commonly used limit, to probe for kernel support.
    private static let usualLimits: CgroupLimits = {
        var limits = CgroupLimits(
            cpuNanos: 1, cpuShares: 1, memoryBytes: 1, memoryReservationBytes: 1, memoryAndSwapBytes: 1, pids: 1,
            cpus: "0")
        limits.survivesOutOfMemory = true
        return limits
    }()

    func containers() async throws -> [ContainerRecord] {
        guard let tasks = tasks.current else { return [] }
        let imageIDs = Dictionary(
            (try await images.list()).flatMap { image in image.tags.map { ($0, image.id) } }
        ) { first, _ in first }
        return tasks.recordsOfContainers.map { id, record in
            ContainerRecord(
                record, id: id, imageID: imageIDs[record.task.spec.container.image] ?? "")
        }
    }

    func dockerContent() async -> Docker.DaemonContent? { await DockerNeighbor.content(besides: settings.socket) }

    // MARK: Network

    func networkCheck() async throws -> Docker.NetworkCheck {
        let findings = try await network.check()
        var check = Docker.NetworkCheck(NodeID: "", Hostname: hostname, Differences: findings.differences)
        check.Dropped = findings.counters?.dropped
        check.SendFailures = findings.counters?.failedSends
        check.Paths = findings.paths?.map { Docker.NetworkCheck.Path($0) }
        check.Refused = findings.refusals.map {
            Docker.NetworkCheck.Refusal(
                Sender: $0.sender, Address: $0.address, Transport: $0.transport, Port: $0.port, Packets: $0.packets,
                Time: (Clock.wallTime - $0.age).rfc3339)
        }
        check.Repairs = findings.repairs.map {
            Docker.NetworkCheck.Repair(Difference: $0.difference, Time: $0.time.rfc3339, Count: $0.count)
        }
        return check
    }

    func accessLog(host: HostName?, tail: Int?, follow: Bool) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        let path = try await network.accessLogFile()
        return try await AccessLogReader.pieces(of: path, host: host, tail: tail, follow: follow)
    }

    var containerCounts: RuntimeMetrics { runtime.figures }
    func networkCounters() async throws -> NetworkCounters { try await network.counters() }
    func doorRival(at port: UInt16) async -> String? { await network.doorRival(at: port) }
    func responses() async -> [ResponseCounts] { await network.responses() }
    func writeResponses(to exposition: inout Exposition) async { await network.writeResponses(to: &exposition) }

    /// The overlay MTU in bytes, as derived from this machine's underlay.
    func overlayMTU(_ membership: NodeMembership) -> UInt16 {
        let underlay = Underlay.mtu(of: membership.dataPathAddress, toward: [])
        return NetworkAllocation.mtu(underlay: underlay ?? NetworkAllocation.greatestUnderlay)
    }

    /// The IPv4 subnets of this machine's interfaces.
    func hostRoutes() -> [IPv4Network] {
        Interfaces.all().compactMap { entry in
            guard case .v4(let address) = entry.address else { return nil }
            return IPv4Network(address: address, prefixLength: entry.prefixLength)
        }
    }
}

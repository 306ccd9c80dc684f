import Access
import BuildKitAPI
import ClusterModel
import ClusterState
import ClusterWire
import ContainerAPI
import EngineAPI
import EngineCore
import FoundationEssentials
import Glibc
import ImageAPI
import LinuxSystem
import LocalContainers
public import Logging
import ManagerNode
import MonitorAPI
import NodeNetwork
import Orchestration
import Placing
import Primitives
import Synchronization
import Updating
import WorkerNode

/// The top-level object of a node. Owns the state directory, the API and, once the node is a member, its runtime.
public actor Daemon {
    enum State {
        /// Not in a cluster.
        case outside
        /// The node's keys are locked until an operator unlocks them. Containers keep running.
        case locked(LockedNode, LocalAgent)
        case member(NodeRuntime, LocalAgent, Task<Void, any Error>)
    }

    let settings: DaemonSettings
    let folder: StateFolder
    let log: Logger
    let machine: Machine
    let imageChecker: ImageChecker
    lazy var stateSaver = StateSaver(self)
    /// The marks of the node's sessions. They outlive a restart of the runtime, because the managers may not have
    /// noticed yet that the previous session has ended.
    private let marks = SessionMarkBook()
    /// Kept in a mutex because every request reads it, which is not worth an actor hop.
    private nonisolated let held = Mutex(State.outside)
    private var isChanging = false
    /// Whether the change in progress is an address change started by the daemon itself.
    private var isMoving = false
    private nonisolated let nodeFailure = Mutex<Failure?>(nil)
    private let nodeEnd: (stream: AsyncStream<Failure>, source: AsyncStream<Failure>.Continuation)
    /// Makes ``runManagerDuties(_:)`` look at the node's role. It would otherwise miss a new cluster's first failures.
    nonisolated let roleChecks = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    /// Polling interval while waiting for an address change to finish.
    private static let movePollInterval = Duration.milliseconds(50)
    /// Delay between a node failure and the daemon's exit, so that requests in flight can return the error.
    private static let exitDelay = Duration.seconds(1)

    /// - Throws: ``Failure`` if the state directory is unusable or in use by another daemon.
    public init(settings: DaemonSettings, log: Logger) throws {
        self.settings = settings
        self.log = log
        let (stream, source) = AsyncStream.makeStream(of: Failure.self, bufferingPolicy: .bufferingOldest(1))
        nodeEnd = (stream, source)
        folder = try StateFolder(settings.state)
        machine = try Machine(settings: settings, log: log)
        imageChecker = ImageChecker(images: machine.images)
    }

    /// Runs until the node or the API fails. The service manager is expected to restart the daemon then.
    public func run() async throws {
        // Create the socket first: containers that start before the API is serving may mount it.
        let socket = try RunFolder.openSocket(settings)
        let viewSocket = try RunFolder.openViewSocket(settings)
        try await machine.open()
        let watching = Task { [machine] in await machine.watch() }
        defer { watching.cancel() }
        do {
            try await serve(socket, viewSocket)
        } catch {
            await machine.close()
            throw error
        }
        await machine.close()
    }

    private func serve(_ socket: LocalSocket, _ viewSocket: LocalSocket) async throws {
        let managersSocket = try RunFolder.socket(at: settings.containersSocket, mode: 0o600)
        try await resume()
        // Must come after `resume()`, when the tasks that run here are known.
        let collector = DiskCollector(machine: machine, settings: settings, log: log)
        try await machine.images.begin(.init(collector: collector) { [self] in await imageNeeds(of: $0) })
        let readings = MetricsAdapter(daemon: self, node: machine, state: settings.state)
        let curves = CurveRecorder(containers: machine.allContainers, metrics: readings)
        let dashboard = DashboardKeeper(settings: settings, log: log)
        let users = userListeners()
        let api = EngineAPI(
            cluster: ClusterAdapter(daemon: self), images: machine.images, volumes: machine.volumes, node: machine,
            containers: machine.allContainers, files: machine.containerFiles, networks: machine.networks,
            remote: RemoteContainers(daemon: self, own: machine.allContainers), builds: machine.builds,
            metrics: readings,
            registry: RegistryAdapter(images: machine.images), clusterVolumes: ClusterVolumeAdapter(daemon: self),
            backups: BackupAdapter(daemon: self), kitRestore: KitRestoreAdapter(daemon: self),
            notifications: NotificationSender(), imageChecks: imageChecker, identityProvider: ProviderAdapter(),
            storedFiles: StoredFileAdapter(
                files: machine.containerFiles.files, volumes: machine.nodeVolumes, containers: machine.allContainers,
                backups: BackupAdapter(daemon: self)),
            tryDNSProvider: { try await $0.tryDNSProvider() },
            doorRival: { [machine] in dashboard.serves(at: $0) ? nil : await machine.doorRival(at: $0) },
            dashboardFault: { dashboard.fault(of: $0) },
            appliedTables: { [self] in runtime?.manager?.tables }, userListeners: users, curves: curves,
            buildKit: { api in
                BuildKitServer(
                    builds: machine.builds, images: machine.images, networks: machine.networks,
                    folder: "\(settings.run)/builder"
                ) { try await api.push($0, progress: $1) }
            },
            warn: { [log] in log.warning("\($0)") },
            endContainers: { [self] in try await endContainers() },
            check: { spec, tables in
                let existing = tables.service(named: spec.name)
                try ServiceValidation.validate(spec, existing: existing, in: tables)
                try ServiceValidation.checkRepositories(spec, existing, tables, zones: SystemTimeZones.rules)
                try spec.checkSeccompProfile(replacing: existing?.spec)
                let warnings =
                    ServiceValidation.warningsOfAliases(in: spec)
                    + spec.warningsOfReplicaVolumes(replacing: existing?.spec)
                    + tables.warningsOfCommonVolumes(in: spec, of: existing)
                    + spec.warningsOfAutoUpdate
                guard let existing else { return warnings }
                return warnings + tables.warningsOfUnheardNodes(updating: existing)
                    + tables.warningsOfPlacement(updating: existing, to: spec)
                    + tables.warningsOfMajority(updating: existing, to: spec)
            })
        let saver = stateSaver
        var server = EngineServer(api: api, socket: socket, secure: settings.secure, logger: log) { [machine] in
            await machine.renewMounts(ofSocket: socket.path)
            ServiceNotice.ready()
        }
        server.namesAccounts = true
        let forViewers = EngineServer(api: api.acting(as: .viewSocket), socket: viewSocket, logger: log) { [machine] in
            await machine.renewMounts(ofSocket: viewSocket.path)
        }
        let forManagers = EngineServer(
            api: api, socket: managersSocket, scope: .containers, logger: log)
        log.info("swarmd is ready on \(socket.path)")
        do {
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { [server] in try await server.run() }
                group.addTask { try await users.run(serving: api) }
                group.addTask { [self] in try await dashboard.run { self.runtime } }
                group.addTask { try await forManagers.run() }
                group.addTask { try await forViewers.run() }
                if let buildKit = api.imageAPI.buildKit { group.addTask { try await buildKit.run() } }
                group.addTask { [self] in await followAddress() }
                group.addTask { await api.nodeEvents.run() }
                group.addTask { try await curves.run() }
                group.addTask { try await collector.run() }
                group.addTask { try await saver.run() }
                group.addTask { [self, api] in try await runManagerDuties(api) }
                if let webhooks = settings.webhooks { group.addTask { [self, api] in try await serve(webhooks, api) } }
                if let metrics = settings.metrics {
                    group.addTask { [api, log] in
                        try await metrics.run(api, log) { PortOwner.of($1, at: HostBinding($0) ?? .everywhere) }
                    }
                }
                group.addTask { [nodeEnd] in
                    for await failure in nodeEnd.stream {
                        try await Clock.sleep(for: Daemon.exitDelay)
                        throw failure
                    }
                }
                defer { group.cancelAll() }
                try await group.next()
            }
        } catch {
            await stop()
            throw error
        }
        await stop()
    }

    // MARK: Starting and stopping

    /// Resumes the membership recorded in the state directory.
    func resume() async throws {
        switch try folder.loadIdentity() {
        case .none: await machine.standAlone()
        case .locked(let node):
            let agent = try await pickUp(try relocated(node.membership), node.identity)
            set(.locked(node, agent))
            log.notice("this manager is locked: \(Remedy.unlock) lets it take part; its containers go on")
        case .open(let membership, let credentials, let keys):
            try await start(try relocated(membership), credentials, keys)
        }
    }

    /// The membership with the node's current addresses, after a start or an address change.
    private func relocated(_ known: NodeMembership) throws -> NodeMembership {
        try Relocation(told: settings.advertiseAddress, interfaces: Interfaces.all())
            .settle(known, in: folder, log: log)
    }

    /// Restores the tasks' containers. This precedes loading the Raft log, so that their names resolve at once however
    /// long the log is.
    ///
    /// Each start records which interface has the advertised address, so that the node can detect a later address
    /// change.
    func pickUp(_ known: NodeMembership, _ identity: PeerIdentity) async throws -> LocalAgent {
        var membership = Relocation(told: nil, interfaces: Interfaces.all()).notingInterfaces(of: known)
        if membership.hardware.isEmpty { membership.noteHardware() }
        if membership.text != known.text {
            // The node must start on a full disk too. The next start tries again.
            do { try folder.write(membership.text, to: "identity/node.conf") } catch {
                log.warning("cannot record this node's interfaces: \(error)")
            }
        }
        membership.absent = Relocation.absentAddresses(of: membership)
        let tasks = try await machine.tasks(for: membership, identity)
        return try await LocalAgent.pickUp(
            membership, calling: settings.namedManagers, folder: folder, tasks: tasks, log: log)
    }

    /// Starts the node's runtime. If it fails later, the daemon exits.
    ///
    /// - Throws: ``Failure``; the agent is left unchanged.
    func begin(_ agent: LocalAgent, _ credentials: Credentials, _ keys: KeyRing) async throws {
        let surroundings = NodeRuntime.Surroundings(
            folder: folder, hostRoutes: machine.hostRoutes(), overlayMTU: machine.overlayMTU(agent.record.value),
            namedManagers: settings.namedManagers, containersSocket: settings.containersSocket, marks: marks,
            runFolder: settings.run, conditions: try machine.conditionWatch(),
            wipe: { [folder] all throws(Failure) in try folder.removeLogs(all: all) },
            setAside: { [folder] () throws(Failure) in try folder.setLogAside() })
        let images = try machine.images.store()
        let runtime = try await NodeRuntime.open(
            agent: agent, credentials: credentials, keys: keys, surroundings: surroundings, log: log)
        nodeFailure.withLock { $0 = nil }
        machine.images.cluster.enter(runtime)
        let keeper = ImageKeeper(runtime: runtime, images: machine.images.cluster, store: images, log: log)
        let task = Task {
            let keeping = Task { await keeper.run() }
            defer { keeping.cancel() }
            let routing = Task {
                await self.machine.networks.exchangeRoutes(through: runtime.worker) {
                    self.machine.shortfalls.all
                } onLearning: {
                    runtime.manager?.remember(clusterRoutes: $0)
                }
            }
            defer { routing.cancel() }
            do {
                try await runtime.run()
                throw Failure(.internal, "the services of this node have ended")
            } catch {
                // Cancellation is no failure: the node is leaving, or the daemon is exiting.
                if !Task.isCancelled { self.failed(error) }
                throw error
            }
        }
        set(.member(runtime, agent, task))
        await machine.networks.cluster.enter(.member(AttachmentCalls(runtime: runtime)))
    }

    func start(_ membership: NodeMembership, _ credentials: Credentials, _ keys: KeyRing) async throws {
        let agent = try await pickUp(membership, credentials.identity)
        do {
            try await begin(agent, credentials, keys)
        } catch {
            await agent.stop()
            throw error
        }
    }

    /// Stops participating in the cluster. Containers keep running.
    ///
    /// - Returns: the reason why the log may still be written to, or nil if writing has stopped.
    @discardableResult
    func stop() async -> Failure? {
        var hanging: Failure?
        switch state {
        case .outside: return nil
        case .locked(_, let agent): await agent.stop()
        case .member(let runtime, let agent, let task):
            task.cancel()
            _ = await task.result
            hanging = runtime.hanging
            await agent.stop()
        }
        set(.outside)
        return hanging
    }

    /// Like ``stop()``, for callers that modify the log afterwards.
    ///
    /// - Throws: ``Failure`` if the log may still be written to. The daemon then exits.
    func stopWriting() async throws(Failure) {
        guard let hanging = await stop() else { return }
        failed(hanging)
        throw hanging
    }

    /// Makes the daemon exit. After its restart, the state on disk is authoritative.
    func failed(_ error: any Error) {
        let failure = error as? Failure ?? Failure(.internal, "\(error)")
        nodeFailure.withLock { $0 = failure }
        nodeEnd.source.yield(
            Failure(failure.code, "this node has stopped taking part in the cluster: \(failure)"))
    }

    nonisolated var state: State { held.withLock { $0 } }

    private func set(_ state: State) { held.withLock { $0 = state } }

    nonisolated var runtime: NodeRuntime? {
        if case .member(let runtime, _, _) = state { runtime } else { nil }
    }

    nonisolated var failure: Failure? { nodeFailure.withLock { $0 } }

    // MARK: One change at a time

    func changing<Value: Sendable>(
        _ body: @Sendable (isolated Daemon) async throws -> Value
    ) async throws -> Value {
        // The daemon starts address changes by itself, so a request waits for one instead of being rejected. If the
        // address change fails, the daemon exits.
        while isChanging, isMoving { try await Clock.sleep(for: Daemon.movePollInterval) }
        guard !isChanging else {
            throw Failure(
                .unavailable, "this node is already joining, leaving or changing its swarm: try again in a moment")
        }
        isChanging = true
        defer {
            isChanging = false
            roleChecks.continuation.yield()
        }
        return try await body(self)
    }
}

/// The directory of the sockets.
enum RunFolder {
    /// Creates the directory and the API socket. The socket is not served yet.
    static func openSocket(_ settings: DaemonSettings) throws(Failure) -> LocalSocket {
        if mkdir(settings.run, 0o755) != 0 && errno != EEXIST {
            throw Failure(.unavailable, "cannot make \(settings.run): \(String(cString: strerror(errno)))")
        }
        if let group = settings.socketGroup, settings.socket.hasPrefix(settings.run + "/") {
            admit(group, to: settings.run)
        }
        return try socket(at: settings.socket, mode: 0o660, group: settings.socketGroup)
    }

    /// Creates the socket that can only view. Any user of a container may open it once it is mounted, whereas on the node
    /// its directory admits only those who may open the API's socket.
    static func openViewSocket(_ settings: DaemonSettings) throws(Failure) -> LocalSocket {
        let folder = settings.viewFolder
        guard mkdir(folder, 0o700) == 0 || errno == EEXIST,
            chown(folder, UInt32.max, settings.socketGroup ?? getegid()) == 0,
            chmod(folder, 0o710) == 0
        else { throw Failure(.unavailable, "cannot make \(folder): \(String(cString: strerror(errno)))") }
        return try socket(at: settings.viewSocket, mode: 0o666)
    }

    /// Lets the socket's group pass through the directory, which the container runtime creates for root alone. A
    /// failure leaves the socket to root.
    private static func admit(_ group: UInt32, to folder: String) {
        let permissions = (try? FileManager.default.attributesOfItem(atPath: folder))?[.posixPermissions]
        guard let mode = (permissions as? any BinaryInteger).map({ UInt32(truncatingIfNeeded: $0) }), mode & 0o001 == 0,
            chown(folder, UInt32.max, group) == 0
        else { return }
        _ = chmod(folder, mode & 0o707 | 0o010)
    }

    /// Creates a socket, replacing a stale one: the lock on the state directory proves that no other swarmd is running.
    static func socket(at path: String, mode: UInt32, group: UInt32? = nil) throws(Failure) -> LocalSocket {
        do throws(Errno) {
            return try LocalSocket(at: path, mode: mode, group: group)
        } catch .nameTooLong {
            throw Failure(.invalidArgument, "the socket's path \(path) is longer than 107 bytes")
        } catch { throw Failure(.unavailable, "cannot make the socket \(path): \(error)") }
    }
}

extension Daemon {
    /// Prepares for a machine shutdown: waits for replacements, withdraws tasks from DNS and published ports, stops all
    /// containers with their stop settings, and removes their networks. No container starts until the daemon is
    /// restarted.
    ///
    /// - Returns: warnings about standby copies that lack the last writes, and leases that will run out.
    /// - Throws: ``Failure`` `unavailable` while the node joins or leaves.
    private func endContainers() async throws -> [String] {
        try await changing { daemon in
            daemon.log.notice("this machine shuts down: its containers are stopped")
            let agent = daemon.localAgent
            let machine = daemon.machine
            var warnings = await agent?.worker.handOver() ?? []
            async let plain: Void = machine.endPlainContainers()
            await agent?.worker.end(inOrder: true)
            await plain
            warnings += await daemon.runtime?.transfers.flush() ?? []
            if let runtime = daemon.runtime, let manager = runtime.manager {
                warnings += await manager.awaitRebootLeases(of: runtime.id)
                await manager.awaitSuccessors(of: runtime.id)
            }
            for warning in warnings { daemon.log.warning("\(warning)") }
            await machine.standAlone()
            daemon.log.notice("no container runs here any more, until swarmd is started again")
            return warnings
        }
    }
}

/// Handles an address change while the daemon runs, such as a new DHCP lease or another network.
extension Daemon {
    /// Polling interval for the machine's addresses; well below the three missed heartbeats after which a node is
    /// marked down.
    private static let addressPollInterval = Duration.seconds(1)

    /// Runs until cancelled.
    private func followAddress() async {
        var seen: String?
        var lastComplaint: String?
        while !Task.isCancelled {
            try? await PollTimer.wait(Daemon.addressPollInterval)
            guard let agent = localAgent else { continue }
            let (membership, interfaces) = (agent.record.value, Interfaces.all())
            let isThere = interfaces.contains { $0.address.description == membership.host }
            let relocation = Relocation(told: isThere ? nil : settings.advertiseAddress, interfaces: interfaces)
            let (settled, complaint) = relocation.look(at: membership)
            if let complaint, complaint != lastComplaint { log.warning("\(complaint)") }
            lastComplaint = complaint
            let absent = isThere && membership.absent.isEmpty ? [] : Relocation.absentAddresses(of: membership)
            // Sockets outlast the loss of their address. Only the sole manager needs another way to itself then.
            let isSole = membership.knownManagers == [membership.advertiseAddress]
            let rebinds = isSole ? absent != membership.absent : membership.absent.contains { !absent.contains($0) }
            let stays =
                settled.advertiseAddress == membership.advertiseAddress
                && settled.dataPathAddress == membership.dataPathAddress
            let address = stays && !rebinds ? nil : settled.advertiseAddress
            // Addresses change one at a time, so act only on an address seen in two consecutive polls.
            if let address, address == seen, await !agent.worker.isEnding {
                do { try await move() } catch { log.warning("this node is not at \(address) yet: \(error)") }
            }
            seen = address
        }
    }

    private var localAgent: LocalAgent? {
        switch state {
        case .outside: nil
        case .locked(_, let agent), .member(_, let agent, _): agent
        }
    }

    /// Restarts the node at its new address. Containers keep running; the old connections are broken anyway.
    private func move() async throws {
        try await changing { daemon in
            daemon.isMoving = true
            defer { daemon.isMoving = false }
            let former = daemon.state
            try await daemon.stopWriting()
            do {
                switch former {
                case .outside: return
                // Reuse the keys in memory, so that an unlocked manager need not be unlocked again.
                case .member(let runtime, _, _):
                    try await daemon.start(
                        try daemon.relocated(runtime.membership), runtime.credentials.current, runtime.keys)
                case .locked: try await daemon.resume()
                }
            } catch {
                daemon.failed(error)
                throw error
            }
        }
    }
}

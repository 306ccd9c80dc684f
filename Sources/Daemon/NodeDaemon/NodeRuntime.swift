import ClusterModel
import ClusterState
import ClusterWire
import Consensus
import DurableLog
import GRPCCore
import LinuxSystem
import LocalContainers
import LogReading
import Logging
import ManagerNode
import NodeExchange
import NodeNetwork
import Primitives
import Synchronization
import VolumeStore
import WorkerNode

/// The running parts of a cluster member: its listener, its agent and, if it has that role, its manager.
final class NodeRuntime: Sendable {
    private let record: MembershipRecord
    let credentials: CredentialStore
    let keys: KeyRing
    let connections: NodeConnections
    let keeper: MembershipKeeper
    private let slot: ManagerSlot
    let worker: Worker
    let tasks: ContainerTasks
    let transfers: VolumeTransfers
    let conditions: ConditionWatch
    private let backups: VolumeBackups
    /// Held until ``run()`` passes it to the server.
    private let listener: Mutex<OwnedDescriptor?>
    private let containersSocket: String
    private let log: Logger
    private let hang = Mutex<Failure?>(nil)

    /// The reason why the log may still be written to although the node has stopped, or nil.
    var hanging: Failure? { hang.withLock { $0 } ?? keeper.hanging }
    var id: NodeID { credentials.current.identity.node }
    var membership: NodeMembership { record.value }
    var manager: Manager? { slot.manager }

    /// Host information and operations that a manager needs.
    struct Surroundings: Sendable {
        var folder: StateFolder
        var hostRoutes: [IPv4Network]
        var overlayMTU: UInt16
        /// Managers to contact at startup, in case all known ones have moved.
        var namedManagers: [String]
        /// The socket that serves managers' requests for this node's containers.
        var containersSocket: String
        var marks: SessionMarkBook
        /// The directory for files that must not outlive the machine's run.
        var runFolder: String
        var conditions: ConditionWatch
        /// Removes the log once this node is no longer a manager and, if `all`, also one that was set aside.
        var wipe: @Sendable (_ all: Bool) throws(Failure) -> Void
        /// Permanently and durably takes the log out of use, without deleting it.
        var setAside: @Sendable () throws(Failure) -> Void
    }

    /// Binds the node's ports and opens its stored state. ``run()`` then starts the services.
    ///
    /// - Throws: ``Failure``, after releasing everything except the agent.
    static func open(
        agent: LocalAgent, credentials: Credentials, keys: KeyRing, surroundings: Surroundings, log: Logger
    ) async throws -> NodeRuntime {
        let record = agent.record
        // A large log takes longer to load than a lease lasts, so a process that grants leases keeps the port meanwhile.
        var port: OwnedDescriptor?
        if !agent.worker.leases.hasStandIn { port = try await takePort(for: agent) }
        let credentials = CredentialStore(credentials) { Clock.wallTime }
        let own = record.value.translatedContact(of: credentials.current.identity.node, Interfaces.all())
        let connections = NodeConnections(credentials: credentials, own: own) { record.value.knownManagers }
        let slot = ManagerSlot()
        let parts = MembershipKeeper.Parts(
            open: { try openManager($0, credentials, keys, connections, surroundings, log) },
            wipe: surroundings.wipe, setAside: surroundings.setAside, folder: surroundings.folder)
        var loss: Failure?
        do {
            // Finish an interrupted demotion: the log must be removed before its key is stored unencrypted.
            if record.value.raftID == 0 { try surroundings.wipe(true) }
            loss = try LogMark(surroundings.folder).loss(of: record.value.raftID)
            if loss == nil, record.value.raftID != 0 { slot.set(try parts.open(record.value)) }
        } catch let failure as Failure where failure.isUnusableLog || failure.isDiskFull && record.value.raftID != 0 {
            // Continue as a worker: the node has to be running in order to become a manager again.
            loss = failure
        } catch {
            connections.close()
            throw error
        }
        if let manager = slot.manager {
            do {
                try await SelfRenewal(manager: manager, record: record, credentials: credentials, log: log).run()
            } catch let failure as Failure where failure.isDiskFull {
                // The keeper retries.
                log.warning("the node's certificate is not renewed yet: \(failure)")
            } catch {
                connections.close()
                try await manager.end()
                throw error
            }
        }
        if port == nil {
            do { port = try await takePort(for: agent) } catch {
                connections.close()
                try await slot.manager?.end()
                throw error
            }
        }
        guard let listener = port.take() else { throw Failure(.internal, "the node has no listener") }
        if let loss { log.error("this node is not a manager for now: \(loss)") }
        let keeper = MembershipKeeper(
            record: record, credentials: credentials, keys: keys, connections: connections, slot: slot,
            worker: agent.worker, marks: surroundings.marks, parts: parts, loss: loss, log: log
        ) {
            var description = try await agent.tasks.describe()
            description.certificate = try credentials.current.info()
            return description
        }
        return NodeRuntime(
            agent, credentials, keys, connections, keeper, slot, listener, surroundings, log)
    }

    private static func takePort(for agent: LocalAgent) async throws -> OwnedDescriptor {
        let address = agent.record.value.boundListener
        await agent.worker.leases.reclaimPort { (try? checkListening(address, besides: nil)) != nil }
        let listener = try listen(address)
        try SegmentSize.limit(onListener: listener.number)
        return listener
    }

    private init(
        _ agent: LocalAgent, _ credentials: CredentialStore, _ keys: KeyRing, _ connections: NodeConnections,
        _ keeper: MembershipKeeper, _ slot: ManagerSlot, _ listener: consuming OwnedDescriptor,
        _ surroundings: Surroundings, _ log: Logger
    ) {
        containersSocket = surroundings.containersSocket
        conditions = surroundings.conditions
        transfers = VolumeTransfers(
            node: credentials.current.identity.node, tasks: agent.tasks, connections: connections)
        backups = VolumeBackups(
            tasks: agent.tasks, worker: agent.worker, transfers: transfers, hostname: agent.tasks.hostname,
            stateFolder: surroundings.folder.path, runFolder: surroundings.runFolder, log: log)
        record = agent.record
        worker = agent.worker
        tasks = agent.tasks
        self.credentials = credentials
        self.keys = keys
        self.connections = connections
        self.keeper = keeper
        self.slot = slot
        self.listener = Mutex(consume listener)
        self.log = log
    }

    /// Throws if the node could not listen on `address`, unless that is its current address.
    static func checkListening(_ address: String, besides own: String?) throws {
        if address != own { _ = try listen(address) }
    }

    /// - Throws: ``Failure`` naming the process that uses the port.
    private static func listen(_ address: String) throws -> OwnedDescriptor {
        let (host, port) = try HostPort.split(address)
        do throws(Errno) {
            return try InternetSocket.listenTCP(host, port: UInt16(port))
        } catch {
            var reason = ""
            if error == .addressInUse {
                let owner = PortOwner.of(UInt16(port), protocol: .tcp, at: HostBinding(host) ?? .everywhere)
                reason = owner.map { " (in use by \($0); stop it, or use another --listen-addr)" } ?? ""
            }
            throw Failure(.unavailable, "cannot listen on \(address)/tcp\(reason)", cause: error)
        }
    }

    private static func openManager(
        _ membership: NodeMembership, _ credentials: CredentialStore, _ keys: KeyRing, _ connections: NodeConnections,
        _ surroundings: Surroundings, _ log: Logger
    ) throws -> Manager {
        let files = try PosixLogFiles(folder: "\(surroundings.folder.path)/raft")
        let (storage, restored, snapshot) = try SegmentedStorage.open(
            files, founders: [], sealing: try keys.logSealing())
        // Write the mark only now that the log exists: a mark without a log means that the log was lost.
        try LogMark(surroundings.folder).write(membership.raftID)
        surroundings.folder.logReserve.prepare()
        let manager = Manager(
            settings: .init(
                raftID: membership.raftID, address: membership.advertiseAddress,
                hostRoutes: surroundings.hostRoutes, ownRoutes: LocalNetworks.readRoutes(log) ?? [],
                overlayMTU: surroundings.overlayMTU,
                namedManagers: surroundings.namedManagers),
            credentials: credentials, connections: connections, peers: membership.peers, log: log)
        try manager.start(
            storage: storage, restored: restored, snapshot: snapshot, seed: UInt64.random(in: .min ... .max))
        return manager
    }

    /// Applies the cluster's autolock setting to the key file now, without waiting for the periodic check.
    func followLock() throws {
        if let cluster = manager?.roster.cluster { try keys.follow(cluster) }
    }

    /// Runs until cancelled, or until a component fails.
    func run() async throws {
        guard let listener = listener.withLock({ $0.take() }) else {
            throw Failure(.internal, "the node's services were started before")
        }
        let announcement = MoveAnnouncement(
            record: record, slot: slot, worker: worker, connections: connections, log: log)
        let accepted = AcceptedConnections()
        let tunnels = TunnelService(socketPath: containersSocket) { [log] manager in
            log.info("the manager \(manager.node) asks for containers of this node")
        }
        let server = try NodeListener.server(
            listener: listener.release(), credentials: credentials,
            acceptsJoiners: { [slot] in slot.manager != nil }, standing: { [slot] in slot.standing(of: $0) },
            root: { [slot] in slot.root(for: $0) },
            onRefusal: { [log, complaints = RepeatedLogFilter()] refusal in
                if complaints.isNews(refusal, at: Clock.now) { log.warning("a connection is refused: \(refusal)") }
            },
            services: [
                LogService(runtime: tasks), tasks.imageService, transfers.service, backups.service,
                worker.leases.service, announcement,
            ] + slot.services,
            links: slot.links,
            tunnels: tunnels, carriesCalls: { [worker] in worker.leases.hiddenGrantors.contains($0) },
            connections: accepted)
        let announcing = Task { await announcement.run(as: self.id) }
        var failure: (any Error)?
        do {
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await NodeListener.serve(server, accepted) }
                group.addTask { [keeper] in try await keeper.run() }
                group.addTask { [backups] in await backups.run() }
                group.addTask { [self] in await conditions.run(worker, keeper) }
                group.addTask { [self] in
                    await worker.leases.run(worker, credentials, connections, address: membership.boundListener) {
                        self.manager?.hiddenGrantors ?? []
                    }
                }
                group.addTask { await self.followVolumeOrders() }
                group.addTask { await self.attendManagers() }
                group.addTask { await self.tasks.volumes.expireAbandoned { try await self.namedVolumes() } }
                group.addTask { await self.tasks.volumes.expirePreviews { try await self.namedVolumes() } }
                defer { group.cancelAll() }
                try await group.next()
            }
        } catch { failure = error }
        announcing.cancel()
        connections.close()
        // Stop the manager before returning, because the caller may open the log next.
        do throws(Failure) {
            try await manager?.end()
        } catch {
            hang.withLock { $0 = error }
            throw error
        }
        if let failure { throw failure }
    }

    /// Runs until cancelled.
    private func attendManagers() async {
        await worker.leases.attend(connections, for: membership.boundListener) { [keeper, slot] in
            keeper.isBehindNAT.load(ordering: .relaxed) && slot.manager == nil
        }
    }

    /// Runs until cancelled.
    private func followVolumeOrders() async {
        for await orders in worker.volumeOrders {
            await transfers.follow(orders.compactMap { if case .transfer(let order) = $0 { order } else { nil } })
            backups.follow(orders.compactMap { if case .backup(let order) = $0 { order } else { nil } })
        }
        await transfers.stop()
    }
}

extension Failure {
    /// Whether this failure to open the log means that it is damaged, of another format, or sealed with another key.
    var isUnusableLog: Bool { code == .dataLoss || code == .failedPrecondition }
}

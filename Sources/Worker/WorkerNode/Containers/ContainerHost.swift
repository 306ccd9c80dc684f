public import ClusterModel
public import ContainerRuntime
public import LaunchProtocol
public import LinuxSystem
import LogForwarding
public import Logging
public import NodeNetwork
public import NodeVolumes
public import Primitives
import SeccompProfiles

/// The networks of one owner's containers: the cluster's for tasks, this machine's for users' containers.
public protocol ContainerNetworks: Sendable {
    /// Gives a container its interfaces, names and published ports, before its program starts.
    func attach(task: ClusterTask, containerPID pid: Int32) async throws
    /// Takes them away again; a container that was never attached is no error.
    func detach(_ task: TaskID) async throws
    /// To be kept by the container's supervisor while no daemon is here.
    func resolverSockets(of task: TaskID) async -> [SharedDescriptor]
}

extension ClusterNetwork: ContainerNetworks {}

/// What every container of this node goes through, whoever owns it. A user's container is a ``ClusterTask`` of no service.
///
/// Tasks and users have a host each, whose runtime has folders of its own: neither removes what it does not know.
public struct ContainerHost: Sendable {
    private let owner: VolumeUser.Kind
    public let runtime: ContainerRuntime
    public let volumes: NodeVolumes
    private let networks: any ContainerNetworks
    private let forwarding: LogForwarding
    private let filters = SeccompFilters()
    let log: Logger

    public init(
        of owner: VolumeUser.Kind, runtime: ContainerRuntime, volumes: NodeVolumes, networks: any ContainerNetworks,
        hostname: String, log: Logger
    ) {
        self.owner = owner
        self.runtime = runtime
        self.volumes = volumes
        self.networks = networks
        forwarding = LogForwarding(hostname: hostname, log: log)
        self.log = log
    }

    // MARK: From its creation to its removal

    /// All that can be found out without a process. The container's volumes are mounted then.
    ///
    /// - Parameter change: adds what a plan does not say.
    /// - Throws: ``Failure`` naming what cannot be had; nothing is mounted then.
    public func configuration(
        _ plan: ContainerPlan, _ change: (inout ContainerConfiguration) throws -> Void
    ) async throws -> ContainerConfiguration {
        let user = VolumeUser(owner, id: plan.containerID, name: plan.task.name)
        do {
            var configuration = try await plan.configuration(with: volumes, for: user)
            configuration.seccompFilter = try await filters.filter(
                plan.task.spec.container.host, configuration.capabilities)
            try change(&configuration)
            return configuration
        } catch {
            await volumes.withdraw(user.id)
            throw error
        }
    }

    /// A container whose program waits for its start.
    public final class Made: Sendable {
        public let container: Container
        public let task: ClusterTask
        /// Its program may be about to set up its data.
        public let hasEmptyStorage: Bool

        init(_ container: Container, _ task: ClusterTask, hasEmptyStorage: Bool) {
            self.container = container
            self.task = task
            self.hasEmptyStorage = hasEmptyStorage
        }
    }

    /// - Parameter keepsContent: as for ``ContainerRuntime/create(_:keepsContent:)``.
    /// - Throws: ``Failure`` or ``LaunchFailure``; nothing is mounted then.
    public func make(
        _ configuration: ContainerConfiguration, for task: ClusterTask, keepsContent: Bool = false
    ) async throws -> Made {
        let hasEmptyStorage = configuration.hasEmptyStorage
        do {
            let container = try await runtime.create(configuration, keepsContent: keepsContent)
            return Made(container, task, hasEmptyStorage: hasEmptyStorage)
        } catch {
            await volumes.withdraw(configuration.id)
            throw error
        }
    }

    /// The name under which a supervisor keeps the sockets of its container's resolver.
    private static let resolverName = "resolver"

    /// Connects a container that was made to its networks.
    public func connect(_ made: Made) async throws {
        try await networks.attach(task: made.task, containerPID: made.container.pid)
        let sockets = await networks.resolverSockets(of: made.task.id)
        if sockets.isEmpty { return }
        do {
            // Lookups then wait for a daemon that is away, instead of being refused.
            try await made.container.storeDescriptors(ContainerHost.resolverName, sockets)
        } catch {
            log.warning("names in container \(made.task.name) will not answer while swarmd restarts: \(error)")
        }
    }

    /// Ends a container that could not be started, or did not say so in time: its successor needs its ports and addresses.
    ///
    /// - Returns: nil where that failed.
    @discardableResult
    public func end(_ container: Container, of task: TaskID) async -> ExitRecord? {
        var exit: ExitRecord?
        do { exit = try await container.kill() } catch {
            // Cancellation interrupts only the wait; the signal has been sent.
            if !(error is CancellationError) {
                log.error("cannot end container \(container.id), which was not started: \(error)")
            }
        }
        await leaveNetworks(task)
        await container.startedAt == nil ? volumes.withdraw(container.id) : volumes.unmount(for: container.id)
        return exit
    }

    /// Returns when the container has ended. Its ports and addresses are free then, and its volumes unmounted.
    ///
    /// - Throws: ``Failure`` where nobody knows how it ended; `CancellationError` where it runs on.
    public func awaitEnd(of container: Container, _ task: TaskID, named name: String) async throws -> ExitRecord {
        let end: Result<ExitRecord, any Error>
        do {
            end = .success(try await container.wait())
            reportLogLoss(of: container, named: name)
        } catch {
            if Task.isCancelled { throw error }
            end = .failure(error)
        }
        await leaveNetworks(task)
        await volumes.unmount(for: container.id)
        return try end.get()
    }

    /// Tells of output that is not safely in the log, once that is known; nobody waits for it.
    private func reportLogLoss(of container: Container, named name: String) {
        Task {
            // Where its supervisor was killed, whoever waits for its end tells of that.
            guard let loss = try? await container.logLoss() else { return }
            log.error("container \(name): \(loss)")
        }
    }

    public func leaveNetworks(_ task: TaskID) async {
        do {
            try await networks.detach(task)
        } catch { log.error("cannot take container \(task) off its networks: \(error)") }
    }

    /// Removes a container with its log, once its collector has that. Its volumes stay.
    public func remove(_ id: String) async throws {
        await forwarding.finish(id)
        try await runtime.remove(id)
    }

    // MARK: Logs

    /// Sends a container's lines on, where its log driver says so: from where an earlier run of the daemon has left them.
    public func forwardLog(_ driver: LogDriver?, from source: LogSource) {
        // The runtime refuses nothing but what is no id.
        guard let lines = try? runtime.log(of: source.containerID) else { return }
        forwarding.begin(LogSettings(stored: driver), from: source, lines)
    }

    /// Lets go of all logs; containers stay as they are.
    public func stop() async { await forwarding.stop() }

    // MARK: Start of the daemon

    /// What became of containers while no daemon was here, in their order. One that was made and not started has ended.
    ///
    /// - Throws: ``Failure`` `resourceExhausted` where one cannot be asked: it goes on, and this daemon does not.
    public func find(_ containers: [(id: String, name: String)]) async throws -> [FoundContainer] {
        // All at once: each one that does not answer takes its time.
        try await withThrowingTaskGroup(of: (Int, FoundContainer).self) { group in
            for (place, container) in containers.enumerated() {
                group.addTask {
                    let found = try await find(container.id, container.name)
                    return (place, found)
                }
            }
            var found = [FoundContainer](repeating: .lost, count: containers.count)
            for try await (place, container) in group { found[place] = container }
            return found
        }
    }

    /// One that does not answer is ended, and lost: it must not keep the node with all others from coming back.
    private func find(_ id: String, _ name: String) async throws -> FoundContainer {
        guard runtime.hasFolder(of: id) else { return .lost }
        do {
            let found = try await runtime.reconnect(id)
            if case .created(let container) = found { try await container.kill() }
            return found
        } catch let failure as Failure where failure.code == .resourceExhausted {
            throw failure
        } catch {
            log.error("container \(name) does not answer, ending it: \(error)")
            do { try await runtime.kill(id) } catch { log.error("cannot end container \(name): \(error)") }
            return .lost
        }
    }

    /// A container that runs since before the daemon was started, for its networks.
    ///
    /// - Parameter isReady: whether the ports of this node lead to it.
    public func resume(
        _ container: Container, as task: ClusterTask, isReady: Bool = true
    ) async -> NodeNetwork.RunningTask {
        var sockets: [SharedDescriptor] = []
        do { sockets = try await container.fetchDescriptors(ContainerHost.resolverName) } catch {
            log.warning("container \(task.name) gets a new resolver: \(error)")
        }
        return NodeNetwork.RunningTask(task: task, pid: container.pid, resolver: sockets, isReady: isReady)
    }

    /// Removes containers that nobody owns: an earlier run of the daemon was about to keep or to remove them.
    ///
    /// - Returns: the ids of the removed containers.
    public func removeAll(except known: Set<String>) async throws -> [String] {
        var removed: [String] = []
        for id in try await runtime.list() where !known.contains(id) {
            log.info("removing container \(id), which nobody owns")
            do {
                try await runtime.remove(id)
                removed.append(id)
            } catch { log.error("cannot remove container \(id): \(error)") }
        }
        return removed
    }
}

extension SeccompFilters {
    /// What a container's programs may ask of the kernel; empty: everything.
    fileprivate func filter(_ host: HostSettings, _ capabilities: Capabilities) throws -> [UInt8] {
        let names = Set(capabilities.memberNames)
        switch host.systemCalls {
        case .profile(let text): return try SeccompProfile(json: text, capabilities: names).compiled()
        case .all: return []
        case .usual: return host.isPrivileged ? [] : try containerDefault(names)
        }
    }
}

public import ClusterModel
import DoorProxy
public import LinuxSystem
import NameService
import NodeExchange
public import Primitives
public import ProcessKeeping

/// Manages a machine's container networking: the kernel's links and rules, DNS and, in a cluster, the overlay.
///
/// It is level-triggered: after each change, and periodically, it compares the kernel's state with the desired state
/// and repairs it. A restarted daemon takes over the existing state, and loses no packets except during its startup.
///
/// Cluster tasks are attached through ``ClusterNetwork``, plain containers as `LocalContainer`s. A machine with neither
/// is left unchanged.
public actor NodeNetwork {
    /// A component that has to report its containers from an earlier run.
    public enum Party: Hashable, Sendable {
        case cluster
        case machine
    }

    struct Threads {
        var thread: NamespaceThread
        var kernel: KernelSlot
        var process: NetworkProcess
        var repair: Task<Void, Never>
        var proxyWatch: Task<Void, Never>
    }

    /// This node's state as a cluster member.
    struct Part {
        var membership: ClusterNetwork.Membership
        /// Whether updates from the managers are accepted. If not, the network process continues with the last view.
        var isActive = true
        /// The view as the managers sent it, or as an earlier run stored it.
        var givenView: NetworkView?
        var amendments = ViewAmendments()
        /// The amended view, which the node follows.
        var view: NetworkView?
        /// Lost nodes of the view that do not respond to this node either.
        var silentNodes: Set<NodeID> = []
        /// Nodes that do not respond to the network process, whether or not they are lost.
        var unreachableSince: [NodeID: Instant] = [:]
        var unreachableNodes: Set<NodeID> { Set(unreachableSince.keys) }
        /// The ingress addresses of tasks on removed nodes; see ``NetworkView/abandonedAddresses(after:_:seenFrom:)``.
        var abandonedAddresses: Set<IPv4Address> = []
        /// Whether the view came from the managers instead of the file. Only then are unlisted links treated as
        /// leftovers.
        var isViewCurrent = false
        /// Nil until the managers have sent them. They contain keys, so unlike the view they are not kept.
        var httpOrders: [HTTPOrder]?
    }

    let runFolder: String
    private let hostResolver: HostResolver
    private let cgroup: Cgroup?
    private let report: @Sendable (String) -> Void
    var threads: Threads?
    var part: Part?
    var viewFile: ViewFile
    var locals: [NetworkID: LocalNetwork] = [:]
    /// The LAN settings, by name of the config-only network.
    var lans: [String: ParentLAN] = [:]
    /// The parties that have not reported their running containers yet. Until all have, nothing may be removed as a
    /// leftover.
    var awaited: Set<Party> = [.cluster, .machine]
    /// Tasks of an earlier run that are still to be taken over.
    var former: [(task: ClusterTask, namespace: SharedDescriptor)] = []
    var isTakingFormer = false
    var tasks: [TaskID: LocalTask] = [:]
    /// Tasks that are not ready, which published ports do not forward to.
    var unready: Set<TaskID> = []
    var namespaces: [TaskID: SharedDescriptor] = [:]
    /// The names of each container's macvlan interfaces at the last reconciliation.
    var lanInterfaces: [TaskID: Set<String>] = [:]
    /// The namespaces of plain containers that were started without a network.
    var unconnected: [TaskID: SharedDescriptor] = [:]
    var resolvers: [TaskID: [SharedDescriptor]] = [:]
    /// The targets of each network's virtual IPs; nil until the managers have sent a view.
    var virtualIPs: VirtualIPs?
    let services = ServiceTranslator()
    nonisolated let proxy: ProxyControl
    let accessLog: AccessLogReceiver
    var isCallingNodes = false
    /// The latest call of ``followView()``.
    var viewChange: Task<Void, any Error>?
    var viewRefresh: (time: Instant, task: Task<Void, Never>)?
    /// Addresses of containers that have just ended, and until when connections at published ports may still finish.
    var endedAddresses: [IPv4Address: Instant] = [:]
    /// Resources that the next repair removes unless they are needed again. Deleting a link makes the kernel wait until
    /// no CPU can be using it, 20 ms or more, which would slow down containers that run one after another.
    var lingering = Lingering()

    struct Lingering {
        /// Networks that have lost a plain container since the last repair. Their bridges are kept even if empty.
        var networks: Set<NetworkID> = []
        /// Links of exited containers, which disappear by themselves.
        var links: Set<String> = []
    }

    /// - Parameters:
    ///   - runFolder: a directory that survives a daemon restart but not a reboot: `/run/swarm/network`.
    ///   - accessLogFile: the front door's access log; nil puts it into `runFolder`.
    ///   - resolverFile: the host's resolv.conf(5).
    ///   - cgroup: the cgroup for the network process; nil means that of this process.
    ///   - report: reports problems of the network process to the user, each one once.
    public init(
        runFolder: String, accessLogFile: String? = nil, resolverFile: String = "/etc/resolv.conf",
        cgroup: Cgroup? = nil, report: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        self.runFolder = runFolder
        self.cgroup = cgroup
        self.report = report
        viewFile = ViewFile(path: runFolder + "/view")
        hostResolver = HostResolver(path: resolverFile)
        proxy = ProxyControl(
            runFolder: runFolder, namespaceFile: NodeNamespace.path(in: runFolder), cgroup: cgroup,
            portOwner: { PortOwner.of($0) }, report: report)
        accessLog = AccessLogReceiver(AccessLogFile(path: accessLogFile ?? runFolder + "/access.log"), report: report) {
            try AccessLogReceiver.bind(inNamespace: NodeNamespace.path(in: runFolder))
        }
    }

    var isRestored: Bool { awaited.isEmpty && former.isEmpty }
    private var isNeeded: Bool { part != nil || !tasks.isEmpty }

    // MARK: Lifecycle

    /// Call this first. The host is left unchanged until the node joins a cluster or a container is attached.
    public func start() throws {
        guard threads == nil else { return }
        _ = try OverlayThreads.asked()
        _ = try KernelNetwork.askedFirewallOrder()
        _ = try KernelNetwork.askedMetadataAddresses()
        try File.createFolders(runFolder, mode: 0o700)
        let thread = try NamespaceThread()
        try thread.start(name: "network")
        let process: NetworkProcess
        do {
            process = try NetworkProcess(folder: runFolder, cgroup: cgroup, report: report) { [weak self] in
                Task { await self?.followUnreachableNodes() }
            }
            try process.start()
        } catch {
            thread.stop()
            throw error
        }
        let kernel = KernelSlot(folder: runFolder, thread: thread, process: process)
        threads = Threads(
            thread: thread, kernel: kernel, process: process, repair: repairing(kernel),
            proxyWatch: Task { [proxy] in
                await withDiscardingTaskGroup { group in
                    group.addTask { await proxy.watchForHangs() }
                    group.addTask { await proxy.watchRoutes() }
                }
            })
        readUpstreams()
    }

    private func repairing(_ kernel: KernelSlot) -> Task<Void, Never> {
        Task { [weak self] in
            while !Task.isCancelled {
                await kernel.waitUntilDue()
                await self?.repair()
            }
        }
    }

    private func repair() async {
        readUpstreams()
        viewFile.repair()
        threads?.process.resendRejectedDuties()
        lingering = Lingering()
        // Errors are ignored: failed repairs are retried, and `check` reports them.
        try? await takeFormer()
        forgetFormerVirtualIPs()
        try? await reconcile(includingForeignRules: true)
        await repairLANs()
        try? await removeUnneeded()
        // In separate tasks, because they may take several seconds.
        Task { await followLostNodes() }
        Task { await followFrontDoor(isRepair: true) }
    }

    func readUpstreams() {
        if let known = hostResolver.configuration {
            threads?.process.take(.upstreams(areExitsClosed ? [] : known.nameservers))
        }
    }

    /// A file that exists while all networks count as internal. Like the containers, it outlives swarmd.
    nonisolated var closedExitsMark: String { runFolder + "/closed" }
    nonisolated var areExitsClosed: Bool { File.exists(closedExitsMark) }

    func closeExits() async throws {
        try File.replace(closedExitsMark, with: [], mode: 0o600, isDurable: false)
        readUpstreams()
        try await reconcile()
    }

    /// Ends the threads. If there are containers, the kernel's state and the network process remain, so that they stay
    /// connected.
    public func stop() async {
        try? await removeUnneeded()
        guard let threads else { return }
        self.threads = nil
        threads.repair.cancel()
        threads.proxyWatch.cancel()
        viewRefresh?.task.cancel()
        viewRefresh = nil
        await threads.process.close()
        part = nil
        accessLog.set(isOn: false)
        threads.kernel.close()
        threads.thread.stop()
    }

    func started() throws -> Threads {
        guard let threads else { throw Failure(.failedPrecondition, "the node's network is not started") }
        return threads
    }

    /// Removes all links, rules and the namespace, and restores the host's settings, if nothing needs them.
    func removeUnneeded() async throws {
        guard isRestored, !isNeeded, let threads, !threads.process.isMember else { return }
        // Drop the duties before suspending, or this would also drop those that are added meanwhile.
        threads.process.rest()
        // A later attach or join recreates the setup after this job.
        try await threads.thread.run { try threads.kernel.remove() }
        await threads.process.settle()
    }

    /// Drops the resolver duties of an earlier run's containers that no party has restored.
    func forgetUnclaimed() {
        guard isRestored, let process = threads?.process else { return }
        for task in process.containers where tasks[task] == nil { process.drop(DutyName.container(task)) }
    }

    /// The data path's counters; zeros if there is none.
    public func counters() async throws -> NetworkCounters { try await started().process.counters() }

    func droppedTasks() async -> [TaskID] {
        let limit: Duration = .milliseconds(ProcessLimits.droppedTasksMilliseconds)
        return (try? await started().process.counters(within: limit).droppedTasks) ?? []
    }

    /// - Parameter isUrgent: whether to look for a change of the firewall first. Otherwise one shows after about 2 s.
    public func unguardedPorts(isUrgent: Bool = false) async -> [UnguardedPorts] {
        guard let threads else { return [] }
        // After an error the last measurement stands, and `network check` reports the error.
        if isUrgent { try? await threads.thread.run { try threads.kernel.followHostRules(isUrgent: true) } }
        return threads.kernel.unguardedPorts
    }

    /// The results of the latest probes. A process that is not needed counts as responsive.
    public var health: (networkProcess: ProcessHealth, proxy: ProcessHealth) {
        (threads?.process.health ?? ProcessHealth(), proxy.health)
    }

    // MARK: The kernel's state

    func desired() -> (state: DesiredState, ports: PortTable) {
        let node = part?.membership.node
        var state = DesiredState(
            view: part?.view, node: node, tasks: tasks, locals: locals, kept: lingering.networks, lans: lans)
        if areExitsClosed {
            for index in state.networks.indices { state.networks[index].isInternal = true }
        }
        state.departing = lingering.links
        state.needsTAPs = part?.view?.peers.isEmpty == false || TAPDevice.isAvailable
        state.egress = EgressFilter(
            state.endpoints, tasks: tasks, view: part?.view, closesMetadata: KernelNetwork.closesMetadata)
        if state.egress.closesNodes { state.egress.doorPorts.formUnion(part?.door?.settings.hostPorts ?? []) }
        state.isolation = IngressIsolation()
        if let node { state.isolation = part?.view.map { IngressIsolation($0, node: node, tasks: tasks) } }
        // A network that has left the view is kept as long as a container has an address in it.
        let known = Set((part?.view?.networks ?? []).map(\.id))
        let areKnown = tasks.values.allSatisfy { clusterNetworks(of: $0).isSubset(of: known) }
        state.isComplete = part.map { $0.isViewCurrent && areKnown } ?? true
        var ports = PortTable(
            view: part?.view?.leading(past: part?.unreachableNodes ?? []), node: node, tasks: tasks, unready: unready,
            locals: locals, silent: part?.silentNodes ?? [], abandoned: part?.abandonedAddresses ?? [])
        ports.liveAddresses = liveAddresses
        return (state, ports)
    }

    /// The cluster networks that a container is or will be in.
    func clusterNetworks(of local: LocalTask) -> Set<NetworkID> {
        local.isPlain ? local.networks.subtracting(locals.keys) : local.networks
    }

    /// - Parameter attaching: the container that has just got its namespace, if that is the only change.
    func reconcile(includingForeignRules: Bool = false, attaching: TaskID? = nil) async throws {
        let threads = try started()
        guard isRestored, isNeeded || threads.kernel.isOpen else { return }
        let ((state, ports), namespaces, isNeeded) = (desired(), namespaces, isNeeded)
        let (translations, services, resolvers) = (translations(of: attaching), services, resolvers)
        let (fallbacks, report) = (hostNameFallbacks(of: attaching), report)
        let leaving = try await threads.thread.run { () throws -> (kernel: KernelNetwork, round: Int)? in
            // An earlier job may have removed the setup, which `open` would create again.
            guard isNeeded || threads.kernel.isOpen else { return nil }
            if includingForeignRules { services.renew(namespaces, resolvers, threads.thread) }
            if let translations {
                if attaching == nil { services.forget(besides: translations) }
                services.follow(translations, namespaces, threads.thread)
                services.follow(fallbacks: fallbacks, threads.thread, report: report)
            }
            let kernel = try threads.kernel.open()
            kernel.noteRepairs(of: services.takeRepaired())
            guard includingForeignRules else {
                let round = try kernel.reconcile(
                    state, ports: ports, namespaces: namespaces, isRepair: false, attaching: attaching)
                return round.map { (kernel: kernel, round: $0) }
            }
            // The changes are needed only for the repair log, so a failure to read them must not stop the repair.
            let changes = (try? kernel.changes()) ?? []
            try kernel.connect()
            let round = try kernel.reconcile(state, ports: ports, namespaces: namespaces, isRepair: true)
            try kernel.followHostFirewall()
            kernel.noteRepairs(after: changes)
            return round.map { (kernel: kernel, round: $0) }
        }
        // Wait until the network process has released its ports, which the next container may need. It answers the
        // request for counters only after all earlier requests.
        if let leaving, (try? await threads.process.counters()) != nil { leaving.kernel.relaysFollowed(leaving.round) }
    }

    /// Compares the kernel's state with the desired state, and queries the network process. The kernel follows this
    /// node's own changes a moment later, so only a second comparison's differences and errors count.
    public func check() async throws -> NetworkFindings {
        var findings = try await settledFindings()
        findings.paths = try await testedPaths(findings.counters?.paths)
        return findings
    }

    private func settledFindings() async throws -> NetworkFindings {
        if let findings = try? await compare(), findings.differences.isEmpty { return findings }
        try await Clock.sleep(for: .milliseconds(NetworkLimits.settleMilliseconds))
        return try await compare()
    }

    private func compare() async throws -> NetworkFindings {
        let threads = try started()
        guard isNeeded else { return NetworkFindings() }
        let ((state, ports), namespaces, services, named) = (desired(), namespaces, services, Set(resolvers.keys))
        var findings = NetworkFindings()
        findings.differences = try await threads.thread.run {
            try threads.kernel.open().differences(state, ports: ports, namespaces: namespaces)
                + services.differences(threads.thread, named: named)
        }
        findings.refusals = try await threads.thread.run { try threads.kernel.open().refusals() }
        findings.differences += try await lanDifferences()
        findings.differences += underlayDifferences() + (viewFile.difference.map { [$0] } ?? [])
        do {
            findings.counters = try await threads.process.counters()
            findings.differences += threads.process.refusals
        } catch { findings.differences.append("\(error)") }
        findings.repairs = threads.kernel.repairs
        return findings
    }

    // MARK: Names

    /// The content of the container's /etc/resolv.conf, which is written before the container exists.
    public nonisolated func resolverFile(for task: ClusterTask) -> String {
        let (search, options) = resolution(for: task)
        return ResolverConfiguration.forContainer(search: search, options: options)
    }

    /// The search domains that the container's resolver applies to single-label names.
    func searchedDomains(for task: ClusterTask) -> [String] {
        let (search, options) = resolution(for: task)
        return ResolverConfiguration.searchedByResolver(search: search, options: options)
    }

    /// The search list and options. As in Docker, they default to the host's.
    private nonisolated func resolution(for task: ClusterTask) -> (search: [String], options: [String]) {
        let (dns, host) = (task.spec.container.dns, hostResolver.configuration)
        return (
            dns.search.isEmpty ? host?.search ?? [] : dns.search,
            dns.options.isEmpty ? host?.options ?? [] : dns.options
        )
    }

    /// The sockets of a task's resolver. If the caller keeps copies and returns them in a ``RunningTask``, lookups
    /// during a daemon restart are queued instead of refused.
    public func resolverSockets(of task: TaskID) -> [SharedDescriptor] { resolvers[task] ?? [] }
}

/// The host's resolv.conf(5).
private struct HostResolver {
    var path: String

    /// Nil if the file cannot be read.
    var configuration: ResolverConfiguration? {
        (try? File.readText(path, maximumBytes: NetworkLimits.resolverFileBytes)).map { ResolverConfiguration($0) }
    }
}

/// Plain containers that run without a network, but may be connected to one later.
extension NodeNetwork {
    /// Call instead of ``attach(_:containerPID:)``. Nothing is set up for the container until ``change(_:)``.
    ///
    /// - Parameter pid: a process in its network namespace.
    public func keepUnconnected(_ container: LocalContainer, containerPID pid: Int32) throws {
        let local = LocalTask(task: container.task, place: .plain(container))
        unconnected[container.task.id] = SharedDescriptor(try openNamespace(pid, local))
    }

    /// Connects a running container to its first network.
    func connect(_ container: LocalContainer) async throws {
        let id = container.task.id
        guard let namespace = unconnected[id] else {
            throw Failure(.failedPrecondition, "container \(container.task.name) is not attached to its networks")
        }
        let local = LocalTask(task: container.task, place: .plain(container))
        try await waitUntilRestored(container.task)
        try await wait(for: clusterNetworks(of: local), of: local)
        try checkRuns(local, in: namespace)
        try await attach(local, namespace)
        do { try checkRuns(local, in: namespace) } catch {
            // If the container has restarted in the meantime, leave its new interfaces alone.
            if namespaces[id] == nil || namespaces[id] === namespace { try await withdraw(id) }
            throw error
        }
    }

    private func checkRuns(_ local: LocalTask, in namespace: SharedDescriptor) throws(Failure) {
        if unconnected[local.task.id] !== namespace {
            throw Failure(.failedPrecondition, "\(local.title) has ended meanwhile")
        }
    }
}

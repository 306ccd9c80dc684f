public import ClusterModel
public import LinuxSystem
import NodeExchange
public import Primitives
import SettingParsers

extension NodeNetwork {
    /// A running task, with a process in its container's network namespace.
    public struct RunningTask: Sendable {
        public var task: ClusterTask
        public var pid: Int32
        /// The sockets from ``NodeNetwork/resolverSockets(of:)``; empty if none were kept.
        public var resolver: [SharedDescriptor]
        /// Whether this node's published ports forward to the task.
        public var isReady: Bool

        public init(task: ClusterTask, pid: Int32, resolver: [SharedDescriptor] = [], isReady: Bool = true) {
            self.task = task
            self.pid = pid
            self.resolver = resolver
            self.isReady = isReady
        }
    }

    // MARK: The cluster's tasks

    func attach(task: ClusterTask, containerPID pid: Int32) async throws {
        try await waitUntilRestored(task)
        let local = LocalTask(task: task, awaitsStart: task.desiredState < .running)
        try await wait(for: clusterNetworks(of: local), of: local)
        if task.spec.container.readiness != nil { unready.insert(task.id) }
        try await attach(local, pid)
    }

    func checkAttachment(of task: ClusterTask) async throws {
        try await waitUntilRestored(task)
        let local = LocalTask(task: task, awaitsStart: true)
        try await wait(for: clusterNetworks(of: local), of: local)
        try await checkAttachment(of: local)
    }

    private func checkAttachment(of local: LocalTask) async throws {
        try checkLANs(of: local)
        try checkGuards(of: local)
        try await checkPorts(of: local)
        try checkSubnets(of: local)
    }

    /// Waits until the managers' view contains the networks.
    func wait(for networks: Set<NetworkID>, of local: LocalTask) async throws {
        let deadline = Clock.now + .seconds(NetworkLimits.viewSeconds)
        while true {
            let known = Set((part?.view?.networks ?? []).filter { $0.allocation != nil }.map(\.id))
            guard let missing = networks.subtracting(known).min() else { return }
            guard Clock.now < deadline else {
                throw Failure(
                    .deadlineExceeded,
                    "\(local.title): the managers have not described its network \(missing) within "
                        + "\(NetworkLimits.viewSeconds) s; is a manager reachable?")
            }
            try await Clock.sleep(for: .milliseconds(NetworkLimits.viewPollMilliseconds))
        }
    }

    /// Adds a task to the targets of its published ports, or removes it.
    func admit(_ id: TaskID, _ isReady: Bool) async throws {
        guard let task = tasks[id]?.task, unready.contains(id) == isReady else { return }
        if isReady { unready.remove(id) } else { unready.insert(id) }
        // The managers' view usually follows soon, but there may be no manager.
        if !isReady || part?.view != part?.givenView { refreshView() }
        if !task.ports.isEmpty { try await reconcile() }
    }

    func restore(tasks earlier: [RunningTask]) async throws {
        // Block repairs, which would treat tasks that are not registered yet as leftovers.
        awaited.insert(.cluster)
        // Drop the tasks from earlier in this daemon run. Those still running are in `earlier`.
        for (id, local) in tasks where !local.isPlain {
            tasks.removeValue(forKey: id)
            namespaces.removeValue(forKey: id)
        }
        var failure: (any Error)?
        var found: [(task: ClusterTask, namespace: SharedDescriptor)] = []
        unready = Set(earlier.filter { !$0.isReady }.map(\.task.id))
        for entry in earlier {
            guard let namespace = await serveAgain(LocalTask(task: entry.task), entry, &failure) else { continue }
            found.append((entry.task, namespace))
        }
        former = found
        noteEnds(besides: Set(found.map(\.task.id)))
        awaited.remove(.cluster)
        do {
            try await takeFormer()
            try await reconcile(includingForeignRules: true)
        } catch { failure = failure ?? error }
        if let failure { throw failure }
    }

    /// Restores a container's resolver and returns its namespace, or nil if its process is gone. This comes first,
    /// because lookups are waiting. The first error is kept in `failure`, so that the other containers are still
    /// served.
    private func serveAgain(
        _ local: LocalTask, _ entry: RunningTask, _ failure: inout (any Error)?
    ) async -> SharedDescriptor? {
        guard let opened = try? Namespaces.openNetwork(ofProcess: entry.pid) else { return nil }
        let namespace = SharedDescriptor(opened)
        await serveAgain(local, namespace, entry, &failure)
        return namespace
    }

    private func serveAgain(
        _ local: LocalTask, _ namespace: SharedDescriptor, _ entry: RunningTask, _ failure: inout (any Error)?
    ) async {
        do {
            try await serveNames(local, namespace, kept: entry.resolver)
        } catch {
            failure = failure ?? error
        }
    }

    func takeFormer() async throws {
        // A repair may call this while an earlier call is suspended. The second call would mistake the tasks that the
        // first has finished for detached ones.
        if isTakingFormer { return }
        isTakingFormer = true
        defer { isTakingFormer = false }
        var used: [String: IPv4Address]?
        while let (task, namespace) = former.first {
            let local = LocalTask(task: task)
            if used == nil, local.needsLoneAddress { used = try await loneAddresses(ofLinks: nil) }
            try take(local, namespace, used: used ?? [:])
            if !former.contains(where: { $0.task.id == task.id }) {
                // The task was detached in the meantime.
                tasks.removeValue(forKey: task.id)
                namespaces.removeValue(forKey: task.id)
            }
            former.removeAll { $0.task.id == task.id }
        }
        forgetUnclaimed()
    }

    // MARK: Plain containers

    /// Sets the local networks. A network's bridge is created with its first container.
    ///
    /// - Parameter lans: the settings of the config-only networks, by name.
    public func update(_ networks: [LocalNetwork], lans: [String: ParentLAN] = [:]) async throws {
        self.lans = lans
        locals = Dictionary(networks.map { ($0.id, $0) }) { first, _ in first }
        // Until the containers of an earlier run are restored, leave their names as they are.
        if !awaited.contains(.machine) { publishLocalNames() }
        try await reconcile()
    }

    /// Sets up a plain container's interfaces, DNS names and published ports before its program starts.
    ///
    /// - Parameter pid: a process in its network namespace.
    /// - Throws: ``Failure``; nothing is left behind then.
    public func attach(_ container: LocalContainer, containerPID pid: Int32) async throws {
        try await waitUntilRestored(container.task)
        let local = LocalTask(task: container.task, place: .plain(container))
        try await wait(for: clusterNetworks(of: local), of: local)
        try await attach(local, pid)
    }

    /// Applies changed networks or names to a running container.
    public func change(_ container: LocalContainer) async throws {
        let id = container.task.id
        if tasks[id] == nil {
            // A container without networks has no DNS names to update.
            if !container.endpoints.isEmpty { try await connect(container) }
            return
        }
        let changed = LocalTask(task: container.task, place: .plain(container))
        try await wait(
            for: clusterNetworks(of: changed).subtracting(tasks[id].map(clusterNetworks) ?? []), of: changed)
        guard let namespace = namespaces[id], case .plain(let former)? = tasks[id]?.place else {
            throw Failure(.failedPrecondition, "container \(container.task.name) is not attached to its networks")
        }
        try checkSubnets(of: changed)
        try checkGuards(of: changed)
        let present = links(of: id)
        place(container)
        do {
            try await removeFormer(links(of: id).subtracting(present))
            try await reconcile()
            try await followLANs(of: id)
            let known = Set(former.endpoints.map(\.interface))
            let new = container.endpoints.map(\.interface).filter { !known.contains($0) }
            if !new.isEmpty, changed.hasParameters { try await setParameters(of: id, interfaces: new, in: namespace) }
        } catch {
            // Roll back, so that the impossible change does not block other containers.
            place(former)
            try? await reconcile()
            try? await followLANs(of: id)
            throw error
        }
        let exits = endpoints(of: id)
        let threads = try started()
        try await threads.thread.run {
            let kernel = try threads.kernel.open()
            for exit in exits { try kernel.lead(namespace, through: exit) }
        }
    }

    private func endpoints(of id: TaskID) -> [DesiredEndpoint] {
        let state = desired().state
        return (state.endpoints + state.lanEndpoints).filter { $0.task == id }
    }

    /// Sets the sysctls of a container's interfaces, which must exist.
    ///
    /// - Parameter names: the interface names.
    private func setParameters(
        of id: TaskID, interfaces names: some Sequence<String>, in namespace: SharedDescriptor
    ) async throws {
        let names = Set(names)
        let parameters = endpoints(of: id).filter { names.contains($0.name) }.flatMap(\.parameters)
        if parameters.isEmpty { return }
        let threads = try started()
        try await threads.thread.run { try threads.kernel.open().set(parameters, in: namespace) }
    }

    private func setParameters(of local: LocalTask, in namespace: SharedDescriptor) async throws {
        guard local.hasParameters else { return }
        let names = endpoints(of: local.task.id).map(\.name)
        if let missing = local.task.spec.container.interfaceParameters.first(where: { !names.contains($0.interface) }) {
            throw Failure(
                .invalidArgument,
                "kernel parameter \(missing.path): the container has no interface \(missing.interface), only "
                    + names.sorted().joined(separator: ", "))
        }
        try await setParameters(of: local.task.id, interfaces: names, in: namespace)
    }

    private func place(_ container: LocalContainer) {
        tasks[container.task.id] = LocalTask(task: container.task, place: .plain(container))
        publishLocalNames()
        guard let process = threads?.process else { return }
        let served = ServedContainer(
            LocalTask(task: container.task, place: .plain(container)), search: searchedDomains(for: container.task))
        process.take(.container(served), process.descriptors(of: DutyName.container(container.task.id)))
    }

    /// Takes over the plain containers of an earlier run, as ``ClusterNetwork/restore(_:)`` does with tasks.
    public func restore(_ earlier: [(container: LocalContainer, running: RunningTask)]) async throws {
        var failure: (any Error)?
        for (container, running) in earlier {
            guard let opened = try? Namespaces.openNetwork(ofProcess: running.pid) else { continue }
            tasks[container.task.id] = LocalTask(task: container.task, place: .plain(container))
            namespaces[container.task.id] = SharedDescriptor(opened)
        }
        // Publish all names before serving the first container, because unknown names are forwarded upstream.
        publishLocalNames()
        for (container, running) in earlier {
            guard let local = tasks[container.task.id], let namespace = namespaces[container.task.id] else { continue }
            await serveAgain(local, namespace, running, &failure)
        }
        awaited.remove(.machine)
        forgetUnclaimed()
        do {
            try await reconcile(includingForeignRules: true)
            try await removeUnneeded()
        } catch { failure = failure ?? error }
        if let failure { throw failure }
    }

    private func publishLocalNames() {
        let containers = tasks.values.compactMap { local in
            if case .plain(let container) = local.place { container } else { nil }
        }
        let names = locals.values.sorted { $0.id < $1.id }.map { $0.names(of: containers) }
        threads?.process.take(.localNames(names))
    }

    // MARK: All containers

    /// Waits until all containers of an earlier run are taken over. Before that it is unknown which addresses and ports
    /// are free.
    func waitUntilRestored(_ task: ClusterTask) async throws {
        let deadline = Clock.now + .seconds(NetworkLimits.restoreSeconds)
        while !isRestored {
            guard Clock.now < deadline else {
                throw Failure(
                    .unavailable,
                    "\(task.name): the networks of containers from before are not taken over yet; try again")
            }
            try await Clock.sleep(for: .milliseconds(NetworkLimits.viewPollMilliseconds))
        }
    }

    private func attach(_ local: LocalTask, _ pid: Int32) async throws {
        try await attach(local, SharedDescriptor(try openNamespace(pid, local)))
    }

    func attach(_ local: LocalTask, _ namespace: SharedDescriptor) async throws {
        try await checkAttachment(of: local)
        do {
            // Besides the addresses of tasks, only those of links that have not disappeared yet are in use.
            let departing = local.needsLoneAddress ? lingering.links.filter(LinkSegment.isLone).sorted() : []
            let used = departing.isEmpty ? [:] : try await loneAddresses(ofLinks: departing)
            try take(local, namespace, used: used)
            services.add(local.task.id, namespace)
            try await removeFormer(links(of: local.task.id))
            if local.isPlain { publishLocalNames() }
            if part?.amendments.ended.remove(local.task.id) != nil { try await followView() }
            try await reconcile(attaching: local.task.id)
            try await followLANs(of: local.task.id)
            try await setParameters(of: local, in: namespace)
            try await serveNames(local, namespace, kept: [])
        } catch {
            try? await withdraw(local.task.id)
            throw error
        }
    }

    func openNamespace(_ pid: Int32, _ local: LocalTask) throws -> OwnedDescriptor {
        do throws(Errno) {
            return try Namespaces.openNetwork(ofProcess: pid)
        } catch {
            throw Failure(
                .failedPrecondition, "\(local.title): the network namespace of its process \(pid)", cause: error)
        }
    }

    /// Removes the DNS names and ports of a container that has exited or is about to. Its interfaces go with its
    /// namespace. It is no error if the container was never attached.
    public func detach(_ id: TaskID) async throws {
        unconnected.removeValue(forKey: id)
        try await withdraw(id)
    }

    /// Like ``detach(_:)``, for a container that may keep running without a network.
    func withdraw(_ id: TaskID) async throws {
        let wasPlain = tasks[id]?.isPlain == true
        // The links of a container that keeps running do not disappear by themselves.
        if unconnected[id] == nil { lingering.links.formUnion(links(of: id)) }
        if case .plain(let container)? = tasks[id]?.place {
            lingering.networks.formUnion(container.endpoints.map(\.network))
        }
        noteEnd(of: id)
        forget(id)
        if wasPlain { publishLocalNames() }
        try await reconcile()
    }

    private func links(of id: TaskID) -> Set<String> {
        let own = tasks[id].map { [id: $0] } ?? [:]
        let state = DesiredState(view: part?.view, node: part?.membership.node, tasks: own, locals: locals)
        return Set(state.endpoints.map(\.link))
    }

    /// Removes lingering links with the names of links that are about to be created. Otherwise a restarted container,
    /// or one that reuses an exited container's address, would be mistaken for the former one, and its link would
    /// remain after it leaves the network.
    private func removeFormer(_ links: Set<String>) async throws {
        let former = lingering.links.intersection(links)
        if former.isEmpty { return }
        lingering.links.subtract(former)
        let threads = try started()
        try await threads.thread.run { try threads.kernel.open().remove(links: former) }
    }

    func forget(_ id: TaskID) {
        threads?.process.drop(DutyName.container(id))
        former.removeAll { $0.task.id == id }
        tasks.removeValue(forKey: id)
        unready.remove(id)
        namespaces.removeValue(forKey: id)
        lanInterfaces.removeValue(forKey: id)
        resolvers.removeValue(forKey: id)
        services.remove(id)
    }

    private func loneAddresses(ofLinks names: [String]?) async throws -> [String: IPv4Address] {
        let threads = try started()
        return try await threads.thread.run { try threads.kernel.open().localAddresses(ofLinks: names) }
    }

    /// - Parameter used: addresses that links on the node-local bridge have, by task.
    private func take(_ local: LocalTask, _ namespace: SharedDescriptor, used: [String: IPv4Address]) throws {
        var local = local
        if local.needsLoneAddress { local.place = .lone(try loneAddress(for: local.task.id, used)) }
        tasks[local.task.id] = local
        namespaces[local.task.id] = namespace
        lanInterfaces.removeValue(forKey: local.task.id)
    }

    func loneAddress(of task: TaskID) -> IPv4Address? {
        if case .lone(let address)? = tasks[task]?.place { address } else { nil }
    }

    private func loneAddress(for task: TaskID, _ used: [String: IPv4Address]) throws -> IPv4Address {
        if let former = loneAddress(of: task) ?? used[task.description] { return former }
        let taken = Set(used.values).union(tasks.keys.compactMap { loneAddress(of: $0) })
        let first = NetworkLimits.localGateway.value + 1
        let count: UInt32 = 1 << (32 - UInt32(NetworkLimits.localPrefix))
        let free = (first..<first + count - 3).lazy.map { IPv4Address(value: $0) }.first { !taken.contains($0) }
        guard let free else {
            throw Failure(.resourceExhausted, "the node's local network has no free address for another task")
        }
        return free
    }

    private func serveNames(_ local: LocalTask, _ namespace: SharedDescriptor, kept: [SharedDescriptor]) async throws {
        let threads = try started()
        // Prefer the sockets that the network process already has from an earlier run, so that it keeps using them.
        let used = threads.process.descriptors(of: DutyName.container(local.task.id))
        let services = services
        let sockets = try await threads.thread.run {
            try services.changeRules(of: local.task.id, in: namespace, threads.thread, ofNames: true) {
                try KernelNetwork.openResolver(
                    in: namespace, kept: used.isEmpty ? kept : used, thread: threads.thread)
            }
        }
        resolvers[local.task.id] = sockets
        threads.process.take(.container(ServedContainer(local, search: searchedDomains(for: local.task))), sockets)
    }
}

extension ServedContainer {
    fileprivate init(_ local: LocalTask, search: [String]) {
        // Forwarded names would be a way out. Queries to the node's own servers do not pass the container's rules.
        let isClosed = local.task.spec.container.egress == EgressRule(.nothing)
        let asked = local.task.spec.container.dns.nameservers.filter { !isClosed || !Underlay.isOwn($0) }
        let usesHosts = asked.isEmpty && !isClosed
        self.init(
            task: local.task.id, networks: local.task.networks.map(\.network), upstreams: usesHosts ? nil : asked,
            search: search)
        if case .plain(let container) = local.place {
            networks = container.endpoints.map(\.network)
            links = container.links
        } else {
            stack = local.task.stack
            if local.task.spec.predefinedNetwork == .bridge { networks.append(PredefinedNetwork.bridge.id) }
        }
    }
}

extension LocalTask {
    /// The name used in messages.
    var title: String { isPlain ? "container \(task.name)" : "task \(task.name)" }

    fileprivate var needsLoneAddress: Bool {
        !isPlain && (task.networks.isEmpty || task.spec.predefinedNetwork == .bridge)
    }
}

extension LocalNetwork {
    fileprivate func names(of containers: [LocalContainer]) -> LocalNames {
        // In Docker's `bridge` only links resolve names. Without any, a start leaves its table unchanged.
        let isRead = !isDefault || containers.contains { !$0.links.isEmpty }
        let entries = (isRead ? containers : []).flatMap { container in
            container.endpoints.filter { $0.network == id }.map {
                LocalNames.Entry(address: $0.address, names: $0.names, givenIPv6: $0.givenIPv6)
            }
        }
        return LocalNames(
            network: id, name: name, isInternal: isInternal, isHidden: isDefault,
            entries: entries.sorted { $0.address < $1.address }, dualSubnet: dualSubnet)
    }
}

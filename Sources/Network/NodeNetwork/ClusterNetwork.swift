public import ClusterModel
public import LinuxSystem
public import NodeExchange
public import OverlayProtocol
public import Primitives

/// The cluster's interface to the machine's network, while the node is a member.
public struct ClusterNetwork: Sendable {
    /// The node's identity and data path address.
    public struct Membership: Sendable {
        public var cluster: ClusterID
        public var node: NodeID
        /// Numeric; the address that other nodes send to, or `0.0.0.0`.
        public var underlayAddress: String
        public var dataPathPort: UInt16
        public var keys: KeyPair

        public init(
            cluster: ClusterID, node: NodeID, underlayAddress: String, dataPathPort: UInt16, keys: KeyPair
        ) {
            self.cluster = cluster
            self.node = node
            self.underlayAddress = underlayAddress
            self.dataPathPort = dataPathPort
            self.keys = keys
        }
    }

    let machine: NodeNetwork
    private let membership: Membership

    public init(_ machine: NodeNetwork, _ membership: Membership) {
        self.machine = machine
        self.membership = membership
    }

    /// The public key that other nodes use to reach this one. It is reported to the managers as the node's overlay key.
    public var publicKey: PublicKey { membership.keys.publicKey }

    /// Creates or reopens the node's namespace, and starts the data path unless it is still running. Call this first.
    public func start() async throws {
        try await machine.start()
        try await machine.join(membership)
    }

    /// Stops following the managers. Tasks keep communicating based on the last view.
    public func stop() async { await machine.rest() }

    /// Removes the cluster's networks when the node leaves. If no plain container is running, removes all network
    /// setup.
    public func removeAll() async throws { try await machine.leave() }

    /// Takes the way out from all containers, until the node leaves its cluster. Published ports still answer.
    public func closeExits() async throws { try await machine.closeExits() }
    public var areExitsClosed: Bool { machine.areExitsClosed }

    /// Applies the managers' view of this node's networks, and returns once the kernel and the front door match it.
    public func update(_ view: NetworkView) async throws { try await machine.update(view) }

    /// ``AssignmentsAnswer/droppedTasks`` by the applied view; empty if the resolver does not tell in time.
    public func droppedTasks() async -> [TaskID] { await machine.droppedTasks() }

    /// Sets up a container's interfaces, DNS names and published ports before its program starts.
    ///
    /// `containerPID` is a process in the container's network namespace. Waits a few seconds for the managers' view of
    /// the task's networks. On error, nothing is left behind.
    public func attach(task: ClusterTask, containerPID pid: Int32) async throws {
        try await machine.attach(task: task, containerPID: pid)
    }

    /// Throws what would keep a task from being attached, without attaching it.
    public func checkAttachment(of task: ClusterTask) async throws { try await machine.checkAttachment(of: task) }

    /// Publishes the host-mode ports of a task that was attached before it was told to run. Call this before it starts.
    public func takePorts(for task: TaskID) async throws { try await machine.takePorts(for: task) }

    /// The task's address on the node-local bridge for tasks. Nil if it reaches the outside through a cluster network.
    public func loneAddress(of task: TaskID) async -> IPv4Address? { await machine.loneAddress(of: task) }

    /// Removes a container's interfaces, DNS names and ports. It is no error if the container was never attached.
    public func detach(_ task: TaskID) async throws { try await machine.detach(task) }

    /// Adds a local task to the targets of its published ports, or removes it. Tasks with a readiness check start out
    /// removed.
    public func admit(_ task: TaskID, _ isReady: Bool) async throws { try await machine.admit(task, isReady) }

    /// Takes over the containers that an earlier daemon run attached. Their resolvers answer on the same ports at once.
    /// Call this right after `start`, even with an empty list: until then the kernel's state is left untouched. Tasks
    /// whose process has exited are skipped. The first error is thrown after all tasks were tried, and failed tasks are
    /// retried with each repair.
    public func restore(_ earlier: [NodeNetwork.RunningTask]) async throws {
        try await machine.restore(tasks: earlier)
    }

    public func resolverFile(for task: ClusterTask) -> String { machine.resolverFile(for: task) }

    public func resolverSockets(of task: TaskID) async -> [SharedDescriptor] {
        await machine.resolverSockets(of: task)
    }
}

extension NodeNetwork {
    /// The subnets of the cluster networks that this node knows.
    public func clusterSubnets() -> [(subnet: IPv4Network, name: String)] {
        (part?.view?.networks ?? []).compactMap { network in
            network.allocation.map { ($0.subnet, network.spec.name) }
        }
    }

    /// Starts the cluster's networking on this node.
    func join(_ membership: ClusterNetwork.Membership) async throws {
        let threads = try started()
        if part?.isActive == true { return }
        try await serve(membership, threads.process)
        try await threads.thread.run { try threads.kernel.open().connect() }
        part = Part(membership: membership)
        part?.givenView = threads.process.view ?? viewFile.read()
        try await followView()
    }

    /// Starts the data path, unless an earlier run left one with the same membership.
    private func serve(_ membership: ClusterNetwork.Membership, _ process: NetworkProcess) async throws {
        if process.has(.membership(membership)) { return }
        if process.isMember {
            process.drop(DutyName.membership)
            // Wait until the old membership is dropped, because the new one may need the same port.
            _ = try await process.counters()
        }
        process.take(.membership(membership), [SharedDescriptor(try NodeNetwork.bind(membership))])
    }

    private static func bind(_ membership: ClusterNetwork.Membership) throws(Failure) -> OwnedDescriptor {
        do throws(Errno) {
            return try InternetSocket.bindUDP(membership.underlayAddress, port: membership.dataPathPort)
        } catch {
            let owner = error == .addressInUse ? PortOwner.of(membership.dataPathPort, protocol: .udp) : nil
            let reason = owner.map { " (in use by \($0); end it, or make the cluster with another --data-path-port)" }
            let place = HostBinding(membership.underlayAddress)?.place(membership.dataPathPort)
            throw Failure(
                .unavailable,
                "cannot bind the overlay to \(place ?? membership.underlayAddress)/udp"
                    + (reason ?? ""), cause: error)
        }
    }

    /// Stops following the managers, temporarily or because the daemon exits. Tasks are left as they are.
    func rest() { part?.isActive = false }

    /// Removes all cluster networking, because the node is not or no longer in a cluster. Plain containers stay
    /// connected.
    public func leave() async throws {
        let threads = try started()
        for (id, local) in tasks where !local.isPlain { forget(id) }
        former.removeAll()
        awaited.remove(.cluster)
        part = nil
        await closeFrontDoor()
        virtualIPs = VirtualIPs(NetworkView(networks: [], endpoints: [], peers: []))
        let wasMember = threads.process.isMember
        for duty in [DutyName.membership, DutyName.view] { threads.process.drop(duty) }
        // Wait until the port is closed, because the next join may need it.
        if wasMember { _ = try? await threads.process.counters() }
        forgetUnclaimed()
        try viewFile.remove()
        if areExitsClosed {
            try File.remove(closedExitsMark)
            readUpstreams()
        }
        try await reconcile()
        try await removeUnneeded()
    }

    func update(_ given: NetworkView) async throws {
        guard part?.isActive == true else {
            throw Failure(.failedPrecondition, "the node takes no part in the cluster's networks")
        }
        part?.isViewCurrent = true
        var new = given
        let orders = exchange(&new.httpOrders, with: [])
        let isNew = new != part?.givenView
        part?.givenView = new
        part?.forgetHeardNodes(in: new)
        try await followView()
        if isNew { Task { await followLostNodes() } }
        part?.httpOrders = orders
        try await reconcile()
        await followFrontDoor()
    }
}

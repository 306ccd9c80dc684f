import AgentCore
public import ClusterModel
public import ClusterWire
import ContainerRuntime
public import GRPCCore
import LinuxSystem
import Logging
import NodeExchange
public import Primitives
import Synchronization

/// The shell of ``LeaseHolder`` and ``LeaseGrantor``. Renewals never wait for the agent, and kills not for a disk.
public final class NodeLeases: Sendable {
    private static let fileVersion: UInt8 = 1

    private let tasks: ContainerTasks
    private let file: String
    private let runFolder: String
    private let client = LeaseClient()
    private let grantor = Mutex(LeaseGrantor(now: Clock.now))
    /// The content of `file`.
    private let saved = Mutex<[LeaseOrder]>([])
    /// Its lock also orders the writes of the daemon's ``FenceState``.
    private let fence = Mutex<(process: FenceProcess, isInUse: Bool)>((FenceProcess(), false))
    private let standIn: Mutex<GrantorProcess>
    private let credentials = Mutex<CredentialStore?>(nil)
    private let hasTransfers = Atomic(false)
    /// The leader may have leases that concern this node.
    private let isRequestDue = Atomic(false)
    private let complaints = RepeatedLogFilter()

    private var node: NodeID { tasks.identity.id }
    var standings: [VolumeTransfer.Slot: LeaseHolder.Standing] {
        LeaseClock.standings(of: client.holder.withLock { $0 })
    }

    init(tasks: ContainerTasks, stateFolder: String) {
        self.tasks = tasks
        file = stateFolder + "/leases"
        runFolder = tasks.runtime.fenceFolder
        standIn = Mutex(GrantorProcess(folder: tasks.runtime.fenceFolder))
    }

    /// Loads the leases of an earlier daemon. Those of an earlier membership are left out.
    func restore() throws {
        let orders = try Self.load(file)
        saved.withLock { $0 = orders }
        grantor.withLock { $0.onAnswer(orders, on: node) }
        let last = FenceState.read(of: .daemon, in: runFolder)?.holder
        var holder = LeaseHolder(orders: (last?.orders ?? orders).filter { $0.lease.node == node })
        holder.merge(last?.deadlines ?? [:])
        holder.merge(FenceState.read(of: .fence, in: runFolder)?.holder.deadlines ?? [:])
        client.holder.withLock { $0 = holder }
        fence.withLock { $0.isInUse = last != nil }
        isRequestDue.store(!orders.isEmpty || !holder.orders.isEmpty, ordering: .relaxed)
    }

    static func load(_ file: String) throws -> [LeaseOrder] {
        guard File.exists(file) else { return [] }
        do {
            let bytes = try File.read(file, maximumBytes: FenceLimits.fileBytes)
            guard bytes.first == Self.fileVersion else {
                throw Failure(
                    .dataLoss, "it has version \(bytes.first ?? 0), and this swarmd reads \(Self.fileVersion)")
            }
            return try ListMessage<LeaseOrder>(serialized: Array(bytes.dropFirst())).elements
        } catch {
            throw Failure(.dataLoss, "cannot read \(file): \(error); remove it while the managers can be reached")
        }
    }

    func follow(managers: [String]) { client.managers.withLock { $0 = managers } }

    /// Takes the node's volume orders. Only nodes with transfers or leases keep asking the leader.
    func follow(_ orders: [VolumeOrder], isNewSession: Bool) {
        let isInvolved = orders.contains { if case .transfer = $0 { true } else { false } }
        hasTransfers.store(isInvolved, ordering: .relaxed)
        if isInvolved || isNewSession { isRequestDue.store(true, ordering: .relaxed) }
    }

    /// Runs until cancelled. The fence process then carries on.
    ///
    /// - Parameters:
    ///   - address: the address of the node's listener, which must be open.
    ///   - carried: the grantors behind NAT whose calls this node carries as a manager.
    public func run(
        _ worker: Worker, _ credentials: CredentialStore, _ connections: NodeConnections, address: String,
        carried: @escaping @Sendable () -> [NodeID]
    ) async {
        // ``GrantorProgram`` may have renewed leases until this daemon had the port.
        grantor.withLock { $0 = LeaseGrantor(orders: $0.orders, now: Clock.now) }
        self.credentials.withLock { $0 = credentials }
        client.listener.withLock { $0 = address }
        await withDiscardingTaskGroup { group in
            group.addTask { await LeaseClient.repeating { await self.askLeader(connections) } }
            group.addTask { await LeaseClient.repeating { await self.client.renewAtGrantors(connections) } }
            group.addTask { await LeaseClient.repeating { self.complaining(self.enforce) } }
            group.addTask { await LeaseClient.repeating { await worker.followLeases() } }
            group.addTask {
                await LeaseClient.repeating { self.complaining { try self.keepStandIn(at: address, carried()) } }
            }
        }
    }

    private func complaining(_ body: () throws -> Void) {
        do { try body() } catch {
            let text = "leases of tasks with a standby copy: \(error)"
            if complaints.isNews(text, at: Clock.now) { tasks.log.error("\(text)") }
        }
    }

    // MARK: The leader

    private func askLeader(_ connections: NodeConnections) async {
        guard isRequestDue.exchange(false, ordering: .relaxed) || hasTransfers.load(ordering: .relaxed) else { return }
        let sentAt = LeaseClock.now
        let answer = await client.askLeader(request, connections)
        take(answer, sentAt: sentAt)
    }

    /// Reports only what a restart cannot undo.
    private var request: LeaseRequest {
        let durable = saved.withLock { $0 }.map(\.lease)
        let enforced = FenceState.read(of: .fence, in: runFolder)?.holder.orders.map(\.lease.id) ?? []
        let ended = grantor.withLock { $0.ended(at: Clock.now) }
        return LeaseRequest(
            held: durable.map(\.id).filter(enforced.contains),
            ended: ended.filter { id in !durable.contains { $0.id == id && $0.phase == .granted } })
    }

    private func take(_ answer: LeaseClient.Answer, sentAt: Instant) {
        switch answer {
        case .orders(let orders, _):
            client.holder.withLock { $0.onAnswer(orders, on: node, sentAt: sentAt) }
            grantor.withLock { $0.onAnswer(orders, on: node) }
            complaining(enforce)
        case .refused: grantor.withLock { $0.onAnswer([], on: node) }
        case .unanswered: isRequestDue.store(true, ordering: .relaxed)
        case .unsupported: break
        }
        let orders = client.holder.withLock { $0.orders } + grantor.withLock { $0.orders }
        if !orders.isEmpty { isRequestDue.store(true, ordering: .relaxed) }
        guard orders != saved.withLock({ $0 }) else { return }
        complaining {
            do throws(Errno) {
                try File.replace(file, with: ListMessage(orders).serialized(after: [Self.fileVersion]))
            } catch { throw Failure(.unavailable, "cannot write \(file)", cause: error) }
            saved.withLock { $0 = orders }
        }
    }

    // MARK: The fence

    /// Puts a task's container under the fence before it starts, if its slot has a lease.
    func cover(_ id: TaskID) throws {
        if let task = tasks.records[id]?.task, standings[.init(of: task)] != nil { try enforce() }
    }

    func takeRenewalsOfFence() {
        guard !standings.isEmpty, let state = FenceState.read(of: .fence, in: runFolder) else { return }
        client.holder.withLock { $0.merge(state.holder.deadlines) }
    }

    /// Tells the fence process about leases and containers. It also kills, in case that process is missing.
    private func enforce() throws {
        try fence.withLock { fence in
            for code in fence.process.reap() {
                complaining { throw Failure(.internal, "the fence process exited with \(code)") }
            }
            guard fence.isInUse || !standings.isEmpty else { return }
            takeRenewalsOfFence()
            let holder = client.holder.withLock { $0 }
            var state = FenceState(holder)
            state.managers = client.managers.withLock { $0 }
            state.listener = client.listener.withLock { $0 }
            state.containers = containers(in: Set(holder.standings.keys))
            let supervisors = tasks.runtime.supervisorsGroup
            state.killExpired(supervisors.layout)
            do throws(Errno) {
                try File.createFolders(runFolder, mode: 0o700)
                try state.write(as: .daemon, in: runFolder)
            } catch { throw Failure(.unavailable, "cannot write to \(runFolder)", cause: error) }
            fence.isInUse = !holder.orders.isEmpty
            guard fence.isInUse, let credentials = credentials.withLock({ $0 })?.current else { return }
            try fence.process.keepRunning(folder: runFolder, cgroup: supervisors, credentials: credentials)
        }
    }

    private func containers(in slots: Set<VolumeTransfer.Slot>) -> [String: VolumeTransfer.Slot] {
        var found: [String: VolumeTransfer.Slot] = [:]
        for record in tasks.records.all where record.mayWrite && slots.contains(.init(of: record.task)) {
            if let container = tasks.container(of: record.task.id) {
                found[container.cgroupPath] = .init(of: record.task)
            }
        }
        return found
    }

    // MARK: Granting

    /// Whether a process may have the node's port, to grant leases in swarmd's place.
    public var hasStandIn: Bool { standIn.withLock { $0.isRunning } }

    /// Ends the process that grants leases in swarmd's place, and waits until the node's port is free.
    public func reclaimPort(isFree: @Sendable () -> Bool = { true }) async {
        guard standIn.withLock({ $0.end() }) else { return }
        let deadline = Clock.now + FenceLimits.portTimeout
        while !isFree(), Clock.now < deadline, (try? await Clock.sleep(for: FenceLimits.portInterval)) != nil {}
    }

    /// The nodes behind NAT that grant leases to this one, and take its calls through its own listener.
    public var hiddenGrantors: [NodeID] { client.holder.withLock { $0.orders }.compactMap(\.hiddenGrantor) }

    /// Takes calls through the managers and the holders of this node's grants, until cancelled.
    public func attend(_ connections: NodeConnections, for listener: String, isBehindNAT: @Sendable () -> Bool) async {
        await connections.attend(
            as: node, for: listener, orders: { self.grantor.withLock { $0.orders } }, isBehindNAT: isBehindNAT)
    }

    private func keepStandIn(at address: String, _ carried: [NodeID]) throws {
        standIn.withLock { $0.reap() }
        let isGrantor = saved.withLock { $0 }.contains { $0.lease.grantor == node && $0.lease.phase == .granted }
        let guests = Set(carried + hiddenGrantors).sorted().map { "\($0)" }.joined(separator: ",")
        guard isGrantor || !guests.isEmpty else { return standIn.withLock { $0.endOwn() } }
        guard let credentials = credentials.withLock({ $0 })?.current else { return }
        let arguments = [file, address, guests] + client.managers.withLock { $0 }
        try standIn.withLock {
            try $0.keepRunning(arguments, cgroup: tasks.runtime.supervisorsGroup, credentials: credentials)
        }
    }

    public var service: any RegistrableRPCService { Service(leases: self) }

    private struct Service: RegistrableRPCService {
        let leases: NodeLeases

        func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
            router.answer(NodeCalls.renewLeases) { _, caller in
                let node = try caller.member()
                return ListMessage(leases.grantor.withLock { $0.renew(for: node, now: Clock.now) })
            }
        }
    }
}

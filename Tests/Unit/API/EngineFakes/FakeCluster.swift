public import ClusterModel
public import ClusterState
import DockerSchema
public import EnginePorts
import NIOCore
public import Primitives
public import Problems

/// An in-memory cluster of one manager, whose tasks run as soon as they are created.
public actor FakeCluster: ClusterPort {
    private var state: ClusterTables
    private var index: UInt64
    private var member: SwarmMembership
    private var tokens = TokenPair(worker: "SWMTKN-worker", manager: "SWMTKN-manager")
    /// The lines that `logs` returns.
    private let lines: [LogLine.Stream: String]
    /// If set, new tasks fail with this error instead of running. If an image is given, only its tasks fail.
    private var taskError: (text: String, image: String?)?
    /// Images whose tasks complete at once.
    private var briefImages: Set<String> = []
    /// Images whose jobs run until ``finishTasks(of:)``.
    private var lastingImages: Set<String> = []
    /// Whether rollbacks complete.
    private var endsRollbacks = false
    private var keepsOrphans = false
    /// Whether the last join was a membership renewal.
    public private(set) var hasRenewed = false
    /// The labels of the last join. A label `old` causes a warning.
    public private(set) var joinedLabels: [String: String] = [:]
    private var isLeader = true
    private var diesAfterWrite = false
    /// The number of upcoming proposals that are preceded by a write of the cluster itself.
    private var interferences = 0
    /// The number of upcoming proposals that are preceded by another user's spec change.
    private var rivalries = 0
    /// A hook that runs before an object with that name is created.
    private var interruption: (name: String, body: @Sendable () async throws -> Void)?
    private var succession: (name: String, body: @Sendable () async throws -> Void)?

    /// Wakes the leader's loop.
    nonisolated let proposals = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    private nonisolated let clock: Timestamp
    private nonisolated let ids: IDSource
    private nonisolated let endings = EventCounter()
    private nonisolated let eventEndings = EventCounter()
    private var past: [ClusterEvent] = []
    private var followers: [AsyncThrowingStream<ClusterEvent, any Error>.Continuation] = []

    public init(member: SwarmMembership? = nil, lines: [LogLine.Stream: String] = [.stdout: "hello\n"]) {
        let nodeID = NodeID(value: 77)
        clock = Timestamp(nanoseconds: 1_790_000_000_000_000_000)
        ids = IDSource()
        self.lines = lines
        self.member =
            member
            ?? SwarmMembership(nodeID: nodeID, address: "10.1.0.1", state: .active, isManager: true)
        let node = Node(
            id: nodeID, meta: Meta(version: 3, specVersion: 3, createdAt: clock, updatedAt: clock),
            spec: NodeSpec(role: .manager),
            description: NodeDescription(
                hostname: "n1", resources: Resources(nanoCPUs: 2_000_000_000, memoryBytes: 4 << 30),
                engineVersion: EngineVersion.current.description),
            status: NodeStatus(state: .ready, address: "10.1.0.1"),
            manager: ManagerStatus(raftID: 1, address: "10.1.0.1:2377"))
        let cluster = Cluster(
            id: ClusterID(value: 5), meta: Meta(version: 2, specVersion: 2, createdAt: clock, updatedAt: clock),
            addressPools: IPv4Network("10.0.0.0/8").map { [$0] } ?? [])
        state = ClusterTables(objects: [.cluster(cluster), .node(node)], index: 3)
        index = 3
    }

    public func membership() -> SwarmMembership { member }
    public func knownManagers() -> [(id: NodeID, address: String)] {
        state.nodes.sorted.compactMap { node in node.manager.map { (node.id, $0.address) } }
    }

    public func tables() throws -> ClusterTables { state }

    public func appliedTables() -> ClusterTables? { membership().isManager ? state : nil }

    public func propose(_ transaction: Transaction) async throws -> UInt64 {
        if let interruption, transaction.changes.contains(where: { $0.creates(interruption.name) }) {
            self.interruption = nil
            try await interruption.body()
        }
        if interferences > 0 {
            interferences -= 1
            for service in state.services.sorted { try apply([.update(.service(service), bySpec: false)]) }
        }
        if rivalries > 0 {
            for var service in state.services.sorted {
                service.spec.labels["rival"] = "\(rivalries)"
                try apply([.update(.service(service), bySpec: true)])
            }
            rivalries -= 1
        }
        try apply(transaction.changes)
        let proposed = index
        try reconcile()
        proposals.continuation.yield()
        if let succession, transaction.changes.contains(where: { $0.updates(succession.name) }) {
            self.succession = nil
            try await succession.body()
        }
        if diesAfterWrite { throw Failure(.unknown, "the daemon was killed") }
        return proposed
    }

    /// From now on, writes are applied but fail as if the daemon had died before responding.
    public func dieAfterWrite() { diesAfterWrite = true }

    public func initialize(_ request: InitRequest) -> NodeID {
        member.state = .active
        member.isManager = true
        member.nodeID = NodeID(value: 77)
        return NodeID(value: 77)
    }

    public func join(_ request: JoinRequest) throws {
        guard request.token == tokens.worker else { throw Failure(.unauthenticated, "the token is not valid") }
        hasRenewed = request.isRenewal
        member.state = .active
        joinedLabels = request.labels
    }

    public func leave(force: Bool) throws -> String? {
        guard force || !member.isManager else {
            throw Failure(.failedPrecondition, "this node is a manager; use --force")
        }
        member = SwarmMembership(state: .inactive)
        return force ? "remove it there" : nil
    }

    public func unlockKey() -> String? { state.cluster?.unlockKey?.description }
    public nonisolated func freshUnlockKey() -> UnlockKey {
        var random = SeededRandom(seed: UInt64(truncatingIfNeeded: ids.next()))
        return UnlockKey(using: &random)
    }

    public func unlock(key: String) throws {
        guard member.state == .locked else { throw Failure(.conflict, "swarm is not locked") }
        guard key == "SWMKEY-1-right" else { throw Failure(.unauthenticated, "invalid key") }
        member.state = .active
    }

    public func planRecovery(_ request: RecoveryRequest) throws -> RecoveryPlan {
        let address = request.advertiseAddress.isEmpty ? "10.1.0.1:2377" : request.advertiseAddress
        return RecoveryPlan(node: NodeID(value: 77), address: address, lost: [], tables: state)
    }

    public func recover(_ request: RecoveryRequest) throws -> RecoveryPlan {
        recoveries += 1
        return try planRecovery(request)
    }

    public private(set) var recoveries = 0

    public func backUp(key: String?) -> Backup {
        Backup(newKey: key == nil ? "SWMKEY-1-new" : nil, pieces: [Array("sealed ".utf8), Array("state".utf8)])
    }

    public func restore(_ backup: UploadBody, key: String, _ request: RecoveryRequest) async throws -> RecoveryPlan {
        guard key == "SWMKEY-1-new" else { throw Failure(.unauthenticated, "invalid key") }
        var bytes: [UInt8] = []
        for try await piece in backup { bytes += piece.readableBytesView }
        guard bytes == Array("sealed state".utf8) else { throw Failure(.dataLoss, "the backup is damaged") }
        member.state = .active
        return try planRecovery(request)
    }

    public func joinTokens(until end: Timestamp?) -> TokenPair {
        let suffix = end == nil ? "" : "-expiring"
        return TokenPair(worker: tokens.worker + suffix, manager: tokens.manager + suffix)
    }

    public func rotateToken(of role: NodeRole) {
        if role == .worker { tokens.worker += "-2" } else { tokens.manager += "-2" }
    }

    public nonisolated func rotatedAuthority(
        of cluster: Cluster, own: (certificate: String, key: String)?
    ) -> Authority {
        let before = cluster.authority
        let newest = own ?? (certificate: before.rootCertificate + "+", key: "KEY")
        return Authority(
            rootCertificate: newest.certificate, signingKey: newest.key,
            earlier: before.earlier
                + [EarlierRoot(certificate: before.rootCertificate, signingKey: before.signingKey, crossSigned: "X")],
            trustDigest: [1])
    }

    public nonisolated func issuer(of cluster: Cluster) -> CertificateInfo {
        let root = Array(cluster.authority.rootCertificate.utf8)
        return CertificateInfo(issuerSubject: [1, 2, 3], issuerPublicKey: root)
    }

    public func outdatedDoors() -> [NodeID] { [] }

    public func managerHealth() -> [NodeID: ManagerHealth] {
        [NodeID(value: 77): ManagerHealth(isLeader: isLeader, isReachable: true, address: "10.1.0.1:2377")]
    }

    public nonisolated func logs(
        of tasks: [TaskID], following scope: LogScope?, options: LogOptions
    ) -> AsyncThrowingStream<[LogLine], any Error> {
        AsyncThrowingStream { continuation in
            let found = lines.sorted { $0.value < $1.value }.filter { stream, text in
                stream == .notice || options.grep?.isFound(in: Array(text.utf8)) != false
            }
            let all = tasks.flatMap { task in
                found.suffix(options.tail ?? lines.count).map { stream, text in
                    LogLine(task: task, node: NodeID(value: 77), stream: stream, time: clock, text: Array(text.utf8))
                }
            }
            continuation.yield(all.suffix(options.newest ?? all.count))
            if options.grep?.text == "too many" {
                continuation.finish(throwing: Failure(.resourceExhausted, "the matches take too much memory"))
            }
            // A followed log ends with its reader.
            continuation.onTermination = { [endings] _ in endings.add() }
            if !options.follow { continuation.finish() }
        }
    }

    public func events(
        since: Timestamp?, until: Timestamp?
    ) -> (past: [ClusterEvent], coming: AsyncThrowingStream<ClusterEvent, any Error>) {
        let (coming, continuation) = AsyncThrowingStream.makeStream(of: ClusterEvent.self)
        continuation.onTermination = { [eventEndings] _ in eventEndings.add() }
        if until == nil { followers.append(continuation) } else { continuation.finish() }
        return (since.map { since in past.filter { $0.time >= since } } ?? [], coming)
    }

    public nonisolated func now() -> Timestamp { clock }
    public nonisolated func freshID() -> UInt128 { ids.next() }

    // Controls for tests.

    /// The number of log streams that have ended.
    public nonisolated var endedLogs: Int { endings.count }

    /// The number of event streams that have ended.
    public nonisolated var endedFollowers: Int { eventEndings.count }
    public var followerCount: Int { followers.count }

    /// Ends every stream of events with this failure.
    public func breakEvents(with failure: Failure) {
        for follower in followers { follower.finish(throwing: failure) }
        followers = []
    }

    /// - Parameter image: the name without its digest, or nil for the tasks of all images.
    public func failTasks(with error: String?, of image: String? = nil) { taskError = error.map { ($0, image) } }
    public func completeTasks(of image: String) { briefImages.insert(image) }
    public func holdTasks(of image: String) { lastingImages.insert(image) }
    public func finishTasks(of image: String) throws {
        lastingImages.remove(image)
        for var task in state.tasks.sorted where task.spec.container.image.prefix(while: { $0 != "@" }) == image {
            task.status.state = .complete
            try apply([.observeTask(task.id, task.status)])
        }
    }
    /// Lets the tasks of removed services run on, as during a long stop grace period.
    public func keepTasksOfRemovedServices() { keepsOrphans = true }
    public func endRollbacks() { endsRollbacks = true }
    public func interfere(times: Int) { interferences = times }
    public func contend(times: Int) { rivalries = times }
    public func lead(_ leads: Bool) { isLeader = leads }
    /// Runs `body` once before the network or service is created, while the client waits for the response.
    public func before(creating name: String, _ body: @escaping @Sendable () async throws -> Void) {
        interruption = (name, body)
    }
    /// Runs `body` once after the service is updated, before the response is sent.
    public func after(updating name: String, _ body: @escaping @Sendable () async throws -> Void) {
        succession = (name, body)
    }

    /// Continues from an earlier state, as a restored backup does.
    public func rewind(to earlier: ClusterTables) { (state, index) = (earlier, earlier.index) }

    public func apply(_ changes: [Change]) throws {
        index += 1
        switch state.apply(Transaction(changes, time: clock), at: index) {
        case .failure(let refusal): throw Failure(refusal)
        case .success(let changes):
            let events = changes.compactMap { ClusterEvent($0, in: state.roster, at: clock) }
            past += events
            for follower in followers { for event in events { follower.yield(event) } }
        }
    }

    private func reconcile() throws {
        for task in state.tasks.sorted where state.services[task.serviceID] == nil && !keepsOrphans {
            try apply([.delete(.task(task.id), version: nil)])
        }
        for var service in state.services.sorted where service.ports != service.spec.ports {
            service.ports = service.spec.ports
            try apply([.update(.service(service), bySpec: false)])
        }
        for service in state.services.sorted { try reconcile(service) }
        for var service in state.services.sorted where endsRollbacks && service.update?.state == .rollbackStarted {
            service.update?.state = .rollbackCompleted
            try apply([.update(.service(service), bySpec: false)])
        }
    }

    private func reconcile(_ service: Service) throws {
        var wanted: UInt64 = 1
        switch service.spec.mode {
        case .replicated(let count), .replicatedJob(let count, _): wanted = count
        case .global, .globalJob: break
        }
        if service.spec.mode.isJob, service.job?.startedAt == nil { return }
        var current: Set<UInt64> = []
        for var task in state.tasks(of: service.id) where task.desiredState <= .running {
            if task.slot <= wanted, task.serviceVersion == service.taskVersion {
                current.insert(task.slot)
            } else {
                task.desiredState = .shutdown
                // An update leaves the status as it is.
                var status = task.status
                status.state = .shutdown
                try apply([.update(.task(task), bySpec: false), .observeTask(task.id, status)])
            }
        }
        for slot in 1...max(1, wanted) where slot <= wanted && !current.contains(slot) {
            try apply([.create(.task(task(of: service, slot: slot)))])
        }
    }

    private func task(of service: Service, slot: UInt64) -> ClusterTask {
        let id = TaskID(value: ids.next())
        let image = String(service.spec.task.container.image.prefix { $0 != "@" })
        let isBrief = briefImages.contains(image)
        let hasCheck = service.spec.task.container.healthcheck?.test.isEmpty == false
        var status = TaskStatus(
            state: isBrief || service.spec.mode.isJob && !lastingImages.contains(image) ? .complete : .running,
            timestamp: clock,
            message: isBrief ? "finished" : "started",
            container: ContainerStatus(
                containerID: String(repeating: "a", count: 64), pid: 42, health: hasCheck ? .healthy : .none))
        if let taskError, taskError.image ?? image == image {
            status = TaskStatus(state: .rejected, timestamp: clock, message: "preparing", error: taskError.text)
        }
        let isOfJob = service.spec.mode.isJob
        return ClusterTask(
            id: id, serviceID: service.id, slot: slot, nodeID: NodeID(value: 77),
            name: "\(service.spec.name).\(ClusterTask.shown(slot: slot, ofJob: isOfJob)).\(id)",
            serviceName: service.spec.name, serviceVersion: service.taskVersion, spec: service.spec.task,
            ports: service.spec.ports, status: status, isOfJob: isOfJob)
    }
}

extension Change {
    fileprivate func updates(_ name: String) -> Bool {
        if case .update(.service(let service), true) = self { service.spec.name == name } else { false }
    }

    fileprivate func creates(_ name: String) -> Bool {
        switch self {
        case .create(.service(let service)): service.spec.name == name
        case .create(.network(let network)): network.spec.name == name
        default: false
        }
    }
}

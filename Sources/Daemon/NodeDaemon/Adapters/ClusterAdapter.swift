import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import DurableLog
import EngineCore
import EnginePorts
import GRPCCore
import LinuxSystem
import LogReading
import Logging
import ManagerNode
import NIOCore
import Primitives
import Problems
import WorkerNode

/// The API's view of the cluster.
struct ClusterAdapter: ClusterPort {
    let daemon: Daemon

    func membership() async -> SwarmMembership {
        let runtime: NodeRuntime
        switch daemon.state {
        case .outside: return SwarmMembership(state: .inactive)
        case .locked(let node, _):
            return SwarmMembership(
                nodeID: node.identity.node, address: node.membership.host, state: .locked,
                error: "this manager is locked after a restart: run \(Remedy.unlock)")
        case .member(let held, _, _): runtime = held
        }
        let failure = daemon.failure ?? runtime.manager?.failure ?? runtime.keeper.problem
        var membership = SwarmMembership(
            nodeID: runtime.id, address: runtime.membership.host, state: failure == nil ? .active : .error,
            isManager: runtime.manager != nil, error: failure?.description ?? "")
        membership.isExpired = runtime.keeper.isExpired
        membership.isSuspended = runtime.keeper.suspension != nil
        let fullDisk = runtime.keeper.disk.warning
        membership.isDiskFull = fullDisk != nil
        membership.warnings = [runtime.credentials.current.rootWarning(at: Clock.wallTime), fullDisk].compactMap { $0 }
        membership.conditions = runtime.conditions.ownFaults
        let faults = membership.conditions.filter { fullDisk == nil || $0.kind != .disk && $0.kind != .inodes }
        membership.warnings += faults.map(\.warning)
        if failure == nil { membership.warnings += ClusterAdapter.outages(runtime) }
        return membership
    }

    /// Warnings about the managers that this node misses, or about the nodes that the managers miss.
    private static func outages(_ runtime: NodeRuntime) -> [String] {
        if let outage = runtime.keeper.contact.warning(now: Clock.now) {
            return [outage + (runtime.manager?.missingManagers.map { ". " + $0 } ?? "")]
        }
        let down = runtime.manager?.roster.unheardNodes.map(\.hostname) ?? []
        if down.isEmpty { return [] }
        return [
            "the managers do not hear from \(down.sorted().joined(separator: ", ")). Tasks whose volumes are there stay, "
                + "and serve if only swarmd is away; \(Remedy.removeNode) gives a node up"
        ]
    }

    func knownManagers() async -> [(id: NodeID, address: String)] {
        (daemon.runtime?.manager?.roster.nodes.sorted ?? []).compactMap { node in
            node.manager.map { (node.id, $0.address) }
        }
    }

    private func manager() throws -> Manager {
        guard let manager = daemon.runtime?.manager else {
            if let suspension = daemon.runtime?.keeper.suspension { throw suspension }
            throw DockerTexts.notAManager
        }
        return manager
    }

    func tables() async throws -> ClusterTables { try await manager().freshTables() }

    func appliedTables() -> ClusterTables? { daemon.runtime?.manager?.tables }

    func propose(_ transaction: Transaction) async throws -> UInt64 {
        let index = try await manager().propose(transaction)
        // Persist a changed autolock setting on this manager before the client gets its response. If that fails, the
        // change still stands, and the write is retried every second.
        if transaction.changes.contains(where: { if case .update(.cluster, _) = $0 { true } else { false } }) {
            do {
                try daemon.runtime?.followLock()
            } catch { daemon.log.error("this node's keys are not locked as the cluster says yet: \(error)") }
        }
        return index
    }

    func initialize(_ request: InitRequest) async throws -> NodeID { try await daemon.initialize(request) }
    func join(_ request: JoinRequest) async throws { try await daemon.join(request) }
    func leave(force: Bool) async throws -> String? { try await daemon.leave(force: force) }

    // MARK: Lock

    func unlockKey() async throws -> String? { try await tables().cluster?.unlockKey?.description }
    func unlock(key: String) async throws { try await daemon.unlock(with: key) }

    func freshUnlockKey() -> UnlockKey {
        var random = SystemRandomNumberGenerator()
        return UnlockKey(using: &random)
    }

    // MARK: Recovery

    func planRecovery(_ request: RecoveryRequest) async throws -> RecoveryPlan {
        try await daemon.planRecovery(request)
    }

    func recover(_ request: RecoveryRequest) async throws -> RecoveryPlan { try await daemon.recover(request) }

    func backUp(key: String?) async throws -> Backup {
        let tables = try await tables()
        let given = key == "new" ? nil : try key.map { try UnlockKey(parsing: $0) } ?? tables.cluster?.unlockKey
        let sealing = given ?? freshUnlockKey()
        guard let logKey = LogKey(sealing.bytes) else { throw Failure(.internal, "a key of another length") }
        return Backup(
            newKey: given == nil ? sealing.description : nil,
            pieces: try ClusterBackup.sealed(tables, with: LogSealing(key: logKey, salt: freshID())))
    }

    func restore(_ backup: UploadBody, key: String, _ request: RecoveryRequest) async throws -> RecoveryPlan {
        guard let key = LogKey(try UnlockKey(parsing: key).bytes) else {
            throw Failure(.internal, "a key of another length")
        }
        var reader = try ClusterBackup.Reader(key: key)
        for try await piece in backup { try reader.append(piece.readableBytesView) }
        return try await daemon.restore(try reader.finish(), request)
    }
    // MARK: Authority

    func rotatedAuthority(of cluster: Cluster, own: (certificate: String, key: String)?) async throws -> Authority {
        try await cluster.authority.rotated(for: cluster.id, own: own, at: Clock.wallTime)
    }

    func issuer(of cluster: Cluster) throws -> CertificateInfo { try cluster.authority.issuer() }

    // MARK: Tokens

    func joinTokens(until end: Timestamp?) async throws -> TokenPair {
        let tables = try await tables()
        guard let cluster = tables.cluster else { throw Failure(.unavailable, "the cluster has no settings yet") }
        // The token holds the earlier root's digest during a rotation: a manager that has not renewed its certificate
        // presents only that root. A joiner learns the newest root from there.
        let digest = try cluster.authority.tokenDigest()
        let addresses = tables.nodes.sorted.compactMap(\.manager).sorted { $0.raftID < $1.raftID }.map(\.address)
        func token(_ lasting: String) -> String {
            let secret = end.map { ExpiringSecret.make(from: lasting, until: $0) } ?? lasting
            return JoinToken(rootDigest: digest, secret: secret, addresses: addresses).description
        }
        return TokenPair(worker: token(cluster.tokens.workerSecret), manager: token(cluster.tokens.managerSecret))
    }

    func rotateToken(of role: NodeRole) async throws {
        guard var cluster = try await tables().cluster else {
            throw Failure(.unavailable, "the cluster has no settings yet")
        }
        var random = SystemRandomNumberGenerator()
        switch role {
        case .worker: cluster.tokens.workerSecret = JoinTokens.secret(using: &random)
        case .manager: cluster.tokens.managerSecret = JoinTokens.secret(using: &random)
        }
        _ = try await propose(Transaction([.update(.cluster(cluster), bySpec: true)], time: now()))
    }

    func outdatedDoors() async -> [NodeID] { await daemon.runtime?.manager?.outdatedDoors() ?? [] }

    func managerHealth() async -> [NodeID: ManagerHealth] {
        guard let manager = daemon.runtime?.manager else { return [:] }
        let active = await manager.membersHeardByLeader()
        var result: [NodeID: ManagerHealth] = [:]
        for node in manager.roster.nodes.sorted {
            guard let status = node.manager else { continue }
            let isHeard = active.map { $0.contains(status.raftID) } ?? (node.status.state == .ready)
            // A manager that is heard but does not vote yet is reported as unknown: it does not count for the quorum.
            let isReachable = isHeard && !manager.votes(status.raftID) ? nil : isHeard
            result[node.id] = ManagerHealth(
                isLeader: status.raftID == manager.leaderID,
                isReachable: isReachable, address: status.address)
        }
        return result
    }

    // MARK: Logs

    func logs(
        of tasks: [TaskID], following scope: LogScope?, options: LogOptions
    ) -> AsyncThrowingStream<[LogLine], any Error> {
        do {
            let manager = try manager()
            guard let runtime = daemon.runtime else {
                throw Failure(.unavailable, "logs cannot be read while this manager starts or stops: try again")
            }
            return TaskLogReader(manager: manager, connections: runtime.connections, options: options)
                .lines(of: tasks, following: scope)
        } catch { return AsyncThrowingStream { $0.finish(throwing: error) } }
    }

    func events(
        since: Timestamp?, until: Timestamp?
    ) async throws -> (past: [ClusterEvent], coming: AsyncThrowingStream<ClusterEvent, any Error>) {
        try manager().history.follow(since: since, until: until, now: Clock.wallTime)
    }

    func now() -> Timestamp { Clock.wallTime }

    func freshID() -> UInt128 {
        var random = SystemRandomNumberGenerator()
        return UInt128(random.next()) << 64 | UInt128(random.next())
    }
}

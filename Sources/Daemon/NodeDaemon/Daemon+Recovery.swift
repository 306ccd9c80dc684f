import ClusterModel
import ClusterState
import ClusterWire
import DurableLog
import EngineCore
import EnginePorts
import LinuxSystem
import Logging
import ManagerNode
import Orchestration
import Primitives
import Recovering

/// The surviving manager: its addresses after the recovery, and everything it needs to continue alone.
private struct Survivor {
    let agent: LocalAgent
    let keys: KeyRing
    let credentials: Credentials
    let addresses: NodeAddresses

    var id: NodeID { credentials.identity.node }
}

extension Daemon {
    /// After this long without a leader, the managers are not merely holding an election.
    private static let leaderless = Duration.seconds(3)
    private static let leaderPollInterval = Duration.milliseconds(50)

    /// - Throws: ``Failure`` `failedPrecondition` while the managers have a leader.
    func planRecovery(_ request: RecoveryRequest) async throws -> RecoveryPlan {
        guard let manager = runtime?.manager else { throw runtime?.keeper.suspension ?? notASurvivor }
        let deadline = Clock.now + Daemon.leaderless
        repeat {
            // The manager may discover meanwhile that its log is not valid, which leaves nothing to recover from.
            if let failure = manager.failure { throw failure }
            guard manager.leaderID == nil else {
                throw Failure(
                    .failedPrecondition,
                    "the managers have a leader, so there is nothing to recover: remove lost managers with \(Remedy.demoteNode) and "
                        + "\(Remedy.removeNode)")
            }
            try await Clock.sleep(for: Daemon.leaderPollInterval)
        } while Clock.now < deadline
        let survivor = try survivor(request)
        return plan(survivor, try await manager.wholeState())
    }

    private var notASurvivor: Failure {
        switch state {
        case .locked: Failure(.failedPrecondition, "this manager is locked: run \(Remedy.unlock) first")
        default:
            Failure(
                .failedPrecondition,
                "only a manager can continue alone after most managers are lost, and this node is not a manager")
        }
    }

    private func plan(_ survivor: Survivor, _ tables: ClusterTables) -> RecoveryPlan {
        RecoveryPlan(
            node: survivor.id, address: survivor.addresses.advertise,
            lost: SoleManager(tables).lost(besides: survivor.id), tables: tables)
    }

    private func survivor(_ request: RecoveryRequest) throws -> Survivor {
        guard case .member(let runtime, let agent, _) = state else { throw notASurvivor }
        let now = agent.record.value
        let isMoved = !request.advertiseAddress.isEmpty
        let addresses = try NodeAddresses(
            listen: request.listenAddress.isEmpty ? now.listenAddress : request.listenAddress,
            advertise: isMoved ? request.advertiseAddress : now.advertiseAddress,
            dataPath: request.dataPathAddress, former: now, interfaces: Interfaces.all())
        return Survivor(
            agent: agent, keys: runtime.keys, credentials: runtime.credentials.current, addresses: addresses)
    }

    /// Turns this manager into a single-manager cluster, using all entries of its log.
    func recover(_ request: RecoveryRequest) async throws -> RecoveryPlan {
        try await changing { daemon in
            _ = try await daemon.planRecovery(request)
            let survivor = try daemon.survivor(request)
            try NodeRuntime.checkListening(survivor.addresses.listen, besides: daemon.runtime?.membership.listenAddress)
            let manager = daemon.runtime?.manager
            // Stop the keeper, since an ending session may be about to set the log aside, and the manager, since the
            // log allows only one writer.
            await daemon.runtime?.keeper.pause()
            try await daemon.stopWriting()
            do {
                // Check again for a lost log: the manager ran until just now. From here on, nothing can set the log
                // aside.
                if let loss = manager?.failure, loss.code == .dataLoss { throw loss }
                if let loss = try LogMark(daemon.folder).loss(of: survivor.agent.record.value.raftID) { throw loss }
                let tables = try daemon.replaceLog(survivor)
                try await daemon.start(survivor.agent.record.value, survivor.credentials, survivor.keys)
                daemon.log.notice("this manager goes on alone, from change \(tables.index)")
                return daemon.plan(survivor, tables)
            } catch {
                // Exit the daemon, which finds the outcome on disk when it restarts: either the log is unchanged, or
                // this node is its only voter and `recover` can be repeated.
                daemon.failed(error)
                throw error
            }
        }
    }

    /// Recreates a cluster from a backup. On failure this node is left unchanged.
    func restore(_ backup: ClusterTables, _ request: RecoveryRequest) async throws -> RecoveryPlan {
        try await changing { daemon in
            try daemon.requireOutside()
            if !request.isForced { try await Daemon.checkGone(SoleManager(backup).lost(besides: nil)) }
            let addresses = try NodeAddresses(
                listen: request.listenAddress, advertise: request.advertiseAddress, dataPath: request.dataPathAddress,
                interfaces: Interfaces.all())
            let restoring = try Restoring(
                backup, addresses, try await daemon.machine.description(), volumes: daemon.machine.unsentVolumes)
            try await daemon.enter(restoring.admitted, beginningWith: restoring.tables)
            daemon.log.notice("this manager begins again from a backup of change \(backup.index)")
            let node = restoring.admitted.credentials.identity.node
            var plan = RecoveryPlan(
                node: node, address: addresses.advertise, lost: SoleManager(backup).lost(besides: node), tables: backup)
            if let heir = restoring.tables.nodes[node] {
                plan.warnings = backup.unawaitedBackups(in: restoring.tables, heir: heir)
            }
            return plan
        }
    }

    /// The address of a manager that still responds.
    static func answering(_ managers: [Node]) async -> String? {
        let addresses = managers.compactMap(\.manager?.address)
        let answers = await addresses.concurrentMap { await HostPort.answers($0) }
        return zip(addresses, answers).filter { $0.1 }.map { $0.0 }.min()
    }

    /// Throws if a manager of the backup still responds: its cluster may be healthy, and would keep running alongside
    /// the restored one.
    private static func checkGone(_ managers: [Node]) async throws {
        guard let address = await answering(managers) else { return }
        throw Failure(
            .failedPrecondition,
            "a manager of the backup's swarm is still running at \(address). If that swarm has a leader, join it with this machine instead: "
                + "\(Remedy.join) with the token of \(Remedy.showToken("manager")) there. Otherwise, run `systemctl stop swarm-cgroup` on its "
                + "managers first. It stops `swarmd`, because two swarms would control the same workers, and the containers, because their "
                + "tasks start elsewhere. Use `--force` to restore anyway, for example if that machine is a worker now"
        )
    }

    /// - Returns: the state before the replacement.
    private func replaceLog(_ survivor: Survivor) throws -> ClusterTables {
        let raftID = UInt64.random(in: 1 ... .max)
        let now = Clock.wallTime
        var stored = try StoredState(
            try PosixLogFiles(folder: "\(folder.path)/raft"), sealing: try survivor.keys.logSealing())
        defer { stored.close() }
        let node = Node(
            id: survivor.id, spec: NodeSpec(role: .manager),
            status: NodeStatus(state: .unknown, message: "goes on alone", since: now),
            manager: ManagerStatus(raftID: raftID, address: survivor.addresses.advertise))
        let before = stored.tables
        try stored.replace(with: SoleManager(before).successor(staying: node, at: now), voter: raftID)
        try survivor.agent.record.update { membership in
            membership.raftID = raftID
            membership.peers = [:]
            membership.listenAddress = survivor.addresses.listen
            membership.advertiseAddress = survivor.addresses.advertise
            // Otherwise the next start would adopt the address of the previously advertised interface.
            membership.interface = survivor.addresses.interface
            membership.dataPathAddress = survivor.addresses.dataPath
            (membership.replacedHosts, membership.replacedDataPaths, membership.movedFrom) = ([], [], [])
        }
        return before
    }
}

import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import DurableLog
import EngineCore
import EnginePorts
import LocalContainers
import Logging
import ManagerNode
import Primitives
import WorkerNode

extension Daemon {
    func requireOutside() throws(Failure) {
        guard case .outside = state, try folder.read("identity/node.conf") == nil else {
            throw DockerTexts.alreadyInSwarm
        }
    }

    func initialize(_ request: InitRequest) async throws -> NodeID {
        try await changing { daemon in
            try daemon.requireOutside()
            let addresses = try NodeAddresses(
                listen: request.listenAddress, advertise: request.advertiseAddress, dataPath: request.dataPathAddress,
                interfaces: Interfaces.all())
            let founding = try Founding(request, addresses, try await daemon.machine.description())
            let admitted = Admitted(
                membership: founding.membership, credentials: founding.credentials, keys: founding.keys,
                lock: founding.lock)
            try await daemon.enter(admitted, beginningWith: founding.tables)
            return founding.credentials.identity.node
        }
    }

    func join(_ request: JoinRequest) async throws {
        try await changing { daemon in
            if request.isRenewal {
                try await daemon.rejoin(request)
                return
            }
            try daemon.requireOutside()
            let managers = request.managers.isEmpty ? try JoinToken(parsing: request.token).addresses : request.managers
            let addresses = try NodeAddresses(
                listen: request.listenAddress, advertise: request.advertiseAddress, dataPath: request.dataPathAddress,
                towardManagers: try await Interfaces.source(toward: managers),
                interfaces: Interfaces.all())
            let key = JoinerKeyFile(path: "\(daemon.settings.run)/join.key")
            let joining = try Joining(request, addresses, try await daemon.machine.description(), try key.load())
            let admission = try await joining.run()
            let credentials = try joining.credentials(admission)
            do {
                try await daemon.enter(try joining.membership(admission, credentials, addresses))
            } catch {
                let failed = FailedJoin(
                    credentials: credentials, managers: admission.managers.map(\.address), log: daemon.log)
                throw await failed.takeBack(after: error)
            }
            key.remove()
        }
    }

    /// Readmits this node with its identity and containers, after its certificate has expired, its managers have moved,
    /// or its log was lost.
    private func rejoin(_ request: JoinRequest) async throws {
        if case .locked = state { throw Failure(.unavailable, "this manager is locked: run \(Remedy.unlock) first") }
        guard let runtime else { throw Failure(.unavailable, "This node is not part of a swarm") }
        if await runtime.keeper.isFenced, let problem = runtime.keeper.problem { throw problem }
        let joining = try Joining(
            renewing: runtime.credentials.current, request, advertiseAddress: runtime.membership.advertiseAddress,
            hasLostLog: try await runtime.keeper.findLostLog(), try await machine.description())
        try await runtime.keeper.readmit { try await joining.run() }
    }

    /// Persists the node's identity and starts it as a member. On failure the node is left unjoined and can try again.
    ///
    /// - Parameter tables: the initial state, if this node is the cluster's first manager.
    func enter(_ admitted: Admitted, beginningWith tables: ClusterTables? = nil) async throws {
        // Only a member waits for its address.
        if Relocation.isAbsent(admitted.membership.listenHost) {
            try NodeRuntime.checkListening(admitted.membership.listenAddress, besides: nil)
        }
        for kept in try folder.makeRoomForLog() {
            log.notice("a log without its key was here: it is kept in \(kept) until you remove it")
        }
        do {
            let keys = KeyRing(admitted.keys, node: admitted.credentials.identity.node, folder: folder)
            try keys.save(lock: admitted.lock)
            // Write the log before the membership: a manager interrupted in between would otherwise lead a cluster
            // without settings forever.
            if let tables { try beginLog(with: tables, of: admitted.membership.raftID, keys) }
            try folder.save(admitted.membership, admitted.credentials)
            try await start(admitted.membership, admitted.credentials, keys)
            if runtime?.keeper.suspension != nil {
                throw Failure(
                    .resourceExhausted,
                    "cannot begin a manager's log in \(folder.path)/raft/: the disk is full: make room, and try again")
            }
        } catch {
            await abandon()
            throw error
        }
    }

    private func beginLog(with tables: ClusterTables, of voter: UInt64, _ keys: KeyRing) throws {
        var stored = try StoredState(
            try PosixLogFiles(folder: "\(folder.path)/raft"), sealing: try keys.logSealing())
        defer { stored.close() }
        try stored.replace(with: tables, voter: voter)
    }

    private func abandon() async {
        // If the log may still be written, leave it in place and exit the daemon.
        if let hanging = await stop() { return failed(hanging) }
        forgetCluster()
        await machine.standAlone()
    }

    private func forgetCluster() {
        folder.forgetMembership()
        machine.forgetOverlayKey()
        do {
            try folder.removeLogs(all: true)
        } catch { log.error("\(error); the remaining files cannot be decrypted, as their key is deleted") }
    }

    /// - Returns: a message about cleanup that remains to be done on a manager, or nil.
    func leave(force: Bool) async throws -> String? {
        try await changing { daemon in
            let agent: LocalAgent
            var rest: String?
            switch daemon.state {
            case .outside: throw Failure(.unavailable, "This node is not part of a swarm")
            case .locked(_, let held):
                guard force else {
                    throw Failure(
                        .failedPrecondition,
                        "this manager is locked, so it cannot tell the others that it leaves. Use `--force` to leave anyway, and then "
                            + "remove it on another manager with \(Remedy.removeNode)")
                }
                agent = held
                rest =
                    "the managers do not know that this locked one has left: remove it there with \(Remedy.removeNode)"
            case .member(let runtime, let held, _):
                rest = try await Leaving(runtime: runtime, isForced: force, log: daemon.log).run()
                // A clone must not write to the copies of the node itself.
                if await runtime.transfers.hasStandbys, await !runtime.keeper.isFenced {
                    await held.worker.end(inOrder: false)
                    let warnings = await runtime.transfers.flush()
                    for warning in warnings { daemon.log.warning("\(warning)") }
                    if !warnings.isEmpty { rest = ([rest].compactMap { $0 } + warnings).joined(separator: "\n") }
                }
                agent = held
            }
            try await daemon.stopWriting()
            await agent.worker.leases.reclaimPort()
            do {
                try await agent.tasks.removeEverything()
            } catch {
                daemon.failed(error)
                throw error
            }
            daemon.machine.forgetTasks()
            daemon.forgetCluster()
            await daemon.machine.networks.cluster.enter(.alone)
            return rest
        }
    }

    /// - Throws: ``Failure`` `unauthenticated` for a wrong key, `conflict` if the node is not locked.
    func unlock(with text: String) async throws {
        let key = try UnlockKey(parsing: text)
        try await changing { daemon in
            guard case .locked(let node, let agent) = daemon.state else {
                throw Failure(.conflict, "swarm is not locked")
            }
            let (credentials, keys) = try node.unlock(with: key)
            try await daemon.begin(agent, credentials, keys)
            daemon.log.notice("this manager is unlocked")
        }
    }
}

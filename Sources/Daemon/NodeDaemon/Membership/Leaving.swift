import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import LinuxSystem
import Logging
import ManagerNode
import Primitives
import WorkerNode

/// Tells the managers that this node is leaving, so that they remove it from Raft and mark it down at once.
struct Leaving {
    let runtime: NodeRuntime
    let isForced: Bool
    let log: Logger

    /// Timeout for the managers to accept the request. After it the node leaves anyway.
    private static let patience = Duration.seconds(20)
    /// Timeout for a demoted manager to become a worker.
    private static let demotionTimeout = Duration.seconds(20)
    private static let demotionPollInterval = Duration.milliseconds(50)

    /// - Returns: a warning with the remaining cleanup if the managers could not be told, else nil.
    /// - Throws: ``Failure`` `failedPrecondition` if the cluster cannot do without this manager, or force is needed.
    func run() async throws -> String? {
        if !isForced, await isDemoted() { try await awaitDemotion() }
        if let manager = runtime.manager {
            let voters = manager.membership.voters
            let isLast = voters == [runtime.membership.raftID]
            if !isForced { throw refusal(isLast, voters.count, hasLeader: manager.leaderAddress != nil) }
            if isLast {
                // If this voter left, the learners would have no quorum and only part of the state.
                let heirs = manager.membership.learners.filter { manager.activeMembers?.contains($0) == true }
                guard heirs.isEmpty else {
                    throw Failure(
                        .failedPrecondition,
                        "another manager is still receiving the swarm's state: leave once \(Remedy.listNodes) calls it Reachable, or "
                            + "demote it first")
                }
                log.notice("the last manager leaves: the cluster's state goes with it")
                return nil
            }
        } else if runtime.membership.raftID != 0, !isForced {
            let reason = runtime.keeper.problem.map { " (\($0))" } ?? ""
            throw Failure(
                .failedPrecondition,
                "this node's manager is not running\(reason), and its log may be the last copy of the cluster's state. Use "
                    + "`--force` to leave anyway, or demote the node first")
        }
        // End the session first: on a clone, the session's end may be about to set the log aside.
        await runtime.keeper.pause()
        if await runtime.keeper.isFenced {
            log.notice(
                "this copy of node \(runtime.id) leaves without notifying the managers: the node itself stays"
            )
            return nil
        }
        do {
            return try await ask()
        } catch {
            await runtime.keeper.resume()
            throw error
        }
    }

    /// Whether this node still runs a manager although its spec says worker: `node demote` only changes the spec.
    private func isDemoted() async -> Bool {
        guard let manager = runtime.manager else { return false }
        func isWorker() -> Bool { runtime.manager == nil || manager.tables.nodes[runtime.id]?.spec.role == .worker }
        // A follower may not have applied the demotion yet. Without an answer, its own state decides.
        if !isWorker(), manager.leaderAddress != nil { _ = try? await manager.freshTables() }
        return isWorker()
    }

    /// Returns after the timeout too: the node is then refused as any manager.
    private func awaitDemotion() async throws {
        let deadline = Clock.now + Leaving.demotionTimeout
        while Clock.now < deadline, await !runtime.keeper.isWorker {
            try await Clock.sleep(for: Leaving.demotionPollInterval)
        }
    }

    private func refusal(_ isLast: Bool, _ managers: Int, hasLeader: Bool) -> Failure {
        if !isLast, !hasLeader {
            // Managers that refuse this node are alive, so a recovery here would fork the cluster.
            if let problem = runtime.keeper.problem, problem.code == .unauthenticated {
                return Failure(
                    .failedPrecondition,
                    "\(problem.message). Leaving erases this manager's copy of the swarm's state, so it needs `--force`"
                )
            }
            return Failure(
                .failedPrecondition,
                "this manager reaches no leader. If \(Remedy.listNodes) works on another manager, this one is only cut off: use "
                    + "`--force`, then demote and remove it there. Only if the others are lost for good, run \(Remedy.recover) "
                    + "instead: this one then has the last copy of the swarm's state, which is erased when it leaves")
        }
        let loss =
            isLast
            ? "Removing the last manager erases all current state of the swarm"
            : "Removing this node leaves \(managers - 1) managers"
        return Failure(
            .failedPrecondition,
            "You are attempting to leave the swarm on a node that is participating as a manager. \(loss). Use `--force` "
                + "to leave anyway, or demote the node first")
    }

    private func ask() async throws -> String? {
        let marks = runtime.keeper.marks.next()
        let request = LeaveRequest(mark: marks.own, earlierMarks: marks.earlier)
        let call = LeaveCall(
            connections: runtime.connections, request: request, leader: runtime.manager?.leaderAddress,
            patience: Leaving.patience
        ) { [runtime] in await runtime.worker.managers }
        switch try await call.run() {
        case .gone: return nil
        case .copy:
            log.notice("this copy of node \(runtime.id) leaves: the node itself is alive, and stays")
            return nil
        case .unknown(let problem):
            let warning =
                "this node leaves without a manager's knowledge: \(problem); remove it there with \(Remedy.removeNode)"
            log.warning("\(warning)")
            return warning
        }
    }
}

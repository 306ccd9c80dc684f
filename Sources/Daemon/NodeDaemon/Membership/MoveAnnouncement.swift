import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import GRPCCore
import LinuxSystem
import Logging
import ManagerNode
import Primitives
import WorkerNode

/// Both ends of the call by which a manager tells the workers its new address.
///
/// A copy of the manager's disk has moved too, as far as it knows, and the workers' tasks would write to its volumes. So
/// a manager calls only from the machine that the workers know. A copy may keep the MAC address, so both ends also look
/// for the original at the former addresses. Once it has answered, the copy never calls again.
struct MoveAnnouncement: RegistrableRPCService {
    let record: MembershipRecord
    let slot: ManagerSlot
    let worker: Worker
    let connections: NodeConnections
    let log: Logger

    private enum Outcome: Sendable {
        case told(NodeID)
        case unanswered
        case originalAnswers
    }

    private static let retry = Backoff(first: .milliseconds(500), ceiling: .seconds(10))
    private static let callTimeout = Duration.seconds(10)
    private static let parallelCalls = 64
    /// Heartbeat periods after which the leader has marked all workers as down that have not found it.
    private static let settlingHeartbeats = 12

    /// The text of the condition `moved`.
    static func warning(_ membership: NodeMembership, _ slot: ManagerSlot) -> String? {
        guard let former = membership.movedFrom.last, let roster = slot.manager?.roster, roster.managers.count == 1,
            roster.nodes.sorted.contains(where: { $0.status.state == .down })
        else { return nil }
        let move = "it has moved from \(former) to \(membership.advertiseAddress)"
        return membership.isOnOtherMachine
            ? "\(move) on another machine, and calls no workers, because it may be a copy"
            : "\(move), and keeps calling the workers that are down"
    }

    // MARK: The manager

    /// Returns once all workers know the address, or the task is cancelled.
    func run(as own: NodeID) async {
        let move = ManagerMove(address: record.value.advertiseAddress, former: record.value.movedFrom)
        if move.former.isEmpty { return }
        var told: Set<NodeID> = []
        var ledSince: Instant?
        var rounds = 1
        while (try? await Clock.sleep(for: Self.retry.pause(after: rounds))) != nil {
            guard let manager = slot.manager, manager.leaderAddress != nil, let tables = manager.replayedTables else {
                if record.value.raftID == 0 { return finish() }
                ledSince = nil
                continue
            }
            let since = ledSince ?? Clock.now
            ledSince = since
            let period = await worker.heartbeatPeriod
            let isSettled = Clock.now - since > period * Self.settlingHeartbeats
            let pending = tables.nodes.sorted.filter { node in
                node.manager == nil && !told.contains(node.id) && !(isSettled && node.status.state == .ready)
            }.compactMap(\.contact)
            if tables.cluster?.isDrill == true { return finish() }
            if pending.isEmpty { return finish(hasWorkers: true) }
            for outcome in await call(record.value.isOnOtherMachine ? [] : pending, with: move, as: own) {
                switch outcome {
                case .told(let node): told.insert(node)
                case .unanswered: break
                case .originalAnswers:
                    log.warning("this machine may be a copy, and calls no workers: its node answers at the old address")
                    return finish()
                }
            }
            rounds += 1
        }
    }

    private func finish(hasWorkers: Bool = false) {
        // The file belongs to the node's next start by now.
        if Task.isCancelled { return }
        do {
            try record.update {
                $0.movedFrom = []
                if hasWorkers { $0.noteHardware() }
            }
        } catch {
            log.warning("cannot record the end of a move: \(error)")
        }
    }

    private func call(_ workers: [NodeContact], with move: ManagerMove, as own: NodeID) async -> [Outcome] {
        await withTaskGroup(of: Outcome.self) { group in
            var outcomes: [Outcome] = []
            group.addTask { await answers(own, atAnyOf: move.former) ? .originalAnswers : .unanswered }
            for (index, contact) in workers.enumerated() {
                if index >= Self.parallelCalls, let outcome = await group.next() { outcomes.append(outcome) }
                group.addTask { await tell(contact, move) }
            }
            for await outcome in group { outcomes.append(outcome) }
            return outcomes
        }
    }

    private func tell(_ contact: NodeContact, _ move: ManagerMove) async -> Outcome {
        do {
            try await connections.withClient(to: contact) { client in
                var options = CallOptions.defaults
                options.waitForReady = false
                options.timeout = Self.callTimeout
                _ = try await client.ask(NodeCalls.moved, move, options: options)
            }
            return .told(contact.node)
        } catch {
            log.debug("node \(contact.node) has not taken this manager's new address: \(error)")
            return (error as? RPCError)?.code == .alreadyExists ? .originalAnswers : .unanswered
        }
    }

    private func answers(_ node: NodeID, atAnyOf addresses: [String]) async -> Bool {
        await withTaskGroup(of: Bool.self) { group in
            for address in addresses {
                group.addTask { (try? await connections.run(AddressTest(node: node, address: address))) != nil }
            }
            for await hasAnswered in group where hasAnswered { return true }
            return false
        }
    }

    // MARK: The worker

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.answer(NodeCalls.moved) { move, caller in
            try await take(move, of: try caller.member())
            return EmptyMessage()
        }
    }

    /// Adds the address. The next assignments replace the whole list.
    private func take(_ move: ManagerMove, of manager: NodeID) async throws {
        _ = try HostPort.split(move.address)
        let known = await worker.managers
        if known.contains(move.address) { return }
        let former = known.filter { move.former.contains($0) }
        if former.isEmpty { throw Failure(.failedPrecondition, "this node had no manager at the former address") }
        if await answers(manager, atAnyOf: former) {
            throw Failure(.alreadyExists, "the manager still answers at its former address")
        }
        log.notice("the manager at \(former[0]) has moved to \(move.address)")
        let present = await worker.managers
        await worker.follow([move.address] + present.filter { $0 != move.address })
    }
}

import ClusterModel
import ClusterState
import LoopCore
import Orchestration
import Primitives

/// Checks what the leader decides for replicas with data of their own: a sticky one keeps its address, and drains take
/// no more of them away than the update's parallelism allows. In an `x-quorum`, that limit holds for all loops and
/// services together.
struct MemberChecker {
    /// A drain may ignore the budget after 120 s. Clocks that drift or jump by less than the difference do not matter.
    private static let leastDelay = Duration.seconds(100)

    /// The earliest time at which a leader has seen each node drained, by that leader's clock.
    private var drainedSince: [NodeID: Timestamp] = [:]

    /// - Parameters:
    ///   - changes: one run's changes of the loop `kind`.
    ///   - tables: the state in which the loop has decided on them.
    mutating func check(
        _ changes: [Change], of kind: ControlLoopKind, in tables: ClusterTables, at now: Timestamp,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        if kind == .allocation { try checkAddresses(changes, tables, coverage) }
        if try checkQuorums(changes, of: kind, in: tables, at: now, coverage), kind == .updates {
            try checkUpdatesAfterRemovals(in: tables, at: now)
        }
        guard kind == .nodes || kind == .volumes else { return }
        var stopped: Set<TaskSlot> = []
        for task in departures(changes, of: kind, tables) {
            guard let service = tables.services[task.serviceID], case .replicated(let replicas) = service.spec.mode,
                replicas > 1, task.spec.hasDataPerSlot, task.spec.volumeName != nil,
                service.spec.labels[SlotHomes.label] != "false",
                let node = task.nodeID.flatMap({ tables.nodes[$0] }), node.spec.availability == .drain,
                node.status.state == .ready
            else { continue }
            stopped.insert(TaskSlot(of: task))
            let serving = tables.tasks(of: service.id).filter { other in
                other.desiredState <= .running && other.status.isServing
                    && (!stopped.contains(TaskSlot(of: other))
                        || other.nodeID.flatMap { tables.nodes[$0] }?.spec.availability != .drain)
            }
            let away = Int(replicas) - Set(serving.map(\.slot)).count
            if serving.contains(where: { $0.slot == task.slot }) || away <= Int(service.spec.update.parallelism) {
                coverage.note(.replicaDrainedWithinBudget)
            } else if now < drainedSince[node.id, default: now] + Self.leastDelay {
                throw .safety(
                    "the drain of node \(node.hostname) stops task \(task.id), and so \(away) of \(replicas) replicas of "
                        + "\(service.spec.name) are away")
            }
        }
    }

    /// A node's removal can be stored between two loops of a pass, while its tasks still count as running. Chance rarely
    /// hits that instant, so an update that stops a member also has to decide without each of the nodes.
    private func checkUpdatesAfterRemovals(in tables: ClusterTables, at now: Timestamp) throws(Violation) {
        for node in tables.nodes.sorted {
            var (after, loop, random) = (tables, UpdatesLoop(), SeededRandom(seed: tables.index))
            _ = after.apply(Transaction([.delete(.node(node.id), version: nil)], time: now), at: tables.index + 1)
            let changes = loop.run(after, changes: nil, now: now, random: &random).transactions.flatMap(\.changes)
            _ = try checkQuorums(changes, of: .updates, in: after, at: now, CoverageCounter())
        }
    }

    /// - Returns: whether the changes stop a member.
    private func checkQuorums(
        _ changes: [Change], of kind: ControlLoopKind, in tables: ClusterTables, at now: Timestamp,
        _ coverage: CoverageCounter
    ) throws(Violation) -> Bool {
        var stopped: Set<TaskID> = []
        for case .update(.task(let task), _) in changes where task.desiredState > .running {
            guard let spec = tables.services[task.serviceID]?.spec, let group = spec.labels[MemberGroup.label],
                let node = task.nodeID.flatMap({ tables.nodes[$0] })
            else { continue }
            let before = absentMembers(of: group, without: stopped, tables)
            stopped.insert(task.id)
            let away = absentMembers(of: group, without: stopped, tables)
            guard away > before else { continue }
            if away <= Int(spec.update.parallelism) {
                if kind == .nodes { coverage.note(.memberDrainedInTurn) }
                if kind == .updates { coverage.note(.memberUpdatedInTurn) }
            } else if kind != .nodes && (kind != .volumes || node.spec.availability != .drain)
                || now < drainedSince[node.id, default: now] + Self.leastDelay
            {
                throw .safety("the loop \(kind) stops task \(task.name), and so \(away) members of a quorum are away")
            }
        }
        return !stopped.isEmpty
    }

    private func absentMembers(of group: String, without stopped: Set<TaskID>, _ tables: ClusterTables) -> Int {
        tables.services.sorted.reduce(0) { count, service in
            guard service.spec.labels[MemberGroup.label] == group, case .replicated(let replicas) = service.spec.mode
            else { return count }
            let serving = tables.tasks(of: service.id).filter { task in
                task.desiredState <= .running && task.status.isServing && !stopped.contains(task.id)
                    && task.nodeID.flatMap { tables.nodes[$0] }?.status.state == .ready
            }
            return count + max(0, Int(replicas) - Set(serving.map(\.slot)).count)
        }
    }

    /// Called before each pass of a leader's loops.
    mutating func noteDrains(in tables: ClusterTables, at now: Timestamp) {
        tables.nodes.forEachUnordered { node in
            if node.spec.availability == .drain { drainedSince[node.id] = min(now, drainedSince[node.id] ?? now) }
        }
    }

    /// The serving tasks that `NodesLoop` stops, or whose volumes a drain begins to hand over.
    private func departures(_ changes: [Change], of kind: ControlLoopKind, _ tables: ClusterTables) -> [ClusterTask] {
        let tasks = changes.flatMap { change -> [ClusterTask] in
            switch change {
            case .update(.task(let task), _) where kind == .nodes && task.desiredState == .shutdown:
                return tables.tasks[task.id].map { [$0] } ?? []
            case .update(.cluster(let cluster), _):
                let copying = (tables.cluster?.transfers ?? []).filter { $0.phase == .copying }.map(\.id)
                return cluster.transfers.filter { $0.isOfDrain && $0.phase == .switching && copying.contains($0.id) }
                    .flatMap { move in tables.tasks(on: move.source).filter { move.slots.contains(.init(of: $0)) } }
            default: return []
            }
        }
        return tasks.filter { $0.desiredState <= .running && $0.status.isServing }
    }

    private func checkAddresses(
        _ changes: [Change], _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        for case .update(.task(let task), _) in changes where tables.tasks[task.id]?.status.state == .new {
            // With start-first, two tasks of a slot run at once.
            guard let spec = tables.services[task.serviceID]?.spec, spec.isSticky, spec.update.order == .stopFirst
            else { continue }
            // Peers do not meet in `ingress`, where no address is promised.
            for attachment in task.networks where tables.networks[attachment.network]?.spec.isIngress != true {
                let former = tables.tasks(in: TaskSlot(of: task)).flatMap(\.networks)
                    .filter { $0.network == attachment.network }.map(\.address)
                if former.isEmpty { continue }
                guard former.contains(attachment.address) else {
                    throw .safety(
                        "the sticky replica \(task.name) had the address \(former[0]), and gets \(attachment.address)")
                }
                coverage.note(.stickyReplicaKeptAddress)
            }
        }
    }
}

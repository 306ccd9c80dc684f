public import ClusterModel
public import ClusterState
import Deploying
import LoopCore
import Orchestration
public import Primitives

/// The leader's next step in a ``StackRestore``. It follows from the stored state alone, so another leader continues.
public enum StackRestoreStep: Sendable {
    case wait
    case write([Change])
    /// The outcome goes to ``StackRestore/after(fault:now:)``.
    case ask(Node, RestoreAction, StackRestore.Item)
}

enum StackRestoreLimits {
    /// For one restore, and for all that the cluster remembers.
    static let items = 200
    static let remembered = 20
    static let faultBytes = 1000
    static let stopsPerTransaction = 50
    /// How long tasks wait for their nodes' reports of the swapped volumes.
    static let reportTimeout = Duration.seconds(15)
}

extension StackRestore {
    /// The item that a node is asked about next.
    public var current: Item? {
        let index = Int(position) - (phase == .reverting ? 1 : 0)
        return phase != .stopping && !isFinished && items.indices.contains(index) ? items[index] : nil
    }

    public func step(in tables: ClusterTables, now: Timestamp) -> StackRestoreStep {
        func write(_ next: StackRestore) -> StackRestoreStep {
            next == self ? .wait : .write(tables.changes(replacing: self, by: next))
        }
        func ask(_ action: RestoreAction, _ item: Item) -> StackRestoreStep {
            guard let node = tables.nodes[item.data.node] else {
                return write(after(fault: phase == .reverting ? nil : "its node was removed", now: now))
            }
            if node.status.state == .down { return write(after(fault: "its node is down", now: now)) }
            return node.status.state == .ready ? .ask(node, action, item) : .wait
        }
        switch (phase, current) {
        case (.downloading, let item?): return ask(.download, item)
        case (.downloading, nil):
            let obstacle = tables.obstacle(toStopping: stack)
            return write(entering(obstacle == nil ? .stopping : .discarding, fault: obstacle, now))
        case (.stopping, _):
            // A rollback that has failed on converted data would start the converting image on the restored data.
            let paused = tables.services(ofStack: stack).first {
                $0.update.map { $0.state == .rollbackPaused && $0.startedAt < since } == true
            }
            if let paused {
                return .write([
                    .update(.service(ServiceUpdates.updated(paused, to: paused.spec, now: now)), bySpec: false)
                ])
            }
            let tasks = tables.services(ofStack: stack).flatMap { tables.tasks(of: $0.id) }.sorted { $0.id < $1.id }
            let stopped = tasks.filter(tables.endsForRestore).prefix(StackRestoreLimits.stopsPerTransaction)
            if !stopped.isEmpty { return .write(stopped.map { .update(.task($0.desiring(.shutdown)), bySpec: false) }) }
            if let lost = items.first(where: { tables.nodes[$0.data.node]?.status.state ?? .down == .down }) {
                return write(entering(.discarding, fault: "\(lost.data.title): its node is down", now))
            }
            return tasks.contains(where: tables.isStopping) ? .wait : write(entering(.swapping, now))
        case (.swapping, let item?): return ask(.swap, item)
        case (.swapping, nil): return isReported(in: tables, now: now) ? write(entering(.done, now)) : .wait
        case (.reverting, let item?): return ask(.revert, item)
        case (.reverting, nil): return isReported(in: tables, now: now) ? write(entering(.discarding, now)) : .wait
        case (.discarding, let item?) where !item.data.snapshot.isEmpty: return ask(.discard, item)
        case (.discarding, _): return write(entering(.failed, now))
        case (.done, _), (.failed, _): return .wait
        }
    }

    /// The restore after a node's answer. A revert is repeated until it succeeds, because the data is mixed until then.
    ///
    /// - Parameter reason: nil for a success.
    public func after(fault reason: String?, now: Timestamp) -> StackRestore {
        guard let item = current else { return self }
        let text = reason.map { "\(item.data.title): \($0)" }
        var next = entering(phase, now)
        switch (phase, text) {
        case (.reverting, nil): next.position = position - 1
        case (.reverting, _): return self
        case (_, nil): next.position = position + 1
        case (.downloading, _): return entering(.discarding, fault: text, now)
        case (.swapping, _):
            next = entering(.reverting, fault: text, now)
            // The node may have swapped, and only its answer was lost.
            next.position = position + 1
        default:
            next = entering(phase, fault: "\(fault); \(item.source) may be left on \(item.data.hostname)", now)
            next.position = position + 1
        }
        return next
    }

    /// - Parameter isForced: the stack may start on mixed data, if a node does not take its swap back.
    public func cancelled(isForced: Bool, now: Timestamp) throws(Failure) -> StackRestore {
        switch phase {
        case .downloading, .stopping: return entering(.discarding, fault: "it was cancelled", now)
        case .swapping: throw Failure(.conflict, "the data of \(stack) is being swapped: try again in a few seconds")
        case .reverting where isForced:
            // The position stays, and names the items in doubt.
            var next = self
            next.phase = .failed
            return next
        case .reverting, .discarding, .done, .failed: return self
        }
    }

    private func entering(_ phase: Phase, fault: String? = nil, _ now: Timestamp) -> StackRestore {
        var next = self
        (next.phase, next.position, next.since) = (phase, 0, now)
        if let fault { next.fault = fault.cut(to: StackRestoreLimits.faultBytes) }
        return next
    }

    /// A task that is placed before the report is bound to the former data, and its node refuses it.
    private func isReported(in tables: ClusterTables, now: Timestamp) -> Bool {
        if now < since || since + StackRestoreLimits.reportTimeout < now { return true }
        return items.filter { !$0.data.isFolder }.allSatisfy { item in
            let volumes = tables.nodes[item.data.node]?.description?.volumes ?? []
            return volumes.named(item.data.name) != nil && (volumes.named(item.aside) != nil) == (phase == .swapping)
        }
    }
}

extension ClusterTables {
    /// Empty if the restore has changed meanwhile, as by a cancellation.
    public func changes(replacing restore: StackRestore, by next: StackRestore) -> [Change] {
        guard var stored = cluster, stored.openRestore == restore, next != restore else { return [] }
        stored.stackRestores[stored.stackRestores.count - 1] = next
        return [.update(.cluster(stored), bySpec: false)]
    }

    fileprivate func endsForRestore(_ task: ClusterTask) -> Bool {
        guard task.desiredState <= .running else { return false }
        guard task.status.state >= .assigned else {
            return services[task.serviceID].map { $0.update?.state == .rollbackStarted && !isUpToDate(task, of: $0) }
                == true
        }
        return endsWithStack(task)
    }
}

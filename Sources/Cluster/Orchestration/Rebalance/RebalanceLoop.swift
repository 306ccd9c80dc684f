import ClusterModel
public import ClusterState
public import LoopCore
import Placing
public import Primitives

/// Moves tasks to the nodes where a new deployment would place them: on request, and for services with automatic
/// rebalancing once nothing has changed for a while. The latter skips services that would leave volumes behind.
///
/// This is the only writer of `Service.rebalance`, except for a requested start, and of the successors of moved tasks.
public struct RebalanceLoop: HandoverLoop {
    var reach = ReachChecks()
    private var agenda = ServiceAgenda()
    /// When each automatically rebalanced service was last checked; a check scans all tasks.
    private var looks: [ServiceID: Timestamp] = [:]

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        for id in agenda.take(tables, changes, now: now) {
            guard let service = tables.services[id] else {
                looks[id] = nil
                continue
            }
            if batch.isFull {
                agenda.repeatNextRun(id)
                continue
            }
            let before = batch.count
            switch service.rebalance {
            case let rebalance? where rebalance.state == .moving:
                var pass = RebalancePass(of: service, rebalance, tables, now: now, batch: batch)
                pass.run(&reach, &random)
                batch = pass.batch
                agenda.wake(id, at: pass.wakeAt)
            case let rebalance:
                // If the rebalance was stopped, a conflict with another loop may have left tasks waiting for a
                // successor.
                let left = rebalance == nil ? [] : tables.activeTasks(of: id).filter(\.awaitsSuccessor)
                for task in left { batch.add(.update(task.withoutSuccessor)) }
                if let pause = service.spec.autoRebalanceDelay, service.spec.mode.kind == .replicated {
                    agenda.wake(id, at: begin(service, after: pause, tables, now, &batch))
                }
            }
            if batch.count != before { agenda.repeatNextRun(id) }
        }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: agenda.nextWake)
    }

    /// - Returns: when to check the service again.
    private mutating func begin(
        _ service: Service, after pause: Duration, _ tables: ClusterTables, _ now: Timestamp, _ batch: inout ChangeBatch
    ) -> Timestamp {
        let lastLook = looks[service.id]?.past(at: now) ?? .zero
        let due = max(tables.lastChange(of: service, now: now), lastLook) + pause
        if due > now { return due }
        looks[service.id] = now
        let isIdle = !service.isRollingOut && !service.isUpdatePaused && !tables.wouldFailAgain(service, now: now)
        let keepsVolumes = service.spec.hasDefaultRebalance || service.spec.task.container.runsDatabaseServer
        let hasData = tables.handsOnVolumes(service) || keepsVolumes && service.spec.volumeTie != .none
        // Check periodically: other services' tasks may free up room without waking this service.
        guard isIdle, !hasData, !RebalancePlan(of: service, tables, limit: 1, now: now).moves.isEmpty
        else { return now + pause }
        var updated = service
        updated.rebalance = Rebalance(startedAt: now, message: "nodes have changed")
        batch.add(.update(.service(updated), bySpec: false))
        return now + pause
    }
}

extension ClusterTables {
    /// When the nodes or the service last changed. Waiting after that keeps a flapping node from causing moves.
    fileprivate func lastChange(of service: Service, now: Timestamp) -> Timestamp {
        var last = max(
            service.rebalance?.completedAt?.past(at: now) ?? .zero, lastChangeOfPlaces(for: service, now: now))
        for task in activeTasks(of: service.id) { last = max(last, task.meta.createdAt.past(at: now)) }
        return last
    }

    /// When the nodes or the service's requirements last changed.
    private func lastChangeOfPlaces(for service: Service, now: Timestamp) -> Timestamp {
        var last = service.update?.completedAt?.past(at: now) ?? .zero
        nodes.forEachUnordered { node in
            last = max(last, max(node.status.since.past(at: now), node.meta.updatedAt.past(at: now)))
        }
        return last
    }

    /// Whether the last rebalance was stopped recently and nothing has changed since. The next one would move a running
    /// task to where another failed.
    fileprivate func wouldFailAgain(_ service: Service, now: Timestamp) -> Bool {
        guard let last = service.rebalance, last.state == .stopped, let end = last.completedAt?.past(at: now) else {
            return false
        }
        return now < end + OrchestrationLimits.stoppedRebalanceBackoff
            && lastChangeOfPlaces(for: service, now: now) <= end
    }
}

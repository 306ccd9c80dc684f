public import ClusterModel
public import ClusterState
public import LoopCore
public import NodeExchange
public import Primitives

/// Adjusts the replicas of autoscaled services to their tasks' resource usage and their requests.
///
/// This is the only writer of `Service.autoscale` and, apart from users, of such a service's replica count. Usage is
/// reported to the leader and never stored, so a new leader has no history: it treats the current replica count as the
/// last recommendation.
public struct AutoscalingLoop: TrafficLoop {
    private struct Report: Sendable {
        var at: Timestamp
        var usage: [TaskID: TaskUsage]
    }

    fileprivate struct Watch: Sendable {
        /// The replica count at the last check, and the count proposed since.
        var replicas: UInt64 = 0
        var proposed: UInt64?
        var window = AutoscaleWindow()
        var nextLook = Timestamp.zero
    }

    private var agenda = ServiceAgenda()
    /// Each node's latest report.
    private var reports: [NodeID: Report] = [:]
    private var traffic = RecentTraffic()
    private var watches: [ServiceID: Watch] = [:]

    public init() {}

    /// - Parameter usage: the new reports, by node.
    public mutating func take(_ usage: [NodeID: [TaskUsage]], at now: Timestamp) {
        for (node, tasks) in usage {
            reports[node] = Report(at: now, usage: Dictionary(tasks.map { ($0.task, $0) }) { _, last in last })
        }
    }

    public mutating func take(_ report: DoorTraffic, of node: NodeID, at now: Timestamp) {
        traffic.take(report, of: node, at: now)
    }

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        if changes?.contains(where: \.removesNode) ?? true {
            reports = reports.filter { tables.nodes[$0.key] != nil }
        }
        var batch = ChangeBatch()
        for id in agenda.take(tables, changes, now: now) {
            // Zero replicas means that the service is stopped or sleeps, and there is no usage to measure.
            guard let service = tables.services[id], let rule = service.spec.autoscaling,
                case .replicated(let current) = tables.wantedMode(of: service), current > 0
            else {
                watches[id] = nil
                continue
            }
            if batch.isFull {
                agenda.repeatNextRun(id)
                continue
            }
            var watch = watches[id] ?? Watch()
            let next = watch.next(rule, current, now: now) {
                let requests = rule.requests.map { _ in
                    (traffic.rate(of: service.spec.name, at: now), traffic.isComplete(tables, at: now))
                }
                return AutoscaleRecommendation(
                    rule, current: current, used: used(by: service, tables, now: now), requests: requests)
            }
            watches[id] = watch
            agenda.wake(id, at: watch.nextLook > now ? watch.nextLook : now + OrchestrationLimits.autoscaleInterval)
            guard let next else { continue }
            batch.add(.update(.service(service.autoscaled(to: next, from: current, now: now)), bySpec: false))
        }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: agenda.nextWake)
    }

    /// The usage of each slot whose task has warmed up and has a recent report. Usage at startup is not representative.
    private func used(by service: Service, _ tables: ClusterTables, now: Timestamp) -> [AutoscaleRecommendation.Use] {
        let heartbeats = (tables.cluster?.spec.heartbeatPeriod ?? .zero) * 3
        let patience = max(OrchestrationLimits.usageReportLifetime, heartbeats)
        var slots: [UInt64: AutoscaleRecommendation.Use] = [:]
        for task in tables.tasks(of: service.id, desiring: .running) where task.status.state == .running {
            guard let report = task.nodeID.flatMap({ reports[$0] }), let usage = report.usage[task.id],
                now <= report.at + patience,
                task.status.timestamp.past(at: now) + OrchestrationLimits.warmUp <= now
            else { continue }
            // While one task replaces another, they share the slot's CPU load, but each has its own memory.
            let other = slots[task.slot]
            slots[task.slot] = AutoscaleRecommendation.Use(
                nanoCPUs: usage.nanoCPUs.saturatingAdd(other?.nanoCPUs ?? 0),
                memoryBytes: max(usage.memoryBytes, other?.memoryBytes ?? 0))
        }
        return slots.sorted { $0.key < $1.key }.map(\.value)
    }
}

extension AutoscalingLoop.Watch {
    /// - Returns: the new replica count and the reason; nil if it stays the same.
    fileprivate mutating func next(
        _ rule: AutoscaleRule, _ current: UInt64, now: Timestamp, recommend: () -> AutoscaleRecommendation?
    ) -> AutoscaleRecommendation? {
        // On a new leader or after a user's change, the current count is treated as a recommendation.
        if ![replicas, proposed].contains(current) { window.note(current, at: now) }
        (replicas, proposed) = (current, nil)
        let within = rule.clamped(current)
        if within != current {
            let bound = within > current ? "at least" : "at most"
            proposed = within
            return AutoscaleRecommendation(replicas: within, reason: "the service must have \(bound) \(within)")
        }
        // A next check more than one interval ahead means that the clock was set back.
        guard nextLook <= now || nextLook > now + OrchestrationLimits.autoscaleInterval else { return nil }
        nextLook = now + OrchestrationLimits.autoscaleInterval
        let wish = recommend()
        let wished = rule.clamped(wish?.replicas ?? current)
        window.note(wished, at: now)
        let highest = window.highest(of: rule.downAfter, until: now) ?? current
        let next = AutoscaleRecommendation.step(
            from: current, toward: wished > current ? wished : min(current, highest))
        guard next != current, let wish else { return nil }
        proposed = next
        return AutoscaleRecommendation(replicas: next, reason: wish.reason)
    }
}

extension AutoscaleRule {
    fileprivate func clamped(_ count: UInt64) -> UInt64 {
        min(max(count, replicas.lowerBound), replicas.upperBound)
    }
}

extension Service {
    fileprivate func autoscaled(to next: AutoscaleRecommendation, from current: UInt64, now: Timestamp) -> Service {
        var updated = self
        updated.spec.mode = .replicated(next.replicas)
        updated.autoscale = AutoscaleStatus(
            asked: autoscale?.asked ?? current, changedAt: now,
            message: "from \(current) to \(next.replicas) replicas: \(next.reason)")
        return updated
    }
}

extension StateChange {
    fileprivate var removesNode: Bool {
        if case .node = before { after == nil } else { false }
    }
}

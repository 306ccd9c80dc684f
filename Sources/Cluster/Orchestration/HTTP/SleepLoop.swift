import ClusterModel
import ClusterState
import Primitives

/// Puts services to sleep that have had no request for their ``Sleep`` time, and wakes them at the next one.
///
/// This is the only writer of `Service.asleepSince`, except that a user's change wakes a service. It acts only on the
/// entry nodes' reports, so no service falls asleep while they are missing.
struct SleepLoop: TrafficLoop {
    private var recent = RecentTraffic()
    /// The names of the services with requests since the last run; nil without a report since then.
    private var asked: Set<String>?
    /// When each service that is awake was last in use, as far as this leader knows.
    private var lastUse: [ServiceID: Timestamp] = [:]

    mutating func take(_ traffic: DoorTraffic, of node: NodeID, at now: Timestamp) {
        recent.take(traffic, of: node, at: now)
        asked = (asked ?? []).union(traffic.services.map(\.name))
    }

    mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        guard let asked = asked.take() else { return LoopOutput() }
        let known = exchange(&lastUse, with: [:])
        let isComplete = recent.isComplete(tables, at: now, countingDown: true)
        var batch = ChangeBatch()
        let routed = tables.routedServices
        lazy var loginServices = Set(routed.flatMap(\.spec.forwardAuthServices))
        for var service in routed {
            guard let idleTime = service.spec.sleepsAfter else { continue }
            // The front door's questions about logins are not reported, and do not wait for a task.
            let isAsked = asked.contains(service.spec.name) || loginServices.contains(service.spec.name)
            if service.isAsleep {
                guard isAsked else { continue }
                service.asleepSince = nil
            } else {
                let isIdle = !isAsked && isComplete && isSettled(service, tables)
                let since = isIdle ? min(now, known[service.id] ?? now) : now
                lastUse[service.id] = since
                guard since + idleTime <= now else { continue }
                service.asleepSince = now
            }
            batch.add(.update(.service(service), bySpec: false))
        }
        return LoopOutput(transactions: batch.transactions(at: now))
    }

    /// Sleep must neither interrupt a start or an update, nor hide that it fails.
    private func isSettled(_ service: Service, _ tables: ClusterTables) -> Bool {
        let tasks = tables.activeTasks(of: service.id)
        return !service.isRollingOut && !service.isUpdatePaused && !tasks.isEmpty
            && tasks.allSatisfy { $0.status.isServing && !tables.isLeaving($0) }
    }
}

extension ServiceSpec {
    fileprivate var forwardAuthServices: [String] {
        let key = HTTPRoute.Key.forwardAuth.rawValue
        return labels.keys.contains { $0.hasSuffix(key) } ? httpRoutes.compactMap(\.forwardAuth?.service) : []
    }
}

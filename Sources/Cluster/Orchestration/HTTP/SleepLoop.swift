import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Placing
import Primitives

/// Puts services to sleep that have had no request for their ``Sleep`` time, and wakes them at the next one.
///
/// This is the only writer of `Service.asleepSince`, except that a user's change wakes a service. It acts only on the
/// entry nodes' reports, so no service falls asleep while they are missing.
struct SleepLoop: TrafficLoop {
    /// The longest wait for a service's dependencies, well below the time for which the front door holds a request.
    private static let wakeOrderTimeout = Duration.seconds(15)

    private var recent = RecentTraffic()
    /// The names of the services with requests since the last run; nil without a report since then.
    private var asked: Set<String>?
    /// When each service that is awake was last in use, as far as this leader knows.
    private var lastUse: [ServiceID: Timestamp] = [:]
    /// When each group that is awake in part began to wake, by its first service.
    private var wakingSince: [ServiceID: Timestamp] = [:]

    mutating func take(_ traffic: DoorTraffic, of node: NodeID, at now: Timestamp) {
        recent.take(traffic, of: node, at: now)
        asked = (asked ?? []).union(traffic.services.map(\.name))
    }

    mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        let report = asked.take()
        guard report != nil || !wakingSince.isEmpty else { return LoopOutput() }
        let known = report == nil ? [:] : exchange(&lastUse, with: [:])
        let waking = exchange(&wakingSince, with: [:])
        let isComplete = recent.isComplete(tables, at: now, countingDown: true)
        var batch = ChangeBatch()
        let routed = tables.routedServices.filter { !tables.isStopped($0) }
        // The front door's questions about logins are not reported, and do not wait for a task.
        lazy var used = (report ?? []).union(routed.flatMap(\.spec.forwardAuthServices))
        for group in Self.groups(of: routed, tables) {
            let isAsked = group.contains { used.contains($0.spec.name) }
            var changed: [Service] = []
            if group.contains(where: \.isAsleep) {
                guard isAsked || !group.allSatisfy(\.isAsleep) else { continue }
                let since = waking[group[0].id] ?? now
                changed = group.filter { service in
                    service.isAsleep
                        && (since + Self.wakeOrderTimeout <= now || !awaitsDependency(service, in: group, tables))
                }
                if changed.count < group.count(where: \.isAsleep) { wakingSince[group[0].id] = since }
                for service in group { lastUse[service.id] = nil }
            } else if report != nil {
                let isIdle = !isAsked && isComplete && group.allSatisfy { isSettled($0, tables) }
                for service in group { lastUse[service.id] = isIdle ? min(now, known[service.id] ?? now) : now }
                if group.allSatisfy({ (lastUse[$0.id] ?? now) + ($0.spec.sleepsAfter ?? .zero) <= now }) {
                    changed = group
                }
            }
            for var service in changed {
                service.asleepSince = service.isAsleep ? nil : now
                batch.add(.update(.service(service), bySpec: false))
            }
        }
        return LoopOutput(transactions: batch.transactions(at: now))
    }

    /// The services that sleep and wake together: those of one preview, and each other service alone. Calls by name
    /// wake nothing, and a preview's files are written for a stack that never sleeps.
    private static func groups(of routed: [Service], _ tables: ClusterTables) -> [[Service]] {
        var groups: [[Service]] = []
        var previews: [String: Int] = [:]
        for service in routed where service.spec.sleepsAfter != nil {
            guard let stack = service.spec.stack, service.spec.mode != .replicated(0),
                tables.stack(named: stack)?.source?.previewOf.isEmpty == false
            else {
                groups.append([service])
                continue
            }
            if let index = previews[stack] {
                groups[index].append(service)
            } else {
                previews[stack] = groups.count
                groups.append([service])
            }
        }
        return groups
    }

    /// The front door holds the first request until the service is ready, so its backends have to serve before.
    private func awaitsDependency(_ service: Service, in group: [Service], _ tables: ClusterTables) -> Bool {
        tables.dependencies(of: service).contains { other in
            other.id != service.id && group.contains { $0.id == other.id }
                && (other.isAsleep || !tables.activeTasks(of: other.id).contains(where: \.status.isServing))
        }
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

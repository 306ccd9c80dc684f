import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Primitives

/// The entry nodes' reports of the last ``OrchestrationLimits/trafficWindow``.
struct RecentTraffic: Sendable {
    private struct Report: Sendable {
        var at: Timestamp
        var period: Duration
        var requests: [String: Double] = [:]

        func isRecent(at now: Timestamp) -> Bool { at <= now && now <= at + OrchestrationLimits.trafficWindow }
    }

    private var reports: [NodeID: [Report]] = [:]

    mutating func take(_ traffic: DoorTraffic, of node: NodeID, at now: Timestamp) {
        var report = Report(at: now, period: min(traffic.period, OrchestrationLimits.usageReportLifetime))
        for service in traffic.services {
            report.requests[service.name] = Double(service.stable.requests) + Double(service.canary.requests)
        }
        reports = reports.filter { $0.value.last?.isRecent(at: now) == true }
        let earlier = (reports[node] ?? []).suffix(OrchestrationLimits.trafficReports - 1)
        reports[node] = earlier.filter { $0.isRecent(at: now) } + [report]
    }

    /// Whether every entry node that serves has reported, so that a lack of requests is real.
    ///
    /// - Parameter countingDown: includes nodes that are down, whose proxy may serve on without its `swarmd`.
    func isComplete(_ tables: ClusterTables, at now: Timestamp, countingDown: Bool = false) -> Bool {
        let serving = tables.entryNodes.filter {
            countingDown ? $0.description?.frontDoor.isServing == true : $0.servesHTTP
        }
        return !serving.isEmpty && serving.allSatisfy { reports[$0.id]?.last?.isRecent(at: now) == true }
    }

    /// A service's requests a second, at all entry nodes together.
    func rate(of service: String, at now: Timestamp) -> Double {
        reports.sorted { $0.key < $1.key }.reduce(0) { sum, node in
            let recent = node.value.filter { $0.isRecent(at: now) && $0.period > .zero }
            let seconds = recent.reduce(0) { $0 + $1.period / .seconds(1) }
            return recent.isEmpty ? sum : sum + recent.reduce(0) { $0 + ($1.requests[service] ?? 0) } / seconds
        }
    }
}

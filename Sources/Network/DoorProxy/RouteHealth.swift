import ClusterModel
import Primitives

/// Decides which routes mostly fail at this node. Pure.
///
/// It judges a number of requests instead of a period, so that a site with little traffic gets a verdict too.
struct RouteHealth: Sendable {
    /// The requests that a route's tasks got between two samples.
    struct Outcomes: Sendable {
        var good: UInt64 = 0
        /// The part of ``good`` with a status from 400 on.
        var clientErrors: UInt64 = 0
        /// Answers with a status from 500 on.
        var bad: UInt64 = 0
        /// Requests that ended without an answer.
        var silent: UInt64 = 0
        /// The part of ``silent`` whose client gave up. The proxy does not count these as 5xx.
        var abandoned: UInt64 = 0
        /// Whether one of those may have been open at the former sample already.
        var hasWaited = false
        var hasInterimAnswer = false
    }

    /// A moving average, in which older requests fade as newer ones arrive.
    private struct Window: Sendable {
        var requests = 0.0
        var errors = 0.0
        var refused = 0.0
        var refusal: RouteFault?
        var goodInARow: UInt64 = 0
        var usedAt: Instant
        var fault: RouteFault?
        /// The report of responses that were cut after early hints, and the time of the latest.
        var cut: (fault: RouteFault, at: Instant)?
        /// The lead of abandoned requests over good answers.
        var hangUps: UInt64 = 0

        /// The abandoned requests that count as timeouts. Visitors also leave healthy pages, each with several requests,
        /// and the proxy does not tell how long they have waited.
        mutating func timeouts(in new: Outcomes) -> UInt64 {
            if fault != nil { return new.abandoned }
            hangUps += new.abandoned
            hangUps -= min(hangUps, new.good)
            if hangUps >= RouteHealth.leastHangUps { return max(new.abandoned, exchange(&hangUps, with: 0)) }
            return new.hasWaited ? 1 : 0
        }
    }

    static let pollInterval = Duration.seconds(1)
    private static let sampleInterval = Duration.seconds(5)
    /// The requests in a window, unless one sample has more.
    private static let judgedRequests = 10.0
    private static let leastErrors = 5.0
    /// The share of refused requests at which a route is reported, until it falls below a half.
    private static let refusedShare = 0.8
    private static let leastHangUps: UInt64 = 10
    /// A route's requests are forgotten after this time without another.
    private static let retention = Duration.seconds(3600)

    private var windows: [String: Window] = [:]
    private var tasks: [String: Set<TaskID>] = [:]
    private var sampledAt: Instant?
    /// The total of ``Outcomes/abandoned`` by ``ProxyPlan/Route/backend``.
    private(set) var abandoned: [String: UInt64] = [:]

    var faults: [RouteFault] { report(windows.values.compactMap { $0.fault ?? $0.cut?.fault }) }
    var refusals: [RouteFault] { report(windows.values.compactMap { $0.refusal }) }

    private func report(_ found: [RouteFault]) -> [RouteFault] {
        let all = found.sorted { ($0.service, $0.route) < ($1.service, $1.route) }
        return Array(all.prefix(RouteFault.limit))
    }

    /// A sample is also due when tasks change, because a successor may inherit the address and its counters.
    func isDue(_ plan: ProxyPlan, now: Instant) -> Bool {
        plan.tasks != tasks || sampledAt.map { now - $0 >= Self.sampleInterval } ?? true
    }

    /// - Parameter cut: see ``ProxyProcess/takeCutBackends()``.
    mutating func take(
        _ outcomes: [String: Outcomes], cut: Set<String> = [], refused: [String: UInt64] = [:], _ plan: ProxyPlan,
        at time: Timestamp, now: Instant
    ) {
        let (earlier, totals) = (exchange(&windows, with: [:]), exchange(&abandoned, with: [:]))
        for route in plan.routes {
            let new = outcomes[route.backend] ?? Outcomes()
            abandoned[route.backend] = totals[route.backend, default: 0] + new.abandoned
            // A repaired version does not answer for the tasks that it has replaced.
            guard tasks[route.service, default: []].isSubset(of: plan.tasks[route.service] ?? []) else { continue }
            let former = earlier[route.backend].flatMap { now - $0.usedAt < Self.retention ? $0 : nil }
            guard new.good + new.bad + new.silent > 0 else {
                windows[route.backend] = former
                continue
            }
            var window = former ?? Window(usedAt: now)
            let silent: UInt64 = new.silent - new.abandoned + window.timeouts(in: new)
            let (errors, requests) = (Double(new.bad + silent), Double(new.good + new.bad + silent))
            let weight = min(1, max(0, Self.judgedRequests - requests) / max(1, window.requests))
            window.requests = window.requests * weight + requests
            window.errors = window.errors * weight + errors
            (window.goodInARow, window.usedAt) = (errors > 0 ? 0 : window.goodInARow + new.good, now)
            if window.goodInARow >= RouteFault.recoveryAnswers { window.errors = 0 }
            // The gap between a quarter and a half keeps the verdict from changing with each sample.
            if window.errors * 4 < window.requests {
                window.fault = nil
            } else if window.fault == nil, window.errors >= Self.leastErrors, window.errors * 2 > window.requests {
                window.fault = RouteFault(
                    service: route.service, route: UInt64(route.settings.number), since: time,
                    isSilent: silent > new.bad)
            }
            window.refused = window.refused * weight + Double(min(new.clientErrors, refused[route.backend] ?? 0))
            if window.refused * 2 < window.requests {
                window.refusal = nil
            } else if window.refusal == nil,
                window.refused >= max(Self.leastErrors, window.requests * Self.refusedShare)
            {
                window.refusal = RouteFault(
                    service: route.service, route: UInt64(route.settings.number), since: time, isSilent: false)
            }
            if !cut.isDisjoint(with: route.stableBackends + route.canaryBackends) {
                let first = RouteFault(
                    service: route.service, route: UInt64(route.settings.number), since: time, isSilent: false,
                    isCut: true)
                window.cut = (window.cut?.fault ?? first, now)
            } else if let last = window.cut?.at, now - last >= Self.retention {
                window.cut = nil
            }
            windows[route.backend] = window
        }
        (tasks, sampledAt) = (plan.tasks, now)
    }
}

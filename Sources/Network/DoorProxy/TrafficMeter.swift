import ClusterModel
import NodeExchange
import Primitives

/// Turns the counters of the proxy's servers into ``DoorTraffic``, and decides when to read them.
struct TrafficMeter: Sendable {
    /// Each worker counts from zero, and an old one counts on until its last connection ends.
    private struct Key: Hashable, Sendable {
        var worker: Int32
        var backend: String
        var server: String
    }

    private struct Reading: Sendable {
        var row: ProxyStatistics.Row
        /// The canary task at the server's address.
        var canary: TaskID?
        /// The requests that have ended without an answer, at least; open streams hide some for a while.
        var unanswered: UInt64
    }

    /// The outcomes in the last sample for all routes, measured or not, by ``ProxyPlan/Route/backend``.
    private(set) var outcomes: [String: RouteHealth.Outcomes] = [:]
    private var readings: [Key: Reading] = [:]
    /// Each worker's ``ProxyStatistics/failedCalls``, which outlast a server's deletion.
    private var failedCalls: [Int32: [String: UInt64]] = [:]
    private var readAt: Instant?
    private var triedAt: Instant?
    /// The count of held requests just before the last report.
    private var reportedHeld: UInt64?

    /// Whether to read the servers' counters now, which counts as an attempt.
    ///
    /// - Parameter held: the count of held requests; nil unless a service sleeps.
    mutating func begins(held: UInt64?, now: Instant) -> Bool {
        if let triedAt, now < triedAt + .milliseconds(ProxyLimits.trafficGapMilliseconds) { return false }
        if let readAt, now < readAt + DoorTraffic.interval, held == nil || held == reportedHeld { return false }
        triedAt = now
        return true
    }

    /// - Parameters:
    ///   - workers: the answers to ``ProxyCommands/showServerCounters``, by process id.
    ///   - held: as passed to ``begins(held:now:)``.
    /// - Returns: nil for the first sample, whose counters cover an unknown time.
    mutating func take(
        _ workers: [Int32: ProxyStatistics], held: UInt64?, _ plan: ProxyPlan, now: Instant
    ) -> DoorTraffic? {
        let earlier = exchange(&readings, with: [:])
        let earlierCalls = exchange(&failedCalls, with: workers.mapValues(\.failedCalls))
        var routes: [String: ProxyPlan.Route] = [:]
        outcomes = [:]
        for route in plan.routes {
            for backend in route.stableBackends + route.canaryBackends { routes[backend] = route }
        }
        var services: [String: ServiceTraffic] = [:]
        for (worker, statistics) in workers {
            for row in statistics.rows {
                let key = Key(worker: worker, backend: row.proxy, server: row.server)
                let address = IPv4Address(String(key.server.prefix { $0 != ":" }))
                // A server that was deleted and added again counts from zero.
                let before = earlier[key].flatMap { $0.row["stot"] <= row["stot"] ? $0 : nil }
                let known = before?.unanswered ?? 0
                let reading = Reading(
                    row: row, canary: address.flatMap { plan.canaries[$0] }, unanswered: max(known, row.unanswered))
                readings[key] = reading
                guard let route = routes[key.backend] else { continue }
                let isHold = key.server == ProxyConfiguration.holdServer
                if !isHold, !row.isDisabled {
                    outcomes[route.backend, default: .init()].add(
                        row, since: before?.row, unanswered: reading.unanswered - known)
                }
                guard plan.measured.contains(route.service) else { continue }
                var counts = isHold ? .blank : row.counts(since: before?.row, unanswered: reading.unanswered - known)
                let name = "\(key.backend)/\(key.server)"
                let failed = statistics.failedCalls[name] ?? 0
                counts.errors = min(
                    counts.requests, counts.errors + failed - min(failed, earlierCalls[worker]?[name] ?? 0))
                guard counts.requests > 0 || row["scur"] > 0 || row.growth(of: "stot", since: before?.row) > 0 else {
                    continue
                }
                var traffic = services[route.service] ?? ServiceTraffic(name: route.service)
                traffic.open += row["scur"]
                if reading.canary != nil, before == nil || before?.canary == reading.canary {
                    traffic.canary.add(counts)
                } else {
                    // A former canary's errors are neither those of the old tasks nor those of a later canary.
                    if route.canaryBackends.contains(key.backend) || before?.canary != nil { counts.errors = 0 }
                    traffic.stable.add(counts)
                }
                services[route.service] = traffic
            }
        }
        guard let since = exchange(&readAt, with: now) else { return nil }
        reportedHeld = held
        return DoorTraffic(period: now - since, services: services.values.sorted { $0.name < $1.name })
    }
}

extension RouteHealth.Outcomes {
    fileprivate mutating func add(_ row: ProxyStatistics.Row, since before: ProxyStatistics.Row?, unanswered: UInt64) {
        func new(_ column: Substring) -> UInt64 { row.growth(of: column, since: before) }
        // A visitor does not notice an attempt that the proxy has repeated. HAProxy counts some retries twice, so the
        // failures are added up instead. They include streams that were cut after their answer.
        let lost = min(unanswered, new("econ") + new("eresp") + new("cli_abrt"))
        let refused = min(new("req_tot"), new("hrsp_5xx"))
        good += new("req_tot") - refused
        bad += refused
        clientErrors += new("hrsp_4xx")
        if new("hrsp_1xx") > 0 { hasInterimAnswer = true }
        silent += lost
        let left = min(lost, new("cli_abrt"))
        abandoned += left
        // More requests have ended than begun. The open connections would also count streams.
        if left > 0, new("req_tot") + lost > new("stot") { hasWaited = true }
    }
}

extension ProxyStatistics.Row {
    fileprivate func growth(of column: Substring, since before: Self?) -> UInt64 {
        self[column] - min(self[column], before?[column] ?? 0)
    }

    /// A server's `stot` counts the attempts, `req_tot` the answers, and `scur` those under way. The rest includes
    /// requests whose client has given up, which is all that shows of a task that hangs.
    fileprivate var unanswered: UInt64 { self["stot"] - min(self["stot"], self["req_tot"] + self["scur"]) }

    fileprivate func counts(since before: Self?, unanswered: UInt64) -> RequestCounts {
        func new(_ column: Substring) -> UInt64 { growth(of: column, since: before) }
        let requests = new("req_tot") + unanswered
        return RequestCounts(
            requests: requests, errors: min(requests, new("hrsp_5xx") + unanswered),
            milliseconds: requests * self["rtime"])
    }
}

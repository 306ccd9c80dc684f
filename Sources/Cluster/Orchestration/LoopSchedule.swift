public import ClusterModel
public import ClusterState
import LoopCore
public import NodeExchange
public import Placing
public import Primitives

/// Schedules a leader's control loops: tracks which are due, the changes each has not seen, and their backoff after
/// refusals.
///
/// A pass visits each loop once, in the order of ``ControlLoopKind``. A loop's transactions must have an outcome before
/// anything else runs, since a state without them would cause the work to be done twice.
public struct LoopSchedule: Sendable {
    /// The transactions that a loop wants written.
    public struct Work: Sendable {
        public let kind: ControlLoopKind
        /// At least one; they are independent of each other.
        public let transactions: [Transaction]
        fileprivate let index: Int
    }

    private struct Entry: Sendable {
        let kind: ControlLoopKind
        var loop: any ControlLoop
        /// Changes that the loop has not seen; nil if it must rescan everything.
        var pending: [StateChange]?
        var wakeAt: Timestamp?
        /// Consecutive runs with any refused transaction, and with only refused ones. The latter cause a backoff.
        var refusals = 0
        var hopelessRuns = 0
        var restsUntil = Instant(nanoseconds: 0)

        func isDue(_ now: Timestamp, _ instant: Instant) -> Bool {
            if restsUntil > instant { return false }
            guard let pending else { return true }
            return !pending.isEmpty || wakeAt.map { $0 <= now } ?? false
        }
    }

    private var entries: [Entry]
    /// The index of the next loop in this pass.
    private var next: Int
    private var lastNow = Timestamp.zero
    private var clock = SteadyClock()
    private var steadySince = Timestamp.zero
    /// The state's format at the last step.
    private var format: UInt8?
    /// Whether a loop's transactions are in flight.
    public private(set) var isUnderWay = false
    /// Takes its turn before ``VolumesLoop``. It is no ``ControlLoop``, because it needs the monotonic clock.
    public var leases = LeaseKeeper()
    public var reach = ReachChecks()
    public var paths = PathSurvey()
    public var views: ViewSurvey = ViewSurvey()

    /// Creates the loops for a term of leadership; each starts with a full scan.
    ///
    /// - Parameter zones: time zones for scheduled jobs.
    public init(hostRoutes: [IPv4Network], mtu: UInt16, zones: @escaping TimeZones = { _ in .utc }) {
        entries = ControlLoopKind.allCases.map {
            Entry(kind: $0, loop: $0.makeLoop(hostRoutes: hostRoutes, mtu: mtu, zones: zones), pending: nil)
        }
        next = entries.count
    }

    /// Sets the routes that automatic subnets avoid.
    public mutating func give(routes: [IPv4Network]) {
        for index in entries.indices where entries[index].kind == .allocation {
            guard var loop = entries[index].loop as? AllocationLoop, loop.routes != routes else { continue }
            loop.routes = routes
            entries[index].loop = loop
        }
    }

    /// Sets the MTU of new networks that do not specify one. While it is nil, they wait.
    public mutating func give(mtu: UInt16?) {
        for index in entries.indices where entries[index].kind == .allocation {
            guard var loop = entries[index].loop as? AllocationLoop, loop.mtu != mtu else { continue }
            // Rescan, since networks may have been waiting.
            if loop.mtu == nil { entries[index].pending = nil }
            loop.mtu = mtu
            entries[index].loop = loop
        }
    }

    private mutating func give(steadySince time: Timestamp) {
        if time == steadySince { return }
        steadySince = time
        for index in entries.indices {
            guard var loop = entries[index].loop as? any FencingLoop else { continue }
            loop.steadySince = time
            entries[index].loop = loop
        }
    }

    private mutating func swapSurveys(withLoopAt index: Int) {
        if entries[index].kind == .scheduling, var loop = entries[index].loop as? SchedulingLoop {
            swap(&loop.paths, &paths)
            entries[index].loop = loop
        }
        if entries[index].kind == .allocation, var loop = entries[index].loop as? AllocationLoop {
            swap(&loop.views, &views)
            entries[index].loop = loop
        }
        guard var loop = entries[index].loop as? any HandoverLoop else { return }
        swap(&loop.reach, &reach)
        entries[index].loop = loop
    }

    /// Passes task resource usage to the autoscaling loop.
    ///
    /// - Parameters:
    ///   - usage: the new reports, by node.
    ///   - now: wall time.
    public mutating func take(_ usage: [NodeID: [TaskUsage]], at now: Timestamp) {
        if usage.isEmpty { return }
        for index in entries.indices {
            guard var loop = entries[index].loop as? AutoscalingLoop else { continue }
            loop.take(usage, at: now)
            entries[index].loop = loop
        }
    }

    /// Passes an entry node's report to the loops that act on requests, and makes them due.
    public mutating func take(_ traffic: DoorTraffic, of node: NodeID, at now: Timestamp) {
        for index in entries.indices {
            guard var loop = entries[index].loop as? any TrafficLoop else { continue }
            loop.take(traffic, of: node, at: now)
            entries[index].loop = loop
            entries[index].wakeAt = now
        }
    }

    /// - Parameter changes: the changes since the last call; nil if there were too many to track.
    public mutating func onChanges(_ changes: [StateChange]?) {
        // The stop of a stack is rare, and concerns most loops.
        guard let changes, !changes.contains(where: \.stopsOrStartsStack) else {
            for index in entries.indices { entries[index].pending = nil }
            return
        }
        if changes.isEmpty { return }
        // Loops that are equally far behind have the same changes, and share one array.
        var extended = [0: changes]
        for index in entries.indices {
            guard let pending = entries[index].pending.take() else { continue }
            let count = pending.count
            if extended[count] == nil { extended[count] = pending + changes }
            entries[index].pending = extended[count]
        }
    }

    /// The earliest wall time at which a loop wants to run without a further change.
    public var nextWake: Timestamp? {
        entries.compactMap { $0.pending?.isEmpty == true ? $0.wakeAt : Timestamp.zero }.min()
    }

    /// Begins a pass, unless transactions are in flight.
    public mutating func beginPass() {
        if !isUnderWay { next = 0 }
    }

    /// Runs the due loops of this pass until one returns transactions.
    ///
    /// - Parameters:
    ///   - now: wall time.
    ///   - instant: monotonic time.
    /// - Returns: nil at the end of the pass, and while ``isUnderWay``.
    public mutating func work(
        _ tables: ClusterTables, now: Timestamp, instant: Instant, random: inout SeededRandom
    ) -> Work? {
        // Rescan if the clock was set back, which would otherwise delay the loops' timers by as much.
        if now < lastNow { onChanges(nil) }
        lastNow = now
        // A raised format changes no object, but lets the loops write what they have held back.
        if let former = exchange(&format, with: tables.format), former != tables.format { onChanges(nil) }
        give(steadySince: clock.since(now: now, instant: instant))
        while !isUnderWay, next < entries.count {
            let index = next
            next += 1
            if index == 0, let transaction = tables.upgrade(at: now) {
                isUnderWay = true
                return Work(kind: entries[index].kind, transactions: [transaction], index: index)
            }
            if entries[index].kind == .volumes, let cluster = leases.review(tables, now: instant, random: &random) {
                isUnderWay = true
                let transaction = Transaction([.update(.cluster(cluster), bySpec: false)], time: now)
                return Work(kind: .volumes, transactions: [transaction], index: index)
            }
            if paths.hasNews, entries[index].kind == .scheduling { entries[index].wakeAt = now }
            guard entries[index].isDue(now, instant) else { continue }
            swapSurveys(withLoopAt: index)
            let output = entries[index].loop.run(
                tables, changes: entries[index].pending, now: now, random: &random)
            swapSurveys(withLoopAt: index)
            entries[index].pending = []
            entries[index].wakeAt = output.wakeAt
            if output.transactions.isEmpty { continue }
            if isMutant("TRANSACTION_IN_FLIGHT_IGNORED") { entries[index].pending = nil } else { isUnderWay = true }
            let kind = entries[index].kind
            // Only allocation is checked for conflicts. An automatic rollback may request a port that another service
            // has taken since; its tasks then wait and report that. If refused, it would be proposed forever.
            let isChecked = kind == .allocation && !isMutant("PORT_GIVEN_TWICE")
            let transactions = isChecked ? output.transactions.map(\.checked) : output.transactions
            return Work(kind: kind, transactions: transactions, index: index)
        }
        return nil
    }

    /// Describes a cache of a loop that differs from the state; nil if there is none. Scans everything.
    ///
    /// - Parameter tables: a state whose changes were all reported. A leader's state may be ahead of them, so only tests
    ///   and the simulator can ask.
    public func contradiction(to tables: ClusterTables) -> String? {
        entries.lazy.filter { $0.pending?.isEmpty == true }
            .compactMap { ($0.loop as? any CachingLoop)?.contradiction(to: tables) }.first
    }

    /// Call when all transactions of `work` have an outcome. The resulting changes must be reported before the next
    /// ``work``.
    ///
    /// - Returns: the number of consecutive runs of this loop that had a refused transaction.
    @discardableResult
    public mutating func onOutcomes(of work: Work, refused: Int, at instant: Instant) -> Int {
        isUnderWay = false
        let index = work.index
        guard refused > 0 else {
            entries[index].refusals = 0
            entries[index].hopelessRuns = 0
            return 0
        }
        // Run again, at first without backoff, since another loop's change probably intervened.
        if work.kind.readsAllTasksInRescan { entries[index].wakeAt = .zero } else { entries[index].pending = nil }
        entries[index].refusals += 1
        // If some transactions succeeded, the loop is making progress.
        let isHopeless = refused == work.transactions.count
        entries[index].hopelessRuns = isHopeless ? entries[index].hopelessRuns + 1 : 0
        let excess = entries[index].hopelessRuns - OrchestrationLimits.refusedRunsBeforeBackoff
        if excess >= 0 {
            entries[index].pending = nil
            entries[index].restsUntil = instant + OrchestrationLimits.refusedLoopBackoff.pause(after: excess + 1)
        }
        return entries[index].refusals
    }
}

public import ClusterModel
public import NodeExchange
public import Primitives

/// Decides when a node backs up its volumes and applies their keep rules.
public struct BackupSchedule: Sendable {
    /// The input for one volume.
    public struct Plan: Hashable, Sendable {
        public var order: BackupOrder
        public var policy: BackupPolicy
        public var zone: TimeZoneRules
        /// When the last scheduled backup to the policy's repository began.
        public var lastRun: Timestamp?

        public init(order: BackupOrder, policy: BackupPolicy, zone: TimeZoneRules, lastRun: Timestamp?) {
            self.order = order
            self.policy = policy
            self.zone = zone
            self.lastRun = lastRun
        }
    }

    public enum Job: Hashable, Sendable {
        case backUp(Plan)
        /// Applies the keep rules. It needs the repository for itself, so it is retried apart from the backup.
        case prune(Plan)
    }

    /// The state of a volume whose order no manager confirms. Another node may have taken it over, so its old backups
    /// all stay.
    public enum Doubt: Hashable, Sendable {
        /// A container runs on it. Backups continue, because the data changes and the managers may be lost.
        case inUse
        /// Backups wait, because they would pass outdated data off as the newest.
        case unused
    }

    private struct Entry: Sendable {
        var plan: Plan
        var dueAt: Timestamp?
        var backups = Backoff(first: BackupScheduleLimits.firstRetry, ceiling: BackupScheduleLimits.longestRetry)
        var prunes = Backoff(first: BackupScheduleLimits.firstRetry, ceiling: BackupScheduleLimits.longestRetry)
        var needsPrune = false
        var fault = QuotingText("")
        var keepFault = ""
    }

    private var entries: [String: Entry] = [:]
    /// Why an order's labels are no policy, by volume.
    public private(set) var policyFaults: [String: String] = [:]

    public init() {}

    /// Replaces all plans. A changed order, such as one with new credentials, is retried at once.
    ///
    /// - Parameter orders: all orders, also those that have no plan.
    public mutating func follow(_ plans: [Plan], of orders: [BackupOrder] = [], time: Timestamp) {
        policyFaults = [:]
        for order in orders {
            do throws(Failure) { _ = try BackupPolicy(labels: order.labels) } catch {
                policyFaults[order.volume] = "\(error.message); correct that, or upgrade this node"
            }
        }
        let former = entries
        entries = [:]
        for plan in plans {
            let known = former[plan.order.volume]
            var entry = known ?? Entry(plan: plan)
            if known?.plan != plan {
                if entry.plan.order != plan.order { entry.backups.reset() }
                entry.plan = plan
                if let last = plan.lastRun {
                    // A last run in the future, after the clock was set back, must not suspend the backups.
                    entry.dueAt = plan.policy.times.next(after: min(last, time), in: plan.zone)
                } else {
                    entry.dueAt = min(
                        known?.dueAt ?? time + BackupScheduleLimits.firstDelay, time + BackupScheduleLimits.firstDelay)
                }
            }
            entries[plan.order.volume] = entry
        }
    }

    /// The next job, and the time until it is due. Due backups come first, the longest overdue before the others.
    public func next(time: Timestamp, now: Instant, doubts: [String: Doubt] = [:]) -> (job: Job, delay: Duration)? {
        func wait(_ backoff: Backoff) -> Duration { max(.zero, backoff.retryAt.map { $0 - now } ?? .zero) }
        let sorted = entries.sorted { ($0.value.dueAt ?? time, $0.key) < ($1.value.dueAt ?? time, $1.key) }.map(\.value)
        var jobs: [(job: Job, delay: Duration)] = sorted.compactMap { entry in
            if doubts[entry.plan.order.volume] == .unused { return nil }
            return entry.dueAt.map { (.backUp(entry.plan), max($0 - time, wait(entry.backups))) }
        }
        jobs += sorted.filter { $0.needsPrune && !$0.plan.policy.keep.isEmpty && doubts[$0.plan.order.volume] == nil }
            .map {
                (.prune($0.plan), wait($0.prunes))
            }
        return jobs.min { $0.delay < $1.delay }
    }

    /// The plans whose volumes are backed up at the same moment as this one, sorted by volume. Volumes that are never
    /// frozen show no moment. The kit keeps apart from `x-backup`, whose limits it must not change.
    ///
    /// - Parameter neighbors: the volumes that its running containers mount; nil if none runs. Only due backups join
    ///   it then, because a user may be restoring one volume after the other.
    public func companions(of plan: Plan, neighbors: Set<String>?, time: Timestamp) -> [Plan] {
        entries.values.filter { entry in
            let (order, policy) = (entry.plan.order, entry.plan.policy)
            guard order.volume != plan.order.volume, policy.freeze != .zero, plan.policy.freeze != .zero,
                order.kit == plan.order.kit
            else {
                return false
            }
            let isDue = entry.dueAt.map { $0 <= time } ?? false
            guard let neighbors else { return isDue && order.service == plan.order.service }
            let hasSameTimes = policy.times == plan.policy.times && policy.timeZone == plan.policy.timeZone
            return neighbors.contains(order.volume) && (isDue || hasSameTimes || entry.plan.lastRun == nil)
        }.map(\.plan).sorted { $0.order.volume < $1.order.volume }
    }

    /// After a backup, the caller passes the new ``Plan/lastRun`` to ``follow(_:time:)``.
    ///
    /// - Parameter warning: a defect of the backup, which is shown as its fault.
    public mutating func onSuccess(_ job: Job, warning: String = "") {
        switch job {
        case .backUp(let plan):
            entries[plan.order.volume]?.backups.reset()
            entries[plan.order.volume]?.fault = QuotingText(warning)
            entries[plan.order.volume]?.needsPrune = true
        case .prune(let plan):
            entries[plan.order.volume]?.prunes.reset()
            entries[plan.order.volume]?.needsPrune = false
            entries[plan.order.volume]?.keepFault = ""
        }
    }

    public mutating func onFailure(_ job: Job, _ fault: QuotingText, now: Instant) {
        switch job {
        case .backUp(let plan):
            entries[plan.order.volume]?.backups.onFailure(now: now)
            entries[plan.order.volume]?.fault = fault
        case .prune(let plan):
            entries[plan.order.volume]?.prunes.onFailure(now: now)
            entries[plan.order.volume]?.keepFault = fault.description
        }
    }

    /// After a failure that no retry mends, the keep rules wait for the next backup.
    public mutating func skipPrune(of plan: Plan) { entries[plan.order.volume]?.needsPrune = false }

    /// Nil for a volume without a plan, a faulty policy or a backup.
    public func status(of volume: String, savedAt: Timestamp?) -> BackupStatus? {
        guard let entry = entries[volume] else {
            if let fault = policyFaults[volume] { return BackupStatus(savedAt: savedAt, fault: fault) }
            return savedAt.map { BackupStatus(savedAt: $0) }
        }
        var status = BackupStatus(
            savedAt: savedAt, dueAt: entry.dueAt, keepFault: entry.plan.policy.keep.isEmpty ? "" : entry.keepFault)
        status.quotingFault = entry.fault
        return status
    }
}

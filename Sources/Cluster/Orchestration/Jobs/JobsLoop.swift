public import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// Starts scheduled jobs, drives each run to completion, and removes the jobs of abandoned commands.
///
/// This is the only writer of jobs' tasks, except for what `NodesLoop`, `SchedulingLoop`, `AllocationLoop` and
/// `ReapingLoop` do with any task. It is also the only writer of `Service.job`, except for users' requests.
public struct JobsLoop: ControlLoop, FencingLoop {
    private var agenda = ServiceAgenda()
    /// The runs in progress at the last pass. In the stored state alone, a run whose tasks all lost their nodes looks
    /// like a stopped one.
    private var underWay: [ServiceID: Set<UInt64>] = [:]
    /// The last renewal of each command, and when this leader first saw it. No other clock counts.
    private var renewals: [ServiceID: (count: UInt64, seenAt: Timestamp)] = [:]
    public var steadySince = Timestamp.zero
    private let zones: TimeZones

    public init(zones: @escaping TimeZones) { self.zones = zones }

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        for id in agenda.take(tables, changes, now: now) {
            guard let service = tables.services[id], service.spec.mode.isJob else {
                (underWay[id], renewals[id]) = (nil, nil)
                continue
            }
            if batch.isFull {
                agenda.repeatNextRun(id)
                continue
            }
            let expiry = self.expiry(of: service, tables, now: now)
            if let expiry, expiry <= now {
                batch.add(.delete(.service(id), version: service.meta.version))
                agenda.repeatNextRun(id)
                continue
            }
            let before = batch.count
            var pass = JobPass(
                service: service, tables: tables, now: now, zones: zones, underWay: underWay[id] ?? [], batch: batch)
            pass.run(&random)
            batch = pass.batch
            underWay[id] = pass.underWay
            if batch.count != before { agenda.repeatNextRun(id) }
            agenda.wake(id, at: [pass.wakeAt, expiry].compactMap { $0 }.min())
        }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: agenda.nextWake)
    }

    /// The end of a command's lease; nil for other jobs.
    private mutating func expiry(of job: Service, _ tables: ClusterTables, now: Timestamp) -> Timestamp? {
        guard let lease = job.job?.lease else { return nil }
        if tables.services[lease.service] == nil { return now }
        var seenAt = now
        if let last = renewals[job.id], last.count == lease.renewals {
            seenAt = min(max(last.seenAt, steadySince), now)
        }
        renewals[job.id] = (lease.renewals, seenAt)
        return seenAt + CommandLease.timeout
    }
}

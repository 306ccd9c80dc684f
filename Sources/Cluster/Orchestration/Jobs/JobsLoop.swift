public import ClusterModel
public import ClusterState
public import Primitives

/// Starts scheduled jobs, and drives each run to completion.
///
/// This is the only writer of jobs' tasks, except for what `NodesLoop`, `SchedulingLoop`, `AllocationLoop` and
/// `ReapingLoop` do with any task. It is also the only writer of `Service.job`, except for users' requests.
public struct JobsLoop: ControlLoop {
    private var agenda = ServiceAgenda()
    /// The runs in progress at the last pass. In the stored state alone, a run whose tasks all lost their nodes looks
    /// like a stopped one.
    private var underWay: [ServiceID: Set<UInt64>] = [:]
    private let zones: TimeZones

    public init(zones: @escaping TimeZones) { self.zones = zones }

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        for id in agenda.take(tables, changes, now: now) {
            guard let service = tables.services[id], service.spec.mode.isJob else {
                underWay[id] = nil
                continue
            }
            if batch.isFull {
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
            agenda.wake(id, at: pass.wakeAt)
        }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: agenda.nextWake)
    }
}

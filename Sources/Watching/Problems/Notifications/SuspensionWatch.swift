import ClusterModel
import DockerSchema
import Primitives

/// Decides what a suspended manager tells the receivers itself. Pure.
///
/// It follows the leader's rules, but keeps its record in memory, because neither the log nor the disk takes a write.
struct SuspensionWatch: Sendable {
    private var record = Notifications()
    private var watch = IncidentWatch()
    private var schedule = DeliverySchedule()

    /// Every receiver that has heard of a suspension has also heard of its end.
    var isSettled: Bool { record.incidents.allSatisfy { $0.endedAt != nil && $0.pendingReceivers.isEmpty } }

    /// Leaves out the pinged receivers, for which silence is the alarm.
    mutating func adopt(_ receivers: [NotificationReceiver]) throws(Failure) {
        let told = receivers.filter { !$0.isPinged }
        for former in record.receivers where !told.contains(where: { $0.name == former.name }) {
            record.remove(receiver: former.name)
        }
        for receiver in told { try record.add(receiver) }
    }

    /// - Parameter hasLeader: the node reaches a leader, which reports the full disk instead. That does not end a
    ///   suspension that is reported already.
    mutating func survey(_ suspension: Docker.ClusterProblem?, hasLeader: Bool, now: Timestamp) {
        let isOwn = !hasLeader || !record.openProblems.isEmpty
        watch.observe(isOwn ? suspension.map { [$0] } ?? [] : [], record)
        watch.update(&record, now: now)
    }

    mutating func start(interval: Duration, at time: Timestamp, now: Instant) -> [DeliverySchedule.Attempt] {
        for receipt in schedule.receipts { record.record(receipt, now: time) }
        schedule.onStored()
        return schedule.start(record, interval: interval, now: now)
    }

    mutating func finish(
        _ attempt: DeliverySchedule.Attempt, _ outcome: NotificationOutcome, interval: Duration, now: Instant
    ) { schedule.finish(attempt, outcome, interval: interval, now: now) }
}

import ClusterModel
package import ClusterState
import DockerSchema
import LinuxSystem
package import Logging
import Primitives
import Synchronization

/// The shell of ``IncidentWatch``, ``DeliverySchedule`` and ``CrashLoopLog``, for one manager. It has no timer unless
/// the manager leads, and a receiver exists or a task has just ended.
package final class Notifier: Sendable {
    private enum Event: Sendable {
        case wake, tick
        case answered(DeliverySchedule.Attempt, NotificationOutcome)
    }

    private let courier: Courier
    private let log: Logger
    private let isLeader: @Sendable () -> Bool
    /// Holds at most one wake or tick, and one answer per receiver.
    private let events = AsyncStream.makeStream(of: Event.self)
    private let isTickDue = Atomic(false)
    private let suspects = Mutex<Set<ServiceID>>([])

    package init(courier: Courier, log: Logger, isLeader: @escaping @Sendable () -> Bool) {
        self.courier = courier
        self.log = log
        self.isLeader = isLeader
    }

    /// Takes the leader's changes on the Raft thread, so it must not block.
    package func observe(_ changes: [StateChange], isNewLeader: Bool) {
        if isNewLeader { wake() }
        for change in changes {
            switch change.after {
            case .cluster(let cluster)? where !cluster.notifications.receivers.isEmpty: wake()
            case .task(let task)?
            where (task.status.state == .failed || task.status.state == .complete) && !task.isOfJob:
                suspects.withLock { _ = $0.insert(task.serviceID) }
                wake()
            default: break
            }
        }
    }

    private func wake() {
        if !isTickDue.exchange(true, ordering: .sequentiallyConsistent) { events.continuation.yield(.wake) }
    }

    /// Runs until it is cancelled.
    package func run() async {
        wake()
        await withDiscardingTaskGroup { group in
            var (watch, schedule, crashes) = (IncidentWatch(), DeliverySchedule(), CrashLoopLog())
            for await event in events.stream where !Task.isCancelled {
                switch event {
                case .wake:
                    // The first pause also lets the former leader store what it has just sent.
                    group.addTask { [self] in
                        try? await Clock.sleep(for: await interval())
                        events.continuation.yield(.tick)
                    }
                case .tick:
                    isTickDue.store(false, ordering: .sequentiallyConsistent)
                    await logCrashLoops(&crashes)
                    await storeReceipts(&schedule)
                    guard let stored = await survey(&watch) else { continue }
                    for attempt in schedule.start(stored.notifications, interval: await interval(), now: Clock.now) {
                        let message = NotificationMessage(
                            cluster: stored.id, receiver: attempt.receiver, incidents: attempt.incidents)
                        group.addTask { [self] in
                            let outcome = await courier.deliver(message)
                            events.continuation.yield(.answered(attempt, outcome))
                        }
                    }
                case .answered(let attempt, let outcome):
                    if let warning = attempt.warning(after: outcome) { log.warning("\(warning)") }
                    schedule.finish(attempt, outcome, interval: await interval(), now: Clock.now)
                    await storeReceipts(&schedule)
                }
            }
        }
    }

    private func interval() async -> Duration {
        let spec = await courier.cluster.appliedTables()?.cluster?.spec ?? ClusterSpec()
        return spec.surveyInterval
    }

    private func logCrashLoops(_ crashes: inout CrashLoopLog) async {
        let services = suspects.withLock { exchange(&$0, with: []) }
        guard !services.isEmpty, let tables = await courier.cluster.appliedTables() else { return }
        for line in crashes.lines(for: services, in: tables, at: courier.cluster.now(), now: Clock.now) {
            log.warning("\(line)")
        }
    }

    /// A manager that has lost the lead stores its receipts too, so that the next leader does not repeat the messages.
    private func storeReceipts(_ schedule: inout DeliverySchedule) async {
        let receipts = schedule.receipts
        if receipts.isEmpty { return }
        do {
            try await courier.updateNotifications { stored in
                for receipt in receipts { stored.record(receipt, now: courier.cluster.now()) }
            }
            schedule.onStored()
        } catch {
            log.debug("notifications: receipts are not stored yet: \(error)")
            wake()
        }
    }

    /// - Returns: the cluster with its current incidents; nil if this manager must not send anything.
    private func survey(_ watch: inout IncidentWatch) async -> Cluster? {
        guard isLeader(), await courier.cluster.appliedTables()?.cluster?.notifications.receivers.isEmpty == false
        else {
            watch = IncidentWatch()
            return nil
        }
        wake()
        do {
            // The read needs a majority, so a leader that is cut off neither reports the others nor pings.
            let tables = try await courier.cluster.tables()
            let managers = await courier.cluster.managerHealth()
            guard isLeader(), let before = tables.cluster else { return nil }
            let now = courier.cluster.now()
            let found = ProblemSurvey.problems(in: tables, managers: managers, now: now)
            let problems = found.map { problem in
                var outline = Docker.ClusterProblem(problem, isWhole: false)
                outline.Consequences = problem.consequences.map { Docker.ClusterProblem($0, isWhole: false) }
                return outline
            }
            let planned = zip(found, problems).filter { $0.0.isPlanned }.map { $0.1.ID }
            watch.observe(problems, planned: Set(planned), before.notifications)
            let powerCuts = Incident.powerCuts(in: tables, now: now)
            let after = try await courier.updateNotifications(from: before) {
                watch.update(&$0, now: now)
                $0.announce(powerCuts: powerCuts)
            }
            for incident in after.notifications.incidents where incident.event > before.notifications.lastEvent {
                log.info("notifying: \(incident.headline)")
            }
            return isLeader() ? after : nil
        } catch {
            log.debug("notifications: no survey: \(error)")
            return nil
        }
    }
}

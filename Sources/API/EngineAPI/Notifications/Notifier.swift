import ClusterModel
public import ClusterState
import DockerSchema
import LinuxSystem
public import Logging
import Primitives
import Synchronization

/// The shell of ``IncidentWatch``, ``DeliverySchedule`` and ``CrashLoopLog``, for one manager. It has no timer unless
/// the manager leads, and a receiver exists or a task has just ended.
public final class Notifier: Sendable {
    private enum Event: Sendable {
        case wake, tick
        case answered(DeliverySchedule.Attempt, NotificationOutcome)
    }

    private let api: EngineAPI
    private let log: Logger
    private let isLeader: @Sendable () -> Bool
    /// Holds at most one wake or tick, and one answer per receiver.
    private let events = AsyncStream.makeStream(of: Event.self)
    private let isTickDue = Atomic(false)
    private let suspects = Mutex<Set<ServiceID>>([])

    public init(api: EngineAPI, log: Logger, isLeader: @escaping @Sendable () -> Bool) {
        self.api = api
        self.log = log
        self.isLeader = isLeader
    }

    /// Takes the leader's changes on the Raft thread, so it must not block.
    public func observe(_ changes: [StateChange], isNewLeader: Bool) {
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
    public func run() async {
        wake()
        await withDiscardingTaskGroup { group in
            var (watch, schedule, crashes) = (IncidentWatch(), DeliverySchedule(), CrashLoopLog())
            for await event in events.stream where !Task.isCancelled {
                switch event {
                case .wake:
                    // The first pause also lets the former leader store what it has just sent.
                    group.addTask { [self] in
                        try? await Task.sleep(for: await interval())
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
                            let outcome = await api.deliver(message)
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
        let spec = await api.cluster.appliedTables()?.cluster?.spec ?? ClusterSpec()
        return spec.surveyInterval
    }

    private func logCrashLoops(_ crashes: inout CrashLoopLog) async {
        let services = suspects.withLock { exchange(&$0, with: []) }
        guard !services.isEmpty, let tables = await api.cluster.appliedTables() else { return }
        for line in crashes.lines(for: services, in: tables, at: api.cluster.now(), now: Clock.now) {
            log.warning("\(line)")
        }
    }

    /// A manager that has lost the lead stores its receipts too, so that the next leader does not repeat the messages.
    private func storeReceipts(_ schedule: inout DeliverySchedule) async {
        let receipts = schedule.receipts
        if receipts.isEmpty { return }
        do {
            try await api.updateNotifications { stored in
                for receipt in receipts { stored.record(receipt, now: api.cluster.now()) }
            }
            schedule.onStored()
        } catch {
            log.debug("notifications: receipts are not stored yet: \(error)")
            wake()
        }
    }

    /// - Returns: the cluster with its current incidents; nil if this manager must not send anything.
    private func survey(_ watch: inout IncidentWatch) async -> Cluster? {
        guard isLeader(), await api.cluster.appliedTables()?.cluster?.notifications.receivers.isEmpty == false else {
            watch = IncidentWatch()
            return nil
        }
        wake()
        do {
            // The read needs a majority, so a leader that is cut off neither reports the others nor pings.
            let tables = try await api.cluster.tables()
            let managers = await api.cluster.managerHealth()
            guard isLeader(), let before = tables.cluster else { return nil }
            let now = api.cluster.now()
            let problems = ProblemSurvey.problems(in: tables, managers: managers, now: now).map { problem in
                var outline = Docker.ClusterProblem(problem, isWhole: false)
                outline.Consequences = problem.consequences.map { Docker.ClusterProblem($0, isWhole: false) }
                return outline
            }
            watch.observe(problems, before.notifications)
            let after = try await api.updateNotifications(from: before) { watch.update(&$0, now: now) }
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

package import ClusterModel
package import ClusterState
import LinuxSystem
package import Logging
import Primitives
import Synchronization

/// The shell of ``HistoryWatch``, for one manager. Only the leader surveys, and seldom while the state does not change.
package final class HistoryRecorder: Sendable {
    private static let tickInterval = Duration.seconds(2)
    /// Added for each task, which keeps the cost per second bounded.
    private static let intervalPerTask = Duration.milliseconds(1)
    /// Some problems begin and end with time alone. After a change, each of this many ticks has a survey, and from then
    /// on one in as many.
    private static let watchfulTicks = 20
    private static let logTimeout = Duration.seconds(3)
    /// A node is often overloaded just when its tasks fail.
    private static let logAttempts = 10

    private let cluster: any StatePort
    private let log: Logger
    private let isLeader: @Sendable () -> Bool
    private let lastLines: @Sendable (ClusterTask) async throws -> [String]
    private let quietTicks = Atomic(0)
    private let failures = Mutex(TaskFailures())
    /// The entries whose log is still to be read.
    private let unread = Mutex<[HistoryID: (task: ClusterTask, attempts: Int)]>([:])

    package init(
        cluster: any StatePort, log: Logger, isLeader: @escaping @Sendable () -> Bool,
        lastLines: @escaping @Sendable (ClusterTask) async throws -> [String]
    ) {
        self.cluster = cluster
        self.log = log
        self.isLeader = isLeader
        self.lastLines = lastLines
    }

    /// Takes the leader's changes on the Raft thread, so it must not block.
    package func observe(_ changes: [StateChange]) {
        if !changes.isEmpty { quietTicks.store(0, ordering: .relaxed) }
        for change in changes {
            guard case .task(let task)? = change.after, task.status.state == .failed || task.hasEndedWithMachine,
                case .task(let before)? = change.before, !before.status.state.isTerminal
            else { continue }
            failures.withLock { $0.note(task) }
        }
    }

    /// Runs until it is cancelled.
    package func run() async {
        var (watch, tasks) = (HistoryWatch(), 0)
        while !Task.isCancelled {
            let quiet = quietTicks.add(1, ordering: .relaxed).oldValue
            if !isLeader() {
                watch = HistoryWatch()
                quietTicks.store(0, ordering: .relaxed)
            } else if quiet < Self.watchfulTicks || quiet % Self.watchfulTicks == 0 || !watch.isSettled {
                do {
                    // The read needs a majority, so a leader that is cut off does not blame the others.
                    let tables = try await cluster.tables()
                    tasks = tables.tasks.count
                    try await survey(tables, &watch)
                } catch { log.debug("history: the next survey tries again: \(error)") }
            }
            try? await PollTimer.wait(Self.tickInterval + Self.intervalPerTask * tasks)
        }
    }

    private func survey(_ tables: ClusterTables, _ watch: inout HistoryWatch) async throws {
        let managers = await cluster.managerHealth()
        let now = cluster.now()
        if !watch.hasSurveyed { failures.withLock { $0.noteShutdowns(in: tables, now: now) } }
        let problems = ProblemSurvey.problems(in: tables, managers: managers, now: now)
        let (present, failed) = failures.withLock { $0.entries(for: problems, in: tables, now: now) }
        var changes = watch.changes(for: present, in: tables, now: now) { HistoryID(value: .random(in: 1 ... .max)) }
        let retries = unread.withLock { unread -> [HistoryEntry] in
            unread = unread.filter { tables.history[$0.key] != nil }
            for case .create(.history(let entry)) in changes {
                guard let task = entry.task.flatMap({ failed[$0] }), !task.hasEndedWithMachine else { continue }
                unread[entry.id] = (task, 0)
            }
            return unread.keys.sorted().prefix(HistoryWatch.writesPerSurvey).compactMap { tables.history[$0] }
        }
        // A transaction may change an entry only once.
        if changes.isEmpty { changes = retries.map { .update(.history($0), bySpec: false) } }
        if changes.isEmpty { return }
        let complete = await changes.concurrentMap { [self] change -> Change in
            switch change {
            case .create(.history(let entry)): return .create(.history(await withLog(entry)))
            case .update(.history(let entry), _):
                let read = await withLog(entry)
                return .update(.history(read), bySpec: false)
            default: return change
            }
        }
        if isLeader() { _ = try await cluster.propose(Transaction(complete, time: now)) }
    }

    /// Adds the last lines of its task to an entry that lacks them.
    private func withLog(_ entry: HistoryEntry) async -> HistoryEntry {
        let id = entry.id
        guard let (task, attempts) = unread.withLock({ $0.removeValue(forKey: id) }) else { return entry }
        var entry = entry
        do {
            entry.log = try await withTimeout(Self.logTimeout) { [self] in
                try await lastLines(task)
            } otherwise: {
                throw Failure(.deadlineExceeded, "its node did not answer")
            }
        } catch {
            entry.log = ["(the log could not be read: \(error))"]
            if attempts + 1 < Self.logAttempts { unread.withLock { $0[id] = (task, attempts + 1) } }
        }
        entry.clip()
        return entry
    }
}

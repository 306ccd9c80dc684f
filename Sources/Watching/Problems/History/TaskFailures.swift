import ClusterModel
import ClusterState
import Deploying
import DockerSchema
import Primitives

/// The failed tasks that a survey alone would miss: the managers keep only the last few of a replica, and a successor may
/// run before the next survey. Pure.
struct TaskFailures: Sendable {
    /// The task with which each service's present series of failures began.
    private var series: [ServiceID: (first: ClusterTask, last: Timestamp)] = [:]
    /// The first failure since the last survey, by the subject of its entry.
    private var unsurveyed: [String: ClusterTask] = [:]

    mutating func note(_ task: ClusterTask) {
        unsurveyed[task.historySubject] = unsurveyed[task.historySubject] ?? task
        if !task.hasEndedWithMachine { series[task.serviceID] = (first(like: task), task.status.timestamp) }
    }

    /// Finds the shutdowns that no leader has recorded, as that of the only manager.
    mutating func noteShutdowns(in tables: ClusterTables, now: Timestamp) {
        let recorded = Dictionary(tables.history.sorted.map { ($0.subject, $0.meta.updatedAt) }, uniquingKeysWith: max)
        for task in tables.tasks.sorted where task.hasEndedWithMachine {
            if task.status.timestamp > recorded[task.historySubject] ?? now - HistoryLimits.age { note(task) }
        }
    }

    /// The problems as entries, and an entry for each new failure that is part of none.
    ///
    /// - Returns: also the tasks whose last lines belong into the entries.
    mutating func entries(for problems: [Problem], in tables: ClusterTables, now: Timestamp) -> (
        entries: [HistoryEntry], tasks: [TaskID: ClusterTask]
    ) {
        series = series.filter { now - $0.value.last <= CrashRule.loopWindow }
        var entries: [HistoryEntry] = []
        var tasks: [TaskID: ClusterTask] = [:]
        for root in problems {
            for problem in [root] + root.consequences {
                let task = problem.task.flatMap { tables.tasks[$0] }.map { first(like: $0) }
                if let task { tasks[task.id] = task }
                entries.append(HistoryEntry(problem, cause: problem.id == root.id ? nil : root, failure: task))
            }
        }
        for (_, task) in exchange(&unsurveyed, with: [:]).sorted(by: { $0.key < $1.key }) {
            // A hook's failure is that of its deployment.
            guard let service = tables.services[task.serviceID], !service.spec.isHook else { continue }
            var entry = HistoryEntry()
            (entry.subject, entry.task, entry.began) = (task.historySubject, task.id, task.status.timestamp)
            entry.severity = Problem.Severity.warning.rawValue
            if task.hasEndedWithMachine, let node = task.nodeID {
                entry.name = tables.shownName(of: node)
                entry.summary = "Node \(entry.name) was shut down or restarted, or has lost its containers"
            } else {
                if tasks[first(like: task).id] != nil { continue }
                tasks[task.id] = task
                (entry.name, entry.stack) = (service.spec.name, service.spec.stack ?? "")
                (entry.summary, entry.details) = ("A task of \(entry.name) has failed", [task.status.error])
                entry.version = task.isOfJob ? 0 : task.serviceVersion
            }
            entry.clip()
            entries.append(entry)
        }
        return (entries, tasks)
    }

    private func first(like task: ClusterTask) -> ClusterTask {
        guard let first = series[task.serviceID]?.first, first.serviceVersion == task.serviceVersion,
            first.status.cause == task.status.cause, first.status.timestamp <= task.status.timestamp
        else { return task }
        return first
    }
}

extension HistoryEntry {
    /// - Parameter failure: the first failed task.
    fileprivate init(_ problem: Problem, cause: Problem?, failure: ClusterTask?) {
        self.init()
        subject = Docker.ClusterProblem(problem, isWhole: false).ID
        self.cause = cause.map { Docker.ClusterProblem($0, isWhole: false).ID } ?? ""
        (name, stack, summary) = (problem.name, problem.stack ?? "", problem.summary)
        (severity, began) = (problem.severity.rawValue, problem.since ?? .zero)
        (details, outlines) = (problem.details.map(\.text), problem.details.map(\.outline))
        if let failure {
            (task, version) = (failure.id, failure.isOfJob ? 0 : failure.serviceVersion)
            // A failed update has the time at which it began, which is before its cause.
            if problem.id.kind == .updateFailed || problem.id.kind == .crashLoop { began = failure.status.timestamp }
        }
        clip()
    }
}

extension ClusterTask {
    var hasEndedWithMachine: Bool {
        status.state.isTerminal && (status.cause == .machineShutdown || status.cause == .containerLost)
    }

    fileprivate var historySubject: String {
        hasEndedWithMachine ? "node-restarted/\(nodeID?.description ?? "")" : "task-failed/\(serviceID)"
    }
}

import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// One run of a job, derived from its tasks with the same `serviceVersion`.
struct JobRun {
    /// The state of a slot.
    enum Outcome {
        /// The slot has had no task, or its last one was stopped or lost before it finished.
        case vacant
        case underWay([ClusterTask])
        case complete
        /// The slot's task failed and will be retried.
        case retry(ClusterTask, notBefore: Timestamp?)
        /// The slot's task failed, and the restart policy allows no retry.
        case failed(ClusterTask)
    }

    let version: UInt64
    let slots: SlotTable
    private let outcomes: [SlotKey: Outcome]

    init(version: UInt64, _ tasks: [ClusterTask], policy: RestartPolicy, now: Timestamp) {
        self.version = version
        let slots = SlotTable(tasks)
        self.slots = slots
        outcomes = slots.tasks.mapValues { Outcome(of: $0, policy, now) }
    }

    subscript(key: SlotKey) -> Outcome { outcomes[key] ?? .vacant }

    var completeSlots: Int { outcomes.values.count { if case .complete = $0 { true } else { false } } }
    var slotsUnderWay: Int { outcomes.values.count(where: \.isUnderWay) }

    /// The task of the first slot that failed permanently.
    var failure: ClusterTask? {
        for key in slots.keys { if case .failed(let task) = self[key] { return task } }
        return nil
    }

    /// Whether no task of the run is running or will run.
    func isOver(_ service: Service, _ tables: ClusterTables) -> Bool {
        if outcomes.values.contains(where: \.isUnderWay) { return false }
        switch service.spec.mode {
        case .replicatedJob(let completions, _):
            let settled = outcomes.values.count(where: \.isSettled)
            return settled >= Int(min(completions, OrchestrationLimits.replicasPerService))
        case .globalJob: return nodesToDo(service, tables).isEmpty
        case .replicated, .global: return true
        }
    }

    /// Whether a task has failed and has no successor yet.
    var hasFailedTask: Bool { failure != nil || outcomes.values.contains(where: \.isRetried) }

    /// The end of the schedule's timeout; nil without one, and once the run is over. In a global job it counts for each
    /// node, because a node that was away does its part later.
    func deadline(_ service: Service, _ tables: ClusterTables) -> Timestamp? {
        guard let timeout = service.spec.schedule?.timeout, !isOver(service, tables), !isMutant("JOB_TIMEOUT_IGNORED")
        else { return nil }
        let keys = slots.keys.filter { service.spec.mode.kind != .globalJob || self[$0].isUnderWay }
        return keys.compactMap { slots[$0].first?.meta.createdAt }.min().map { $0 + timeout }
    }

    /// For a global job: the available nodes on which the run still needs a task. Nodes that joined after its start are
    /// excluded.
    func nodesToDo(_ service: Service, _ tables: ClusterTables) -> [NodeID] {
        let isNewest = version == service.taskVersion
        return tables.nodes.sorted.filter { node in
            guard node.isAvailable, node.canStart(service.spec.task) else { return false }
            if let outcome = outcomes[.node(node.id)] { return !outcome.isSettled && !outcome.isUnderWay }
            return isNewest && service.job?.startedAt.map { node.meta.createdAt <= $0 } ?? false
        }.map(\.id)
    }
}

extension JobRun.Outcome {
    fileprivate init(of tasks: [ClusterTask], _ policy: RestartPolicy, _ now: Timestamp) {
        if tasks.contains(where: { $0.status.state == .complete }) {
            self = isMutant("JOB_DONE_AGAIN") ? .vacant : .complete
            return
        }
        let live = tasks.filter { $0.isActive && !$0.status.state.isTerminal }
        guard live.isEmpty else {
            self = .underWay(live)
            return
        }
        guard let ended = tasks.last(where: \.isActive) else {
            self = .vacant
            return
        }
        switch RestartDecision(for: ended, in: tasks, policy: policy, now: now) {
        case .rest: self = .failed(ended)
        case .restart(let notBefore): self = .retry(ended, notBefore: notBefore)
        }
    }

    fileprivate var isRetried: Bool { if case .retry = self { true } else { false } }
    fileprivate var isUnderWay: Bool { if case .underWay = self { true } else { false } }

    /// Whether the outcome is final.
    fileprivate var isSettled: Bool {
        switch self {
        case .complete, .failed: true
        case .vacant, .underWay, .retry: false
        }
    }
}

/// A job's newest run, and its earlier runs that are still active.
struct JobRuns {
    /// The run of the current `taskVersion`; nil if none has started.
    let newest: JobRun?
    /// Oldest first.
    let earlier: [JobRun]

    /// - Parameter underWay: versions of runs that were in progress before; they are included regardless of their
    ///   tasks' state.
    init(_ service: Service, _ tables: ClusterTables, now: Timestamp, underWay: Set<UInt64> = []) {
        let tasks = Dictionary(grouping: tables.tasks(of: service.id), by: \.serviceVersion)
        func run(_ version: UInt64) -> JobRun {
            JobRun(version: version, tasks[version] ?? [], policy: service.spec.task.restart, now: now)
        }
        newest = service.job?.startedAt == nil ? nil : run(service.taskVersion)
        earlier = tasks.filter { version, tasks in
            version != service.taskVersion && (underWay.contains(version) || tasks.contains(where: \.isActive))
        }.keys.sorted().map(run)
    }

    /// The number of runs that are not over.
    func unfinished(_ service: Service, _ tables: ClusterTables) -> Int {
        // Without a newest run, all earlier ones are being stopped.
        guard let newest else { return 0 }
        return (earlier + [newest]).count { !$0.isOver(service, tables) }
    }
}

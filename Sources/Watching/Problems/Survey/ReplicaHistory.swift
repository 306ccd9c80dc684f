import ClusterModel
import ClusterState
import Deploying
import Primitives
import SettingParsers

/// The tasks of one slot that should run, as far as the managers have kept them.
struct ReplicaHistory {
    /// Oldest first.
    let tasks: [ClusterTask]
    /// The newest task that is meant to run. It may have ended.
    let current: ClusterTask

    /// The service's slots that have a task which is meant to run, in order.
    static func all(of service: Service, in tables: ClusterTables) -> [ReplicaHistory] {
        let slots: [TaskSlot: [ClusterTask]] = Dictionary(grouping: tables.tasks(of: service.id)) { TaskSlot(of: $0) }
        return slots.sorted { $0.key < $1.key }.compactMap { slot -> ReplicaHistory? in
            let tasks = slot.value.sorted { ($0.meta.createdAt, $0.id) < ($1.meta.createdAt, $1.id) }
            guard let current = tasks.last(where: { $0.desiredState <= .running }) else { return nil }
            return ReplicaHistory(tasks: tasks, current: current)
        }
    }

    /// The last task before the current one that a node was given.
    var predecessor: ClusterTask? { tasks.last { $0.id != current.id && $0.status.state >= .assigned } }

    /// The tasks of the current version that have ended or are being replaced, newest first. An update or a job's next
    /// run begins a new history.
    var ended: [ClusterTask] {
        tasks.reversed().filter { task in
            task.serviceVersion == current.serviceVersion
                && (task.status.state.isTerminal || task.status.state == .running && task.id != current.id)
        }
    }

    /// The latest consecutive failures, newest first, back to the end of a task that had run for long.
    var failures: [ClusterTask] {
        let all = Array(ended.prefix { $0.isFailedOrRejected })
        return all.firstIndex { $0.lifetime > CrashRule.loopWindow }.map { Array(all[...$0]) } ?? all
    }

    /// The crashes of a loop, newest first; empty if there is none. A loop lasts while a task runs between two crashes,
    /// until that has run twice as long as the last ones.
    func crashLoop(at now: Timestamp) -> [ClusterTask] {
        let rule: CrashRule = .loop(current.spec.restart)
        let crashes: [ClusterTask] = rule.series(in: ended)
        if crashes.isEmpty { return [] }
        let attempts = current.spec.restart.maxAttempts
        // A replica that has used up its restarts is missing instead.
        if current.status.state.isTerminal, attempts > 0, UInt64(crashes.count) > attempts { return [] }
        guard current.status.state == .running else { return crashes }
        let longest: Duration = crashes.prefix(rule.limit).map(\.lifetime).max() ?? .zero
        return now - current.status.stateSince > max(ProblemLimits.recoveryTime, longest * 2) ? [] : crashes
    }
}

extension ClusterTask {
    var isFailedOrRejected: Bool { status.state == .failed || status.state == .rejected }

    var lifetime: Duration { status.timestamp - dueAt }
}

/// Why a replica does not serve, if that is more than an ordinary start or update.
struct ReplicaGap {
    enum Reason: Hashable {
        case nodeDown(NodeID)
        case failed
        case waiting
    }

    var reason: Reason
    /// The task whose status explains the gap.
    var task: ClusterTask
    var since: Timestamp

    var lostNode: NodeID? { if case .nodeDown(let id) = reason { id } else { nil } }
}

extension ProblemSurvey {
    func gap(in replica: ReplicaHistory, of service: Service) -> ReplicaGap? {
        let current = replica.current
        // A predecessor that is still stopping counts: its successor may have to wait for it.
        let isServed = replica.tasks.contains { task in
            guard task.status.state == .running, downNode(task.nodeID) == nil else { return false }
            if task.desiredState <= .running { return !task.status.isUnready }
            return !current.status.state.isTerminal && now - current.dueAt < ProblemLimits.startGrace
        }
        if isServed || current.status.state == .complete { return nil }
        if let node = lostNode(of: replica, service) {
            return ReplicaGap(
                reason: .nodeDown(node.id), task: current, since: max(node.status.since, service.meta.createdAt))
        }
        if current.status.state == .running {
            let patience = current.spec.container.readiness?.patience ?? ProblemLimits.startGrace
            if now - current.status.stateSince <= patience, current.status.statedCause?.listenerFault == nil {
                return nil
            }
            return ReplicaGap(reason: .waiting, task: current, since: current.status.timestamp)
        }
        let failures = replica.failures
        if let last = failures.first, let first = failures.last {
            return ReplicaGap(
                reason: .failed, task: current.status.error.isEmpty ? last : current, since: first.status.timestamp)
        }
        if current.status.state.isTerminal {
            return ReplicaGap(reason: .failed, task: current, since: current.status.timestamp)
        }
        let since = max(current.dueAt, replica.predecessor?.status.timestamp ?? .zero)
        let start: Duration = ProblemLimits.startGrace + (current.spec.container.healthcheck?.startPeriod ?? .zero)
        var grace = current.status.error.isEmpty ? start : ProblemLimits.obstacleGrace
        // A program that has yet to listen may only be slow.
        if let cause = current.status.statedCause, cause.awaitsListener, cause.listenerFault == nil {
            grace = max(grace, service.spec.startTimeout)
        }
        if current.status.state == .starting, isOverdue(current, of: service) { grace = .zero }
        return now - since > grace ? ReplicaGap(reason: .waiting, task: current, since: since) : nil
    }

    /// Whether a task's start has outlasted its health check, or the deployment that has updated its service.
    func isOverdue(_ task: ClusterTask, of service: Service) -> Bool {
        if task.status.findings.contains(.lateStart) { return true }
        guard service.update?.state == .updating, let stack = service.spec.stack else { return false }
        return tables.deployments(ofStack: stack).contains { deployment in
            deployment.cause?.kind(DeploymentCause.self) == .timedOut && task.meta.createdAt <= deployment.since
                && deployment.changes.contains { $0.name == service.spec.name && $0.holds(for: service.spec) }
        }
    }

    /// The node whose loss has taken the replica, or that the replica waits for.
    private func lostNode(of replica: ReplicaHistory, _ service: Service) -> Node? {
        let current = replica.current
        if downNodes.isEmpty || current.isFailedOrRejected && current.status.cause?.isMachineLoss != true { return nil }
        if let node = downNode(current.nodeID) { return node }
        if current.status.state >= .running { return nil }
        if let node = downNode(replica.predecessor?.nodeID) { return node }
        if [.volumeNodeUnavailable, .folderUnavailable].contains(current.status.cause) {
            return downNodes.first { $0.hostname == current.status.causeSubject }
        }
        guard current.nodeID == nil, let node = downNode(fitting: service) else { return nil }
        return nodes.contains { $0.status.state != .down && fits($0, service) } ? nil : node
    }
}

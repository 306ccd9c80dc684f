public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// The tasks of a cluster that comes from a kit, and what they wait for.
extension ClusterTables {
    public var lostData: [LostData] { cluster?.recovery?.data ?? [] }

    /// Why the task, job or hook may not start yet; nil if all its data is back.
    func recoveryWait(of task: ClusterTask) -> String? {
        if lostData.isEmpty { return nil }
        let node = task.nodeID.flatMap { nodes[$0] }
        let place = NodeNames(node?.id ?? NodeID(value: 0), node?.description)
        let names = task.spec.container.mounts.compactMap { $0.folderName ?? $0.hostPath?.plainPath }
            .map { task.expanded($0, on: place) }
        let awaited = lostData.first { item in
            let isUser = item.services.contains(task.serviceName)
            let (isMounted, isLast) = (
                names.contains(where: item.includes), item.usedBy == "\(task.serviceName).\(task.slot)"
            )
            if let node, node.hostname == item.hostname, isMounted || isUser { return true }
            if isUser, isLast, item.isOfSlot { return true }
            return isMounted && (!item.isNamesakeBack || isUser && node == nil && item.user != task.serviceName)
        }
        return awaited.map {
            "it waits for the backup of \($0.title)\($0.fault.isEmpty ? "" : ", whose download has failed"): "
                + "\(Remedy.restoreFromKit("FILE")) shows what is left to do"
        }
    }

    /// Why a service that is not up cannot start without the user; nil if it may.
    public func recoveryObstacle(of service: Service) -> String? {
        let all = tasks(of: service.id)
        if all.isEmpty, service.spec.mode == .global { return "no node fits it" }
        // A drill rejects tasks that would reach beyond the machine.
        let spec = service.spec.task
        if cluster?.isDrill == true,
            spec.predefinedNetwork == .host
                || all.flatMap(\.networks).contains(where: { networks[$0.network]?.spec.isOverlay == false })
                || spec.container.mounts.contains(where: {
                    if case .volume(_, _, let volume) = $0.source { !volume.isFolder } else { false }
                }),
            let task = all.first(where: { $0.status.state == .rejected })
        {
            return task.status.error
        }
        if all.contains(where: { $0.status.state == .failed || $0.status.state == .rejected }) { return nil }
        return all.first { $0.isActive && $0.status.state == .pending && !$0.status.error.isEmpty }?.status.error
    }

    /// Whether a task waits for something that no further node brings, such as data without a backup.
    public func isStuckAfterRecovery(_ service: Service) -> Bool {
        let round = SchedulingRound(self, for: [], now: .zero)
        return tasks(of: service.id).contains { task in
            task.isSchedulable && recoveryWait(of: task) == nil && task.spec.networkOwner == nil
                && round.obstacles(to: Demand(task), of: service.id, on: task.nodeID) == nil
        }
    }

    /// Replicas keep their slots, which lead to their data. Jobs and services that have completed do not run again.
    package func replacingTasks(seed: UInt64, at now: Timestamp) -> [Change] {
        var (random, slots, changes) = (SeededRandom(seed: seed), Set<TaskSlot>(), [Change]())
        // After a failed update, the version that served goes on.
        let ordered = tasks.sorted.filter(\.status.isServing) + tasks.sorted.filter { !$0.status.isServing }
        for task in ordered where !task.isOfJob && !(task.isActive && task.status.state == .complete) {
            changes.append(.delete(.task(task.id), version: nil))
            guard task.isActive, task.slot > 0, let service = services[task.serviceID],
                slots.insert(TaskSlot(of: task)).inserted
            else { continue }
            changes.append(.create(.task(TaskFactory.successor(of: task, service, on: nil, now: now, random: &random))))
        }
        return changes
    }
}

extension LostData {
    /// Whether this is the volume or folder, or a folder above it.
    package func includes(_ other: String) -> Bool { other == name || isFolder && other.hasPrefix(name + "/") }
    /// The name of the service that used it last.
    package var user: String { usedBy.split(separator: ".").dropLast().joined(separator: ".") }
    package var isOfSlot: Bool { !usedBy.isEmpty && !usedBy.hasSuffix(".0") }
}

extension Roster {
    /// After this time, a new node no longer counts as the replacement of a lost one.
    private static let replacementTime = Duration.seconds(30 * 86_400)

    /// The labels of the machine that had this host name before a restore, unless a node has taken its place.
    public func labels(ofLost hostname: String, at now: Timestamp) -> [String: String] {
        var namesakes: [Node] = []
        nodes.forEachUnordered { if $0.hostname == hostname { namesakes.append($0) } }
        if let former = namesakes.first {
            guard namesakes.count == 1, let time = former.description?.restoredAt else { return [:] }
            return now < time + Self.replacementTime ? former.spec.labels : [:]
        }
        guard let recovery = cluster?.recovery, now < recovery.startedAt + Self.replacementTime else { return [:] }
        return recovery.machines.first { $0.hostname == hostname }?.spec.labels ?? [:]
    }
}

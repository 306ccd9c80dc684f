import ClusterModel
import ClusterState
import Deploying
import LoopCore
import Placing
import Primitives

/// The last working version of a service whose update is paused or tests a canary. The new version has failed, or has
/// not proved itself.
struct FormerVersion {
    /// How long before an update a replica must not have crashed, to count as working.
    private static let steadyTime: Duration = .seconds(60)

    private let service: Service
    private let tables: ClusterTables
    /// Tasks of an older version that serve, in no particular order.
    private let serving: [ClusterTask]

    /// - Returns: nil for other services, or if the previous version is the one that failed, as after an automatic
    ///   rollback.
    init?(of service: Service, _ tables: ClusterTables) {
        guard service.isUpdatePaused || service.isTestingCanary, !(service.isRollingBack && service.previousSpec == nil)
        else { return nil }
        if service.update?.state == .paused, tables.keepsUpgradedDatabase(service) { return nil }
        self.service = service
        self.tables = tables
        serving = tables.activeTasks(of: service.id).filter { task in
            task.status.isFullyServing && !task.isCanary
                && service.isOutdated(task, on: task.nodeID.flatMap { tables.nodes[$0] })
        }
    }

    /// Whether the previous spec is a version that has worked, and that still has its volumes.
    var hasPreviousSpecRun: Bool {
        guard let previous = service.previousSpec?.task else { return false }
        let former = tables.tasks(of: service.id).filter { isOutdated($0) && $0.spec.makesSameTask(as: previous) }
        if former.contains(where: { hasLostVolume($0, in: $0.slotKey) }) { return false }
        // A crash loop has a task that runs for a moment, or waits for its start.
        let crashes = former.filter(service.hasCrashedInUpdate)
        let began: Timestamp = service.update?.startedAt ?? .zero
        return former.contains { task in
            // The previous spec may be that of a superseded update, whose tasks were only prepared or never placed.
            let hasStarted: Bool = task.desiredState != .remove && [.running, .shutdown].contains(task.status.state)
            let isPlaceable: Bool = task.nodeID.flatMap { tables.nodes[$0] }?.satisfies(previous.placement) == true
            return hasStarted && isPlaceable && !task.status.lacksPort
                && !crashes.contains { $0.slotKey == task.slotKey && $0.status.timestamp + Self.steadyTime > began }
        }
    }

    /// The task to recreate in an empty slot; nil if the slot should get the new version.
    ///
    /// This is the slot's own last task or, if it has none, a task that serves in another slot.
    func task(forEmptySlot tasks: [ClusterTask]) -> ClusterTask? {
        let last = tasks.filter { $0.desiredState != .remove && $0.status.state != .rejected && !$0.isCanary }.max(
            by: isOlder)
        guard let last else { return serving.max(by: isOlder) }
        return isOutdated(last) && !hasLostVolume(last, in: last.slotKey) ? current(last) : nil
    }

    /// The task to recreate in a slot where the new version failed; nil if none is known to work, or the slot's work is
    /// done.
    func task(replacingFailed slot: SlotKey, _ tasks: [ClusterTask], random: inout SeededRandom) -> ClusterTask? {
        let former = tasks.filter { $0.desiredState != .remove && !$0.isCanary && isOutdated($0) }.sorted(by: isOlder)
        if let last = former.last, last.status.state == .complete, last.spec.restart.condition != .any { return nil }
        // A task that was told to stop was running until then.
        let worked = former.last { [.running, .shutdown].contains($0.status.state) && !$0.status.lacksPort }
        let found = worked.flatMap(current) ?? serving.max(by: isOlder) ?? previousTask(in: slot, &random)
        guard var task = found, !hasLostVolume(task, in: slot) else { return nil }
        var spec = service.spec
        spec.task = task.spec
        guard let usable = try? spec.withReferences(in: tables) else { return nil }
        if usable.task != task.spec { task.spec = usable.task }
        return task
    }

    /// The task itself, or the newest serving one if only other versions serve: a slot that was unused for a while may
    /// have tasks of an even older version.
    private func current(_ task: ClusterTask) -> ClusterTask? {
        if serving.isEmpty || serving.contains(where: { $0.serviceVersion == task.serviceVersion }) { return task }
        return serving.max(by: isOlder)
    }

    /// Builds a task from the previous spec if none is left, since the cluster may keep no task history.
    private func previousTask(in slot: SlotKey, _ random: inout SeededRandom) -> ClusterTask? {
        guard !service.isRollingBack, service.taskVersion > 0, let previous = service.previousSpec,
            ServiceUpdates.taskVersionChanges(previous, service.spec), previous.task.restart.condition == .any,
            let ports = [service.taskPorts, previous.taskPorts].first(where: {
                PortConfig.isChoice($0, for: previous.taskPorts)
            })
        else { return nil }
        var former = service
        (former.spec, former.update) = (previous, nil)
        former.taskVersion -= 1
        var task = TaskFactory.task(of: former, slot: slot, now: .zero, random: &random)
        task.ports = ports
        return task
    }

    /// Whether `volume use` has carried the slot's data to the new version's volume, so that this version would only wait.
    private func hasLostVolume(_ task: ClusterTask, in slot: SlotKey) -> Bool {
        service.volumeBindings.contains { binding in
            guard slot == .number(binding.slot), binding.identity.generation > 0,
                let new = service.spec.mount(of: binding),
                let old = task.spec.container.mounts.first(where: { $0.bindingTarget == binding.target })?.folderName,
                old != new.folderName
            else { return false }
            let node = NodeNames(binding.node, tables.nodes[binding.node]?.description)
            let name = service.standIn(for: binding.slot, at: .zero).expanded(old, on: node)
            return binding.choice?.source == name || tables.holders(ofVolume: name).isEmpty
        }
    }

    private func isOutdated(_ task: ClusterTask) -> Bool {
        service.isOutdated(task, on: task.nodeID.flatMap { tables.nodes[$0] })
    }

    private func isOlder(_ one: ClusterTask, _ other: ClusterTask) -> Bool {
        one.creationOrder < other.creationOrder
    }
}

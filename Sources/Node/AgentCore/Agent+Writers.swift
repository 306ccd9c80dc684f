public import ClusterModel
public import Primitives

/// Keeps a task from starting while a rival writes to one of its volumes. The managers say who is a rival, but only the
/// node knows when a container has really exited.
extension Agent {
    /// The status of a prepared task that has to wait; nil if it may start.
    func statusAwaitingWriter(_ record: TaskRecord) -> TaskStatus? {
        if isMutant("SECOND_WRITER"), record.phase == .prepared { return nil }
        let task = record.task
        if record.sharesSlotVolume, let former = otherTasks(inSlotOf: task).first(where: { !$0.isWantedRunning }) {
            return record.status(awaiting: former.task, at: "its anonymous volume")
        }
        if task.spec.container.mounts.isEmpty, task.volumeBindings.isEmpty { return nil }
        let rivals = records.values.filter { ($0.isRunning || $0.phase == .starting) && $0.isRival(of: task) }
        for other in rivals.sorted(by: { $0.task.id < $1.task.id }) {
            // A mount without a name may be bound to a named volume.
            let bound = task.volumeBindings.map(\.volume).filter { name in
                other.task.volumeBindings.contains { $0.volume == name }
            }
            let shared = task.spec.stores(sharedWith: other.task.spec).map(\.own.source) + bound
            guard let name = shared.first(where: { task.slot == other.task.slot || !$0.contains(".Task.Slot") })
            else { continue }
            var status = record.status(awaiting: other.task, at: name)
            guard other.isWantedRunning else { return status }
            let service = other.task.serviceName
            // A command's job cannot be updated.
            let sharing =
                "allow both with \(Remedy.labelService("\(WrittenStore.sharingLabel)=true", task.serviceName))"
            let choice =
                task.spec.writtenStores.contains { task.spec.container.servesDatabase(in: $0) }
                ? "give each database its own volume" : sharing
            let alternative = task.isOfCommand || other.task.isOfCommand ? "wait for its end" : choice
            status.error =
                "waiting: service \(service) writes to \(name), and two writers can destroy the data. Stop it with "
                + "\(Remedy.removeService(service)), or \(alternative)"
            status.statedCause = Cause(TaskCause.volumeHasWriter, subject: service)
            return status
        }
        return nil
    }

    /// - Parameter server: the name of the ``OutsideServer`` on the task's database; nil if none was found.
    public mutating func onServerSearch(
        _ id: TaskID, server: String?, advice: String = "", now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard var status = records[id]?.status, records[id]?.phase == .prepared else { return [] }
        guard let server else {
            records[id]?.serverSearch = .foundNone
            // A task that has to wait for something else searches again afterwards.
            defer { records[id]?.serverSearch = .due }
            return reconcile(id, now: now, wallClock: wallClock)
        }
        status.error =
            "waiting: \(server) serves the same database files, and two servers destroy them. Stop it first; the task "
            + "then starts by itself\(advice)"
        status.statedCause = Cause(TaskCause.volumeHasWriter)
        return (status == records[id]?.status ? [] : move(id, to: .prepared, status))
            + [.searchServers(id, after: AgentLimits.serverSearchInterval)]
    }

    /// The task as the node prepares it. If all other tasks of its slot are stopping, it is prepared like the successor
    /// in a `stop-first` update, and so inherits their anonymous volumes. The managers do not wait for the tasks of a
    /// node that was down.
    func asPrepared(_ task: ClusterTask) -> ClusterTask {
        guard !isMutant("STOPPING_PREDECESSOR_IGNORED"), task.desiredState == .running, task.handsOnVolumes else {
            return task
        }
        // A task that is only prepared does not start before this one has ended.
        let others = otherTasks(inSlotOf: task).filter { $0.task.desiredState >= .running }
        if others.isEmpty || others.contains(where: \.isWantedRunning) { return task }
        var successor = task
        successor.desiredState = .ready
        return successor
    }

    /// The slot's other tasks that have not ended, sorted by id.
    private func otherTasks(inSlotOf task: ClusterTask) -> [TaskRecord] {
        // Records are large, so only the matches are copied.
        let all = records.values
        return all.indices.filter { all[$0].task.serviceID == task.serviceID && all[$0].task.slot == task.slot }
            .map { all[$0] }.filter { $0.task.id != task.id && $0.phase != .ended && $0.phase != .removing }
            .sorted { $0.task.id < $1.task.id }
    }

    /// Looks again at the tasks that wait for a writer, after another task has changed.
    mutating func reconcileWaitingWriters(now: Instant, wallClock: Timestamp) -> [Directive] {
        exchange(&waitingWriters, with: []).sorted().filter { records[$0]?.phase == .prepared }
            .flatMap { reconcile($0, now: now, wallClock: wallClock) }
    }
}

extension TaskRecord {
    fileprivate func status(awaiting writer: ClusterTask, at volume: String) -> TaskStatus {
        var waiting = status
        (waiting.error, waiting.statedCause) = ("", nil)
        waiting.message = "waiting for task \(writer.name) to stop writing to \(volume)"
        return waiting
    }

    fileprivate func isRival(of new: ClusterTask) -> Bool {
        // The managers cannot name a task that they do not know, as after a restore of the cluster. It is stopping.
        if isForgotten, new.rivals.contains(new.serviceID) { return true }
        guard task.serviceID == new.serviceID else {
            return new.rivals.contains(task.serviceID) || task.rivals.contains(new.serviceID)
        }
        // A predecessor that is still wanted stops only after its successor has started.
        return task.slot == new.slot && !isWantedRunning && new.rivals.contains(new.serviceID)
    }
}

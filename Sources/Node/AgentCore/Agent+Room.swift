public import ClusterModel
public import Primitives

/// Lets an update replace the task that has filled the disk.
///
/// In a `stop-first` update, the managers stop a task once its successor is ready. A successor that finds no room would
/// never be. If the predecessor's end makes that room, the successor is reported as ready without a container, and is
/// prepared after that end.
extension Agent {
    /// Handles a preparation that has failed on a disk without room for a container.
    ///
    /// - Parameters:
    ///   - cause: the failure's cause. With any but ``TaskCause/other``, the image is missing or room would not help.
    ///   - ownFiles: the files outside of volumes and binds of the node's tasks.
    /// - Returns: nil if the preparation is not deferred, so that its failure counts.
    public mutating func onDiskFull(
        _ id: TaskID, cause: TaskCause, missing: DiskAmount, ownFiles: [TaskID: DiskAmount], now: Instant,
        wallClock: Timestamp
    ) -> [Directive]? {
        guard let record = records[id], record.phase == .preparing, record.isWantedRunning, cause == .other,
            !missing.isZero
        else { return nil }
        let makesRoom = yieldingTasks(to: record.task).contains { former in
            ownFiles[former]?.exceeds(missing) == true || isMutant("STOPPED_FOR_TOO_LITTLE_ROOM")
        }
        guard makesRoom else { return nil }
        records[id]?.isDeferred = true
        let message = "waiting for the end of its predecessor, whose files fill the disk"
        return move(id, to: .prepared, TaskStatus(state: .ready, timestamp: wallClock, message: message))
            + reconcile(id, now: now, wallClock: wallClock)
    }

    /// Handles a preparation that was not deferred. The deployment that updates the task may also replace the one that
    /// fills the disk, so the shell waits for room and prepares it once more. The parameters are those of
    /// ``onDiskFull(_:cause:missing:ownFiles:now:wallClock:)``.
    ///
    /// - Returns: nil if the task is part of no update, or no task's end would make room, so that its failure counts.
    public mutating func onAwaitingRoom(
        _ id: TaskID, cause: TaskCause, missing: DiskAmount, ownFiles: [TaskID: DiskAmount]
    ) -> [Directive]? {
        guard let record = records[id], record.phase == .preparing, record.isWantedRunning, cause == .other,
            !missing.isZero
        else { return nil }
        let fillers: Set<TaskID> = Set(ownFiles.filter { $0.value.exceeds(missing) }.keys)
        let predecessors: [TaskID] = runningTasks(inSlotOf: record.task).map(\.task.id)
        guard !fillers.isEmpty, !predecessors.isEmpty else { return nil }
        var status = record.status
        status.message = "waiting for the end of a task whose files fill the disk"
        status.cause = predecessors.contains(where: fillers.contains) ? .predecessorFillsDisk : .otherTaskFillsDisk
        return move(id, to: .preparing, status)
    }

    /// Prepares a deferred task that may start now, once its predecessors have exited.
    mutating func resumePreparation(of task: ClusterTask, now: Instant, wallClock: Timestamp) -> [Directive] {
        guard yieldingTasks(to: task).isEmpty else {
            waitingWriters.insert(task.id)
            return []
        }
        records[task.id]?.isDeferred = false
        records[task.id]?.beginAnew(at: wallClock)
        return reconcile(task.id, now: now, wallClock: wallClock)
    }

    /// The slot's running tasks that end before this one starts. With `start-first` there are none.
    private func yieldingTasks(to task: ClusterTask) -> [TaskID] {
        runningTasks(inSlotOf: task).filter { task.desiredState < .running || !$0.isWantedRunning }.map(\.task.id)
    }

    private func runningTasks(inSlotOf task: ClusterTask) -> [TaskRecord] {
        records.values.filter { $0.isRunning && $0.task.serviceID == task.serviceID && $0.task.slot == task.slot }
    }
}

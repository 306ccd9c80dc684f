public import ClusterModel
public import Primitives

/// The ends of a task that can damage its data: a kill during a migration, and a kill before it has saved.
extension Agent {
    /// Whether a task that fails its first health checks may be migrating its data to a new version. Compose kills no
    /// unhealthy container, so its files seldom state a start period.
    func mayConvertData(_ record: TaskRecord) -> Bool {
        let task = record.task
        guard !isMutant("CONVERSION_KILLED"), record.status.state == .starting, task.hasWritableData, !task.isOfJob,
            task.serviceVersion > 1, task.spec.container.healthcheck?.startPeriod ?? .zero == .zero
        else { return false }
        // A rollback or a forced update gives a new version to a spec that has been up before.
        let earlier = records.values.filter { other in
            guard other.task.serviceID == task.serviceID, other.task.slot == task.slot, other.task.id != task.id,
                let container = other.status.container,
                container.health == .healthy || !container.listeningPorts.isEmpty
            else { return false }
            var spec = other.task.spec
            spec.forceUpdate = task.spec.forceUpdate
            return spec.makesSameTask(as: task.spec)
        }
        // A spec that has come up late may always need that long.
        if !earlier.isEmpty { return earlier.contains { $0.status.findings.contains(.lateStart) } }
        return task.predecessorPorts.map { $0.taskVersion < task.serviceVersion || $0.ports.isEmpty } ?? true
    }

    /// Whether the shell has to scan the task's ports before it reports a failed check, because no monitor does. In the
    /// host's network, a scan would find the ports of all programs.
    public func needsScan(beforeHealthOf id: TaskID) -> Bool {
        guard ports[id] == nil, let record = records[id] else { return false }
        return record.task.spec.predefinedNetwork != .host && mayConvertData(record)
    }
}

extension TaskStatus {
    /// Adds to an ended task's error that it was killed at the end of its grace period. An earlier cause stays.
    mutating func noteKill(afterGraceOf task: ClusterTask) {
        guard task.hasWritableData, state == .shutdown, quotedBytes == 0 else { return }
        if statedCause == nil { cause = .graceExpired }
        let period = task.spec.container.stopGracePeriod.inWords.lowercased()
        error += "\(error.isEmpty ? "" : "; ")killed after stop_grace_period (\(period)), so it may not have saved its "
        error += "data. Raise that period, or set `init: true` if the program ignores its stop signal"
    }
}

extension ClusterTask {
    /// Whether the task can write to files that outlast it. An anonymous volume counts once it is known to have data.
    var hasWritableData: Bool {
        let readOnly = spec.container.mounts.filter(\.readOnly).map(\.target.pathNames)
        return !spec.writtenStores.isEmpty || spec.container.hasUnnamedDatabase
            || volumeBindings.contains { !readOnly.contains($0.target.pathNames) }
    }
}

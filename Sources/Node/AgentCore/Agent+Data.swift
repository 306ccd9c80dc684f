public import ClusterModel
public import Primitives

/// The ends of a task that can damage its data: a kill during an import or a migration, and a kill before it has saved.
extension Agent {
    /// Whether a task may be importing its first data, or migrating it to a new version. Compose kills no unhealthy
    /// container, so its files state no start period, or one that was never put to the test.
    func mayPrepareData(_ record: TaskRecord) -> Bool {
        let task = record.task
        if task.isOfFirstVersion ? isMutant("FIRST_IMPORT_KILLED") : isMutant("CONVERSION_KILLED") { return false }
        guard record.hasYetToComeUp,
            task.hasWritableData, !task.isOfJob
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
        guard ports[id] == nil, health[id]?.hasExcuseLeft == true, let record = records[id] else { return false }
        return record.task.spec.predefinedNetwork != .host && mayPrepareData(record)
    }

    /// A database's entry point has become its server, so the import is over even if that server opens no TCP port.
    public mutating func onServerProcess(_ id: TaskID) { records[id]?.importFolders = [] }

    /// Keeps a database from counting as up during its import, in which `pg_isready` succeeds at the Unix socket.
    func holdDuringImport(_ status: inout TaskStatus, of record: TaskRecord, now: Instant) {
        guard !record.importFolders.isEmpty, let startedAt = ports[record.task.id]?.startedAt,
            now - startedAt < AgentLimits.conversionTimeout
        else { return }
        status.state = .starting
        status.isServing = false
        status.message = "waiting until the new database listens"
    }

    /// Whether the end of a task has cut short the first start of its service. The images of databases import only
    /// into an empty folder, so the next task would serve what this one has left.
    ///
    /// - Parameter exit: nil if the container is lost.
    func killsSetUp(of record: TaskRecord, _ exit: ContainerExit?, wallClock: Timestamp) -> Bool {
        if exit?.leftPartialImport == true { return true }
        guard record.task.isOfFirstVersion, record.isRunning, record.isWantedRunning, mayPrepareData(record) else {
            return false
        }
        if record.status.container?.health == .unhealthy { return true }
        guard let exit else { return record.status.state == .starting }
        let lacksMemory: Bool = exit.wasOutOfMemory && exit.code != 0
        if record.status.state == .starting {
            return lacksMemory || exit.code == ContainerExit.killedCode || exit.wasShutDown || isEnding
        }
        // Only the port monitor tells that a running task has not listened.
        return lacksMemory && ports[record.task.id] != nil
            && wallClock - record.status.timestamp < AgentLimits.conversionTimeout
    }
}

extension TaskRecord {
    /// Whether the program has not listened, and has not shown otherwise that it is up. A passed check does not show
    /// that for a server: a database answers `pg_isready` at its Unix socket while it imports.
    fileprivate var hasYetToComeUp: Bool {
        guard !hasListened, status.container?.listeningPorts.isEmpty != false else { return false }
        let isServer: Bool = task.spec.container.runsDatabaseServer || !imagePorts.isEmpty
        return status.state == .starting || status.state == .running && isServer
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
    var isOfFirstVersion: Bool { serviceVersion <= 1 }

    /// Whether a ``PortMonitor`` tells when the task's own program listens.
    var showsEndOfImport: Bool { !isOfJob && !networks.isEmpty && spec.predefinedNetwork != .host }

    /// Whether the task can write to files that outlast it. An anonymous volume counts once it is known to have data.
    var hasWritableData: Bool {
        let readOnly = spec.container.mounts.filter(\.readOnly).map(\.target.pathNames)
        return !spec.writtenStores.isEmpty || spec.container.hasUnnamedDatabase
            || volumeBindings.contains { !readOnly.contains($0.target.pathNames) }
    }
}

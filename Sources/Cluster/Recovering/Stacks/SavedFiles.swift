public import ClusterModel
public import ClusterState
public import NodeExchange
public import Placing
public import Primitives

/// A state of the recovery kit, as the backup of the single files that containers write.
public struct SavedFiles: Sendable {
    /// The label of a restore's item that comes from a state: the host name under which the state has the file.
    public static let hostLabel = OwnLabel.fileHost.name

    public let id: String
    public let time: Timestamp
    public let lineage: UInt64
    /// Empty until the state is downloaded.
    public var trees: [BoundTree] = []

    public init(id: String, time: Timestamp, lineage: UInt64) {
        (self.id, self.time, self.lineage) = (id, time, lineage)
    }

    /// A recovery gives the files of lost machines to its first one, so theirs count if the node's own is missing.
    func backup(of item: LostData, in tables: ClusterTables) -> StoredBackup? {
        let files = trees.filter { $0.source.name == item.name && $0.file != nil }
        let isInherited = tables.cluster?.recovery.map { time <= $0.startedAt } ?? false
        guard let tree = files.first(where: { $0.hostname == item.hostname }) ?? (isInherited ? files.first : nil)
        else { return nil }
        var backup = StoredBackup(id: id, repository: "", volume: item.name, host: tree.hostname, time: time)
        (backup.bytes, backup.labels) = (UInt64(tree.file?.content.count ?? 0), [Self.hostLabel: tree.hostname])
        return backup
    }
}

extension BoundTree {
    /// Nil unless the tree is one regular file.
    public var file: Entry? {
        entries.count == 1 && entries[0].path.isEmpty && entries[0].mode & 0o170000 == 0o100000 ? entries[0] : nil
    }

    /// Nil unless the tree is an ``SQLiteFile`` in WAL mode.
    public var writeAheadLogFault: String? {
        guard let file, SQLiteFile.usesWriteAheadLog(file.content) else { return nil }
        return "\(source.name) on \(hostname) is saved without its newest commits, which SQLite keeps in a -wal file "
            + "inside the container: bind its folder instead"
    }
}

extension CoveredData {
    /// Whether it is a single file that the state holds, and that a container can write to.
    public var isWrittenFile: Bool {
        let mounts = services.flatMap(\.spec.task.container.mounts)
        return cover == .sealed && source?.kind == .file
            && (mounts.contains { !$0.readOnly && $0.boundPath?.plainPath == name }
                || containers.contains { $0.written.contains(name) })
    }
}

extension ClusterTables {
    /// A task's error. The wait for a missing folder first names the restore, if the service's folders have a backup.
    public func advisedError(of task: ClusterTask) -> String {
        guard task.status.state == .pending, task.status.statedCause?.kind(TaskCause.self) == .bindMissing,
            cluster?.kit != nil, let stack = services[task.serviceID]?.spec.stack
        else { return task.status.error }
        let isSaved = storedVolumes { $0.service == task.serviceName && $0.folder?.use == .started }.contains {
            record in
            let backups = nodes[record.binding.node]?.description?.backups?.kit ?? []
            return backups.contains { $0.status.savedAt != nil && (record.name + "/").hasPrefix($0.name + "/") }
        }
        let advice = "if its data is lost, \(Remedy.restoreStack(stack)) takes the stack back to its backups; "
        return (isSaved ? advice : "") + task.status.error
    }
}

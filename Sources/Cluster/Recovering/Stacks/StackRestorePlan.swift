public import ClusterModel
public import ClusterState
import NodeExchange
import Orchestration
import Placing
public import Primitives

/// Chooses the data of a ``StackRestore``.
public struct StackRestorePlan: Sendable {
    public enum Moment: Sendable {
        /// The last backups up to this time; nil for the newest.
        case until(Timestamp?)
        /// The backup whose id begins like this, and those that are nearest to it in time.
        case around(String)
    }

    /// The room for the suffix in a volume's name.
    private static let suffixBytes = 40

    public private(set) var restore = StackRestore()
    public private(set) var warnings: [String] = []
    private let tables: ClusterTables
    private let omitted: [String]

    /// - Parameter omitted: names or titles of the data that stays as it is.
    public init(of stack: String, without omitted: [String], in tables: ClusterTables, now: Timestamp) throws {
        (self.tables, self.omitted) = (tables, omitted)
        guard let cluster = tables.cluster, !tables.services(ofStack: stack).isEmpty else {
            throw Failure(.notFound, "stack \(stack) not found: deploy it first, or see \(Remedy.listStacks)")
        }
        if let open = cluster.openRestore {
            throw Failure(
                .conflict, "a restore of \(open.stack) is under way: \(Remedy.restoreStack(open.stack)) follows it")
        }
        if let obstacle = tables.obstacle(toStopping: stack) { throw Failure(.conflict, obstacle) }
        (restore.stack, restore.lineage, restore.since) = (stack, cluster.lineage, now)
        restore.number = (cluster.stackRestores.last?.number ?? 0) + 1
    }

    /// The paths of the single files to restore, which only the kit's states have.
    public var writtenFiles: [String] { places().filter { $0.data.isWrittenFile && !omits($0.item) }.map(\.item.name) }

    /// The state that provides ``writtenFiles``.
    ///
    /// - Parameter states: oldest first.
    public func state(at moment: Moment, among states: [SavedFiles], _ backups: [StoredBackup]) -> SavedFiles? {
        // A cluster that this one was restored from is its past only until then.
        let start = tables.cluster?.recovery?.startedAt ?? states.first { $0.lineage == restore.lineage }?.time
        let own = states.filter { $0.lineage == restore.lineage || $0.time <= start ?? $0.time }
        switch moment {
        case .until(let time): return own.last { $0.time <= time ?? $0.time }
        case .around(let id):
            guard let time = backups.last(where: { $0.id.hasPrefix(id) })?.time else {
                return own.last { $0.id.hasPrefix(id) }
            }
            // Each deployment causes a state, whose files may be migrated already.
            let end = tables.deployments(ofStack: restore.stack).map(\.meta.createdAt).filter { $0 > time }.min()
            func distance(_ state: SavedFiles) -> Duration { max(state.time - time, time - state.time) }
            return own.filter { $0.time <= end ?? $0.time }.min { distance($0) < distance($1) }
        }
    }

    /// - Parameter all: oldest first.
    public mutating func choose(_ moment: Moment, among all: [StoredBackup], _ files: SavedFiles?) throws {
        let places = places()
        try checkOmitted(among: places.map(\.item))
        var named: [String] = []
        if case .around(let id) = moment { named = [id] }
        let candidates = places.map { place -> [StoredBackup] in
            if place.data.isWrittenFile { return files?.backup(of: place.item, in: tables).map { [$0] } ?? [] }
            let isAlone = places.count { $0.item.name == place.item.name } == 1
            return tables.backups(own(all, of: place.item, isAlone: isAlone), ofUsedCopiesOr: named)
        }
        for ((item, data), own) in zip(places, candidates) where !omits(item) {
            if restore.items.contains(where: { $0.data.node == item.node && $0.data.includes(item.name) }) { continue }
            switch data.cover {
            case .inside(let outer): warnings.append("\(item.title) stays as it is: it is backed up with \(outer)")
            case .skipped(let reason): warnings.append("\(item.title) stays as it is: \(reason.rawValue)")
            case .sealed where !data.isWrittenFile:
                warnings.append("\(item.title) stays as it is: the stack only reads it")
            case .open: warnings.append("\(item.title) stays as it is: it has no backup")
            case .kit, .own, .sealed:
                if let backup = try backup(of: item, at: moment, among: own, all: Array(candidates.joined())) {
                    try add(item, from: backup)
                    let tree = files?.trees.first { $0.title == backup.host + item.name }
                    warnings += [tree?.writeAheadLogFault].compactMap { $0 }
                    warnings += tables.warnings(ofBackupOf: item)
                } else {
                    let none = data.isWrittenFile ? "no state of the kit from that time has it" : "it has no backup"
                    let reason = own.first.map { "its first backup is of \($0.time.rfc3339)" } ?? none
                    warnings.append("\(item.title) stays as it is: \(reason)")
                }
            }
        }
        let mounted = tables.services(ofStack: restore.stack).flatMap(\.spec.task.container.mounts)
        for name in Set(mounted.compactMap(\.folderName)).intersection(all.map(\.volume)).sorted()
        where tables.holders(ofVolume: name).isEmpty {
            warnings.append("no node has \(name): \(Remedy.restoreVolume(name)) brings it back")
        }
    }

    /// Plans the return to the data that a restore has replaced.
    ///
    /// - Parameter number: nil for the stack's last one.
    public mutating func undo(_ number: UInt64?) throws {
        let done = (tables.cluster?.stackRestores ?? []).filter { $0.stack == restore.stack && $0.phase == .done }
        guard let former = done.last(where: { $0.number == number ?? $0.number }) else {
            let known = done.map { "\($0.number)" }.joined(separator: ", ")
            throw Failure(
                .notFound,
                "stack \(restore.stack) has no such restore to undo" + (done.isEmpty ? "" : ": it has \(known)"))
        }
        try checkOmitted(among: former.items.map(\.data))
        for var item in former.items where !omits(item.data) {
            (item.data.snapshot, item.data.savedAt, item.data.bytes) = ("", former.since, 0)
            try add(item.data, source: item.aside)
        }
    }

    /// The changes that begin the restore.
    public func changes() throws -> [Change] {
        guard var cluster = tables.cluster, !restore.items.isEmpty else {
            let lines = ["stack \(restore.stack) has no backup to restore: see \(Remedy.listBackups)"]
            throw Failure(.notFound, (lines + warnings).joined(separator: "\n"))
        }
        guard restore.items.count <= StackRestoreLimits.items else {
            throw Failure(
                .resourceExhausted,
                "a restore takes at most \(StackRestoreLimits.items) volumes and folders: leave some out with --without"
            )
        }
        var kept = (cluster.stackRestores + [restore]).suffix(StackRestoreLimits.remembered)
        while kept.reduce(0, { $0 + $1.items.count }) > StackRestoreLimits.items { kept.removeFirst() }
        cluster.stackRestores = Array(kept)
        return [.update(.cluster(cluster), bySpec: false)]
    }

    private func omits(_ item: LostData) -> Bool { omitted.contains(item.name) || omitted.contains(item.title) }

    private func checkOmitted(among items: [LostData]) throws {
        guard let name = omitted.first(where: { !items.flatMap { [$0.name, $0.title] }.contains($0) }) else { return }
        throw Failure(
            .invalidArgument, "--without \(name): the plan has no such volume or folder; --dry-run lists them")
    }

    /// The stack's data on all nodes. A folder comes before those inside it.
    private func places() -> [(item: LostData, data: CoveredData)] {
        var found: [(item: LostData, data: CoveredData)] = []
        for var node in tables.nodes.sorted.sorted(by: { $0.hostname < $1.hostname }) {
            // The coverage omits empty volumes, and one that was created anew needs its backup most.
            for index in node.description?.volumes?.indices ?? 0..<0 {
                node.description?.volumes?[index].data?.isWritten = true
            }
            for data in tables.coverage(on: node) where data.cover != .skipped(.leftBehind) {
                let users = data.services.map(\.spec).filter { $0.stack == restore.stack }
                if users.isEmpty { continue }
                var item = LostData()
                (item.name, item.node, item.hostname) = (data.name, node.id, node.hostname)
                item.services = users.map(\.name)
                item.usedBy = node.description?.volumes?.named(data.name)?.usedBy ?? ""
                found.append((item, data))
            }
        }
        return found
    }

    private func identity(of item: LostData) -> VolumeIdentity? {
        tables.nodes[item.node]?.description?.volumes?.named(item.name)?.data?.identity
    }

    /// Leaves out the backups of namesakes on other nodes, and those of other clusters in the same repository.
    private func own(_ all: [StoredBackup], of item: LostData, isAlone: Bool) -> [StoredBackup] {
        guard let cluster = tables.cluster else { return [] }
        let lineage = identity(of: item)?.lineage
        // A cluster that this one was restored from is its past only until then.
        let start = cluster.recovery?.startedAt ?? all.first { $0.incarnation == cluster.incarnation }?.time
        return all.filter { backup in
            let isRelated = lineage != nil && backup.identity?.lineage == lineage
            guard backup.volume == item.name, isAlone || isRelated || backup.host == item.hostname else { return false }
            guard let maker = backup.incarnation, maker != cluster.incarnation, tables.maker(of: backup) == nil else {
                return true
            }
            return (isRelated || maker.hasPrefix("\(cluster.id).")) && backup.time <= start ?? backup.time
        }
    }

    private mutating func backup(of item: LostData, at moment: Moment, among own: [StoredBackup], all: [StoredBackup])
        throws -> StoredBackup?
    {
        switch moment {
        case .around(let id):
            guard let named = all.last(where: { $0.id.hasPrefix(id) }) else {
                throw Failure(
                    .notFound, "stack \(restore.stack) has no backup \(id): see \(Remedy.listBackups)")
            }
            func distance(_ other: StoredBackup) -> Duration { max(other.time - named.time, named.time - other.time) }
            return own.first { $0.id == named.id } ?? own.last { $0.moment != nil && $0.moment == named.moment }
                ?? own.min { distance($0) < distance($1) }
        case .until(let time):
            let earlier = own.filter { $0.time <= time ?? $0.time }
            guard let found = try BackupChoice(among: earlier, replacing: identity(of: item)) else { return nil }
            let choice = found.passingOverEmptyVolume(among: earlier) ?? found
            warnings += choice.warnings.map { "\(item.title): \($0)" }
            return choice.backup
        }
    }

    private mutating func add(_ item: LostData, from backup: StoredBackup) throws {
        var data = item
        (data.repository, data.snapshot, data.savedAt) = (backup.repository, backup.id, backup.time)
        (data.bytes, data.labels) = (backup.bytes ?? 0, backup.labels)
        warnings += tables.notes(onStandbyCopyOf: item.name, on: item.node)
        if backup.isLive { warnings.append("\(data.title): its files may have changed while they were backed up") }
        try add(data, source: name(of: data, folder: "restored", volume: "restored"))
    }

    private mutating func add(_ data: LostData, source: String) throws {
        let wayOut = "or leave it as it is with --without \(data.title)"
        guard let node = tables.nodes[data.node], node.status.state == .ready else {
            throw Failure(
                .failedPrecondition,
                "the node of \(data.title) is not ready: wait for it, bring the data to another node with "
                    + "\(Remedy.restoreVolume(data.name)), \(wayOut)")
        }
        let users = tables.coverage(on: node).filter { data.includes($0.name) }.flatMap(\.services)
        let running = Set(tables.tasks(on: node.id).filter { !$0.status.state.isTerminal }.map(\.serviceID))
        if let other = users.first(where: { $0.spec.stack != restore.stack && running.contains($0.id) }) {
            throw Failure(.conflict, "\(other.spec.name) uses \(data.title) too: stop that service, \(wayOut)")
        }
        var item = StackRestore.Item()
        (item.data, item.source, item.aside) = (data, source, name(of: data, folder: "before", volume: "aside"))
        restore.items.append(item)
    }

    /// Nodes recognize a repeated request by these names, so no two restores share one.
    private func name(of data: LostData, folder: String, volume: String) -> String {
        let stamp = restore.since.rfc3339.prefix(19).filter { $0.isNumber || $0 == "T" } + "-r\(restore.number)"
        if data.isFolder { return "\(data.name).\(folder)-\(stamp)" }
        let base = data.name.prefix(ModelLimits.volumeNameBytes - Self.suffixBytes)
        return "\(base)-\(volume)-\(stamp)" + (base == data.name ? "" : "-\(restore.items.count)")
    }
}

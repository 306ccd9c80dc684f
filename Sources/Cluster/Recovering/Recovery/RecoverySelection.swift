public import ClusterModel
public import ClusterState
import LoopCore
import Placing
import Primitives

/// Chooses a backup for each volume and folder of a saved state.
public struct RecoverySelection: Sendable {
    public private(set) var data: [LostData] = []
    public private(set) var warnings: [String] = []
    private let tables: ClusterTables
    private let coverage: [NodeID: [CoveredData]]

    /// Data that a node had according to the state, or got after the state was saved.
    private struct Source {
        var data = LostData()
        var identity: VolumeIdentity?
        var isWritten = true
    }

    /// - Parameters:
    ///   - backups: oldest first.
    ///   - chosen: the beginnings of the ids of backups that the user wants.
    ///   - unreadable: the names of the repositories that `backups` lacks.
    public init(_ tables: ClusterTables, backups: [StoredBackup], chosen: [String], unreadable: Set<String>) throws {
        self.tables = tables
        coverage = Dictionary(uniqueKeysWithValues: tables.nodes.sorted.map { ($0.id, tables.coverage(on: $0)) })
        // The data of one task should show the same moment.
        let moments = backups.filter { backup in chosen.contains { backup.id.hasPrefix($0) } }.compactMap(\.moment)
        let wanted = chosen + backups.filter { moments.contains($0.moment ?? "") }.map(\.id)
        let byName = Dictionary(grouping: backups, by: \.volume)
        let known = tables.nodes.sorted.flatMap(tables.ownVolumes).map(\.name) + tables.volumes.sorted.map(\.name)
        let covered = coverage.values.joined().filter { $0.source != nil }.map(\.name)
        // A folder is sorted before those inside it, which its backup includes.
        for name in Set(known + covered + byName.keys).sorted() {
            let all = tables.backups(byName[name] ?? [], ofUsedCopiesOr: wanted)
            let sources = sources(of: name, all)
            if sources.isEmpty, let last = all.last, !data.contains(where: { $0.includes(name) }) {
                warnings.append(Self.warning(aboutUnused: name, last))
            }
            for source in sources where !data.contains(where: { $0.node == source.data.node && $0.includes(name) }) {
                let cover = self.covered(source.data)?.cover
                if cover == .sealed { continue }
                if cover == .kit, !isRestorable(source.data), self.covered(source.data)?.isVouched == false,
                    self.covered(source.data)?.isCreated == false, !all.isEmpty
                {
                    warnings.append(
                        "\(source.data.title) is not restored, as only that worker has named the path: check it, and run "
                            + "\(Remedy.restoreVolume("NODE//PATH"))")
                    continue
                }
                if !isRestorable(source.data), let last = all.last {
                    warnings.append(warning(aboutUnrestorable: source.data, last))
                    continue
                }
                let policy = tables.nodes[source.data.node].flatMap { tables.backupPolicy(of: name, on: $0) }
                let location = policy?.labels[BackupPolicy.Label.repository.rawValue] ?? ""
                // Backups in other repositories are then outdated.
                let readable =
                    unreadable.contains(BackupRepository.name(of: location)) || !isRestorable(source.data) ? [] : all
                try choose(for: source, among: sources.count == 1 ? readable : own(readable, of: source), wanted)
            }
        }
        warnings += tables.lostContainers
        if let id = chosen.first(where: { id in !data.contains { $0.snapshot.hasPrefix(id) } }) {
            throw Failure(.notFound, "no volume or folder of this state has a backup \(id): check --backup and --at")
        }
    }

    private static func warning(aboutUnused name: String, _ last: StoredBackup) -> String {
        "\(name) is not restored, as this state does not use it; its last backup is \(last.summary)"
    }

    private func warning(aboutUnrestorable item: LostData, _ last: StoredBackup) -> String {
        let isBound: Bool = tables.specs(using: item).contains { spec in
            spec.task.container.mounts.contains { $0.boundPath?.plainPath == item.name }
        }
        guard isBound else { return Self.warning(aboutUnused: item.title, last) }
        return "\(item.title) is not restored, as the kit of this state does not cover it; its last backup is "
            + last.summary + tables.outlook(without: item)
    }

    private func covered(_ item: LostData) -> CoveredData? { coverage[item.node]?.first { $0.name == item.name } }

    /// Workers can write to the repository, so only the state says which folders a backup may replace.
    private func isRestorable(_ item: LostData) -> Bool {
        guard item.isFolder else { return true }
        let records = tables.storedVolumes {
            $0.folder != nil && $0.binding.node == item.node && item.includes($0.name)
        }
        let isMounted = tables.specs(using: item).contains { spec in
            spec.task.container.mounts.contains {
                $0.boundPath?.plainPath == item.name && spec.createdBindTargets.contains($0.target.plainPath)
            }
        }
        let isCovered =
            switch covered(item)?.cover {
            case .kit, .inside: covered(item)?.isVouched == true
            default: false
            }
        if records.isEmpty, !isCovered { return isMounted }
        // A folder that is no longer in use gives way to the newer backups of those inside it.
        return (isCovered || records.contains { $0.name == item.name && $0.folder?.isCreated == true })
            && (coverage[item.node] ?? []).allSatisfy {
                $0.name == item.name || !item.includes($0.name) || $0.cover != .kit
            }
    }

    private func own(_ backups: [StoredBackup], of source: Source) -> [StoredBackup] {
        let related = backups.filter { source.identity != nil && $0.identity?.lineage == source.identity?.lineage }
        let local = (related.isEmpty ? backups : related).filter { $0.host == source.data.hostname }
        return local.isEmpty ? related : local
    }

    private mutating func choose(for source: Source, among backups: [StoredBackup], _ ids: [String]) throws {
        var item = source.data
        let named = backups.filter { backup in ids.contains { backup.id.hasPrefix($0) } }
        let choice: BackupChoice?
        do {
            choice = try BackupChoice(
                among: named.isEmpty ? backups : named, replacing: source.identity,
                own: tables.cluster?.incarnation)
        } catch { throw Failure(error.code, Self.withOwnOption(error.message)) }
        guard let choice else {
            if source.isWritten { warnings.append("\(item.title) has no backup\(tables.outlook(without: item))") }
            return
        }
        let backup = choice.backup
        (item.repository, item.snapshot, item.savedAt) = (backup.repository, backup.id, backup.time)
        (item.bytes, item.labels) = (backup.bytes ?? 0, backup.labels)
        data.append(item)
        warnings += choice.warnings.map { "\(item.title): \(Self.withOwnOption($0))" }
        warnings += tables.warnings(ofBackupOf: item)
        if backup.isLive { warnings.append("\(item.title): its files may have changed while they were backed up") }
    }

    /// `volume restore` names a backup with `--at`.
    private static func withOwnOption(_ text: String) -> String {
        text.split(separator: " ").map { $0 == "--at" ? "--backup" : $0 }.joined(separator: " ")
    }

    private func sources(of name: String, _ backups: [StoredBackup]) -> [Source] {
        let records = tables.storedVolumes { $0.name == name && $0.folder?.use != .refused }
        let outdated = Set(tables.outdatedCopies(of: name).map(\.binding.node)).filter { node in
            coverage[node]?.first { $0.name == name }?.containers.isEmpty != false
        }
        var found: [Source] = []
        func add(
            _ node: NodeID, _ hostname: String, usedBy: String, _ identity: VolumeIdentity?, isWritten: Bool = true
        ) {
            // A slot that has changed nodes has left older data behind.
            let isOfSlot = !usedBy.isEmpty && !usedBy.hasSuffix(".0")
            if found.contains(where: { $0.data.node == node || isOfSlot && $0.data.usedBy == usedBy }) { return }
            if outdated.contains(node) { return }
            var source = Source(identity: identity, isWritten: isWritten)
            (source.data.name, source.data.node, source.data.hostname, source.data.usedBy) = (
                name, node, hostname, usedBy
            )
            source.data.services = users(of: source.data).map(\.spec.name)
            found.append(source)
        }
        for item in tables.cluster?.recovery?.data ?? [] where item.name == name {
            add(item.node, item.hostname, usedBy: item.usedBy, backups.first { $0.id == item.snapshot }?.identity)
        }
        for record in records.sorted(by: { $0.meta.version > $1.meta.version }) {
            let isLive = record.folder == nil || tables.service(named: record.service) != nil
            add(
                record.binding.node, record.hostname, usedBy: "\(record.service).\(record.binding.slot)",
                record.folder == nil ? record.binding.identity : nil,
                isWritten: isLive && tables.mayBeWritten(record.binding))
        }
        let held = tables.holders(ofVolume: name).compactMap { node in node.volumes.named(name).map { (node, $0) } }
        for (node, volume) in held.sorted(by: { $0.1.usedAt > $1.1.usedAt })
        where !volume.isMounted && coverage[node.id]?.first(where: { $0.name == name })?.cover != .skipped(.leftBehind)
        {
            add(
                node.id, node.hostname, usedBy: volume.usedBy, volume.data?.identity,
                isWritten: volume.data?.isWritten ?? true)
        }
        // Plain containers and read-only binds have no records.
        for node in tables.nodes.sorted {
            guard let data = coverage[node.id]?.first(where: { $0.name == name }), data.source != nil else { continue }
            if case .skipped = data.cover { continue }
            add(node.id, node.hostname, usedBy: "", nil)
        }
        // A copy that only readers or removed services have used gives way to one that is written.
        let writers = Set(found.flatMap { self.writers(of: $0.data) })
        for (index, source) in found.enumerated() where covered(source.data) != nil {
            let isRival = source.data.services.contains(where: writers.contains)
            if isRival, self.writers(of: source.data).isEmpty { found[index].data.services = [] }
        }
        guard found.isEmpty else { return found }
        for backup in backups.reversed() where backup.incarnation == tables.cluster?.incarnation {
            let slot = [backup.labels["com.docker.swarm.service.name"], backup.labels[OwnLabel.slot.name]].compactMap {
                $0
            }
            let usedBy = slot.count == 2 ? slot.joined(separator: ".") : ""
            // A slot's anonymous volume that the state knows outranks its earlier ones.
            if !usedBy.isEmpty, hasOther(than: backup, usedBy: usedBy) { break }
            add(backup.node ?? NodeID(value: 0), backup.host, usedBy: usedBy, backup.identity)
            if found.allSatisfy({ users(of: $0.data).allSatisfy { $0.spec.mode == .replicated(1) } }) { break }
        }
        return found.filter { !$0.data.services.isEmpty }
    }

    /// The services that have written to this copy of a folder, and still bind its path.
    private func writers(of item: LostData) -> [String] {
        let specs = (covered(item)?.services ?? []).map(\.spec)
        return specs.filter { spec in
            spec.task.container.mounts.contains { !$0.readOnly && $0.boundPath?.plainPath == item.name }
        }.map(\.name)
    }

    private func hasOther(than backup: StoredBackup, usedBy: String) -> Bool {
        let owner = backup.labels["com.docker.swarm.service.id"].flatMap(ServiceID.init).flatMap { tables.services[$0] }
        let target = backup.labels[OwnLabel.target.name]
        guard let owner,
            !owner.spec.task.container.mounts.contains(where: { $0.bindingTarget == target && !$0.isAnonymous })
        else { return true }
        return tables.nodes.sorted.flatMap(\.volumes).contains { $0.usedBy == usedBy && $0.data?.target == target }
    }

    /// The services that mount the data, without those that could never run on its node.
    private func users(of item: LostData) -> [Service] {
        let node = tables.nodes[item.node]
        return tables.services.sorted.filter { service in
            let spec = service.spec
            guard node?.satisfies(spec.task.placement) != false || item.user == spec.name else { return false }
            let isAnonymous = node?.volumes.named(item.name)?.data?.target.isEmpty != true && !item.isFolder
            if item.user == spec.name, isAnonymous || service.volumeBindings.contains(where: { $0.volume == item.name })
            {
                return true
            }
            return spec.task.container.mounts.compactMap { $0.folderName ?? $0.boundPath?.plainPath }.contains { name in
                guard let start = name.firstIndex(of: "{"), let end = name.lastIndex(of: "}") else {
                    return item.includes(name)
                }
                return (item.usedBy.isEmpty || item.user == spec.name) && item.name.hasPrefix(name[..<start])
                    && item.name.hasSuffix(name[end...].dropFirst())
            }
        }
    }
}

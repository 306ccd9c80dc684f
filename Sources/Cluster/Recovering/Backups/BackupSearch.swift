public import ClusterModel
public import ClusterState
import Placing
public import Primitives

/// Finds the data that a service is about to create although a backup has it, so that its tasks wait instead.
public struct BackupSearch: Sendable {
    public private(set) var bindings: [VolumeBinding] = []
    public private(set) var awaited: [AwaitedData.Volume] = []
    public private(set) var warnings: [String] = []
    private let spec: ServiceSpec
    private let tables: ClusterTables
    private let hasHook: Bool
    private let wanted: [MountedData]

    /// - Parameter hasHook: a hook mounts the volumes first, and waits in the service's stead.
    public init(for spec: ServiceSpec, replacing current: ServiceSpec?, hasHook: Bool, in tables: ClusterTables) {
        (self.spec, self.tables, self.hasHook) = (spec, tables, hasHook)
        guard !spec.backupLabels.isEmpty || tables.cluster?.awaited ?? .blank != AwaitedData.blank else {
            wanted = []
            return
        }
        let nodes = tables.nodes.sorted.filter { $0.description?.restoredAt == nil }
        let known = Set((current.map { MountedData.all(of: $0, on: nodes) } ?? []).map { [$0.name, $0.repository] })
        wanted = MountedData.all(of: spec, on: nodes).filter {
            !known.contains([$0.name, $0.repository]) && tables.holders(ofVolume: $0.name).isEmpty
        }
    }

    /// The sorted names to look for in the repository. Without any, it need not be read.
    public func names(in repository: String) -> [String] {
        Set(wanted.filter { isSearched($0, in: repository) }.map(\.name)).sorted()
    }

    public func isOfUnreadKit(_ repository: String) -> Bool {
        tables.cluster?.awaited.isKitUnread == true && tables.cluster?.kit?.repository == repository
    }

    /// - Parameter all: the repository's backups, oldest first.
    public mutating func take(_ all: [StoredBackup], of repository: String, freshLineage: () -> LineageID) {
        if isOfUnreadKit(repository) { awaited += tables.missingKitData(among: all) }
        let isFirm = spec.localVolumeTie == .firm && !spec.mode.isJob && spec.waitsForBackups
        for mount in wanted where isSearched(mount, in: repository) {
            let own = all.filter { $0.volume == mount.name }
            guard mount.repository == repository, !own.isEmpty else {
                warnOfUnawaited(mount, among: all, of: repository)
                continue
            }
            guard let last = BackupChoice.latest(of: own), tables.hasLostMaker(of: last) else { continue }
            let restore = "\(Remedy.restoreVolume(mount.name))"
            var advice = "it starts empty; " + mount.remedy(from: mount.name, at: String(last.shortID))
            if spec.waitsForBackups,
                isFirm && mount.slot > 0 || isAwaitedByAll(last) || tables.awaitsBackup(of: mount.name)
            {
                var entry = AwaitedData.Volume(name: mount.name, nodes: isFirm ? 1 : own.hostCount)
                entry.needsLabels = true
                awaited.append(entry)
                // The client prints a service's warnings only after its hook has run.
                if hasHook { continue }
                advice = "its tasks wait for \(restore), or for \(Remedy.createVolume(mount.name)) to start empty"
            }
            if isFirm, !hasHook, mount.slot > 0 {
                advice = "its task waits for \(restore), or for \(Remedy.startEmpty(spec.name))"
                bindings.append(
                    VolumeBinding(
                        slot: mount.slot, target: mount.target, volume: mount.name,
                        identity: last.identity ?? VolumeIdentity(lineage: freshLineage()), node: NodeID(value: 0)))
            }
            warn(of: mount, last, in: repository, advice)
        }
    }

    /// Warns of a backup that no task waits for: it has a lost node's id or host name in its name, or only a kit has it.
    private mutating func warnOfUnawaited(_ mount: MountedData, among all: [StoredBackup], of repository: String) {
        let own = all.filter { backup in
            var maker = mount.place
            (maker.id, maker.hostname) = (backup.node ?? maker.id, backup.host)
            return backup.volume == mount.name(on: maker) && tables.hasLostMaker(of: backup)
        }
        guard let last = own.last(where: { $0.host == mount.place.hostname }) ?? own.last,
            last.volume != mount.name || !spec.waitsForBackups, tables.heardHolders(of: last.volume).isEmpty
        else { return }
        let remedy = mount.remedy(from: last.volume, at: String(last.shortID))
        warn(of: mount, last, in: repository, "it starts empty; " + remedy)
    }

    private mutating func warn(of mount: MountedData, _ backup: StoredBackup, in repository: String, _ advice: String) {
        let text = "no node has the volume \(mount.name), but \(repository) has its backup \(backup.summary): \(advice)"
        if !warnings.contains(text) { warnings.append(text) }
    }

    /// Whether tasks that are not tied to their volumes wait for the backup. They do after a restore of this cluster.
    /// Another cluster's data is awaited only on request, since staging may use production's file and start empty.
    private func isAwaitedByAll(_ backup: StoredBackup) -> Bool {
        guard let cluster = tables.cluster, backup.incarnation != cluster.incarnation else { return false }
        return spec.labels[AwaitedData.label] == "true" || backup.incarnation?.hasPrefix("\(cluster.id).") == true
            || tables.maker(of: backup) != nil
    }

    private func isSearched(_ mount: MountedData, in repository: String) -> Bool {
        if mount.repository == repository || isOfUnreadKit(repository) { return true }
        guard mount.repository == nil, mount.slot == 0 || !spec.waitsForBackups,
            tables.cluster?.kit?.repository ?? repository == repository
        else { return false }
        return (tables.cluster?.awaited.volumes ?? []).contains {
            $0.nodes > 0 && ($0.name == mount.name || NodeVolume(name: $0.name, usedAt: .zero).fits(mount.pattern))
        }
    }
}

extension ClusterTables {
    /// The node of this cluster that made the backup. One that has joined since shares only the host name with it.
    public func maker(of backup: StoredBackup) -> NodeID? {
        if let id = backup.node { return nodes[id]?.id }
        return nodes.sorted.first { $0.hostname == backup.host && $0.meta.createdAt <= backup.time }?.id
    }

    /// False if the node that made the backup has reported since. A volume that it lacks was removed by a user.
    fileprivate func hasLostMaker(of backup: StoredBackup) -> Bool {
        maker(of: backup).map { nodes[$0]?.description?.restoredAt != nil } ?? true
    }

    /// The named volumes and folders that a kit has backed up for another incarnation, and that no node has.
    public func missingKitData(among all: [StoredBackup]) -> [AwaitedData.Volume] {
        Dictionary(grouping: all, by: \.volume).sorted { $0.key < $1.key }.compactMap { name, own in
            guard own.contains(where: \.isOfKit), let last = BackupChoice.latest(of: own), hasLostMaker(of: last),
                last.labels[VolumeName.anonymousLabel] == nil, heardHolders(of: name).isEmpty,
                !own.contains(where: { $0.incarnation == cluster?.incarnation })
            else { return nil }
            return AwaitedData.Volume(name: name, nodes: own.hostCount)
        }
    }
}

extension [StoredBackup] {
    /// The number of the last incarnation's hosts with data of their own. A volume that has moved counts once.
    fileprivate var hostCount: Int {
        let recent = filter { $0.incarnation == last?.incarnation }
        return Set(
            Dictionary(grouping: recent) { $0.identity?.lineage.description ?? $0.host }.values.map(\.last?.host)
        ).count
    }
}

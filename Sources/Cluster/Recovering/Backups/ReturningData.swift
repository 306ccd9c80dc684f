public import ClusterModel
public import ClusterState
import Placing
import Primitives

/// The backups of a cluster that is restored without its nodes.
extension ClusterTables {
    private static let namedEmptyStarts = 50

    /// The backups of one former node, among those of a name that several have had. Data that is back is passed over.
    public func backups(among all: [StoredBackup], toReturnTo node: Node) -> [StoredBackup] {
        guard let name = all.first?.volume else { return [] }
        let back = heardHolders(of: name).compactMap { $0.volumes.named(name)?.data?.identity.lineage }
        let open = all.filter { $0.identity.map { back.contains($0.lineage) } != true }
        guard let last = open.last(where: { $0.host == node.hostname }) ?? open.last else { return all }
        return open.filter {
            $0.host == last.host || $0.identity != nil && $0.identity?.lineage == last.identity?.lineage
        }
    }

    /// Leaves out the backups that nodes have made of a folder since its service began to use another copy, once that
    /// copy has a backup.
    ///
    /// - Parameters:
    ///   - all: the backups of one name.
    ///   - chosen: the beginnings of the ids that a user has named.
    func backups(_ all: [StoredBackup], ofUsedCopiesOr chosen: [String]) -> [StoredBackup] {
        guard let path = all.first?.volume, path.hasPrefix("/") else { return all }
        let outdated = Set(outdatedCopies(of: path).map(\.binding.node))
        let records = storedVolumes { $0.name == path && $0.folder?.use == .started }
        let used = records.filter { !outdated.contains($0.binding.node) }
        guard let start = used.compactMap(\.folder?.since).min() else { return all }
        let hosts = Set(records.map(\.hostname)).subtracting(used.map(\.hostname))
        guard all.contains(where: { !hosts.contains($0.host) && $0.time >= start }) else { return all }
        return all.filter { backup in
            !hosts.contains(backup.host) || backup.time < start || chosen.contains { backup.id.hasPrefix($0) }
        }
    }

    /// Warnings about the backed-up data of this state that its tasks do not wait for once `heir` has restored it.
    public func unawaitedBackups(in restored: ClusterTables, heir: Node) -> [String] {
        var warnings: [String] = []
        for node in nodes.sorted {
            let (saved, former) = (backedUpNames(on: node), NodeNames(node.id, node.description))
            for data in coverage(on: node) where saved.contains(data.name) && data.cover != .skipped(.leftBehind) {
                for service in data.services where !service.spec.isHook {
                    let mount = MountedData.all(of: service.spec, on: [heir]).first { $0.name(on: former) == data.name }
                    let isAwaited = mount != nil && service.spec.waitsForBackups && restored.awaitsBackup(of: data.name)
                    let isBound = service.volumeBindings.contains { $0.volume == data.name }
                    let isSafe = isAwaited || isBound || heir.volumes.named(data.name) != nil
                    if isSafe, mount?.name ?? data.name == data.name { continue }
                    let remedy =
                        mount?.remedy(from: data.name, at: heir.meta.createdAt.rfc3339)
                        ?? "\(Remedy.restoreVolumeAs(data.name, "NEW")) makes a volume to mount instead"
                    warnings.append(
                        "\(service.spec.name) may start empty on another node, although \(data.name) of \(node.hostname) has a "
                            + "backup. If it does, \(remedy)")
                }
            }
        }
        let more = warnings.count - Self.namedEmptyStarts
        return Array(warnings.prefix(Self.namedEmptyStarts))
            + (more > 0 ? ["\(more) more may start empty: compare them with \(Remedy.listBackups)"] : [])
    }
}

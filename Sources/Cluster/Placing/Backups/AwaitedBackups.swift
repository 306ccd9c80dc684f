public import ClusterModel
public import ClusterState
import LoopCore
import NodeExchange
import Primitives

/// The rule for ``AwaitedData``: while data is missing, no task of any kind creates an empty volume of its name.
extension ClusterTables {
    /// Whether a backup has data of this name that is not in use again.
    public func awaitsBackup(of name: String) -> Bool { cluster?.awaited[name]?.nodes ?? 0 > 0 }

    /// The awaited folder that is the path or contains it.
    func awaitedFolder(around path: String) -> String? {
        cluster?.awaited.volumes.first { $0.nodes > 0 && (path + "/").hasPrefix($0.name + "/") }?.name
    }

    /// The entries for the volumes that the task would mount on the node.
    func awaitedVolumes(of task: ClusterTask, on node: Node) -> [AwaitedData.Volume] {
        guard let awaited = cluster?.awaited, !awaited.volumes.isEmpty, let spec = services[task.serviceID]?.spec,
            spec.waitsForBackups, !(task.isOfJob && isMutant("JOB_IGNORES_BACKUP"))
        else { return [] }
        return task.spec.container.mounts.compactMap(\.folderName).compactMap { pattern in
            guard let entry = awaited[task.expanded(pattern, on: NodeNames(node.id, node.description))] else {
                return nil
            }
            // A hook has no such labels, and its service may not exist yet.
            let applies =
                !entry.needsLabels || spec.labels[ServiceSpec.hookLabel] != nil
                || services.sorted.contains { $0.spec.backupLabels[pattern] != nil }
            return applies ? entry : nil
        }
    }

    /// The nodes that have reported the volume, or started a task on the folder, since the cluster's restore.
    package func heardHolders(of name: String) -> [Node] {
        guard name.hasPrefix("/") else { return holders(ofVolume: name).filter { $0.description?.restoredAt == nil } }
        let used = storedVolumes { $0.name == name && $0.folder?.use == .started }.map(\.binding.node)
        return nodes.sorted.filter { used.contains($0.id) && $0.isHeard }
    }

    /// The data that a cluster awaits once it is restored from this state.
    public var awaitedAfterRestore: AwaitedData {
        var awaited = cluster?.awaited ?? .blank
        var counts: [String: Int] = [:]
        for node in nodes.sorted {
            for name in backedUpNames(on: node) {
                counts[name, default: 0] += node.status.state == .down ? 0 : 1
            }
        }
        awaited.volumes.removeAll { $0.nodes == 0 || counts[$0.name] != nil }
        // Beyond the limit, only the records of volumes hold their tasks.
        _ = awaited.add(counts.sorted { $0.key < $1.key }.map { .init(name: $0.key, nodes: max(1, $0.value)) })
        awaited.isKitUnread = cluster?.kit != nil
        return awaited
    }

    package func backedUpNames(on node: Node) -> Set<String> {
        let own = ownVolumes(of: node).filter { $0.backup != nil }.map(\.name)
        // The first backup of ordered data may be younger than the state.
        let ofKit = (node.description?.backups?.kit ?? []).map(\.name) + kitOrders(on: node).map(\.volume)
        return Set(own + ofKit)
    }
}

extension ServiceSpec {
    package var waitsForBackups: Bool { labels[SlotHomes.label] != "false" && labels[AwaitedData.label] != "false" }
}

/// Notes the return of awaited data, and ends its entries.
struct AwaitedLedger {
    /// How long an entry outlasts the first return of its data. Meanwhile tasks prefer the nodes that have it, and
    /// further machines may join and get theirs.
    static let retention = Duration.seconds(86_400)
    private static let reviewInterval = Duration.seconds(3600)

    private(set) var wakeAt: Timestamp?
    private var hasProposed = false

    mutating func run(_ tables: ClusterTables, changes: [StateChange]?, now: Timestamp) -> [Transaction] {
        guard var cluster = tables.cluster, !cluster.awaited.volumes.isEmpty else {
            wakeAt = nil
            return []
        }
        guard hasProposed || wakeAt ?? now <= now || changes?.contains(where: Self.isRelevant) != false else {
            return []
        }
        wakeAt = now + Self.reviewInterval
        cluster.awaited.volumes = cluster.awaited.volumes.compactMap { Self.advanced($0, tables, now: now) }
        hasProposed = cluster.awaited != tables.cluster?.awaited
        return hasProposed ? [Transaction([.update(.cluster(cluster), bySpec: false)], time: now)] : []
    }

    private static func isRelevant(_ change: StateChange) -> Bool {
        switch change.after {
        case .node, .volume, .cluster: true
        default: false
        }
    }

    private static func advanced(_ entry: AwaitedData.Volume, _ tables: ClusterTables, now: Timestamp) -> AwaitedData
        .Volume?
    {
        let holders = tables.heardHolders(of: entry.name)
        if holders.isEmpty { return entry.nodes == 0 ? nil : entry }
        let origins = holders.map { $0.volumes.named(entry.name)?.data?.origin ?? .task }
        var next = entry
        let since = entry.backAt ?? now
        next.backAt = since
        if holders.count >= entry.nodes, origins.contains(.task) { next.nodes = 0 }
        guard since + retention <= now, !origins.contains(.restore) else { return next }
        return tables.activeTasks.contains { $0.isSchedulable && $0.status.causeSubject == entry.name } ? next : nil
    }
}

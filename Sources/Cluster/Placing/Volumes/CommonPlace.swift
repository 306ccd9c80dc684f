public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Where a service's replicas run if they mount the same local volumes or written folders. They see the same files only
/// on one node.
public enum CommonPlace: Equatable {
    /// The service has one replica, or no such volumes or folders.
    case free
    /// The replicas have these files on several nodes already, and go on spreading.
    case spread
    /// No node has reported the volumes yet.
    case open
    case node(NodeID)
    /// The replicas have no such volumes, but these written folders. Only the nodes' answers show who has the files, so
    /// ``FolderRule`` chooses the node.
    case folders([String])

    var isOneNode: Bool { self != .free && self != .spread }
    var isOfFolders: Bool { if case .folders = self { true } else { false } }
}

extension ClusterTables {
    /// Whether all replicas run on the node of their common volumes, and wait for it.
    public func keepsTogether(_ service: Service) -> Bool {
        if service.spec.commonVolumes.isEmpty { return false }
        let place = commonPlace(of: service)
        return place.isOneNode && !place.isOfFolders
    }

    /// Reads all nodes and the service's tasks, unless its spec or record decides.
    func commonPlace(of service: Service) -> CommonPlace {
        guard case .replicated(2...) = service.spec.mode, !isMutant("REPLICAS_SPLIT") else { return .free }
        let names = commonVolumes(of: service)
        if names.isEmpty { return placeOfFolders(of: service) }
        if service.isSpread || names.contains(where: { cluster?.awaited[$0]?.nodes ?? 0 > 1 }) { return .spread }
        let isAwaited = names.contains(where: awaitsBackup(of:))
        var holders: [NodeID: [NodeVolume]] = [:]
        nodes.forEachUnordered { node in
            // A node that only the cluster's backup lists may be gone.
            if isAwaited, node.description?.restoredAt != nil { return }
            let own = names.compactMap(node.volumes.named).filter {
                isOwn($0, of: node.id) && !isLeftByFailure($0, on: node)
                    && ($0.isOf(service: service.spec.name) || node.satisfies(service.spec.task.placement))
            }
            if !own.isEmpty { holders[node.id] = own }
        }
        // A node reports the data that a user has chosen only after it has prepared the task.
        for binding in service.volumeBindings where binding.choice != nil && names.contains(binding.volume) {
            guard activeTasks(of: service.id).contains(where: { $0.nodeID == binding.node }) else { continue }
            holders[binding.node] = holders[binding.node] ?? []
        }
        if holders.count < 2 { return holders.keys.first.map(CommonPlace.node) ?? .open }
        // A user has restored the volume, because its node is down.
        let restored = holders.filter { $0.value.contains { $0.data?.origin == .restore } }.keys
        let reachable = holders.keys.filter { nodes[$0]?.status.state != .down }
        if restored.count == 1, Array(restored) == reachable { return .node(reachable[0]) }
        let replicas = nodesOfReplicas(of: service)
        let used = replicas.present.filter { holders[$0] != nil }
        if let node = used.first { return used.count == 1 ? .node(node) : .spread }
        let former = replicas.returning.filter { holders[$0] != nil }
        if former.count == 1, let node = former.first { return .node(node) }
        // The volumes of spread replicas have outlasted their stack, or have come back from backups.
        let users = holders.values.compactMap { $0.first { $0.isOf(service: service.spec.name) }?.usedBy }
        let isUsedApart = former.count > 1 || Set(users).count > 1
        if isUsedApart && !haveOneOrigin(holders.values) || restored.count > 1 { return .spread }
        let ranks = holders.map { node, volumes in (volumes.count, volumes.map(\.usedAt).max() ?? .zero, node) }
        return ranks.max(by: <).map { .node($0.2) } ?? .open
    }

    private func placeOfFolders(of service: Service) -> CommonPlace {
        let paths = service.spec.commonFolders
        if paths.isEmpty || isMutant("FOLDER_REPLICAS_SPLIT") { return .free }
        if service.isSpread { return .spread }
        let used = fittingNodesOfReplicas(of: service)
        // A write may be reported only after a drain or a lost node has brought the replicas together.
        let mayWrite = service.spec.task.container.mounts.contains { !$0.readOnly && $0.dataPath != nil }
        if mayWrite, used.count(where: \.isInService) > 1 { return .spread }
        let records = storedVolumes { $0.folder != nil && paths.contains($0.name) }
        let written = Set(records.filter { isWritten($0, for: service) }.map(\.name))
        if written.isEmpty { return .free }
        return used.count > 1 ? .spread : .folders(written.sorted())
    }

    /// Whether the service has written to the folder, or another one that stays with it.
    private func isWritten(_ record: StoredVolume, for service: Service) -> Bool {
        guard let folder = record.folder else { return false }
        if record.service == service.spec.name {
            return folder.hasWrites || tasks(of: service.id).contains { $0.hasWritten(to: record, self) }
        }
        guard folder.hasWrites, let writer = services[folder.serviceID] else { return false }
        return writer.spec.staysWithFolders && !writer.isSpread
    }

    /// The nodes of the active tasks, except for those that an update leaves because of its new placement.
    func fittingNodesOfReplicas(of service: Service) -> [Node] {
        let used = Set(activeTasks(of: service.id).compactMap(\.nodeID))
        return used.sorted().compactMap { nodes[$0] }.filter { $0.satisfies(service.spec.task.placement) }
    }

    /// The sorted names of the service's ``ServiceSpec/commonVolumes`` that are folders, and that a service writes to.
    func commonVolumes(of service: Service) -> [String] {
        let mounts = service.spec.commonVolumes.filter { !$0.readOnly || hasWriter($0) }
        if mounts.isEmpty { return [] }
        var names = Set(mounts.compactMap(\.folderName))
        if names.contains(where: { $0.contains("{{") }) {
            var random = SeededRandom(seed: 1)
            let task = TaskFactory.task(of: service, slot: .number(1), now: .zero, random: &random)
            names = Set(names.map { task.expanded($0, on: NodeNames(NodeID(value: 0), nil)) })
        }
        // A volume that has a driver on any node is not a local directory, whatever the spec says.
        nodes.forEachUnordered { node in names = names.filter { node.volumes.named($0)?.isMounted != true } }
        return names.sorted()
    }

    /// Whether a service that keeps the volume on one node writes to it.
    private func hasWriter(_ mount: Mount) -> Bool {
        var isWritten = false
        services.forEachUnordered { other in
            guard
                other.spec.task.container.mounts.contains(where: { $0.folderName == mount.folderName && !$0.readOnly })
            else { return }
            let isSingle = other.spec.mode == .replicated(1) && other.spec.volumeTie == .firm
            if isSingle || !other.isSpread && !other.spec.commonVolumes.isEmpty { isWritten = true }
        }
        return isWritten
    }

    /// The nodes of the active tasks, and for a task without one, the node of its slot's last container.
    ///
    /// - Returns: separately those of slots that were scaled away, because the others may have changed nodes since.
    private func nodesOfReplicas(of service: Service) -> (present: Set<NodeID>, returning: Set<NodeID>) {
        var present: Set<NodeID> = []
        var returning: Set<NodeID> = []
        for task in activeTasks(of: service.id) {
            if let node = task.nodeID {
                present.insert(node)
            } else if let last = lastContainer(in: TaskSlot(of: task)), let node = last.nodeID {
                if last.desiredState == .remove { returning.insert(node) } else { present.insert(node) }
            }
        }
        return (present, returning)
    }

    /// Whether all nodes have states of the same data, as after a return to an old copy. Spread replicas begin their own.
    private func haveOneOrigin(_ holders: some Sequence<[NodeVolume]>) -> Bool {
        let lineages = holders.map { Set($0.compactMap { $0.data?.identity.lineage }) }
        guard let first = lineages.first else { return false }
        return first.contains { lineage in lineages.allSatisfy { $0.contains(lineage) } }
    }

    /// Says where further replicas run, if other nodes would take them.
    public func warningsOfCommonVolumes(in spec: ServiceSpec, of existing: Service?) -> [String] {
        func mostReplicas(_ spec: ServiceSpec) -> UInt64 {
            guard case .replicated(let replicas) = spec.mode,
                !spec.commonVolumes.isEmpty || !spec.commonFolders.isEmpty
            else { return 0 }
            return max(replicas, spec.autoscaling?.replicas.upperBound ?? 0)
        }
        guard mostReplicas(spec) > max(1, existing.map { mostReplicas($0.spec) } ?? 0),
            nodes.sorted.count(where: { $0.satisfies(spec.task.placement) }) > 1
        else { return [] }
        var service = existing ?? Service(id: ServiceID(value: 0), spec: spec)
        service.spec = spec
        service.spec.mode = .replicated(mostReplicas(spec))
        let place = commonPlace(of: service)
        guard place.isOneNode else { return [] }
        var home: Node?
        var names = commonVolumes(of: service)
        if case .node(let id) = place { home = nodes[id] }
        if case .folders(let paths) = place {
            home = fittingNodesOfReplicas(of: service).first
            names = paths
        }
        let node = home.map { "node " + $0.hostname } ?? "one node"
        let kind = (place.isOfFolders ? "folder" : "volume") + (names.count == 1 ? "" : "s")
        let exception = place.isOfFolders ? ", unless other nodes mount the same files" : ""
        return [
            "all replicas of \(spec.name) run on \(node), because they share the \(kind) "
                + "\(names.joined(separator: ", "))\(exception). If each node may have its own files, as with a cache, "
                + "set `x-sticky: false` (the label \(SlotHomes.label)=false)"
        ]
    }
}

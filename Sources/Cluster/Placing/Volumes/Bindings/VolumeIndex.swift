import ClusterModel
import ClusterState

/// A volume, copy or aside volume with an identity, as a node reports it.
struct ReportedVolume {
    let node: NodeID
    let volume: NodeVolume
    let data: VolumeData

    init?(_ volume: NodeVolume, on node: NodeID) {
        guard let data = volume.data else { return nil }
        (self.node, self.volume, self.data) = (node, volume, data)
    }

    var identity: VolumeIdentity { data.identity }
    var isAnonymous: Bool { !data.target.isEmpty }
    /// The name by which tasks mount the data, or mounted it before it was set aside.
    var mountName: String { data.asideOf.isEmpty ? volume.name : data.asideOf }
    /// A user has put the data there, and no task has used it yet.
    var isOffered: Bool { data.origin == .restore || data.origin == .user && data.isWritten && !data.isBeingFilled }
    /// Whether a user could continue with it.
    var hasData: Bool { volume.copy.map { $0.dataTime != nil } ?? data.isWritten }

    /// Whether neither history contains the other.
    func diverges(from other: VolumeIdentity) -> Bool { !identity.continues(other) && !other.continues(identity) }
}

/// The reports of all nodes, indexed once for many tasks. The lists are in no particular order.
struct VolumeIndex {
    /// By ``ReportedVolume/mountName``.
    private(set) var byName: [String: [ReportedVolume]] = [:]
    private(set) var byLineage: [LineageID: [ReportedVolume]] = [:]
    /// Written anonymous volumes of removed services that still have tasks.
    private(set) var orphans: [ReportedVolume] = []
    private(set) var removed: [LineageID: [VolumeIdentity]] = [:]
    /// The nodes that have not reported since the cluster was restored from a backup.
    private(set) var unheard: [Node] = []

    /// The bindings of the services with one slot, by the volume's name.
    private(set) var bindings: [String: [(service: ServiceID, binding: VolumeBinding)]] = [:]
    /// The records of protected volumes, by name.
    private(set) var protected: [String: [StoredVolume]] = [:]

    init(_ tables: ClusterTables) {
        tables.volumes.forEachUnordered { if $0.isProtected { protected[$0.name, default: []].append($0) } }
        tables.services.forEachUnordered { service in
            guard !service.volumeBindings.isEmpty, case .replicated(...1) = service.spec.mode else { return }
            for binding in service.volumeBindings {
                bindings[binding.volume, default: []].append((service.id, binding))
            }
        }
        tables.nodes.forEachUnordered { node in
            if node.description?.restoredAt != nil { unheard.append(node) }
            for gone in node.description?.removedVolumes ?? [] { removed[gone.lineage, default: []].append(gone) }
            for volume in node.volumes {
                guard let found = ReportedVolume(volume, on: node.id) else { continue }
                byName[found.mountName, default: []].append(found)
                byLineage[found.identity.lineage, default: []].append(found)
                if found.isAnonymous, found.data.isWritten, let owner = volume.service, tables.services[owner] == nil,
                    !tables.tasks(of: owner).isEmpty
                {
                    orphans.append(found)
                }
            }
        }
    }

    /// The data that began as the empty volume which a user chose in place of other data, under whatever name it has
    /// now; sorted. Scans all volumes.
    ///
    /// - Parameter marks: see ``VolumeIdentity/replacementMark``.
    func replacements(markedBy marks: [HandoverID]) -> [ReportedVolume] {
        byLineage.values.joined().filter { $0.identity.handovers.contains(where: marks.contains) }
            .sorted { ($0.node, $0.volume.name) < ($1.node, $1.volume.name) }
    }
}

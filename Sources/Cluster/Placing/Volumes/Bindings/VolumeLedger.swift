import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Creates, advances and ends the records of volumes. A record follows the slots that are bound to it, and without any,
/// the handovers of its data. It ends by a user's removal or choice, never because a report lacks the data.
struct VolumeLedger {
    private struct Place: Hashable {
        let name: String
        let lineage: LineageID
        let node: NodeID

        init(_ binding: VolumeBinding) {
            (name, lineage, node) = (binding.volume, binding.identity.lineage, binding.node)
        }
    }

    private struct MountPoint: Hashable {
        let service: String
        let slot: UInt64
        let target: String

        init(_ binding: VolumeBinding, of service: String) {
            (self.service, slot, target) = (service, binding.slot, binding.target)
        }
    }

    private let tables: ClusterTables
    private let index: VolumeIndex
    /// The bindings that nodes have confirmed, in the order of their services.
    private var bindings: [VolumeBinding] = []
    private var users: [Place: [(spec: ServiceSpec, binding: VolumeBinding)]] = [:]
    private var mounted: [MountPoint: VolumeBinding] = [:]

    /// - Parameter changed: the services whose bindings are stored together with the records.
    init(_ tables: ClusterTables, _ index: VolumeIndex, changed: [ServiceID: Service]) {
        (self.tables, self.index) = (tables, index)
        var bound: [Service] = []
        tables.services.forEachUnordered {
            let service = changed[$0.id] ?? $0
            if !service.volumeBindings.isEmpty, service.spec.localVolumeTie == .firm { bound.append(service) }
        }
        for service in bound.sorted(by: { $0.id < $1.id }) {
            for binding in service.volumeBindings where binding.kind != .proposed && binding.node.value != 0 {
                // The choice of an empty volume ends a record at once, any other when its node has carried it out.
                if binding.choice?.source.isEmpty ?? true {
                    mounted[MountPoint(binding, of: service.spec.name)] = binding
                }
                if binding.choice != nil { continue }
                bindings.append(binding)
                users[Place(binding), default: []].append((service.spec, binding))
            }
        }
    }

    func changes(_ random: inout SeededRandom) -> [Change] {
        var changes: [Change] = []
        var recorded: Set<Place> = []
        // Of two records that meet, the older one knows more.
        for record in tables.storedVolumes(where: { $0.folder == nil }).sorted(by: {
            $0.meta.specVersion < $1.meta.specVersion
        }) {
            guard let next = advanced(record).flatMap(described), recorded.insert(Place(next.binding)).inserted else {
                changes.append(.delete(.volume(record.id), version: record.meta.version))
                continue
            }
            if next != record { changes.append(.update(.volume(next), bySpec: false)) }
        }
        let new = bindings.filter { recorded.insert(Place($0)).inserted }
            .compactMap { described(StoredVolume(id: VolumeID(value: 0), binding: $0)) }
        for var record in new {
            record.id = VolumeID(using: &random)
            changes.append(.create(.volume(record)))
        }
        return changes
    }

    /// The record at the present place of its data; nil if its slot has gone on with other data in its stead.
    private func advanced(_ record: StoredVolume) -> StoredVolume? {
        if users[Place(record.binding)] != nil { return record }
        var next = record
        let present = tables.report(of: record)
        if let successor = mounted[MountPoint(record.binding, of: record.service)],
            successor.volume == record.name || present == nil
        {
            next.binding = successor
            return successor.identity.lineage == record.binding.identity.lineage ? next : nil
        }
        guard let found = present ?? heir(of: record) else {
            // No mount's name leads to an anonymous volume.
            return record.isAnonymous ? nil : record
        }
        next.binding = record.binding.following(found)
        return next
    }

    /// The volume that has replaced the record's: by a handover, or by a restore on its home.
    private func heir(of record: StoredVolume) -> ReportedVolume? {
        if tables.isRemoved(record.binding) { return nil }
        let heirs = originals(named: record.name).filter {
            $0.data.origin == .restore ? $0.node == record.binding.node : $0.identity.continues(record.binding.identity)
        }
        return heirs.first { head in heirs.allSatisfy { head.identity.continues($0.identity) } }
            ?? tables.successor(of: record.binding)
    }

    private func originals(named name: String) -> [ReportedVolume] {
        Set((index.byName[name] ?? []).map(\.node)).sorted().compactMap { tables.ownVolume(name, on: $0) }
    }

    /// The record with what its users and its home say now; nil if a user has given the volume up.
    private func described(_ record: StoredVolume) -> StoredVolume? {
        var next = record
        let own = users[Place(record.binding)] ?? []
        if let user = own.first(where: { $0.spec.name == record.service }) ?? own.first {
            (next.binding, next.service) = (user.binding, user.spec.name)
        }
        let (home, present) = (tables.nodes[next.binding.node], tables.report(of: next))
        if let present {
            next.isAnonymous = present.isAnonymous
            next.backedUpAt = [next.backedUpAt, present.volume.backup?.savedAt].compactMap { $0 }.max()
            // A task has not passed over a volume on a node that its constraints exclude.
            let offers = originals(named: next.name).filter { other in
                other.isOffered && other.node != present.node
                    && own.allSatisfy { tables.nodes[other.node]?.satisfies($0.spec.task.placement) == true }
            }.map(\.identity)
            if let home, home.isHeard, !offers.isEmpty, tables.isRunning(on: next.binding) { next.passedOver = offers }
            if home?.isHeard == true { next.isUnconfirmed = false }
            if let spec = next.policy.flatMap({ tables.service(named: $0.service) })?.spec,
                next.isAnonymous || spec.mount(of: next.binding) != nil
            {
                next.policy = spec.policy(for: next.binding)
            }
        }
        let asked = own.filter { next.policy == nil || $0.spec.mount(of: $0.binding) != nil }
            .compactMap { $0.spec.policy(for: $0.binding) }
        next.policy = asked.first { !$0.labels.isEmpty } ?? next.policy ?? asked.first
        if own.contains(where: \.spec.task.container.runsDatabaseServer) { next.isOfDatabase = true }
        guard let home else { return next.outlivesHome ? next : nil }
        next.hostname = home.hostname
        if home.description?.restoredAt != nil { next.isUnconfirmed = true }
        return present == nil && tables.isRemoved(next.binding) ? nil : next
    }
}

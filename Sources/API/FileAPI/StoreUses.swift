import ClusterModel
import ClusterState
import Placing
import Primitives

/// One mount of a service's stored spec, on one node.
struct StoreUse: Sendable {
    /// The volume's name or the bound folder's path, without placeholders.
    var name: String
    /// Nil if no node is known to have it.
    var node: NodeID?
    var service: ServiceSpec
    var mount: Mount
    var hasRunningDatabase: Bool = false

    var root: [String] { mount.subpath.fileNames }

    /// Whether the subpath and its target are named like files.
    var mountsSingleFile: Bool {
        let source: Mount.Source = .bind(path: root.pathText, propagation: .rprivate, createsSource: false)
        return Mount(source: source, target: mount.target).expectsFile
    }
}

/// Finds the nodes that have the volumes and bound folders of services, whether their tasks run or not.
///
/// Names come only from a service's present spec. Tasks, records and reports tell the nodes and the slots, and so never
/// give the service what an earlier spec has mounted.
struct StoreUses {
    /// The kernel's and the machine's own files are no service's data.
    private static let systemPaths: [[String]] = [
        "/dev", "/proc", "/sys", "/run", "/var/run", "/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo",
    ].map(\.fileNames)

    private struct Report {
        let node: NodeID
        let volume: NodeVolume
    }

    private struct Slot: Hashable {
        let node: NodeID
        let number: UInt64
    }

    private let tables: ClusterTables
    /// The nodes' volumes without the copies: by name, and by the name of the service that has used each last.
    private let reports: [String: [Report]]
    private let reportsOfServices: [Substring: [Report]]
    /// The records of binds, by the service's name.
    private let records: [String: [StoredVolume]]

    init(_ tables: ClusterTables) {
        self.tables = tables
        let all: [Report] = tables.nodes.sorted.flatMap { node in
            (tables.ownVolumes(of: node) + node.volumes.filter(\.isMounted)).map { Report(node: node.id, volume: $0) }
        }
        reports = Dictionary(grouping: all, by: \.volume.name)
        reportsOfServices = Dictionary(grouping: all) { $0.volume.usedBy.serviceOfSlot }
        records = Dictionary(grouping: tables.storedVolumes { $0.folder?.use == .started }, by: \.service)
    }

    /// The nodes whose own volume has the name.
    func nodes(withVolume name: String) -> [NodeID] { reports[name]?.map(\.node) ?? [] }

    func lineage(ofVolume name: String, on node: NodeID?) -> LineageID? {
        reports[name]?.first { $0.node == node }?.volume.data?.identity.lineage
    }

    /// - Parameter name: nil finds the uses of all volumes and folders.
    func uses(by services: [Service], of name: String? = nil) -> [StoreUse] {
        services.flatMap { service -> [StoreUse] in
            let mounts: [Mount] = service.spec.taskWithLabels.value.container.mounts
            let found: [StoreUse] =
                mounts.flatMap { uses(of: $0, by: service, named: name) } + anonymousUses(by: service, mounts)
            return found.filter { name?.utf8.elementsEqual($0.name.utf8) ?? true }.map { use in
                var use: StoreUse = use
                use.hasRunningDatabase = runsDatabase(in: use, service)
                return use
            }
        }
    }

    private func uses(of mount: Mount, by service: Service, named wanted: String?) -> [StoreUse] {
        let text: String
        switch mount.source {
        case .volume(let name, _, _) where !name.isEmpty: text = name
        case .bind(let path, _, _): text = path.plainPath
        default: return []
        }
        let isTemplate: Bool = text.contains("{{")
        guard isTemplate || wanted == nil || wanted == text else { return [] }
        var places: [(name: String, node: NodeID?)]
        if mount.boundPath != nil {
            places = folders(text, of: mount, service)
        } else if isTemplate {
            places = slots(of: service).map { (expanded(text, service, $0), $0.node) }.filter { place in
                nodes(withVolume: place.name).contains { $0 == place.node }
            }
        } else {
            places = nodes(withVolume: text).map { (text, $0) }
        }
        if places.isEmpty, !isTemplate { places = [(text, nil)] }
        return places.filter { mount.boundPath == nil || Self.mayHoldData($0.name) }
            .map { StoreUse(name: $0.name, node: $0.node, service: service.spec, mount: mount) }
    }

    /// A path is the service's only on a node where one of its tasks has started with it.
    private func folders(_ path: String, of mount: Mount, _ service: Service) -> [(name: String, node: NodeID?)] {
        var places: [(name: String, node: NodeID?)] = []
        for task in tables.tasks(of: service.id) where task.status.container != nil {
            guard let node = task.nodeID.flatMap({ tables.nodes[$0] }),
                task.spec.container.mounts.contains(where: { $0.boundPath == mount.boundPath })
            else { continue }
            places.append((task.expanded(path, on: NodeNames(node.id, node.description)).plainPath, node.id))
        }
        for record in records[service.spec.name] ?? [] where tables.nodes[record.binding.node] != nil {
            let slot = Slot(node: record.binding.node, number: record.binding.slot)
            if expanded(path, service, slot).plainPath == record.name { places.append((record.name, slot.node)) }
        }
        guard places.isEmpty, !path.contains("{{") else { return places }
        // A folder that is only read has no record, and a stopped stack has no tasks.
        let known: [NodeID] = tables.nodes.count == 1 ? tables.nodes.sorted.map(\.id) : slots(of: service).map(\.node)
        return known.map { (path, $0) }
    }

    /// The anonymous volumes that the service's next tasks would get, also at a `VOLUME` of the image.
    private func anonymousUses(by service: Service, _ mounts: [Mount]) -> [StoreUse] {
        var found: [(name: String, node: NodeID, target: String)] = service.volumeBindings
            .filter { $0.kind == .inherited && nodes(withVolume: $0.volume).contains($0.node) }
            .map { ($0.volume, $0.node, $0.target) }
        for report in reportsOfServices[service.spec.name[...]] ?? [] where report.volume.service == service.id {
            guard let data = report.volume.data, !data.target.isEmpty, data.asideOf.isEmpty else { continue }
            found.append((report.volume.name, report.node, data.target))
        }
        return found.compactMap { name, node, target in
            let implied = Mount(source: .volume(name: "", copiesImageContent: true), target: target)
            let mount: Mount = mounts.first { $0.target.plainPath == target.plainPath } ?? implied
            guard case .volume("", _, _) = mount.source else { return nil }
            return StoreUse(name: name, node: node, service: service.spec, mount: mount)
        }
    }

    /// The slots in which the service is known to have run.
    private func slots(of service: Service) -> [Slot] {
        var slots: Set<Slot> = []
        for task in tables.tasks(of: service.id) where task.status.container != nil {
            if let node = task.nodeID { slots.insert(Slot(node: node, number: task.slot)) }
        }
        for binding in service.volumeBindings + (records[service.spec.name] ?? []).map(\.binding) {
            slots.insert(Slot(node: binding.node, number: binding.slot))
        }
        for report in reportsOfServices[service.spec.name[...]] ?? [] {
            let number: UInt64? = UInt64(report.volume.usedBy.dropFirst(service.spec.name.count + 1))
            slots.insert(Slot(node: report.node, number: number ?? 0))
        }
        return slots.filter { tables.nodes[$0.node] != nil }.sorted { ($0.node, $0.number) < ($1.node, $1.number) }
    }

    private func expanded(_ text: String, _ service: Service, _ slot: Slot) -> String {
        let task = ClusterTask(
            id: TaskID(value: 0), serviceID: service.id, slot: slot.number, nodeID: slot.node, name: "",
            serviceName: service.spec.name, serviceVersion: 0, spec: service.spec.task)
        return task.expanded(text, on: NodeNames(slot.node, tables.nodes[slot.node]?.description))
    }

    private func runsDatabase(in use: StoreUse, _ service: Service) -> Bool {
        guard !use.mount.readOnly, service.spec.task.container.hasDatabaseFiles(at: use.mount.target) else {
            return false
        }
        return tables.tasks(of: service.id).contains { task in
            task.nodeID == use.node && task.status.state >= .starting && !task.status.state.isTerminal
        }
    }

    private static func mayHoldData(_ path: String) -> Bool {
        let names: [String] = path.fileNames
        return !names.isEmpty && !path.hasSuffix(".sock") && !systemPaths.contains { names.starts(with: $0) }
    }
}

extension String {
    /// The service in `SERVICE.SLOT`.
    fileprivate var serviceOfSlot: Substring { self[..<(lastIndex(of: ".") ?? startIndex)] }
}

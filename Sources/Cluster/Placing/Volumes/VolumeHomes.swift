public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension ClusterTables {
    /// How strongly a service's tasks are tied to the nodes with their named or anonymous volumes.
    public func volumeTie(of service: Service) -> VolumeTie {
        if keepsTogether(service) { return .firm }
        let tie = service.spec.volumeTie
        guard tie == .none else { return tie }
        return !service.volumeBindings.isEmpty || handsOnVolumes(service) ? service.spec.localVolumeTie : tie
    }

    /// The services that own a volume on any node. For the others, ``handsOnVolumes(_:)`` is false.
    public var volumeOwners: Set<ServiceID> { roster.volumeOwners }

    /// Whether a slot's next task inherits volumes that two tasks must not write concurrently: anonymous volumes, and
    /// named ones at the image's data paths. The previous task must then end first.
    public func handsOnVolumes(_ service: Service) -> Bool {
        guard service.spec.handsOnVolumes else { return false }
        // Ignore the named volumes of a service with several replicas: those write to them concurrently anyway.
        let common =
            if case .replicated(2...) = service.spec.mode {
                Set(service.spec.task.container.mounts.compactMap(\.folderName))
            } else { Set<String>() }
        return roster.nodes(withVolumesOf: service.id).contains { node in
            node.description?.volumes?.contains { $0.service == service.id && !common.contains($0.name) } == true
        }
    }

    /// The home of a firmly tied slot without bindings, judged by the names of volumes and their last users.
    public func homeByName(of task: ClusterTask, _ service: Service, _ users: VolumeUsers?) -> NodeID? {
        if isMutant("VOLUME_LEFT_BEHIND") { return nil }
        let spec = service.spec
        if spec.isSticky {
            // Use the home that `ReplicasLoop` is about to record.
            let last = lastContainer(in: TaskSlot(of: task))
            if let home = (last?.nodeID ?? service.homes[task.slot]).flatMap({ nodes[$0] }) {
                // The volumes may have moved, or the last container may have been prepared for a move that failed.
                let hasVolumes = volumeNames(of: task, on: home).compactMap(home.volumes.named)
                    .contains { isOwn($0, of: home.id) }
                // If the last container did not mount them, they may be another slot's.
                let names = task.spec.container.mounts.compactMap(\.folderName)
                if hasVolumes, names.isEmpty || last?.mounts(anyOf: names) != false { return home.id }
                if let place = placeOfVolumes(of: task, among: users ?? VolumeUsers(self)) { return place }
                if mayLeaveFolders(task, on: home) { return nil }
                // Another service may have been the last to use them. Their names suffice if no other slot has these.
                let isAlone = spec.mode == .replicated(1) || names.allSatisfy { $0.contains(".Task.Slot") }
                if isAlone, let place = placeOfVolumes(of: task, among: nil) { return place }
                // A container without writable mounts has left no data that is worth waiting for without end.
                let isBare =
                    last?.spec.container.mounts.allSatisfy(\.readOnly) == true && home.description?.volumes != nil
                return isBare && isBarred(task, from: home) ? nil : home.id
            }
        }
        // A task that runs without its predecessor's anonymous volume may have data to save when it stops.
        if service.dataLosses.contains(where: { $0.dataTime == nil }),
            task.spec.container.mounts.allSatisfy({ $0.folderName == nil }),
            let last = lastContainer(in: TaskSlot(of: task)), last.status.state == .running,
            let node = last.nodeID.flatMap({ nodes[$0] }), last.isActive ? node.isAvailable : node.isHeard,
            node.satisfies(task.spec.placement)
        {
            return node.id
        }
        return placeOfVolumes(of: task, among: spec.mode == .replicated(1) ? nil : users ?? VolumeUsers(self))
    }

    /// Whether the task's own placement keeps it from the node: by constraints, platforms, or the limit of replicas.
    private func isBarred(_ task: ClusterTask, from node: Node) -> Bool {
        guard node.satisfies(task.spec.placement) else { return true }
        let limit = task.spec.placement.maxReplicasPerNode
        if limit == 0 { return false }
        let others = tasks(on: node.id).filter { $0.serviceID == task.serviceID && $0.slot != task.slot && $0.isActive }
        return Set(others.map(\.slot)).count >= limit
    }

    /// Why the task cannot be assigned to its home yet; nil if it can.
    func reasonToWait(_ task: ClusterTask, for home: Node, _ obstacle: PlacementObstacle?) -> (
        text: String, cause: Cause?
    )? {
        let coming = transfer(leading: task).flatMap { $0.phase.isSending ? $0 : nil }
        if let coming, nodes[coming.source] == nil {
            let text =
                "its standby copy on node \(home.hostname) takes over once the task on the removed node "
                + "must have stopped"
            return (text, nil)
        }
        guard let obstacle else { return nil }
        if coming != nil { return ("its volumes are moving to node \(home.hostname), which \(obstacle)", nil) }
        if sticksOnlyToFolders(task, on: home) {
            let text = "its folders are on node \(home.hostname), which \(obstacle); \(wayOn(for: task, from: home))"
            return (text, Cause(TaskCause.folderUnavailable, subject: home.hostname))
        }
        var text = "its volumes are on node \(home.hostname), which \(obstacle)"
        if home.status.state == .ready { text += "; \(wayOn(for: task, from: home))" }
        if home.status.state != .ready, let service = services[task.serviceID], !service.volumeBindings.isEmpty,
            service.spec.localVolumeTie == .firm
        {
            text += "; \(Remedy.useVolume(task.serviceName)) lists the data that it can continue with"
        }
        if services[task.serviceID]?.spec.standbyInterval != nil {
            if home.status.state == .down {
                text += "; \(Remedy.listClusterVolumes) shows whether a standby copy can take over"
            }
        } else if services[task.serviceID]?.spec.isSticky != true {
            text += "; with the label \(SlotHomes.label)=false it starts elsewhere, on empty ones"
        }
        return (text, Cause(TaskCause.volumeNodeUnavailable, subject: home.hostname))
    }

    /// The node on which another service's task is about to create a volume that this task also mounts. They share it
    /// only on the same node.
    ///
    /// - Parameter sent: the nodes just chosen for volumes, by name.
    func placeOfComingVolumes(of task: ClusterTask, _ sent: [String: NodeID]) -> NodeID? {
        guard services[task.serviceID]?.spec.volumeTie == .firm else { return nil }
        var names = Set(task.spec.container.mounts.compactMap(\.folderName))
        if names.isEmpty { return nil }
        // A volume that has a driver on any node is not a local directory, whatever the spec says.
        nodes.forEachUnordered { node in
            for volume in node.description?.volumes ?? [] where volume.isMounted { names.remove(volume.name) }
        }
        var places = names.compactMap { sent[$0] }
        services.forEachUnordered { other in
            let mounts = other.spec.task.container.mounts
            guard other.id != task.serviceID, mounts.contains(where: { $0.folderName.map(names.contains) ?? false })
            else { return }
            for task in activeTasks(of: other.id)
            where task.status.container == nil && !task.isUnassigned && !task.hasEndedUnstarted {
                if let node = task.nodeID { places.append(node) }
            }
        }
        return places.min()
    }

    /// Why a service's only task waits for a node that is out of reach: another service's task stays there, and creates
    /// a volume that both mount. Anywhere else, the task would get a second volume of that name for good.
    func reasonToWait(_ task: ClusterTask, forComingVolumesOn node: Node) -> String? {
        guard node.status.state != .ready, node.satisfies(task.spec.placement),
            services[task.serviceID]?.spec.mode == .replicated(1)
        else { return nil }
        let names = task.spec.container.mounts.compactMap(\.folderName).filter { !$0.contains("{{") }
        let creators = tasks(on: node.id).filter {
            $0.serviceID != task.serviceID && $0.isActive && $0.mounts(anyOf: names)
                && services[$0.serviceID]?.spec.volumeTie == .firm
        }
        return creators.map(\.serviceName).min().map {
            "it shares a volume with service \($0), whose task waits for node \(node.hostname); "
                + "\(Remedy.removeNode) gives that node up"
        }
    }

    /// A node that has lost a task's record in a power cut reports the loss of its container, and no longer names it.
    public func lastContainer(in slot: TaskSlot) -> ClusterTask? {
        let all = tasks(in: slot).filter { $0.status.container != nil || $0.status.cause == .containerLost }
        guard let newest = all.max(by: { $0.creationOrder < $1.creationOrder }) else { return nil }
        guard newest.status.state == .shutdown, !newest.isActive,
            services[newest.serviceID]?.spec.hasReplicaVolumes == true
        else { return newest }
        // A task that an update has prepared is older than the restart that it then relieves.
        let later = all.filter { (task: ClusterTask) -> Bool in
            task.meta.version > newest.meta.version && task.serviceVersion > newest.serviceVersion
                && task.status.state >= .running && task.status.state != .orphaned
        }
        return later.max { $0.creationOrder < $1.creationOrder } ?? newest
    }

    /// - Parameter users: nil if the service has no other task, so that all volumes with these names belong to this
    ///   task.
    public func placeOfVolumes(of task: ClusterTask, among users: VolumeUsers?) -> NodeID? {
        let names = task.spec.container.mounts.compactMap(\.folderName)
        let former = lastContainer(in: TaskSlot(of: task))
        let formerNames = Set(former?.spec.container.mounts.compactMap(\.folderName) ?? [])
        let hasTemplates = names.contains { $0.contains("{{") }
        let slotName = "\(task.serviceName).\(task.slot)"
        let named = hasTemplates ? users.map { placesByName(of: task, $0.index) } ?? [] : []
        var best: VolumePlace?
        func look(at node: Node) {
            var place = VolumePlace(node: node.id)
            place.isFormer = node.id == former?.nodeID
            if let volumes = node.description?.volumes {
                let names = hasTemplates ? task.expanded(names, on: node) : names
                for volume in names.compactMap(volumes.named)
                where isOwn(volume, of: node.id) && !isLeftByFailure(volume, on: node) {
                    place.count += 1
                    place.usedAt = max(place.usedAt, volume.usedAt)
                    if volume.usedBy == slotName { place.isOwn = true }
                }
                for volume in volumes
                where volume.service == task.serviceID && volume.usedBy == slotName && !names.contains(volume.name)
                    && isOwn(volume, of: node.id)
                {
                    place.count += 1
                    place.usedAt = max(place.usedAt, volume.usedAt)
                    place.isOwn = true
                }
            } else if place.isFormer {
                place.count = names.count { formerNames.contains($0) }
            }
            place.isInUse = place.isFormer && (place.isOwn || names.contains(where: formerNames.contains))
            let isOfSlot = place.isFormer || place.isOwn
            guard place.count > 0, users == nil || isOfSlot || named.contains(node.id) else { return }
            place.isFit = node.satisfies(task.spec.placement)
            // A node that violates the placement counts only if it has the slot's own data.
            guard place.isFit || isOfSlot else { return }
            best = best.map { max($0, place) } ?? place
        }
        if let users {
            for node in Set([former?.nodeID].compactMap { $0 } + users.nodes(of: slotName) + named) {
                if let node = nodes[node] { look(at: node) }
            }
        } else {
            nodes.forEachUnordered(look)
        }
        return best?.node
    }

    /// The nodes with data under a name that only the task's slot mounts, whoever has put it there: a restore, a user or
    /// the service under a former name. A volume that every fitting node has does not choose among them.
    private func placesByName(of task: ClusterTask, _ index: VolumeIndex) -> [NodeID] {
        task.slotVolumes.flatMap { name -> [NodeID] in
            let found = (index.byName[name] ?? []).filter {
                $0.volume.name == name && isOwn($0.volume, of: $0.node) && ($0.hasData || $0.isOffered)
            }
            let restored = found.filter { $0.data.origin == .restore }
            let places = (restored.isEmpty ? found : restored).map(\.node)
            let isEverywhere =
                places.count > 1
                && nodes.sorted.allSatisfy { places.contains($0.id) || !$0.satisfies(task.spec.placement) }
            return isEverywhere ? [] : places
        }
    }
}

/// For each slot, the nodes with volumes that it was the last to use.
public struct VolumeUsers {
    /// By `SERVICE.SLOT`.
    private var places: [String: [NodeID]] = [:]
    /// Services that own a volume; see ``NodeVolume/service``.
    private(set) var services: Set<ServiceID> = []
    let index: VolumeIndex

    public init(_ tables: ClusterTables) {
        index = VolumeIndex(tables)
        tables.nodes.forEachUnordered { node in
            for volume in node.description?.volumes ?? [] where !volume.usedBy.isEmpty && !volume.isMounted {
                places[volume.usedBy, default: []].append(node.id)
                if let service = volume.service { services.insert(service) }
            }
        }
    }

    /// In no particular order.
    func nodes(of slot: String) -> [NodeID] { places[slot] ?? [] }
}

/// A node that has volumes of a task; the best one is the greatest.
private struct VolumePlace: Comparable {
    let node: NodeID
    /// Constraints and platform let the task run there.
    var isFit = false
    /// The slot's last container had the volumes there.
    var isInUse = false
    /// The slot's last container ran there, possibly without the volumes.
    var isFormer = false
    /// The slot was the last to use the volumes, possibly as part of a service that was removed since.
    var isOwn = false
    var count = 0
    var usedAt = Timestamp.zero

    static func < (a: Self, b: Self) -> Bool {
        if a.isFit != b.isFit { return b.isFit }
        if a.isInUse != b.isInUse { return b.isInUse }
        if a.isOwn != b.isOwn { return b.isOwn }
        if a.isFormer != b.isFormer { return b.isFormer }
        return (a.count, a.usedAt, b.node) < (b.count, b.usedAt, a.node)
    }
}

extension ClusterTask {
    func mounts(anyOf names: [String]) -> Bool {
        spec.container.mounts.contains { $0.folderName.map(names.contains) ?? false }
    }

    fileprivate func expanded(_ names: [String], on node: Node) -> [String] {
        let place = NodeNames(node.id, node.description)
        return names.map { expanded($0, on: place) }
    }
}

public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Which node a volume belongs to. Nodes' reports lag behind the transfers, so the transfers take precedence.
extension ClusterTables {
    public var transfers: [VolumeTransfer] { cluster?.transfers ?? [] }

    /// Whether the volume is a directory of this node that its tasks may use: not a copy, unless it was handed over to
    /// the node, and not one that the node has handed over.
    func isOwn(_ volume: NodeVolume, of node: NodeID) -> Bool {
        if volume.isMounted { return false }
        if let copy = volume.copy { return transfers.contains { $0.id == copy.transfer && $0.phase.isHandedOver } }
        // A volume with the handover in its history has come back since.
        return !transfers.contains {
            $0.source == node && $0.phase.isHandedOver && $0.volumes.contains(volume.name)
                && volume.data?.identity.handovers.contains($0.id) != true
        }
    }

    /// The volumes that belong to the node, sorted by name.
    public func ownVolumes(of node: Node) -> [NodeVolume] { node.volumes.filter { isOwn($0, of: node.id) } }

    /// The nodes that a volume of this name belongs to, sorted by id.
    public func holders(ofVolume name: String) -> [Node] {
        nodes.sorted.filter { node in node.volumes.named(name).map { isOwn($0, of: node.id) } ?? false }
    }

    /// The services whose tasks would use the volume on that node, whether or not they have any tasks; sorted by id.
    public func services(naming volume: NodeVolume, on node: Node) -> [Service] {
        services.sorted.filter { service in
            volume.service == service.id
                || service.spec.task.container.mounts.contains { mount in
                    guard case .volume(let name, _, _) = mount.source else { return false }
                    // A name with placeholders stands for the volumes that the service's tasks have used.
                    return name == volume.name || name.contains("{{") && volume.isOf(service: service.spec.name)
                }
        }
    }

    /// The sorted names of the services that use a volume of this name, and whose placement excludes the node.
    public func services(naming name: String, barredFrom node: Node) -> [String] {
        // Only a node's report connects an anonymous volume, or a name with placeholders, to its service.
        let reported = holders(ofVolume: name).compactMap { $0.volumes.named(name) }
        let users = (reported + [NodeVolume(name: name, usedAt: .zero)]).flatMap { services(naming: $0, on: node) }
        return Set(users.filter { !node.satisfies($0.spec.task.placement) }.map(\.spec.name)).sorted()
    }

    /// The tasks of a slot, sorted by id.
    public func tasks(in slot: VolumeTransfer.Slot) -> [ClusterTask] {
        tasks(in: TaskSlot(service: slot.service, number: slot.number)).sorted { $0.id < $1.id }
    }

    /// The names of the directory volumes that the task uses or would use on the node, sorted. Anonymous ones count
    /// once the node has reported them.
    public func volumeNames(of task: ClusterTask, on node: Node) -> [String] {
        let place = NodeNames(node.id, node.description)
        let named = task.spec.container.mounts.compactMap(\.folderName).map { task.expanded($0, on: place) }
        let slotName = "\(task.serviceName).\(task.slot)"
        let ofSlot = node.volumes.filter { $0.service == task.serviceID && $0.usedBy == slotName }.map(\.name)
        return Set(named + ofSlot).filter { node.volumes.named($0)?.isMounted != true }.sorted()
    }

    /// The transfer to whose target the task must go, because its slot's volumes are there or are about to be.
    public func transfer(leading task: ClusterTask) -> VolumeTransfer? {
        let slot = VolumeTransfer.Slot(of: task)
        return transfers.last { transfer in
            // A task goes along with the volumes of the others in its network namespace.
            if transfer.phase == .switching, transfer.slots.contains(slot),
                services[task.serviceID].map(sharesNetwork) == true
            {
                return true
            }
            guard transfer.slots.contains(slot), let target = nodes[transfer.target],
                volumeNames(of: task, on: target).contains(where: transfer.volumes.contains)
            else { return false }
            if transfer.phase == .switching { return true }
            // If the source was just removed, the takeover is not stored yet.
            let isDue =
                transfer.phase.isSending && nodes[transfer.source] == nil
                && target.copy(for: transfer)?.dataTime != nil
            guard transfer.phase.isHandedOver || isDue, services[task.serviceID]?.spec.localVolumeTie != VolumeTie.none
            else { return false }
            // The volumes may have moved on since, while the slot had no task.
            let holders = transfer.volumes.flatMap(holders(ofVolume:)).map(\.id)
            guard isDue || holders.isEmpty || holders.contains(target.id) else { return false }
            // From its first container elsewhere on, the slot follows the nodes' reports again.
            return lastContainer(in: TaskSlot(of: task)).map { $0.nodeID == transfer.source } ?? true
        }
    }

    /// The move that will take the task's volumes away from its node.
    public func transfer(moving task: ClusterTask) -> VolumeTransfer? {
        transfers.first { $0.phase.isMoving && $0.source == task.nodeID && $0.slots.contains(.init(of: task)) }
    }

    /// Stand-ins for the tasks that sleeping and stopped services will start on the node because their volumes are there: each
    /// slot's last task, as if it had run on that node. They are never written.
    public func sleepers(on node: Node) -> [ClusterTask] {
        let stopped = stacks.sorted.filter { $0.stoppedAt != nil }.flatMap { services(ofStack: $0.name) }
        let idle = routedServices.filter { $0.isAsleep && !isStopped($0) } + stopped.filter { !$0.spec.mode.isJob }
        return idle.filter(waitsForVolumes).flatMap { service in
            Set(tasks(of: service.id).map(TaskSlot.init)).sorted().compactMap { slot in
                guard !tasks(in: slot).contains(where: \.isActive), var task = lastContainer(in: slot),
                    volumeNames(of: task, on: node).contains(where: node.hasOriginal), home(of: task) == node.id
                else { return nil }
                task.nodeID = node.id
                return task
            }
        }
    }

    fileprivate func waitsForVolumes(_ service: Service) -> Bool {
        service.spec.localVolumeTie == .firm || keepsTogether(service)
    }

    /// Whether draining the task's node moves its volumes. `VolumesLoop` then decides when the task stops.
    public func takesVolumesAlong(_ task: ClusterTask) -> Bool {
        guard let node = task.nodeID.flatMap({ nodes[$0] }), !node.volumes.isEmpty, task.slot > 0,
            let service = services[task.serviceID],
            service.movesVolumes(of: task, isIdle: service.isAsleep || isStopped(service), self),
            let group = Residents(of: node, self).group(around: volumeNames(of: task, on: node))
        else { return false }
        let users = Set(group.slots.map(\.service)).compactMap { services[$0] }
        let isOneReplica = Set(group.tasks.map(networkSlot)).count == 1
        return group.obstacle == nil
            && (group.slots.count == 1
                || users.allSatisfy { !$0.spec.isSticky && (isOneReplica || waitsForVolumes($0)) })
    }
}

extension Service {
    fileprivate func movesVolumes(of task: ClusterTask, isIdle: Bool, _ tables: ClusterTables) -> Bool {
        // A replica's successor would not wait for the node without end, so the volumes also move between two starts.
        if spec.hasReplicaVolumes { return task.isInPlace && !task.slotVolumes.isEmpty }
        guard !spec.isSticky, tables.waitsForVolumes(self) else { return false }
        return task.isActive ? task.status.state == .starting || task.status.state == .running : isIdle
    }
}

extension Node {
    /// The reported volumes and copies, sorted by name.
    public var volumes: [NodeVolume] { description?.volumes ?? [] }

    /// The aside volumes that expire, sorted by name. They count only where a user looks for data, or has chosen it.
    public var oldCopies: [NodeVolume] { description?.oldCopies ?? [] }

    /// The least advanced of the copies that this node reports for the transfer; nil if any is missing.
    public func copy(for transfer: VolumeTransfer) -> VolumeCopy? {
        let copies = transfer.volumes.compactMap { volumes.named($0)?.copy }.filter { $0.transfer == transfer.id }
        return copies.count == transfer.volumes.count ? copies.min { $0.stage < $1.stage } : nil
    }

    func hasAnyCopy(for transfer: VolumeTransfer) -> Bool {
        transfer.volumes.contains { volumes.named($0)?.copy?.transfer == transfer.id }
    }

    /// Whether the node reports a volume of this name that is not a copy.
    public func hasOriginal(_ name: String) -> Bool { volumes.named(name).map { $0.copy == nil } ?? false }
}

extension NodeVolume {
    /// `usedBy` has the form `SERVICE.SLOT`.
    public func isOf(service name: String) -> Bool {
        usedBy.split(separator: ".").dropLast().joined(separator: ".") == name
    }
}

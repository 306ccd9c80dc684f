import ClusterModel
import ClusterState
import Placing
import Primitives

/// Services with a volume for each replica, and tasks with several mounts: their operators, and the checks of their starts.
extension Simulation {
    static let mostReplicas: UInt64 = 3
    private static let mostMounts = 4

    // MARK: Operators

    /// Turns a new database into replicas that have a volume each: sticky servers, or the members of an unprotected cache.
    func replicate(_ spec: inout ServiceSpec) {
        guard case .volume(_, _, var definition) = spec.task.container.mounts[0].source,
            let database = spec.task.database
        else { return }
        spec.mode = .replicated(UInt64(chance.pick(2...Int(Self.mostReplicas))))
        spec.update.parallelism = UInt64(chance.pick(1...2))
        if options.isOfTakeovers || chance.percent(55) {
            spec.labels[SlotHomes.label] = "true"
            spec.task.networks = [NetworkAttachmentSpec(network: Self.network)]
        } else {
            spec.labels[SlotHomes.label] = nil
            spec.task.container.labels[TaskSpec.serverLabel] = nil
            spec.task.container.command = TaskSpec.cacheCommand
            definition = VolumeDefinition()
        }
        spec.task.container.mounts[0].source = .volume(
            name: "\(database)-\(TaskSpec.slotPlaceholder)", copiesImageContent: true, definition: definition)
    }

    /// Turns a new database into a program whose volume is not protected.
    func makeCache(of spec: inout ServiceSpec) {
        guard let database = spec.task.database else { return }
        (spec.labels, spec.update.order) = ([:], .stopFirst)
        spec.task.container.labels[TaskSpec.serverLabel] = nil
        spec.task.container.command = TaskSpec.cacheCommand
        spec.task.container.mounts[0].source = .volume(name: database, copiesImageContent: true)
    }

    /// Adds a new volume, with or without a name.
    func addMount(to spec: inout ServiceSpec) {
        guard spec.task.container.mounts.count < Self.mostMounts else { return }
        let folder = "wal-\(nextValue())"
        let name = spec.task.hasDataPerSlot ? "\(folder)-\(TaskSpec.slotPlaceholder)" : folder
        spec.task.container.mounts.append(
            Mount(source: .volume(name: chance.percent(35) ? "" : name, copiesImageContent: true), target: "/\(folder)")
        )
    }

    /// Scales a service with replicas, or gives a task another volume; nil if the operator does something else.
    func reshape(_ service: Service) -> [Change]? {
        if service.spec.task.hasDataPerSlot, chance.percent(20) {
            let replicas = UInt64(chance.pick(0...Int(Self.mostReplicas)))
            trace("operator: scale \(service.spec.name) to \(replicas)")
            return update(service) { $0.mode = .replicated(replicas) }
        }
        guard options.mountPercent > 0, !service.spec.task.isCache || service.spec.task.hasDataPerSlot,
            chance.percent(5)
        else { return nil }
        trace("operator: add a mount to \(service.spec.name)")
        // If the update pauses, the other volumes may move without this one, and its next task waits.
        badDay.hasBegun = true
        return update(service, addMount)
    }

    /// The slots that the service has, or gets again when it is scaled up.
    func slots(of service: Service) -> [UInt64] {
        service.spec.task.hasDataPerSlot ? Array(1...Self.mostReplicas) : [1]
    }

    /// Draws nothing for a single element, so that runs without replicas and further mounts do not depend on those.
    private func pickAny<Element>(_ elements: [Element]) -> Element? {
        elements.count > 1 ? chance.pick(elements) : elements.first
    }

    /// One of the volumes that the service's slots mount by name.
    func namedVolume(of service: Service) -> (name: String, database: String)? {
        let mounts = slots(of: service).flatMap(service.spec.task.dataMounts)
        return pickAny(mounts.compactMap { mount in mount.name.map { ($0, mount.database) } })
    }

    /// One of the volumes that the service's slots run on, or name.
    func usedVolume(of service: Service) -> String? {
        let isSimple = !service.spec.task.hasDataPerSlot && service.spec.task.container.mounts.count == 1
        let bound = service.volumeBindings.map(\.volume)
        return (isSimple ? bound.first : pickAny(bound)) ?? namedVolume(of: service)?.name
    }

    /// The mount for which an operator answers a waiting task: one whose data is not in place, if there is one.
    func awaitedMount(of task: ClusterTask, _ service: Service, _ tables: ClusterTables) -> SlotMount? {
        let all = SlotMount.all(of: service, in: tables).filter {
            $0.slot == task.slot || !service.spec.task.hasDataPerSlot
        }
        if service.spec.task.container.mounts.count == 1 { return all.first }
        let missing = all.filter { $0.binding != nil && $0.place(in: tables) == nil }
        return pickAny(missing.isEmpty ? all : missing)
    }

    /// The data that an operator chooses, on the node of the slot's other volumes if there is some; nil for `--empty`.
    func candidate(for mount: SlotMount, _ tables: ClusterTables) -> VolumeCandidate? {
        let all = mount.candidates(in: tables)
        let places = SlotMount.all(of: mount.service, in: tables)
            .filter { $0.slot == mount.slot && $0.target != mount.target }.compactMap { $0.place(in: tables)?.id }
        // In the calm phase, operators gather a slot's volumes on one node.
        let wanted = isCalm ? Array(places.prefix(1)) : places
        return chance.pick(places.isEmpty ? all : all.filter { wanted.contains($0.node.id) })
    }

    // MARK: Checks

    /// - Parameter tables: the state in which the leader's loops have decided on the changes.
    func checkDecisions(_ changes: [Change], in tables: ClusterTables) throws(Violation) {
        try sickness.check(changes, in: tables, coverage)
        if options.fullDataDisks > 0 { try RoomChecker.check(changes, in: tables, coverage) }
        for case .update(.task(let task), _) in changes
        where task.spec.isLooseReplica && task.nodeID != nil && tables.tasks[task.id]?.nodeID == nil {
            replicas.notePlacement(of: task, in: tables, at: now)
        }
        for case .update(.task(let task), _) in changes
        where task.spec.savesAtStop && task.desiredState == .running && tables.tasks[task.id]?.desiredState != .running
        {
            replicas.noteRelease(of: task, in: tables)
        }
    }

    func checkStart(of claim: SimulatedVolumes.Claim, on machine: SimulatedAgent) {
        let (task, writers) = (claim.task, machine.writers(of: claim.task.id))
        if let time = waits.restoredAt, task.meta.createdAt > time { waits.resumed.formUnion(writers.map(\.database)) }
        do throws(Violation) {
            try instants.checkStart(on: claim.names.compactMap { machine.volumes.folders[$0] }, coverage)
            for writer in writers {
                if task.spec.isLooseReplica {
                    try checkStart(ofReplica: writer, claim)
                } else {
                    noteStart(of: writer, claim)
                    checkStart(of: writer)
                }
            }
        } catch { fail(error) }
    }

    private func checkStart(ofReplica writer: DataChecker.Writer, _ claim: SimulatedVolumes.Claim) throws(Violation) {
        guard let name = claim.volumes.first(where: { $0.mount.database == writer.database })?.name else { return }
        trace("task \(writer.task) of \(writer.database) starts on node \(writer.node) with \(writer.content)")
        try replicas.checkStart(
            of: writer, on: name,
            isIntact: { [self] home in
                agent(home.node)?.volumes.folders[home.volume]?.content.contains(home.content) == true
            },
            coverage)
    }

    private func noteStart(of writer: DataChecker.Writer, _ claim: SimulatedVolumes.Claim) {
        guard let due = dataChecker.content(of: writer.database), due.origin == writer.content.origin else { return }
        if claim.task.slot > 1, claim.task.spec.hasDataPerSlot { coverage.note(.stickyReplicaKeptData) }
        if writer.volume == nil, claim.volumes.count > 1 { coverage.note(.anonymousVolumeKeptBesideOthers) }
    }

    /// Counts the handovers of replicas and of several volumes.
    func noteHandover(_ transfer: VolumeTransfer) {
        let isMove = transfer.phase != .takenOver
        if transfer.volumes.count > 1 { coverage.note(isMove ? .volumesMovedTogether : .volumesTookOverTogether) }
        if isMove, agent(transfer.source)?.fullDisk != nil { coverage.note(.movedOffFullDisk) }
        if transfer.slots.contains(where: { $0.number > 1 }) {
            coverage.note(isMove ? .replicaMoved : .replicaTookOver)
        }
    }
}

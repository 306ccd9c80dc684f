import AgentCore
import ClusterModel
import Primitives

/// The tasks' use of volumes: the shell of ``VolumeAdmission``, as `NodeVolumes` is on real machines.
extension SimulatedAgent {
    private static let pollInterval: Microseconds = 200_000
    /// How long a task waits for a transfer or another task to release its volume.
    private static let claimTimeout: Microseconds = 10_000_000

    /// Shorter than on real nodes, so that it ends within the calm phase.
    private static let arrivalTimeout: Microseconds = 120_000_000

    private enum Obstacle: Error {
        /// It may pass within `claimTimeout`.
        case busy(String, TaskCause)
        case refused(String, TaskCause)
        /// The volume is a copy that is about to be promoted.
        case arriving
    }

    /// The volumes of the running containers, sorted by task.
    var writers: [DataChecker.Writer] { writingTasks.flatMap(writers(of:)) }

    private var writingTasks: [TaskID] { volumes.claims.keys.filter { containers[$0]?.state == .running }.sorted() }

    /// One for each mount.
    func writers(of task: TaskID) -> [DataChecker.Writer] {
        guard let claim = volumes.claims[task] else { return [] }
        return claim.volumes.compactMap { name, mount in
            guard let content = volumes.folders[name]?.content else { return nil }
            return .init(
                task: task, service: claim.task.serviceID, database: mount.database, isServer: claim.task.spec.isServer,
                node: id, volume: mount.name, content: content, isForgotten: records[task]?.isForgotten == true)
        }
    }

    func isUsed(_ name: String, besides own: TaskID? = nil) -> Bool { use(of: name, besides: own) != .unused }

    func use(of name: String) -> SlotVolumes.Use { use(of: name, besides: nil) }

    private func use(of name: String, besides own: TaskID?) -> SlotVolumes.Use {
        let others = volumes.claims.filter { task, claim in
            guard task != own, claim.volumes.contains(where: { $0.name == name }), let container = containers[task]
            else { return false }
            return container.state == .running || container.state == .created && daemon?[task]?.phase != .ended
        }
        if others.isEmpty { return .unused }
        return others.allSatisfy { $1.task.desiredState < .running && containers[$0]?.state == .created }
            ? .prepared : .writer
    }

    func sharesSlotVolume(_ task: TaskID) -> Bool {
        volumes.claims[task]?.names.contains { volumes.folders[$0]?.isAnonymous == true && isUsed($0, besides: task) }
            ?? false
    }

    /// Lets each running container write once to all its volumes, whether or not the daemon is running.
    func writeToVolumes() {
        volumes.claims = volumes.claims.filter { containers[$0.key] != nil }
        for task in writingTasks where volumes.claims[task]?.task.spec.savesAtStop != true { write(as: task) }
    }

    func write(as task: TaskID) {
        for name in volumes.claims[task]?.names ?? [] where volumes.folders[name] != nil {
            volumes.folders[name]?.content.writes.append(world.nextWrite())
            volumes.folders[name]?.volume.data?.isWritten = true
        }
        let writers = writers(of: task)
        world.instants.noteStep(in: writers.map(\.content))
        for writer in writers {
            world.dataChecker.noteWrite(of: writer)
            world.replicas.noteWrite(of: writer)
        }
    }

    // MARK: Preparation and start

    /// Finishes the task's preparation, once its volume allows that.
    func claimVolume(of task: ClusterTask) {
        attempt { [self] () throws(Obstacle) in
            // A choice waits for the predecessor's end, so a successor claims its volume only at its start.
            for mount in task.dataMounts where task.desiredState < .running {
                if case .carryOut = admission(of: task, at: mount) { return createContainer(of: task) }
            }
            try claim(for: task)
            createContainer(of: task)
        } orFail: { [self] failure, cause in
            act { $0.onPrepared(task.id, .failure(failure), cause: cause, now: now, wallClock: wallClock) }
        }
    }

    func startOnceVolumeIsOwn(_ id: TaskID) {
        attempt { [self] () throws(Obstacle) in
            if let task = daemon?[id]?.task, containers[id] != nil {
                if let claim = volumes.claims[id], claim.task.desiredState < .running, hasOutdatedVolume(task, claim) {
                    volumes.claims[id] = nil
                }
                if volumes.claims[id] == nil { try claim(for: task) }
                for (name, mount) in volumes.claims[id]?.volumes ?? [] { try checkStart(of: task, on: name, at: mount) }
                noteStart(of: id)
            }
            started(id)
        } orFail: { [self] failure, cause in
            containers[id]?.state = .exited(128)
            act { $0.onStarted(id, .failure(failure), cause: cause, now: now, wallClock: wallClock) }
        }
    }

    private func attempt(
        waited: Microseconds = 0, _ body: @escaping () throws(Obstacle) -> Void,
        orFail fail: @escaping (Failure, TaskCause) -> Void
    ) {
        do throws(Obstacle) { return try body() } catch {
            switch error {
            case .busy where waited < Self.claimTimeout, .arriving where waited < Self.arrivalTimeout: break
            case .arriving: return fail(Failure(.failedPrecondition, "its volume has not arrived"), .other)
            case .busy(let text, let cause), .refused(let text, let cause):
                world.trace("agent \(description.hostname) refuses a task: \(text)")
                return fail(Failure(.failedPrecondition, text), cause)
            }
        }
        let life = life
        world.scheduler.after(Self.pollInterval) { [self] in
            if life == self.life { attempt(waited: waited + Self.pollInterval, body, orFail: fail) }
        }
    }

    private func binding(of task: ClusterTask, at mount: DataMount) -> VolumeBinding? {
        task.volumeBindings.first { mount.name == nil ? $0.target == mount.target : $0.volume == mount.name }
    }

    private func admission(of task: ClusterTask, at mount: DataMount) -> VolumeAdmission {
        VolumeAdmission(
            binding(of: task, at: mount),
            among: (Array(volumes.folders.values) + volumes.oldCopies.values).map(\.volume))
    }

    private func checkStart(of task: ClusterTask, on name: String, at mount: DataMount) throws(Obstacle) {
        if volumes.folders[name]?.volume.copy != nil {
            throw isArriving(name) ? .arriving : .refused("the volume \(name) has not arrived", .other)
        }
        if volumes.folders[name]?.isAnonymous == true, use(of: name, besides: task.id) == .writer {
            throw .busy("another task still writes to \(name)", .other)
        }
        guard [.start, .create].contains(admission(of: task, at: mount)),
            binding(of: task, at: mount)?.volume ?? name == name
        else {
            throw .refused("the volume \(name) has other data", .volumeMissing)
        }
    }

    private func claim(for task: ClusterTask) throws(Obstacle) {
        var claimed: [(name: String, mount: DataMount)] = []
        for mount in task.dataMounts { claimed.append((try claim(mount, for: task), mount)) }
        if !claimed.isEmpty { volumes.claims[task.id] = .init(task: task, volumes: claimed) }
    }

    /// - Returns: the volume's name.
    private func claim(_ mount: DataMount, for task: ClusterTask) throws(Obstacle) -> String {
        let (binding, user, database) = (
            binding(of: task, at: mount), "\(task.serviceName).\(task.slot)", mount.database
        )
        let name = mount.name ?? binding?.volume ?? anonymousVolume(for: task, at: mount.target)
        let target = mount.name == nil ? mount.target : ""
        if let binding, case .carryOut(let choice) = admission(of: task, at: mount) {
            try carryOut(choice, of: binding, target: target, for: database)
        }
        try checkClaimable(name, by: task)
        if case .refuse(let reason) = admission(of: task, at: mount) {
            world.coverage.note(.agentRefusedOtherData)
            throw .refused(reason.message(volume: name), .volumeMissing)
        }
        if volumes.folders[name] == nil, fullDisk != nil { throw .refused("no room for the volume \(name)", .other) }
        var folder = volumes.folders[name] ?? world.newFolder(name, for: database, target: target)
        (folder.volume.usedAt, folder.volume.usedBy, folder.volume.stack) = (wallClock, user, task.spec.stack)
        folder.volume.data?.origin = .task
        (folder.isOutlived, folder.isFilled) = (false, task.spec.fillsVolumes)
        if mount.name == nil,
            task.spec.container.holdsUnnamedDatabase(at: target) || task.protectedTargets.contains(target)
        {
            folder.volume.data?.isWritten = true
        }
        // A server's image declares its first mount as a `VOLUME`.
        if mount.name == nil || task.spec.isServer && mount.target == task.spec.container.mounts[0].target {
            folder.volume.service = task.serviceID
        }
        volumes.folders[name] = folder
        describeVolumes()
        return name
    }

    private func slotVolumes(of task: ClusterTask, at target: String) -> SlotVolumes {
        volumes.ofSlot("\(task.serviceName).\(task.slot)", of: task.serviceID, at: target, use: use)
    }

    /// Marks the volumes that a container's slot leaves for those on which it starts.
    private func noteStart(of task: TaskID) {
        for name in volumes.claims[task]?.names ?? [] {
            guard let folder = volumes.folders[name], folder.isAnonymous else { continue }
            let slot: SlotVolumes = volumes.ofSlot(like: folder.volume, use: use)
            for left in slot.outlived(byStartOn: name, use: { use(of: $0, besides: task) }) {
                volumes.folders[left]?.isOutlived = true
            }
        }
    }

    /// Marks the volumes of an ended container whose slot goes on with others.
    func noteEnd(of task: TaskID) {
        for ended in writers(of: task)
        where ended.volume == nil && volumes.claims[task]?.task.spec.isLooseReplica == true {
            for other in world.agents.flatMap(\.writers) where other.database == ended.database && other.task != task {
                let name = volumes.claims[other.task]?.volumes.first { $0.mount.database == other.database }?.name
                world.replicas.noteEnd(of: ended, outlivedBy: other, on: name)
            }
        }
        for name in volumes.claims[task]?.names ?? [] {
            guard let folder = volumes.folders[name], folder.isAnonymous,
                volumes.ofSlot(like: folder.volume, use: use).isOutlived(name, use: { use(of: $0, besides: task) })
            else { continue }
            volumes.folders[name]?.isOutlived = true
        }
    }

    /// The volume that the slot's former task has left, or a new name.
    private func anonymousVolume(for task: ClusterTask, at target: String) -> String {
        let name = slotVolumes(of: task, at: target).inherited(startsAfterFormer: task.desiredState < .running) {
            use(of: $0, besides: task.id)
        }
        return name ?? "anonymous-\(world.nextWrite().number)"
    }

    private func hasOutdatedVolume(_ task: ClusterTask, _ claim: SimulatedVolumes.Claim) -> Bool {
        claim.volumes.contains { name, mount in
            guard mount.name == nil, volumes.folders[name]?.isAnonymous == true else { return false }
            return slotVolumes(of: task, at: mount.target).outdates(name, bound: binding(of: task, at: mount)?.volume) {
                use(of: $0, besides: task.id)
            }
        }
    }

    private func checkClaimable(_ name: String, by task: ClusterTask) throws(Obstacle) {
        if let folder = volumes.folders[name] {
            if isArriving(name) || folder.volume.copy == nil && !folder.isLocked { return }
            throw .busy("the volume \(name) is a copy, or is being handed over", .other)
        }
        let isElsewhere = orders(for: name).contains {
            $0.slots.contains(.init(of: task)) && ($0.source == id) == $0.phase.isHandedOver
        }
        if isElsewhere { throw .busy("the data of the volume \(name) is on another node", .other) }
    }

    private func carryOut(
        _ choice: VolumeBinding.Choice, of binding: VolumeBinding, target: String, for database: String
    ) throws(Obstacle) {
        let name = binding.volume
        for name in [name, choice.source] {
            let isGivenUp = orders(for: name).contains { $0.source == id && $0.phase.isHandedOver }
            if isUsed(name) || isGivenUp || volumes.folders[name]?.isLocked == true {
                throw .busy("the volume \(name) is not at rest", .volumeMissing)
            }
        }
        let source =
            volumes.folders.removeValue(forKey: choice.source) ?? volumes.oldCopies.removeValue(forKey: choice.source)
            ?? world.newFolder(name, for: database, target: target, lineage: binding.identity.lineage)
        volumes.keepAside(name)
        let data = VolumeData(
            identity: binding.identity, isWritten: !target.isEmpty || !source.content.writes.isEmpty, target: target)
        volumes.folders[name] = .init(
            volume: NodeVolume(name: name, usedAt: wallClock, data: data), content: source.content,
            creation: world.nextWrite().number, refreshes: source.refreshes)
        world.coverage.note(source.isAnonymous && target.isEmpty ? .anonymousVolumeNamed : .choiceCarriedOut)
    }
}

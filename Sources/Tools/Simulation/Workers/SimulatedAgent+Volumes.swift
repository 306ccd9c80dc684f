import AgentCore
import ClusterModel
import Primitives

/// A node's part in moves and standby copies, and its tasks' use of volumes.
extension SimulatedAgent {
    private static let pollInterval: Microseconds = 200_000
    /// How long a task waits for the order that lets it use a copy.
    private static let orderTimeout: Microseconds = 10_000_000

    /// Nil until the daemon has its assignments.
    private var transfers: [VolumeTransfer]? {
        daemon?.volumeOrders?.sorted { $0.key < $1.key }.compactMap {
            if case .transfer(let order) = $0.value { order.transfer } else { nil }
        }
    }

    private func phase(of copy: VolumeCopy) -> VolumeTransfer.Phase? {
        transfers?.first { $0.id == copy.transfer }?.phase
    }

    /// The tasks whose containers run with the volume, sorted.
    func writers(of name: String) -> [TaskID] {
        volumes.claims.filter { $0.value == name && containers[$0.key]?.state == .running }.keys.sorted()
    }

    private func isUsed(_ name: String) -> Bool {
        volumes.claims.contains { task, claimed in
            guard claimed == name, let container = containers[task] else { return false }
            return container.state == .running || container.state == .created && daemon?[task]?.phase != .ended
        }
    }

    private func poll(_ body: @escaping () -> Void) {
        let life = life
        world.scheduler.after(Self.pollInterval) { [self] in if life == self.life { body() } }
    }

    // MARK: Tasks

    /// Finishes the task's preparation, once its volume allows that.
    func claimVolume(of task: ClusterTask, waited: Microseconds = 0) {
        guard let name = task.spec.container.mounts.first?.folderName else { return createContainer(of: task) }
        func reject(_ text: String) {
            let failure = Failure(.failedPrecondition, "the volume \(name) \(text)")
            act { $0.onPrepared(task.id, .failure(failure), now: now, wallClock: wallClock) }
        }
        let orders = (transfers ?? []).filter { $0.volumes.contains(name) }
        if let copy = volumes.folders[name]?.volume.copy {
            guard let phase = phase(of: copy), phase == .switching || phase.isHandedOver else {
                if waited >= Self.orderTimeout { return reject("is a copy") }
                return poll { [self] in claimVolume(of: task, waited: waited + Self.pollInterval) }
            }
        } else if volumes.folders[name]?.isLocked == true {
            return reject("is being handed over")
        } else if orders.contains(where: { $0.source == id && $0.phase.isHandedOver }) {
            return reject("was handed over")
        } else if volumes.folders[name] == nil {
            if orders.contains(where: { $0.target == id && !$0.phase.isHandedOver }) {
                return reject("has not arrived")
            }
            volumes.folders[name] = .init(volume: NodeVolume(name: name, usedAt: wallClock))
            world.dataChecker.noteCreation(of: name, on: id, by: task.id)
        }
        volumes.folders[name]?.volume.usedAt = wallClock
        volumes.folders[name]?.volume.usedBy = "\(task.serviceName).\(task.slot)"
        volumes.claims[task.id] = name
        describeVolumes()
        createContainer(of: task)
    }

    func startOnceVolumeIsOwn(_ task: TaskID) {
        guard let name = volumes.claims[task], let copy = volumes.folders[name]?.volume.copy else {
            return started(task)
        }
        if let phase = phase(of: copy), phase == .switching || phase.isHandedOver {
            return poll { [self] in startOnceVolumeIsOwn(task) }
        }
        let failure = Failure(.failedPrecondition, "the move of the volume \(name) was cancelled")
        containers[task]?.state = .exited(128)
        act { $0.onStarted(task, .failure(failure), now: now, wallClock: wallClock) }
    }

    func checkData(atStartOf task: TaskID) {
        guard let name = volumes.claims[task] else { return }
        world.trace("task \(task) starts on \(description.hostname) with \(name)")
        let writes = volumes.folders[name]?.writes ?? []
        world.checkData { checker throws(Violation) in
            try checker.checkStart(of: task, with: name, writes, on: id, world.coverage)
        }
    }

    /// Lets each running container write once, whether or not the daemon is running.
    func writeToVolumes() {
        volumes.claims = volumes.claims.filter { containers[$0.key] != nil }
        for name in Set(volumes.claims.values).sorted() {
            for task in writers(of: name) {
                volumes.folders[name]?.writes.append(VolumeWrite(task: task, time: wallClock))
                world.checkWrite(to: name, on: self)
            }
        }
    }

    // MARK: Orders

    /// Takes at most one step for each volume, so that crashes and reports fall between any two.
    func followVolumeOrders() {
        guard let transfers else { return }
        let before = volumes.described
        for name in volumes.folders.keys.sorted() {
            guard let folder = volumes.folders[name] else { continue }
            let orders = transfers.filter { $0.volumes.contains(name) }
            if orders.isEmpty, folder.volume.copy == nil, !folder.isLocked { continue }
            guard world.volumeChance.percent(60) else { continue }
            if let copy = folder.volume.copy {
                follow(orders.filter { $0.target == id }, withCopy: copy, of: name)
            } else {
                follow(orders.filter { $0.source == id }, withOriginal: name)
            }
        }
        if volumes.described != before { describeVolumes() }
        if !transfers.isEmpty || volumes.described != before { hasVolumeNews = true }
        guard hasVolumeNews, world.volumeChance.percent(40) else { return }
        hasVolumeNews = false
        reportVolumes()
    }

    private func follow(_ orders: [VolumeTransfer], withCopy copy: VolumeCopy, of name: String) {
        switch phase(of: copy) {
        case .switched, .finished, .takenOver: volumes.folders[name]?.volume.copy = nil
        case .standby, .copying, .switching: break
        case .cancelled: if !isUsed(name) { delete(name) }
        case nil:
            if isUsed(name) { return }
            if let order = orders.first(where: \.phase.isSending) {
                volumes.folders[name]?.volume.copy = VolumeCopy(transfer: order.id)
            } else if copy.stage >= .consistent {
                volumes.keepAside(name)
            } else {
                delete(name)
            }
        }
    }

    private func follow(_ orders: [VolumeTransfer], withOriginal name: String) {
        if let order = orders.first(where: \.phase.isHandedOver) {
            if isUsed(name) { return }
            if order.phase == .takenOver { volumes.keepAside(name) }
            if order.phase == .finished, volumes.folders[name]?.isLocked == true { delete(name) }
            return
        }
        let isSwitching = orders.contains { $0.phase == .switching }
        guard volumes.folders[name]?.isLocked == isSwitching else {
            volumes.folders[name]?.isLocked = isSwitching
            return
        }
        for order in orders where order.phase.isSending { send(name, for: order) }
    }

    private func send(_ name: String, for order: VolumeTransfer) {
        guard let target = world.agents.first(where: { $0.id == order.target }), let original = volumes.folders[name],
            max(cutOffUntil, target.cutOffUntil) <= world.now,
            target.transfers?.contains(where: { $0.id == order.id && $0.phase.isSending }) == true
        else { return }
        defer { target.describeVolumes() }
        guard var folder = target.volumes.folders[name], let copy = folder.volume.copy else {
            if target.isUsed(name) { return }
            target.volumes.keepAside(name)
            var volume = original.volume
            volume.copy = VolumeCopy(transfer: order.id)
            target.volumes.folders[name] = .init(volume: volume)
            return
        }
        guard copy.transfer == order.id, copy.stage != .final else { return }
        let isDue = copy.dataTime.map { $0 + order.interval <= wallClock } ?? (order.phase == .standby)
        if copy.stage == .partial {
            folder.writes = Array(original.writes.dropLast())
            folder.volume.copy?.stage = .caughtUp
        } else if order.phase == .switching ? !isUsed(name) : isDue {
            folder.writes = original.writes
            folder.volume.usedBy = original.volume.usedBy
            folder.volume.copy = VolumeCopy(
                transfer: order.id, stage: order.phase == .switching ? .final : .consistent, dataTime: wallClock)
        }
        target.volumes.folders[name] = folder
    }

    private func delete(_ name: String) {
        guard let folder = volumes.folders.removeValue(forKey: name), folder.isComplete else { return }
        world.trace("agent \(description.hostname) deletes \(name)")
        let isElsewhere = world.agents.contains { $0.volumes.contains(folder.writes) }
        world.checkData { checker throws(Violation) in
            try checker.checkDeletion(of: name, on: id, isElsewhere: isElsewhere, world.coverage)
        }
    }
}

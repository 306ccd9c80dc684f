import AgentCore
import ClusterModel
import NodeExchange
import Primitives

/// The state of a daemon's transfers, which ends with the daemon.
struct SimulatedTransfers {
    struct Sending {
        var status: SenderStatus
        /// When the last complete round began.
        var lastRound: Timestamp?
        var isFlushed = false
        var fault = ""
    }

    var sendings: [TransferID: Sending] = [:]
    /// Whether the tasks have ended for a shutdown or to leave.
    var isFlushing = false
}

/// A node's part in moves and standby copies, as `VolumeTransfers` plays it on real machines.
extension SimulatedAgent {
    private static let overdueInterval = Duration.seconds(30)

    /// Nil until the daemon has its assignments.
    private var orders: [VolumeTransfer]? {
        daemon?.volumeOrders?.sorted { $0.key < $1.key }.compactMap {
            if case .transfer(let order) = $0.value { order.transfer } else { nil }
        }
    }

    func orders(for name: String) -> [VolumeTransfer] { (orders ?? []).filter { $0.volumes.contains(name) } }

    /// Whether the volume is a copy that is about to become this node's.
    func isArriving(_ name: String) -> Bool {
        let copy = volumes.folders[name]?.volume.copy
        return orders(for: name).contains {
            $0.id == copy?.transfer
                && ($0.phase == .switching || $0.phase.isHandedOver && copy?.suffices(for: $0.phase) == true)
        }
    }

    /// Takes at most one step for each volume, so that crashes and reports fall between any two.
    func followVolumeOrders() {
        if fullDisk != nil { volumes.oldCopies = [:] }
        guard let all = orders else { return }
        transfers.sendings = transfers.sendings.filter { id, _ in
            all.contains { $0.id == id && $0.phase.isSending }
        }
        for folder in volumes.sorted {
            let name = folder.volume.name
            let orders = all.filter { $0.volumes.contains(name) }
            let outgoing = orders.filter { $0.source == id }
            publishSender(of: name, outgoing.filter(\.phase.isSending))
            if orders.isEmpty, folder.volume.copy == nil, !folder.isLocked { continue }
            guard world.volumeChance.percent(60) else { continue }
            if folder.isLocked, !outgoing.contains(where: { $0.phase == .switching || $0.phase.isHandedOver }) {
                volumes.folders[name]?.isLocked = false
            } else if let copy = folder.volume.copy {
                follow(orders.filter { $0.target == id }, withCopy: copy, in: folder)
            } else {
                follow(outgoing, withOriginal: folder)
            }
        }
        describeVolumes()
        if world.volumeChance.percent(40) { reportVolumes() }
    }

    // MARK: The source

    private func publishSender(of name: String, _ orders: [VolumeTransfer]) {
        var status: SenderStatus?
        var fault: String?
        for order in orders {
            var sending = transfers.sendings[order.id] ?? .init(status: SenderStatus(run: UInt64(life)))
            sending.status.idleSince =
                order.volumes.contains { isUsed($0) } ? nil : sending.status.idleSince ?? wallClock
            if let last = sending.lastRound, wallClock < last + order.interval + Self.overdueInterval {
                sending.status.overdueAt = nil
            } else if sending.status.overdueAt.map({ $0 + Self.overdueInterval <= wallClock }) ?? true {
                sending.status.overdueAt = wallClock
            }
            transfers.sendings[order.id] = sending
            if status == nil || order.phase == .standby { status = sending.status }
            if fault == nil || order.phase.isMoving { fault = sending.fault }
        }
        volumes.folders[name]?.volume.transferFault = fault ?? ""
        volumes.folders[name]?.volume.sender = status
    }

    private func follow(_ orders: [VolumeTransfer], withOriginal folder: SimulatedVolumes.Folder) {
        let name = folder.volume.name
        let handovers = orders.filter { $0.phase.isHandedOver && folder.identity?.handovers.contains($0.id) != true }
        if let order = handovers.first(where: { $0.phase != .switched }), !isUsed(name) {
            let isSealed = folder.seal.map { $0.run == order.sender?.run && $0.content == folder.content } ?? false
            let isCopied = order.phase == .takenOver ? isSealed && order.keptAs != nil : folder.isLocked
            if !isCopied || fullDisk != nil && order.phase == .takenOver {
                volumes.keepAside(name)
            } else if fullDisk != nil, order.keptAs != nil {
                // The manual lets a disk without room for the copy's marker delete the last copy but one.
                retire(name, by: nil)
            } else if let copy = order.keptAs {
                volumes.folders[name]?.volume.copy = copy
            } else {
                retire(name, by: order.id)
            }
        } else if !folder.isLocked, orders.contains(where: { $0.phase == .switching }) {
            volumes.folders[name]?.isLocked = true
        } else {
            for order in orders where order.phase.isSending { send(order) }
        }
    }

    /// Copies all volumes of the transfer at one moment.
    private func send(_ order: VolumeTransfer) {
        guard let target = world.agent(order.target), reachesWorkers, target.reachesWorkers,
            let sending = transfers.sendings[order.id], findsRoom(for: order, on: target)
        else { return }
        let originals = order.volumes.compactMap { volumes.folders[$0] }.filter { $0.volume.copy == nil }
        guard originals.count == order.volumes.count, !originals.contains(where: \.volume.isReverted) else { return }
        let held = originals.compactMap { target.beginCopy(of: $0, for: order.id) }
        guard held.count == originals.count, held.contains(where: { $0.transfer != order.id || $0.stage != .final })
        else { return }
        if let partial = held.firstIndex(where: { $0.stage == .partial }) {
            target.volumes.folders[order.volumes[partial]]?.volume.copy?.stage = .caughtUp
            return
        }
        let isDue =
            sending.lastRound.map {
                $0 + order.interval <= wallClock || sending.status.idleSince ?? $0 > $0
                    || transfers.isFlushing && !sending.isFlushed
            } ?? true
        let hasRounds = order.phase == .standby || held.contains { $0.dataTime != nil }
        let isReleased = originals.allSatisfy { $0.isLocked && !isUsed($0.volume.name) }
        guard order.phase == .switching ? isReleased : hasRounds && isDue else { return }
        var copy = VolumeCopy(
            transfer: order.id, stage: order.phase == .switching ? .final : .consistent, dataTime: wallClock)
        if transfers.isFlushing {
            copy.lastOfRun = sending.status.run
            for folder in originals { volumes.folders[folder.volume.name]?.seal = (copy.lastOfRun, folder.content) }
        }
        copy.refreshes = countRound(of: originals, isFinal: copy.stage == .final)
        for original in originals { target.store(original, as: copy) }
        transfers.sendings[order.id] = .init(
            status: sending.status, lastRound: wallClock, isFlushed: transfers.isFlushing)
    }

    /// Sets or clears the transfer's fault. A final copy needs no more room.
    private func findsRoom(for order: VolumeTransfer, on target: SimulatedAgent) -> Bool {
        let isRefused =
            target.fullDisk != nil
            && !order.volumes.allSatisfy { name in
                target.volumes.folders[name]?.volume.copy.map { $0.transfer == order.id && $0.stage == .final } ?? false
            }
        if isRefused, transfers.sendings[order.id]?.fault == "" {
            world.coverage.note(order.phase == .standby ? .refreshFoundFullDisk : .moveFoundFullDisk)
        }
        transfers.sendings[order.id]?.fault = isRefused ? RoomChecker.fault : ""
        return !isRefused
    }

    // MARK: The target

    /// - Returns: the copy to write to; nil if the session is refused, or has only made room.
    private func beginCopy(of original: SimulatedVolumes.Folder, for transfer: TransferID) -> VolumeCopy? {
        let name = original.volume.name
        let orders = orders(for: name)
        guard let order = orders.first(where: { $0.id == transfer && $0.phase.isSending }) else { return nil }
        if let folder = volumes.folders[name] {
            var reuse = CopyReuse.keepAside
            if let copy = folder.volume.copy {
                if orders.contains(where: { $0.id == copy.transfer && $0.id != transfer && !$0.keepsCopy }) {
                    return nil
                }
                reuse = CopyReuse(
                    copy, held: folder.identity, offered: original.identity,
                    isSameCreation: folder.creation == original.creation,
                    mark: folder.identity.map { RefreshMark(volume: name, identity: $0, refreshes: folder.refreshes) },
                    refreshes: original.refreshes, for: order)
            } else if folder.identity?.handovers.contains(transfer) == true
                || orders.contains(where: { $0.source == id && $0.keptAs != nil })
            {
                return nil
            }
            switch reuse {
            case .refresh: return folder.volume.copy
            case .overwrite: if folder.volume.copy?.transfer == transfer { return folder.volume.copy }
            case .keepAside where !isUsed(name): volumes.keepAside(name)
            case .keepAside, .refuse: return nil
            case .outdate(let mark):
                world.agent(order.source)?.compare(with: mark)
                return nil
            }
        }
        // An incomplete copy shows no moment of the volume.
        var torn = original
        torn.content.writes = original.content.writes.isEmpty ? [] : [world.nextWrite()]
        store(torn, as: VolumeCopy(transfer: transfer))
        return nil
    }

    private func store(_ original: SimulatedVolumes.Folder, as copy: VolumeCopy) {
        let name = original.volume.name
        let former = volumes.folders[name]
        var volume = NodeVolume(
            name: name, usedAt: former?.volume.usedAt ?? wallClock, usedBy: original.volume.usedBy,
            service: original.isAnonymous ? original.volume.service : former?.volume.service, copy: copy,
            data: original.volume.data)
        volume.stack = original.volume.stack
        volume.data?.origin = .task
        volumes.folders[name] = .init(
            volume: volume, content: original.content, creation: original.creation, isLocked: former?.isLocked ?? false,
            refreshes: max(copy.refreshes, former?.refreshes ?? 0))
        if let former, !original.content.contains(former.content) { world.checkRemoval(of: former, on: self, by: nil) }
    }

    private func follow(_ orders: [VolumeTransfer], withCopy copy: VolumeCopy, in folder: SimulatedVolumes.Folder) {
        let name = folder.volume.name
        guard let order = orders.first(where: { $0.id == copy.transfer }) else {
            if isUsed(name) || orders.contains(where: \.phase.isSending) { return }
            return folder.isComplete ? volumes.keepAside(name) : retire(name, by: copy.transfer)
        }
        if order.phase.isHandedOver, folder.isComplete, !copy.suffices(for: order.phase) {
            if !isUsed(name) { volumes.keepAside(name) }
        } else if order.phase.isHandedOver, folder.isComplete, let identity = folder.identity {
            world.checkPromotion(of: folder, by: order.id)
            if name == order.volumes.first { world.noteHandover(order) }
            volumes.folders[name]?.volume.copy = nil
            volumes.folders[name]?.volume.data?.identity = identity.after(order.id)
        } else if order.phase.isHandedOver || order.phase == .cancelled && !order.keepsCopy, !isUsed(name) {
            retire(name, by: order.id)
        }
    }

    private func retire(_ name: String, by transfer: TransferID?) {
        guard let folder = volumes.folders[name] else { return }
        if fullDisk == nil, let expiry = OldCopyRule.expiry(of: folder.volume, now: wallClock) {
            volumes.keepAside(name, until: expiry)
        } else {
            volumes.folders[name] = nil
        }
        world.checkRemoval(of: folder, on: self, by: transfer)
        world.checkOldCopy(of: folder, on: self)
    }
}

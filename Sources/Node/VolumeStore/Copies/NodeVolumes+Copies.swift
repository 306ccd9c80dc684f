package import ClusterMessages
package import ClusterModel
import Glibc
import LinuxSystem
import Logging
import NodeExchange
package import Primitives
import Synchronization

/// Copies of other nodes' volumes, and volumes that are being handed over. Both live in the volumes' directory, and a
/// marker file keeps containers from using them.
extension NodeVolumes {
    /// The phase of the transfer that a copy belongs to.
    private func phase(of name: String) -> VolumeTransfer.Phase? {
        let copy = catalog.copy(of: name)
        return transfers.withLock { $0.first { $0.transfer.id == copy?.transfer }?.transfer.phase }
    }

    /// Whether an order of the managers covers the volume, and its record is readable. Otherwise nothing may ever end
    /// its copy or its lock, and `volume rm --force` is the way out.
    func isInTransfer(_ name: String) -> Bool {
        transfers.withLock { $0.contains { $0.transfer.volumes.contains(name) } } && (try? folders.find(name)) != nil
    }

    /// Throws for a copy, and for a volume that is being handed over.
    package func checkUsable(_ name: String) throws(Failure) {
        if catalog.copy(of: name) != nil {
            throw Failure(
                .conflict,
                "the volume \(name) on this node is a copy of another node's, for a move or as a standby: "
                    + "\(Remedy.listClusterVolumes) on a manager shows where it belongs")
        }
        if catalog.isLocked(name) {
            throw Failure(.conflict, "the volume \(name) is moving to another node, or has moved there")
        }
    }

    /// Whether a move has given all of the volume's data to another node.
    public func hasMovedAway(_ name: String) -> Bool {
        let sent = transfers.withLock { $0.filter { $0.isSource }.map { $0.transfer } }
        return sent.contains { ($0.phase == .switched || $0.phase == .finished) && $0.volumes.contains(name) }
            && catalog.isLocked(name)
    }

    /// Whether a copy or a backup on another node has replaced this node's volume, which is not kept aside yet.
    package func isTakenOver(_ name: String) -> Bool {
        let ids = transfers.withLock { all in
            all.filter { $0.isSource && $0.transfer.phase == .takenOver && $0.transfer.volumes.contains(name) }
                .map(\.transfer.id)
        }
        guard !ids.isEmpty, catalog.copy(of: name) == nil, let identity = data(of: name)?.identity else { return false }
        // A restored cluster may repeat the order for a volume that has moved back since.
        return !ids.allSatisfy(identity.handovers.contains)
    }

    private func checkNotTakenOver(_ name: String) throws(Failure) {
        guard isTakenOver(name) else { return }
        let users = claims.activeUsers(of: name).map(\.name).joined(separator: ", ")
        throw Failure(
            .conflict,
            "another node has taken the volume \(name) over. The former data on this node is kept under another name "
                + "once no container has it" + (users.isEmpty ? "" : ": remove \(users)"))
    }

    /// Keeps a task from creating an empty volume in place of one that a transfer has taken from this node, or has
    /// failed to bring here.
    private func checkPresence(of name: String, for slot: VolumeTransfer.Slot?) throws(Failure) {
        guard let slot else { return }
        let isElsewhere = transfers.withLock { all in
            all.contains { transfer, isSource in
                transfer.volumes.contains(name) && transfer.slots.contains(slot)
                    && (isSource ? transfer.phase.isHandedOver : !transfer.phase.isHandedOver)
            }
        }
        if isElsewhere, try folders.find(name) == nil {
            throw Failure(.conflict, "the data of the volume \(name) is on another node")
        }
    }

    /// Runs `body` under the volume's lock in `turns`, once the container may claim the volume. A task may be prepared
    /// on a copy that is about to become the volume. It also waits for a moment, because its assignment may be faster
    /// than the order that came with it.
    func whenClaimable<Result: Sendable>(
        _ name: String, by user: VolumeUser, in slot: VolumeTransfer.Slot?, _ body: @Sendable () async throws -> Result
    ) async throws -> Result {
        let end = Clock.now + (user.kind == .task ? VolumeLimits.orderTimeout : .zero)
        while true {
            let result: Result? = try await turns.take(name) { [self] in
                let isArriving = phase(of: name).map { $0 == .switching || $0.isHandedOver } ?? false
                do throws(Failure) {
                    if !(isArriving && user.kind == .task) { try checkUsable(name) }
                    try checkPresence(of: name, for: slot)
                    if user.kind == .container { try checkNotTakenOver(name) }
                } catch {
                    if Clock.now >= end { throw error }
                    return nil
                }
                return try await body()
            }
            if let result { return result }
            try await Clock.sleep(for: VolumeLimits.handoverInterval)
        }
    }

    /// Waits until none of the container's volumes is a copy any more. Call before the start.
    package func awaitArrival(of container: String) async throws {
        let end = Clock.now + VolumeLimits.arrivalTimeout
        for claim in claims[container]?.claims ?? [] {
            while catalog.copy(of: claim.volume) != nil {
                let copy = catalog.copy(of: claim.volume)
                guard let phase = phase(of: claim.volume),
                    phase == .switching || phase.isHandedOver && copy?.suffices(for: phase) != false,
                    Clock.now < end
                else { throw Failure(.failedPrecondition, "the volume \(claim.volume) has not arrived on this node") }
                try await Clock.sleep(for: VolumeLimits.handoverInterval)
            }
        }
    }

    // MARK: Copies

    /// Creates the copy of a source's volume, or reuses an earlier one.
    ///
    /// - Returns: the copy's state; a complete one stays part of its earlier transfer until a round replaces it.
    package func beginCopy(of original: CopyStart.Volume, for order: VolumeTransfer) async throws -> VolumeCopy {
        let transfer = order.id
        let name = original.name
        try VolumeName.check(name)
        return try await turns.take(name) { [self] in
            let known = catalog.copy(of: name)
            if let volume = try folders.find(name) {
                let held = data(of: name)?.identity
                if known == nil, held?.handovers.contains(transfer) == true {
                    throw Failure(.conflict, "it has taken the volume \(name) over already")
                }
                var reuse = CopyReuse.keepAside
                // A copy whose disk is away may get its data back.
                if let known, (try? checkData(of: name)) != nil {
                    let count = try refreshes(of: name)
                    reuse = CopyReuse(
                        known, held: held, offered: original.identity,
                        isSameCreation: volume.created == original.createdAt,
                        mark: held.map { RefreshMark(volume: name, identity: $0, refreshes: count) },
                        refreshes: original.refreshes, for: order)
                }
                switch reuse {
                case .overwrite: try await setRefreshes(0, of: name)
                case .outdate(let mark): throw NewerCopy(mark: mark)
                case .refresh: if let known, known.transfer != transfer { return known }
                case .keepAside: try keepAside(volume)
                case .refuse: throw Failure(.conflict, "its copy of \(name) has other data than the volume has now")
                }
            }
            var copy = VolumeCopy(transfer: transfer)
            let definition = VolumeDefinition(labels: original.labels)
            if try folders.find(name) == nil {
                _ = try folders.make(name, definition, now: original.createdAt, isDurable: true, copy: copy)
            } else if let known, known.transfer == transfer, known.stage >= .consistent {
                copy = known
            } else {
                try folders.mark(name, as: copy)
                try folders.write(definition, created: original.createdAt, of: name)
            }
            catalog.note(user: original.usedBy, of: name)
            if let volume = try folders.find(name) { catalog.add(volume, copy: copy) }
            try inherit(original.identity ?? .initial(name: name, created: original.createdAt), copy: name)
            onChange()
            return copy
        }
    }

    /// Makes an earlier transfer's copy part of the one whose round is about to be applied to it.
    package func adopt(_ base: CopyJournal.Base, as copy: VolumeCopy) async throws {
        let name = base.original.name
        try await turns.take(name) { [self] in
            let present = catalog.copy(of: name)?.transfer
            guard present == base.transfer || present == copy.transfer else {
                throw Failure(.conflict, "its copy was removed")
            }
            try folders.mark(name, as: copy)
            try folders.write(
                VolumeDefinition(labels: base.original.labels), created: base.original.createdAt, of: name)
            catalog.note(user: base.original.usedBy, of: name)
            try inherit(base.original.identity, copy: name)
            if let volume = try folders.find(name) { catalog.add(volume, copy: copy) }
        }
    }

    /// Records the state of copies. Those that were removed or taken by another transfer stay as they are.
    package func note(_ copy: VolumeCopy, of names: [String]) async throws {
        for name in names {
            try await turns.take(name) { [self] in
                guard catalog.copy(of: name)?.transfer == copy.transfer else { return }
                try folders.mark(name, as: copy)
                catalog.change(name) { $0.copy = copy }
            }
        }
        onChange()
    }

    package enum CopyEnd {
        /// It becomes this node's volume.
        case promote
        /// It becomes an old copy if it has data to keep.
        case retire
        /// It is between two moments, and so of no use.
        case delete
        /// It is kept under another name if it is complete, and deleted otherwise.
        case abandon
    }

    /// Ends a transfer's copies.
    ///
    /// - Throws: ``Failure`` `conflict` while a task that was prepared on a copy has not ended.
    package func endCopies(of transfer: TransferID, named names: [String], _ end: CopyEnd) async throws {
        defer { onChange() }
        for name in names {
            try await turns.take(name) { [self] in
                guard let copy = catalog.copy(of: name), copy.transfer == transfer, let volume = try folders.find(name)
                else { return }
                switch end {
                // The managers decided by a report of a complete copy, which the node has lost and begun again since.
                case .promote where copy.stage < .consistent: try await delete(volume)
                // The node's disk has gone back to before the move's last round. The source still has all of the data.
                case .promote where phase(of: name).map(copy.suffices) == false: try keepAside(volume)
                case .promote:
                    try noteHandover(transfer, of: name)
                    try folders.reclaim(name)
                    try folders.mark(name, as: nil)
                    catalog.change(name) { $0.copy = nil }
                    report("create", volume)
                case .abandon where copy.stage >= .consistent: try keepAside(volume)
                case .retire: try await retire(volume)
                case .abandon, .delete: try await delete(volume)
                }
            }
        }
    }

    // MARK: Handing over

    /// Locks or unlocks a volume durably. Containers that have claimed it keep it.
    package func setLocked(_ isLocked: Bool, _ name: String) async throws {
        try await turns.take(name) { [self] in
            guard catalog.isLocked(name) != isLocked, try folders.find(name) != nil else { return }
            try folders.mark(name, isLocked: isLocked)
            catalog.setLocked(isLocked, name)
        }
    }

    /// Gives up a volume that another node owns now. It is kept aside unless that node has all of its data, and its lock
    /// or seal proves that nothing was written since.
    ///
    /// - Throws: ``Failure`` `conflict` while a container uses it.
    package func giveUp(_ name: String, after transfer: VolumeTransfer) async throws {
        try await turns.take(name) { [self] in
            guard catalog.copy(of: name) == nil, let volume = try folders.find(name) else { return }
            // A restored cluster may repeat the order for a volume that has moved back since.
            if data(of: name)?.identity.handovers.contains(transfer.id) == true { return }
            var isCopied = transfer.phase == .finished && catalog.isLocked(name)
            if transfer.phase == .takenOver, transfer.keptAs != nil, let run = transfer.sender?.run {
                try checkUnused(name)
                isCopied = await isSealed(name, inRun: run)
            }
            if !isCopied {
                let kept = try keepAside(volume)
                // A takeover without `sender` has no history, so this data would later pass for the newer one.
                if transfer.phase == .takenOver, transfer.dataTime != nil, transfer.sender == nil,
                    let former = data(of: kept), former.identity.generation > 0
                {
                    let first = VolumeIdentity(lineage: former.identity.lineage)
                    try identities.assign(first, former.origin, isWritten: former.isWritten, to: kept)
                }
            } else if let copy = transfer.keptAs {
                try checkUnused(name)
                // The lock ends with the order.
                do throws(Failure) { try folders.mark(name, as: copy) } catch {
                    guard error.code == .resourceExhausted else { throw error }
                    // After a takeover, nothing says that the target still has the data.
                    guard transfer.phase == .finished else {
                        try keepAside(volume)
                        return
                    }
                    // The target has all of the data, and a copy on a full disk could not be refreshed.
                    log.notice("the volume \(name) has moved, and this node's disk is too full to keep it as a copy")
                    return try await delete(volume)
                }
                catalog.change(name) { $0.copy = copy }
            } else {
                try await retire(volume)
            }
        }
        onChange()
    }

    package func checkUnused(_ name: String) throws(Failure) {
        let users = claims.activeUsers(of: name).map(\.name)
        guard users.isEmpty else {
            throw Failure(.conflict, "the volume \(name) is in use by \(users.joined(separator: ", "))")
        }
    }

    /// The caller must hold the name's lock in `turns`.
    package func delete(_ volume: Volume) async throws {
        try checkUnused(volume.name)
        defer { if !File.exists(folders.data(volume.name)) { report("destroy", volume) } }
        try await OwnThread.run("volumes") { [folders] in try folders.remove(volume.name) }
    }

    /// Renames a directory volume, so that no task finds it. The caller must hold the name's lock in `turns`.
    ///
    /// - Parameter expiry: makes it an old copy.
    /// - Returns: its new name.
    @discardableResult
    package func keepAside(_ volume: Volume, as name: String? = nil, until expiry: Timestamp? = nil) throws(Failure)
        -> String
    {
        try checkUnused(volume.name)
        guard volume.definition.isFolder else {
            throw Failure(.conflict, "this node has a volume \(volume.name) with a driver or options: remove it first")
        }
        let dataTime = catalog.copy(of: volume.name)?.dataTime
        let kept = try identities.renaming { () throws(Failure) in
            try folders.keepAside(volume, as: name, until: expiry, now: Clock.wallTime)
        }
        report("destroy", volume)
        report("create", kept)
        // Users choose between aside volumes by their times, and a copy is older than its original.
        if let dataTime { catalog.backdate(kept.name, to: dataTime) }
        log.notice(
            "the former data of the volume \(volume.name) is kept as \(kept.name)\(expiry == nil ? "" : " for a day")")
        if let warning = diskWarning(of: volume.name, keptAs: kept.name) { log.warning("\(warning)") }
        return kept.name
    }

    /// Nil unless a disk that was mounted at the volume's `_data` has gone aside with it.
    package func diskWarning(of name: String, keptAs kept: String) -> String? {
        guard (try? LocalMounts.isMounted(folders.data(kept))) == true else { return nil }
        return
            "the disk that was mounted at \(folders.data(name)) is now at \(folders.data(kept)), with the former data, "
            + "and the volume \(name) is on the disk of \(folders.path): change the disk's line in /etc/fstab"
    }

    /// Ends all transfers of a node that leaves its cluster, without deleting complete data.
    package func forgetTransfers() async throws {
        identities.follow([])
        for name in catalog.lockedNames { try await setLocked(false, name) }
        for (transfer, names) in catalog.copies {
            try await CopyJournal(of: transfer, in: self).recover()
            try await endCopies(of: transfer, named: names, .abandon)
        }
    }

    // MARK: Restoring

    /// A new empty directory on the volumes' file system, which the next daemon removes.
    package func stagingFolder() throws(Failure) -> String { try folders.makeStaging() }

    /// Makes `_data` in a staging folder a volume's data.
    ///
    /// - Parameter identity: that of the restored volume; nil starts a new lineage.
    /// - Returns: the name under which an existing volume is kept.
    /// - Throws: ``Failure`` `conflict` if that one is in use.
    package func install(
        _ staging: String, as name: String, labels: [String: String], identity: VolumeIdentity? = nil,
        usedBy: String = ""
    )
        async throws -> String?
    {
        try VolumeName.check(name)
        defer { onChange() }
        return try await turns.take(name) { [self] in
            try checkUsable(name)
            let former = try folders.find(name)
            // The slot that used the volume is to find it again.
            let user = usedBy.isEmpty ? catalog.list.named(name)?.usedBy ?? "" : usedBy
            let definition = VolumeDefinition(labels: (former?.definition.labels ?? [:]).merging(labels) { $1 })
            try await OwnThread.run("volumes") { [folders] in
                try VolumeIdentities.write(identity ?? .random(), .restore, in: staging)
                try folders.complete(staging, definition, now: Clock.wallTime)
            }
            let kept = try former.map { try keepAside($0) }
            try folders.install(staging, as: name)
            guard let volume = try folders.find(name) else { return kept }
            catalog.note(user: user, of: name)
            catalog.add(volume)
            report("create", volume)
            return kept
        }
    }

    package func setBackupStatus(_ status: BackupStatus?, of name: String) {
        catalog.change(name) { $0.backup = status }
        onChange()
    }
}

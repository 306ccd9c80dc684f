public import ClusterModel
import ClusterState
import LoopCore
public import NodeExchange
import Primitives

/// The rule for one path of a task, as `docs/data/volumes.md` describes it.
struct FolderRule {
    enum Verdict: Equatable {
        case use
        case create
        /// The node would reject the task.
        case lack
        case wait(FolderWait)
    }

    let need: PathNeed
    private let task: ClusterTask
    private let spec: ServiceSpec
    private let tables: ClusterTables
    /// The nodes that the task's placement allows, whatever their state; sorted.
    private let fitting: [NodeID]
    /// The records of this path, and for one that may be created, of the held folders above and below it.
    private var same: [StoredVolume] = []
    private var nested: [StoredVolume] = []
    /// The records that would be among those, if the task had not been released from them.
    private var released: [StoredVolume] = []
    private let now: Timestamp
    /// Whether several replicas run on one node and share the path, so that it holds them as it does a single one.
    private let isCommon: Bool
    /// The node on which the other replicas use the folder, if it is written.
    private var replicasNode: NodeID?
    private var answers = PathSurvey.Answers()
    /// The answers to ``comparisons(among:)``.
    var inventories = PathSurvey.Answers()
    /// The ids of those records whose folder may have files, or is about to get some.
    private var standing: Set<VolumeID> = []
    /// The records whose files the task must see.
    private var ties: [StoredVolume] = []
    /// The tie to the task's own data, which no other folder of the same path replaces unless it is an equal copy.
    private var ownData: StoredVolume?
    /// A fitting node that has the path, or may have it.
    private var holder: NodeID?

    /// - Parameter replicasNode: the node of the service's other tasks, unless they are leaving it.
    init(
        _ need: PathNeed, of task: ClusterTask, _ spec: ServiceSpec, fitting: [NodeID], records: [StoredVolume],
        place: CommonPlace, replicasNode: NodeID?, _ tables: ClusterTables, now: Timestamp
    ) {
        self.now = now
        isCommon = place.isOneNode && spec.commonFolders.contains(need.source)
        if case .folders(let written) = place, written.contains(need.source) { self.replicasNode = replicasNode }
        (self.need, self.task, self.spec, self.fitting, self.tables) = (need, task, spec, fitting, tables)
        for record in records where task.nodeID == nil || record.binding.node == task.nodeID {
            let own = path(on: record.binding.node)
            if record.name == own {
                // Replicas that once were spread have left these.
                if isCommon, !need.isOfSlot, record.service == spec.name, record.folder?.isSuperseded == true {
                    continue
                }
                same.append(record)
            } else if need.creation == .once, record.folder?.isHeld == true,
                record.name.hasPrefix(own + "/") || own.hasPrefix(record.name + "/")
            {
                nested.append(record)
            }
        }
        let left = (same + nested).filter(isReleased)
        released = left
        same.removeAll { left.contains($0) }
        nested.removeAll { left.contains($0) }
    }

    /// `volume release` frees a task from all that a node had by then. `stack rm` and `--new-volumes` free it only from
    /// a node that it cannot return to.
    private func isReleased(from record: StoredVolume) -> Bool {
        let node = record.binding.node
        let choice = same.first { $0.folder?.tie == .released && $0.binding.node == node && isOfSlot($0) }
        if record.folder?.tie == .released { return true }
        if let choice, choice.binding != record.binding || record.service != spec.name,
            record.meta.version <= choice.meta.version
        {
            return true
        }
        guard tables.isRuledOut(node, by: task.spec.placement), !awaitsBackup(of: record) else { return false }
        guard isLive(record) else { return true }
        guard let plan = tables.runningPlan(ofStack: spec.stack), plan.startsEmpty else { return false }
        return plan.services.contains { $0.name == spec.labels[ServiceSpec.hookLabel] ?? spec.name }
    }

    /// The records to store with an assignment to the node, so that a release outlasts its deployment.
    func releases(for node: NodeID) -> [StoredVolume] {
        released.filter { isOfSlot($0) && $0.binding.target == need.target && $0.binding.node != node }.compactMap {
            var record = $0
            record.folder?.release()
            return record == $0 ? nil : record
        }
    }

    var questions: [(node: NodeID, path: String)] {
        fitting.map { ($0, path(on: $0)) } + (same + nested).map { ($0.binding.node, $0.name) }
    }

    mutating func take(_ answers: PathSurvey.Answers) {
        self.answers = answers
        standing = Set((same + nested).filter(stands).map(\.id))
        guard spec.staysWithFolders else { return }
        let present = same.filter { standing.contains($0.id) }
        // A service without a record may be a removed one under another name.
        let isHeir = need.isProtected && spec.mode == .replicated(1) && !same.contains(where: isOwn)
        ties = present.filter { record in
            guard let folder = record.folder else { return false }
            if isOwn(record) { return need.isHeld(folder, by: spec) || holdsByWrites(record) }
            if holdsByWrites(record) { return true }
            let isInReach = record.service == spec.name || fits(record) || tables.nodes[record.binding.node] == nil
            return folder.isHeld && isInReach && (folder.isCreated || isHeir && !isLive(record))
        }
        let isSticky = need.isProtected && spec.isSticky && tables.services[task.serviceID]?.sticksToVolumes == false
        ownData = ties.first { record in
            guard spec.mode == .replicated(1) || isCommon && !need.isOfSlot, isOwn(record),
                record.folder?.use == .started
            else { return false }
            return isSticky || holdsByWrites(record)
        }
        // The empty folder of a failed attempt or of a removed stack does not count.
        let abandoned = same.filter { $0.folder?.isCreated == true && !standing.contains($0.id) }.map(\.binding.node)
        let holders = fitting.filter { node in
            if hasLeft(node) { return false }
            let state = state(on: node)
            return state.isUnmounted
                || state.content != .missing && !(state.content == .empty && abandoned.contains(node))
        }
        holder = holders.first { state(on: $0).content != .unknown } ?? holders.first
    }

    /// Whether the service has written to the folder on its only node, or has used one that another service writes to.
    private func holdsByWrites(_ record: StoredVolume) -> Bool {
        guard spec.mode == .replicated(1) || isCommon, spec.standbyInterval == nil, !isMutant("WRITES_IGNORED") else {
            return false
        }
        let node = record.binding.node
        let slot = TaskSlot(of: task)
        let isVacant = [.empty, .missing].contains(state(of: record).content) && !lacksDisk(on: node)
        let hasWrites = record.folder?.hasWrites == true
        guard isOwn(record) else {
            let last = isCommon ? tables.lastPlace(of: task.serviceID) : tables.lastContainer(in: slot)?.nodeID
            return hasWrites && !isVacant && isLive(record) && last == node
        }
        guard need.isHeldByWrites else { return false }
        let former = tables.tasks(in: slot).filter { $0.nodeID == node }
        // The ledger may not have stored a report yet.
        if hasWrites || former.contains(where: { $0.hasWritten(to: record, tables) }), !isVacant { return true }
        // A task may first write when a drain stops it.
        guard let home = tables.nodes[node], home.spec.availability == .drain, home.status.state == .ready,
            spec.update.order != .startFirst
        else { return false }
        return former.contains { $0.status.state == .running && tables.transfer(leading: task) == nil }
    }

    /// - Parameter sharesDisk: whether the node shows the files of another folder that was created for the task.
    func verdict(on node: NodeID, sharesDisk: Bool) -> Verdict {
        let state = state(on: node)
        if let replicasNode, isApart(node) { return wait(.shared, on: replicasNode) }
        let isHome = ties.contains { $0.binding.node == node }
        // A home that is merely slow must not lose its task to an outdated copy.
        if let slow = ties.first(where: {
            self.state(of: $0).content == .unknown && tables.nodes[$0.binding.node]?.isAvailable == true && fits($0)
        }), !isHome || state.content == .unknown {
            return wait(for: slow)
        }
        if state.content == .filled { return verdict(onFilesOf: node) }
        if isHome || need.creation == .once && state.content == .missing, lacksDisk(on: node) {
            return wait(.unmounted, on: node)
        }
        if state.content == .empty, followsVolumes, !lacksDisk(on: node) { return .use }
        if let full = ties.first(where: { self.state(of: $0).content == .filled }) { return wait(for: full) }
        if let tie = ties.first, !isHome {
            let isShared =
                sharesDisk && !need.isProtected
                || state.stamp != 0 && ties.contains { self.state(of: $0).stamp == state.stamp }
            return state.content == .empty && isShared ? .use : wait(for: tie)
        }
        guard state.content == .missing else {
            let isOpen = state.content == .unknown && need.creation == .once && !same.contains(where: isOwn)
            return isOpen && !isHome ? wait(.unanswered, on: node) : .use
        }
        let local = same.filter { $0.binding.node == node && standing.contains($0.id) }
        if need.creation == .always,
            local.contains(where: { isOwn($0) && $0.folder?.tie == .stopped && !awaitsBackup(of: $0) })
        {
            return .use
        }
        if isHome || need.creation == .once, let used = local.first(where: { $0.folder?.use == .started }) {
            return wait(for: used)
        }
        switch need.creation {
        case .never: return .lack
        case .always: return .use
        case .once:
            let verdict = local.isEmpty && spec.staysWithFolders ? firstCreation(on: node) : .create
            guard verdict == .create, spec.waitsForBackups, let folder = tables.awaitedFolder(around: path(on: node)),
                state.depth < folder.pathNames.count
            else { return verdict == .create ? waitForFile(on: node) ?? verdict : verdict }
            return wait(.onlyInBackup, on: node)
        }
    }

    /// Whether the task would have other files on the node than the other replicas. Even an equal copy would diverge.
    private func isApart(_ node: NodeID) -> Bool {
        guard let replicasNode, node != replicasNode else { return false }
        // A sticky replica returns to the folder that it had before it was scaled away.
        if need.isOfSlot, ties.contains(where: { isOwn($0) && $0.binding.node == node }) { return false }
        let state = state(on: node)
        let isOnShare = state.content == .filled && state.localID == 0
        return state.isFile || !isOnShare && !state.isSame(as: self.state(on: replicasNode))
    }

    /// Whether only `x-sticky` holds the task, and its volumes decide among the nodes that have the folder.
    private var followsVolumes: Bool {
        tables.services[task.serviceID]?.sticksToVolumes == true && ownData == nil
            && !task.spec.container.hasDatabaseFiles(at: need.target) && !ties.contains { $0.folder?.isCreated == true }
    }

    /// A new folder would take the place of a file that another service of the stack is about to write.
    private func waitForFile(on node: NodeID) -> Verdict? {
        guard need.expectsFile, let stack = spec.stack,
            now < task.meta.createdAt.past(at: now) + .seconds(FolderLimits.fileTimeoutSeconds)
        else { return nil }
        let folder = path(on: node).pathNames.dropLast()
        let specs = tables.services.sorted.map(\.spec) + (tables.runningPlan(ofStack: stack)?.specs ?? [])
        let own = spec.labels[ServiceSpec.hookLabel] ?? spec.name
        let writer = specs.first { other in
            guard other.stack == stack, other.name != own, !other.isHook else { return false }
            let written = other.task.container.mounts.filter { !$0.readOnly }.compactMap(\.hostPath)
            return written.contains { folder.starts(with: $0.pathNames) }
        }
        return writer.map { wait(.unwritten(by: $0.name), on: node) }
    }

    private func firstCreation(on node: NodeID) -> Verdict {
        if let record = same.first(where: { standing.contains($0.id) }) { return wait(for: record) }
        if let holder {
            let state = state(on: holder)
            return wait(
                state.isUnmounted ? .unmounted : state.content == .unknown ? .unanswered : .elsewhere, on: holder)
        }
        // Creating the folder would put a part of a held one on a second node, or bring a missing one back empty.
        let related = nested.filter { standing.contains($0.id) }
        for record in related {
            let isPresent = state(on: node).depth >= record.name.pathNames.count
            if record.binding.node == node {
                if !isPresent, record.folder?.use == .started { return wait(for: record) }
            } else if !isPresent || fits(record),
                !related.contains(where: { $0.name == record.name && $0.binding.node == node })
            {
                return wait(for: record)
            }
        }
        return .create
    }

    /// Whether the node shows the files of a folder that the cluster has created.
    func showsCreatedFiles(on node: NodeID) -> Bool {
        state(on: node).content == .filled && ties.contains { $0.folder?.isCreated == true }
    }

    var isReleased: Bool { !released.isEmpty }

    func wasUsed(on node: NodeID) -> Bool { ties.contains { $0.binding.node == node } }

    /// The record to store when the task is assigned to the node; nil if there is none, or it stays as it is.
    ///
    /// - Parameter task: this rule's task, or another of the same version without records of its own.
    func record(
        of task: ClusterTask, on node: NodeID, creates: Bool, among known: [StoredVolume], id: VolumeID, now: Timestamp
    )
        -> StoredVolume?
    {
        guard need.isRecorded || creates else { return nil }
        let former = need.record(of: task, on: node, among: known, tables, id: id)
        var folder = former.folder ?? BoundFolder()
        let state = state(on: node)
        if !standing.contains(former.id) {
            (folder.serviceID, folder.stack, folder.use) = (task.serviceID, spec.stack ?? "", .assigned)
            folder.leftOn = state.content == .empty || state.content == .missing ? nodeLeft(by: task, for: node) : ""
        }
        // A task that was released from its folder has no ties, and may still move to a copy.
        let isFree = !spec.staysWithFolders && state.content == .filled
        let left = released.filter { $0.name == former.name && $0.folder?.stack == folder.stack }
        let sources = (isFree ? same.filter(isOwn) : ties) + left
        if state.content == .filled, !sources.isEmpty, !sources.contains(where: { $0.binding.node == node }) {
            (folder.localID, folder.movedAt) = (state.localID, now)
        }
        if let origin = origin(ofMoveOf: task, to: node) {
            let isNamed = !folder.leftOn.isEmpty
            folder.cameFrom = isNamed || showsSameFiles(node, as: origin.binding.node) ? "" : origin.hostname
        }
        let relatives = same + nested.filter { $0.folder?.stack == folder.stack }
        let origins = sources + relatives.filter { $0.binding.node == node }
        folder.isCreated = creates || origins.contains { $0.folder?.isCreated == true }
        folder.isHeld = need.isHeld(folder, by: spec)
        if state.content == .filled, state.localID != 0 || state.isFile, ownData?.folder?.hasWrites == true {
            folder.hasWrites = true
        }
        if state.content != .unknown { folder.mountDepth = state.mountDepth }
        guard folder != former.folder else { return nil }
        var record = former
        record.folder = folder
        return record
    }

    /// The hostname of the slot's last node if that may have files; otherwise empty.
    private func nodeLeft(by task: ClusterTask, for node: NodeID) -> String {
        guard spec.staysWithFolders, !task.isOfJob, ties.isEmpty || followsVolumes else { return "" }
        let own = same.first { isOwn($0) && $0.binding.slot > 0 && $0.folder?.use == .started }
        guard let last = own?.binding.node ?? tables.placeOfBinds(of: task), last != node, !hasLeft(last),
            [.filled, .unknown].contains(state(on: last).content)
        else { return "" }
        return tables.nodes[last]?.hostname ?? own?.hostname ?? ""
    }

    /// The record of the folder that the task's predecessor has written to, if that is on another node and may have files.
    private func origin(ofMoveOf task: ClusterTask, to node: NodeID) -> StoredVolume? {
        guard need.isWritten, spec.staysWithFolders else { return nil }
        let used = same.filter {
            isOwn($0) && $0.name == path(on: node) && $0.folder?.use == .started && $0.folder?.isSuperseded == false
        }
        let ofSlot = used.first { need.isOfSlot && $0.binding.slot > 0 }
        // Replicas share their records, and their former tasks may be deleted.
        let home = ofSlot?.binding.node ?? tables.placeOfBinds(of: task)
        let last =
            used.first { $0.binding.node == home ?? node }
            ?? used.first { record in
                !tables.activeTasks(of: task.serviceID).contains { $0.nodeID == record.binding.node }
            }
        guard let last, last.binding.node != node, [.filled, .unknown].contains(state(of: last).content) else {
            return nil
        }
        return last
    }

    private func showsSameFiles(_ node: NodeID, as original: NodeID) -> Bool {
        if state(on: node).isSame(as: state(on: original)) { return true }
        guard let copy = inventory(on: node), let source = inventory(on: original) else { return false }
        return copy.matches(source)
    }

    // MARK: Copies

    private func inventory(on node: NodeID) -> FolderInventory? {
        inventories[node]?[PathState.inventoryPrefix + path(on: node)]?.inventory
    }

    /// The questions for the inventories of the copies that these nodes have, and of their originals.
    func comparisons(among nodes: [NodeID]) -> [(node: NodeID, path: String)] {
        nodes.filter { !isApart($0) }.flatMap { node -> [NodeID] in
            guard let original = original(ofCopyOn: node), !isBeingLeft(original), !isRefusedByCount(on: node, original)
            else { return [] }
            return state(of: original).content == .filled ? [node, original.binding.node] : [node]
        }.map { ($0, PathState.inventoryPrefix + path(on: $0)) }
    }

    /// Whether a look at the top of both folders shows that the copy is refused, so that neither has to be read.
    private func isRefusedByCount(on node: NodeID, _ original: StoredVolume) -> Bool {
        let counts = [state(on: node).entryCount, state(of: original).entryCount]
        return !counts.contains(0) && counts[0] != counts[1] && state(of: original).content == .filled
            && needsEqualCopy(on: node, of: original)
    }

    /// Constraints that exclude the original's node may lead to other files on purpose.
    private func needsEqualCopy(on node: NodeID, of original: StoredVolume) -> Bool {
        (fits(original) || original.folder?.isCreated == true) && !isInUse(on: node)
    }

    /// The folder that tasks have used last, if the node has other files at that path, on a disk of its own.
    private func original(ofCopyOn node: NodeID) -> StoredVolume? {
        let (own, used) = (state(on: node), ties.filter { $0.folder?.use == .started })
        if ownData != nil, isInUse(on: node) { return nil }
        guard own.content == .filled, own.localID != 0,
            let last = ownData ?? used.max(by: { ($0.folder?.movedAt ?? .zero) < ($1.folder?.movedAt ?? .zero) }),
            let folder = last.folder, last.binding.node != node, folder.movedAt != .zero || !isInUse(on: node),
            own.localID != folder.localID, own.localID != state(of: last).localID
        else { return nil }
        // A rollback leads from a new start back to the released files, which are no copy.
        if hasLeft(node), !fits(last), folder.movedAt == .zero { return nil }
        // Any other folder may differ between nodes on purpose, unless its task has had to wait for it.
        let isData = folder.isCreated || folder.hasWrites || ownData != nil || isOfDatabase
        return isData || task.status.cause == .folderUnavailable ? last : nil
    }

    private var isOfDatabase: Bool { task.spec.container.hasDatabaseFiles(at: need.target) }

    private func isInUse(on node: NodeID) -> Bool {
        let local = same.filter { $0.binding.node == node && isLive($0) }
        guard let data = ownData?.folder else { return wasUsed(on: node) || local.contains { $0.service == spec.name } }
        // Another service's folder counts only if that service has followed a copy, and may have written to it since.
        return local.contains { record in
            guard let folder = record.folder, folder.use != .refused else { return false }
            return isOwn(record) || folder.mayHoldTask && folder.movedAt > max(data.since, data.movedAt)
        }
    }

    /// Whether a drain has yet to stop the slot's task, or another that may write to the folder until then.
    private func isBeingLeft(_ original: StoredVolume) -> Bool {
        let home = original.binding.node
        guard tables.nodes[home]?.spec.availability == .drain, [.filled, .empty].contains(state(of: original).content)
        else { return false }
        return tables.tasks(on: home).contains { other in
            guard other.status.state == .running else { return false }
            return TaskSlot(of: other) == TaskSlot(of: task)
                || other.spec.container.mounts.contains { !$0.readOnly && $0.hostPath?.plainPath == original.name }
        }
    }

    /// A copy takes the task if it equals its original. Without an original, it must be finished and not outdated.
    private func verdict(onFilesOf node: NodeID) -> Verdict {
        // A single file has no inventory. Its copy has the same size and time.
        if state(on: node).isFile, let data = ownData, !isInUse(on: node), data.binding.node != node {
            if state(of: data).content == .unknown || isBeingLeft(data) { return self.wait(for: data) }
            if state(on: node).isSame(as: state(of: data)) { return .use }
            return self.wait(for: data, .copy(on: tables.nodes[node]?.hostname ?? "", .different))
        }
        guard let record = original(ofCopyOn: node), let folder = record.folder else { return .use }
        if isBeingLeft(record) { return self.wait(for: record) }
        func wait(_ fault: FolderWait.CopyFault) -> Verdict {
            self.wait(for: record, .copy(on: tables.nodes[node]?.hostname ?? "", fault))
        }
        if isRefusedByCount(on: node, record) { return wait(.different) }
        guard let copy = inventory(on: node) else { return wait(.unread) }
        if state(of: record).content == .filled {
            guard let original = inventory(on: record.binding.node) else { return wait(.unread) }
            if copy.matches(original) {
                return copy.timeSum != original.timeSum && copy.isChanging && !isInUse(on: node)
                    ? wait(.changing) : .use
            }
            if needsEqualCopy(on: node, of: record) { return wait(.different) }
        }
        if copy.writtenAt < folder.movedAt { return wait(.outdated) }
        if isInUse(on: node) { return .use }
        if copy.isChanging { return wait(.changing) }
        // The operator may keep a folder of their own mirrored, as with DRBD, so that the task fails over unasked.
        // A checkout looks the same, so only a database's files count as a mirror of written ones.
        let isMirror =
            !folder.isCreated && (ownData == nil || isOfDatabase) && (copy.writtenAt > folder.since || !fits(record))
        let isRemoved = tables.nodes[record.binding.node] == nil
        let hasRejoined = isRemoved && record.hostname == tables.nodes[node]?.hostname
        if isMirror || hasRejoined, copy.changedAt < task.meta.createdAt { return .use }
        // An earlier copy must not replace an original that may return.
        return copy.sealedAt > (isRemoved ? .zero : task.meta.createdAt) ? .use : wait(.unsealed)
    }

    // MARK: Records and answers

    func path(on node: NodeID) -> String { need.path(for: task, on: node, tables) }
    func state(on node: NodeID) -> PathState { answers[node]?[path(on: node)] ?? .blank }
    private func state(of record: StoredVolume) -> PathState { answers[record.binding.node]?[record.name] ?? .blank }
    private func fits(_ record: StoredVolume) -> Bool { fitting.contains(record.binding.node) }
    private func isLive(_ record: StoredVolume) -> Bool { tables.hasUser(of: record) }
    func hasLeft(_ node: NodeID) -> Bool { released.contains { $0.binding.node == node && isOfSlot($0) } }

    private func isOfSlot(_ record: StoredVolume) -> Bool {
        record.service == spec.name && record.binding.slot == (need.isOfSlot ? task.slot : 0)
    }

    private func awaitsBackup(of record: StoredVolume) -> Bool {
        spec.waitsForBackups && tables.awaitedFolder(around: record.name) != nil
    }

    /// A service's only task may get another slot when it is scaled or deployed again.
    private func isOwn(_ record: StoredVolume) -> Bool {
        guard record.service == spec.name else { return false }
        return record.binding.slot == task.slot || !need.isOfSlot
            || spec.mode == .replicated(1) && !same.contains { $0.service == spec.name && $0.binding.slot == task.slot }
    }

    private func stands(_ record: StoredVolume) -> Bool {
        guard let folder = record.folder else { return false }
        let state = state(of: record)
        if state.content == .filled || folder.use == .started && isLive(record) { return true }
        if folder.use == .refused { return false }
        if tables.nodes[record.binding.node] == nil { return folder.isHeld }
        if folder.isHeld, state.content == .missing, record.hasLostDisk(by: state) { return true }
        // A record that differs from the stored one belongs to a task that this round has assigned.
        return state.content == .unknown || state.isUnmounted || tables.volumes[record.id] != record
            || tables.tasks(of: folder.serviceID).contains {
                $0.nodeID == record.binding.node && !$0.isUnassigned && !$0.isGone
            }
    }

    /// Whether fstab or an earlier start shows that a disk is missing below the path.
    private func lacksDisk(on node: NodeID) -> Bool {
        let state = state(on: node)
        return state.isUnmounted
            || same.contains { $0.binding.node == node && standing.contains($0.id) && $0.hasLostDisk(by: state) }
    }

    private func wait(for record: StoredVolume, _ known: FolderWait.Reason? = nil) -> Verdict {
        let (node, state) = (record.binding.node, state(of: record))
        var reason = FolderWait.Reason.elsewhere
        if state.content == .missing, record.folder?.use == .started {
            reason = .gone(isFinal: record.folder?.serviceID == task.serviceID)
        }
        if [.missing, .empty].contains(state.content), record.name == path(on: node), lacksDisk(on: node) {
            reason = .unmounted
        }
        let hostname = tables.nodes[node]?.hostname ?? record.hostname
        return .wait(FolderWait(reason: known ?? reason, path: record.name, node: node, hostname: hostname))
    }

    private func wait(_ reason: FolderWait.Reason, on node: NodeID) -> Verdict {
        .wait(
            FolderWait(reason: reason, path: path(on: node), node: node, hostname: tables.nodes[node]?.hostname ?? ""))
    }
}

extension StoredVolume {
    /// Whether the folder was on a file system that is not mounted now. A missing mount point was deleted instead.
    public func hasLostDisk(by state: PathState) -> Bool {
        guard state.content != .unknown, let depth = folder?.mountDepth, depth > state.mountDepth else { return false }
        return state.content != .missing || depth != name.pathNames.count
    }
}

extension FolderInventory {
    /// A copy that has not kept the files' times has later ones.
    fileprivate func matches(_ original: FolderInventory) -> Bool {
        digest == original.digest
            && (timeSum == original.timeSum || timeSum > original.timeSum && writtenAt >= original.writtenAt)
    }
}

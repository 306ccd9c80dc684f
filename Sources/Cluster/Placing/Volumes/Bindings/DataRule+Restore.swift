import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Signs of data that no binding leads to.
extension DataRule {
    /// Why a task waits after the cluster was restored: its data may have gone to a node that has not reported yet.
    ///
    /// - Parameters:
    ///   - bindings: the slot's bindings that no user has chosen since the restore.
    ///   - canChoose: whether `volume use` can end the wait.
    func doubt(about bindings: [VolumeBinding], canChoose: Bool = true) -> VolumeWait.Reason? {
        guard let unheard = index?.unheard, let restoredAt = unheard.compactMap({ $0.description?.restoredAt }).max()
        else { return nil }
        let home = bindings.first?.node
        if hasRun(sinceRestoreOf: unheard, on: home) { return nil }
        if !bindings.isEmpty, bindings.allSatisfy({ isOwn($0, ofNodeCreatedAt: restoredAt) }) { return nil }
        let names = bindings.map(\.volume) + task.spec.container.mounts.compactMap(\.folderName)
        let isProtected = (names + [""]).contains { tables.isProtected($0, by: [service.spec]) }
        if service.meta.createdAt > restoredAt, !isProtected { return nil }
        let standbys = tables.transfers.filter { transfer in
            transfer.source == home && bindings.contains { transfer.volumes.contains($0.volume) }
        }.map(\.target)
        // The volume may have been created after the backup, on any node.
        let isAnywhere =
            canChoose && home == nil && service.meta.createdAt < restoredAt
            && task.meta.createdAt < restoredAt + OrchestrationLimits.orphanDelay
        // A node that is down in the backup may have returned after it, but it may also be off for good.
        func mayHaveIt(_ node: Node) -> Bool {
            if bindings.isEmpty { return node.description?.volumes != nil }
            return bindings.flatMap { namesakes($0.volume) + relatives(of: $0) }.contains { $0.node == node.id }
        }
        let awaited = unheard.filter { node in
            guard node.id != home, fits(node.id) else { return false }
            return node.status.state != .down || standbys.contains(node.id)
                || (node.status.since < restoredAt ? isProtected && mayHaveIt(node) : isAnywhere)
        }
        return awaited.isEmpty ? nil : .unheard(awaited.map(\.hostname))
    }

    /// Whether tasks have used the volume on the machine that restored the cluster, and nothing could have taken over.
    private func isOwn(_ binding: VolumeBinding, ofNodeCreatedAt restoredAt: Timestamp) -> Bool {
        guard let node = tables.nodes[binding.node], node.meta.createdAt == restoredAt, node.manager != nil,
            let found = usable(binding.volume, on: node.id)
        else { return false }
        // The machine's former node keeps the volumes that the restore did not claim. Once it is removed, nothing tells.
        let former = tables.nodes.sorted.filter { $0.id != node.id && $0.hostname == node.hostname }
        if former.isEmpty || former.contains(where: { $0.hasOriginal(binding.volume) }) { return false }
        return found.data.origin == .task && !tables.mayHaveLeft(found.volume, node)
    }

    /// Whether the slot has had a container since the restore, or one that ran on through it. No other node has taken
    /// over then.
    func hasRun(sinceRestoreOf unheard: [Node], on home: NodeID?) -> Bool {
        guard let restoredAt = unheard.compactMap({ $0.description?.restoredAt }).max(),
            let last = tables.lastContainer(in: TaskSlot(of: task))
        else { return false }
        let hasEndedByItself =
            last.status.state == .complete || [.nonZeroExit, .outOfMemory, .unhealthy].contains(last.status.cause)
        // After an end before the restore, the former managers may have moved the volume. A node reports such an end
        // on its return, and if its clock is wrong, the end gets the time of that report.
        let returnedAt = max(restoredAt, last.nodeID.flatMap { tables.nodes[$0] }?.status.since ?? restoredAt)
        let hasEndedSince = last.status.timestamp > returnedAt + OrchestrationLimits.firstReportsTime
        // A task whose successor was created while its node was away runs only according to the backup.
        let node = last.nodeID.flatMap { tables.nodes[$0] }
        let isSuccessor = task.id != last.id && tables.tasks[task.id] != nil
        let isConfirmed = last.isActive && !isSuccessor || node?.isHeard == true && returnedAt <= task.meta.createdAt
        let hasRunOn = last.status.state == .running && isConfirmed || hasEndedByItself && hasEndedSince
        return last.meta.createdAt > restoredAt || last.nodeID == home && hasRunOn
    }

    /// Other data that the slot has run on after the backup from which the cluster was restored.
    func replacement(of present: ReportedVolume, boundAs binding: VolumeBinding) -> ReportedVolume? {
        guard index != nil else { return nil }
        // A binding without the mark of a restore recognizes only the choice of an empty volume.
        let marks = [present.identity.replacementMark, binding.identity.replacementMark]
        if let known = binding.restore?.known,
            let renamed = index?.replacements(markedBy: marks).first(where: { other in
                other.hasData && !known.contains(other.identity) && !isOfOtherSlot(other, than: present)
            })
        {
            return renamed
        }
        return namesakes(present.volume.name).first { other in
            let isReplacement =
                binding.restore.map {
                    other.hasData && other.data.origin == .task && !$0.known.contains(other.identity)
                }
                ?? (other.volume.copy == nil && other.identity.handovers.contains(where: marks.contains)
                    && fits(other.node))
            return isReplacement && other.diverges(from: present.identity) && !isOfOtherSlot(other, than: present)
        }
    }

    /// A restored cluster has started the slot, and learns only now that its data had gone to another node. Each of the
    /// two volumes has writes that the other lacks, although their identities say that one continues the other.
    func forked(_ binding: VolumeBinding) -> Verdict? {
        guard index != nil, binding.restore == nil, !tables.isRemoved(binding),
            usable(binding.volume, on: binding.node)?.identity ?? binding.identity == binding.identity,
            let other = originals(named: binding.volume).first(where: { other in
                other.identity.relation(to: binding.identity) == .descendant && other.data.origin == .task
                    && !isOfOtherSlot(other, than: nil)
            }),
            !tables.transfers.contains(where: {
                $0.source == binding.node && $0.phase.isHandedOver && $0.volumes.contains(binding.volume)
            })
        else { return nil }
        let tasks = tables.tasks(in: TaskSlot(of: task))
        // The scheduler may have sent the slot to a backup that a user has restored there.
        if tasks.contains(where: { $0.volumeBindings.contains { $0.identity == other.identity } }) { return nil }
        // A backup from before the slot's first start has no binding to mark.
        let restoredAt = restorer?.meta.createdAt
        let hasRun = tasks.contains { task in
            let isAfterRestore = task.status.container != nil && restoredAt.map { task.meta.createdAt >= $0 } == true
            return task.nodeID == binding.node
                && task.volumeBindings.contains {
                    ($0.restore != nil || isAfterRestore) && $0.identity == binding.identity
                }
        }
        return hasRun ? .wait(.forked(on: hostname(other.node))) : nil
    }

    /// The manager that has last restored or recovered the cluster; nil if none has, or it is no manager any more.
    private var restorer: Node? {
        guard let lineage = tables.cluster?.lineage, lineage != 0 else { return nil }
        return tables.nodes.sorted.first { $0.manager?.raftID == lineage }
    }

    /// The anonymous volumes that a new service would have inherited under its former name. A service counts as renamed
    /// if it appears while the tasks of a removed one, of the same stack and image, are still ending.
    func proposals() -> [VolumeBinding] {
        guard let orphans = index?.orphans, !orphans.isEmpty, !task.spec.stack.isEmpty,
            case let bound = service.volumeBindings.filter({ $0.slot == task.slot }),
            // The former task's node may report a further volume while the slot waits for a choice.
            bound.isEmpty || bound.contains(where: { $0.kind == .proposed }),
            tables.tasks(in: TaskSlot(of: task)).allSatisfy(\.isUnassigned)
        else { return [] }
        return orphans.filter { orphan in
            guard isUsable(orphan), let owner = orphan.volume.service,
                !bound.contains(where: { $0.target == orphan.data.target })
            else { return false }
            let former = tables.tasks(of: owner)
            if former.contains(where: { isOtherProgram($0.spec.container, at: orphan.data.target) }) { return false }
            return former.contains {
                $0.serviceName != task.serviceName && orphan.volume.usedBy == "\($0.serviceName).\(task.slot)"
                    && $0.spec.stack == task.spec.stack && $0.imageRepository == task.imageRepository
            }
        }.sorted { a, b in
            // After a restore, a node that is not heard yet may still be listed with a volume that has moved on.
            (a.volume.name, b.identity.generation, a.node) < (b.volume.name, a.identity.generation, b.node)
        }.map { orphan in
            var binding = orphan.binding(slot: task.slot, target: orphan.data.target)
            binding.kind = .proposed
            return binding
        }
    }

    /// Whether the container has asked for a volume that this task does not mount, for another command.
    private func isOtherProgram(_ other: ContainerSpec, at target: String) -> Bool {
        let own = task.spec.container
        return other.command + other.arguments != own.command + own.arguments && !own.servesDatabase(at: target)
            && other.mounts.contains { $0.bindingTarget == target }
            && !own.mounts.contains { $0.bindingTarget == target }
    }

    /// The data that a database may have got under other names, if the cluster's backup is older than its first start:
    /// a server of its stack has written it, and the cluster knows of no use for it.
    func proposalAfterRestore() -> [VolumeBinding] {
        let (container, stack) = (task.spec.container, task.spec.stack)
        guard let index, service.volumeBindings.isEmpty, container.runsDatabaseServer,
            case let mount = container.mounts.first(where: { container.servesDatabase(at: $0.target) }),
            container.hasUnnamedDatabase || mount?.isBindable == true,
            tables.tasks(in: TaskSlot(of: task)).allSatisfy({ $0.volumeBindings.isEmpty && $0.status.state != .running }
            ),
            let restorer,
            service.meta.createdAt <= restorer.meta.createdAt,
            mount.map({ namesakes(name(of: $0, on: task.nodeID)).contains(where: \.hasData) }) != true
        else { return [] }
        let mounted = Set(tables.services.sorted.flatMap { $0.spec.task.container.mounts.compactMap(\.folderName) })
        let recorded = Set(tables.volumes.sorted.map(\.binding.identity.lineage))
        let unknown = index.byLineage.filter { !recorded.contains($0.key) }.values.joined().filter { found in
            guard let owner = found.volume.service, found.hasData, isUsable(found),
                !mounted.contains(found.volume.name),
                found.volume.usedBy.hasSuffix(".\(task.slot)"),
                found.isAnonymous ? container.servesDatabase(at: found.data.target) : mount != nil
            else { return false }
            if owner == service.id { return !found.isAnonymous }
            return tables.services[owner] == nil && !stack.isEmpty
                && (found.volume.stack == stack || found.volume.usedBy.hasPrefix("\(stack)_"))
        }
        guard
            let newest = unknown.max(by: {
                ($0.identity.generation, $0.volume.usedAt, $0.volume.name, $0.node) < (
                    $1.identity.generation, $1.volume.usedAt, $1.volume.name, $1.node
                )
            })
        else { return [] }
        var binding = newest.binding(slot: task.slot, target: mount?.bindingTarget ?? newest.data.target)
        binding.kind = .proposed
        return [binding]
    }
}

extension ClusterTask {
    /// The image's name without tag and digest.
    fileprivate var imageRepository: Substring {
        let name = spec.container.image.prefix { $0 != "@" }
        guard let colon = name.lastIndex(of: ":"), !name[colon...].contains("/") else { return name }
        return name[..<colon]
    }
}

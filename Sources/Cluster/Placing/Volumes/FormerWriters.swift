public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// A task that may still write to data which a slot is about to continue with on another node.
public struct FormerWriter {
    /// The evidence by which the managers know that the task has ended.
    enum Proof: Equatable {
        /// Its node is within reach.
        case report
        case lease
        /// Its node stops it within this time after it has lost the managers.
        case silence(Duration)
        /// Only its node's return, or a user's word.
        case word
    }

    let task: ClusterTask
    let node: Node
    let proof: Proof

    /// Nil if the task has certainly ended, or was never sent to a node.
    init?(_ task: ClusterTask, _ tables: ClusterTables) {
        guard !task.isUnassigned, let node = task.nodeID.flatMap({ tables.nodes[$0] }) else { return nil }
        (self.task, self.node) = (task, node)
        let fence = node.status.state == .ready ? nil : tables.fence(of: node.id, slots: [.init(of: task)])
        switch fence {
        case .stopped: return nil
        case .pending: proof = .lease
        case .unreachable: proof = .word
        case nil, .unleased:
            if task.isGone { return nil }
            let spec = tables.services[task.serviceID]?.spec
            let limit = spec?.killAfter == nil ? nil : spec?.disconnect(.replaceAfter)
            proof = fence == nil ? .report : limit.map(Proof.silence) ?? .word
        }
    }

    /// When the task has ended by its node's silence; nil if time proves nothing.
    ///
    /// - Parameter steadySince: see ``SteadyClock``.
    func end(now: Timestamp, steadySince: Timestamp = .zero) -> Timestamp? {
        guard case .silence(let limit) = proof, node.status.state == .down else { return nil }
        return max(node.status.since.past(at: now), steadySince) + limit
    }

    /// The status of a task that waits for this one.
    var awaited: (text: String, cause: Cause?) {
        let name = "\(task.serviceName).\(task.slot)"
        switch proof {
        case .report: return ("waiting until the former task of \(name) has stopped on node \(node.hostname)", nil)
        case .lease:
            return ("waiting for the lease of node \(node.hostname) to end: the former task may still write there", nil)
        case .silence:
            return ("waiting until node \(node.hostname), which is out of reach, must have stopped \(name)", nil)
        case .word:
            let text =
                "node \(node.hostname) is out of reach and may still run \(name): make sure that it is off, and run "
                + "\(Remedy.useVolume) with --force"
            return (text, Cause(TaskCause.volumeNodeUnavailable, subject: node.hostname))
        }
    }
}

extension ClusterTables {
    /// The tasks of the slots, and those of any service, also a removed one, that were told to stop and have a volume of
    /// one of the lineages. Other slots' active tasks do not count: a test stack may run on a restored backup.
    func formerWriters(in slots: [VolumeTransfer.Slot], of lineages: Set<LineageID>) -> [FormerWriter] {
        var found = slots.flatMap { tasks(in: $0) }
        nodes.forEachUnordered { node in
            let names = node.volumes.filter { volume in
                volume.copy == nil && volume.data.map { lineages.contains($0.identity.lineage) } == true
            }.map(\.name)
            if names.isEmpty { return }
            found += tasks(on: node.id).filter { task in
                !task.isActive && !task.isGone && !slots.contains(.init(of: task))
                    && volumeNames(of: task, on: node).contains(where: names.contains)
            }
        }
        return found.sorted { $0.id < $1.id }.compactMap { FormerWriter($0, self) }
    }

    /// A lost predecessor that may still write to the task's data under another name, as between the rollback of a
    /// rename and its next deployment. No handover stands between the two.
    public func lostPredecessor(of task: ClusterTask) -> FormerWriter? {
        if task.volumeBindings.isEmpty { return nil }
        return tasks(in: VolumeTransfer.Slot(of: task)).lazy.compactMap { FormerWriter($0, self) }.first { writer in
            guard writer.proof == .word, writer.node.id != task.nodeID,
                fence(of: writer.node.id, slots: [.init(of: task)]) == .unleased
            else { return false }
            return volumeNames(of: writer.task, on: writer.node).compactMap(writer.node.volumes.named).contains {
                other in
                isOwn(other, of: writer.node.id)
                    && task.volumeBindings.contains {
                        $0.volume != other.name && $0.identity.lineage == other.data?.identity.lineage
                    }
            }
        }
    }

    /// Whether `volume use` has sent the lease's slot, or a slot with its data, to another node.
    func isChosenAway(_ lease: WriterLease) -> Bool {
        let lineages = lease.volumes.compactMap { nodes[lease.node]?.volumes.named($0)?.data?.identity.lineage }
        var isFound = false
        services.forEachUnordered { service in
            for binding in service.volumeBindings where binding.choice != nil && binding.node != lease.node {
                let slot = VolumeTransfer.Slot(service: service.id, number: binding.slot)
                if slot == lease.slot || lineages.contains(binding.identity.lineage) { isFound = true }
            }
        }
        return isFound
    }
}

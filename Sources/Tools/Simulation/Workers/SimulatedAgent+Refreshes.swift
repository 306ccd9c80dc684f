import AgentCore
import ClusterModel
import NodeExchange
import Primitives

/// The counting of refreshes: the shell of ``RefreshMark``.
extension SimulatedAgent {
    /// - Returns: the count for the round's copies.
    func countRound(of originals: [SimulatedVolumes.Folder], isFinal: Bool) -> UInt64 {
        let counts = originals.map(\.refreshes)
        // A full disk has no room for the count, and sends the round all the same.
        guard fullDisk == nil, isFinal || !originals.contains(where: \.isLocked) else { return counts.min() ?? 0 }
        let next = (counts.max() ?? 0) + 1
        for original in originals { volumes.folders[original.volume.name]?.refreshes = next }
        return next
    }

    func compareWithOrders() {
        for (_, order) in (daemon?.volumeOrders ?? [:]).sorted(by: { $0.key < $1.key }) {
            order.marks.forEach(compare)
        }
    }

    func compare(with mark: RefreshMark) {
        guard let folder = volumes.folders[mark.volume], folder.volume.copy == nil, let identity = folder.identity,
            mark.outdates(identity, refreshes: folder.refreshes)
        else { return }
        let finding = "\(mark.volume) on \(description.hostname) counts as older than its copy"
        world.trace(finding)
        if !folder.isFromSnapshot { world.fail(Violation.safety("\(finding), although its disk has not gone back")) }
        world.facts.origins[identity.reverted.lineage] = folder.content.origin
        volumes.folders[mark.volume]?.outdatedIdentity = identity
        volumes.folders[mark.volume]?.volume.data = VolumeData(
            identity: identity.reverted, isWritten: true, target: folder.volume.data?.target ?? "")
        describeVolumes()
    }
}

public import ClusterModel
public import ClusterState
public import NodeExchange
import Primitives

extension Node {
    /// The value of `TransferOrder.marks`, if this node is the transfer's target. It need not be up.
    public func marks(for transfer: VolumeTransfer) -> [RefreshMark] {
        guard transfer.phase.isSending || transfer.keepsCopy else { return [] }
        return transfer.volumes.compactMap(volumes.named).compactMap(RefreshMark.init(of:))
    }
}

extension ClusterTables {
    /// Nil unless the volume has gone back in time. The text names the commands that end the wait of its tasks.
    public func reversion(of volume: NodeVolume, on node: Node) -> VolumeProblem? {
        guard volume.isReverted else { return nil }
        let identity = volume.data?.identity
        let mount = services(naming: volume, on: node).flatMap { SlotMount.all(of: $0, in: self) }
            .first { $0.name(on: node) == volume.name }
        func use(_ name: String, on node: Node) -> String {
            "\(Remedy.useVolume(mount?.slotName ?? "SERVICE", "\(node.hostname)/\(name)"))"
        }
        let newer = mount?.candidates(in: self).first { $0.volume.data?.identity.reverted == identity }
        return VolumeProblem(
            .olderData,
            "it has older data than its copy, or another folder is in its place. If its disk is not mounted, mount it. "
                + "Otherwise "
                + (newer.map { "\(use($0.volume.name, on: $0.node)) continues with the copy, and " } ?? "")
                + "\(use(volume.name, on: node)) continues with the data that is there now")
    }
}

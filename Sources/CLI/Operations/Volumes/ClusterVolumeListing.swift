package import DockerSchema
package import Primitives
import StackClient
package import SwarmClient

/// The table of `volume ls --cluster`.
package enum ClusterVolumeListing {
    package static func rows(of list: Docker.ClusterVolumeList, now: Timestamp) -> [[String: String]] {
        let transfers = Dictionary(list.Transfers.map { ($0.ID, $0) }) { first, _ in first }
        return list.sortedVolumes.map { volume in
            [
                "Node": volume.Node, "Name": volume.Name, "Reference": volume.reference,
                "Size": volume.Size.map(Humanize.size) ?? "", "UsedBy": users(of: volume),
                "LastBackup": volume.Backup.map { text(of: $0, now: now) } ?? "",
                "Copy": volume.TransferID.flatMap { transfers[$0] }.map { text(of: $0, now: now) }
                    ?? volume.ExpiresAt.map { "old copy, kept until " + LocalTime.text($0, now: now) } ?? "",
                "Problems": BackupAnswer.withLocalTimes(volume.Problems.joined(separator: "; ")),
            ]
        }
    }

    /// The running users without their tasks' ids, or else the services that name the volume.
    private static func users(of volume: Docker.ClusterVolume) -> String {
        guard let users = volume.Users else { return volume.Services.joined(separator: ", ") }
        if users.isEmpty { return volume.Services.map { "\($0) (stopped)" }.joined(separator: ", ") }
        let names = users.map { user in
            guard let dot = user.lastIndex(of: "."), volume.Services.contains(where: { user.hasPrefix($0 + ".") }),
                user[..<dot].contains(".")
            else { return user }
            return String(user[..<dot])
        }
        return Set(names).sorted().joined(separator: ", ")
    }

    /// The backups of former nodes are known only for volumes that the cluster has a record of.
    private static func text(of backup: Docker.VolumeBackupState, now: Timestamp) -> String {
        backup.SavedAt == nil ? "none from this node" : Humanize.ago(backup.SavedAt, now: now)
    }

    private static func text(of transfer: Docker.VolumeTransfer, now: Timestamp) -> String {
        switch transfer.Phase {
        case .standby:
            let age = transfer.DataTime.map { "as of " + Humanize.ago($0, now: now).lowercasedFirst }
            return "standby on \(transfer.Target), \(age ?? "incomplete: cannot take over yet")"
        case .copying, .switching:
            return "moving to \(transfer.Target)" + (transfer.bytesLeft.map { ", \(Humanize.size($0)) left" } ?? "")
        case .switched, .finished: return "moved from \(transfer.Source)"
        case .takenOver:
            let time = transfer.DataTime.map { ", with the data of " + LocalTime.text($0, now: now) }
            return "taken over from \(transfer.Source)" + (time ?? "")
        case .cancelled where transfer.Fault == nil && transfer.DataTime != nil:
            return "an earlier copy stays on \(transfer.Target)"
        case .cancelled: return "copy to \(transfer.Target) cancelled" + (transfer.Fault.map { ": " + $0 } ?? "")
        }
    }

    /// The volumes of the other nodes; empty unless this is a manager with a leader.
    ///
    /// - Parameter name: nil for all.
    package static func onOtherNodes(_ engine: EngineClient, named name: String? = nil) async -> [Docker.ClusterVolume]
    {
        // `info` answers without a leader too, and the plain list must not wait for one.
        guard let swarm = try? await engine.get(["info"], as: Docker.Info.self).Swarm, swarm.ControlAvailable,
            swarm.Error.isEmpty, let list = try? await engine.clusterVolumes(.stored)
        else { return [] }
        return list.sortedVolumes.filter { $0.NodeID != swarm.NodeID && $0.Name == name ?? $0.Name }
    }

    /// A hint for the plain list; nil unless other nodes have volumes.
    package static func hint(_ engine: EngineClient) async -> String? {
        let count: Int = await onOtherNodes(engine).count
        if count == 0 { return nil }
        return "other nodes have \(count) \(count == 1 ? "volume" : "volumes"): see `swarmctl volume ls --cluster`"
    }
}

extension Docker.VolumeTransfer {
    /// The bytes that the present pass has yet to send; nil if unknown.
    var bytesLeft: Int64? {
        guard let total = TotalBytes, let copied = CopiedBytes else { return nil }
        return total - min(total, max(0, copied))
    }
}

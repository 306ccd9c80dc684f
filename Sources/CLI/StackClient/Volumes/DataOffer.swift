import ClusterModel
package import DockerSchema
import Primitives
import SwarmClient

/// The data that one mount of a slot can continue with, and the command for each. Pure.
package struct DataOffer: Codable, Hashable {
    /// The values of a row's `volume use`. Without a volume and a backup, the mount continues empty.
    package struct Choice: Codable, Hashable, Sendable {
        /// The service's ID.
        package var service: String
        package var slot: UInt64
        package var target: String
        package var needsForce: Bool
        /// `NODE/NAME`, with the node's ID.
        package var volume: String?
        package var backup: String?
        package var repository: String?
    }

    struct Row: Codable, Hashable {
        var data: String
        var place = ""
        var time = ""
        var size = ""
        /// Empty if the data cannot be chosen now.
        var command: String
        /// Nil unless the command is `volume use`.
        var choice: Choice?
    }

    var title: String
    var rows: [Row] = []
    var notes: [String] = []

    /// - Parameter namesMount: whether the slot has several mounts.
    init(_ mount: Docker.SlotVolume, backups: Docker.VolumeBackupList, namesMount: Bool) {
        let state =
            mount.MayRunOn.map { "may still be running on \($0), which is out of reach, with" }
            ?? (mount.Missing ? "waits for" : "has")
        title =
            "\(mount.slotName) \(state) its data at \(mount.Target) "
            + "(\(mount.Anonymous ? "a volume without a name" : "volume \(mount.Volume)"))."
        func command(_ choice: String) -> String {
            "swarmctl volume use \(mount.slotName) \(choice)" + (namesMount ? " --mount \(mount.Target)" : "")
                + (mount.NeedsForce ? " --force" : "")
        }
        func choice(volume: String? = nil, backup: Docker.VolumeBackup? = nil) -> Choice {
            Choice(
                service: mount.ServiceID, slot: mount.Slot, target: mount.Target, needsForce: mount.NeedsForce,
                volume: volume, backup: backup?.ID, repository: backup?.Repository)
        }
        for found in mount.Candidates {
            let isPresent = !mount.Missing && found.NodeID == mount.NodeID && found.Name == mount.Volume
            // A new node may have the host name of a lost one.
            let isUnique = !mount.Candidates.contains { $0.Node == found.Node && $0.NodeID != found.NodeID }
            var text = command("\(isUnique ? found.Node : found.NodeID)/\(found.Name)")
            let isMove: Bool = found.Kind == .copy && found.Relation == .same && !mount.Missing
            if isMove { text = "swarmctl volume move \(found.Name) \(found.Node)" }
            let isOpen: Bool = !isPresent && found.NodeReady
            rows.append(
                Row(
                    data: isPresent ? "present volume" : found.summary,
                    place: found.Node + (found.NodeReady ? "" : " (down)"),
                    time: found.Time.map(BackupText.localTime) ?? "", size: found.Size.map(Humanize.size) ?? "",
                    command: isOpen ? text : "",
                    choice: isOpen && !isMove ? choice(volume: "\(found.NodeID)/\(found.Name)") : nil))
        }
        let own = backups.Backups.filter { $0.Volume == mount.Volume }.reversed()
        var lineages: Set<String?> = []
        // Newer backups of another volume of that name must not hide the last one of this data.
        let shown = own.enumerated().filter {
            lineages.insert($0.element.Lineage).inserted || $0.offset < CommandLimits.offeredBackups
        }
        for (_, backup) in shown {
            rows.append(
                Row(
                    data: backup.Live ? "backup, live" : "backup", place: backup.Repository,
                    time: BackupText.localTime(backup.Time),
                    size: backup.Size.map { Humanize.size(Int64(clamping: $0)) } ?? "",
                    command: command("--backup \(BackupText.short(backup.ID))"), choice: choice(backup: backup)))
        }
        rows.append(Row(data: "empty volume", command: command("--empty"), choice: choice()))
        if own.count > shown.count { notes.append("`swarmctl volume ls --backups` lists earlier backups.") }
        if let node = mount.MayRunOn {
            notes.append(
                "If only swarmd is away on \(TerminalText.line(node)), the task still runs there and has the newest "
                    + "data: start swarmd instead of choosing.")
        }
        if mount.NeedsForce {
            notes.append("A node that is out of reach may still run the task: use --force only if that node is off.")
        }
        notes += backups.Warnings.map { "Backups may be missing from this list: \(BackupText.printable($0))" }
    }

    /// Never truncated, because users copy the commands.
    package var lines: [String] {
        let cells = rows.map { [$0.data, $0.place, $0.time, $0.size, $0.command] }
        let table = TextTable(rows: [["DATA", "WHERE", "TIME", "SIZE", "TO CONTINUE WITH IT"]] + cells)
        return [TerminalText.line(title)] + (table.lines(width: nil) + notes).map { "  " + $0 }
    }
}

extension Docker.SlotVolume {
    package var slotName: String { "\(Service).\(Slot)" }
    package var query: [(String, String)] { [("service", ServiceID), ("slot", String(Slot)), ("mount", Target)] }

    package func isOfSlot(of task: Docker.Task) -> Bool {
        task.ServiceID == ServiceID && task.Slot.map { UInt64(clamping: $0) } == Slot
    }
}

extension Docker.SlotCandidate {
    package var summary: String {
        let aside = ExpiresAt == nil ? "aside volume" : "old copy"
        let kind = self.Kind == .copy ? "standby copy" : self.Kind == .aside ? aside : "volume"
        return switch self.Relation {
        case .same, nil: kind
        case .earlier: kind + ", earlier state"
        case .later: kind + ", later state"
        case .branch: kind + ", other branch"
        case .unrelated: kind + ", other data"
        }
    }
}

extension Docker.Task {
    /// Whether the task gets no node until its data returns or a user chooses other data.
    var awaitsChoice: Bool {
        isWanted && Status.State == "pending" && [.volumeMissing, .volumeRenamed].contains(Status.cause)
    }

    /// Also true while the node with its data is away. A task with volumes keeps its state on such a node.
    ///
    /// - Parameter lost: the IDs of the nodes that are down.
    func mayAwaitData(lost: Set<String>) -> Bool {
        awaitsChoice || isWanted && (Status.cause == .volumeNodeUnavailable || lost.contains(NodeID ?? ""))
    }
}

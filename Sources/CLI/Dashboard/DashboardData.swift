import AccessSchema
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

/// The volumes and bound folders that a stack's services use. Pure.
struct DashboardData: Codable, Hashable {
    struct Item: Codable, Hashable {
        /// A volume's name, or a folder's path.
        var name: String
        var node: String
        var nodeID: String
        var services: [String]
        var size: String?
        var savedAt: String?
        var copy: String?
        var problems: String?
        /// `kit` or `x-backup`; nil if nothing backs it up. Only administrators can tell the two apart.
        var savedBy: String?
        /// Why a recovery kit leaves it out.
        var note: String?
    }

    var items: [Item]
    /// The recovery kit's comes first.
    var repositories: [String]
    var gaps: [String]
    /// Whether the stack has a restore to undo.
    var isRestored = false

    /// - Parameter services: the names of the stack's.
    init(
        of services: Set<String>, _ list: Docker.ClusterVolumeList, coverage: [Docker.Coverage.Item],
        repositories: [Docker.Repository], now: Timestamp
    ) {
        let volumes = zip(list.sortedVolumes, ClusterVolumeListing.rows(of: list, now: now)).map { volume, row in
            Item(
                name: volume.Name, node: volume.Node, nodeID: volume.NodeID, services: volume.Services,
                size: row["Size"], savedAt: volume.Backup?.SavedAt, copy: row["Copy"], problems: row["Problems"],
                savedBy: volume.Backup?.DueAt == nil ? nil : "x-backup")
        }
        let folders = coverage.filter { $0.Kind != "volume" }.map {
            Item(name: $0.Name, node: $0.Node ?? "", nodeID: $0.NodeID ?? "", services: $0.Services)
        }
        let ofKit = repositories.filter { $0.IsOfKit == true }
        items = (volumes + folders).filter { !services.isDisjoint(with: $0.services) }.map { item in
            var item = item
            // The coverage lacks volumes that are not written yet.
            guard let cover = coverage.first(where: { $0.Name == item.name && $0.NodeID == item.nodeID }) else {
                return item
            }
            // Without a kit, the coverage says what one would back up.
            item.savedBy = cover.SavedBy == "kit" && ofKit.isEmpty ? nil : cover.SavedBy
            item.note = cover.Note
            return item
        }
        self.repositories = (ofKit + repositories.filter { $0.IsOfKit != true }).map(\.Name)
        gaps = list.Warnings
    }
}

/// A request to back up an item of ``DashboardData`` now.
struct DashboardBackup: Codable, Hashable {
    var name: String
    var nodeID: String
    /// Nil for the volume's own, or the cluster's only one. A folder goes to the recovery kit's.
    var repository: String?
}

/// A request to restore a stack's data.
struct DashboardRestore: Codable, Hashable {
    var name: String
    /// The ID of a backup; nil undoes the last restore.
    var backup: String?
    var isDryRun: Bool
}

extension EngineClient {
    /// - Returns: the plan of a dry run, or else the report at the end.
    func restore(_ wish: DashboardRestore) async throws -> Docker.StackRestoreReport {
        let query = [wish.backup.map { ("snapshot", $0) } ?? ("undo", "last")]
        let plan = try await restore(stack: wish.name, query, isDryRun: wish.isDryRun)
        if wish.isDryRun { return plan }
        var report = try await awaitRestore(plan.Number, ofStack: wish.name) { _ in }
        if report.State == .failed { throw CommandFailure(report.Status) }
        report.Warnings = try await awaitServices(
            after: report, ofStack: wish.name, failing: plan.Failing, timeout: .seconds(CommandLimits.waitSeconds),
            showsMistakes: false)
        return report
    }

    /// Only administrators get folders and repositories.
    func data(ofStack name: String, _ detail: VolumeDetail) async throws -> DashboardData {
        let all = try await get(["services"], as: [Docker.Service].self)
        let services = Set(all.filter { $0.stackName == name }.compactMap(\.Spec.Name))
        var coverage: Docker.Coverage?
        var repositories: [Docker.Repository] = []
        if try await identity().Admin {
            coverage = try await unlessMissing { try await get(["swarm", "coverage"], as: Docker.Coverage.self) }
            repositories = try await get(["swarm", "repositories"], as: [Docker.Repository].self)
        }
        var data = DashboardData(
            of: services, try await clusterVolumes(detail), coverage: coverage?.Items ?? [], repositories: repositories,
            now: LocalTime.now)
        if !repositories.isEmpty {
            let restores: [Docker.StackRestoreReport]? = try await unlessMissing {
                try await get(["stacks", name, "restore"])
            }
            data.isRestored = restores?.contains { $0.State == .done } == true
        }
        return data
    }

    func backups(ofStack name: String) async throws -> Docker.VolumeBackupList {
        let names = Set(try await data(ofStack: name, .stored).items.map(\.name))
        var list = try await get(["swarm", "backups"], as: Docker.VolumeBackupList.self)
        list.Backups.removeAll { !names.contains($0.Volume) }
        return list
    }

    /// - Returns: the result, with its warning.
    func backUp(_ wish: DashboardBackup) async throws -> Docker.BackupLine {
        let isFolder = wish.name.hasPrefix("/")
        let path = isFolder ? ["swarm", "coverage", "backup"] : ["swarm", "backups"]
        let query: [(String, String)] =
            isFolder
            ? [("node", wish.nodeID), ("name", wish.name)]
            : [("volume", "\(wish.nodeID)/\(wish.name)")] + BackupAnswer.query(repository: wish.repository)
        // The node would cancel the backup when the browser stops waiting.
        return try await Task {
            try await BackupAnswer.follow(try await self.stream("POST", path, query), of: wish.name)
        }.value
    }
}

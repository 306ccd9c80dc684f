import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import Placing
import Primitives
import Problems
import Recovering

extension BackupRequests {
    /// Restores a volume. With `dry-run`, only describes the restore.
    func restore() async throws -> Response {
        let volume = try reference(query.required("volume"))
        let name = query["as"] ?? volume.name
        if !name.hasPrefix("/") || !volume.name.hasPrefix("/") { try VolumeName.check(name) }
        var planning = RestorePlanning(of: volume, in: tables)
        (planning.name, planning.snapshot, planning.until) = (name, query["snapshot"], try query.time("until"))
        (planning.isDryRun, planning.isNodeNamed) = (query.flag("dry-run"), query["volume"] != volume.name)
        let planned = try await readPlan(planning)
        let (restore, backup, repository) = (planned.restore, planned.restore.backup, planned.restore.repository)
        if planning.isDryRun {
            var plan = Docker.RestorePlan(
                Backup: Docker.VolumeBackup(backup), Size: restore.bytes, Volume: name, Node: restore.node.hostname,
                Warnings: planned.warnings + [repository.problem?.text].compactMap { $0 })
            plan.Companions = planned.companions.map(Docker.VolumeBackup.init)
            return try Reply.json(plan)
        }
        return stream(of: repository) { progress in
            let result: Docker.BackupLine
            do {
                result = try await port.restore(restore, progress: progress)
            } catch let failure as Failure where failure.code == .dataLoss {
                let unrecorded = await record(damage: "the backup \(backup.shortID) cannot be restored", of: repository)
                throw Failure(.dataLoss, "\(failure)\(unrecorded)")
            }
            do {
                if let lost = planned.lost { try await replace(volumeOf: lost, by: restore) }
            } catch let failure as Failure where failure.code == .failedPrecondition && query.flag("more") {
                // The restore of the task's last volume replaces them all.
            }
            return result
        }
    }

    /// Reads from the repositories what the planning needs.
    private func readPlan(_ planning: RestorePlanning) async throws -> RestorePlanning.Plan {
        let repositories = try query["repository"].map { [try repository(at: $0)] } ?? tables.allRepositories()
        let (all, faults) = await backups(in: repositories)
        let candidate = try planning.choose(among: all, in: repositories, faults: faults)
        let bytes = try await port.bytes(of: candidate.backup.id, in: repository(at: candidate.backup.repository))
        var measured: [String: Result<UInt64, any Error>] = [:]
        for other in candidate.compared where other.bytes == nil && measured[other.id] == nil {
            do {
                measured[other.id] = .success(try await port.bytes(of: other.id, in: repository(at: other.repository)))
            } catch {
                measured[other.id] = .failure(error)
                break
            }
        }
        return try planning.plan(candidate, bytes: bytes, measured: measured)
    }

    /// A restored cluster may have a host name twice, or a volume on a lost node and on its successor. Only a ready node
    /// can take a volume.
    private func reference(_ text: String) throws -> VolumeReference {
        let holders = tables.holders(ofVolume: text)
        let heard = holders.filter { $0.description?.restoredAt == nil }
        if holders.count > 1, heard.count == 1 { return try VolumeReference("\(heard[0].id)/\(text)", in: tables) }
        let host = text.prefix { $0 != "/" }
        let ready = tables.nodes.sorted.filter { $0.hostname == host && $0.status.state == .ready }
        guard ready.count == 1, host != text, !host.isEmpty else { return try VolumeReference(text, in: tables) }
        return try VolumeReference("\(ready[0].id)\(text.dropFirst(host.count))", in: tables)
    }

    private func replace(volumeOf lost: Node, by restore: VolumeRestore) async throws {
        let id = TransferID(value: api.cluster.freshID())
        do {
            try await api.write { tables in
                let changed = try VolumeMoves.replace(
                    restore.name, of: lost.id, by: restore.node.id, dataTime: restore.backup.time, id: id, in: tables,
                    now: api.cluster.now())
                return [.update(.cluster(changed), bySpec: false)]
            }
        } catch let failure as Failure {
            throw Failure(
                failure.code,
                "\(restore.name) is restored on \(restore.node.hostname), but does not replace the volume of \(lost.hostname)",
                cause: failure)
        }
    }
}

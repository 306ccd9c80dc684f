import ClusterModel
import ClusterState
import DockerSchema
import Hummingbird
import Orchestration
import Primitives

extension BackupRequests {
    /// Restores a volume. With `dry-run`, only describes the restore.
    func restore() async throws -> Response {
        let volume = try VolumeReference(query, in: tables)
        let name = query["as"] ?? volume.name
        let (backup, notes) = try await chooseBackup(of: volume)
        let lost = name == volume.name ? try lostHolder(of: volume) : nil
        let node = try chooseNode(for: volume, named: name, backupHost: backup.host)
        try checkUnused(name, on: node)
        let repository = try repository(at: backup.repository)
        let restore = VolumeRestore(
            backup: backup, repository: repository, bytes: try await port.bytes(of: backup.id, in: repository),
            node: node, name: name, labels: name == volume.name ? labels(of: backup) : [:])
        if query.flag("dry-run") {
            return try Reply.json(
                Docker.RestorePlan(
                    Backup: Docker.VolumeBackup(backup), Size: restore.bytes, Volume: name, Node: node.hostname,
                    Warnings: notes + consequences(of: restore, lost: lost)))
        }
        return stream(of: repository) { progress in
            let result = try await port.restore(restore, progress: progress)
            if let lost { try await replace(volumeOf: lost, by: restore) }
            return result
        }
    }

    /// The newest backup that the request allows, even if it is live: an older one would lack data.
    private func chooseBackup(of volume: VolumeReference) async throws -> (backup: StoredBackup, notes: [String]) {
        let policy = volume.holder.flatMap { tables.backupPolicy(of: volume.name, on: $0) }
        let repositories = try query["repository"].map { [try repository(at: $0)] } ?? allRepositories()
        let (all, faults) = await backups(in: repositories)
        if let fault = faults.first {
            // The unreadable repository may have a newer backup.
            let usual = policy?.labels[BackupPolicy.Label.repository.rawValue].map { ", such as \($0)" } ?? ""
            throw Failure(
                .unavailable, fault + (repositories.count > 1 ? "; or name a repository with --from\(usual)" : ""))
        }
        var found = all.filter { $0.volume == volume.name }
        var wanted = ""
        if let id = query["snapshot"] {
            found = found.filter { $0.id.hasPrefix(id) }
            wanted = " with the id \(id)"
            guard Set(found.map(\.id)).count <= 1 else {
                throw Failure(.invalidArgument, "several backups have an id that begins with \(id): write more of it")
            }
        } else if volume.holders.count > 1, let holder = volume.holder {
            // Volumes of one name on several nodes have different data.
            found = found.filter { $0.host == holder.hostname }
            wanted = " of \(holder.hostname)"
        }
        if let until = try query.time("until") {
            found = found.filter { $0.time <= until }
            wanted += " from before \(until.rfc3339.prefix(19))Z"
        }
        guard let backup = found.last else {
            throw Failure(
                .notFound, "the volume \(volume.name) has no backup\(wanted): see `swarmctl volume ls --backups`")
        }
        guard backup.isLive else { return (backup, []) }
        let other = found.last { !$0.isLive }.map {
            "; the last one that shows a single moment is \($0.id.prefix(BackupRequestLimits.shortIDCharacters))"
        }
        return (backup, ["this backup is live: its files may have changed while they were read\(other ?? "")"])
    }

    /// The node that is down and whose volume the restored one replaces.
    private func lostHolder(of volume: VolumeReference) throws -> Node? {
        guard let holder = volume.holder ?? (volume.holders.count == 1 ? volume.holders[0] : nil) else { return nil }
        if holder.status.state == .down {
            if let refusal = StoredFeature.refusal(of: [.volumeTransfer], in: tables) { throw refusal }
            return holder
        }
        guard holder.status.state == .ready else {
            throw Failure(.unavailable, "\(holder.hostname) is \(holder.status.state): wait until it is ready or down")
        }
        guard volume.holder != nil else {
            throw Failure(
                .failedPrecondition,
                "the volume \(volume.name) is on \(holder.hostname): restore it there and move it, or use --as")
        }
        return nil
    }

    private func chooseNode(for volume: VolumeReference, named name: String, backupHost: String) throws -> Node {
        if let node = volume.node ?? volume.holder, node.status.state == .ready { return node }
        if let node = volume.node, volume.holder == nil {
            throw Failure(.unavailable, "the node \(node.hostname) is \(node.status.state): name another one")
        }
        let taken = Set(tables.holders(ofVolume: name).map(\.id))
        let free = tables.nodes.sorted.filter {
            $0.status.state == .ready && $0.spec.availability == .active && !taken.contains($0.id)
        }
        guard let node = free.first(where: { $0.hostname == backupHost }) ?? free.first else {
            throw Failure(.unavailable, "no ready, active node is without a volume \(name): write NODE/\(volume.name)")
        }
        return node
    }

    /// Plain containers are known only to the node, which checks again.
    private func checkUnused(_ name: String, on node: Node) throws {
        guard tables.ownVolumes(of: node).named(name) != nil else { return }
        if tables.transfers.contains(where: { $0.phase.isMoving && $0.source == node.id && $0.volumes.contains(name) })
        {
            throw Failure(.conflict, "the volume \(name) is being moved: wait until it has arrived, or use --as")
        }
        let users = tables.tasks(on: node.id).filter {
            $0.desiredState <= .running && tables.volumeNames(of: $0, on: node).contains(name)
        }
        let services = Set(users.map(\.serviceID)).sorted().compactMap { tables.services[$0]?.spec }
        if services.isEmpty { return }
        var (stop, start) = ([String](), [String]())
        for spec in services {
            if case .replicated(let replicas) = spec.mode {
                stop.append("`swarmctl service scale \(spec.name)=0`")
                start.append("`swarmctl service scale \(spec.name)=\(replicas)`")
            } else {
                let constraint = "node.id!=\(node.id) \(spec.name)"
                stop.append("`swarmctl service update --constraint-add \(constraint)`")
                start.append("`swarmctl service update --constraint-rm \(constraint)`")
            }
        }
        throw Failure(
            .conflict,
            "the volume \(name) on \(node.hostname) is in use: run \(stop.joined(separator: " and ")), restore it, then "
                + "run \(start.joined(separator: " and ")); or restore under another name with --as")
    }

    /// An anonymous volume whose service is gone loses its labels, because they would let prune remove it.
    private func labels(of backup: StoredBackup) -> [String: String] {
        guard backup.labels["com.docker.volume.anonymous"] != nil else { return backup.labels }
        let service = backup.labels["com.docker.swarm.service.id"].flatMap(ServiceID.init)
        return service.flatMap { tables.services[$0] } == nil ? [:] : backup.labels
    }

    private func consequences(of restore: VolumeRestore, lost: Node?) -> [String] {
        var notes: [String] = []
        if tables.ownVolumes(of: restore.node).named(restore.name) != nil {
            notes.append("the present volume \(restore.name) is kept under another name")
        }
        if let lost {
            notes.append(
                "\(lost.hostname) is down: its tasks continue on \(restore.node.hostname) with this backup, and its own "
                    + "volume is kept under another name if it returns")
        }
        return notes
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

import ClusterModel
import ClusterState
import DockerSchema
import HummingbirdCore
import Orchestration
import Primitives

extension BackupRequests {
    /// Restores a volume. With `dry-run`, only describes the restore.
    func restore() async throws -> Response {
        let volume = try VolumeReference(query.required("volume"), in: tables)
        let name = query["as"] ?? volume.name
        try VolumeName.check(name)
        let (backup, earlier) = try await chooseBackup(of: volume)
        let repository = try repository(at: backup.repository)
        let bytes = try await port.bytes(of: backup.id, in: repository)
        let doubts = try await compare(backup, bytes: bytes, with: earlier)
        try checkUncontested(backup, after: earlier, of: volume)
        let lost = name == volume.name ? try lostHolder(of: volume) : nil
        let node = try chooseNode(for: volume, named: name, backupHost: backup.host)
        try checkUnused(name, on: node)
        let restore = VolumeRestore(
            backup: backup, repository: repository, bytes: bytes,
            node: node, name: name, labels: name == volume.name ? labels(of: backup) : [:])
        if query.flag("dry-run") {
            return try Reply.json(
                Docker.RestorePlan(
                    Backup: Docker.VolumeBackup(backup), Size: restore.bytes, Volume: name, Node: node.hostname,
                    Warnings: doubts + liveNotes(backup, earlier) + consequences(of: restore, lost: lost)))
        }
        return stream(of: repository) { progress in
            let result = try await port.restore(restore, progress: progress)
            if let lost { try await replace(volumeOf: lost, by: restore) }
            return result
        }
    }

    /// The newest backup that the request allows, even if it is live: an older one would lack data.
    ///
    /// - Returns: also the older ones that it allows, oldest first.
    private func chooseBackup(of volume: VolumeReference) async throws -> (StoredBackup, earlier: [StoredBackup]) {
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
            wanted += " from before \(until.rfc3339)"
        }
        guard let backup = found.popLast() else {
            throw Failure(
                .notFound, "the volume \(volume.name) has no backup\(wanted): see `swarmctl volume ls --backups`")
        }
        return (backup, found)
    }

    /// Looks for signs that the backup shows a new, empty volume, such as a task gets after its node was removed.
    ///
    /// - Returns: warnings.
    /// - Throws: if the backup is far smaller than an earlier one, and the user has not chosen it.
    private func compare(_ backup: StoredBackup, bytes: UInt64, with earlier: [StoredBackup]) async throws -> [String] {
        // A node that has joined since a backup shares only the host name with the node that made it.
        func maker(of backup: StoredBackup) -> NodeID? {
            tables.nodes.sorted.first { $0.hostname == backup.host && $0.meta.createdAt <= backup.time }?.id
        }
        let node = maker(of: backup)
        let foreign = earlier.last { $0.host != backup.host || maker(of: $0) != node }
        // restic reads a backup's whole tree for its size, so only these two are measured.
        for other in [earlier.last, foreign == earlier.last ? nil : foreign].compactMap({ $0 }) {
            let otherBytes: UInt64
            do { otherBytes = try await port.bytes(of: other.id, in: repository(at: other.repository)) } catch {
                return ["this backup cannot be compared with \(other.summary): \(error)"]
            }
            guard bytes < otherBytes / BackupRequestLimits.suspiciousShrinkFactor else { continue }
            let text =
                "the backup \(backup.summary) has \(UInt128(bytes) * 100 / UInt128(otherBytes))% of the size of "
                + "\(other.summary), so it may show a new, empty volume"
            guard query["until"] == nil else { return [text] }
            throw Failure(
                .failedPrecondition,
                "\(text): choose the earlier one with --at \(other.shortID), or the newest with --at \(backup.shortID)")
        }
        guard let foreign, maker(of: foreign) == nil else { return [] }
        return ["\(foreign.summary) is the last backup of a former node: --at \(foreign.shortID) restores that one"]
    }

    /// Refuses to guess if a node may have gone on backing up a volume that another one had taken over.
    private func checkUncontested(
        _ backup: StoredBackup, after earlier: [StoredBackup], of volume: VolumeReference
    ) throws(Failure) {
        let owner = volume.presentHolder?.hostname
        if backup.host == owner { return }
        let recent = earlier.suffix(BackupRequestLimits.overlapBackups).last { $0.host != backup.host }
        let overlapping = recent.flatMap { other in
            earlier.contains { $0.host == backup.host && $0.time <= other.time } ? other : nil
        }
        // At a time in the past, the volume may have been on another node.
        let owners = (query["until"] == nil ? earlier : recent.map { [$0] } ?? []).last { $0.host == owner }
        guard let rival = owners ?? overlapping else { return }
        let place = owner.map { ", and \($0) has it now" } ?? ""
        throw Failure(
            .failedPrecondition,
            "both \(backup.host) and \(rival.host) have backed up \(volume.name)\(place), so the later backup may show "
                + "outdated data: choose \(rival.summary) with --at \(rival.shortID), or \(backup.summary) with --at "
                + "\(backup.shortID)")
    }

    private func liveNotes(_ backup: StoredBackup, _ earlier: [StoredBackup]) -> [String] {
        guard backup.isLive else { return [] }
        let other = earlier.last { !$0.isLive }.map { "; the last one that shows a single moment is \($0.shortID)" }
        return ["this backup is live: its files may have changed while they were read\(other ?? "")"]
    }

    /// The node that is down and whose volume the restored one replaces.
    private func lostHolder(of volume: VolumeReference) throws -> Node? {
        guard let holder = volume.presentHolder else { return nil }
        if holder.status.state == .down {
            if let refusal = StoredFeature.refusal(of: [.volumeTransfer], in: tables) { throw refusal }
            return holder
        }
        guard holder.status.state == .ready else {
            throw Failure(
                .unavailable,
                "\(holder.hostname), which has the volume \(volume.name), is \(holder.status.state): wait until it is ready "
                    + "or down. If its machine is gone, scale the volume's services to 0, so that they do not start on an "
                    + "empty one, and run `swarmctl node rm --force \(holder.id)`")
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
        guard let first = free.first else {
            throw Failure(.unavailable, "no ready, active node is without a volume \(name): write NODE/\(volume.name)")
        }
        let fit = free.filter { tables.services(naming: name, barredFrom: $0).isEmpty }
        guard let node = fit.first(where: { $0.hostname == backupHost }) ?? fit.first else {
            let services = tables.services(naming: name, barredFrom: first).joined(separator: ", ")
            throw Failure(
                .failedPrecondition,
                "no ready, active node without a volume \(name) satisfies the placement of \(services): change the "
                    + "constraints, or write NODE/\(volume.name)")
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
        guard backup.labels[VolumeName.anonymousLabel] != nil else { return backup.labels }
        let service = backup.labels["com.docker.swarm.service.id"].flatMap(ServiceID.init)
        return service.flatMap { tables.services[$0] } == nil ? [:] : backup.labels
    }

    private func consequences(of restore: VolumeRestore, lost: Node?) -> [String] {
        var notes: [String] = []
        if tables.ownVolumes(of: restore.node).named(restore.name) != nil {
            notes.append("the present volume \(restore.name) is kept under another name")
        }
        let others = tables.holders(ofVolume: restore.name).filter { $0.id != restore.node.id && $0.id != lost?.id }
        if !others.isEmpty {
            let names = others.map(\.hostname).sorted().joined(separator: ", ")
            notes.append("another volume \(restore.name) stays on \(names), and tasks that run there use that one")
        }
        for service in tables.services(naming: restore.name, barredFrom: restore.node) {
            notes.append("the placement of \(service) does not allow its tasks on \(restore.node.hostname)")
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

extension VolumeReference {
    /// The node that has the volume, also if the text names another one as the place for the restore.
    fileprivate var presentHolder: Node? { holder ?? (holders.count == 1 ? holders[0] : nil) }
}

extension StoredBackup {
    fileprivate var shortID: Substring { id.prefix(BackupRequestLimits.shortIDCharacters) }
    fileprivate var summary: String { "\(shortID) (\(host), \(time.rfc3339))" }
}

public import ClusterModel
public import ClusterState
import Placing
public import Primitives

/// Decides which backup `volume restore` takes, where it goes, and what the user should know.
public struct RestorePlanning: Sendable {
    /// The name of the restored volume.
    public var name: String
    /// The beginning of the id of the backup that the user wants.
    public var snapshot: String?
    public var until: Timestamp?
    public var isDryRun = false
    /// The user wrote `NODE/NAME`.
    public var isNodeNamed = false
    private let volume: VolumeReference
    private let tables: ClusterTables

    /// A backup, with the earlier ones that may speak against it.
    public struct Candidate: Sendable {
        let choice: BackupChoice
        let all, earlier: [StoredBackup]
        /// The last backup of another node, among those without an identity.
        let foreign: StoredBackup?
        /// The last backup of each earlier volume of the name.
        let formers: [StoredBackup]

        public var backup: StoredBackup { choice.backup }
        /// The backups whose sizes the plan needs. They are few, because restic reads a whole tree for each.
        public var compared: [StoredBackup] { [earlier.last, foreign].compactMap { $0 } + formers }
    }

    public struct Plan: Sendable {
        public let restore: VolumeRestore
        /// The node that is down and whose volume the restored one replaces.
        public let lost: Node?
        public let warnings: [String]
        /// The backups of the task's other volumes, from the same moment.
        public let companions: [StoredBackup]
    }

    public init(of volume: VolumeReference, in tables: ClusterTables) {
        (self.volume, self.tables, name) = (volume, tables, volume.name)
    }

    /// - Parameters:
    ///   - all: the backups of all volumes in the repositories, oldest first.
    ///   - faults: the errors of the repositories that could not be read.
    public func choose(among all: [StoredBackup], in repositories: [BackupRepository], faults: [String]) throws
        -> Candidate
    {
        let policy = volume.holder.flatMap { tables.backupPolicy(of: volume.name, on: $0) }
        let isNamed = snapshot.map { id in all.contains { $0.volume == volume.name && $0.id.hasPrefix(id) } }
        if let fault = faults.first, isNamed != true {
            // The unreadable repository may have a newer backup, or the one with that id.
            let usual = policy?.labels[BackupPolicy.Label.repository.rawValue].map { ", such as \($0)" } ?? ""
            throw Failure(
                .unavailable, fault + (repositories.count > 1 ? "; or name a repository with --from\(usual)" : ""))
        }
        let (choice, earlier) = try chooseBackup(among: all)
        let backup = choice.backup
        let node = tables.maker(of: backup)
        let foreign = earlier.last {
            ($0.identity == nil || backup.identity == nil) && ($0.host != backup.host || tables.maker(of: $0) != node)
        }
        var formers: [StoredBackup] = []
        for other in earlier.reversed() where formers.count < RecoveryLimits.comparedVolumes {
            if (formers + [backup]).allSatisfy(other.isUnrelated) { formers.append(other) }
        }
        return Candidate(choice: choice, all: all, earlier: earlier, foreign: foreign, formers: formers)
    }

    /// - Parameter measured: by id, the sizes of the compared backups that have recorded none.
    public func plan(_ candidate: Candidate, bytes: UInt64, measured: [String: Result<UInt64, any Error>]) throws
        -> Plan
    {
        let (backup, earlier, all) = (candidate.backup, candidate.earlier, candidate.all)
        var warnings = candidate.choice.warnings + (try compare(candidate, bytes: bytes, measured))
        if backup.identity == nil { try checkUncontested(backup, after: earlier) }
        let lost = name == volume.name ? try lostHolder() : nil
        let node = try chooseNode(for: backup)
        try checkUnused(on: node)
        let restore = VolumeRestore(
            backup: backup, repository: try tables.repository(at: backup.repository), bytes: bytes,
            node: node, name: name, labels: name == volume.name || name.hasPrefix("/") ? labels(of: backup) : [:],
            replacesCopy: lost != nil || tables.holders(ofVolume: name).isEmpty)
        warnings += liveNotes(backup, earlier) + momentNotes(backup, earlier, all)
        warnings += consequences(of: restore, lost: lost) + copyNotes(of: restore)
        var data = LostData()
        (data.name, data.savedAt) = (name, backup.time)
        data.services = tables.coverage(on: lost ?? node).filter { $0.name == name }.flatMap(\.services).map(
            \.spec.name)
        warnings += tables.migrations(missedBy: [data]).map { "\($0.text): `\($0.command)`" }
        return Plan(restore: restore, lost: lost, warnings: warnings, companions: companions(of: backup, in: all))
    }

    /// Whether the named node is to get data of its own, beside that of other nodes under the same name.
    private var isForFurtherNode: Bool {
        volume.node != nil && volume.holder == nil && tables.awaitsBackup(of: volume.name)
            && volume.presentHolder?.status.state ?? .ready == .ready
    }

    /// The last use of the present volume; nil if there is none, or a task runs on it.
    private var idleTime: Timestamp? {
        guard let node = volume.presentHolder,
            !tables.tasks(on: node.id).contains(where: {
                $0.status.state == .running && tables.volumeNames(of: $0, on: node).contains(volume.name)
            })
        else { return nil }
        return tables.ownVolumes(of: node).named(volume.name)?.usedAt
    }

    /// The identity of the data that the volume's tasks have run on, or else that of the volume.
    private func presentIdentity() -> VolumeIdentity? {
        let data = volume.presentHolder.flatMap { tables.ownVolumes(of: $0).named(volume.name)?.data }
        // A binding without a node only stands for the backups themselves.
        let bindings = tables.services.sorted.flatMap(\.volumeBindings)
        let bound = Set(bindings.filter { $0.volume == volume.name && $0.node.value != 0 }.map(\.identity))
        guard bound.count == 1, let identity = bound.first, volume.holders.count <= 1 else { return data?.identity }
        guard let data, data.origin == .restore || data.identity.continues(identity) else { return identity }
        return data.identity
    }

    /// The newest backup that the request allows, even if it is live: an older one would lack data.
    ///
    /// - Returns: also the older ones that it allows, oldest first.
    private func chooseBackup(among all: [StoredBackup]) throws -> (BackupChoice, earlier: [StoredBackup]) {
        let present = snapshot == nil ? presentIdentity() : nil
        var found = all.filter { $0.volume == volume.name }
        var wanted = ""
        if let id = snapshot {
            found = found.filter { $0.id.hasPrefix(id) }
            wanted = " with the id \(id)"
            guard Set(found.map(\.id)).count <= 1 else {
                throw Failure(.invalidArgument, "several backups have an id that begins with \(id): write more of it")
            }
        } else if let node = volume.node,
            volume.name.hasPrefix("/") || isForFurtherNode && tables.cluster?.awaited[volume.name]?.nodes != 1
        {
            found = tables.backups(among: found, toReturnTo: node)
        } else if volume.holders.count > 1, let holder = volume.holder {
            // Volumes of one name on several nodes have different data.
            let made = found.filter {
                $0.host == holder.hostname || present != nil && $0.identity?.lineage == present?.lineage
            }
            // A name without a node also means the lost nodes' volume, for the time before the holder's first backup.
            if isNodeNamed || made.contains(where: { $0.time <= until ?? $0.time }) {
                (found, wanted) = (made, " of \(holder.hostname)")
            }
        }
        if let until {
            found = found.filter { $0.time <= until }
            wanted += " from before \(until.rfc3339)"
        }
        let (own, idle) = (tables.cluster?.incarnation, idleTime)
        guard var choice = try BackupChoice(among: found, replacing: present, own: own, idleSince: idle) else {
            throw Failure(
                .notFound, "the volume \(volume.name) has no backup\(wanted): see \(Remedy.listBackups)")
        }
        // Only a plan can carry the warning. Data that a slot runs on is passed over only by a user.
        let bound = tables.services.sorted.flatMap(\.volumeBindings).map(\.identity.lineage)
        if isDryRun, until == nil, let lineage = choice.backup.identity?.lineage,
            !bound.contains(lineage)
        {
            choice = choice.passingOverEmptyVolume(among: found) ?? choice
        }
        let chosen = choice.backup
        let earlier = found.filter { other in
            guard let own = chosen.sequence, let theirs = other.sequence, other.repository == chosen.repository else {
                return other != chosen && other.time <= chosen.time
            }
            return theirs < own
        }
        return (choice, earlier)
    }

    /// Looks for signs that the backup shows a new, empty volume, such as a task gets after its node was removed.
    ///
    /// - Returns: warnings.
    /// - Throws: if the backup is far smaller than an earlier one, and the user has not chosen it.
    private func compare(_ candidate: Candidate, bytes: UInt64, _ measured: [String: Result<UInt64, any Error>]) throws
        -> [String]
    {
        let (backup, foreign, formers) = (candidate.backup, candidate.foreign, candidate.formers)
        for other in candidate.compared {
            let otherBytes: UInt64
            do {
                otherBytes = try other.bytes ?? measured[other.id]?.get() ?? 0
            } catch { return ["this backup cannot be compared with \(other.summary): \(error)"] }
            let origin = formers.contains(other) ? ", which is of an earlier volume of this name" : ""
            guard bytes < otherBytes / RecoveryLimits.suspiciousShrinkFactor else { continue }
            let text =
                "the backup \(backup.summary) has \(UInt128(bytes) * 100 / UInt128(otherBytes))% of the size of "
                + "\(other.summary)\(origin), so it may show a new, empty volume"
            guard until == nil else { return [text] }
            throw Failure(
                .failedPrecondition,
                "\(text): choose the earlier one with --at \(other.shortID), or the newest with --at \(backup.shortID)")
        }
        if let former = formers.first {
            return [
                "this backup is of a new volume named \(backup.volume); \(former.summary) is the last backup of the "
                    + "earlier one: --at \(former.shortID) restores that one"
            ]
        }
        guard let foreign, tables.maker(of: foreign) == nil else { return [] }
        return ["\(foreign.summary) is the last backup of a former node: --at \(foreign.shortID) restores that one"]
    }

    /// Refuses to guess if a node may have gone on backing up a volume that another one had taken over. Backups without
    /// an identity show that only by their hosts.
    private func checkUncontested(_ backup: StoredBackup, after earlier: [StoredBackup]) throws(Failure) {
        let owner = volume.presentHolder?.hostname
        if backup.host == owner { return }
        let recent = earlier.suffix(RecoveryLimits.overlapBackups).last { $0.host != backup.host }
        let overlapping = recent.flatMap { other in
            earlier.contains { $0.host == backup.host && $0.time <= other.time } ? other : nil
        }
        // At a time in the past, the volume may have been on another node.
        let owners = until == nil ? earlier.last { $0.host == owner } : nil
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

    private func companions(of backup: StoredBackup, in all: [StoredBackup]) -> [StoredBackup] {
        backup.companions.compactMap { name in
            all.last { $0.volume == name && $0.moment == backup.moment && $0.isLive == backup.isLive }
        }
    }

    private func momentNotes(_ backup: StoredBackup, _ earlier: [StoredBackup], _ all: [StoredBackup]) -> [String] {
        let found = companions(of: backup, in: all).map(\.volume)
        let missing = backup.companions.filter { !found.contains($0) }.joined(separator: ", ")
        if missing.isEmpty { return [] }
        let whole = earlier.last { companions(of: $0, in: all).count == backup.companions.count }
        let advice = whole.map { ": --at \($0.shortID) is the last moment with all of them" } ?? ""
        return ["its task also uses \(missing), of which no backup of this moment is found\(advice)"]
    }

    /// Names the complete copies that are kept aside. Those of a lost volume are usually newer than any backup.
    private func copyNotes(of restore: VolumeRestore) -> [String] {
        guard restore.replacesCopy else { return tables.notes(onStandbyCopyOf: restore.name, on: restore.node.id) }
        return tables.nodes.sorted.compactMap { node in
            guard let copy = node.description?.volumes?.named(restore.name)?.copy, copy.stage >= .consistent,
                let time = copy.dataTime
            else { return nil }
            let age = time > restore.backup.time ? ", which is newer than this backup" : ""
            guard node.status.state == .ready, node.description?.restoredAt == nil else {
                return age.isEmpty
                    ? nil : "\(node.hostname) is out of reach, and had a standby copy from \(time.rfc3339)\(age)"
            }
            let move = "; \(Remedy.forceMove(restore.name, node.hostname)) continues with it instead"
            return "\(node.hostname) has a standby copy from \(time.rfc3339)\(age): it is kept under another name"
                + (tables.holders(ofVolume: restore.name).isEmpty ? "" : move)
        }
    }

    private func lostHolder() throws -> Node? {
        guard let holder = volume.presentHolder, !isForFurtherNode else { return nil }
        if holder.status.state == .down {
            return holder
        }
        guard holder.status.state == .ready else {
            throw Failure(
                .unavailable,
                "\(holder.hostname), which has the volume \(volume.name), is \(holder.status.state): wait until it is ready "
                    + "or down. If its machine is gone, scale the volume's services to 0, so that they do not start on an "
                    + "empty one, and run \(Remedy.forceRemoveNode(holder.id))")
        }
        guard volume.holder != nil else {
            throw Failure(
                .failedPrecondition,
                "the volume \(volume.name) is on \(holder.hostname): restore it there and move it, or use --as")
        }
        return nil
    }

    private func chooseNode(for backup: StoredBackup) throws -> Node {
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
        let folders = tables.storedVolumes { $0.folder?.isReleased == false && $0.name == name }
        let homes = free.filter { node in folders.contains { $0.binding.node == node.id } }
        guard homes.count <= 1 else {
            throw Failure(.invalidArgument, "several nodes have a folder \(name): write NODE/\(name)")
        }
        let fit = homes.isEmpty ? free.filter { tables.services(naming: name, barredFrom: $0).isEmpty } : homes
        // A task needs all its volumes on one node. A standby copy stays untouched if another node will do.
        func rank(_ node: Node) -> (Int, Int, Handicap, Int) {
            let own = tables.ownVolumes(of: node)
            return (
                backup.companions.contains { own.named($0) != nil } ? 0 : 1,
                node.description?.volumes?.named(name) == nil ? 0 : 1,
                tables.handicap(of: node, usingOverlay: true), node.hostname == backup.host ? 0 : 1
            )
        }
        guard let node = fit.min(by: { rank($0) < rank($1) }) else {
            let services = tables.services(naming: name, barredFrom: first).joined(separator: ", ")
            throw Failure(
                .failedPrecondition,
                "no ready, active node without a volume \(name) satisfies the placement of \(services): change the "
                    + "constraints, or write NODE/\(volume.name)")
        }
        return node
    }

    /// Plain containers are known only to the node, which checks again.
    private func checkUnused(on node: Node) throws {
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
                stop.append("\(Remedy.scale(spec.name, 0))")
                start.append("\(Remedy.scale(spec.name, replicas))")
            } else {
                let constraint = "node.id!=\(node.id)"
                stop.append("\(Remedy.addConstraint(constraint, spec.name))")
                start.append("\(Remedy.removeConstraint(constraint, spec.name))")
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
            let fence = tables.fence(of: lost.id, slots: [], volumes: [restore.name])
            if case .unreachable(let grantor) = fence, let obstacle = fence.obstacle(in: tables) {
                notes.append(
                    "\(obstacle): the tasks start only when one of them is back, or after "
                        + "\(Remedy.forceRemoveNode(grantor))")
            }
        }
        return notes
    }
}

extension ClusterTables {
    /// Names the node that keeps its standby copy aside when a restore replaces the volume.
    func notes(onStandbyCopyOf name: String, on source: NodeID) -> [String] {
        let standbys = transfers.filter { $0.phase == .standby && $0.source == source && $0.volumes.contains(name) }
        return standbys.compactMap { standby in
            guard let target = nodes[standby.target], target.copy(for: standby)?.dataTime != nil else { return nil }
            return "\(target.hostname) keeps its standby copy of \(name) aside too, until you remove it there: "
                + "\(Remedy.listClusterVolumes) shows its new name"
        }
    }
}

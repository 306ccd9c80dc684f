import ClusterAPI
import ClusterModel
import ClusterState
import ClusterWire
import DockerSchema
import EngineCore
import LinuxSystem
import Orchestration
import Placing
import Primitives
import Recovering
import Restic
import WorkerNode

/// The plan of `restore --kit`: the state with which this machine begins, and the data that it needs first.
struct KitRestoration: Sendable {
    let store: KitStore
    let snapshot: String
    let manifest: KitManifest
    let saved: ClusterTables
    private(set) var restoring: Restoring
    private(set) var local: [StagedRestore] = []
    private(set) var backups: [StoredBackup] = []
    var warnings: [String] = []

    /// Images are downloaded, stored and unpacked.
    private static let imageRoomFactor: UInt64 = 4

    /// Only reads.
    init(_ request: Docker.KitRestore, _ addresses: NodeAddresses, _ daemon: Daemon) async throws {
        var recovery = KitRecovery()
        (recovery.startedAt, recovery.isDrill) = (Clock.wallTime, request.Drill == true)
        let until = request.Until.flatMap { Timestamp(rfc3339: $0) }
        guard (until == nil) == (request.Until == nil) else {
            throw Failure(.invalidArgument, "Until is not a time of RFC 3339")
        }
        store = try KitStore(request.Kit, daemon)
        let port = BackupAdapter(daemon: daemon, needsAllSnapshots: request.Force != true)
        async let listed = port.backups(in: request.Kit.repository)
        let (state, notes) = try Self.choose(among: try await store.states(), until: until, request.Backups ?? [])
        warnings = notes
        snapshot = state.id
        (manifest, saved) = try await store.read(state.id)
        restoring = try Restoring(saved, addresses, try await daemon.machine.description())
        (recovery.snapshot, recovery.savedAt) = (state.id, manifest.savedAt)
        recovery.machines = saved.lostMachines
        backups = try await listed
        if request.Kit.StateRepository != nil { _ = try await port.backups(in: request.Kit.stateRepository) }
        var unreadable: Set<String> = []
        let (place, former) = (request.Kit.repository.name, saved.cluster?.kit?.repository)
        for other in saved.cluster?.repositories ?? [] where other.name != place && other.name != former {
            do { backups += try await port.backups(in: other) } catch {
                unreadable.insert(other.name)
                warnings.append("the backups in \(other.name) are left out: \(error)")
            }
        }
        backups = backups.filter { $0.time <= until ?? $0.time }.sorted { ($0.time, $0.id) < ($1.time, $1.id) }
        recovery.data = try select(request, unreadable: unreadable)
        guard var cluster = restoring.tables.cluster else { return }
        if let former, former != place {
            let users = saved.users(ofRepository: former)
            warnings.append("the backups come from \(place), which takes the place of \(former)")
            if users.isEmpty {
                cluster.repositories.removeAll { $0.name == former }
            } else {
                warnings.append(
                    "x-backup of \(users.joined(separator: ", ")) still names \(former): change it, and deploy")
            }
        }
        cluster.begin(recovery, from: try request.Kit.kit(), repository: request.Kit.repository)
        if request.Force == true || request.DryRun == true, !recovery.isDrill,
            let address = await Daemon.answering(SoleManager(saved).lost(besides: nil))
        {
            var consequence = "so only a drill or --force restores it"
            if request.Force == true {
                cluster.kit = nil
                consequence = "so this copy makes no backups for the kit: \(Remedy.createKit) begins its own"
            }
            warnings.append("a manager of the kit's cluster still answers at \(address), \(consequence)")
        }
        let heir = restoring.admitted.credentials.identity.node
        for item in try restoring.tables.recover(cluster, on: heir, at: Clock.wallTime) {
            let name = saved.restoredName(of: item, on: heir)
            local.append(try StagedRestore(item, as: name, volumes: daemon.machine.nodeVolumes))
        }
        if until != nil || request.Backups?.contains(where: state.id.hasPrefix) == true, !recovery.isDrill {
            let paused = try restoring.tables.pauseSources(at: Clock.wallTime)
            warnings += paused.map { "\($0) stays at its restored commit until \(Remedy.resumeSource($0))" }
        }
        warnings += manifest.fileFaults
        warnings += manifest.missingImages.map { "the image \($0) is in no backup: deploy its stack again" }
    }

    /// A cluster that was restored from the kit saves its states there too, and may be a copy or the successor.
    private static func choose(among all: [StateSnapshot], until: Timestamp?, _ ids: [String]) throws -> (
        StateSnapshot, warnings: [String]
    ) {
        if let named = all.last(where: { state in ids.contains { state.id.hasPrefix($0) } }) { return (named, []) }
        let states = all.filter { $0.time <= until ?? $0.time }
        guard let newest = states.last else {
            throw Failure(
                .notFound,
                "no state was saved by that time: the oldest is of \((all.map(\.time).min() ?? .zero).rfc3339)")
        }
        guard let other = states.last(where: { $0.lineage != newest.lineage }),
            newest.time < other.time + StateSchedule.interval * 2
        else { return (newest, []) }
        func option(_ state: StateSnapshot) -> String { "--backup \(state.id.prefix(8)) (\(state.time.rfc3339))" }
        guard let first = states.first(where: { [newest.lineage, other.lineage].contains($0.lineage) }),
            states.contains(where: { $0.lineage == newest.lineage && $0.sequence < other.sequence })
        else {
            return (
                newest,
                ["this state is of a cluster that was itself restored lately; the one before it is \(option(other))"]
            )
        }
        let (original, copy) = first.lineage == newest.lineage ? (newest, other) : (other, newest)
        throw Failure(
            .failedPrecondition,
            "two clusters have saved their states for this kit: choose the original with \(option(original)), or the one that was "
                + "restored from it with \(option(copy))")
    }

    private mutating func select(_ request: Docker.KitRestore, unreadable: Set<String>) throws -> [LostData] {
        let selection = try RecoverySelection(
            saved, backups: backups, chosen: (request.Backups ?? []).filter { !snapshot.hasPrefix($0) },
            unreadable: unreadable)
        let hosts = Set(saved.lostMachines.map(\.hostname) + selection.data.map(\.hostname))
        if let host = request.KeepFor?.first(where: { !hosts.contains($0) }) {
            throw Failure(
                .invalidArgument, "--keep-for \(host): the lost machines are \(hosts.sorted().joined(separator: ", "))")
        }
        if let name = request.Without?.first(where: { !selection.data.flatMap { [$0.name, $0.title] }.contains($0) }) {
            throw Failure(
                .invalidArgument, "--without \(name): the plan has no such volume or folder; --dry-run lists them")
        }
        warnings += selection.warnings
        for item in selection.data where request.omits(item) {
            warnings.append("\(item.title) is left out\(saved.outlook(without: item))")
        }
        return selection.data.filter { !request.omits($0) }.map {
            var item = $0
            item.isReserved = request.KeepFor?.contains(item.hostname) == true
            return item
        }
    }

    /// Adds up what each file system gets.
    func checkRoom(stateFolder: String) throws {
        var needs: [UInt64: (path: String, bytes: UInt128)] = [:]
        for (target, bytes) in [(stateFolder, manifest.imageBytes * Self.imageRoomFactor)]
            + local.map({ ($0.path, $0.data.bytes) })
        {
            var path = target
            while !File.exists(path) { path = (path + "/..").plainPath }
            needs[try FileIdentity(try File.open(path, File.pathOnly)).device, default: (path, 0)].bytes += UInt128(
                bytes)
        }
        for (path, bytes) in needs.values {
            let usable = try DiskRoom(at: path).usableBytes
            guard bytes > usable else { continue }
            throw Failure(
                .resourceExhausted,
                "the disk of \(path) is too small: the recovery needs \((bytes >> 20) + 1) MiB there, and \(usable >> 20) MiB are "
                    + "free. Use a larger one, keep a machine's data for another node with --keep-for HOST, or leave data out with "
                    + "--without NAME. Sparse files may fit with restic 0.15: --force skips all checks")
        }
    }
}

extension ClusterTables {
    /// Includes those of an earlier recovery whose data still waits. Of namesakes, the newest node counts.
    fileprivate var lostMachines: [LostMachine] {
        let own = nodes.sorted.sorted { $0.meta.createdAt > $1.meta.createdAt }.map {
            LostMachine(hostname: $0.hostname, spec: $0.spec)
        }
        let earlier = (cluster?.recovery?.machines ?? []).filter { lostData.map(\.hostname).contains($0.hostname) }
        var seen: Set<String> = []
        return (own + earlier).filter { seen.insert($0.hostname).inserted }.sorted { $0.hostname < $1.hostname }
    }
}

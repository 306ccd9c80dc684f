import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import LinuxSystem
import Primitives
import Recovering

/// Reads the repositories for a ``BackupSearch``, and stores the data that it finds missing.
struct FormerBackups {
    let bindings: [VolumeBinding]
    private(set) var warnings: [String] = []

    /// A repository that cannot be read causes a warning.
    init(of spec: ServiceSpec, replacing current: Service?, _ query: Query, in tables: ClusterTables, api: ClusterAPI)
        async throws
    {
        var search = BackupSearch(for: spec, replacing: current?.spec, hasHook: query.flag("hasHook"), in: tables)
        var hasReadKit = false
        for repository in tables.cluster?.repositories ?? [] {
            let names = search.names(in: repository.name).joined(separator: ", ")
            guard let port = api.backups, !names.isEmpty else { continue }
            do {
                let all = try await Self.backups(in: repository, port)
                search.take(all, of: repository.name) { LineageID(value: api.cluster.freshID()) }
                if search.isOfUnreadKit(repository.name) { hasReadKit = true }
            } catch { warnings.append("\(names) starts empty, and it is unknown whether it has backups: \(error)") }
        }
        bindings = search.bindings
        warnings += search.warnings + (try await Self.store(search.awaited, hasReadKit: hasReadKit, api))
    }

    /// Lets tasks wait for the data that another cluster's kit has saved in a repository.
    ///
    /// - Returns: warnings.
    static func awaitKitData(in repository: BackupRepository, _ request: BackupRequests) async throws -> [String] {
        let all: [StoredBackup]
        do { all = try await backups(in: repository, request.port) } catch {
            return ["volumes may start empty, as it is unknown which have backups: \(error)"]
        }
        let missing = request.tables.missingKitData(among: all)
        let warnings = try await store(missing, hasReadKit: false, request.api)
        guard warnings.isEmpty, let first = missing.first else { return warnings }
        return [
            "\(repository.name) has backups of another cluster's kit, such as \(first.name): tasks that mount these "
                + "names wait until you restore or create them"
        ]
    }

    /// The entries describe a repository, so the manager writes them on its own behalf, whatever the caller's rights.
    private static func store(_ found: [AwaitedData.Volume], hasReadKit: Bool, _ api: ClusterAPI) async throws
        -> [String]
    {
        if found.isEmpty, !hasReadKit { return [] }
        var attempt = 1
        while true {
            let tables = try await api.managerTables()
            guard var cluster = tables.cluster else { throw DockerTexts.notInSwarm }
            let surplus = cluster.awaited.add(found)
            if hasReadKit { cluster.awaited.isKitUnread = false }
            do {
                if cluster != tables.cluster {
                    _ = try await api.cluster.propose(
                        Transaction([.update(.cluster(cluster), bySpec: false)], time: api.cluster.now()))
                }
                if surplus.isEmpty { return [] }
                return [
                    "more than \(AwaitedData.volumeLimit) volumes exist only in backups, so \(surplus.count) of them may start empty"
                ]
            } catch let failure as Failure where failure.code == .conflict && attempt < EngineLimits.writeAttempts {
                attempt += 1
            }
        }
    }

    private static func backups(in repository: BackupRepository, _ port: any BackupPort) async throws -> [StoredBackup]
    {
        let limit = BackupRequestLimits.searchTimeout
        return try await withTimeout(limit) {
            try await port.backups(in: repository)
        } otherwise: {
            throw Failure(.deadlineExceeded, "\(repository.name) has not answered within \(limit.inWords)")
        }
    }
}

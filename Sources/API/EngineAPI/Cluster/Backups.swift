import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import HummingbirdCore
import NIOCore
import Orchestration
import Primitives

/// Repositories, and the backups of volumes in them. An extension of Docker's API.
enum BackupRoute: SubjectRoute {
    case repositories, addRepository, removeRepository, checkRepository
    case list, backUp, restore, storeCluster

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, Array(path.dropFirst())) {
        case (.get, ["repositories"]): self = .repositories
        case (.post, ["repositories"]): self = .addRepository
        case (.delete, ["repositories"]): self = .removeRepository
        case (.post, ["repositories", "check"]): self = .checkRepository
        case (.get, ["backups"]): self = .list
        case (.post, ["backups"]): self = .backUp
        case (.post, ["backups", "restore"]): self = .restore
        case (.post, ["backups", "cluster"]): self = .storeCluster
        default: return nil
        }
    }

    func answer(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        let tables = try await api.managerTables()
        guard let port = api.backups else { throw Failure(.unimplemented, "this engine does not support backups") }
        let requests = BackupRequests(api: api, port: port, tables: tables, query: exchange.query)
        switch self {
        case .repositories: return try requests.repositories()
        case .addRepository: return try await requests.add(try await exchange.body(Docker.RepositoryCreate.self).value)
        case .removeRepository: return try await requests.removeRepository()
        case .checkRepository: return try requests.check()
        case .list: return try await requests.list()
        case .backUp: return try requests.backUp()
        case .restore: return try await requests.restore()
        case .storeCluster: return try await requests.store(clusterBackup: exchange.request.body)
        }
    }
}

enum BackupRequestLimits {
    /// Progress lines that wait for a slow client; older ones are dropped.
    static let progressLines = 16
    /// The length of a snapshot's id as restic abbreviates it.
    static let shortIDCharacters = 8
    /// A backup that is this many times smaller than an earlier one is restored only if the user chooses it.
    static let suspiciousShrinkFactor: UInt64 = 2
    /// A new volume whose backups are all this many times smaller than its predecessor's counts as empty.
    static let emptyShrinkFactor: UInt64 = 1_000
    /// How many backups before the chosen one show whether two nodes take turns. On one schedule, either may be first.
    static let overlapBackups = 2
    /// How many earlier volumes of a name a restore compares its backup with.
    static let comparedVolumes = 3
    /// How many backups without a recorded size one listing measures. restic takes about a second for each.
    static let measuredBackups = 5
    static let checkInterval = Duration.seconds(86_400)
    /// Delay of a repository's first check, and of the one after a failure.
    static let checkRetry = Duration.seconds(3600)
    static let checkPollInterval = Duration.seconds(60)
    static let findingBytes = 400
    /// How long a new service waits for the list of a repository's backups, and how many of its slots are looked up.
    static let searchTimeout = Duration.seconds(20)
    static let searchedSlots: UInt64 = 1000
}

/// The handlers of ``BackupRoute``, for one request.
struct BackupRequests: Sendable {
    let api: EngineAPI
    let port: any BackupPort
    let tables: ClusterTables
    let query: Query

    func list() async throws -> Response {
        let filters = try Filters(query, allowed: ["name", "node", "repository"])
        let named = try filters["repository"].map(repository(at:))
        let (backups, faults) = await backups(in: named.isEmpty ? tables.cluster?.repositories ?? [] : named)
        let isNamed = filters.pattern("name")
        var shown = backups.filter {
            isNamed($0.volume) && (filters["node"].isEmpty || filters["node"].contains($0.host))
        }
        let unmeasured = query.flag("size") ? shown.indices.filter { shown[$0].bytes == nil } : []
        for index in unmeasured.suffix(BackupRequestLimits.measuredBackups) {
            let backup = shown[index]
            shown[index].bytes = try? await port.bytes(of: backup.id, in: repository(at: backup.repository))
        }
        return try Reply.json(Docker.VolumeBackupList(Backups: shown.map(Docker.VolumeBackup.init), Warnings: faults))
    }

    /// - Returns: the backups, oldest first, and the errors of unreadable repositories.
    func backups(in repositories: [BackupRepository]) async -> (backups: [StoredBackup], faults: [String]) {
        var (backups, faults) = ([StoredBackup](), [String]())
        for repository in repositories {
            do { backups += try await port.backups(in: repository) } catch { faults.append("\(error)") }
        }
        return (backups.sorted { ($0.time, $0.id) < ($1.time, $1.id) }, faults)
    }

    func backUp() throws -> Response {
        let volume = try VolumeReference(query.required("volume"), in: tables)
        guard let node = volume.holder else { throw volume.absence }
        guard node.status.state == .ready else {
            throw Failure(
                .unavailable, "the volume \(volume.name) is on \(node.hostname), which is \(node.status.state)")
        }
        let label = BackupPolicy.Label.repository.rawValue
        let policy = tables.backupPolicy(of: volume.name, on: node)
        let repository = try (query["repository"] ?? policy?.labels[label]).map(repository(at:)) ?? onlyRepository()
        let order = BackupOrder(
            volume: volume.name, service: policy?.service ?? ServiceID(value: 0),
            labels: policy?.labels ?? [label: repository.name], repository: repository)
        return stream(of: repository) { progress in
            var result = try await port.backUp(order, on: node, progress: progress)
            var warning = repository.problem?.text
            if let damage = result.Damage {
                try? await api.record(.damaged(damage), of: repository)
                warning = "this backup cannot be restored, as " + repository.text(ofDamage: damage)
            }
            if let warning { result.Warning = (result.Warning.map { "\($0); " } ?? "") + warning }
            return result
        }
    }

    func store(clusterBackup body: UploadBody) async throws -> Response {
        let repository = try query["repository"].map(repository(at:)) ?? onlyRepository()
        var line = Docker.BackupLine()
        line.Snapshot = try await port.store(clusterBackup: body, in: repository)
        line.Repository = repository.name
        return try Reply.json(line)
    }

    /// Streams one JSON line per event. An error is the last line, because the HTTP status is already sent.
    func stream(
        of repository: BackupRepository,
        _ work: @escaping @Sendable (@escaping @Sendable (Docker.BackupLine) -> Void) async throws -> Docker.BackupLine
    ) -> Response {
        let body = ResponseBody { writer in
            let (lines, source) = AsyncStream.makeStream(
                of: Docker.BackupLine.self, bufferingPolicy: .bufferingNewest(BackupRequestLimits.progressLines))
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    var last = Docker.BackupLine()
                    do { last = try await work { source.yield($0) } } catch { last.Error = "\(error)" }
                    last.Repository = repository.name
                    source.yield(last)
                    source.finish()
                }
                for await line in lines { try await writer.write(ByteBuffer(bytes: try Reply.line(line))) }
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: "application/json"], body: body)
    }
}

extension ClusterTables {
    /// The node of this cluster that made the backup. One that has joined since shares only the host name with it.
    func maker(of backup: StoredBackup) -> NodeID? {
        if let id = backup.node { return nodes[id]?.id }
        return nodes.sorted.first { $0.hostname == backup.host && $0.meta.createdAt <= backup.time }?.id
    }

    /// The backup labels that a service gives the volume. Those with a command are preferred, as in the node's schedule.
    func backupPolicy(of name: String, on node: Node) -> (service: ServiceID, labels: [String: String])? {
        guard let volume = ownVolumes(of: node).named(name) else { return nil }
        func fits(_ template: String) -> Bool {
            guard let start = template.firstIndex(of: "{"), let end = template.lastIndex(of: "}") else { return false }
            return name.hasPrefix(template[..<start]) && name.hasSuffix(template[end...].dropFirst())
        }
        let found: [(service: ServiceID, labels: [String: String])] = services(naming: volume, on: node).compactMap {
            let all = $0.spec.orderedBackupLabels
            guard let labels = all[name] ?? all.keys.filter(fits).max().flatMap({ all[$0] }) else { return nil }
            return ($0.id, labels)
        }
        let commands = found.filter { $0.labels[BackupPolicy.Label.before.rawValue] != nil }
        return commands.first { $0.labels[ClusterTask.stackLabel] == nil } ?? commands.first ?? found.first
    }
}

extension Docker.VolumeBackup {
    init(_ backup: StoredBackup) {
        self.init(
            ID: backup.id, Volume: backup.volume, Node: backup.host, Repository: backup.repository,
            Time: backup.time.rfc3339, Scheduled: backup.isScheduled, Live: backup.isLive)
        (Size, Lineage) = (backup.bytes, backup.identity?.lineage.description)
    }
}

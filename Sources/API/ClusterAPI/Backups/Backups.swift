import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOCore
import NodeExchange
import Placing
import Primitives
import Problems
import Recovering

/// Repositories, and the backups of volumes in them. An extension of Docker's API.
package enum BackupRoute: SubjectRoute {
    case repositories, addRepository, removeRepository, checkRepository, password
    case list, backUp, restore, storeCluster
    case draftKit, beginKit, endKit, saveState
    case coverage, checkCoverage, backUpCovered, include, exclude

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, Array(path.dropFirst())) {
        case (.get, ["repositories"]): self = .repositories
        case (.post, ["repositories"]): self = .addRepository
        case (.delete, ["repositories"]): self = .removeRepository
        case (.post, ["repositories", "check"]): self = .checkRepository
        case (.post, ["repositories", "password"]): self = .password
        case (.get, ["backups"]): self = .list
        case (.post, ["backups"]): self = .backUp
        case (.post, ["backups", "restore"]): self = .restore
        case (.post, ["backups", "cluster"]): self = .storeCluster
        case (.post, ["kit", "draft"]): self = .draftKit
        case (.post, ["kit"]): self = .beginKit
        case (.delete, ["kit"]): self = .endKit
        case (.post, ["kit", "state"]): self = .saveState
        case (.get, ["coverage"]): self = .coverage
        case (.post, ["coverage", "check"]): self = .checkCoverage
        case (.post, ["coverage", "backup"]): self = .backUpCovered
        case (.post, ["coverage", "include"]): self = .include
        case (.post, ["coverage", "exclude"]): self = .exclude
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        let tables = try await api.managerTables()
        guard let port = api.backups else { throw Failure(.unimplemented, "this engine does not support backups") }
        let requests = BackupRequests(api: api, port: port, tables: tables, query: exchange.query)
        switch self {
        case .repositories: return try requests.repositories()
        case .addRepository: return try await requests.add(try await exchange.body(Docker.RepositoryCreate.self).value)
        case .password: return try requests.password()
        case .removeRepository: return try await requests.removeRepository()
        case .checkRepository: return try requests.check()
        case .coverage: return try Reply.json(await requests.refreshed().coverage())
        case .checkCoverage:
            let file = exchange.query.flag("kit") ? try await exchange.body(KitFile.self).value : nil
            return try Reply.json(await requests.refreshed().checkCoverage(with: file))
        case .backUpCovered: return try requests.backUpCovered()
        case .include: return try await requests.choose(isIncluded: true)
        case .exclude: return try await requests.choose(isIncluded: false)
        case .list: return try await requests.list()
        case .backUp: return try requests.backUp()
        case .restore: return try await requests.restore()
        case .storeCluster: return try await requests.store(clusterBackup: exchange.request.body)
        case .draftKit: return try await requests.draftKit(try await exchange.body(Docker.KitDraft.self).value)
        case .beginKit: return try await requests.beginKit(try await exchange.body(KitFile.self).value)
        case .endKit: return try await requests.endKit()
        case .saveState: return try requests.saveState()
        }
    }
}

enum BackupRequestLimits {
    /// Progress lines that wait for a slow client; older ones are dropped.
    static let progressLines = 16
    /// How many backups without a recorded size one listing measures. restic takes about a second for each.
    static let measuredBackups = 5
    static let estimateTimeout = Duration.seconds(45)
    /// How long a request waits for the nodes' reports of first writes, and how often it looks.
    static let reportTimeout = Duration.seconds(3)
    static let reportInterval = Duration.milliseconds(50)
    /// How long a new service waits for the list of a repository's backups.
    static let searchTimeout = Duration.seconds(20)
}

/// The handlers of ``BackupRoute``, for one request.
struct BackupRequests: Sendable {
    let api: ClusterAPI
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
        try tables.refuseInDrill("makes no backups")
        let volume = try VolumeReference(query.required("volume"), in: tables)
        guard let node = volume.holder else { throw volume.absence }
        guard node.status.state == .ready else {
            throw Failure(
                .unavailable, "the volume \(volume.name) is on \(node.hostname), which is \(node.status.state)")
        }
        let label = BackupPolicy.Label.repository.rawValue
        let own = tables.backupPolicy(of: volume.name, on: node)
        let repository =
            try (query["repository"] ?? own?.labels[label]).map(repository(at:)) ?? tables.onlyRepository()
        let policy = own ?? tables.kitDump(of: volume.name, on: node, to: repository.name)
        let order = BackupOrder(
            volume: volume.name, service: policy?.service ?? ServiceID(value: 0),
            labels: policy?.labels ?? [label: repository.name], repository: repository,
            incarnation: tables.cluster?.incarnation ?? "")
        return stream(of: repository) { progress in
            var result = try await port.backUp(order, on: node, progress: progress)
            var warning = repository.problem?.text
            if let damage = result.Damage {
                let unrecorded = await record(damage: damage, of: repository)
                warning = "this backup cannot be restored, as " + repository.text(ofDamage: damage) + unrecorded
            }
            let gap = tables.ownVolumes(of: node).named(volume.name).flatMap { tables.backupGap(of: $0, on: node) }
            let all = [result.Warning, warning, gap?.text].compactMap { $0 }
            if !all.isEmpty { result.Warning = all.joined(separator: "; ") }
            return result
        }
    }

    func store(clusterBackup body: UploadBody) async throws -> Response {
        let repository = try query["repository"].map(repository(at:)) ?? tables.onlyRepository()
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

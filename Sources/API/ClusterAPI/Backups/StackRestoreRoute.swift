public import ClusterModel
public import ClusterState
public import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives
import Recovering

/// The restore of a stack's data, which the leader carries out. An extension of Docker's API.
package enum StackRestoreRoute: SubjectRoute {
    case inspect(String), begin(String), cancel(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.get, 3, "restore"): self = .inspect(path[1])
        case (.post, 3, "restore"): self = .begin(path[1])
        case (.delete, 3, "restore"): self = .cancel(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .inspect(let stack):
            let tables = try await api.managerTables()
            let own = (tables.cluster?.stackRestores ?? []).filter {
                $0.stack == stack && $0.lineage == tables.cluster?.lineage
            }
            return try Reply.json(own.map { Docker.StackRestoreReport($0, in: tables) })
        case .begin(let stack): return try Reply.json(try await Self.begin(of: stack, exchange.query, api))
        case .cancel(let stack):
            try await api.write { tables in
                guard let open = tables.cluster?.openRestore, open.stack == stack else { return [] }
                let next = try open.cancelled(isForced: exchange.query.flag("force"), now: api.cluster.now())
                return tables.changes(replacing: open, by: next)
            }
            return Reply.empty(.noContent)
        }
    }

    private static func begin(of stack: String, _ query: Query, _ api: ClusterAPI) async throws
        -> Docker.StackRestoreReport
    {
        let undone = query["undo"]
        guard undone == nil || undone == "last" || undone.flatMap({ UInt64($0) }) != nil else {
            throw Failure(.invalidArgument, "undo is the number of a restore, or last")
        }
        let moment: StackRestorePlan.Moment = try query["snapshot"].map { .around($0) } ?? .until(query.time("until"))
        let backups = undone == nil ? try await backups(query, api) : []
        let files = undone == nil ? try await files(of: stack, at: moment, backups, query, api) : nil
        var report = Docker.StackRestoreReport()
        try await api.write { tables in
            var plan = try StackRestorePlan(
                of: stack, without: query.all("without"), in: tables, now: api.cluster.now())
            if let undone { try plan.undo(UInt64(undone)) } else { try plan.choose(moment, among: backups, files) }
            let changes = try plan.changes()
            report = Docker.StackRestoreReport(plan.restore, in: tables)
            report.Warnings = plan.warnings
            report.Failing = tables.failingNeighbours(
                of: plan.restore.items.map(\.data), among: tables.services(ofStack: stack), at: api.cluster.now())
            return query.flag("dry-run") ? [] : changes
        }
        return report
    }

    /// Nil if the plan needs no state, or none fits.
    private static func files(
        of stack: String, at moment: StackRestorePlan.Moment, _ backups: [StoredBackup], _ query: Query,
        _ api: ClusterAPI
    ) async throws -> SavedFiles? {
        let tables = try await api.managerTables()
        let plan = try StackRestorePlan(of: stack, without: query.all("without"), in: tables, now: api.cluster.now())
        guard let port = api.backups, let kit = tables.cluster?.kit, let repository = tables.cluster?.stateRepository,
            query["repository"].map(BackupRepository.name(of:)) ?? kit.repository == kit.repository,
            let file = plan.writtenFiles.first
        else { return nil }
        do {
            let states = try await port.states(of: kit.id, in: repository)
            guard var state = plan.state(at: moment, among: states, backups) else { return nil }
            state.trees = try await port.trees(inState: state.id, tables)
            return state
        } catch {
            throw Failure(
                .unavailable, "cannot read the kit's state: \(error); --without \(file) leaves that file as it is")
        }
    }

    private static func backups(_ query: Query, _ api: ClusterAPI) async throws -> [StoredBackup] {
        let tables = try await api.managerTables()
        guard let port = api.backups else { throw Failure(.unimplemented, "this engine does not support backups") }
        let requests = BackupRequests(api: api, port: port, tables: tables, query: query)
        let repositories =
            try query["repository"].map { [try requests.repository(at: $0)] } ?? tables.cluster?.repositories ?? []
        let (backups, faults) = await requests.backups(in: repositories)
        guard let fault = faults.first else { return backups }
        throw Failure(.unavailable, fault + (repositories.count > 1 ? "; or name a repository with --from" : ""))
    }
}

extension Docker.Remedy {
    public static func migrations(missedBy data: [LostData], in tables: ClusterTables) -> [Docker.Remedy] {
        tables.migrations(missedBy: data).map { migration in
            var step = Docker.Remedy(migration.text)
            step.Command = migration.command
            return step
        }
    }

    /// The way back to the image of the backup, by the name of each service that has another one now.
    public static func images(changedSince data: [LostData], of services: [Service], in tables: ClusterTables)
        -> [String: Docker.Remedy]
    {
        services.reduce(into: [:]) { steps, service in
            guard let former = tables.formerImage(of: service, at: data) else { return }
            let (name, image) = (service.spec.name, service.spec.task.container.image)
            steps[name] = Docker.Remedy(
                "The image of \(name) has changed since the backup, to \(image). To run the former one", .setImage,
                former, name)
        }
    }
}

extension Docker.StackRestoreReport {
    fileprivate init(_ restore: StackRestore, in tables: ClusterTables) {
        self.init()
        (Number, Status) = (restore.number, Self.status(of: restore))
        State = restore.phase == .done ? .done : restore.phase == .failed ? .failed : .running
        Migrations = Docker.Remedy.migrations(missedBy: restore.items.map(\.data), in: tables)
        Data = restore.items.map { stored in
            var (item, data) = (Item(), stored.data)
            (item.Name, item.Node, item.Time) = (data.name, data.hostname, data.savedAt.rfc3339)
            (item.Backup, item.Size, item.KeptAs) = (data.snapshot, data.bytes, stored.aside)
            return item
        }
        let services = State == .done ? tables.services(ofStack: restore.stack) : []
        for service in services { Starting[service.spec.name] = tables.glance(at: service) }
        ChangedImages = Docker.Remedy.images(changedSince: restore.items.map(\.data), of: services, in: tables)
    }

    private static func status(of restore: StackRestore) -> String {
        let (stack, title) = (restore.stack, restore.current?.data.title)
        switch (restore.phase, title) {
        case (.downloading, let title?):
            return "\(restore.current?.data.snapshot == "" ? "Looking for the former" : "Downloading") \(title)"
        case (.downloading, nil), (.stopping, _): return "Stopping stack \(stack)"
        case (.swapping, _): return "Swapping its data"
        case (.reverting, let title?):
            return "Taking back \(title), because of \(restore.fault). The stack waits for that: "
                + "\(Remedy.forceUndoRestore(stack)) starts it on mixed data"
        case (.reverting, nil), (.discarding, _): return "Cleaning up"
        case (.done, _): return "Restored the data of stack \(stack)"
        case (.failed, _):
            let mixed = restore.items.prefix(Int(restore.position)).map {
                "\n\($0.data.title) may be restored; its former data is then in \($0.aside)"
            }
            return "stack \(stack) is not restored: \(restore.fault)"
                + (mixed.isEmpty ? "\nIts data is unchanged." : mixed.joined())
        }
    }
}

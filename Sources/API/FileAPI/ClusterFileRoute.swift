import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// `/swarm/files`: where the files of services are, and the files in their backups, which this manager reads.
package enum ClusterFileRoute: SubjectRoute {
    case stores, backups, list, download

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .get else { return nil }
        switch Array(path.dropFirst()) {
        case ["files"]: self = .stores
        case ["files", "backups"]: self = .backups
        case ["files", "list"]: self = .list
        case ["files", "content"]: self = .download
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: FileAPI) async throws -> Response {
        let tables: ClusterTables = try await api.managerTables()
        let rights = FileRights(of: api.caller, in: tables)
        let query: Query = exchange.query
        if self == .stores { return try Reply.json(try Self.stores(query, api, rights, tables)) }
        let name: String = try query.required("name")
        let what: String = "access to the backups of \(name)"
        try api.allowing(what) { () throws(FileRights.Refusal) in try rights.checkBackups(of: name) }
        let id: String? = self == .backups ? nil : try query.required("backup")
        let (found, faults) = try await Self.backups(api, tables, until: id)
        let visible: [StoredBackup] = rights.visible(found, of: name)
        guard let id else {
            return try Reply.json(Docker.VolumeBackupList(Backups: visible.map { .init($0) }, Warnings: faults))
        }
        guard let backup = visible.first(where: { $0.id == id }),
            let repository = tables.cluster?.repositories.first(where: { $0.name == backup.repository })
        else { throw Failure(.notFound, (["\(name) has no backup \(id)"] + faults).joined(separator: "; ")) }
        let path: [String] = try query.filePath()
        let stack: String? = try api.allowing(what) { () throws(FileRights.Refusal) in
            try rights.check(path, in: backup)
        }
        let port: any StoredFilePort = try api.port()
        guard self == .download else {
            let limit: Int = try query.pageLimit()
            return try Reply.json(
                try await port.list(path, in: backup, of: repository, after: query["after"], limit: limit))
        }
        let detail: String = "\(path.pathText) from backup \(backup.shortID)"
        api.record("file download", of: name, stack: stack, detail: detail, in: tables)
        let download = try await port.read(path, in: backup, of: repository, asArchive: query.flag("archive"))
        return try api.response(download, to: exchange)
    }

    private static func stores(
        _ query: Query, _ api: FileAPI, _ rights: FileRights, _ tables: ClusterTables
    ) throws -> [Docker.FileStore] {
        guard let name = query["name"] else {
            let stack: String = try query.required("stack")
            try api.require(.whole, of: stack, "access to the files of \(stack)")
            return rights.stores(ofStack: stack)
        }
        return rights.stores(named: name, on: try query["node"].map { try Lookup.node($0, in: tables).id })
    }

    /// - Parameter id: the search ends at the repository that has this backup.
    /// - Returns: the backups, oldest first, and a line for each unreadable repository.
    private static func backups(
        _ api: FileAPI, _ tables: ClusterTables, until id: String?
    ) async throws -> (backups: [StoredBackup], faults: [String]) {
        let port: any StoredFilePort = try api.port()
        var backups: [StoredBackup] = []
        var faults: [String] = []
        for repository in tables.cluster?.repositories ?? [] where !backups.contains(where: { $0.id == id }) {
            do { backups += try await port.backups(in: repository) } catch {
                // restic's messages may quote what only administrators are to see.
                faults.append(api.caller.isAdministrator ? "\(error)" : "\(repository.name) cannot be read now")
            }
        }
        return (backups.sorted { ($0.time, $0.id) < ($1.time, $1.id) }, faults)
    }
}

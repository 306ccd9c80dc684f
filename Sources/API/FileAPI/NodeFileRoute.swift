import Access
import ClusterModel
import ClusterState
import ContainerAPI
import DockerSchema
package import EngineCore
package import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOCore
import Primitives

/// `/nodes/{id}/files`: the files of a volume or a bound folder on that node.
///
/// A manager decides on each request and records it. For another node, it forwards the request with its ``FileGrant``.
package struct NodeFileRoute: SubjectRoute {
    private enum Operation: String {
        case list, download, upload, rename, remove
        case makeFolder = "mkdir"

        var writes: Bool { self != .list && self != .download }
    }

    private let node: String
    private let operation: Operation

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard path.count > 2, path[0] == "nodes", path[2] == "files" else { return nil }
        node = path[1]
        switch (method, Array(path.dropFirst(3))) {
        case (.get, []): operation = .list
        case (.delete, []): operation = .remove
        case (.get, ["content"]): operation = .download
        case (.put, ["content"]): operation = .upload
        case (.post, ["rename"]): operation = .rename
        case (.post, ["folder"]): operation = .makeFolder
        default: return nil
        }
    }

    /// Checks the request on a manager, and records it in the audit log.
    package func grant(_ query: Query, by api: FileAPI) async throws -> FileGrant {
        let tables: ClusterTables = try await api.managerTables()
        guard let holder = NodeID(node).flatMap({ tables.nodes[$0] }) else {
            throw Failure(.notFound, "no node has the ID \(node): \(Remedy.listNodes) lists them")
        }
        let name: String = try query.required("name")
        let paths: [[String]] = try paths(in: query)
        let rights = FileRights(of: api.caller, in: tables)
        let (grant, stack) = try api.allowing("access to the files of \(name)") { () throws(FileRights.Refusal) in
            try rights.grant(name, on: holder.id, paths, writes: operation.writes)
        }
        if let obstacle = rights.obstacle(to: name, on: holder.id, writes: operation.writes) {
            throw Failure(.conflict, obstacle)
        }
        guard operation != .list, operation != .upload || !query.flag("dry-run") else { return grant }
        let action: String = operation == .upload && query["replace"] == "aside" ? "restore" : operation.rawValue
        let detail: String = paths.map(\.pathText).joined(separator: " to ") + " on \(holder.hostname)"
        api.record("file \(action)", of: name, stack: stack, detail: detail, in: tables)
        return grant
    }

    private func paths(in query: Query) throws(Failure) -> [[String]] {
        guard operation == .rename else { return [try query.filePath()] }
        _ = try query.required("to")
        return [try query.filePath(), try query.filePath("to")]
    }

    package func answer(_ exchange: Exchange, by api: FileAPI) async throws -> Response {
        guard operation == .upload else { return try await answer(exchange, api, body: nil) }
        let upload = WholeUpload(WatchedUpload(body: exchange.request.body, watch: IdleWatch(exchange.channel)))
        do {
            let response: Response = try await answer(exchange, api, body: upload.body)
            await upload.drain()
            return response
        } catch { return upload.response(to: error) }
    }

    private func answer(_ exchange: Exchange, _ api: FileAPI, body: UploadBody?) async throws -> Response {
        let query: Query = exchange.query
        let grant: FileGrant = try await grantOfOwnNode(query, api)
        let paths: [[String]] = try paths(in: query).map { Array($0.dropFirst(grant.root.count)) }
        let port: any StoredFilePort = try api.port()
        switch operation {
        case .list:
            let limit: Int = try query.pageLimit()
            return try Reply.json(try await port.list(paths[0], in: grant, after: query["after"], limit: limit))
        case .download:
            return try api.response(
                try await port.read(paths[0], in: grant, asArchive: query.flag("archive")), to: exchange)
        case .upload:
            let options: FileUploadOptions = try query.uploadOptions()
            if let body, !query.flag("dry-run") {
                return try Reply.json(try await port.write(body, to: paths[0], in: grant, options))
            }
            try await port.checkUpload(to: paths[0], in: grant, options)
        case .rename: try await port.change(paths[0], in: grant, .rename(to: paths[1]))
        case .remove: try await port.change(paths[0], in: grant, .remove)
        case .makeFolder: try await port.change(paths[0], in: grant, .makeFolder)
        }
        return Reply.empty(.noContent)
    }

    private func grantOfOwnNode(_ query: Query, _ api: FileAPI) async throws -> FileGrant {
        let isOwn: Bool = await api.cluster.membership().nodeID?.description == node
        if isOwn, let forwarded = api.context.fileGrant { return forwarded }
        let grant: FileGrant = try await grant(query, by: api)
        guard isOwn else { throw Failure(.unavailable, "node \(node) has not connected to the managers yet") }
        return grant
    }
}

extension FileAPI {
    /// Turns a refusal into the request's error. An administrator is refused only what does not exist.
    func allowing<Result>(_ what: String, _ decide: () throws(FileRights.Refusal) -> Result) throws(Failure) -> Result {
        do { return try decide() } catch {
            if caller.isAdministrator { throw Failure(.notFound, "there is no \(what): \(error.reason)") }
            throw refuse(what, stack: error.stack, reason: error.reason)
        }
    }

    func record(_ action: String, of name: String, stack: String?, detail: String, in tables: ClusterTables) {
        if tables.keepsAudit { audit.add([AuditRecord(caller, action, name, stack: stack, detail: detail)]) }
    }
}

import Access
import AccessSchema
import ClusterModel
import ClusterState
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// `GET /audit`, an extension of Docker's API.
package struct AuditRoute: SubjectRoute {
    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .get, path.count == 1 else { return nil }
    }

    package func answer(_ exchange: Exchange, by api: UserAPI) async throws -> Response {
        let query = exchange.query
        let (stack, user, wantsRefusals) = (query["stack"], query["user"], query.flag("refused"))
        // Containers hold the viewing socket, and have no need to know what people do.
        if api.caller == .viewSocket { try api.requireAdministrator("GET /audit") }
        if let stack { try api.require(.outline, of: stack, "GET /audit") }
        let since = try query["since"].map { try Query.timeOrAge($0, "since", now: api.cluster.now()) }
        guard let tail = Int(query["tail"] ?? "\(Int.max)"), tail >= 0 else {
            throw Failure(.invalidArgument, "tail: \"\(query["tail"] ?? "")\" is not a number of entries")
        }
        // The first read fails without a quorum. After the flush, a client finds its earlier requests in the answer.
        _ = try await api.managerTables()
        await api.audit.flush()
        let tables = try await api.managerTables()
        let records = tables.auditRecords { record in
            (stack ?? record.stack) == record.stack && (user ?? record.author.name) == record.author.name
                && (since ?? record.meta.createdAt) <= record.meta.createdAt && (record.isRefusal || !wantsRefusals)
        }
        let entries = records.compactMap { $0.shown(to: api.caller.rights) }.suffix(tail).map(
            AccessJSON.AuditEntry.init)
        return try Reply.json(AccessJSON.AuditLog(IsKept: tables.keepsAudit, Entries: entries))
    }
}

extension AccessJSON.AuditEntry {
    fileprivate init(_ record: AuditRecord) {
        self.init()
        (ID, Time) = (record.id.description, record.meta.createdAt.rfc3339)
        (User, Commit, Origin, Node) = (record.author.name, record.author.commit, record.origin, record.node)
        (Action, Subject, Stack, Detail) = (record.action, record.subject, record.stack, record.detail)
        (Refusal, Repetitions) = (record.refusal, record.repetitions)
    }
}

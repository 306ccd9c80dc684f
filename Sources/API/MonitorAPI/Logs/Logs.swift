import Access
import ClusterModel
import ClusterState
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NodeExchange
import Primitives

extension MonitorAPI {
    func serviceLogs(_ name: String, _ exchange: Exchange) async throws -> Response {
        let tables = try await managerTables()
        let service = try Lookup.service(name, in: tables)
        let scope = LogScope.service(service.id)
        return try logs(
            of: scope.tasks(in: tables), in: scope, kept: try keptLogs(of: scope, in: tables, exchange.query),
            isTerminal: service.spec.task.container.terminal, exchange)
    }

    /// The logs of all services, or of a stack or a node. The lines always have frame headers, also those of terminals.
    func clusterLogs(_ exchange: Exchange) async throws -> Response {
        let tables = try await managerTables()
        let stack = exchange.query["stack"]
        if let stack { try require(.whole, of: stack, "GET /swarm/logs") }
        let scope = LogScope.cluster(
            stack: stack, node: try exchange.query["node"].map { try Lookup.node($0, in: tables).id },
            rights: caller.rights)
        let kept = try keptLogs(of: scope, in: tables, exchange.query)
        if let service = exchange.query["service"] {
            guard var kept, !kept.selection.isOfBuilds, let id = ServiceID(service) else {
                throw Failure(.invalidArgument, "service: it is a whole ID, and needs a stack and kept=tasks")
            }
            let tasks = kept.narrow(to: id, in: tables)
            return try logs(of: tasks, kept: kept, isTerminal: false, exchange)
        }
        if let stack, LogScope.services(of: stack, in: tables).isEmpty {
            var isKnown = KeptLogQuery.beginning(ofStack: stack, in: tables) != nil
            if exchange.query.hasPeriod || kept?.selection.isOfBuilds == true {
                isKnown = !tables.deployments(ofStack: stack).isEmpty
                tables.history.forEachUnordered { if $0.stack == stack { isKnown = true } }
            }
            guard kept != nil, isKnown else { throw Failure(.notFound, "stack \(stack) not found") }
        }
        if kept?.selection.isOfBuilds == true { return try logs(of: [], kept: kept, isTerminal: false, exchange) }
        return try logs(of: scope.tasks(in: tables), in: scope, kept: kept, isTerminal: false, exchange)
    }

    /// Clients have to ask for kept logs, because Docker's fails at a line of a task that it cannot inspect.
    private func keptLogs(of scope: LogScope, in tables: ClusterTables, _ query: Query) throws -> KeptLogQuery? {
        guard let kind = query["kept"] else { return nil }
        guard let kept = KeptLogQuery(scope, isOfBuilds: kind == "builds", hasPeriod: query.hasPeriod, in: tables),
            kind == "tasks" || kind == "builds" && !kept.selection.stack.isEmpty
        else { throw Failure(.invalidArgument, "kept: it is tasks for a service or a stack, or builds for a stack") }
        return kept
    }

    func taskLogs(_ name: String, _ exchange: Exchange) async throws -> Response {
        let task = try Lookup.task(name, in: try await managerTables())
        return try logs(of: [task], isTerminal: task.spec.container.terminal, exchange)
    }

    /// - Parameter scope: also include the tasks that start later in this scope; nil for the given tasks only.
    private func logs(
        of tasks: [ClusterTask], in scope: LogScope? = nil, kept: KeptLogQuery? = nil, isTerminal: Bool,
        _ exchange: Exchange
    ) throws -> Response {
        let query = exchange.query
        var options = try LogOptions(ofTasks: query)
        options.kept = kept
        let service: ServiceID? =
            switch scope {
            case .service(let id)?: id
            case .cluster?: nil
            case nil: tasks.first?.serviceID
            }
        let timestamps = query.flag("timestamps")
        let details = query.flag("details")
        let refers: Bool = query.flag("refer")
        let lines = cluster.logs(of: tasks.map(\.id), following: scope, options: options)
        let body = exchange.request.body
        // Since API 1.42 the content type tells whether there are frame headers.
        let type = isTerminal ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream"
        return Response(
            status: .ok, headers: options.headers(type: type),
            body: .streamed(watching: options.follow ? body : nil) { writer in
                let framing = LogFraming(
                    timestamps: timestamps, details: details, isRaw: isTerminal, service: service, refers: refers)
                try await Self.write(lines, framing, to: &writer)
            })
    }

    @concurrent
    private static func write(
        _ lines: AsyncThrowingStream<[LogLine], any Error>, _ framing: LogFraming,
        to writer: inout any ResponseBodyWriter
    ) async throws {
        var framing: LogFraming = framing
        do {
            for try await batch in lines {
                var rest: ArraySlice<LogLine> = batch[...]
                while !rest.isEmpty { try await writer.write(framing.frames(taking: &rest)) }
            }
        } catch let failure as Failure {
            try await writer.write(StreamFrame.failure(failure))
            // Docker's client reads no frames in a terminal's output.
            if framing.isRaw { throw failure }
        }
    }
}

extension Query {
    fileprivate var hasPeriod: Bool { self["since"] != nil || self["until"] != nil }
}

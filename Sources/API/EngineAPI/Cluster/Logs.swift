import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import Hummingbird
import NIOCore
import Primitives

extension EngineAPI {
    func serviceLogs(_ name: String, _ exchange: Exchange) async throws -> Response {
        let tables = try await managerTables()
        let service = try Lookup.service(name, in: tables)
        let tasks = tables.tasks(of: service.id).filter { $0.nodeID != nil }
        return try logs(of: tasks, in: service.id, isTerminal: service.spec.task.container.terminal, exchange)
    }

    func taskLogs(_ name: String, _ exchange: Exchange) async throws -> Response {
        let task = try Lookup.task(name, in: try await managerTables())
        return try logs(of: [task], isTerminal: task.spec.container.terminal, exchange)
    }

    /// - Parameter service: also include the tasks that this service starts later; nil for the given tasks only.
    private func logs(
        of tasks: [ClusterTask], in service: ServiceID? = nil, isTerminal: Bool, _ exchange: Exchange
    ) throws -> Response {
        let query = exchange.query
        let options = try LogOptions(ofTasks: query)
        let services = Dictionary(tasks.map { ($0.id, $0.serviceID) }) { first, _ in first }
        let timestamps = query.flag("timestamps")
        let details = query.flag("details")
        let lines = cluster.logs(of: tasks.map(\.id), following: service, options: options)
        let body = exchange.request.body
        // Since API 1.42 the content type tells whether there are frame headers.
        let type = isTerminal ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream"
        var headers: HTTPFields = [.contentType: type]
        // Watching for the client's disconnect consumes the connection's input, so it cannot serve another request.
        if options.follow { headers[.connection] = "close" }
        return Response(
            status: .ok, headers: headers,
            body: ResponseBody { writer in
                let framing = LogFraming(
                    timestamps: timestamps, details: details, isRaw: isTerminal, serviceID: { services[$0] ?? service })
                if options.follow {
                    // Stop merging the nodes' logs when the client disconnects.
                    try await body.consumeWithCancellationOnInboundClose { _ in
                        try await Self.write(lines, framing, to: &writer)
                    }
                } else {
                    try await Self.write(lines, framing, to: &writer)
                }
                try await writer.finish(nil)
            })
    }

    @concurrent
    private static func write(
        _ lines: AsyncThrowingStream<LogLine, any Error>, _ framing: LogFraming,
        to writer: inout any ResponseBodyWriter
    ) async throws {
        do {
            for try await line in lines {
                try await writer.write(framing.frame(line))
            }
        } catch let failure as Failure {
            try await writer.write(StreamFrame.failure(failure))
        }
    }
}

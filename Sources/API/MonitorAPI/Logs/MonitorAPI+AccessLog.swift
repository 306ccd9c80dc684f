import ClusterModel
import ContainerAPI
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore

extension MonitorAPI {
    /// Streams this node's access log. An error after the head was sent closes the connection.
    func accessLog(_ exchange: Exchange) async throws -> Response {
        let follow = exchange.query.flag("follow")
        let host = try exchange.query["host"].map { try HostName($0) }
        let tail = try LogOptions.lineCount("tail", in: exchange.query)
        let pieces = try await node.accessLog(host: host, tail: tail, follow: follow)
        let body = exchange.request.body
        // Watching for the client's disconnect consumes the connection's input, so it cannot serve another request.
        return Response(
            status: .ok, headers: [.contentType: "application/x-ndjson", .connection: "close"],
            body: .streamed(watching: follow ? body : nil) { response in
                try await MonitorAPI.write(pieces, to: &response, on: exchange.eventLoop)
            })
    }

    @concurrent
    private static func write(
        _ pieces: AsyncThrowingStream<[UInt8], any Error>, to response: inout any ResponseBodyWriter,
        on eventLoop: any EventLoop
    ) async throws {
        var pace = TLSBackpressure(eventLoop)
        for try await bytes in pieces {
            let piece = ByteBuffer(bytes: bytes)
            try await response.write(piece)
            try await pace.wait(after: piece)
        }
    }
}

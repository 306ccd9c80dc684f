import HTTPTypes
import Hummingbird
import HummingbirdCore
import LinuxSystem
import Logging
import NIOCore
import NIOHTTP1
import Primitives

/// Serves an already bound socket. Hummingbird's own server would recreate the socket file.
struct LocalListener<ChildChannel: ServerChildChannel>: Sendable {
    let socket: LocalSocket
    let connections: ChildChannel
    let logger: Logger
    let onListening: @Sendable () async -> Void

    /// Runs until the task is cancelled.
    func run() async throws {
        // NIO closes the descriptor that it is given, so pass a duplicate.
        let number = try socket.descriptor.duplicate().release()
        let listener = try await ConnectionListener(number, allowsHalfClosure: true) { [connections, logger] in
            connections.setup(channel: $0, logger: logger)
        } handle: { [connections, logger] in
            await connections.handle(value: $0, logger: logger)
        }
        // NIO's backlog option has no effect on an existing socket.
        try socket.listen(waiting: EngineLimits.waitingConnections)
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { [onListening] in await onListening() }
            try await listener.run()
            group.cancelAll()
        }
    }
}

extension EngineResponder {
    /// Wraps the responder as Hummingbird's `Application` would.
    func answering(_ logger: Logger) -> HTTPChannelHandler.Responder {
        { [self] request, writer, channel in
            let context = EngineContext(source: ApplicationRequestContextSource(channel: channel, logger: logger))
            var response = try await respond(to: request, context: context)
            response.headers[.date] = api.cluster.now().httpDate
            do {
                try await writer.write(response: response.head, body: response.body)
            } catch is HTTPParserError {
                // Rethrowing the parser error would send a second response.
                throw ChannelError.inputClosed
            }
        }
    }
}

import HummingbirdCore
import LinuxSystem
import Logging
import NIOCore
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

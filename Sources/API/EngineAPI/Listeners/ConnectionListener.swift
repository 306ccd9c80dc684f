import EnginePorts
public import NIOCore
import NIOPosix
import Synchronization

/// Accepts connections on a socket, and handles each in its own task.
///
/// NIO's own sequence of accepted connections is not used, because it drops the queued ones when its reader is
/// cancelled. A dropped connection crashes the process: "Deinited NIOAsyncWriter without calling finish()".
public struct ConnectionListener: Sendable {
    private let listener: any Channel
    private let connections = ConnectionTasks()

    /// - Parameters:
    ///   - socket: a bound socket; the listener takes ownership.
    ///   - allowsHalfClosure: clients may close their write side before they have read everything.
    ///   - prepare: adds a connection's handlers.
    ///   - handle: must close the connection, also if its task is cancelled before it begins.
    public init<Connection: Sendable>(
        _ socket: CInt, allowsHalfClosure: Bool = false,
        prepare: @escaping @Sendable (any Channel) -> EventLoopFuture<Connection>,
        handle: @escaping @Sendable (Connection) async -> Void
    ) async throws {
        let bootstrap = ConnectionListener.bootstrap(connections, allowsHalfClosure, prepare, handle)
        listener = try await bootstrap.withBoundSocket(socket).get()
    }

    /// Listens at a TCP port. Clients may close their write side early.
    init<Connection: Sendable>(
        host: String, port: Int, prepare: @escaping @Sendable (any Channel) -> EventLoopFuture<Connection>,
        handle: @escaping @Sendable (Connection) async -> Void
    ) async throws {
        listener = try await ConnectionListener.bootstrap(connections, true, prepare, handle)
            .serverChannelOption(ChannelOptions.socketOption(.so_reuseaddr), value: 1)
            .serverChannelOption(ChannelOptions.backlog, value: EngineLimits.waitingConnections)
            .childChannelOption(ChannelOptions.socketOption(.so_keepalive), value: 1)
            .bind(host: host, port: port).get()
    }

    private static func bootstrap<Connection: Sendable>(
        _ connections: ConnectionTasks, _ allowsHalfClosure: Bool,
        _ prepare: @escaping @Sendable (any Channel) -> EventLoopFuture<Connection>,
        _ handle: @escaping @Sendable (Connection) async -> Void
    ) -> ServerBootstrap {
        ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelOption(ChannelOptions.allowRemoteHalfClosure, value: allowsHalfClosure)
            .childChannelInitializer { channel in
                prepare(channel).flatMapThrowing { connection in
                    let handler = ActivationHandler { connections.add { await handle(connection) } }
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
    }

    /// Runs until the task is cancelled, then cancels the connections and waits for them.
    public func run() async throws {
        try await withTaskCancellationHandler {
            try await listener.closeFuture.get()
        } onCancel: {
            listener.close(promise: nil)
        }
        await connections.end()
        try Task.checkCancellation()
    }
}

/// Hands a connection over once it is active. Before that, NIO treats some ways of closing it as errors.
private final class ActivationHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = Any

    private let onActivation: () -> Void

    init(_ onActivation: @escaping () -> Void) { self.onActivation = onActivation }

    func channelActive(context: ChannelHandlerContext) {
        onActivation()
        context.fireChannelActive()
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }
}

private final class ConnectionTasks: Sendable {
    private struct State {
        var tasks: [UInt64: Task<Void, Never>] = [:]
        var last: UInt64 = 0
        var isOver = false
    }

    private let state = Mutex(State())

    func add(_ handle: @escaping @Sendable () async -> Void) {
        state.withLock { state in
            state.last += 1
            let number = state.last
            let task = Task {
                await handle()
                self.state.withLock { $0.tasks[number] = nil }
            }
            state.tasks[number] = task
            // The connection was accepted while the listener was shutting down.
            if state.isOver { task.cancel() }
        }
    }

    /// Cancels all tasks and waits for them.
    func end() async {
        let tasks = state.withLock { state in
            state.isOver = true
            return Array(state.tasks.values)
        }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }
}

import ContainerAPI
import EngineCore
import HummingbirdCore
import Logging
import NIOCore
import Synchronization
import UserAPI

/// An accepted connection with its HTTP handlers.
struct ServedConnection: Sendable {
    /// Answers requests until the connection ends, and closes it.
    let run: @Sendable () async -> Void

    /// Adds the handlers for HTTP/1.1. Called on the connection's event loop.
    ///
    /// - Parameter further: adds handlers in front of Hummingbird's.
    static func http(
        on channel: any Channel, _ logger: Logger, responder: @escaping HTTPChannelHandler.Responder,
        further: @escaping @Sendable () throws -> Void = {}
    ) -> EventLoopFuture<ServedConnection> {
        let base = HTTP1Channel(responder: responder)
        return base.setup(channel: channel, logger: logger).map { value in
            // The value must be handled in any case: dropping it crashes the process.
            do { try further() } catch {
                logger.warning("a connection is closed: \(error)")
                channel.close(promise: nil)
            }
            return ServedConnection { await base.handle(value: value, logger: logger) }
        }
    }
}

extension EngineAPI {
    /// Serves a connection as this copy's caller, with the ``BriefRequests`` fast path in front of Hummingbird.
    func serve(_ channel: any Channel, scope: EngineServer.Scope, _ logger: Logger) -> EventLoopFuture<ServedConnection>
    {
        let responder = EngineResponder(api: self, scope: scope, logger: logger)
        return ServedConnection.http(on: channel, logger, responder: writing(logger, responder.respond)) {
            let pipeline = channel.pipeline.syncOperations
            if let grant { try users.bind(channel, to: grant) }
            try BriefRequests.add(to: pipeline, self, scope, logger)
            guard scope == .all else { return }
            try RemoteRequests.add(to: pipeline, self, logger)
            try OutdatedClients.add(to: pipeline, self)
        }
    }
}

/// The first handler of a connection that may have to end at once. Closing from here bypasses TLS and streams, which
/// would wait for the client.
final class ConnectionEnd: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// Asked before each piece of input is passed on.
    var mayContinue: () -> Bool = { true }

    /// Returns the connection's handler, adding it if necessary. Called on the connection's event loop.
    @discardableResult
    static func of(_ channel: any Channel) throws -> ConnectionEnd {
        let pipeline = channel.pipeline.syncOperations
        if let known = try? pipeline.handler(type: ConnectionEnd.self) { return known }
        let handler = ConnectionEnd()
        try pipeline.addHandler(handler, position: .first)
        return handler
    }

    static func cut(_ channel: any Channel) {
        channel.eventLoop.execute {
            // A closed connection has no handlers.
            if let context = try? channel.pipeline.syncOperations.context(handlerType: ConnectionEnd.self) {
                close(context)
            }
        }
    }

    private static func close(_ context: ChannelHandlerContext) {
        try? context.pipeline.syncOperations.handler(type: ClientEnd.self).noteCut()
        context.close(promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if mayContinue() { context.fireChannelRead(data) } else { ConnectionEnd.close(context) }
    }
}

/// The connections of a listener whose clients are not identified yet. Each has a deadline, and the oldest makes room
/// for a new one, so that idle strangers keep nobody out.
final class UnidentifiedConnections: Sendable {
    /// Oldest first.
    private let entries = Mutex<[(channel: any Channel, deadline: Scheduled<Void>)]>([])

    /// Called on the connection's event loop.
    func add(_ channel: any Channel) throws {
        try ConnectionEnd.of(channel)
        let deadline = channel.eventLoop.scheduleTask(in: TimeAmount(UserLimits.identificationTimeout)) {
            ConnectionEnd.cut(channel)
        }
        let oldest = entries.withLock { entries in
            entries.append((channel, deadline))
            return entries.count > UserLimits.unidentifiedConnections ? entries.removeFirst() : nil
        }
        if let oldest { ConnectionEnd.cut(oldest.channel) }
        channel.closeFuture.whenComplete { _ in
            deadline.cancel()
            self.remove(channel)
        }
    }

    func remove(_ channel: any Channel) {
        entries.withLock { entries in entries.firstIndex { $0.channel === channel }.map { entries.remove(at: $0) } }?
            .deadline.cancel()
    }
}

import NIOCore

/// The client side of a protocol, at the byte level.
///
/// Implemented minimally and without a client library, because the load generator shares CPUs with the servers that it
/// measures, and a library's cost would be attributed to them.
protocol Conversation: SendableMetatype {
    /// Writes the preamble before the first request.
    func begin(_ output: inout ByteBuffer)
    /// Encodes a request that writes under this name, or a ping.
    mutating func ask(_ name: String, _ output: inout ByteBuffer)
    /// Consumes received bytes, and writes any protocol replies to `output`.
    ///
    /// - Returns: nil while the response is incomplete.
    mutating func hear(_ input: inout ByteBuffer, _ output: inout ByteBuffer) throws -> Answer?
}

enum Answer {
    case done
    case refused(String)
}

/// An error that ends a client.
struct ConversationError: Error, CustomStringConvertible {
    var description: String
}

/// Sends the next request as soon as it gets a response. Confined to its connection's event loop.
final class LoadClient<Spoken: Conversation>: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let settings: ClientSettings
    private let done: EventLoopPromise<ClientReport>
    private var conversation: Spoken
    private var journal: ClientJournal
    private var input = ByteBuffer()

    private init(_ settings: ClientSettings, _ conversation: Spoken, _ done: EventLoopPromise<ClientReport>) {
        self.settings = settings
        self.conversation = conversation
        self.done = done
        journal = ClientJournal(settings)
    }

    /// Returns once connected. The future completes when the client's run ends.
    static func connect(
        _ settings: ClientSettings, _ connector: Connector, _ conversation: @escaping @Sendable () -> Spoken
    ) async throws -> EventLoopFuture<ClientReport> {
        try await connector.connect(client: settings.number) { channel in
            let done = channel.eventLoop.makePromise(of: ClientReport.self)
            try channel.pipeline.syncOperations.addHandler(LoadClient(settings, conversation(), done))
            return done.futureResult
        }
    }

    func channelActive(context: ChannelHandlerContext) {
        let channel = context.channel
        // Fail a client that is still waiting at the deadline. A closed connection has been reported by then.
        let patience = context.eventLoop.scheduleTask(deadline: journal.givesUp) {
            channel.pipeline.fireErrorCaught(ConversationError(description: "no answer 30 s after the end of the run"))
        }
        done.futureResult.whenComplete { _ in patience.cancel() }
        var output = context.channel.allocator.buffer(capacity: settings.run.valueBytes * 2)
        conversation.begin(&output)
        conversation.ask(settings.name(journal.sends()), &output)
        context.writeAndFlush(wrapOutboundOut(output), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var piece = unwrapInboundIn(data)
        if input.readableBytes == 0 { swap(&input, &piece) } else { input.writeBuffer(&piece) }
        var output = context.channel.allocator.buffer(capacity: settings.run.valueBytes * 2)
        do {
            while let answer = try conversation.hear(&input, &output) {
                let failure: String? = if case .refused(let reason) = answer { reason } else { nil }
                guard journal.answered(failure: failure) else {
                    done.succeed(journal.report)
                    return context.close(promise: nil)
                }
                conversation.ask(settings.name(journal.sends()), &output)
            }
        } catch { return errorCaught(context: context, error: error) }
        // Release the TLS handler's buffer; holding it would force a copy for the next response.
        if input.readableBytes == 0 { input = ByteBuffer() }
        if output.readableBytes > 0 { context.writeAndFlush(wrapOutboundOut(output), promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        end(because: "\(error)")
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { end(because: "the connection has ended") }

    /// Ends only this client. Has no effect after the last response.
    private func end(because reason: String) {
        journal.ends(because: reason)
        done.succeed(journal.report)
    }
}

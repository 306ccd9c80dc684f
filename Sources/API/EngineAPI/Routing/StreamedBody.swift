import HummingbirdCore
import NIOCore
import NIOHTTP1

extension ResponseBody {
    /// A body that gets its final chunk only if it is whole. Otherwise the connection closes, which every HTTP client
    /// reports as an error.
    ///
    /// - Parameter request: set for a body that may pause for long. The client's disconnect then cancels `write`.
    static func streamed(
        watching request: RequestBody? = nil,
        _ write: @escaping @Sendable @concurrent (inout any ResponseBodyWriter) async throws -> Void
    ) -> ResponseBody {
        ResponseBody { writer in
            if let request {
                try await request.consumeWithCancellationOnInboundClose { _ in try await write(&writer) }
            } else {
                try await write(&writer)
            }
            // A stopping daemon cancels this task, and a cancelled `AsyncStream` ends as if it were complete.
            try Task.checkCancellation()
            try await writer.finish(nil)
        }
    }
}

extension Channel {
    /// Waits until the written part of a response has left, because closing the connection would discard it.
    func drainResponse() async {
        let sent = eventLoop.submit {
            try self.pipeline.syncOperations.context(handlerType: HTTPResponseEncoder.self)
                .writeAndFlush(NIOAny(ByteBuffer()))
        }
        await withTaskCancellationHandler {
            _ = try? await sent.get().get()
        } onCancel: {
            close(promise: nil)
        }
    }
}

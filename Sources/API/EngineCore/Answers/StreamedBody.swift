import Glibc
package import HummingbirdCore
package import NIOCore
import NIOHTTP1

extension ResponseBody {
    /// A body that gets its final chunk only if it is whole. Otherwise the connection closes, which every HTTP client
    /// reports as an error.
    ///
    /// - Parameter request: set for a body that may pause for long. The client's disconnect then cancels `write`.
    package static func streamed(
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
    /// Whether the client has closed the connection, or its sending side. It reads nothing, so a request's body and
    /// later requests are not affected.
    package func hasInputEnded() async -> Bool {
        let answer = eventLoop.submit { () throws -> Bool in
            guard self.isActive else { return true }
            let hasEnded = try self.pipeline.syncOperations.withUnsafeTransportIfAvailable {
                (socket: NIOBSDSocket.Handle) -> Bool in
                // POLLRDHUP, which Glibc's module does not show.
                var wanted = pollfd(fd: socket, events: 0x2000, revents: 0)
                return Glibc.poll(&wanted, 1, 0) > 0
            }
            return hasEnded ?? false
        }
        return (try? await answer.get()) ?? true
    }

    /// Waits until the written part of a response has left, because closing the connection would discard it.
    package func drainResponse() async {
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

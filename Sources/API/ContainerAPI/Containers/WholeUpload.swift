import EngineCore
package import EnginePorts
package import HummingbirdCore
import NIOCore
import Primitives

/// A request body that is read to its end, even if its consumer stops early.
///
/// With `Connection: close`, the server stops reading once it has responded. A client that sends everything before it
/// reads, as a forwarding manager does, would block forever.
package struct WholeUpload: Sendable {
    private let pieces = Handover<Result<ByteBuffer, any Error>>()
    private let reading: Task<Void, Never>

    package init(_ body: UploadBody) {
        // The task finishes at the end of the request, or when the connection closes.
        reading = Task { [pieces] in
            do {
                for try await piece in body { await pieces.send(.success(piece)) }
            } catch { await pieces.send(.failure(error)) }
            await pieces.finish()
        }
    }

    /// Can be iterated only once.
    package var body: UploadBody {
        AsyncThrowingStream<ByteBuffer, any Error> { [pieces] in try await pieces.next()?.get() }
    }

    /// Reads and discards the rest of the body.
    package func drain() async {
        await pieces.abandon()
        await reading.value
    }

    /// The response to a failed upload. The rest of the body is drained after it is sent.
    package func response(to failure: any Error) -> Response {
        let answer = BriefAnswer(failure: failure)
        var response = answer.response
        response.body = ResponseBody(contentLength: answer.body.count) { writer in
            try await writer.write(ByteBuffer(bytes: answer.body))
            try await writer.finish(nil)
            await drain()
        }
        return response
    }
}

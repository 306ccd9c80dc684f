import AsyncHTTPClient
import NIOCore
import SwarmClient
import Synchronization

/// The body of a `PUT`, which is passed on while it arrives. The connection stops reading while the buffer is full.
final class DashboardUpload: Sendable, Hashable {
    private struct Buffer {
        var bytes: Int = 0
        var isDiscarded: Bool = false

        var isFull: Bool { bytes > DashboardLimits.uploadBufferBytes && !isDiscarded }
    }

    /// Nil if the request is chunked.
    let length: Int64?
    private let channel: any Channel
    private let pieces: AsyncThrowingStream<ByteBuffer, any Error>
    private let continuation: AsyncThrowingStream<ByteBuffer, any Error>.Continuation
    private let buffer = Mutex(Buffer())

    init(length: Int64?, on channel: any Channel) {
        self.length = length
        self.channel = channel
        (pieces, continuation) = AsyncThrowingStream.makeStream(of: ByteBuffer.self)
    }

    static func == (first: DashboardUpload, second: DashboardUpload) -> Bool { first === second }
    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }

    /// - Parameter goesOn: whether the browser is still logged in.
    func body(while goesOn: @escaping @Sendable () -> Bool) -> HTTPClientRequest.Body {
        let taken = pieces.map { (piece: ByteBuffer) throws -> ByteBuffer in
            guard goesOn() else { throw CommandFailure("the login has ended: log in again") }
            self.change { $0.bytes -= piece.readableBytes }
            return piece
        }
        return .stream(taken, length: length.map { .known($0) } ?? .unknown)
    }

    func add(_ piece: ByteBuffer) {
        change { $0.bytes += piece.readableBytes }
        continuation.yield(piece)
    }

    func finish() { continuation.finish() }

    /// Drops whatever arrives from now on. The reader fails unless the body was complete.
    func discard() {
        continuation.finish(throwing: CommandFailure("the upload was cut off"))
        change { $0.isDiscarded = true }
    }

    private func change(_ body: (inout Buffer) -> Void) {
        let hasFlipped: Bool = buffer.withLock { buffer in
            let wasFull: Bool = buffer.isFull
            body(&buffer)
            return wasFull != buffer.isFull
        }
        guard hasFlipped else { return }
        // The state is read again on the event loop, because flips of two threads may arrive there in either order.
        channel.eventLoop.execute {
            // It fails only for a closed channel.
            try? self.channel.syncOptions?.setOption(.autoRead, value: !self.buffer.withLock { $0.isFull })
        }
    }
}

import LinuxSystem
import NIOCore
import Synchronization

/// The bytes that a thread produces, with backpressure on it. It can be read once, and releasing it cancels the work.
final class PushedPieces: AsyncSequence, Sendable {
    typealias Element = ByteBuffer
    typealias Failure = any Error
    typealias Push = @Sendable (ByteBuffer) throws -> Void

    private final class Credits: Sendable {
        /// Signalled for each piece that may be pushed.
        let free: LinuxSystem.Semaphore
        let isClosed: Atomic<Bool> = Atomic(false)

        init() throws(Errno) { free = try LinuxSystem.Semaphore() }
    }

    struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let owner: PushedPieces
        fileprivate var pieces: AsyncThrowingStream<ByteBuffer, any Error>.AsyncIterator

        mutating func next() async throws -> ByteBuffer? {
            owner.credits.free.signal()
            return try await pieces.next(isolation: #isolation)
        }
    }

    private let credits: Credits
    private let pieces: AsyncThrowingStream<ByteBuffer, any Error>
    private let work: Task<Void, Never>

    /// - Parameter last: follows only if `produce` succeeds.
    init(first: [UInt8], last: [UInt8], _ produce: @escaping @Sendable (@escaping Push) async throws -> Void) throws {
        let credits = try Credits()
        let (pieces, source) = AsyncThrowingStream.makeStream(of: ByteBuffer.self)
        for _ in 0..<ContainerFileLimits.pushedPieces { credits.free.signal() }
        if !first.isEmpty { source.yield(ByteBuffer(bytes: first)) }
        self.credits = credits
        self.pieces = pieces
        work = Task {
            do {
                try await produce { piece in
                    // An empty piece would end a chunked HTTP body.
                    guard piece.readableBytes > 0 else { return }
                    try credits.free.wait()
                    if credits.isClosed.load(ordering: .acquiring) { throw CancellationError() }
                    source.yield(piece)
                }
                if !last.isEmpty { source.yield(ByteBuffer(bytes: last)) }
                source.finish()
            } catch { source.finish(throwing: error) }
        }
    }

    deinit {
        credits.isClosed.store(true, ordering: .releasing)
        credits.free.signal()
        work.cancel()
    }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(owner: self, pieces: pieces.makeAsyncIterator()) }
}

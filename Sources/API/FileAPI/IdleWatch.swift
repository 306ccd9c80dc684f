import HummingbirdCore
import LinuxSystem
import NIOCore
import Primitives
import Synchronization

/// Closes a transfer's connection when its client stalls. The time that the node spends on its disk does not count.
final class IdleWatch: Sendable {
    private let waitingSince: Mutex<Instant?> = Mutex(nil)

    init(
        _ channel: any Channel, timeout: Duration = FileLimits.idleTimeout,
        interval: Duration = FileLimits.idleCheckInterval
    ) {
        let delay = TimeAmount(interval)
        channel.eventLoop.scheduleRepeatedTask(initialDelay: delay, delay: delay) { [weak self] task in
            guard let self, channel.isActive else { return task.cancel() }
            guard let since = waitingSince.withLock({ $0 }), Clock.now - since >= timeout else { return }
            channel.close(promise: nil)
        }
    }

    /// Called before each read from the client, and before each write to it.
    func beginWaiting() { waitingSince.withLock { $0 = Clock.now } }

    func endWaiting() { waitingSince.withLock { $0 = nil } }
}

/// A request's body under an ``IdleWatch``.
struct WatchedUpload: AsyncSequence, Sendable {
    typealias Element = ByteBuffer
    typealias Failure = any Error

    struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var pieces: RequestBody.AsyncIterator
        fileprivate let watch: IdleWatch

        mutating func next() async throws -> ByteBuffer? {
            watch.beginWaiting()
            defer { watch.endWaiting() }
            return try await pieces.next(isolation: #isolation)
        }
    }

    let body: RequestBody
    let watch: IdleWatch

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(pieces: body.makeAsyncIterator(), watch: watch) }
}

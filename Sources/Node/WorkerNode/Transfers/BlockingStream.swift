import LinuxSystem
import Primitives
import Synchronization
import VolumeStore

/// Connects blocking code that produces batches of bytes with asynchronous code that consumes them.
final class BlockingStream: Sendable {
    private let credits: Semaphore
    private let isStopped = Atomic(false)
    private let batches = AsyncStream.makeStream(of: [UInt8].self)

    private init() throws {
        credits = try Semaphore()
        for _ in 0..<VolumeLimits.queuedBatches { credits.signal() }
    }

    /// Runs `produce` on a thread of its own. Returns only after that thread is done, also when cancelled.
    static func run<Result: Sendable>(
        _ produce: @escaping @Sendable (BlockingStream) throws -> Result,
        consume: ([UInt8]) async throws -> Void = { _ in }
    ) async throws -> Result {
        let stream = try BlockingStream()
        let producer = Task {
            defer { stream.batches.continuation.finish() }
            return try await OwnThread.run("volume-copy") { try produce(stream) }
        }
        do {
            for await batch in stream.batches.stream {
                try await consume(batch)
                stream.credits.signal()
            }
            try Task.checkCancellation()
        } catch {
            stream.isStopped.store(true, ordering: .releasing)
            stream.credits.signal()
            _ = await producer.result
            throw error
        }
        return try await producer.value
    }

    /// Blocks while the consumer is behind.
    func emit(_ batch: [UInt8]) throws {
        try check()
        try credits.wait()
        try check()
        batches.continuation.yield(batch)
    }

    /// Throws if the consumer has failed or was cancelled.
    func check() throws { if isStopped.load(ordering: .acquiring) { throw CancellationError() } }
}

import Glibc
import Synchronization

/// A ring buffer of blocks between one producer thread and one consumer thread.
///
/// The faster side blocks, so the data in flight never exceeds the ring's size.
public final class BlockPipe: @unchecked Sendable {
    // Thread safety: `memory` never moves, and each block belongs to one side at a time. The producer owns it from
    // acquiring `free` until it signals `full`, and the consumer from then until it signals `free`. Only the producer
    // uses `filling`, and only the consumer uses `taking` and `isTaken`.
    private let memory: UnsafeMutableRawPointer
    private let blockBytes: Int
    private let blocks: Int
    private let free: Semaphore
    private let full: Semaphore
    private var filling = 0
    private var taking = 0
    private var isTaken = false
    private let state = Mutex(State())

    private struct State {
        /// The sizes of the full blocks, oldest first.
        var sizes: [Int] = []
        var end: Result<Void, any Error>?
        var hasReader = true
    }

    public init(blocks: Int, ofBytes blockBytes: Int) throws(Errno) {
        free = try Semaphore()
        full = try Semaphore()
        self.blocks = blocks
        self.blockBytes = blockBytes
        memory = .allocate(byteCount: blocks * blockBytes, alignment: 64)
        for _ in 0..<blocks { free.signal() }
    }

    deinit { memory.deallocate() }

    private func block(_ number: Int) -> UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: memory + number % blocks * blockBytes, count: blockBytes)
    }

    // MARK: Producer

    /// Fills blocks until the data ends, an error occurs, or the consumer closes.
    ///
    /// - Parameter body: writes to the start of a block and returns the byte count; 0 means the end.
    public func fill(_ body: (UnsafeMutableRawBufferPointer) throws -> Int) {
        let end: Result<Void, any Error>
        do {
            while try fillOne(body) {}
            end = .success(())
        } catch { end = .failure(error) }
        state.withLock { $0.end = end }
        full.signal()
    }

    private func fillOne(_ body: (UnsafeMutableRawBufferPointer) throws -> Int) throws -> Bool {
        try free.wait()
        guard state.withLock({ $0.hasReader }) else { return false }
        let size = try body(block(filling))
        guard size > 0 else { return false }
        filling += 1
        state.withLock { $0.sizes.append(size) }
        full.signal()
        return true
    }

    // MARK: Consumer

    /// Waits for the next block, which is valid until the next call. Returns nil at the end, and rethrows the
    /// producer's error.
    public func next() throws -> UnsafeRawBufferPointer? {
        if isTaken {
            isTaken = false
            free.signal()
        }
        try full.wait()
        guard let size = state.withLock({ $0.sizes.isEmpty ? nil : $0.sizes.removeFirst() }) else {
            // Signal again, so that further calls get the same result.
            full.signal()
            try state.withLock { $0.end }?.get()
            return nil
        }
        isTaken = true
        taking += 1
        return UnsafeRawBufferPointer(rebasing: block(taking - 1)[..<size])
    }

    /// Call when done consuming, so that the producer stops too.
    public func close() {
        state.withLock { $0.hasReader = false }
        free.signal()
    }
}

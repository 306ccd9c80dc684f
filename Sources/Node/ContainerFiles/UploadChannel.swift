import LinuxSystem
import NIOCore
import Primitives
import Synchronization

/// Passes an upload to the thread that extracts it, with backpressure on the sender.
final class UploadChannel: Sendable {
    private struct State {
        /// Bytes sent but not read yet.
        var piece: ByteBuffer?
        var sender: CheckedContinuation<Bool, Never>?
        var end: Result<Void, any Error>?
        var hasReader = true
    }

    private let state = Mutex(State())
    private let arrived: LinuxSystem.Semaphore

    init() throws(Errno) { arrived = try LinuxSystem.Semaphore() }

    // MARK: The sender

    /// Forwards the whole body; returns early if the reader has closed.
    func send(_ body: any AsyncSequence<ByteBuffer, any Error> & Sendable) async {
        do {
            for try await piece in body where piece.readableBytes > 0 {
                guard await offer(piece) else { return }
            }
            // A cancelled body ends as if it were complete.
            try Task.checkCancellation()
            finish(.success(()))
        } catch { finish(.failure(Failure(.unavailable, "the upload was broken off", cause: error))) }
    }

    private func finish(_ end: Result<Void, any Error>) {
        state.withLock { $0.end = end }
        arrived.signal()
    }

    /// Returns once there is room for more; false if the reader has closed.
    private func offer(_ piece: ByteBuffer) async -> Bool {
        await withCheckedContinuation { sender in
            let (answer, isFirst): (Bool?, Bool) = state.withLock { state in
                guard state.hasReader else { return (false, false) }
                var waiting = state.piece.take() ?? ByteBuffer()
                let isFirst = waiting.readableBytes == 0
                if isFirst { waiting = piece } else { waiting.writeImmutableBuffer(piece) }
                let hasRoom = waiting.readableBytes < ContainerFileLimits.waitingUploadBytes
                state.piece = waiting
                if !hasRoom { state.sender = sender }
                return (hasRoom ? true : nil, isFirst)
            }
            if isFirst { arrived.signal() }
            if let answer { sender.resume(returning: answer) }
        }
    }

    // MARK: The reader

    /// Blocks until a chunk is available; nil at the end.
    func next() throws -> ByteBuffer? {
        while true {
            let (piece, sender, end) = state.withLock { state in
                defer {
                    state.piece = nil
                    state.sender = nil
                }
                return (state.piece, state.sender, state.end)
            }
            sender?.resume(returning: true)
            if let piece { return piece }
            if let end {
                try end.get()
                return nil
            }
            try arrived.wait()
        }
    }

    /// Call when done reading, to unblock the sender.
    func close() {
        let sender = state.withLock { state in
            defer { state.sender = nil }
            state.hasReader = false
            return state.sender
        }
        sender?.resume(returning: false)
    }
}

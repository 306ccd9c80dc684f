import Glibc
import Synchronization

/// Waits for changes in directories (inotify(7)). Any number of them share one descriptor and one thread, with no
/// polling.
public final class FolderChanges: Sendable {
    /// A one-shot wait for any change after its creation.
    public final class Expectation: Sendable {
        private enum State {
            case open
            case awaited(CheckedContinuation<Void, Never>)
            case over
        }

        private let state = Mutex(State.open)

        /// Returns on a change, on timeout, or when the task is cancelled.
        public func wait(upTo limit: Duration) async {
            let timer = Task {
                try? await Clock.sleep(for: limit)
                end()
            }
            await withTaskCancellationHandler {
                await withCheckedContinuation { continuation in
                    let isOver = state.withLock { state in
                        if case .over = state { return true }
                        state = .awaited(continuation)
                        return false
                    }
                    if isOver { continuation.resume() }
                }
            } onCancel: {
                end()
            }
            timer.cancel()
        }

        fileprivate var isOver: Bool { state.withLock { if case .over = $0 { true } else { false } } }

        fileprivate func end() {
            let former = state.withLock { state in
                defer { state = .over }
                return state
            }
            if case .awaited(let continuation) = former { continuation.resume() }
        }
    }

    private static let headerBytes = 16
    private static let eventBytes = 16 << 10
    /// Writes, creations, renames and removals in a directory, and its own removal or move. Bit 31 is IN_ONESHOT.
    private static let mask =
        UInt32(
            IN_MODIFY | IN_CREATE | IN_MOVED_TO | IN_DELETE | IN_DELETE_SELF | IN_MOVE_SELF | IN_ONLYDIR) | 1 << 31

    private let descriptor: OwnedDescriptor
    /// Keyed by inotify watch descriptor.
    private let waiting = Mutex<[Int32: [Expectation]]>([:])

    /// The thread lives as long as the program.
    public init() throws(Errno) {
        descriptor = OwnedDescriptor(adopting: try checked(inotify_init1(Int32(IN_CLOEXEC))))
        try SystemThread.start(name: "folders") { [self] in listen() }
    }

    /// Starts watching a directory. Call before the last check of the condition, so that no later change is missed.
    ///
    /// - Throws: if the directory is missing, or the kernel's watch limit is reached.
    public func expect(in folder: String) throws(Errno) -> Expectation {
        let expectation = Expectation()
        // Add the watch under the lock: its event may arrive at once, and must find the expectation.
        let number = waiting.withLock { waiting in
            let number = inotify_add_watch(descriptor.number, folder, FolderChanges.mask)
            if number >= 0 { waiting[number] = (waiting[number] ?? []).filter { !$0.isOver } + [expectation] }
            return number
        }
        try checked(number)
        return expectation
    }

    private func listen() {
        while let events = try? descriptor.read(upTo: FolderChanges.eventBytes), !events.isEmpty {
            var start = 0
            while start + FolderChanges.headerBytes <= events.count {
                let (watch, length) = events.withUnsafeBytes { bytes in
                    (
                        bytes.loadUnaligned(fromByteOffset: start, as: Int32.self),
                        bytes.loadUnaligned(fromByteOffset: start + 12, as: UInt32.self)
                    )
                }
                end(watch)
                start += FolderChanges.headerBytes + Int(length)
            }
        }
    }

    /// - Parameter watch: -1 after a queue overflow, in which any event may have been lost.
    private func end(_ watch: Int32) {
        let ended = waiting.withLock { waiting in
            if watch >= 0 { return waiting.removeValue(forKey: watch) ?? [] }
            defer { waiting = [:] }
            return waiting.values.flatMap { $0 }
        }
        for expectation in ended { expectation.end() }
    }
}

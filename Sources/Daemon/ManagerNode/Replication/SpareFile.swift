import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// The file for the log's next segment, filled with zeros in advance.
///
/// After a write into space that is only preallocated, the next sync must mark its extents as written. That costs
/// another disk write and wait (ext4_ext_convert_to_initialized; 0.30 ms instead of 0.18 ms for 16 KiB).
final class SpareFile: Sendable {
    private enum State {
        case none
        case filling
        case full(descriptor: Int32, bytes: Int)
    }

    private let path: String
    private let state = Mutex(State.none)
    private let hasEnded = ThreadSignal()

    /// - Parameter path: a file left there by a previous process is removed when the log is opened.
    init(path: String) {
        self.path = path
    }

    deinit { if case .full(let descriptor, _) = state.withLock({ $0 }) { close(descriptor) } }

    var isFull: Bool { state.withLock { if case .full = $0 { true } else { false } } }

    /// Fills the spare file on a separate thread. If that fails there is no spare; the next segment is then
    /// preallocated directly, which reports a full disk.
    func fill(_ bytes: Int) {
        let isFree = state.withLock { state in
            guard case .none = state else { return false }
            state = .filling
            return true
        }
        guard isFree else { return }
        // Create the file here rather than on the thread, so that a removal of the directory finds it.
        let descriptor = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0o600)
        guard descriptor >= 0 else { return state.withLock { $0 = .none } }
        do {
            try SystemThread.start(name: "log-spare") { [self] in
                end(descriptor, bytes, isFull: write(descriptor, bytes))
            }
        } catch { end(descriptor, bytes, isFull: false) }
    }

    private func write(_ descriptor: Int32, _ bytes: Int) -> Bool {
        guard posix_fallocate(descriptor, 0, off_t(bytes)) == 0 else { return false }
        let zeros = [UInt8](repeating: 0, count: min(bytes, ManagerLimits.spareWriteBytes))
        var done = 0
        while done < bytes {
            let count = pwrite(descriptor, zeros, min(zeros.count, bytes - done), off_t(done))
            if count < 0 && errno == EINTR { continue }
            // A single large sync at the end would block the log's writes for its whole duration.
            guard count > 0, fdatasync(descriptor) == 0 else { return false }
            done += count
        }
        return true
    }

    private func end(_ descriptor: Int32, _ bytes: Int, isFull: Bool) {
        if !isFull {
            unlink(path)
            close(descriptor)
        }
        state.withLock { $0 = isFull ? .full(descriptor: descriptor, bytes: bytes) : .none }
        hasEnded.set()
    }

    /// Deletes the spare file to free its space when the disk is full.
    ///
    /// - Returns: whether space was freed: a spare file existed, or was being filled and ran out of space itself.
    func drop() -> Bool {
        let deadline = Clock.now + ManagerLimits.removalWait
        var wasFilling = false
        while state.withLock({ if case .filling = $0 { true } else { false } }), Clock.now < deadline {
            wasFilling = true
            // Wait only briefly, since another thread may have consumed the signal.
            hasEnded.wait(until: min(deadline, Clock.now + ManagerLimits.inheritedDescriptorPollInterval))
        }
        return state.withLock { state in
            guard case .full(let descriptor, _) = state else { return wasFilling }
            state = .none
            unlink(path)
            close(descriptor)
            return true
        }
    }

    /// Renames the spare file and returns its descriptor, which the caller then owns.
    ///
    /// - Returns: nil if no spare file of that size is ready.
    func take(_ bytes: Int, as name: String) -> Int32? {
        state.withLock { state in
            guard case .full(let descriptor, bytes) = state else { return nil }
            state = .none
            if rename(path, name) == 0 { return descriptor }
            close(descriptor)
            return nil
        }
    }
}

import LinuxSystem
import Synchronization

/// Removes the local copy of a finished backup, which does not wait for that. If the removal fails, swarmd repeats it
/// when it next starts.
final class SpentCopies: Sendable {
    private let last = Mutex<Task<Void, Never>?>(nil)

    /// Returns at once, unless the copy before is still there: at most one copy waits for its removal.
    func remove(_ folder: String) async {
        await waitUntilRemoved()
        last.withLock {
            $0 = Task { _ = try? await OwnThread.run("backup") { try File.removeTree(folder) } }
        }
    }

    /// - Returns: whether a removal has begun since the last call.
    @discardableResult
    func waitUntilRemoved() async -> Bool {
        guard let removal = last.withLock({ $0.take() }) else { return false }
        await removal.value
        return true
    }
}

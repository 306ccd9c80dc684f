import LinuxSystem
import Primitives
import Synchronization
import TreeSync
import VolumeStore

/// Holds the batches of a frozen pass until the containers run again. The first ones stay in memory, so that most
/// refreshes need no room on the disk. All calls block.
final class ChangeSpool: Sendable {
    /// The disk did not take the batches that exceed the memory's limit.
    struct Overflow: Error, CustomStringConvertible {
        let description: String
    }

    private struct State {
        var batches: [[UInt8]] = []
        var bytes = 0
        var folder: String?
        var file: BatchFile?
    }

    private let folders: VolumeFolders
    private let memoryBytes: Int
    private let state = Mutex(State())

    init(in folders: VolumeFolders, memoryBytes: Int = VolumeLimits.spoolMemoryBytes) {
        self.folders = folders
        self.memoryBytes = memoryBytes
    }

    func append(_ batch: [UInt8]) throws {
        try state.withLock { state in
            state.bytes += batch.count
            if state.bytes <= memoryBytes { return state.batches.append(batch) }
            do {
                if state.folder == nil {
                    let folder = try folders.makeStaging()
                    state.folder = folder
                    state.file = try BatchFile(creating: "\(folder)/changes")
                }
                try state.file?.append(batch)
            } catch { throw Overflow(description: "\(error)") }
        }
    }

    /// Calls `each` with all batches in order. Call it once, and only if every `append` has succeeded.
    func read(_ each: ([UInt8]) throws -> Void) throws {
        let state = state.withLock { $0 }
        for batch in state.batches { try each(batch) }
        guard let folder = state.folder else { return }
        try state.file?.finish(isDurable: false)
        try BatchFile.read("\(folder)/changes", each)
    }

    /// The next daemon removes a folder that this call leaves.
    func discard() {
        if let folder = state.withLock({ exchange(&$0, with: State()).folder }) { try? File.removeTree(folder) }
    }
}

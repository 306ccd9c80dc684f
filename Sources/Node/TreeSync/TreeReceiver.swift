import CLinux
import LinuxSystem
public import Primitives
import Synchronization

/// Applies the passes of a ``TreeSender`` to existing directories. Nothing else may write to them. All calls block.
///
/// The first batch of a pass abandons an unfinished one. A whole pass may be applied again over its partial or complete
/// result, also by a new receiver.
public final class TreeReceiver: Sendable {
    private let roots: [String]
    /// Protects the variables below.
    private let lock = Mutex(())
    nonisolated(unsafe) private var decoder: BatchDecoder<TreeChange>
    nonisolated(unsafe) private var patcher: TreePatcher

    public init(roots: [String]) {
        self.roots = roots
        decoder = BatchDecoder(rootCount: roots.count)
        patcher = TreePatcher(roots: roots)
    }

    /// After an error, the remaining batches of the pass are refused.
    public func apply(_ batch: [UInt8]) throws(Failure) {
        try lock.withLock { _ throws(Failure) in
            do throws(Failure) {
                let (isFirst, changes) = try decoder.decode(batch)
                if isFirst { patcher = TreePatcher(roots: roots) }
                for change in changes { try patcher.apply(change) }
            } catch {
                reset()
                throw error
            }
        }
    }

    /// Checks that the pass is whole, and makes the trees durable.
    public func endPass() throws(Failure) {
        try lock.withLock { _ throws(Failure) in
            defer { reset() }
            guard decoder.isComplete, patcher.isAtRest else {
                throw Failure(
                    .dataLoss, "the copy to \(roots.joined(separator: ", ")) is incomplete: its end is missing")
            }
            var synced: Set<UInt64> = []
            for path in roots {
                let root = try OpenEntry.root(path)
                guard synced.insert(root.status.identity.device).inserted else { continue }
                _ = try attempt(to: "sync", path) { try checked(clinux_syncfs(root.number)) }
            }
        }
    }

    private func reset() {
        decoder.reset()
        patcher = TreePatcher(roots: roots)
    }
}

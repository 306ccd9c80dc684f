public import Primitives
import Synchronization

/// Sends directory trees to a ``TreeReceiver``, in passes that carry only the differences.
///
/// The trees may change during a pass. A pass over still trees makes the receiver's equal to them, except for sockets,
/// security labels, access times, and the content of mount points. Holes are kept in units of 64 KiB. A renamed file is
/// sent again.
///
/// The sender assumes that the receiver applies each pass that returns. If it has not, take a new inventory. A pass
/// that throws may be applied in part or not at all. All calls block, and the closures must not call the sender.
public final class TreeSender: Sendable {
    private let roots: [String]
    private let key: TreeKey
    private let baselines: TreeBaselines?
    /// Protects the variables below.
    private let lock = Mutex(())
    /// Nil while an inventory is incomplete.
    nonisolated(unsafe) private var index: TreeIndex?
    nonisolated(unsafe) private var decoder: BatchDecoder<InventoryRecord>
    nonisolated(unsafe) private var inventory: InventoryReader

    /// Without an inventory, the first pass empties the receiver's roots and sends everything.
    public init(roots: [String], key: TreeKey, baselines: TreeBaselines? = nil) {
        self.roots = roots
        self.key = key
        self.baselines = baselines
        index = TreeIndex(roots: roots.map { _ in nil })
        decoder = BatchDecoder(rootCount: roots.count)
        inventory = InventoryReader(rootCount: roots.count)
    }

    /// Takes the next batch of a ``TreeInventory``. Its first batch discards what the sender knew of the receiver.
    public func take(inventory batch: [UInt8]) throws(Failure) {
        try lock.withLock { _ throws(Failure) in
            index = nil
            do throws(Failure) {
                let (isFirst, records) = try decoder.decode(batch)
                if isFirst { inventory = InventoryReader(rootCount: roots.count) }
                for record in records { try inventory.take(record) }
                guard decoder.isComplete else { return }
                index = try inventory.finish()
                inventory = InventoryReader(rootCount: roots.count)
            } catch {
                decoder.reset()
                throw error
            }
        }
    }

    /// Emits the differences in at least one batch. An error from either closure ends the pass and is rethrown.
    ///
    /// - Parameter isFrozen: containers wait for this pass, so it leaves the baselines as they are, and writes back
    ///   only files that have one. The next pass reads the changes again.
    @discardableResult
    public func pass(
        isFrozen: Bool = false, progress: (PassProgress) throws -> Void, emit: ([UInt8]) throws -> Void
    ) throws -> PassProgress {
        try lock.withLock { _ in
            guard let index else {
                throw Failure(
                    .failedPrecondition,
                    "cannot copy \(roots.joined(separator: ", ")): the inventory of the receiving node is incomplete")
            }
            return try withoutActuallyEscaping(emit) { emit in
                try TreePass.run(
                    roots: roots, index: index, key: key, isFrozen: isFrozen, baselines: baselines,
                    to: BatchEmitter<TreeChange>(rootCount: roots.count, emit: emit), progress: progress)
            }
        }
    }
}

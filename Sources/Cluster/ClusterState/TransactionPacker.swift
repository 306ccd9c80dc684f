public import ClusterModel
public import Primitives

/// Packs changes into transactions up to the size limits, for writers that need no atomicity across all changes.
/// Changes added together stay in one transaction, and order is preserved.
public struct TransactionPacker: Sendable {
    private var changes: [Change] = []
    private var bytes = 0
    private var meter = SizeMeter()

    public init() {}

    public var isEmpty: Bool { changes.isEmpty }
    public var count: Int { changes.count }

    /// Adds changes that must be applied atomically. Returns false and adds nothing if they do not fit.
    ///
    /// An empty transaction accepts anything: an oversized unit is refused when it is proposed.
    public mutating func add(_ unit: [Change]) -> Bool {
        let size = unit.reduce(0) { $0 + meter.estimatedBytes(of: $1) }
        let isTooMuch =
            changes.count + unit.count > StateLimits.changesPerTransaction
            || bytes + size > StateLimits.estimatedTransactionBytes
        if isTooMuch, !changes.isEmpty { return false }
        changes += unit
        bytes += size
        return true
    }

    /// Removes and returns the changes added since the last call.
    public mutating func take() -> [Change] {
        defer { self = TransactionPacker() }
        return changes
    }

    /// Packs the units, in order, into as few transactions as possible.
    public static func transactions(of units: some Sequence<[Change]>, at time: Timestamp) -> [Transaction] {
        var result: [Transaction] = []
        var packer = TransactionPacker()
        for unit in units where !packer.add(unit) {
            result.append(Transaction(packer.take(), time: time))
            _ = packer.add(unit)
        }
        if !packer.isEmpty { result.append(Transaction(packer.take(), time: time)) }
        return result
    }
}

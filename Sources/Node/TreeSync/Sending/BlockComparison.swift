/// Compares a file's blocks, in ascending order, with those that the receiver has.
struct BlockComparison {
    /// The receiver's blocks that the comparison has not reached yet.
    private var remaining: ArraySlice<IndexedBlock>
    /// The receiver's blocks once it has applied the changes.
    private(set) var result: [IndexedBlock] = []

    /// Whether blocks of zeros are sent as data, instead of becoming holes.
    private let keepsZeros: Bool

    init(known: [IndexedBlock], keepsZeros: Bool) {
        self.keepsZeros = keepsZeros
        remaining = known[...]
        result.reserveCapacity(known.count)
    }

    /// Returns the changes for a chunk and the holes before it, and the numbers of the blocks that they alter.
    mutating func compare(
        _ chunk: ArraySlice<UInt8>, at offset: Int64, key: TreeKey
    ) -> (changes: [TreeChange], altered: [Int64]) {
        var changes: [TreeChange] = []
        var altered: [Int64] = []
        for (number, bytes) in chunk.blocks(at: offset) where keepsZeros || !bytes.isAllZero {
            if let (hole, freed) = hole(before: number) {
                changes.append(hole)
                altered += freed
            }
            let hash = key.hash(bytes)
            result.append(IndexedBlock(number: number, hash: hash))
            if remaining.first?.number == number, remaining.removeFirst().hash == hash { continue }
            altered.append(number)
            if case .data(let start, let run) = changes.last, run.endIndex == bytes.startIndex {
                changes[changes.count - 1] = .data(offset: start, chunk[run.startIndex..<bytes.endIndex])
            } else {
                changes.append(.data(offset: number * TreeSyncLimits.blockBytes, bytes))
            }
        }
        return (changes, altered)
    }

    /// Skips the receiver's next block if it equals this one.
    mutating func skip(_ block: IndexedBlock) -> Bool {
        guard let next = remaining.first, next.number == block.number, next.hash == block.hash else { return false }
        result.append(remaining.removeFirst())
        return true
    }

    /// One hole for all of the receiver's blocks below `number` that the source does not have.
    mutating func hole(before number: Int64) -> (change: TreeChange, altered: [Int64])? {
        guard let next = remaining.first, next.number < number else { return nil }
        let freed = remaining.prefix { $0.number < number }.map(\.number)
        let (first, last) = (next.number, freed[freed.count - 1])
        remaining.removeFirst(freed.count)
        let size = TreeSyncLimits.blockBytes
        return (.hole(offset: first * size, count: (last - first + 1) * size), freed)
    }
}

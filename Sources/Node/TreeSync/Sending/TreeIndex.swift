struct IndexedBlock {
    var number: Int64
    var hash: KeyedHash

    var range: Range<Int64> { number * TreeSyncLimits.blockBytes..<(number + 1) * TreeSyncLimits.blockBytes }
}

/// An inode of the receiver, as the sender knows it. Hard links share one instance.
final class IndexedInode {
    let kind: EntryKind
    /// The hash of its ``EntryMetadata``.
    var metadata: KeyedHash
    /// The source inode that it equals; nil if the source must be read to know.
    var signature: StatSignature?
    /// A file's blocks other than holes, in ascending order. Empty for a reflink.
    var blocks: [IndexedBlock] = []
    /// A directory's entries.
    var entries: [EntryName: IndexedInode] = [:]
    /// The last pass that has matched it with a source inode. It cannot stand for a second one in that pass.
    var claimedInPass = 0

    init(_ kind: EntryKind, metadata: KeyedHash = .unknown) {
        self.kind = kind
        self.metadata = metadata
    }
}

/// The receiver's files, provided that it has applied every complete pass.
final class TreeIndex {
    /// Nil for a root of which nothing is known: the next pass empties it.
    var roots: [IndexedInode?]
    var passes = 0

    init(roots: [IndexedInode?]) { self.roots = roots }
}

/// The parts of the index that a pass has sent changes for. If the pass fails, the receiver may have applied any number
/// of them, so these parts become unknown, and the next pass sends them again.
final class TouchedParts {
    var newRoots: [Int] = []
    /// Names that were removed or replaced.
    var names: [(directory: IndexedInode, name: EntryName)] = []
    /// Entered directories and patched files.
    var inodes: [IndexedInode] = []
    var blocks: [ObjectIdentifier: Set<Int64>] = [:]

    func markUnknown(in index: TreeIndex) {
        for position in newRoots { index.roots[position] = nil }
        for (directory, name) in names { directory.entries[name] = IndexedInode(.other) }
        for inode in inodes {
            inode.metadata = .unknown
            inode.signature = nil
            guard let numbers = blocks[ObjectIdentifier(inode)] else { continue }
            let unknown = numbers.map { IndexedBlock(number: $0, hash: .unknown) }
            inode.blocks = (inode.blocks.filter { !numbers.contains($0.number) } + unknown).sorted {
                $0.number < $1.number
            }
        }
    }
}

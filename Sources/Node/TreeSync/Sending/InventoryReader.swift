import Primitives

/// Builds an index from the records of an inventory, which a hostile peer may have written.
struct InventoryReader {
    private static let place = "the directories of the receiving node"

    private let rootCount: Int
    private var roots: [IndexedInode] = []
    private var directories: [IndexedInode] = []
    private var linked: [IndexedInode] = []
    /// The file that block records refer to.
    private var file: IndexedInode?
    private var budget = TreeBudget()

    init(rootCount: Int) { self.rootCount = rootCount }

    mutating func take(_ record: InventoryRecord) throws(Failure) {
        let previousFile = file
        file = nil
        switch record {
        case .enterRoot(let hash):
            guard directories.isEmpty, roots.count < rootCount else { throw malformed("a misplaced root") }
            let root = IndexedInode(.directory, metadata: hash)
            roots.append(root)
            directories = [root]
        case .enter(let name, let hash):
            guard directories.count <= TreeSyncLimits.depthMax else { throw .tooDeep(Self.place) }
            let directory = IndexedInode(.directory, metadata: hash)
            try add(directory, as: name)
            directories.append(directory)
        case .leave:
            guard directories.popLast() != nil else { throw malformed("the end of no directory") }
        case .entry(let name, let kind, let hash, let hasLinks):
            guard kind != .directory else { throw malformed("a directory as a file") }
            let inode = IndexedInode(kind, metadata: hash)
            try add(inode, as: name)
            if hasLinks { linked.append(inode) }
            if kind == .file { file = inode }
        case .link(let name, let number):
            guard number < linked.count else { throw malformed("a link to no file") }
            try add(linked[Int(number)], as: name)
        case .block(let block):
            guard let previousFile, block.number > previousFile.blocks.last?.number ?? -1 else {
                throw malformed("a misplaced block")
            }
            try budget.take(blocks: 1, at: Self.place)
            previousFile.blocks.append(block)
            file = previousFile
        }
    }

    func finish() throws(Failure) -> TreeIndex {
        guard directories.isEmpty, roots.count == rootCount else { throw malformed("an early end") }
        return TreeIndex(roots: roots)
    }

    private mutating func add(_ inode: IndexedInode, as name: EntryName) throws(Failure) {
        try budget.take(entries: 1, at: Self.place)
        guard let directory = directories.last else { throw malformed("a file outside the roots") }
        guard directory.entries.updateValue(inode, forKey: name) == nil else { throw malformed("a name twice") }
    }

    private func malformed(_ what: String) -> Failure {
        Failure(.invalidArgument, "cannot use the inventory of the receiving node: it has \(what)")
    }
}

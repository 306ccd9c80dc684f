import Glibc
import LinuxSystem
import Primitives

/// Where a pass sends its changes.
protocol ChangeTarget: AnyObject {
    var sentBytes: UInt64 { get }
    /// Whether ``clone(_:)`` is worth a try.
    var isLocal: Bool { get }
    func send(_ change: TreeChange) throws
    /// Fills the new, open file with reflinks. Returns false if its content must be sent.
    func clone(_ source: OpenEntry) throws -> Bool
    func finish() throws
}

/// One walk over the source, which sends its differences from the index and updates the index.
final class TreePass {
    /// A directory between the root and the current entry.
    private struct Level {
        let inode: IndexedInode
        /// The record that enters it, sent only before the first change below it.
        let entering: TreeChange
        let isNew: Bool
    }

    private let index: TreeIndex
    private let key: TreeKey
    private let isFrozen: Bool
    private let baselines: TreeBaselines?
    private let target: any ChangeTarget
    private let report: (PassProgress) throws -> Void
    private let touched = TouchedParts()
    private let reader = BlockReader()
    private var budget = TreeBudget()
    private var progress = PassProgress()
    private var rootPath = ""
    private var largeFiles: Set<FileIdentity> = []
    private var levels: [Level] = []
    private var enteredLevels = 0
    /// The first name of each source inode with several, in the current root.
    private var firstNames: [FileIdentity: (inode: IndexedInode, path: EntryPath)] = [:]

    private init(
        index: TreeIndex, key: TreeKey, isFrozen: Bool, baselines: TreeBaselines?, target: any ChangeTarget,
        report: @escaping (PassProgress) throws -> Void
    ) {
        self.index = index
        self.key = key
        self.isFrozen = isFrozen
        self.baselines = baselines
        self.target = target
        self.report = report
    }

    static func run(
        roots: [String], index: TreeIndex, key: TreeKey, isFrozen: Bool, baselines: TreeBaselines? = nil,
        to target: any ChangeTarget, progress: (PassProgress) throws -> Void
    ) throws -> PassProgress {
        try withoutActuallyEscaping(progress) { progress in
            let pass = TreePass(
                index: index, key: key, isFrozen: isFrozen, baselines: baselines, target: target, report: progress)
            index.passes += 1
            do {
                for (position, root) in roots.enumerated() {
                    try pass.visit(root: root, at: position)
                }
                if !isFrozen { baselines?.keep(only: pass.largeFiles) }
                try target.finish()
                try pass.reportProgress()
                return pass.progress
            } catch {
                pass.touched.markUnknown(in: index)
                throw error
            }
        }
    }

    private func reportProgress() throws {
        progress.sentBytes = target.sentBytes
        try report(progress)
    }

    // MARK: Directories

    private func visit(root path: String, at position: Int) throws {
        let root = try OpenEntry.root(path)
        let isNew = index.roots[position] == nil
        let inode = index.roots[position] ?? IndexedInode(.directory)
        if isNew { touched.newRoots.append(position) }
        index.roots[position] = inode
        firstNames = [:]
        rootPath = path
        let level = Level(inode: inode, entering: .enterRoot(position, isNew: isNew), isNew: isNew)
        try visit(directory: root, level, ChangeDetection(root: root, isFrozen: isFrozen))
    }

    private func visit(directory: OpenEntry, _ level: Level, _ detection: ChangeDetection) throws {
        let metadata = try directory.metadata()
        let names = try directory.names(within: &budget)
        levels.append(level)
        // Removals come first, to make room.
        if !level.inode.entries.isEmpty {
            for name in Set(level.inode.entries.keys).subtracting(names).sorted() { try remove(name) }
        }
        for name in names {
            try visit(name, in: directory, known: level.inode.entries[name], detection)
            try reportProgress()
        }
        progress.visitedBytes &+= directory.status.allocatedBytes
        let hash = metadata.hash(with: key)
        if hash != level.inode.metadata || enteredLevels == levels.count {
            try send(.leave(metadata))
            enteredLevels -= 1
            level.inode.metadata = hash
        }
        levels.removeLast()
    }

    private func send(_ change: TreeChange) throws {
        while enteredLevels < levels.count {
            let level = levels[enteredLevels]
            enteredLevels += 1
            if !level.isNew { touched.inodes.append(level.inode) }
            try target.send(level.entering)
        }
        try target.send(change)
    }

    /// Changes a name of the current directory in the index.
    private func assign(_ inode: IndexedInode?, to name: EntryName) {
        let level = levels[levels.count - 1]
        if !level.isNew { touched.names.append((level.inode, name)) }
        level.inode.entries[name] = inode
    }

    private func remove(_ name: EntryName) throws {
        assign(nil, to: name)
        try send(.remove(name))
    }

    // MARK: Entries

    private func visit(_ name: EntryName, in directory: OpenEntry, known: IndexedInode?, _ detection: ChangeDetection)
        throws
    {
        let unclaimed = known?.claimedInPass == index.passes ? nil : known
        if let unclaimed, let signature = unclaimed.signature, let status = directory.status(of: name),
            signature == StatSignature(status), firstNames[status.identity] == nil
        {
            try budget.take(blocks: unclaimed.blocks.count, at: directory.path)
            progress.visitedBytes &+= status.allocatedBytes
            return claim(unclaimed, for: status, at: EntryPath(name, in: directory.path))
        }
        guard let entry = try directory.child(name), entry.kind != .other else {
            if known != nil { try remove(name) }
            return
        }
        let reusable = unclaimed?.kind == entry.kind ? unclaimed : nil
        if entry.kind == .directory {
            let inode = reusable ?? IndexedInode(.directory)
            let isNew = reusable == nil
            if isNew { assign(inode, to: name) }
            return try visit(
                directory: entry, Level(inode: inode, entering: .enter(name, isNew: isNew), isNew: isNew), detection)
        }
        // The kind differs if the inode's number was reused during the pass.
        if let first = firstNames[entry.status.identity], first.inode.kind == entry.kind {
            if known === first.inode { return }
            assign(first.inode, to: name)
            return try send(.link(name, to: first.path.names))
        }
        let visited = progress.visitedBytes &+ entry.status.allocatedBytes
        let inode =
            entry.kind == .file
            ? try visit(file: entry.openFile(O_RDONLY, waiting: reportProgress), name, reusing: reusable, detection)
            : try visit(special: entry, name, reusing: reusable, detection)
        progress.visitedBytes = max(progress.visitedBytes, visited)
        claim(inode, for: entry.status, at: entry.path)
    }

    private func claim(_ inode: IndexedInode, for status: stat, at path: EntryPath) {
        inode.claimedInPass = index.passes
        if deservesBaseline(status) { largeFiles.insert(status.identity) }
        if status.st_nlink > 1 { firstNames[status.identity] = (inode, path) }
    }

    private func visit(
        special entry: OpenEntry, _ name: EntryName, reusing known: IndexedInode?, _ detection: ChangeDetection
    ) throws -> IndexedInode {
        let signature = detection.signature(of: entry)
        let metadata = try entry.metadata()
        let hash = metadata.hash(with: key)
        let inode = known.flatMap { $0.metadata == hash ? $0 : nil } ?? IndexedInode(entry.kind, metadata: hash)
        if inode !== known {
            assign(inode, to: name)
            try send(.special(name, metadata))
        }
        inode.signature = signature
        return inode
    }

    // MARK: Files

    private func visit(
        file: OpenEntry, _ name: EntryName, reusing known: IndexedInode?, _ detection: ChangeDetection
    ) throws -> IndexedInode {
        let signature = detection.signature(of: file)
        var metadata = try file.metadata()
        // A reflink has no hashes to compare with, and is quick to make again.
        let patched = target.isLocal && known?.blocks.isEmpty == true ? nil : known
        let inode = patched ?? IndexedInode(.file)
        var isOpen = false
        func open() throws {
            if isOpen { return }
            isOpen = true
            if patched == nil { assign(inode, to: name) } else { touched.inodes.append(inode) }
            try send(.openFile(name, isNew: patched == nil))
        }
        if patched == nil { try open() }
        if try patched != nil || metadata.size == 0 || !target.clone(file) {
            metadata.size = try compare(file, with: inode) { changes, altered in
                try open()
                if patched != nil { touched.blocks[ObjectIdentifier(inode), default: []].formUnion(altered) }
                for change in changes { try send(change) }
            }
        }
        let hash = metadata.hash(with: key)
        if isOpen || hash != inode.metadata {
            try open()
            try send(.closeFile(metadata))
        }
        inode.metadata = hash
        inode.signature = signature
        return inode
    }

    /// Passes on the differences in content, and returns the size that was read.
    private func compare(
        _ file: OpenEntry, with inode: IndexedInode, differences: ([TreeChange], _ altered: [Int64]) throws -> Void
    ) throws -> Int64 {
        // A program has reserved the space so that its writes cannot fail. A local snapshot is only read.
        let keepsSpace = !target.isLocal
        var comparison = BlockComparison(known: inode.blocks, keepsZeros: keepsSpace)
        let isDense = keepsSpace && file.status.allocatedBytes >= UInt64(clamping: file.status.st_size)
        let visitedMax = progress.visitedBytes &+ file.status.allocatedBytes
        let baseline = baseline(of: file)
        var size: Int64 = 0
        /// Returns false if the file has shrunk.
        func read(upTo end: Int64, updating baseline: Baseline?) throws -> Bool {
            if size == end { return true }
            size = try reader.read(file, from: size, size: end, isDense: isDense, updating: baseline) { offset, chunk in
                let before = comparison.result.count
                let (changes, altered) = comparison.compare(chunk, at: offset, key: key)
                try budget.take(blocks: comparison.result.count - before, at: file.path)
                if !changes.isEmpty { try differences(changes, altered) }
                progress.readBytes += UInt64(chunk.count)
                progress.visitedBytes = min(visitedMax, progress.visitedBytes &+ UInt64(chunk.count))
                try reportProgress()
            }
            return size == end
        }
        let updated = isFrozen ? nil : baseline
        func readAll() throws {
            for block in baseline?.unchangedBlocks(of: file, isUpdate: !isFrozen) ?? [] {
                guard try read(upTo: block.range.lowerBound, updating: updated) else { return }
                if let (hole, altered) = comparison.hole(before: block.number) { try differences([hole], altered) }
                guard comparison.skip(block) else { continue }
                try budget.take(blocks: 1, at: file.path)
                size = block.range.upperBound
            }
            if updated != nil, try !read(upTo: file.wholeBlocksEnd, updating: updated) { return }
            _ = try read(upTo: Int64(file.status.st_size), updating: nil)
        }
        try readAll()
        if let (hole, altered) = comparison.hole(before: .max) { try differences([hole], altered) }
        inode.blocks = comparison.result
        updated?.endUpdate(of: file, blocks: inode.blocks)
        if baseline?.isOpen == true {
            progress.trackedFiles += 1
        } else if deservesBaseline(file.status) {
            progress.untrackedFiles += 1
        }
        return size
    }

    private func deservesBaseline(_ status: stat) -> Bool {
        baselines != nil && status.st_size >= TreeSyncLimits.baselineFileBytes
    }

    private func baseline(of file: OpenEntry) -> Baseline? {
        guard deservesBaseline(file.status) else { return nil }
        return baselines?.find(for: file) ?? (isFrozen ? nil : baselines?.create(for: file, below: rootPath))
    }
}

import Glibc
import LinuxSystem
import Primitives

/// Describes what a receiver already has, so that a ``TreeSender`` need not send it.
public enum TreeInventory {
    /// Reads and hashes all files, and emits at least one batch. The trees must not change until they are received.
    public static func list(
        roots: [String], key: TreeKey, progress: (PassProgress) throws -> Void, emit: ([UInt8]) throws -> Void
    ) throws {
        try withoutActuallyEscaping(emit) { emit in
            var walk = InventoryWalk(key: key, batches: BatchEmitter(rootCount: roots.count, emit: emit))
            for path in roots {
                let root = try OpenEntry.root(path)
                try walk.batches.send(.enterRoot(root.metadata().hash(with: key)))
                try walk.list(directory: root, progress)
            }
            try walk.batches.finish()
            try progress(walk.progress)
        }
    }
}

private struct InventoryWalk {
    let key: TreeKey
    let batches: BatchEmitter<InventoryRecord>
    private let reader = BlockReader()
    private var budget = TreeBudget()
    private var linkNumbers: [FileIdentity: Int64] = [:]
    private var visitedBytes: UInt64 = 0
    private var readBytes: UInt64 = 0

    init(key: TreeKey, batches: BatchEmitter<InventoryRecord>) {
        self.key = key
        self.batches = batches
    }

    var progress: PassProgress {
        PassProgress(visitedBytes: visitedBytes, readBytes: readBytes, sentBytes: batches.sentBytes)
    }

    mutating func list(directory: OpenEntry, _ report: (PassProgress) throws -> Void) throws {
        for name in try directory.names(within: &budget) {
            guard let entry = try directory.child(name) else { continue }
            if entry.kind == .directory {
                try batches.send(.enter(name, entry.metadata().hash(with: key)))
                try list(directory: entry, report)
            } else if entry.kind == .other {
                try batches.send(.entry(name, .other, .unknown, hasLinks: false))
            } else if let number = linkNumbers[entry.status.identity] {
                try batches.send(.link(name, number: number))
            } else {
                try list(entry, name, report)
            }
            try report(progress)
        }
        visitedBytes &+= directory.status.allocatedBytes
        try batches.send(.leave)
    }

    private mutating func list(_ entry: OpenEntry, _ name: EntryName, _ report: (PassProgress) throws -> Void) throws {
        let hasLinks = entry.status.st_nlink > 1
        if hasLinks { linkNumbers[entry.status.identity] = Int64(linkNumbers.count) }
        let entry = entry.kind == .file ? try entry.openFile(O_RDONLY) { try report(progress) } : entry
        let metadata = try entry.metadata()
        try batches.send(.entry(name, entry.kind, metadata.hash(with: key), hasLinks: hasLinks))
        let visited = visitedBytes &+ entry.status.allocatedBytes
        // Allocated blocks of zeros are listed too, so that the sender can keep or free them.
        _ = try reader.read(entry, size: metadata.size) { offset, chunk in
            for (number, bytes) in chunk.blocks(at: offset) {
                try budget.take(blocks: 1, at: entry.path)
                try batches.send(.block(IndexedBlock(number: number, hash: key.hash(bytes))))
            }
            readBytes += UInt64(chunk.count)
            visitedBytes = min(visited, visitedBytes &+ UInt64(chunk.count))
            try report(progress)
        }
        visitedBytes = visited
    }
}

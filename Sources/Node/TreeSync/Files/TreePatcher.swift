import Glibc
import LinuxSystem
import Primitives

/// Applies the changes of one pass, which a hostile peer may have written.
///
/// Each name is one component, resolved relative to an open directory without following symlinks or entering mounts, so
/// no change reaches anything outside the roots.
final class TreePatcher {
    private let roots: [String]
    private var directories: [OpenEntry] = []
    private var file: OpenEntry?
    /// The size of the open file, with the writes so far.
    private var fileBytes: Int64 = 0
    private var allowance = DiskAllowance()
    private var budget = TreeBudget()

    init(roots: [String]) { self.roots = roots }

    /// Whether every file and directory that was opened is finished.
    var isAtRest: Bool { directories.isEmpty }

    func apply(_ change: TreeChange) throws(Failure) {
        switch (change, directories.last, file) {
        case (.enterRoot(let position, let isNew), nil, nil) where position < roots.count:
            try enter(root: roots[position], isNew: isNew)
        case (.enter(let name, let isNew), let directory?, nil):
            guard directories.count <= TreeSyncLimits.depthMax else { throw .tooDeep(directory.path) }
            if isNew { try create(name, in: directory) { mkdirat(directory.number, name.terminated, 0o700) } }
            directories.append(try existing(.directory, name, in: directory))
        case (.leave(let metadata), let directory?, nil) where metadata.kind == .directory:
            try set(metadata, on: directory)
            directories.removeLast()
        case (.remove(let name), let directory?, nil): try remove(name, in: directory)
        case (.openFile(let name, let isNew), let directory?, nil): try open(name, in: directory, isNew: isNew)
        case (.data(let offset, let bytes), _, let file?): try write(bytes, to: file, at: offset)
        case (.hole(let offset, let count), _, let file?): try clear(offset..<offset + count, of: file)
        case (.closeFile(let metadata), _, let file?) where metadata.kind == .file:
            if metadata.size != fileBytes {
                _ = try attempt(to: "set the size of", file.path) {
                    try checked(ftruncate(file.number, off_t(metadata.size)))
                }
            }
            try set(metadata, on: file)
            self.file = nil
        case (.special(let name, let metadata), let directory?, nil): try create(special: metadata, name, in: directory)
        case (.link(let name, let path), let directory?, nil): try link(name, in: directory, to: path)
        default: throw misplaced
        }
    }

    /// Fills the new, open file with reflinks. Returns false if the file system cannot.
    func clone(_ source: OpenEntry) throws(Failure) -> Bool {
        guard let file else { throw misplaced }
        guard try file.clone(source) else { return false }
        fileBytes = try attempt(to: "examine", file.path) { Int64(try checked(lseek(file.number, 0, SEEK_END))) }
        return true
    }

    private var misplaced: Failure {
        let place = (file ?? directories.last)?.path.description ?? roots.joined(separator: ", ")
        return Failure(.invalidArgument, "cannot write \(place): the sending node has sent a misplaced record")
    }

    private func set(_ metadata: EntryMetadata, on entry: OpenEntry) throws(Failure) {
        let bytes = metadata.attributes.reduce(0) { $0 + $1.encodedBytes }
        try allowance.take(bytes, on: entry.descriptor, for: entry.path)
        try entry.set(metadata)
    }

    // MARK: Names

    private func enter(root path: String, isNew: Bool) throws(Failure) {
        let root = try OpenEntry.root(path)
        directories = [root]
        allowance = DiskAllowance()
        guard isNew else { return }
        var removals = TreeBudget()
        for name in try root.names(within: &removals) { try remove(name, in: root) }
    }

    private func existing(_ kind: EntryKind, _ name: EntryName, in directory: OpenEntry) throws(Failure) -> OpenEntry {
        let entry = try directory.child(name)
        if let entry, entry.isMountPoint {
            throw Failure(.failedPrecondition, "cannot write \(entry.path): it is a mount point; unmount it")
        }
        guard let entry, entry.kind == kind else {
            throw Failure(
                .failedPrecondition,
                "cannot write \(EntryPath(name, in: directory.path)): it is not the \(kind) that the sending node "
                    + "expects; start the copy again")
        }
        return entry
    }

    private func remove(_ name: EntryName, in directory: OpenEntry) throws(Failure) {
        try attempt(to: "remove", EntryPath(name, in: directory.path)) {
            try File.removeTree(name.terminated, in: directory.descriptor)
        }
    }

    /// Runs a system call that creates a name, and returns its result. Removes whatever has the name.
    @discardableResult
    private func create(_ name: EntryName, in directory: OpenEntry, _ call: () -> Int32) throws(Failure) -> Int32 {
        let path = EntryPath(name, in: directory.path)
        try budget.take(entries: 1, at: path)
        try allowance.take(TreeSyncLimits.entryBytes, on: directory.descriptor, for: path)
        return try attempt(to: "create", path) {
            let result = call()
            guard result == -1, Errno.current == .exists else { return try checked(result) }
            try remove(name, in: directory)
            return try checked(call())
        }
    }

    private func create(special metadata: EntryMetadata, _ name: EntryName, in directory: OpenEntry) throws(Failure) {
        let type: mode_t
        switch metadata.kind {
        case .symlink: type = S_IFLNK
        case .fifo: type = S_IFIFO
        case .characterDevice: type = S_IFCHR
        case .blockDevice: type = S_IFBLK
        case .file, .directory, .other: throw misplaced
        }
        try create(name, in: directory) {
            type == S_IFLNK
                ? symlinkat(metadata.linkTarget, directory.number, name.terminated)
                : mknodat(directory.number, name.terminated, type | 0o600, dev_t(metadata.device))
        }
        try set(metadata, on: existing(metadata.kind, name, in: directory))
    }

    private func link(_ name: EntryName, in directory: OpenEntry, to path: [EntryName]) throws(Failure) {
        guard let last = path.last else { throw misplaced }
        var parent = directories[0]
        for step in path.dropLast() { parent = try existing(.directory, step, in: parent) }
        try create(name, in: directory) { linkat(parent.number, last.terminated, directory.number, name.terminated, 0) }
    }

    // MARK: Content

    private func open(_ name: EntryName, in directory: OpenEntry, isNew: Bool) throws(Failure) {
        let opened: OpenEntry
        if isNew {
            let number = try create(name, in: directory) {
                openat(directory.number, name.terminated, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            }
            opened = try OpenEntry(adopting: number, path: EntryPath(name, in: directory.path), isPathOnly: false)
        } else {
            let entry = try existing(.file, name, in: directory)
            opened = try attempt(to: "open", entry.path) { try entry.openFile(O_WRONLY) }
        }
        file = opened
        fileBytes = Int64(opened.status.st_size)
    }

    private func write(_ bytes: ArraySlice<UInt8>, to file: OpenEntry, at offset: Int64) throws(Failure) {
        if bytes.isEmpty { return }
        try allowance.take(max(bytes.count, TreeSyncLimits.entryBytes), on: file.descriptor, for: file.path)
        try file.write(bytes, at: offset)
        fileBytes = max(fileBytes, offset + Int64(bytes.count))
    }

    private func clear(_ range: Range<Int64>, of file: OpenEntry) throws(Failure) {
        guard !range.isEmpty, range.lowerBound < fileBytes else { return }
        // Truncation also frees a partial last block, and needs no support for holes.
        if range.upperBound >= fileBytes {
            _ = try attempt(to: "shorten", file.path) { try checked(ftruncate(file.number, off_t(range.lowerBound))) }
            fileBytes = range.lowerBound
            return
        }
        if try file.punchHole(range) { return }
        let zeros = [UInt8](repeating: 0, count: Int(TreeSyncLimits.blockBytes))
        var offset = range.lowerBound
        while let data = try file.nextData(from: offset), data < range.upperBound {
            let piece = zeros.prefix(Int(range.upperBound - data))
            try write(piece, to: file, at: data)
            offset = data + Int64(piece.count)
        }
    }
}

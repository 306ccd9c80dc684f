import Glibc
public import LinuxSystem
import Primitives

/// An entry in a walk that follows no link and enters no mount, while containers may change the tree.
public struct TreeVisit {
    /// Below the root, with a leading slash; empty for the root.
    public let path: String
    private let entry: OpenEntry

    public var isFile: Bool { entry.kind == .file }
    /// Neither a file, a folder nor a link.
    public var isSpecial: Bool { ![.file, .directory, .symlink].contains(entry.kind) }
    public var depth: Int { entry.path.depth }
    public var isTooDeep: Bool { depth > TreeSyncLimits.depthMax }
    public var bytes: UInt64 { isFile ? UInt64(clamping: entry.status.st_size) : 0 }
    public var ownership: (mode: UInt32, user: UInt32, group: UInt32) {
        (entry.status.st_mode, entry.status.st_uid, entry.status.st_gid)
    }

    private static let readAttempts = 20

    /// Blocks. The root may be a file.
    ///
    /// - Parameter visit: returns whether to enter a folder.
    public static func walk(_ root: SharedDescriptor, named name: String, _ visit: (TreeVisit) throws -> Bool) throws {
        let entry = try OpenEntry(
            adopting: try root.descriptor.duplicate().release(), path: EntryPath(root: name), isPathOnly: true)
        try TreeVisit(path: "", entry: entry).walk(visit)
    }

    private func walk(_ visit: (TreeVisit) throws -> Bool) throws {
        guard try visit(self), entry.kind == .directory else { return }
        // The walk keeps no index, so the limit applies to each folder alone.
        var budget = TreeBudget()
        for name in try entry.names(within: &budget) {
            guard let child = try entry.child(name) else { continue }
            let text = String(decoding: name.terminated.dropLast().map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
            try TreeVisit(path: "\(path)/\(text)", entry: child).walk(visit)
        }
    }

    /// The first bytes of a file.
    public func prefix(_ count: Int) throws -> [UInt8] { try entry.openFile(O_RDONLY).descriptor.read(upTo: count) }

    /// A file's bytes as they were at one moment, or a link's target.
    public func content(maximumBytes: Int) throws -> [UInt8] {
        if entry.kind == .symlink {
            var target = [CChar](repeating: 0, count: Int(PATH_MAX))
            let count = readlinkat(entry.number, "", &target, Int(PATH_MAX))
            guard count >= 0 else { throw Errno.current }
            return target.prefix(count).map { UInt8(truncatingIfNeeded: $0) }
        }
        guard isFile else { return [] }
        var last: [UInt8]?
        for _ in 0..<Self.readAttempts {
            let bytes = try entry.openFile(O_RDONLY).descriptor.readAll(maximumBytes: maximumBytes)
            if bytes == last { return bytes }
            last = bytes
        }
        throw Failure(.conflict, "\(entry.path) changes all the time: bind its folder, whose backup pauses the writer")
    }
}

public import Primitives

/// A node's answer about the source of a bind, or a device. Never stored.
public struct PathState: Hashable, Sendable {
    public enum Content: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// The node or its file system has not answered.
        case unknown = 0
        case missing = 1
        /// A folder without files.
        case empty = 2
        /// A folder with files, or something other than a folder.
        case filled = 3
    }

    public var path: String
    public var content: Content
    /// The path has no files, and is below an entry of fstab that is not mounted.
    public var isUnmounted = false
    /// The number of the path's leading names that exist.
    public var depth: UInt32 = 0
    /// The number of leading names up to the last mount point.
    public var mountDepth: UInt32 = 0
    /// A digest of the mtime, with a folder's inode or a file's size. It is equal on nodes that share the path.
    public var stamp: UInt64 = 0
    /// A digest of the device and inode of a folder on a local file system; otherwise 0.
    public var localID: UInt64 = 0
    /// Set if the question has begun with ``inventoryPrefix``, and the node has read the whole folder.
    public var inventory: FolderInventory?
    /// Whether the path is an ``SQLiteFile`` in WAL mode.
    public var usesWriteAheadLog: Bool = false
    /// Whether the path is a regular file. Nodes of 0.9.0 do not state it.
    public var isFile: Bool = false
    /// The number of files and folders directly in a local folder, up to a limit; 0 if unknown.
    public var entryCount: UInt32 = 0

    public static let inventoryPrefix = "inventory:"
    /// Files that only make git keep their folder.
    public static let placeholders: Set<String> = [".gitkeep", ".keep", ".gitignore"]

    public init(path: String, _ content: Content) { (self.path, self.content) = (path, content) }

    /// Whether two nodes evidently show the same files. A local folder's mtime says nothing about the files inside it.
    public func isSame(as other: PathState) -> Bool {
        localID == other.localID && (localID != 0 || stamp != 0 && stamp == other.stamp)
    }
}

extension PathState: StructMessage {
    public static let blank = PathState(path: "", .unknown)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "path", &path)
        try coder.field(2, "content", &content)
        try coder.field(3, "is_unmounted", &isUnmounted)
        try coder.field(4, "depth", &depth)
        try coder.field(5, "mount_depth", &mountDepth)
        try coder.field(6, "stamp", &stamp)
        try coder.field(7, "local_id", &localID)
        try coder.field(8, "inventory", &inventory)
        try coder.field(9, "uses_write_ahead_log", &usesWriteAheadLog)
        try coder.field(10, "is_file", &isFile)
        try coder.field(11, "entry_count", &entryCount)
    }
}

/// A summary of everything below a folder, by which the managers compare a copy with its original. Never stored.
public struct FolderInventory: Hashable, Sendable {
    /// A digest of the names of files and folders, and of the files' sizes.
    public var digest: UInt64 = 0
    /// The sum of the files' mtimes in seconds, and the latest of them.
    public var timeSum: UInt64 = 0
    public var writtenAt = Timestamp.zero
    /// The latest ctime below the folder.
    public var changedAt = Timestamp.zero
    /// Whether that time is recent by the node's clock.
    public var isChanging = false
    /// The folder's own ctime if it was changed last, as by a rename, `touch`, or the end of `cp -a`; otherwise zero.
    public var sealedAt = Timestamp.zero

    public init() {}
}

extension FolderInventory: StructMessage {
    public static let blank = FolderInventory()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "digest", &digest)
        try coder.field(2, "time_sum", &timeSum)
        try coder.field(3, "written_at", &writtenAt)
        try coder.field(4, "changed_at", &changedAt)
        try coder.field(5, "is_changing", &isChanging)
        try coder.field(6, "sealed_at", &sealedAt)
    }
}

/// A manager's question about paths. The node sends it back with their states.
public struct PathInquiry: Hashable, Sendable {
    public var number: UInt64
    public var states: [PathState]

    public init(number: UInt64 = 0, paths: [String]) {
        (self.number, states) = (number, paths.map { PathState(path: $0, .unknown) })
    }
}

extension PathInquiry: StructMessage {
    public static let blank = PathInquiry(paths: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "number", &number)
        try coder.list(2, "states", &states)
    }
}

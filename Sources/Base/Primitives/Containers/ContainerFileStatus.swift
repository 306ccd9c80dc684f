/// The metadata of a path in a container.
public struct ContainerFileStatus: Hashable, Sendable {
    /// The path's last component; `.` or `/` if the path ends that way.
    public var name: String
    public var sizeBytes: Int64
    /// File type and permissions, as in `st_mode` of stat(2).
    public var mode: UInt32
    public var modified: Timestamp
    /// For a symlink: its target, with further symlinks resolved as far as the path exists.
    public var linkTarget: String

    public init(name: String, sizeBytes: Int64, mode: UInt32, modified: Timestamp, linkTarget: String = "") {
        self.name = name
        self.sizeBytes = sizeBytes
        self.mode = mode
        self.modified = modified
        self.linkTarget = linkTarget
    }
}

/// A difference between a container's files and its image.
public struct ContainerFileChange: Hashable, Sendable {
    /// The raw values are Docker's.
    public enum Kind: Int, Hashable, Sendable {
        case modified = 0
        case added = 1
        case deleted = 2
    }

    public var path: String
    public var kind: Kind
    /// The size of a regular file with new content; otherwise 0.
    public var writtenBytes: Int64

    public init(_ kind: Kind, _ path: String, writtenBytes: Int64 = 0) {
        self.path = path
        self.kind = kind
        self.writtenBytes = writtenBytes
    }
}

/// What an upload may do to an existing file or folder.
public enum FileReplacement: Hashable, Sendable {
    /// A file is replaced, and a folder is merged.
    case any
    case nothing
    /// Only the file with this ``Docker/FileEntry/Version`` is replaced.
    case version(String)
    /// For a restore: the existing one is kept aside, the archive's owners stay, and missing folders are created.
    case aside
}

/// The parameters of an upload into a volume or a bound folder.
public struct FileUploadOptions: Hashable, Sendable {
    /// The body is a tar archive of one file or folder, whose own name is ignored.
    public var isArchive: Bool = false
    public var replacement: FileReplacement = .any
    /// The permission bits of a new file. A replaced file keeps its own.
    public var mode: UInt32?
    /// The length of a file, which must arrive exactly.
    public var bytes: Int64?

    public init() {}
}

/// The module's limits; each name includes its unit.
enum ContainerFileLimits {
    /// The chunk size for reading and sending.
    static let pieceBytes = 1 << 20
    /// Maximum directory depth; each level holds a descriptor open.
    static let depthFolders = 1_024
    /// PATH_MAX of Linux.
    static let pathBytes = 4_096
    /// Symlinks followed in one path; the same limit as the kernel's.
    static let linksInPath = 40
    /// XATTR_SIZE_MAX of Linux.
    static let attributeBytes = 64 << 10
    /// Threads for archive reads and writes, which clients wait for.
    static let copyingThreads = 4
    /// Threads that compute sizes, which may take long and is never urgent.
    static let countingThreads = 1
    /// Files per copy between trees; the metadata of each is kept in memory.
    static let copiedFiles = 4_000_000
    /// Directories held open while checking a copy for conflicts.
    static let mergedFolders = 128
    /// Entries in the cache of layer sizes.
    static let layerSizes = 10_000
    /// Concurrent uploads into containers; each has its own thread, which waits for the client.
    static let uploadsAtOnce = 32
    /// Concurrent uploads into new directories; each also has its own thread.
    static let foldersAtOnce = 32
    /// Upload bytes buffered for extraction. Small chunks are coalesced, because each thread switch can cost
    /// milliseconds on a busy machine.
    static let waitingUploadBytes = 256 << 10
    /// Memory for the directory paths of an uploaded archive, which are kept until extraction ends.
    static let folderTimesBytes = 64 << 20
    /// An uploaded file's writeback is started after this many bytes.
    static let writebackBytes: Int = 32 << 20
    /// Folders that are remembered as free of the remains of crashed uploads.
    static let sweptFolders: Int = 10_000
    /// Devices, pipes and sockets directly in a folder that are left out of its archive from a backup.
    static let omittedEntries: Int = 10_000
    /// Pieces of restic's output that wait for a slow client.
    static let pushedPieces: Int = 16
    /// Maximum size of /proc/PID/mountinfo.
    static let mountListBytes = 16 << 20
}

/// The limits of this module.
enum ImageBuildLimits {
    /// Maximum cached steps; the least recently used are evicted.
    static let cacheRecords = 10_000
    /// Maximum alias keys per cache record.
    static let aliasesPerRecord = 16
    /// Maximum steps in a cache exported to a registry, which also bounds the layers in its manifest.
    static let exportedSteps = 400
    /// Concurrent layer downloads per build.
    static let fetchedAtOnce = 4
    static let cacheFileBytes = 64 << 20
    /// Maximum compressed size of cached layers that no image shares: 20 GiB or a tenth of the disk, whichever is
    /// smaller.
    static func cacheBytes(ofDisk bytes: UInt64) -> Int64 { Int64(min(20 << 30, bytes / 10)) }
    /// Concurrent commands across all builds.
    static let commandsAtOnce = 8
    /// Lines of a command's output that are repeated in its error.
    static let lastOutputLines = 20
    /// Longer output lines are truncated.
    static let outputLineBytes = 4_096
    static let downloadBytes: Int64 = 16 << 30
    static let downloadMinutes: Int64 = 60
    static let connectSeconds: Int64 = 30
    /// A download is aborted after this long without data.
    static let idleSeconds: Int64 = 60
    /// Write buffer size for downloads.
    static let writtenBytes = 1 << 20
    static let gitOutputBytes = 1 << 20
    /// Threads for blocking disk I/O.
    static let blockingThreads = 2
    /// Polling interval while waiting for a locked cache mount or a free command slot.
    static let lockPollInterval = Duration.milliseconds(100)
    /// Maximum directories per `--mount=type=cache,sharing=private`.
    static let privateCaches = 64
}

import Glibc
import LinuxSystem
public import Primitives

/// The size and age of directory trees, from their metadata alone.
public struct TreeSurvey: Hashable, Sendable {
    /// Allocated bytes, with those of directories. Hard links count once.
    public private(set) var bytes: UInt64 = 0
    /// The sum of the regular files' lengths. Hard links count once.
    public private(set) var fileBytes: UInt64 = 0
    /// Entries other than directories and sockets. Hard links count once.
    public private(set) var files: UInt64 = 0
    /// The newest ctime. A write through a mapping may be as much later as the kernel delays writeback.
    public private(set) var lastChange = Timestamp.zero
    /// The allocated bytes of the entries that have changed after `busySince`.
    public private(set) var busyBytes: UInt64 = 0
    /// Whether every write after a syncfs alters ``digest``. Not so with mount points, or on file systems that may hide
    /// writes through mappings.
    public private(set) var showsWrites = true
    /// The sum of all ctimes and lengths. Unlike ``lastChange``, it also shows changes after the clock was set back.
    public private(set) var digest: Int64 = 0
    private let busySince: Timestamp

    /// Blocks. The trees may change meanwhile.
    public init(of roots: [String], busySince: Timestamp = .zero) throws(Failure) {
        self.busySince = busySince
        var budget = TreeBudget()
        for root in roots {
            var linked: Set<FileIdentity> = []
            let directory = try OpenEntry.root(root)
            if !ChangeDetection(root: directory, isFrozen: false).isCoveredBySyncfs { showsWrites = false }
            try add(directory: directory, &linked, &budget)
        }
    }

    private mutating func add(
        directory: OpenEntry, _ linked: inout Set<FileIdentity>, _ budget: inout TreeBudget
    ) throws(Failure) {
        add(directory.status)
        for name in try directory.names(within: &budget) {
            // Most entries are files of the same disk, for which one system call does the work of three.
            if let status = directory.status(of: name), EntryKind(mode: status.st_mode) == .file,
                status.st_dev == directory.status.st_dev
            {
                add(leaf: status, &linked)
                continue
            }
            guard let entry = try directory.child(name) else { continue }
            if entry.isMountPoint { showsWrites = false }
            if entry.kind == .directory {
                try add(directory: entry, &linked, &budget)
            } else if entry.kind != .other {
                add(leaf: entry.status, &linked)
            }
        }
    }

    private mutating func add(leaf status: stat, _ linked: inout Set<FileIdentity>) {
        guard status.st_nlink <= 1 || linked.insert(status.identity).inserted else { return }
        files += 1
        if EntryKind(mode: status.st_mode) == .file { fileBytes &+= UInt64(clamping: status.st_size) }
        add(status)
    }

    private mutating func add(_ status: stat) {
        bytes &+= status.allocatedBytes
        let changed = Duration.seconds(status.st_ctim.tv_sec) + .nanoseconds(status.st_ctim.tv_nsec)
        if changed.wholeNanoseconds > busySince.nanoseconds { busyBytes &+= status.allocatedBytes }
        digest &+= changed.wholeNanoseconds &+ Int64(status.st_size)
        lastChange = max(lastChange, Timestamp(nanoseconds: changed.wholeNanoseconds))
    }
}

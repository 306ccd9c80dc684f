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
    private let busySince: Timestamp

    /// Blocks. The trees may change meanwhile.
    public init(of roots: [String], busySince: Timestamp = .zero) throws(Failure) {
        self.busySince = busySince
        var budget = TreeBudget()
        for root in roots {
            var linked: Set<FileIdentity> = []
            try add(directory: OpenEntry.root(root), &linked, &budget)
        }
    }

    private mutating func add(
        directory: OpenEntry, _ linked: inout Set<FileIdentity>, _ budget: inout TreeBudget
    ) throws(Failure) {
        add(directory.status)
        for name in try directory.names(within: &budget) {
            guard let entry = try directory.child(name), entry.kind != .other else { continue }
            if entry.kind == .directory {
                try add(directory: entry, &linked, &budget)
            } else if entry.status.st_nlink <= 1 || linked.insert(entry.status.identity).inserted {
                files += 1
                if entry.kind == .file { fileBytes &+= UInt64(clamping: entry.status.st_size) }
                add(entry.status)
            }
        }
    }

    private mutating func add(_ status: stat) {
        bytes &+= status.allocatedBytes
        let changed = Duration.seconds(status.st_ctim.tv_sec) + .nanoseconds(status.st_ctim.tv_nsec)
        if changed.wholeNanoseconds > busySince.nanoseconds { busyBytes &+= status.allocatedBytes }
        lastChange = max(lastChange, Timestamp(nanoseconds: changed.wholeNanoseconds))
    }
}

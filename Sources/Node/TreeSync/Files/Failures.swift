import Glibc
import LinuxSystem
import Primitives

/// Runs system calls, and names the action and the path in their error.
func attempt<Result>(
    to action: @autoclosure () -> String, _ path: some CustomStringConvertible, _ body: () throws -> Result
) throws(Failure) -> Result {
    do {
        return try body()
    } catch let failure as Failure {
        throw failure
    } catch {
        switch (error as? Errno)?.rawValue {
        case ENOSPC, EDQUOT:
            throw Failure(
                .resourceExhausted,
                "cannot \(action()) \(path): \(error) (\(Remedy.showDiskUsage) tells what takes the room)")
        case ENOENT: throw Failure(.notFound, "cannot \(action()) \(path)", cause: error)
        default: throw Failure(.failedPrecondition, "cannot \(action()) \(path)", cause: error)
        }
    }
}

extension Failure {
    static func limit(_ limit: String, at path: some CustomStringConvertible) -> Failure {
        Failure(.resourceExhausted, "cannot copy \(path): the limit of \(limit) is reached")
    }

    static func tooDeep(_ path: some CustomStringConvertible) -> Failure {
        limit("\(TreeSyncLimits.depthMax) nested directories", at: path)
    }
}

/// Counts the entries and blocks of a walk or an inventory against their limits.
struct TreeBudget {
    private(set) var entriesLeft = TreeSyncLimits.entriesMax
    private var blocksLeft = TreeSyncLimits.blocksMax

    mutating func take(entries: Int = 0, blocks: Int = 0, at path: some CustomStringConvertible) throws(Failure) {
        guard entries <= entriesLeft else { throw .limit("\(TreeSyncLimits.entriesMax) files", at: path) }
        guard blocks <= blocksLeft else {
            throw .limit("\((Int64(TreeSyncLimits.blocksMax) * TreeSyncLimits.blockBytes) >> 40) TiB of data", at: path)
        }
        entriesLeft -= entries
        blocksLeft -= blocks
    }
}

/// Keeps writes out of a disk's reserve.
struct DiskAllowance {
    /// Bytes that may be written before the free space is read again.
    private var bytesLeft: UInt64 = 0

    mutating func take(_ count: Int, on disk: borrowing OwnedDescriptor, for path: some CustomStringConvertible)
        throws(Failure)
    {
        let bytes = UInt64(count)
        if bytes > bytesLeft {
            let number = disk.number
            let room = try attempt(to: "read the free space for", path) { try DiskRoom(ofDescriptor: number) }
            guard room.usableBytes >= bytes else {
                throw Failure(
                    .resourceExhausted,
                    "cannot write \(path): the disk is full: \(room.freeBytes >> 20) MiB are left, and copies leave "
                        + "\(room.reservedBytes >> 20) MiB free for the cluster's state (\(Remedy.showDiskUsage) tells what takes the room)"
                )
            }
            bytesLeft = max(bytes, min(room.usableBytes, TreeSyncLimits.roomCheckBytes))
        }
        bytesLeft -= bytes
    }
}

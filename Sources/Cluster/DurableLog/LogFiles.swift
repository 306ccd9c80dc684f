public import Primitives

/// The file operations that the log needs in one directory. All calls block.
///
/// Only ``sync(_:)`` and ``syncFolder()`` make anything durable: bytes and names written before may be lost, in part
/// and out of order, when the machine loses power.
public protocol LogFiles {
    /// The file names in the directory, in any order.
    func list() throws(Failure) -> [String]
    func read(_ name: String) throws(Failure) -> [UInt8]
    /// Reads up to `count` bytes from `offset`; fewer only at the end of the file. After the first read, this handle
    /// can keep reading the file even if it is removed, until the handle uses another file.
    mutating func read(_ name: String, at offset: Int, count: Int) throws(Failure) -> [UInt8]
    /// Creates a file with `bytes` zeros preallocated, discarding the contents of an existing one.
    mutating func create(_ name: String, bytes: Int) throws(Failure)
    mutating func write(_ name: String, _ bytes: [UInt8], at offset: Int) throws(Failure)
    /// Makes the file's bytes durable (fdatasync).
    mutating func sync(_ name: String) throws(Failure)
    mutating func truncate(_ name: String, to bytes: Int) throws(Failure)
    mutating func rename(_ name: String, to other: String) throws(Failure)
    mutating func remove(_ name: String) throws(Failure)
    /// Makes creations, renames and removals durable (fsync of the directory).
    mutating func syncFolder() throws(Failure)
    /// The path to show in messages.
    func path(of name: String) -> String
    /// Another handle on the same directory.
    func another() -> Self
    /// Closes open files; the next use reopens them.
    mutating func close()
}

/// Files that two threads can write concurrently, each through its own handle.
public protocol SharedLogFiles: LogFiles, Sendable {}

import Glibc
import LinuxSystem
import Primitives

/// One file of a container's log, held open.
struct LogFile {
    let descriptor: SharedDescriptor
    let inode: UInt
    /// The read position.
    var offset = 0
    /// The size when the reader last looked. A smaller one shows a truncation.
    var seenBytes: Int

    private static let blockBytes = 32 << 10

    init(_ path: String) throws(Errno) {
        var status = stat()
        let file = try File.open(path, O_RDONLY)
        guard fstat(file.number, &status) == 0 else { throw Errno.current }
        descriptor = SharedDescriptor(file)
        seenBytes = Int(status.st_size)
        inode = UInt(status.st_ino)
    }

    var size: Int {
        var status = stat()
        return fstat(descriptor.descriptor.number, &status) == 0 ? Int(status.st_size) : 0
    }

    /// The offset after the last complete line; less than `size` while a line is partially written.
    func endOfLastLine() throws(Errno) -> Int { try readBackwards(from: size) { _, _ in false } }

    /// The time of the last record of the previous file, if this file names it.
    var previousTime: Timestamp? {
        let bytes = (try? descriptor.descriptor.read(upTo: RuntimeLimits.logLineBytesMax, at: 0)) ?? []
        return ContainerLogEntry(jsonLine: bytes[...])?.previousTime
    }

    /// Whether this file is known to continue the other one.
    func follows(_ other: LogFile) -> Bool {
        var last: Timestamp?
        _ = try? other.readBackwards(from: other.size) { line, _ in
            last = ContainerLogEntry(jsonLine: line)?.time
            return false
        }
        return last != nil && last == previousTime
    }

    /// Whether the log at `path` is gone, and this was not its last file. proc_pid_fd(5) keeps a deleted file's name.
    func wasRotatedAndRemoved(from path: String) -> Bool {
        guard !File.exists(path), !File.exists(path + ".1"), !File.exists(path + ".2") else { return false }
        var target = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink("/proc/self/fd/\(descriptor.descriptor.number)", &target, Int(PATH_MAX))
        let name = String(decoding: target.prefix(max(0, count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        guard let own = name.split(separator: "/").last, let base = path.split(separator: "/").last else {
            return false
        }
        return own.hasPrefix(String(base) + ".")
    }

    /// Calls `take` with each complete line before `end` and its offset, the last line first, until it returns false.
    ///
    /// - Returns: the offset after the last complete line.
    @discardableResult
    func readBackwards(from end: Int, _ take: (ArraySlice<UInt8>, Int) -> Bool) throws(Errno) -> Int {
        var start = end
        var rest: ArraySlice<UInt8> = []
        var lastEnd: Int?
        while start > 0 {
            let count = min(start, LogFile.blockBytes)
            start -= count
            var bytes = try descriptor.descriptor.read(upTo: count, at: start)
            bytes += rest.prefix(RuntimeLimits.logLineBytesMax)
            rest = bytes[...]
            while let newline = rest.lastIndex(of: UInt8(ascii: "\n")) {
                if let lastEnd, !take(rest[(newline + 1)...], start + newline + 1) { return lastEnd }
                lastEnd = lastEnd ?? start + newline + 1
                rest = rest[..<newline]
            }
        }
        if lastEnd != nil { _ = take(rest, 0) }
        return lastEnd ?? 0
    }
}

import Glibc
import LinuxSystem

/// One file of a container's log, held open.
struct LogFile {
    let descriptor: SharedDescriptor
    let inode: UInt
    /// The read position.
    var offset = 0

    private static let blockBytes = 32 << 10

    /// Nil if the file cannot be opened.
    init?(_ path: String) {
        var status = stat()
        guard let file = try? File.open(path, O_RDONLY), fstat(file.number, &status) == 0 else { return nil }
        descriptor = SharedDescriptor(file)
        inode = UInt(status.st_ino)
    }

    var size: Int {
        var status = stat()
        return fstat(descriptor.descriptor.number, &status) == 0 ? Int(status.st_size) : 0
    }

    /// The offset after the last complete line; less than `size` while a line is partially written.
    var endOfLastLine: Int {
        lastNewline(before: size) { true }.map { $0 + 1 } ?? 0
    }

    /// The offset at which the last `count` lines before `end` begin. Subtracts the lines found from `count`.
    func start(ofLast count: inout Int, before end: Int) -> Int {
        if count == 0 { return end }
        // The newline at the very end closes the last line, it does not begin another.
        var found = -1
        let newline = lastNewline(before: end) {
            found += 1
            return found == count
        }
        // The first line has no newline before it.
        count -= newline == nil ? found + 1 : found
        return newline.map { $0 + 1 } ?? 0
    }

    /// Scans backwards and returns the offset of the first newline for which `isWanted` returns true.
    private func lastNewline(before end: Int, isWanted: () -> Bool) -> Int? {
        var end = end
        while end > 0 {
            let start = max(0, end - LogFile.blockBytes)
            guard let bytes = try? descriptor.descriptor.read(upTo: end - start, at: start) else { return nil }
            for position in bytes.indices.reversed() where bytes[position] == UInt8(ascii: "\n") {
                if isWanted() { return start + position }
            }
            end = start
        }
        return nil
    }
}

package import CArchive
import Glibc
package import Primitives

/// The modification times of an archive's directories, kept until all files are written. One time per directory, in
/// bounded memory.
package struct FolderTimes {
    private let bytesMax: Int
    private var bytes = 0
    private var times: [[UInt8]: image_time] = [:]

    /// Memory per entry in addition to its path: the array header, the dictionary slot and the time.
    private static let entryBytes = 64

    package init(bytesMax: Int) {
        self.bytesMax = bytesMax
    }

    /// The last time given for a directory wins, as in tar.
    package mutating func set(_ time: image_time, of path: [UInt8]) throws(Failure) {
        if times.updateValue(time, forKey: path) != nil { return }
        bytes += path.count + FolderTimes.entryBytes
        guard bytes <= bytesMax else {
            throw Failure(.resourceExhausted, "the names of the archive's folders take more than \(bytesMax) bytes")
        }
    }

    /// Sorted so that directories with a common parent are adjacent.
    package var sorted: [(path: [UInt8], time: image_time)] {
        times.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { ($0.key, $0.value) }
    }
}

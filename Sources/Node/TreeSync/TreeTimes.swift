import Glibc
import LinuxSystem
package import Primitives

/// Looks for changes in a tree, by the times of its entries alone.
package enum TreeTimes {
    /// Whether all files and directories are readable and pass the test, which gets their inode number and ctime.
    package static func allEntries(below folder: String, pass test: (UInt64, Timestamp) -> Bool) -> Bool {
        var folders = [folder]
        while let next = folders.popLast() {
            guard let names = try? File.names(in: next) else { return false }
            for name in names {
                let path = "\(next)/\(name)"
                var status = stat()
                guard lstat(path, &status) == 0 else { return false }
                let time: Int64 = Int64(status.st_ctim.tv_sec) * 1_000_000_000 + Int64(status.st_ctim.tv_nsec)
                guard test(UInt64(status.st_ino), Timestamp(nanoseconds: time)) else { return false }
                if status.st_mode & S_IFMT == S_IFDIR { folders.append(path) }
            }
        }
        return true
    }
}

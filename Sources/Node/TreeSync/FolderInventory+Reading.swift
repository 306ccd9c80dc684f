import ClusterModel
import Glibc
import LinuxSystem
package import NodeExchange
import Primitives

extension FolderInventory {
    /// A folder counts as changing for this long after its last change.
    private static let quietTime = Duration.seconds(10)

    /// Links and special files do not count, because programs copy them in different ways.
    package static func read(_ root: String, ignoring placeholders: Set<String>) -> FolderInventory {
        var (inventory, status, folders, start) = (FolderInventory(), stat(), [""], timespec())
        clock_gettime(CLOCK_REALTIME, &start)
        while let folder = folders.popLast() {
            // An entry that has vanished or cannot be read is missing from the digest.
            for name in (try? File.names(in: root + folder)) ?? [] where !placeholders.contains(name) {
                let path = "\(folder)/\(name)"
                guard lstat(root + path, &status) == 0, [S_IFDIR, S_IFREG].contains(status.st_mode & S_IFMT) else {
                    continue
                }
                let isFile = status.st_mode & S_IFMT == S_IFREG
                inventory.digest &+= hash("\(isFile ? status.st_size : -1)\(path)")
                inventory.changedAt = max(inventory.changedAt, time(status.st_ctim))
                if isFile {
                    inventory.timeSum &+= UInt64(clamping: status.st_mtim.tv_sec)
                    inventory.writtenAt = max(inventory.writtenAt, time(status.st_mtim))
                } else {
                    folders.append(path)
                }
            }
        }
        var end = timespec()
        clock_gettime(CLOCK_REALTIME, &end)
        inventory.isChanging = time(start) < inventory.changedAt + quietTime && inventory.changedAt <= time(end)
        guard stat(root, &status) == 0 else { return inventory }
        // Creating an entry gives its time to both the folder's ctime and mtime.
        let own = time(status.st_ctim)
        if own > inventory.changedAt || own == inventory.changedAt && own != time(status.st_mtim) {
            inventory.sealedAt = own
        }
        return inventory
    }

    /// FNV-1a, with the high bits folded in, so that differences do not cancel out in a sum.
    private static func hash(_ text: String) -> UInt64 {
        let value = text.utf8.reduce(0xcbf2_9ce4_8422_2325 as UInt64) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        return value ^ (value >> 29)
    }

    private static func time(_ value: timespec) -> Timestamp {
        Timestamp(nanoseconds: Int64(UInt32(clamping: value.tv_sec)) * 1_000_000_000 + Int64(value.tv_nsec))
    }
}

import CLinux
import Glibc
import LinuxSystem
import Primitives

// A path in /proc/self/fd leads to the inode itself, also if that is a symlink, so these calls follow no symlink.
extension OpenEntry {
    func metadata() throws(Failure) -> EntryMetadata {
        var metadata = EntryMetadata(status)
        guard metadata.size <= TreeSyncLimits.fileBytesMax else {
            throw .limit("\(TreeSyncLimits.fileBytesMax) bytes in a file", at: path)
        }
        if kind == .symlink {
            metadata.linkTarget = try attempt(to: "read the symlink", path) { try TreeCopy.link([0], in: number) }
        }
        metadata.attributes = try attributes()
        return metadata
    }

    /// Sets the owner first, because that clears setuid bits and capabilities, and the mode after the ACL, which
    /// changes it.
    func set(_ metadata: EntryMetadata) throws(Failure) {
        let (user, group, mode) = (metadata.user, metadata.group, mode_t(metadata.permissions))
        if status.st_uid != user || status.st_gid != group {
            _ = try attempt(to: "set the owner of", path) {
                try checked(isPathOnly ? chown(descriptor.path, user, group) : fchown(number, user, group))
            }
        }
        try setAttributes(metadata.attributes)
        if kind != .symlink {
            _ = try attempt(to: "set the mode of", path) {
                try checked(isPathOnly ? chmod(descriptor.path, mode) : fchmod(number, mode))
            }
        }
        let times = [timespec(tv_sec: 0, tv_nsec: FileConstants.omittedTime), metadata.modified]
        _ = try attempt(to: "set the time of", path) {
            try checked(isPathOnly ? utimensat(AT_FDCWD, descriptor.path, times, 0) : futimens(number, times))
        }
    }

    /// Also removes all others, such as an ACL that a new entry has inherited from its directory.
    private func setAttributes(_ wanted: [ExtendedAttribute]) throws(Failure) {
        let present = try attributes()
        if present == wanted { return }
        let kept = Set(present).intersection(wanted)
        for attribute in present where !kept.contains(attribute) {
            let name = attribute.name
            _ = try attempt(to: "remove the attribute \(printable(name)) of", path) {
                try checked(isPathOnly ? removexattr(descriptor.path, name) : fremovexattr(number, name))
            }
        }
        for attribute in wanted where !kept.contains(attribute) {
            let (name, value) = (attribute.name, attribute.value)
            // These tell Btrfs how to store the file, and mean nothing to other file systems.
            let isProperty = name.starts(with: "btrfs.".utf8CString.dropLast())
            _ = try attempt(to: "store the attribute \(printable(name)) of", path) {
                let result =
                    isPathOnly
                    ? setxattr(descriptor.path, name, value, value.count, 0)
                    : fsetxattr(number, name, value, value.count, 0)
                return try checked(isProperty && Errno.current == .notSupported ? 0 : result)
            }
        }
    }

    private func attributes() throws(Failure) -> [ExtendedAttribute] {
        try attempt(to: "read the attributes of", path) {
            let size = listAttributes(into: nil, 0)
            if size == -1, Errno.current == .notSupported { return [] }
            if try checked(size) == 0 { return [] }
            // Buffers have the maximum size, because lists and values may grow between two calls.
            let capacity = TreeSyncLimits.attributeBytesMax
            let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: capacity)
            defer { buffer.deallocate() }
            let names = UnsafeBufferPointer(start: buffer, count: try checked(listAttributes(into: buffer, capacity)))
                .split(separator: 0).map { Array($0) + [0] }.filter(ExtendedAttribute.isCopied)
            var found: [ExtendedAttribute] = []
            var bytes = 0
            for name in names.sorted(by: { strcmp($0, $1) < 0 }) {
                let count =
                    isPathOnly
                    ? getxattr(descriptor.path, name, buffer, capacity) : fgetxattr(number, name, buffer, capacity)
                if count == -1, errno == ENODATA { continue }
                let value = Array(UnsafeRawBufferPointer(start: buffer, count: try checked(count)))
                let attribute = ExtendedAttribute(name: name, value: value)
                bytes += attribute.encodedBytes
                guard bytes <= TreeSyncLimits.entryAttributesBytesMax else {
                    throw Failure.limit("\(TreeSyncLimits.entryAttributesBytesMax >> 10) KiB of attributes", at: path)
                }
                found.append(attribute)
            }
            return found
        }
    }

    private func listAttributes(into buffer: UnsafeMutablePointer<CChar>?, _ capacity: Int) -> Int {
        isPathOnly ? listxattr(descriptor.path, buffer, capacity) : flistxattr(number, buffer, capacity)
    }
}

import Glibc
import Primitives

enum EntryKind: UInt8, CaseIterable {
    case file = 1
    case directory, symlink, fifo, characterDevice, blockDevice
    /// A socket, or a mount point that is not a directory. Never copied, and removed from a receiver.
    case other

    init(mode: mode_t) {
        switch mode & S_IFMT {
        case S_IFREG: self = .file
        case S_IFDIR: self = .directory
        case S_IFLNK: self = .symlink
        case S_IFIFO: self = .fifo
        case S_IFCHR: self = .characterDevice
        case S_IFBLK: self = .blockDevice
        default: self = .other
        }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        guard let kind = EntryKind(rawValue: try reader.readUInt8()) else {
            throw DecodeError("an unknown kind of file", offset: reader.offset)
        }
        self = kind
    }
}

struct ExtendedAttribute: Hashable {
    /// With the terminating NUL.
    var name: [CChar]
    var value: [UInt8]

    /// Labels belong to the host's security policy. `SGI_ACL` is a second name that XFS lists for each ACL.
    /// swarmd counts refreshes in `trusted.swarm.refreshes`, on each node by itself.
    private static let hostPrefixes = [
        "security.selinux", "security.SMACK64", "security.apparmor", "security.ima", "security.evm", "trusted.SGI_ACL_",
        "trusted.swarm.",
    ].map { $0.utf8CString.dropLast() }

    static func isCopied(_ name: [CChar]) -> Bool { !hostPrefixes.contains { name.starts(with: $0) } }

    var encodedBytes: Int { name.count + value.count + 8 }
}

/// Everything that is copied of an entry, except for its name and a file's content.
struct EntryMetadata {
    var kind: EntryKind
    var user: UInt32
    var group: UInt32
    /// With the setuid, setgid and sticky bits.
    var permissions: UInt16
    var modified: timespec
    /// 0 unless a file.
    var size: Int64 = 0
    /// 0 unless a device.
    var device: UInt64 = 0
    /// With the terminating NUL; empty unless a symlink.
    var linkTarget: [CChar] = []
    /// Sorted by name.
    var attributes: [ExtendedAttribute] = []

    /// Without link target and extended attributes.
    init(_ status: stat) {
        kind = EntryKind(mode: status.st_mode)
        user = status.st_uid
        group = status.st_gid
        permissions = UInt16(status.st_mode & 0o7777)
        modified = status.st_mtim
        if kind == .file { size = Int64(status.st_size) }
        if kind == .characterDevice || kind == .blockDevice { device = UInt64(status.st_rdev) }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        kind = try EntryKind(from: &reader)
        user = try reader.readUInt32()
        group = try reader.readUInt32()
        permissions = try reader.readUInt16()
        // chown takes -1 for "unchanged".
        guard user != .max, group != .max, permissions <= 0o7777 else {
            throw DecodeError("an invalid owner or mode", offset: reader.offset)
        }
        let seconds = Int(truncatingIfNeeded: try reader.readUInt64())
        modified = timespec(tv_sec: seconds, tv_nsec: Int(try reader.readNumber(maximum: 999_999_999)))
        switch kind {
        case .file: size = try reader.readNumber()
        case .characterDevice, .blockDevice: device = try reader.readUInt64()
        case .symlink: linkTarget = try reader.readTerminated(maximum: TreeSyncLimits.linkTargetBytesMax)
        case .directory, .fifo, .other: break
        }
        for _ in 0..<(try reader.readUInt16()) {
            let name = try reader.readTerminated(maximum: TreeSyncLimits.nameBytesMax)
            guard ExtendedAttribute.isCopied(name) else { throw DecodeError("a security label", offset: reader.offset) }
            let value = try reader.readPrefixedBytes(maximum: TreeSyncLimits.attributeBytesMax)
            attributes.append(ExtendedAttribute(name: name, value: Array(value)))
        }
    }

    func write(to writer: inout ByteWriter) {
        writer.write(kind.rawValue)
        writer.write(user)
        writer.write(group)
        writer.write(permissions)
        writer.write(number: Int64(modified.tv_sec))
        writer.write(number: Int64(modified.tv_nsec))
        switch kind {
        case .file: writer.write(number: size)
        case .characterDevice, .blockDevice: writer.write(device)
        case .symlink: writer.write(terminated: linkTarget)
        case .directory, .fifo, .other: break
        }
        // The kernel's list of names has at most 64 KiB, so the count fits.
        writer.write(UInt16(attributes.count))
        for attribute in attributes {
            writer.write(terminated: attribute.name)
            writer.writePrefixed(bytes: attribute.value)
        }
    }

    func hash(with key: TreeKey) -> KeyedHash {
        var writer = ByteWriter(reserving: 64)
        write(to: &writer)
        return key.hash(writer.bytes[...])
    }
}

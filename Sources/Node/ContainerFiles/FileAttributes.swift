import CLinux
import Glibc
import LinuxSystem

/// Identifies a file across its hard links.
struct Inode: Hashable {
    var device: dev_t
    var number: ino_t

    init(_ status: stat) {
        device = status.st_dev
        number = status.st_ino
    }
}

/// Extended attributes, as stored in archives.
enum FileAttributes {
    /// Reads a file's portable extended attributes, or only its file capabilities.
    static func read(
        _ file: borrowing OwnedDescriptor, capabilitiesOnly: Bool
    ) throws(Errno) -> [(name: [CChar], value: [UInt8])] {
        var found: [(name: [CChar], value: [UInt8])] = []
        for name in capabilitiesOnly ? [PortableAttributes.capabilities] : try PortableAttributes.names(of: file.number)
        {
            if let value = try value(of: name, file) { found.append((nullTerminated(name.utf8), value)) }
        }
        return found
    }

    static func isOpaque(_ folder: borrowing OwnedDescriptor) throws(Errno) -> Bool {
        try value(of: MountTree.opaqueAttribute, folder) == [UInt8(ascii: "y")]
    }

    /// Nil if the file has no such attribute.
    private static func value(of name: String, _ file: borrowing OwnedDescriptor) throws(Errno) -> [UInt8]? {
        // Most files have none: ask for the size first.
        let size = fgetxattr(file.number, name, nil, 0)
        if size == -1 {
            let error = Errno.current
            if error == .notSupported || error == Errno(ENODATA) { return nil }
            throw error
        }
        var value = [UInt8](repeating: 0, count: ContainerFileLimits.attributeBytes)
        let count = value.withUnsafeMutableBytes { fgetxattr(file.number, name, $0.baseAddress, $0.count) }
        if count == -1, Errno.current == Errno(ENODATA) { return nil }
        return Array(value.prefix(try checked(count)))
    }
}

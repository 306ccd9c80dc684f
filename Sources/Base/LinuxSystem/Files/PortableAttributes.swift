import CLinux
import Glibc

/// The extended attributes that are copied with a file. Host-specific ones are not: security labels, and overlayfs
/// attributes, which could redirect its lookups.
public enum PortableAttributes {
    public static let capabilities = "security.capability"

    /// XATTR_LIST_MAX of Linux.
    private static let listBytes = 64 << 10
    /// XATTR_SIZE_MAX of Linux.
    private static let valueBytes = 64 << 10

    public static func contains(_ name: String) -> Bool {
        name == capabilities || name == "system.posix_acl_access" || name == "system.posix_acl_default"
            || name.hasPrefix("user.") && !name.hasPrefix("user.overlay.")
    }

    /// The portable attribute names of an open file; empty if its file system has no attributes.
    public static func names(of file: Int32) throws(Errno) -> [String] {
        try names { flistxattr(file, $0, $1) }
    }

    private static func names(_ list: (UnsafeMutablePointer<CChar>?, Int) -> Int) throws(Errno) -> [String] {
        // Most files have none: ask for the size first.
        let size = list(nil, 0)
        if size == -1, Errno.current == .notSupported { return [] }
        if try checked(size) == 0 { return [] }
        var names = [CChar](repeating: 0, count: listBytes)
        let count = try checked(names.withUnsafeMutableBufferPointer { list($0.baseAddress, $0.count) })
        return names[..<count].split(separator: 0)
            .map { String(decoding: $0.map { UInt8(bitPattern: $0) }, as: UTF8.self) }.filter(contains)
    }

    /// Whether an attribute is portable and not an ACL, whose user ids are specific to the machine.
    private static func isOfContent(_ name: String) -> Bool { contains(name) && !name.hasPrefix("system.") }

    /// A file's portable attributes except for ACLs, by name. A symlink is not followed.
    public static func content(ofFile path: String) throws(Errno) -> [String: [UInt8]] {
        var found: [String: [UInt8]] = [:]
        for name in try names({ llistxattr(path, $0, $1) }) where isOfContent(name) {
            var value = [UInt8](repeating: 0, count: valueBytes)
            let count = value.withUnsafeMutableBytes { lgetxattr(path, name, $0.baseAddress, $0.count) }
            if count == -1, Errno.current == Errno(ENODATA) { continue }
            found[name] = Array(value.prefix(try checked(count)))
        }
        return found
    }

    /// Sets attributes and ignores failures: capabilities need root, and the file system may not support attributes.
    public static func setContent(_ attributes: [String: [UInt8]], ofFile file: Int32) {
        for (name, value) in attributes where isOfContent(name) {
            _ = value.withUnsafeBytes { fsetxattr(file, name, $0.baseAddress, $0.count, 0) }
        }
    }
}

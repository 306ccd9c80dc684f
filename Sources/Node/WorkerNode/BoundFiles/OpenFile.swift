import Glibc
import ImageStore
import LinuxSystem
import Primitives

/// The facts about an open file that ``BoundFiles`` compares. The descriptor may be one of `O_PATH`.
final class OpenFile {
    /// Larger files are data, and hashing them would delay each start.
    static let hashedBytesMax: Int = 4 << 20

    private let descriptor: OwnedDescriptor

    init(_ descriptor: consuming OwnedDescriptor) { self.descriptor = descriptor }

    /// Opens a path of this machine without any effect on a device or a pipe.
    static func at(_ path: String, followsLinks: Bool) throws(Errno) -> OpenFile {
        if followsLinks { return OpenFile(try File.open(path, File.pathOnly)) }
        return OpenFile(try AnchoredFolder(path: "/").openPathWithoutLinks(path))
    }

    static func folder(of path: String) -> String { "/" + path.pathNames.dropLast().joined(separator: "/") }

    /// The path without links, in the mount namespace in which the file was opened.
    var path: String? {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(descriptor.path, &buffer, buffer.count)
        return count > 0 ? String(decoding: buffer.prefix(count).map(UInt8.init(bitPattern:)), as: UTF8.self) : nil
    }

    var mountID: Int? {
        let text = (try? File.readText("/proc/self/fdinfo/\(descriptor.number)")) ?? ""
        let words = text.split(whereSeparator: \.isWhitespace)
        return words.drop { $0 != "mnt_id:" }.dropFirst().first.flatMap { Int($0) }
    }

    /// A name that follows the file through a rename, and that a new file with a reused inode does not get.
    func key() throws(Errno) -> String {
        let identity = try FileIdentity(descriptor)
        return "\(identity.device) \(identity.inode) \(try FileIdentity.lasting(of: descriptor))"
    }

    /// Whether it is a regular file of at most ``hashedBytesMax``.
    var isHashable: Bool {
        var status = stat()
        return fstat(descriptor.number, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
            && status.st_size <= Self.hashedBytesMax
    }

    /// The hash of the content; nil unless the file ``isHashable`` and can be read.
    func hash() -> String? {
        guard isHashable else { return nil }
        let bytes = try? File.open(descriptor.path, O_RDONLY | O_NONBLOCK).readAll(maximumBytes: Self.hashedBytesMax)
        return bytes.map { ContentDigest(hashing: $0).description }
    }
}

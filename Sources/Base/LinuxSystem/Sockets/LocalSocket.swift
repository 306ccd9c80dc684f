import CLinux
import Glibc

/// A Unix socket that is bound first and listens later. Clients are refused in between, but the socket file can already
/// be bind-mounted.
public final class LocalSocket: Sendable {
    public let path: String
    public let descriptor: OwnedDescriptor

    /// Binds the socket, replacing one that an earlier process left.
    ///
    /// - Parameters:
    ///   - mode: the file's mode; connecting requires write permission.
    ///   - group: the file's group; nil for the caller's.
    public init(at path: String, mode: UInt32, group: UInt32? = nil) throws(Errno) {
        self.path = path
        descriptor = try LocalSocket.bind(path)
        // -1 leaves the owner unchanged (chown(2)).
        if let group { try checked(chown(path, uid_t.max, group)) }
        try checked(chmod(path, mode))
    }

    private static let stream = Int32(SOCK_STREAM.rawValue)

    private static func bind(_ path: String) throws(Errno) -> OwnedDescriptor {
        let number = clinux_unix_bind(path, stream)
        if number != -1 { return OwnedDescriptor(adopting: number) }
        let error = Errno.current
        guard error == .addressInUse else { throw error }
        try File.remove(path)
        return OwnedDescriptor(adopting: try checked(clinux_unix_bind(path, stream)))
    }

    /// Listens with this backlog; also changes the backlog of a socket that already listens.
    public func listen(waiting: Int32) throws(Errno) { try checked(Glibc.listen(descriptor.number, waiting)) }

    /// Connects to the socket at a path.
    public static func connect(to path: String) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(adopting: try checked(clinux_unix_connect(path, stream)))
    }

    /// Whether a server listens at a path.
    public static func answers(at path: String) -> Bool {
        let number = clinux_unix_connect(path, stream)
        if number != -1 { close(number) }
        return number != -1
    }
}

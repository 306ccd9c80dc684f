package import Access
import ClusterModel
import ClusterState
import Glibc
import LinuxSystem
package import NIOCore

/// The account of the process at the other end of a unix socket.
package struct LocalPeer: Sendable {
    package let uid: UInt32

    /// Called on the connection's event loop.
    package init(of channel: any Channel) throws {
        let uid = try channel.pipeline.syncOperations.withUnsafeTransportIfAvailable {
            (socket: NIOBSDSocket.Handle) -> UInt32 in
            var credentials: (pid: Int32, user: UInt32, group: UInt32) = (0, .max, .max)
            var length = socklen_t(MemoryLayout.size(ofValue: credentials))
            guard getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &credentials, &length) == 0 else { throw Errno.current }
            return credentials.user
        }
        guard let uid else { throw ChannelError.operationUnsupported }
        self.uid = uid
    }

    /// The name in `/etc/passwd`. The name service is not asked: it may wait for a directory server.
    package var account: String? {
        uid == 0 ? "root" : (try? File.readText("/etc/passwd")).flatMap { LocalPeer.account(uid, in: $0) }
    }

    package static func account(_ uid: UInt32, in passwords: String) -> String? {
        for line in passwords.utf8.split(separator: UInt8(ascii: "\n")) {
            let fields = line.split(separator: UInt8(ascii: ":"), maxSplits: 3, omittingEmptySubsequences: false)
            if fields.count == 4, UInt32(Substring(fields[2])) == uid { return String(Substring(fields[0])) }
        }
        return nil
    }

    /// Everybody who can open the API's own socket is an administrator.
    package var caller: Caller {
        Caller(author: .init(name: account ?? "uid \(uid)"), rights: .administrator, origin: "local, uid \(uid)")
    }
}

extension LocalPeer {
    package static let sshAccount = "swarm-git"
}

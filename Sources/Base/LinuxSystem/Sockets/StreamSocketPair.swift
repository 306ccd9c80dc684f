import CLinux
import Glibc

/// A connected pair of Unix stream sockets.
@frozen
public struct StreamSocketPair: ~Copyable {
    public var first: OwnedDescriptor
    public var second: OwnedDescriptor

    public init() throws(Errno) {
        var ends: [Int32] = [-1, -1]
        try checked(clinux_socketpair_stream(&ends))
        first = OwnedDescriptor(adopting: ends[0])
        second = OwnedDescriptor(adopting: ends[1])
    }
}

extension OwnedDescriptor {
    /// Sets the send buffer size, which includes unread bytes, beyond the system limit for the machine's root.
    public func makeRoom(forBytes count: Int) throws(Errno) {
        var value = Int32(clamping: count)
        let size = socklen_t(MemoryLayout<Int32>.size)
        if setsockopt(number, SOL_SOCKET, SO_SNDBUFFORCE, &value, size) == 0 { return }
        try checked(setsockopt(number, SOL_SOCKET, SO_SNDBUF, &value, size))
    }
}

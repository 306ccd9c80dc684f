import Glibc

/// The bytes in a socket's send queue: not yet read on a Unix socket, not yet delivered on others.
///
/// - Parameter socket: the caller keeps ownership.
public func sendQueueBytes(on socket: Int32) throws(Errno) -> Int {
    var count: Int32 = 0
    try checked(ioctl(socket, UInt(TIOCOUTQ), &count))
    return Int(count)
}

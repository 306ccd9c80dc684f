import Glibc

/// Limits how long a call on a socket waits for a process that may hang.
///
/// - Parameter options: `SO_SNDTIMEO`, `SO_RCVTIMEO`, or both.
package func setTimeouts(_ options: [Int32], seconds: Int, on socket: Int32) {
    var limit = timeval(tv_sec: seconds, tv_usec: 0)
    for option in options { setsockopt(socket, SOL_SOCKET, option, &limit, socklen_t(MemoryLayout<timeval>.size)) }
}

import Glibc
public import Primitives

/// Keeps the TCP packets between nodes small enough for a narrow path that drops ICMP.
///
/// The kernel's own search, `tcp_mtu_probing`, is a setting of the whole machine, and begins only after a stall that is
/// longer than Raft's timeouts. Smaller segments cost less than 2 % of a link's rate.
public enum SegmentSize {
    /// With the headers of TCP and IPv6, a packet has 1,200 bytes.
    static let maximumBytes: Int32 = 1_140

    /// Limits both directions of the connections that a listener accepts from now on, since it announces the size.
    public static func limit(onListener socket: Int32) throws(Failure) {
        var bytes = maximumBytes
        guard setsockopt(socket, Int32(IPPROTO_TCP), TCP_MAXSEG, &bytes, socklen_t(MemoryLayout<Int32>.size)) == 0
        else {
            let reason = String(cString: strerror(errno))
            throw Failure(.internal, "cannot limit the segment size of the node's port: \(reason)")
        }
    }
}

import Glibc

/// A TCP segment that makes the client of a deleted flow send a packet, which then gets a reset.
///
/// A client that waits for an answer sends nothing, and would never learn that its flow is gone. A forged RST would need
/// sequence numbers that conntrack does not reveal. But a client acknowledges any SYN on an open connection (RFC 5961
/// section 4.2), and whichever kernel the current rules lead that to resets it. The segment is a SYN-ACK, for which
/// conntrack creates no flow.
struct ChallengeSegment: Hashable, Sendable {
    /// The IP packet.
    let packet: [UInt8]
    private let client: [UInt8]

    /// Nil unless both addresses have 4 bytes, or both 16.
    init?(from server: [UInt8], port serverPort: UInt16, to client: [UInt8], port clientPort: UInt16) {
        guard server.count == client.count, [4, 16].contains(client.count) else { return nil }
        func bytes(_ value: UInt16) -> [UInt8] { [UInt8(value >> 8), UInt8(value & 0xff)] }
        // Sequence and acknowledgement number 0, 20 bytes of header, SYN and ACK, window 0.
        var segment = bytes(serverPort) + bytes(clientPort)
        segment += [0, 0, 0, 0, 0, 0, 0, 0, 0x50, 0x12, 0, 0, 0, 0, 0, 0]
        let addresses = server + client
        let covered: [UInt8] = addresses + [0, TrackedFlow.tcp, 0, 20] + segment
        var sum = stride(from: 0, to: covered.count, by: 2).reduce(UInt32(0)) { sum, index in
            sum + (UInt32(covered[index]) << 8 | UInt32(covered[index + 1]))
        }
        while sum > 0xffff { sum = sum >> 16 + sum & 0xffff }
        segment.replaceSubrange(16..<18, with: bytes(~UInt16(sum)))
        // 64 hops. The kernel fills in the id and checksum of IPv4.
        let header: [UInt8] =
            client.count == 4
            ? [0x45, 0, 0, 40, 0, 0, 0, 0, 64, TrackedFlow.tcp, 0, 0] : [0x60, 0, 0, 0, 0, 20, TrackedFlow.tcp, 64]
        packet = header + addresses + segment
        self.client = client
    }

    /// Sends segments in the calling thread's network namespace. Errors are ignored: a client that misses its segment
    /// is reset when it next sends.
    static func send(_ segments: [ChallengeSegment]) {
        for (length, segments) in Dictionary(grouping: segments, by: \.client.count) {
            let family = length == 4 ? AF_INET : AF_INET6
            let number = socket(family, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), Int32(IPPROTO_RAW))
            if number < 0 { continue }
            defer { close(number) }
            for segment in segments {
                var address = sockaddr_storage()
                address.ss_family = sa_family_t(family)
                withUnsafeMutableBytes(of: &address) { bytes in
                    // The offsets of sin_addr and sin6_addr.
                    for (index, byte) in segment.client.enumerated() { bytes[(length == 4 ? 4 : 8) + index] = byte }
                    let name = bytes.bindMemory(to: sockaddr.self).baseAddress
                    _ = sendto(
                        number, segment.packet, segment.packet.count, Int32(MSG_DONTWAIT), name, socklen_t(bytes.count))
                }
            }
        }
    }
}

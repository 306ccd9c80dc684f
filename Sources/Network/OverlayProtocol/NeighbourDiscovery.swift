import Primitives

/// Reads the relevant fields of an IPv6 frame, which must have at least ``OverlayLimits/ipv6FrameBytes``.
enum IPv6Layout {
    static let icmp: UInt8 = 58
    /// Router solicitation, router advertisement, neighbour solicitation and advertisement, redirect.
    private static let discovery: ClosedRange<UInt8> = 133...137
    /// Extension headers that could hide neighbour discovery: hop-by-hop options, routing, destination options. A
    /// fragment header cannot, because the kernel ignores fragmented discovery (RFC 6980).
    private static let extensions: Set<UInt8> = [0, 43, 60]

    static func source(of frame: UnsafeRawBufferPointer) -> IPv6Address { address(frame, at: 22) }

    static func address(_ frame: UnsafeRawBufferPointer, at offset: Int) -> IPv6Address {
        IPv6Address(high: frame.bigEndianUInt64(at: offset), low: frame.bigEndianUInt64(at: offset + 8))
    }

    /// The Next Header field.
    private static func next(_ frame: UnsafeRawBufferPointer) -> UInt8 { frame[20] }

    static func isNeighbourDiscovery(_ frame: UnsafeRawBufferPointer) -> Bool {
        next(frame) == icmp && frame.count > OverlayLimits.ipv6FrameBytes
            && discovery.contains(frame[OverlayLimits.ipv6FrameBytes])
    }

    static func mayHideDiscovery(_ frame: UnsafeRawBufferPointer) -> Bool { extensions.contains(next(frame)) }
}

/// A neighbour solicitation, which asks for the MAC of an IPv6 address (RFC 4861 section 4.3).
struct Solicitation {
    private static let kind: UInt8 = 135
    private static let answer: UInt8 = 136
    private static let hopLimit: UInt8 = 255

    private let askerMAC: MACAddress
    private let asker: IPv6Address
    let target: IPv6Address

    /// Returns nil for other frames. Duplicate address detection (unspecified source, RFC 4862 section 5.4) also gives
    /// nil: addresses are unique, so it must go unanswered.
    init?(_ frame: UnsafeRawBufferPointer) {
        let start = OverlayLimits.ipv6FrameBytes
        guard frame.count >= start + OverlayLimits.solicitationBytes, frame[start] == Solicitation.kind,
            frame[start + 1] == 0, frame[21] == Solicitation.hopLimit
        else { return nil }
        askerMAC = MACAddress(value: frame.macValue(at: 6))
        asker = IPv6Layout.source(of: frame)
        target = IPv6Layout.address(frame, at: start + 8)
        if asker == IPv6Address(high: 0, low: 0) { return nil }
    }

    /// The neighbour advertisement that gives `mac` as the target's.
    func advertisement(of mac: MACAddress) -> [UInt8] {
        // The Solicited and Override flags.
        let flags: [UInt8] = [0x60, 0, 0, 0]
        let targetsMAC: [UInt8] = [2, 1] + mac.bytes
        var message: [UInt8] = [Solicitation.answer, 0, 0, 0] + flags + target.bytes + targetsMAC
        let length = UInt16(message.count)
        let checksum = InternetChecksum.of(
            target.bytes + asker.bytes + [0, 0, UInt8(length >> 8), UInt8(length & 0xff), 0, 0, 0, IPv6Layout.icmp]
                + message)
        (message[2], message[3]) = (UInt8(checksum >> 8), UInt8(checksum & 0xff))
        var writer = ByteWriter(reserving: OverlayLimits.ipv6FrameBytes + message.count)
        writer.write(bytes: askerMAC.bytes)
        writer.write(bytes: mac.bytes)
        writer.write(UInt16(0x86dd))
        writer.write(UInt32(0x6000_0000))
        writer.write(length)
        writer.write(IPv6Layout.icmp)
        writer.write(Solicitation.hopLimit)
        writer.write(bytes: target.bytes)
        writer.write(bytes: asker.bytes)
        writer.write(bytes: message)
        return writer.bytes
    }
}

/// RFC 1071.
enum InternetChecksum {
    /// - Parameter bytes: must have an even length.
    static func of(_ bytes: [UInt8]) -> UInt16 {
        var sum: UInt32 = 0
        for index in stride(from: 0, to: bytes.count, by: 2) {
            sum += UInt32(bytes[index]) << 8 | UInt32(bytes[index + 1])
        }
        while sum > 0xffff { sum = (sum >> 16) + (sum & 0xffff) }
        return ~UInt16(truncatingIfNeeded: sum)
    }
}

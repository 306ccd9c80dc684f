import Primitives

/// The sealed content of a path probe, which zeros pad to its size, and of its answer, which has no padding.
///
///     0 … 3    4 … 5
///     round    size of the probe's datagram      (big-endian)
struct PathProbe: Hashable, Sendable {
    private static let contentBytes = 6
    /// The size of a datagram without padding.
    static let smallBytes = OverlayLimits.headerBytes + contentBytes + OverlayLimits.tagBytes

    var round: UInt32
    var datagramBytes: Int

    var answer: [UInt8] {
        var writer = ByteWriter()
        writer.write(round)
        writer.write(UInt16(clamping: datagramBytes))
        return writer.bytes
    }

    var padded: [UInt8] { answer + [UInt8](repeating: 0, count: datagramBytes - PathProbe.smallBytes) }
}

extension PathProbe {
    init?(answer content: UnsafeRawBufferPointer) {
        guard content.count >= PathProbe.contentBytes else { return nil }
        self.init(round: content.bigEndianUInt32(at: 0), datagramBytes: Int(content.bigEndianUInt16(at: 4)))
    }

    /// Returns nil unless the probe has the size that it states.
    init?(padded content: UnsafeRawBufferPointer) {
        self.init(answer: content)
        guard datagramBytes == OverlayLimits.headerBytes + content.count + OverlayLimits.tagBytes else { return nil }
    }
}

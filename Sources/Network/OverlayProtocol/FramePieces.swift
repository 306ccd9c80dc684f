import Primitives

/// The sealed content of a datagram with a part of a frame that is too large for its path.
///
///     0        1        2                      3 …
///     index    count    1: checksum pending    part of the VXLAN header and the frame
struct FramePiece: Hashable, Sendable {
    private static let headerBytes = 3

    var index: UInt8
    var count: UInt8
    var checksum: InnerChecksum
    var bytes: [UInt8]

    var encoded: [UInt8] { [index, count, checksum == .pending ? 1 : 0] + bytes }

    /// Splits into pieces of equal size, except for the last, so that the kernel takes them in one send.
    ///
    /// - Parameter datagramBytes: at least ``PathLimits/smallestDatagramBytes``, so that the count fits its byte.
    static func split(_ content: UnsafeRawBufferPointer, checksum: InnerChecksum, datagramBytes: Int) -> [FramePiece] {
        let room = datagramBytes - OverlayLimits.headerBytes - headerBytes - OverlayLimits.tagBytes
        let count = (content.count + room - 1) / room
        return (0..<count).map { index in
            let size = (content.count + count - 1) / count
            let bytes = Array(content[index * size..<min(content.count, (index + 1) * size)])
            return FramePiece(index: UInt8(index), count: UInt8(count), checksum: checksum, bytes: bytes)
        }
    }
}

extension FramePiece {
    init?(_ content: UnsafeRawBufferPointer) {
        guard content.count > FramePiece.headerBytes, content[0] < content[1], content[2] <= 1 else { return nil }
        self.init(
            index: content[0], count: content[1], checksum: content[2] == 1 ? .pending : .complete,
            bytes: Array(content[FramePiece.headerBytes...]))
    }
}

/// Joins the pieces from one peer on one track, in any order.
///
/// The pieces of a frame have consecutive counters, so the key id and the first counter identify the frame. The replay
/// window has already removed duplicates.
struct FrameAssembly: Sendable {
    enum Outcome: Hashable {
        case incomplete
        case complete([UInt8])
        /// The piece contradicts the others, or the frame is too large.
        case malformed
    }

    private struct Partial {
        var keyID: UInt32
        var firstCounter: UInt64
        var startedAt: Instant
        var pieces: [FramePiece] = []
    }

    /// Oldest first.
    private var partials: [Partial] = []

    mutating func add(_ piece: FramePiece, header: DatagramHeader, now: Instant) -> Outcome {
        let first = header.counter &- UInt64(piece.index)
        if let index = partials.lastIndex(where: { $0.keyID == header.keyID && $0.firstCounter == first }) {
            return add(piece, at: index)
        }
        if partials.count == PathLimits.partialFrames { partials.removeFirst() }
        partials.append(Partial(keyID: header.keyID, firstCounter: first, startedAt: now))
        return add(piece, at: partials.count - 1)
    }

    private mutating func add(_ piece: FramePiece, at index: Int) -> Outcome {
        partials[index].pieces.append(piece)
        let pieces = partials[index].pieces
        let byteCount = pieces.reduce(0) { $0 + $1.bytes.count }
        let isValid =
            pieces[0].count == piece.count && pieces[0].checksum == piece.checksum
            && byteCount <= OverlayLimits.vxlanHeaderBytes + OverlayLimits.largestFrameBytes
        if isValid, pieces.count < Int(piece.count) { return .incomplete }
        partials.remove(at: index)
        return isValid ? .complete(pieces.sorted { $0.index < $1.index }.flatMap(\.bytes)) : .malformed
    }

    mutating func dropStale(at now: Instant) {
        if partials.isEmpty { return }
        partials.removeAll { now >= $0.startedAt + PathLimits.partialFrameTime }
    }
}

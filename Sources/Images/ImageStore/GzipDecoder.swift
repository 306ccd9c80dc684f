import CIsal

/// Decompresses a gzip stream (RFC 1952), concatenating all its members.
///
/// Verifies the checksum and length of each member. Trailing data that is not a member, such as the zero padding of a
/// tape block, is ignored.
final class GzipDecoder {
    private let input: ArchiveInput
    private let inflater = UnsafeMutableRawPointer.allocate(byteCount: Int(inflater_size()), alignment: 64)
    /// Input that has not been consumed yet; valid until the next read from the input.
    private var piece = UnsafeRawBufferPointer(start: nil, count: 0)
    private var place = Place.behindMember
    /// Uncompressed size of the current member so far. The trailer holds its lowest 32 bits.
    private var memberBytes: UInt32 = 0

    private enum Place {
        /// After a member, or before the first one.
        case behindMember
        case inMember
        case end
    }

    private static let magic: [UInt8] = [0x1f, 0x8b]
    private static let deflate: UInt8 = 8

    private enum Flag {
        static let headerChecksum: UInt8 = 2
        static let extra: UInt8 = 4
        static let name: UInt8 = 8
        static let comment: UInt8 = 16
        static let reserved: UInt8 = 0xe0
    }

    /// - Parameter beginning: at least four bytes, unless the input is shorter.
    static func recognizes(_ beginning: [UInt8]) -> Bool {
        beginning.starts(with: magic + [deflate]) && beginning.count > 3 && beginning[3] & Flag.reserved == 0
    }

    init(_ input: ArchiveInput) {
        self.input = input
    }

    deinit { inflater.deallocate() }

    /// Fills the buffer as far as possible and returns the byte count; 0 at the end.
    func read(into buffer: UnsafeMutableRawBufferPointer) throws -> Int {
        var written = 0
        while written < buffer.count {
            switch place {
            case .behindMember: place = try beginMember() ? .inMember : .end
            case .inMember: written += try inflate(into: UnsafeMutableRawBufferPointer(rebasing: buffer[written...]))
            case .end: return written
            }
        }
        return written
    }

    private func inflate(into buffer: UnsafeMutableRawBufferPointer) throws -> Int {
        let isAtEnd = try piece.isEmpty && !fetch()
        let step = inflater_run(
            inflater, piece.baseAddress, UInt32(piece.count), buffer.baseAddress, UInt32(clamping: buffer.count))
        guard step.status >= 0 else { throw ArchiveProblem("the compressed data is damaged") }
        drop(Int(step.read))
        memberBytes &+= step.written
        if step.is_finished != 0 {
            try endMember()
        } else if step.read == 0, step.written == 0 {
            throw ArchiveProblem(isAtEnd ? "the compressed data is cut off" : "the compressed data is damaged")
        }
        return Int(step.written)
    }

    // MARK: Headers and trailers

    /// Reads a member header. Returns false if no member follows.
    private func beginMember() throws -> Bool {
        guard try GzipDecoder.magic.allSatisfy({ try nextByte() == $0 }) else { return false }
        let method = try byte()
        let flags = try byte()
        guard method == GzipDecoder.deflate, flags & Flag.reserved == 0 else {
            throw ArchiveProblem("the data is compressed in a way that gzip does not have")
        }
        // Skip the modification time, extra flags and OS.
        try skip(6)
        if flags & Flag.extra != 0 { try skip(Int(try byte()) | Int(try byte()) << 8) }
        for flag in [Flag.name, Flag.comment] where flags & flag != 0 { while try byte() != 0 {} }
        if flags & Flag.headerChecksum != 0 { try skip(2) }
        inflater_begin(inflater)
        memberBytes = 0
        return true
    }

    private func endMember() throws {
        var rest: UInt64 = 0
        let restBytes = inflater_take_rest(inflater, &rest)
        var trailer: UInt64 = 0
        for position in 0..<8 {
            let next = position < restBytes ? UInt8(truncatingIfNeeded: rest >> UInt64(8 * position)) : try byte()
            trailer |= UInt64(next) << UInt64(8 * position)
        }
        guard UInt32(truncatingIfNeeded: trailer) == inflater_checksum(inflater) else {
            throw ArchiveProblem("the compressed data is damaged: its checksum is another one")
        }
        guard UInt32(truncatingIfNeeded: trailer >> 32) == memberBytes else {
            throw ArchiveProblem("the compressed data is damaged: its length is another one")
        }
        place = .behindMember
    }

    // MARK: Input

    private func fetch() throws -> Bool {
        piece = try input.next() ?? UnsafeRawBufferPointer(start: nil, count: 0)
        return !piece.isEmpty
    }

    private func drop(_ count: Int) { piece = UnsafeRawBufferPointer(rebasing: piece[count...]) }

    private func nextByte() throws -> UInt8? {
        if try piece.isEmpty && !fetch() { return nil }
        defer { drop(1) }
        return piece.first
    }

    private func byte() throws -> UInt8 {
        guard let byte = try nextByte() else { throw ArchiveProblem("the compressed data is cut off") }
        return byte
    }

    private func skip(_ count: Int) throws { for _ in 0..<count { _ = try byte() } }
}

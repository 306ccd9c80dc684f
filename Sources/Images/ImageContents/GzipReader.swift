import Primitives

/// A streaming gzip decompressor (RFC 1952, RFC 1951) for programs that link no compression library.
public struct GzipReader {
    private enum State {
        case header
        case block
        case stored(left: Int)
        case compressed(HuffmanTable, distances: HuffmanTable)
        case trailer
        case end
    }

    private var input: BitReader
    private var state = State.header
    private var isLastBlock = false
    /// The window for back-references, followed by output that has not been returned yet.
    private var output: [UInt8] = []
    private var given = 0
    private var checksum = CRC32()
    private var memberBytes: UInt32 = 0

    private static let windowBytes = 32 << 10
    private static let pieceBytes = 128 << 10

    /// - Parameter next: returns the next input chunk, or nil at the end.
    public init(_ next: @escaping () throws -> [UInt8]?) {
        input = BitReader(next)
    }

    public static func isGzip(_ bytes: some Collection<UInt8>) -> Bool { bytes.prefix(2).elementsEqual([0x1f, 0x8b]) }

    /// The next decompressed chunk; nil at the end.
    ///
    /// - Throws: ``Failure`` with code `dataLoss` for data that is not gzip, corrupt or truncated; any error of the
    ///   source.
    public mutating func next() throws -> [UInt8]? {
        if given > GzipReader.windowBytes {
            output.removeFirst(given - GzipReader.windowBytes)
            given = GzipReader.windowBytes
        }
        while output.count - given < GzipReader.pieceBytes {
            if case .end = state { break }
            try step()
        }
        guard output.count > given else { return nil }
        defer { given = output.count }
        return Array(output[given...])
    }

    private mutating func step() throws {
        switch state {
        case .header: try readHeader()
        case .block:
            if isLastBlock {
                state = .trailer
            } else {
                try beginBlock()
            }
        case .stored(let left):
            let count = min(left, GzipReader.pieceBytes)
            let start = output.count
            for _ in 0..<count { output.append(UInt8(truncatingIfNeeded: try input.bits(8))) }
            note(from: start)
            state = left == count ? .block : .stored(left: left - count)
        case .compressed(let literals, let distances): try inflate(literals, distances)
        case .trailer: try readTrailer()
        case .end: break
        }
    }

    private mutating func note(from start: Int) {
        output.withUnsafeBufferPointer { checksum.add(UnsafeBufferPointer(rebasing: $0[start...])) }
        memberBytes &+= UInt32(truncatingIfNeeded: output.count - start)
    }

    static var damage: Failure { Failure(.dataLoss, "the compressed data is damaged or cut off") }

    // MARK: Members

    private mutating func readHeader() throws {
        guard try input.bits(16) == 0x8b1f, try input.bits(8) == 8 else {
            throw Failure(.dataLoss, "the data is not compressed with gzip")
        }
        let flags = try input.bits(8)
        // Skip the modification time, extra flags and OS.
        for _ in 0..<6 { _ = try input.bits(8) }
        if flags & 4 != 0 { for _ in 0..<(try input.bits(16)) { _ = try input.bits(8) } }
        // Skip the zero-terminated name and comment.
        for flag in [UInt64(8), 16] where flags & flag != 0 { while try input.bits(8) != 0 {} }
        if flags & 2 != 0 { _ = try input.bits(16) }
        (checksum, memberBytes, isLastBlock, state) = (CRC32(), 0, false, .block)
    }

    private mutating func readTrailer() throws {
        input.skipToByte()
        guard try input.bits(32) == UInt64(checksum.value), try input.bits(32) == UInt64(memberBytes) else {
            throw GzipReader.damage
        }
        // Skip zero padding, as on tapes. Further members continue the same content.
        while let byte = try input.peekByte() {
            guard byte == 0 else {
                state = .header
                return
            }
            _ = try input.bits(8)
        }
        state = .end
    }

    // MARK: Blocks

    private mutating func beginBlock() throws {
        isLastBlock = try input.bits(1) == 1
        switch try input.bits(2) {
        case 0:
            input.skipToByte()
            let length = try input.bits(16)
            guard try input.bits(16) == length ^ 0xffff else { throw GzipReader.damage }
            state = .stored(left: Int(length))
        case 1: state = .compressed(GzipReader.fixedLiterals, distances: GzipReader.fixedDistances)
        case 2: state = try readTables()
        default: throw GzipReader.damage
        }
    }

    private static let fixedLiterals = HuffmanTable(
        fixed: (0..<288).map { $0 < 144 ? 8 : $0 < 256 ? 9 : $0 < 280 ? 7 : 8 })
    private static let fixedDistances = HuffmanTable(fixed: [UInt8](repeating: 5, count: 30))

    private mutating func readTables() throws -> State {
        let literals = Int(try input.bits(5)) + 257
        let distances = Int(try input.bits(5)) + 1
        let codes = Int(try input.bits(4)) + 4
        var lengths = [UInt8](repeating: 0, count: 19)
        for index in [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15].prefix(codes) {
            lengths[index] = UInt8(try input.bits(3))
        }
        let table = try HuffmanTable(lengths)
        var all: [UInt8] = []
        while all.count < literals + distances {
            let symbol = try input.symbol(table)
            switch symbol {
            case 16:
                guard let last = all.last else { throw GzipReader.damage }
                all += [UInt8](repeating: last, count: 3 + Int(try input.bits(2)))
            case 17: all += [UInt8](repeating: 0, count: 3 + Int(try input.bits(3)))
            case 18: all += [UInt8](repeating: 0, count: 11 + Int(try input.bits(7)))
            default: all.append(UInt8(symbol))
            }
        }
        guard all.count == literals + distances else { throw GzipReader.damage }
        return .compressed(
            try HuffmanTable(Array(all[..<literals])), distances: try HuffmanTable(Array(all[literals...])))
    }

    /// RFC 1951, section 3.2.5: the base length or distance of each symbol, and its number of extra bits.
    private static let lengths: [(base: Int, extra: Int)] = [
        (3, 0), (4, 0), (5, 0), (6, 0), (7, 0), (8, 0), (9, 0), (10, 0), (11, 1), (13, 1), (15, 1), (17, 1), (19, 2),
        (23, 2), (27, 2), (31, 2), (35, 3), (43, 3), (51, 3), (59, 3), (67, 4), (83, 4), (99, 4), (115, 4), (131, 5),
        (163, 5), (195, 5), (227, 5), (258, 0),
    ]
    private static let distances: [(base: Int, extra: Int)] = (0..<30).map { symbol in
        let extra = max(0, symbol / 2 - 1)
        return symbol < 4 ? (symbol + 1, 0) : ((2 + symbol % 2) << extra + 1, extra)
    }

    private mutating func inflate(_ literals: HuffmanTable, _ distances: HuffmanTable) throws {
        let start = output.count
        defer { note(from: start) }
        while output.count - start < GzipReader.pieceBytes {
            let symbol = try input.symbol(literals)
            if symbol < 256 {
                output.append(UInt8(truncatingIfNeeded: symbol))
                continue
            }
            if symbol == 256 {
                state = .block
                return
            }
            guard symbol - 257 < GzipReader.lengths.count else { throw GzipReader.damage }
            let (lengthBase, lengthExtra) = GzipReader.lengths[symbol - 257]
            let length = lengthBase + Int(try input.bits(lengthExtra))
            let place = try input.symbol(distances)
            guard place < GzipReader.distances.count else { throw GzipReader.damage }
            let (base, extra) = GzipReader.distances[place]
            let distance = base + Int(try input.bits(extra))
            guard distance <= output.count else { throw GzipReader.damage }
            // Copy byte by byte, because source and destination may overlap.
            for _ in 0..<length { output.append(output[output.count - distance]) }
        }
    }
}

/// A Huffman decoding table, indexed by the next input bits with the first bit lowest.
private struct HuffmanTable {
    /// The symbol and length of the code that each index starts with; zero if there is none.
    private(set) var entries: [UInt16]
    private(set) var bits: Int

    /// - Throws: ``Failure`` if the code lengths are over-subscribed.
    init(_ lengths: [UInt8]) throws(Failure) {
        bits = max(1, Int(lengths.max() ?? 0))
        entries = [UInt16](repeating: 0, count: 1 << bits)
        var code = 0
        for length in 1...bits {
            for (symbol, _) in lengths.enumerated().filter({ Int($0.element) == length }) {
                guard code < 1 << length else { throw GzipReader.damage }
                add(symbol, code: code, length: length)
                code += 1
            }
            code <<= 1
        }
    }

    /// For code lengths that are known to be valid.
    init(fixed lengths: [UInt8]) {
        do throws(Failure) { self = try HuffmanTable(lengths) } catch { preconditionFailure("\(error)") }
    }

    private mutating func add(_ symbol: Int, code: Int, length: Int) {
        var reversed = 0
        for bit in 0..<length where code & (1 << bit) != 0 { reversed |= 1 << (length - 1 - bit) }
        let entry = UInt16(symbol << 4 | length)
        for index in stride(from: reversed, to: entries.count, by: 1 << length) { entries[index] = entry }
    }
}

/// Reads bits from a sequence of chunks, least significant bit first.
private struct BitReader {
    private let next: () throws -> [UInt8]?
    private var piece: [UInt8] = []
    private var position = 0
    private var buffer: UInt64 = 0
    private var count = 0

    init(_ next: @escaping () throws -> [UInt8]?) { self.next = next }

    /// Buffers input until `wanted` bits are available or the input ends.
    private mutating func fill(_ wanted: Int) throws {
        while count < wanted {
            while position == piece.count {
                guard let more = try next() else { return }
                (piece, position) = (more, 0)
            }
            buffer |= UInt64(piece[position]) << UInt64(count)
            position += 1
            count += 8
        }
    }

    private mutating func drop(_ bits: Int) {
        buffer >>= UInt64(bits)
        count -= bits
    }

    /// - Parameter wanted: 32 at most.
    mutating func bits(_ wanted: Int) throws -> UInt64 {
        if count < wanted { try fill(wanted) }
        guard count >= wanted else { throw GzipReader.damage }
        defer { drop(wanted) }
        return buffer & (1 << UInt64(wanted) - 1)
    }

    mutating func symbol(_ table: HuffmanTable) throws -> Int {
        // The input may end before `table.bits` bits, because the last code can be shorter.
        if count < table.bits { try fill(table.bits) }
        let entry = table.entries[Int(buffer & UInt64(table.entries.count - 1))]
        let length = Int(entry & 15)
        guard length > 0, length <= count else { throw GzipReader.damage }
        drop(length)
        return Int(entry >> 4)
    }

    mutating func skipToByte() { drop(count % 8) }

    /// The next byte; nil at the end. The reader must be at a byte boundary.
    mutating func peekByte() throws -> UInt8? {
        try fill(8)
        return count >= 8 ? UInt8(truncatingIfNeeded: buffer) : nil
    }
}

/// The checksum of gzip (RFC 1952, section 8).
private struct CRC32 {
    private static let table: [UInt32] = (0..<256).map { index in
        (0..<8).reduce(UInt32(index)) { value, _ in value & 1 == 0 ? value >> 1 : value >> 1 ^ 0xedb8_8320 }
    }
    private var state: UInt32 = 0xffff_ffff

    var value: UInt32 { ~state }

    mutating func add(_ bytes: UnsafeBufferPointer<UInt8>) {
        for byte in bytes { state = CRC32.table[Int((state ^ UInt32(byte)) & 0xff)] ^ state >> 8 }
    }
}

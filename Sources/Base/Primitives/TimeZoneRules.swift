/// A time zone's UTC offset at any time, from the system's TZif files (RFC 8536).
public struct TimeZoneRules: Hashable, Sendable {
    private struct Change: Hashable, Sendable {
        /// Seconds since 1970 UTC.
        var time: Int64
        /// The offset from then on, in seconds east of UTC.
        var offset: Int64
    }

    private var changes: [Change] = []
    /// The offset before the first change, and the fallback if there is no other data.
    private var firstOffset: Int64 = 0
    /// Applies after the last change.
    private var rule: ClockChangeRule?

    public static let utc = TimeZoneRules()

    private init() {}

    /// - Parameter rule: as in `TZ` (POSIX): `CET-1CEST,M3.5.0,M10.5.0/3`.
    public init?(rule text: String) {
        guard let rule = ClockChangeRule(text) else { return nil }
        self.rule = rule
    }

    /// - Parameter bytes: the content of a file under `/usr/share/zoneinfo`.
    /// - Returns: nil if it is not a valid TZif file.
    public init?(file bytes: [UInt8]) {
        var reader = BigEndianReader(bytes)
        guard let first = Header(&reader) else { return nil }
        // From format version 2 on, the file repeats all data with 64-bit times.
        var header = first
        if first.version >= UInt8(ascii: "2") {
            guard reader.skip(first.contentBytes(timeBytes: 4)), let second = Header(&reader) else { return nil }
            header = second
        }
        let timeBytes = first.version >= UInt8(ascii: "2") ? 8 : 4
        guard let times = reader.numbers(header.times, of: timeBytes), let kinds = reader.numbers(header.times, of: 1)
        else { return nil }
        var offsets: [Int64] = []
        for _ in 0..<header.kinds {
            guard let offset = reader.number(of: 4), reader.skip(2) else { return nil }
            offsets.append(offset)
        }
        guard let firstOffset = offsets.first, kinds.allSatisfy({ offsets.indices.contains(Int($0)) }) else {
            return nil
        }
        self.firstOffset = firstOffset
        changes = zip(times, kinds).map { Change(time: $0, offset: offsets[Int($1)]) }
        guard timeBytes == 8 else { return }
        let rest = header.characters + header.leapSeconds * 12 + header.standardMarks + header.utcMarks
        guard reader.skip(rest), let line = reader.line() else { return nil }
        if line.isEmpty { return }
        guard let rule = ClockChangeRule(line) else { return nil }
        self.rule = rule
    }

    /// Seconds east of UTC.
    public func offset(at time: Timestamp) -> Int64 {
        let seconds = time.nanoseconds.flooredQuotient(1_000_000_000)
        if let rule, changes.last.map({ $0.time <= seconds }) ?? true { return rule.offset(at: seconds) }
        // Binary search for the first later change.
        var (low, high) = (0, changes.count)
        while low < high {
            let middle = (low + high) / 2
            if changes[middle].time <= seconds { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? firstOffset : changes[low - 1].offset
    }

    private struct Header {
        let version: UInt8
        let utcMarks: Int
        let standardMarks: Int
        let leapSeconds: Int
        let times: Int
        let kinds: Int
        let characters: Int

        init?(_ reader: inout BigEndianReader) {
            guard reader.skip(Array("TZif".utf8)), let version = reader.number(of: 1), reader.skip(15),
                let counts = reader.numbers(6, of: 4), counts.allSatisfy({ $0 >= 0 })
            else { return nil }
            self.version = UInt8(truncatingIfNeeded: version)
            utcMarks = Int(counts[0])
            standardMarks = Int(counts[1])
            leapSeconds = Int(counts[2])
            times = Int(counts[3])
            kinds = Int(counts[4])
            characters = Int(counts[5])
        }

        func contentBytes(timeBytes: Int) -> Int {
            times * (timeBytes + 1) + kinds * 6 + characters + leapSeconds * (timeBytes + 4) + standardMarks + utcMarks
        }
    }
}

private struct BigEndianReader {
    private var rest: ArraySlice<UInt8>

    init(_ bytes: [UInt8]) { rest = bytes[...] }

    mutating func skip(_ count: Int) -> Bool {
        guard count <= rest.count else { return false }
        rest = rest.dropFirst(count)
        return true
    }

    mutating func skip(_ bytes: [UInt8]) -> Bool { rest.starts(with: bytes) && skip(bytes.count) }

    /// Reads a signed number; a single byte is unsigned.
    mutating func number(of count: Int) -> Int64? {
        let bytes = rest.prefix(count)
        guard bytes.count == count, skip(count) else { return nil }
        let value = bytes.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        return count == 4 ? Int64(Int32(truncatingIfNeeded: value)) : Int64(bitPattern: value)
    }

    mutating func numbers(_ count: Int, of size: Int) -> [Int64]? {
        guard count <= rest.count / size else { return nil }
        return (0..<count).compactMap { _ in number(of: size) }
    }

    /// Reads the text between two line feeds.
    mutating func line() -> String? {
        guard skip([UInt8(ascii: "\n")]), let end = rest.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
        return String(decoding: rest[..<end], as: UTF8.self)
    }
}

extension Int64 {
    /// Division that rounds toward negative infinity. The divisor must be positive.
    public func flooredQuotient(_ divisor: Int64) -> Int64 {
        let (quotient, remainder) = quotientAndRemainder(dividingBy: divisor)
        return remainder < 0 ? quotient - 1 : quotient
    }
}

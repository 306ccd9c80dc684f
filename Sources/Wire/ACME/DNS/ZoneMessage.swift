import Primitives

/// Builds the DNS queries (RFC 1035) and updates (RFC 2136) of DNS-01. Names have no final dot.
enum ZoneMessage {
    enum Kind: UInt64 {
        case ns = 2
        case cname = 5
        case soa = 6
        case txt = 16
        case tsig = 250
    }

    static let internet: UInt64 = 1
    static let noClass: UInt64 = 254
    static let anyClass: UInt64 = 255

    static func query(_ kind: Kind, of name: String, id: UInt16) throws(Failure) -> [UInt8] {
        let recursionDesired: UInt64 = 0x0100
        return shorts(UInt64(id), recursionDesired, 1, 0, 0, 0) + (try encoded(name)) + shorts(kind.rawValue, internet)
    }

    /// Adds or deletes one TXT record, and leaves the name's others alone.
    static func update(zone: String, name: String, text: String, adds: Bool, id: UInt16) throws(Failure) -> [UInt8] {
        let opcode: UInt64 = 5 << 11
        let head = shorts(UInt64(id), opcode, 1, 0, 1, 0) + (try encoded(zone)) + shorts(Kind.soa.rawValue, internet)
        let data = [UInt8(clamping: text.utf8.count)] + text.utf8
        let ttl = adds ? ACMELimits.recordTTLSeconds : 0
        return head + (try encoded(name)) + shorts(Kind.txt.rawValue, adds ? internet : noClass, 0, ttl)
            + shorts(UInt64(data.count)) + data
    }

    static func encoded(_ name: String) throws(Failure) -> [UInt8] {
        let labels = name.lowercased().utf8.split(separator: UInt8(ascii: "."))
        guard name.utf8.count <= 253, labels.allSatisfy({ $0.count <= 63 }) else {
            throw Failure(.invalidArgument, "\(name.quotable) is too long for a DNS name")
        }
        return labels.flatMap { [UInt8($0.count)] + $0 } + [0]
    }

    /// The low 16 bits of each value, in network byte order.
    static func shorts(_ values: UInt64...) -> [UInt8] {
        values.flatMap { [UInt8(truncatingIfNeeded: $0 >> 8), UInt8(truncatingIfNeeded: $0)] }
    }
}

/// A name server's response.
struct ZoneResponse: Sendable {
    struct Record: Sendable {
        var name: String
        var kind: ZoneMessage.Kind?
        /// The offsets of the record and of its data in the message.
        var start: Int
        var data: Range<Int>
    }

    let bytes: [UInt8]
    /// Of all sections, in order.
    private(set) var records: [Record] = []

    /// RCODE.
    var code: Int { Int(bytes[3] & 15) }

    static var malformed: Failure { Failure(.unknown, "its answer is not a DNS response") }

    init(_ bytes: [UInt8]) throws(Failure) {
        self.bytes = bytes
        guard bytes.count >= 12, bytes[2] & 0x80 != 0 else { throw ZoneResponse.malformed }
        var offset = 12
        for _ in 0..<(try short(at: 4)) { offset = try name(at: offset).end + 4 }
        for _ in 0..<(try short(at: 6) + short(at: 8) + short(at: 10)) {
            let (name, end) = try name(at: offset)
            let data = end + 10..<end + 10 + (try short(at: end + 8))
            guard data.upperBound <= bytes.count else { throw ZoneResponse.malformed }
            records.append(
                Record(name: name, kind: .init(rawValue: UInt64(try short(at: end))), start: offset, data: data))
            offset = data.upperBound
        }
    }

    /// The names to which the NS or CNAME records of `owner` point.
    func targets(_ kind: ZoneMessage.Kind, of owner: String) -> [String] {
        records.filter { $0.kind == kind && $0.name == owner }.compactMap { try? name(at: $0.data.lowerBound).text }
    }

    func has(text: String) -> Bool {
        records.contains { $0.kind == .txt && bytes[$0.data].dropFirst().elementsEqual(text.utf8) }
    }

    func short(at offset: Int) throws(Failure) -> Int {
        guard offset + 2 <= bytes.count else { throw ZoneResponse.malformed }
        return Int(bytes[offset]) << 8 | Int(bytes[offset + 1])
    }

    /// The name in lower case, and the offset after it.
    func name(at start: Int) throws(Failure) -> (text: String, end: Int) {
        var (labels, offset): ([String], Int) = ([], start)
        var end: Int?
        // A name has at most 127 labels, each perhaps behind a pointer. More steps mean a loop.
        for _ in 0..<255 where offset < bytes.count {
            let length = Int(bytes[offset])
            if length == 0 { return (labels.joined(separator: ".").lowercased(), end ?? offset + 1) }
            if length >= 0xc0 {
                end = end ?? offset + 2
                offset = try short(at: offset) & 0x3fff
            } else {
                guard length <= 63, offset + length < bytes.count else { break }
                labels.append(String(decoding: bytes[offset + 1...offset + length], as: UTF8.self))
                offset += length + 1
            }
        }
        throw ZoneResponse.malformed
    }
}

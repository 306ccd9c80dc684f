import Primitives

/// An encoded DNS response. Only the message id and the rotation of its records are filled in when it is written.
struct DNSAnswer: Sendable {
    /// The bytes from the flags to the end of the question.
    private let head: [UInt8]
    /// The records, stored twice in a row so that every rotation is contiguous.
    private let records: [UInt8]
    private let recordBytes: Int
    /// The number of records.
    let count: Int
    /// The number of records that fit into a response.
    private let shown: Int
    private let tail: [UInt8]
    /// The addresses in the cluster's networks that the response tells the client, by either family.
    var addresses: [IPv4Address] = []

    /// A response with one record of `type` per element of `data`, all of the same length. Records beyond
    /// `maximumBytes` are omitted, and TC is set.
    ///
    /// - Parameter isCut: whether `data` is already truncated.
    init(
        _ query: DNSQuery, code: UInt8 = DNSCode.noError, type: UInt16 = DNSCode.a, data: [[UInt8]] = [],
        isCut: Bool = false, maximumBytes: Int
    ) {
        let additional = query.offeredBytes == nil ? 0 : DNSCode.plainOptionsBytes
        let room = max(0, maximumBytes - 12 - query.question.count - additional)
        count = data.count
        recordBytes = 12 + (data.first?.count ?? 0)
        shown = min(count, room / recordBytes)
        var records: [UInt8] = []
        records.reserveCapacity(2 * count * recordBytes)
        for item in data {
            // A pointer to the question's name at offset 12.
            records += [0xc0, 12] + Self.number(type) + Self.number(DNSCode.internet)
            records += Self.number(UInt16(0)) + Self.number(UInt16(NameLimits.answerSeconds))
            records += Self.number(UInt16(item.count)) + item
        }
        self.records = count > 1 ? records + records : records
        // A server error is not an authoritative answer.
        var flags: UInt16 = (DNSCode.isOfServer(code) ? 0x8000 : 0x8400) | UInt16(code)
        if shown < count || isCut { flags |= 0x0200 }
        if query.recursionDesired { flags |= 0x0100 }
        flags |= 0x0080
        head =
            Self.number(flags) + Self.number(UInt16(1)) + Self.number(UInt16(shown)) + Self.number(UInt16(0))
            + Self.number(UInt16(additional == 0 ? 0 : 1)) + query.question
        tail =
            additional == 0
            ? []
            : [0] + Self.number(DNSCode.options) + Self.number(UInt16(NameLimits.greatestDatagramBytes))
                + [0, 0, 0, 0, 0, 0]
    }

    /// Copies the addresses from a response for another name into a response for the queried name.
    init(_ query: DNSQuery, renaming message: [UInt8], maximumBytes: Int) {
        let length = query.type == DNSCode.a ? 4 : 16
        var data: [[UInt8]] = []
        var offset = DNSName.end(message, at: 12).map { $0 + 4 } ?? message.count
        for _ in 0..<(Int(message[6]) << 8 | Int(message[7])) {
            guard let end = DNSName.end(message, at: offset), end + 10 <= message.count else { break }
            offset = end + 10 + (Int(message[end + 8]) << 8 | Int(message[end + 9]))
            let isAsked = message[end..<end + 2].elementsEqual(Self.number(query.type))
            if isAsked, offset == end + 10 + length, offset <= message.count {
                data.append(Array(message[(end + 10)..<offset]))
            }
        }
        self.init(
            query, type: query.type, data: data, isCut: message[2] & 0x02 != 0, maximumBytes: maximumBytes)
    }

    var byteCount: Int { 2 + head.count + shown * recordBytes + tail.count }

    /// - Parameters:
    ///   - first: the index of the first record; the others follow round robin.
    ///   - message: must have room for ``byteCount`` bytes.
    func write(number: UInt16, first: Int, into message: UnsafeMutableRawBufferPointer) {
        message.storeBytes(of: number.bigEndian, as: UInt16.self)
        var offset = 2
        func append(_ bytes: [UInt8], from start: Int, count: Int) {
            guard count > 0 else { return }
            bytes.withUnsafeBytes { source in
                UnsafeMutableRawBufferPointer(rebasing: message[offset..<offset + count])
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: source[start..<start + count]))
            }
            offset += count
        }
        append(head, from: 0, count: head.count)
        append(records, from: first * recordBytes, count: shown * recordBytes)
        append(tail, from: 0, count: tail.count)
    }

    func bytes(number: UInt16, first: Int = 0) -> [UInt8] {
        var message = [UInt8](repeating: 0, count: byteCount)
        message.withUnsafeMutableBytes { write(number: number, first: first, into: $0) }
        return message
    }

    /// An error response without a question section, for a query that cannot be parsed.
    static func error(number: UInt16, code: UInt8) -> [UInt8] {
        Self.number(number) + Self.number(0x8080 | UInt16(code)) + [0, 0, 0, 0, 0, 0, 0, 0]
    }

    private static func number(_ value: UInt16) -> [UInt8] { [UInt8(value >> 8), UInt8(value & 0xff)] }
}

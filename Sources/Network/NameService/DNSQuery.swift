import Primitives

/// Codes of RFC 1035 and its successors.
enum DNSCode {
    static let a: UInt16 = 1
    static let pointer: UInt16 = 12
    static let ipv6: UInt16 = 28
    static let options: UInt16 = 41
    static let any: UInt16 = 255
    static let internet: UInt16 = 1
    /// Size of an OPT record without options (RFC 6891 section 6.1.2).
    static let plainOptionsBytes = 11

    static let noError: UInt8 = 0
    static let formatError: UInt8 = 1
    static let serverFailure: UInt8 = 2
    static let nameError: UInt8 = 3
    static let notImplemented: UInt8 = 4
    static let refused: UInt8 = 5

    /// Whether the response code is about the server instead of the name, so that another server may have an answer.
    static func isOfServer(_ code: UInt8) -> Bool { [serverFailure, notImplemented, refused].contains(code) }

    /// Whether the message has no question. It must have a complete header.
    static func isBare(_ message: [UInt8]) -> Bool { message[4] == 0 && message[5] == 0 }
}

/// A parsed DNS query.
public struct DNSQuery: Hashable, Sendable {
    public let id: UInt16
    /// Lower case, without the final dot.
    public let name: String
    public let type: UInt16
    public let isInternet: Bool
    let recursionDesired: Bool
    /// The question section, echoed unchanged, including its case (draft-vixie-dnsext-dns0x20).
    let question: [UInt8]
    /// The client's UDP payload size from EDNS (RFC 6891); nil without EDNS.
    let offeredBytes: Int?
    /// Whether the query is worth caching: it has no EDNS options, such as a cookie, that differ between queries.
    let isUsual: Bool

    /// The reason why a message gets an error response, or none at all.
    public enum Refusal: Error, Hashable, Sendable {
        /// Gets no response: the message has no header, or is itself a response.
        case ignored
        case malformed(id: UInt16)
        case notImplemented(id: UInt16)
    }

    public init(_ message: [UInt8]) throws(Refusal) {
        guard message.count >= 12 else { throw .ignored }
        let id = UInt16(message[0]) << 8 | UInt16(message[1])
        guard message[2] & 0x80 == 0 else { throw .ignored }
        guard message[2] & 0x78 == 0 else { throw .notImplemented(id: id) }
        func count(_ offset: Int) -> Int { Int(message[offset]) << 8 | Int(message[offset + 1]) }
        guard count(4) == 1 else { throw .malformed(id: id) }
        guard let (name, end) = DNSName.read(message, at: 12), end + 4 <= message.count else {
            throw .malformed(id: id)
        }
        self.id = id
        self.name = name
        recursionDesired = message[2] & 0x01 != 0
        type = UInt16(count(end))
        let questionClass = UInt16(count(end + 2))
        isInternet = questionClass == DNSCode.internet || questionClass == DNSCode.any
        question = Array(message[12..<end + 4])
        offeredBytes = DNSQuery.offeredBytes(
            message, from: end + 4, records: count(6) + count(8) + count(10))
        isUsual = message.count == end + 4 + (offeredBytes == nil ? 0 : DNSCode.plainOptionsBytes)
    }

    private static func offeredBytes(_ message: [UInt8], from start: Int, records: Int) -> Int? {
        var offset = start
        for _ in 0..<records {
            guard let end = DNSName.end(message, at: offset), end + 10 <= message.count else { return nil }
            let type = UInt16(message[end]) << 8 | UInt16(message[end + 1])
            if type == DNSCode.options { return Int(message[end + 2]) << 8 | Int(message[end + 3]) }
            offset = end + 10 + (Int(message[end + 8]) << 8 | Int(message[end + 9]))
        }
        return nil
    }

    /// The maximum size of a response over UDP.
    public var datagramBytes: Int {
        min(NameLimits.greatestDatagramBytes, max(NameLimits.plainDatagramBytes, offeredBytes ?? 0))
    }

    /// Whether the search list applies: an address query for a single-label name.
    var isCompleted: Bool {
        isInternet && [DNSCode.a, DNSCode.ipv6].contains(type) && !name.isEmpty && !name.contains(".")
    }

    /// The address that a reverse name asks for: `4.3.2.1.in-addr.arpa`, or 32 digits before `ip6.arpa` (RFC 3596 section 2.5).
    var reverseAddress: IPAddress? {
        func labels(before suffix: String) -> [Substring]? {
            guard name.hasSuffix(suffix) else { return nil }
            return name.dropLast(suffix.utf8.count).split(separator: ".", omittingEmptySubsequences: false).reversed()
        }
        if let labels = labels(before: ".in-addr.arpa") {
            return IPv4Address(labels.joined(separator: ".")).map { .v4($0) }
        }
        guard let digits = labels(before: ".ip6.arpa"), digits.count == 32, digits.allSatisfy({ $0.utf8.count == 1 })
        else { return nil }
        let groups = stride(from: 0, to: 32, by: 4).map { digits[$0..<$0 + 4].joined() }
        return IPv6Address(groups.joined(separator: ":")).map { .v6($0) }
    }
}

/// Names on the wire.
enum DNSName {
    /// Returns the name at an offset, in lower case, and the offset after it. Returns nil if the name is malformed.
    static func read(_ message: [UInt8], at start: Int) -> (name: String, end: Int)? {
        var text: [UInt8] = []
        var offset = start
        var end: Int?
        var pointers = 0
        var bytes = 0
        while offset < message.count {
            let length = Int(message[offset])
            switch length & 0xc0 {
            case 0xc0:
                guard offset + 1 < message.count, pointers < NameLimits.pointersPerName else { return nil }
                pointers += 1
                if end == nil { end = offset + 2 }
                let target = (length & 0x3f) << 8 | Int(message[offset + 1])
                // Pointers may only point backwards, so that no name refers to itself, and not into the header.
                guard (12..<offset).contains(target) else { return nil }
                offset = target
            case 0:
                if length == 0 { return (String(decoding: text, as: UTF8.self), end ?? offset + 1) }
                bytes += length + 1
                guard offset + 1 + length <= message.count, bytes < NameLimits.greatestNameBytes else { return nil }
                if !text.isEmpty { text.append(UInt8(ascii: ".")) }
                for byte in message[offset + 1..<offset + 1 + length] {
                    text.append((65...90).contains(byte) ? byte + 32 : byte)
                }
                offset += 1 + length
            default: return nil
            }
        }
        return nil
    }

    /// Skips a name and returns the offset after it. Pointers are not followed, which would be slow for every record of
    /// a long message.
    static func end(_ message: [UInt8], at start: Int) -> Int? {
        var offset = start
        while offset < message.count {
            let length = Int(message[offset])
            switch length & 0xc0 {
            case 0xc0: return offset + 2
            case 0 where length == 0: return offset + 1
            case 0: offset += 1 + length
            default: return nil
            }
        }
        return nil
    }

    /// Returns nil if the name or one of its labels is too long.
    static func encode(_ name: String) -> [UInt8]? {
        var bytes: [UInt8] = []
        for label in name.split(separator: ".") {
            guard label.utf8.count <= NameLimits.greatestLabelBytes else { return nil }
            bytes.append(UInt8(label.utf8.count))
            bytes += Array(label.utf8)
        }
        bytes.append(0)
        return bytes.count <= NameLimits.greatestNameBytes ? bytes : nil
    }
}

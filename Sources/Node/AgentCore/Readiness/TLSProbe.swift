/// The first message of a TLS handshake, which tells a port that speaks HTTPS from one that refuses a request.
public enum TLSProbe {
    /// A ClientHello for TLS 1.2 and 1.3 (RFC 8446, section 4.1.2). It has no key share, because the handshake ends with
    /// the server's first record.
    public static let hello: [UInt8] = {
        func words(_ values: UInt16...) -> [UInt8] { values.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xff)] } }
        func sized(_ bytes: [UInt8]) -> [UInt8] { words(UInt16(bytes.count)) + bytes }
        let ciphers = words(0x1301, 0x1302, 0xc02b, 0xc02c, 0xc02f, 0xc030, 0x009c, 0x002f)
        let groups = words(10) + sized(sized(words(0x001d, 0x0017, 0x0018)))
        let signatures = words(13) + sized(sized(words(0x0403, 0x0503, 0x0804, 0x0807, 0x0401)))
        let versions = words(43) + sized([4, 3, 4, 3, 3])
        let keyShares = words(51, 2, 0)
        // The version, random bytes and an empty session id; after the ciphers, no compression. The random bytes are
        // line ends, so that a server of plain HTTP refuses the message at once.
        let parts: [[UInt8]] = [
            [3, 3], [UInt8](repeating: 0x0a, count: 32), [0], sized(ciphers), [1, 0],
            sized(groups + signatures + versions + keyShares),
        ]
        return [22, 3, 1] + sized([1, 0] + sized(Array(parts.joined())))
    }()

    /// Whether the bytes begin with a TLS record of an alert or a handshake.
    public static func isAnswer(_ bytes: [UInt8]) -> Bool {
        bytes.starts(with: [21, 3]) || bytes.starts(with: [22, 3])
    }
}

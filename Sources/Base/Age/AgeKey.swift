import Crypto
import FoundationEssentials

/// The private X25519 key of an age recipient (https://c2sp.org/age).
public struct AgeKey: Hashable, Sendable {
    public let bytes: [UInt8]
    /// The public half, `age1…`.
    public let recipient: String

    /// nil unless there are 32 bytes.
    public init?(bytes: [UInt8]) {
        guard let key = try? Curve25519.KeyAgreement.PrivateKey(rawRepresentation: bytes) else { return nil }
        self.init(key)
    }

    /// Parses `AGE-SECRET-KEY-1…`; nil for other text, and for a wrong checksum.
    public init?(_ text: String) {
        guard let bytes = Bech32.decode(text, prefix: "age-secret-key-") else { return nil }
        self.init(bytes: bytes)
    }

    private init(_ key: Curve25519.KeyAgreement.PrivateKey) {
        bytes = Array(key.rawRepresentation)
        recipient = Bech32.encode(Array(key.publicKey.rawRepresentation), prefix: "age")
    }

    public static func random() -> AgeKey { AgeKey(Curve25519.KeyAgreement.PrivateKey()) }

    /// The keys in a file of `age-keygen`. Comments and other kinds of identities are skipped.
    public static func all(in text: String) -> [AgeKey] {
        text.split(whereSeparator: \.isNewline).filter { !$0.hasPrefix("#") }
            .flatMap { $0.split(whereSeparator: \.isWhitespace) }.compactMap { AgeKey(String($0)) }
    }
}

/// The text form of age's keys: BIP 173 without its limit of 90 characters.
enum Bech32 {
    private static let alphabet = Array("qpzry9x8gf2tvdw0s3jn54khce6mua7l".utf8)
    private static let checksumDigits = 6

    static func encode(_ bytes: [UInt8], prefix: String) -> String {
        let digits = regrouped(bytes, from: 8, to: 5, pads: true)
        let sum = checksum(prefix, digits + [UInt8](repeating: 0, count: checksumDigits)) ^ 1
        let tail: [UInt8] = (0..<checksumDigits).reversed().map { UInt8((sum >> UInt32(5 * $0)) & 31) }
        return prefix + "1" + String(decoding: (digits + tail).map { alphabet[Int($0)] }, as: UTF8.self)
    }

    /// - Parameter prefix: in lower case.
    static func decode(_ text: String, prefix: String) -> [UInt8]? {
        let lower = text.lowercased()
        guard lower.hasPrefix(prefix + "1") else { return nil }
        let digits = lower.utf8.dropFirst(prefix.utf8.count + 1).compactMap { alphabet.firstIndex(of: $0) }
        let bytes = regrouped(digits.dropLast(checksumDigits).map { UInt8($0) }, from: 5, to: 8, pads: false)
        // One comparison checks the alphabet, the padding and the checksum.
        return encode(bytes, prefix: prefix) == lower ? bytes : nil
    }

    private static func regrouped(_ values: [UInt8], from: Int, to: Int, pads: Bool) -> [UInt8] {
        var result: [UInt8] = []
        var (pending, count) = (0, 0)
        for value in values {
            pending = pending << from | Int(value)
            count += from
            while count >= to {
                count -= to
                result.append(UInt8(pending >> count))
                pending &= (1 << count) - 1
            }
        }
        if pads, count > 0 { result.append(UInt8(pending << (to - count))) }
        return result
    }

    private static func checksum(_ prefix: String, _ digits: [UInt8]) -> UInt32 {
        let generators: [UInt32] = [0x3b6a_57b2, 0x2650_8e6d, 0x1ea1_19fa, 0x3d42_33dd, 0x2a14_62b3]
        var values: [UInt8] = prefix.utf8.map { $0 >> 5 }
        values.append(0)
        values += prefix.utf8.map { $0 & 31 }
        var sum: UInt32 = 1
        for value in values + digits {
            let top = sum >> 25
            sum = (sum & 0x1ff_ffff) << 5 ^ UInt32(value)
            for (bit, generator) in generators.enumerated() where (top >> bit) & 1 == 1 { sum ^= generator }
        }
        return sum
    }
}

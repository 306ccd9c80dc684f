import Crypto
import FoundationEssentials

/// Why a wrapped key cannot be opened.
public enum AgeError: Error, Hashable, Sendable, CustomStringConvertible {
    case malformed
    case otherRecipient
    case changed

    public var description: String {
        switch self {
        case .malformed: "it is not an armored age file that holds a key of \(WrappedKey.keyBytes) bytes"
        case .otherRecipient: "it is encrypted for another key"
        case .changed: "it was changed after it was encrypted"
        }
    }
}

/// An armored age file whose content is one symmetric key, as SOPS stores it for each recipient. Files with any other
/// content are refused.
public struct WrappedKey: Sendable {
    public static let keyBytes = 32
    /// Room for about 100 recipients; SOPS writes one.
    public static let armorBytes = 16 << 10
    private static let (fileKeyBytes, nonceBytes, tagBytes) = (16, 16, 16)
    private static let (lineCharacters, version) = (64, "age-encryption.org/v1")

    /// The ephemeral public key and the encrypted file key of each X25519 recipient.
    private var stanzas: [(share: [UInt8], body: [UInt8])] = []
    /// The part of the header that the MAC covers.
    private let header: [UInt8]
    private let mac: [UInt8]
    private let payload: [UInt8]

    public init(armored text: String) throws(AgeError) {
        let file = try Self.withoutArmor(text)
        var rest = file[...]
        func line() throws(AgeError) -> String {
            guard let end = rest.firstIndex(of: UInt8(ascii: "\n")) else { throw .malformed }
            defer { rest = rest[(end + 1)...] }
            return String(decoding: rest[..<end], as: UTF8.self)
        }
        guard try line() == Self.version else { throw .malformed }
        var stanzas: [(share: [UInt8], body: [UInt8])] = []
        while rest.starts(with: "-> ".utf8) {
            let words = try line().split(separator: " ")
            var body = ""
            while true {
                let next = try line()
                body += next
                if next.utf8.count < Self.lineCharacters { break }
            }
            guard words.dropFirst().first == "X25519" else { continue }
            guard words.count == 3 else { throw .malformed }
            let share = try Self.decoded(String(words[2]), count: 32)
            stanzas.append((share, try Self.decoded(body, count: Self.fileKeyBytes + Self.tagBytes)))
        }
        guard rest.starts(with: "--- ".utf8) else { throw .malformed }
        header = Array(file[..<(rest.startIndex + 3)])
        mac = try Self.decoded(String(try line().dropFirst(4)), count: SHA256.byteCount)
        guard rest.count == Self.nonceBytes + Self.keyBytes + Self.tagBytes else { throw .malformed }
        payload = Array(rest)
        self.stanzas = stanzas
    }

    /// Returns the symmetric key.
    public func unwrapped(by key: AgeKey) throws(AgeError) -> [UInt8] {
        guard let bytes = stanzas.lazy.compactMap({ try? Self.fileKey($0.share, $0.body, key) }).first else {
            throw .otherRecipient
        }
        let fileKey = SymmetricKey(data: bytes)
        let macKey = Self.derived(fileKey, salt: [], "header")
        let payloadKey = Self.derived(fileKey, salt: Array(payload[..<Self.nonceBytes]), "payload")
        guard HMAC<SHA256>.isValidAuthenticationCode(mac, authenticating: header, using: macKey),
            let content = try? Self.open(Array(payload[Self.nonceBytes...]), payloadKey, isLastChunk: true)
        else { throw .changed }
        return content
    }

    private static func fileKey(_ share: [UInt8], _ body: [UInt8], _ key: AgeKey) throws -> [UInt8] {
        let own = try Curve25519.KeyAgreement.PrivateKey(rawRepresentation: key.bytes)
        let shared = try own.sharedSecretFromKeyAgreement(with: .init(rawRepresentation: share))
        // A share of low order gives a secret that everybody knows.
        guard shared.withUnsafeBytes({ $0.contains { $0 != 0 } }) else { throw AgeError.malformed }
        let salt = share + Array(own.publicKey.rawRepresentation)
        return try open(body, derived(SymmetricKey(data: shared), salt: salt, version + "/X25519"), isLastChunk: false)
    }

    private static func derived(_ key: SymmetricKey, salt: [UInt8], _ label: String) -> SymmetricKey {
        HKDF<SHA256>.deriveKey(inputKeyMaterial: key, salt: salt, info: Array(label.utf8), outputByteCount: 32)
    }

    private static func open(_ sealed: [UInt8], _ key: SymmetricKey, isLastChunk: Bool) throws -> [UInt8] {
        let nonce = [UInt8](repeating: 0, count: 11) + [isLastChunk ? 1 : 0]
        return Array(try ChaChaPoly.open(ChaChaPoly.SealedBox(combined: nonce + sealed), using: key))
    }

    private static func withoutArmor(_ text: String) throws(AgeError) -> [UInt8] {
        guard text.utf8.count <= armorBytes else { throw .malformed }
        let lines = text.split(whereSeparator: \.isNewline)
        guard lines.first == "-----BEGIN AGE ENCRYPTED FILE-----", lines.last == "-----END AGE ENCRYPTED FILE-----",
            let data = Data(base64Encoded: lines.dropFirst().dropLast().joined())
        else { throw .malformed }
        return Array(data)
    }

    /// Decodes base64 without padding.
    private static func decoded(_ text: String, count: Int) throws(AgeError) -> [UInt8] {
        let padded = text + String(repeating: "=", count: (4 - text.utf8.count % 4) % 4)
        guard let data = Data(base64Encoded: padded), data.count == count else { throw .malformed }
        return Array(data)
    }
}

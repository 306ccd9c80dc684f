import Crypto
import FoundationEssentials

/// A new Ed25519 key in OpenSSH's formats (PROTOCOL.key in its sources), without a passphrase.
public struct SSHKeyPair: Sendable {
    public let privateText: String
    /// A line of `authorized_keys`.
    public let publicLine: String

    private static let lineCharacters = 70

    public init(comment: String) {
        func number(_ value: Int) -> [UInt8] { [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: value >> $0) } }
        func strings(_ values: [UInt8]...) -> [UInt8] { values.flatMap { number($0.count) + $0 } }
        let key = Curve25519.Signing.PrivateKey()
        let (seed, point) = (Array(key.rawRepresentation), Array(key.publicKey.rawRepresentation))
        let (type, none) = (Array("ssh-ed25519".utf8), Array("none".utf8))
        // Two equal numbers tell a reader that its passphrase was right.
        var secret = number(0) + number(0) + strings(type, point, seed + point, Array(comment.utf8))
        secret += (0..<(8 - secret.count % 8) % 8).map { UInt8($0 + 1) }
        var file = Array("openssh-key-v1\0".utf8) + strings(none, none, [])
        file += number(1) + strings(strings(type, point), secret)
        let text = Data(file).base64EncodedString()
        let lines = stride(from: 0, to: text.count, by: Self.lineCharacters).map {
            text.dropFirst($0).prefix(Self.lineCharacters) + "\n"
        }
        privateText = "-----BEGIN OPENSSH PRIVATE KEY-----\n\(lines.joined())-----END OPENSSH PRIVATE KEY-----\n"
        publicLine = "ssh-ed25519 \(Data(strings(type, point)).base64EncodedString()) \(comment)"
    }
}

import Crypto
import CryptoExtras
import DockerSchema
import FoundationEssentials
import Primitives

/// The public keys with which a provider signs its ID tokens (RFC 7517).
public struct SigningKeys: Sendable {
    enum Algorithm: String {
        case rsa = "RS256"
        case curve = "ES256"
    }

    private enum Material {
        case rsa(_RSA.Signing.PublicKey)
        case curve(P256.Signing.PublicKey)
    }

    private struct Key {
        var id: String?
        var material: Material
    }

    private static let coordinateBytes: Int = 32

    private let keys: [Key]

    public var count: Int { keys.count }

    /// Keys of other kinds, and those for encryption, are left out.
    public init(_ answer: ProviderAnswer) throws {
        let document: JSONValue = try answer.object("its signing keys", advice: "check the provider's jwks_uri")
        var listed: [JSONValue] = []
        if case .array(let items)? = document["keys"] { listed = items }
        guard listed.count <= OpenIDLimits.signingKeys else {
            throw Failure(.failedPrecondition, "the provider has more than \(OpenIDLimits.signingKeys) keys")
        }
        keys = listed.compactMap { key in Self.material(of: key).map { Key(id: key["kid"]?.text, material: $0) } }
        guard !keys.isEmpty else {
            throw Failure(
                .failedPrecondition, "the provider publishes no key for RS256 or ES256: \(Self.keyAdvice)")
        }
    }

    private static func material(of key: JSONValue) -> Material? {
        func bytes(_ name: String) -> [UInt8] { key[name]?.text.flatMap { Base64.decode($0) } ?? [] }
        guard key["use"]?.text ?? "sig" == "sig" else { return nil }
        switch (key["kty"]?.text, key["alg"]?.text) {
        case ("RSA", nil), ("RSA", Algorithm.rsa.rawValue):
            let modulus: [UInt8] = Array(bytes("n").drop { $0 == 0 })
            guard OpenIDLimits.modulusBytes.contains(modulus.count), !bytes("e").isEmpty else { return nil }
            return (try? _RSA.Signing.PublicKey(n: modulus, e: bytes("e"))).map { .rsa($0) }
        case ("EC", nil), ("EC", Algorithm.curve.rawValue):
            guard key["crv"]?.text == "P-256" else { return nil }
            let point: [UInt8] = coordinate(bytes("x")) + coordinate(bytes("y"))
            return (try? P256.Signing.PublicKey(rawRepresentation: point)).map { .curve($0) }
        default: return nil
        }
    }

    /// Some libraries write a coordinate as a number: without its leading zeros, or with a zero for the sign.
    private static func coordinate(_ bytes: [UInt8]) -> [UInt8] {
        let digits: [UInt8] = Array(bytes.drop { $0 == 0 })
        return [UInt8](repeating: 0, count: max(0, coordinateBytes - digits.count)) + digits
    }

    /// - Parameter id: the token's `kid`. A token without one may be signed by any key.
    func accepts(_ signature: [UInt8], of text: [UInt8], by algorithm: Algorithm, key id: String?) -> Bool {
        let digest: SHA256Digest = SHA256.hash(data: text)
        return keys.contains { key in
            guard id == nil || key.id == nil || key.id == id else { return false }
            switch (key.material, algorithm) {
            case (.rsa(let material), .rsa):
                let given: _RSA.Signing.RSASignature = _RSA.Signing.RSASignature(rawRepresentation: signature)
                return material.isValidSignature(given, for: digest, padding: .insecurePKCS1v1_5)
            case (.curve(let material), .curve):
                guard let given = try? P256.Signing.ECDSASignature(rawRepresentation: signature) else { return false }
                return material.isValidSignature(given, for: digest)
            default: return false
            }
        }
    }

    private static let keyAdvice: String =
        "give this client an RSA key of at least 2048 bits or a P-256 key at the provider, such as a \"Signing Key\" "
        + "in Authentik"

    static func refusal(ofAlgorithm name: String) -> Failure {
        Failure(
            .failedPrecondition,
            "the provider signs ID tokens with \(name.quoted), and only RS256 and ES256 are accepted: \(keyAdvice)")
    }
}

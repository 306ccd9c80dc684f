import ClusterModel
import Crypto
import FoundationEssentials
public import Primitives
import SwiftASN1
import X509

/// The P-256 key of an account or a certificate.
public struct ACMEKey: Sendable {
    let key: P256.Signing.PrivateKey

    /// Generates a key.
    public init() { key = P256.Signing.PrivateKey() }

    public init(bytes: [UInt8]) throws(Failure) {
        guard let key = try? P256.Signing.PrivateKey(rawRepresentation: bytes) else {
            throw Failure(.dataLoss, "a stored key for ACME is not a P-256 key")
        }
        self.key = key
    }

    public var bytes: [UInt8] { Array(key.rawRepresentation) }

    /// RFC 7638.
    public var thumbprint: String { SHA256.hash(data: Data(ACMEKey.jwk(key.publicKey).utf8)).base64URL }

    /// The value of the TXT record for a DNS-01 challenge (RFC 8555, section 8.4).
    public func dnsValue(for token: String) -> String {
        SHA256.hash(data: Data("\(token).\(thumbprint)".utf8)).base64URL
    }

    /// In the canonical form of RFC 7638.
    static func jwk(_ key: P256.Signing.PublicKey) -> String {
        let point = key.rawRepresentation
        return #"{"crv":"P-256","kty":"EC","x":"\#(point.prefix(32).base64URL)","y":"\#(point.suffix(32).base64URL)"}"#
    }

    private struct ProtectedHeader: Encodable {
        var alg = "ES256"
        var nonce, url: String
        var kid: String?
        var jwk: [String: String]?
    }

    /// The body of a request (RFC 8555, section 6.2).
    ///
    /// - Parameter account: the account's URL; nil sends the public key instead.
    func signed(_ payload: Data, url: String, nonce: String, account: String?) throws -> Data {
        var header = ProtectedHeader(nonce: nonce, url: url, kid: account)
        if account == nil {
            header.jwk = try JSONDecoder().decode([String: String].self, from: Data(ACMEKey.jwk(key.publicKey).utf8))
        }
        let (protected, content) = (try Data(json: header).base64URL, payload.base64URL)
        let signature = try key.signature(for: Data("\(protected).\(content)".utf8)).rawRepresentation
        return try Data(json: ["protected": protected, "payload": content, "signature": signature.base64URL])
    }

    /// A CSR in DER. It has no common name, which could not hold a host of more than 64 characters.
    func signingRequest(for host: HostName) throws -> [UInt8] {
        let names = try Certificate.Extensions { SubjectAlternativeNames([.dnsName(host.description)]) }
        let request = try CertificateSigningRequest(
            version: .v1, subject: DistinguishedName(), privateKey: Certificate.PrivateKey(key),
            attributes: .init([.init(ExtensionRequest(extensions: names))]), signatureAlgorithm: .ecdsaWithSHA256)
        var serializer = DER.Serializer()
        try serializer.serialize(request)
        return serializer.serializedBytes
    }
}

extension Sequence<UInt8> {
    var base64URL: String {
        Data(self).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_").replacing("=", with: "")
    }
}

extension Data {
    init(json: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        self = try encoder.encode(json)
    }
}

internal import Crypto
import SwiftASN1
public import X509

extension Certificate {
    public init(pem text: String) throws { try self.init(pemEncoded: text) }

    /// SHA-256 of the certificate's public key. A node keeps its key for as long as it is a member, so a certificate
    /// with the node's name and another key does not belong to it.
    public func keyDigest() throws -> [UInt8] { Array(SHA256.hash(data: try publicKey.derBytes())) }
}

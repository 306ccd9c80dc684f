public import Primitives
import SwiftASN1
import X509

/// The time in which the authority wants a certificate renewed (RFC 9773, section 4.2).
public struct RenewalInformation: Sendable {
    struct Document: Decodable {
        struct Window: Decodable {
            var start, end: String
        }

        var suggestedWindow: Window
        var explanationURL: String?
    }

    public let window: ClosedRange<Timestamp>
    /// A page with the authority's reason.
    public let explanation: String?
    public let retryAfter: Duration?

    init(_ document: Document, retryAfter: Duration?) throws(Failure) {
        guard let start = Timestamp(rfc3339: document.suggestedWindow.start),
            let end = Timestamp(rfc3339: document.suggestedWindow.end), start < end
        else { throw Failure(.unknown, "the authority's renewal window is invalid") }
        window = start...end
        explanation = document.explanationURL?.quotable
        self.retryAfter = retryAfter
    }

    /// The authority's name for the first certificate in `pem` (section 4.1); nil if that does not name its issuer's key.
    static func identifier(of pem: String) -> String? {
        guard let document = try? PEMDocument.parseMultiple(pemString: pem).first,
            let leaf = try? Certificate(pemDocument: document),
            let issuer = try? leaf.extensions.authorityKeyIdentifier?.keyIdentifier
        else { return nil }
        var serial = Array(leaf.serialNumber.bytes)
        // DER keeps the number positive with a leading zero.
        if (serial.first ?? 0x80) >= 0x80 { serial.insert(0, at: 0) }
        return "\(issuer.base64URL).\(serial.base64URL)"
    }
}

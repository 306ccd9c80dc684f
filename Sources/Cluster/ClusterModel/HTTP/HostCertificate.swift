public import Primitives

public enum CertificateTag: Sendable {}
public typealias CertificateID = Identifier<CertificateTag>

/// The ACME or self-signed certificate of one host, and the progress towards its next one. Only the leader writes it.
public struct HostCertificate: Hashable, Sendable {
    public var id: CertificateID
    public var meta = Meta()
    /// A ``HostName``, unique among certificates.
    public var host: String
    /// The chain and then the key, in PEM; empty until the first certificate is issued. No API returns it.
    public var pem = ""
    public var notAfter = Timestamp.zero
    /// Why the first or next certificate is not there yet, for users; empty if nothing is wrong.
    public var fault = ""
    public var statedCause: Cause?
    /// The earliest time of the next attempt after a fault.
    public var retryAt = Timestamp.zero
    /// When ``pem`` is due for renewal.
    public var renewAt = Timestamp.zero
    /// The directory URL of the authority that issued ``pem``; empty if that is self-signed.
    public var directory = ""
    /// The attempts since the last certificate or change of settings, each counted before it begins.
    public var attempts: UInt64 = 0
    /// When the last attempt began.
    public var attemptedAt = Timestamp.zero
    /// ``ACMESettings/digest`` at the last attempt. ``retryAt`` holds only for those settings.
    public var settingsDigest: UInt64 = 0
    /// The order that the next attempt resumes; empty if there is none.
    public var orderURL = ""
    /// The directory URL of the authority that has the order.
    public var orderDirectory = ""
    /// The next certificate's P-256 key, stored before the order is finalized. No API returns it.
    public var orderKey: [UInt8] = []
    /// The value of a TXT record for DNS-01 that may still be in the zone; empty if there is none.
    public var dnsValue = ""

    public init(id: CertificateID, host: String) {
        self.id = id
        self.host = host
    }

    public var isSelfSigned: Bool { !pem.isEmpty && directory.isEmpty }
}

extension HostCertificate: StructMessage {
    public static let blank = HostCertificate(id: CertificateID(value: 0), host: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "host", &host)
        try coder.field(4, "pem", &pem)
        try coder.field(5, "not_after", &notAfter)
        try coder.field(6, "fault", &fault)
        try coder.field(7, "retry_at", &retryAt)
        try coder.field(8, "renew_at", &renewAt)
        try coder.field(9, "directory", &directory)
        try coder.field(10, "attempts", &attempts)
        try coder.field(11, "attempted_at", &attemptedAt)
        try coder.field(12, "settings_digest", &settingsDigest)
        try coder.field(13, "order_url", &orderURL)
        try coder.field(14, "order_directory", &orderDirectory)
        try coder.field(15, "order_key", &orderKey)
        try coder.field(16, "dns_value", &dnsValue)
        try coder.field(17, "cause", &statedCause)
    }
}

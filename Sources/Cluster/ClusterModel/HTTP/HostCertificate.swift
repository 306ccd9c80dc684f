public import Primitives

public enum CertificateTag: Sendable {}
public typealias CertificateID = Identifier<CertificateTag>

/// The ACME certificate of one host, and the progress towards its next one. Only the leader writes it.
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
    /// The earliest time of the next attempt after a fault.
    public var retryAt = Timestamp.zero

    public init(id: CertificateID, host: String) {
        self.id = id
        self.host = host
    }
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
        coder.uses(.frontDoor, if: true)
    }
}

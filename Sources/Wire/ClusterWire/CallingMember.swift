internal import GRPCCore
internal import Primitives
internal import X509

/// The member that makes a call, with the validity period of its certificate.
struct CallingMember: Sendable {
    let node: PeerIdentity
    let validity: CertificateValidity
    private let certificate: Certificate

    /// nil for a non-member. The handshake has verified the certificate.
    init?(_ certificate: Certificate) {
        guard !certificate.isSelfSigned, let node = PeerIdentity(certificate) else { return nil }
        self.node = node
        validity = certificate.validity
        self.certificate = certificate
    }

    /// - Parameter digest: the digest of the node's registered key; empty if unknown, which matches any key.
    func hasKey(_ digest: [UInt8]) -> Bool { digest.isEmpty || (try? certificate.keyDigest()) == digest }

    /// The error for a certificate that is not valid at `now`; nil if it is valid.
    ///
    /// The code is `permissionDenied` because the result depends on this node's clock. Another node may accept the
    /// certificate.
    func lapse(at now: Timestamp) -> RPCError? {
        guard let problem = validity.problem(at: now) else { return nil }
        var text = problem.text("the certificate of node \(node.node)", "this manager's clock", now: now)
        if case .expired = problem { text += ": \(ValidityProblem.renewal)" }
        return RPCError(code: .permissionDenied, message: text)
    }
}

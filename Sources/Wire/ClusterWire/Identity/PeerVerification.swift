public import ClusterModel
internal import Crypto
import FoundationEssentials
public import NIOCore
public import NIOSSL
public import Primitives
import SwiftASN1
@_spi(DisableValidityCheck) public import X509

/// The result of verifying a peer in a handshake.
public enum PeerVerdict: Hashable, Sendable {
    /// `until` is the expiry of the peer's certificate.
    case accepted(until: Timestamp)
    /// The peer is rejected, for this human-readable reason.
    case refused(String)
}

/// Decides during the TLS handshake which peers may connect. The authorization table decides what they may call.
public enum PeerVerification: Sendable {
    /// Accepts a member with this cluster id whose certificate chains to these roots.
    case members(roots: [Certificate], cluster: ClusterID)
    /// Accepts only managers of the cluster, because this node sends them secrets and trusts their responses.
    case managers(roots: [Certificate], cluster: ClusterID)
    /// Accepts only the given node, whatever its role.
    case node(NodeID, roots: [Certificate], cluster: ClusterID)
    /// Accepts a member, or a non-member that presents a single self-signed certificate and may only request to join.
    ///
    /// A member whose certificate has expired or is not valid yet is accepted too, so that it can rejoin and learn why
    /// its other calls fail.
    case membersAndJoiners(roots: [Certificate], cluster: ClusterID)
    /// Accepts a manager whose root has this digest. A joiner knows only the digest.
    case managerUnder(rootDigest: String)

    public typealias Callback =
        @Sendable ([NIOSSLCertificate], EventLoopPromise<NIOSSLVerificationResultWithMetadata>) -> Void

    /// - Parameters:
    ///   - clock: the time against which certificates are checked.
    ///   - onVerdict: called with the result for each peer.
    public func callback(
        clock: @escaping @Sendable () -> Timestamp, onVerdict: @escaping @Sendable (PeerVerdict) -> Void
    ) -> Callback {
        { presented, promise in
            promise.completeWithTask {
                let chain = try? presented.map { try Certificate(presented: $0) }
                let verdict = await verdict(on: chain ?? [], at: clock())
                onVerdict(verdict)
                guard case .accepted = verdict else { return .failed }
                return .certificateVerified(VerificationMetadata(NIOSSL.ValidatedCertificateChain(presented)))
            }
        }
    }

    /// - Parameter chain: as presented by the peer, so untrusted input.
    func verdict(on chain: [Certificate], at now: Timestamp) async -> PeerVerdict {
        guard let leaf = chain.first else { return .refused("its certificate cannot be read") }
        let refusal = await refusal(of: leaf, rest: Array(chain.dropFirst()), at: now)
        return refusal.map(PeerVerdict.refused) ?? .accepted(until: Timestamp(leaf.notValidAfter))
    }

    /// The reason to reject the presented chain at `now`; nil if it is acceptable.
    public func refusal(of leaf: Certificate, rest: [Certificate], at now: Timestamp) async -> String? {
        switch self {
        case .members(let roots, let cluster):
            return await PeerVerification.refusal(of: leaf, rest, roots, cluster, at: now)
        case .managers(let roots, let cluster):
            if let refusal = await PeerVerification.refusal(of: leaf, rest, roots, cluster, at: now) { return refusal }
            return PeerIdentity(leaf)?.role == .manager ? nil : "it is not a manager"
        case .node(let node, let roots, let cluster):
            if let refusal = await PeerVerification.refusal(of: leaf, rest, roots, cluster, at: now) { return refusal }
            return PeerIdentity(leaf)?.node == node ? nil : "another node than \(node) answers there"
        case .membersAndJoiners(let roots, let cluster):
            if rest.isEmpty && leaf.isSelfSigned { return nil }
            let time = leaf.validityProblem(at: now) == nil ? now : nil
            return await PeerVerification.refusal(of: leaf, rest, roots, cluster, at: time)
        case .managerUnder(let rootDigest):
            let pinned = rest.filter { (try? $0.tokenDigest()) == rootDigest }
            guard PeerIdentity(leaf)?.role == .manager else { return "it is not a manager" }
            return await PeerVerification.refusal(of: leaf, rest, pinned, nil, at: now)
        }
    }

    /// - Parameter now: nil skips the check of validity periods.
    private static func refusal(
        of leaf: Certificate, _ rest: [Certificate], _ roots: [Certificate], _ cluster: ClusterID?, at now: Timestamp?
    ) async -> String? {
        let stranger = "its certificate is not of this cluster"
        guard let identity = PeerIdentity(leaf), cluster == nil || identity.cluster == cluster else { return stranger }
        let problem = now.flatMap { leaf.validityProblem(at: $0) }
        // Fast path for the usual, valid certificate. If `now` is set, the checks below only find out what is wrong.
        if let now, problem == nil, await chains(leaf, rest, to: roots, at: now) { return nil }
        guard await chains(leaf, rest, to: roots, at: nil) else { return stranger }
        guard let now else { return nil }
        return problem?.text("the certificate of node \(identity.node)", "the clock here", now: now)
            ?? "the root certificate that the peer's certificate chains to has expired"
    }

    private static func chains(
        _ leaf: Certificate, _ rest: [Certificate], to roots: [Certificate], at now: Timestamp?
    ) async -> Bool {
        guard !roots.isEmpty else { return false }
        var verifier = Verifier(rootCertificates: CertificateStore(roots)) {
            // The callers check the leaf's validity period, so that they can report the exact problem.
            RFC5280Policy.withValidityCheckDisabled()
            AuthorityExpiryPolicy(now: now.map { Date($0) })
        }
        // Nodes present the roots too. Drop them first: checking a self-signature costs as much as verifying the leaf.
        let others = rest.filter { !($0.issuer == $0.subject && roots.contains($0)) }
        let between = CertificateStore(others.filter { !$0.isSelfSigned })
        switch await verifier.validate(leaf: leaf, intermediates: between) {
        case .validCertificate: return true
        case .couldNotValidate: return false
        }
    }
}

/// Rejects chains that contain an expired CA certificate.
///
/// A CA certificate that is not valid yet is accepted: it was issued while a clock was ahead, and all certificates of
/// the cluster depend on it.
private struct AuthorityExpiryPolicy: VerifierPolicy {
    /// nil accepts every chain.
    let now: Date?

    var verifyingCriticalExtensions: [ASN1ObjectIdentifier] { [] }

    func chainMeetsPolicyRequirements(chain: UnverifiedCertificateChain) -> PolicyEvaluationResult {
        guard let now, let ended = chain.dropFirst().first(where: { $0.notValidAfter < now }) else {
            return .meetsPolicy
        }
        return .failsToMeetPolicy(reason: "\(ended.subject) has ended")
    }
}

extension Certificate {
    /// Converts a certificate that a peer presented in a handshake.
    public init(presented: NIOSSLCertificate) throws {
        try self.init(derEncoded: presented.toDERBytes())
    }

    /// True for roots and for joiners' certificates.
    public var isSelfSigned: Bool {
        issuer == subject && publicKey.isValidSignature(signature, for: self)
    }
}

import ClusterMessages
import ClusterWire
import Primitives

extension Credentials {
    /// Returns these credentials with the certificate from a manager's response and the same key.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if the certificate is not valid by this machine's clock, because it
    ///   would be worse than the current one.
    func renewed(by admission: Admission, at now: Timestamp) throws -> Credentials {
        let renewed = try Credentials(
            certificatePEM: admission.certificate, keyPEM: keyPEM(), rootsPEM: admission.rootCertificates)
        let (own, new) = (identity, renewed.identity)
        guard new.node == own.node, new.cluster == own.cluster else {
            throw Failure(
                .internal,
                "a manager answered with the certificate of node \(new.node) of cluster \(new.cluster), and this is node "
                    + "\(own.node) of cluster \(own.cluster)")
        }
        if let problem = renewed.certificate.validityProblem(at: now) {
            throw Failure(
                .failedPrecondition,
                problem.text("the certificate that a manager has just made", "the clock here", now: now))
        }
        return renewed
    }
}

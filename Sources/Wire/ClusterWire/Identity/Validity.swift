public import Primitives
public import X509

/// The reason why a certificate is not valid at a given time.
public enum ValidityProblem: Hashable, Sendable {
    case expired(at: Timestamp)
    case notYetValid(until: Timestamp)

    /// - Parameters:
    ///   - subject: names the certificate, such as "node X's certificate".
    ///   - clock: names the source of `now`, such as "this manager's clock".
    public func text(_ subject: String, _ clock: String, now: Timestamp) -> String {
        switch self {
        case .expired(let time): "\(subject) expired at \(time.rfc3339), and \(clock) says \(now.rfc3339)"
        case .notYetValid(let time):
            "\(subject) is valid from \(time.rfc3339) on, and \(clock) says \(now.rfc3339): set the clocks of both machines"
        }
    }

    /// Tells the user how to readmit a node whose certificate has expired.
    public static let renewal =
        "\(Remedy.rejoin) on it, with what \(Remedy.showToken) prints on a manager, brings it back with its tasks"
}

extension Certificate {
    public var validity: CertificateValidity {
        CertificateValidity(begin: Timestamp(notValidBefore), end: Timestamp(notValidAfter))
    }

    /// nil while the certificate is valid.
    public func validityProblem(at now: Timestamp) -> ValidityProblem? { validity.problem(at: now) }
}

/// A certificate's validity period.
public struct CertificateValidity: Hashable, Sendable {
    public var begin: Timestamp
    public var end: Timestamp

    /// nil while the certificate is valid.
    public func problem(at now: Timestamp) -> ValidityProblem? {
        if now < begin { return .notYetValid(until: begin) }
        return now > end ? .expired(at: end) : nil
    }
}

public import ClusterModel
internal import Crypto
import FoundationEssentials
public import Primitives

/// The secret of a join token that expires: its end, followed by an HMAC of that end under the role's lasting secret.
///
/// Managers store nothing for it, and rotating the role's token revokes it. It has the form of a lasting secret.
public enum ExpiringSecret {
    /// Base-36 digits of the end, in seconds since 1970. The other 18 digits hold 93 bits of the HMAC.
    private static let endDigits = 7
    private static let codeDigits = 18

    /// - Parameter end: rounded down to a second.
    public static func make(from lasting: String, until end: Timestamp) -> String {
        let seconds = String(max(0, end.nanoseconds / 1_000_000_000), radix: 36)
        return signed(String(repeating: "0", count: endDigits - seconds.count) + seconds, with: lasting)
    }

    /// The secret's end; nil unless it was made from `lasting`.
    static func end(of secret: String, madeFrom lasting: String) -> Timestamp? {
        let digits = String(secret.prefix(endDigits))
        guard !lasting.isEmpty, JoinTokens.equal(secret, signed(digits, with: lasting)),
            let seconds = Int64(digits, radix: 36)
        else { return nil }
        return Timestamp.zero + .seconds(seconds)
    }

    private static func signed(_ end: String, with lasting: String) -> String {
        let code = HMAC<SHA256>.authenticationCode(
            for: Array("join token until \(end)".utf8), using: SymmetricKey(data: Array(lasting.utf8)))
        let value = Array(code).prefix(16).reduce(UInt128(0)) { $0 << 8 | UInt128($1) }
        return end + Identifier<ClusterTag>(value: value).description.suffix(codeDigits)
    }
}

extension JoinTokens {
    /// The role that a lasting or an expiring secret grants.
    ///
    /// - Throws: ``Failure`` `unauthenticated` if the secret has expired or is unknown.
    public func role(of secret: String, at now: Timestamp) throws(Failure) -> NodeRole {
        if let role = role(of: secret) { return role }
        for (role, lasting) in [(NodeRole.worker, workerSecret), (.manager, managerSecret)] {
            guard let end = ExpiringSecret.end(of: secret, madeFrom: lasting) else { continue }
            if now < end { return role }
            throw Failure(
                .unauthenticated,
                "the join token expired at \(end.rfc3339): print a new one with "
                    + "\(Remedy.showToken(role == .worker ? "worker" : "manager")) on a manager")
        }
        throw Failure(
            .unauthenticated,
            "the join token is not valid any more: print the present one with \(Remedy.showToken("worker")) or "
                + "\(Remedy.showToken("manager")) on a manager")
    }
}

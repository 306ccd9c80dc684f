public import Primitives

/// The status of an order, authorization or challenge (RFC 8555, section 7.1.6).
public enum ACMEStatus: String, Decodable, Sendable {
    case pending, ready, processing, valid, invalid, deactivated, expired, revoked
}

struct ACMENewAccount: Encodable {
    var termsOfServiceAgreed = true
    var contact: [String]
}

struct ACMENewOrder: Encodable {
    var identifiers: [[String: String]]
    /// RFC 9773, section 5.
    var replaces: String?
}

public struct ACMEOrder: Decodable, Sendable {
    public var status: ACMEStatus
    public var authorizations: [String]
    var finalize: String
    var certificate: String?
    public var error: ACMEProblem?
}

public struct ACMEAuthorization: Decodable, Sendable {
    public struct Challenge: Decodable, Sendable {
        public var type: String
        public var status: ACMEStatus
        public var token: String?
        var url: String
        public var error: ACMEProblem?
    }

    public var status: ACMEStatus
    public var challenges: [Challenge]
}

/// A problem document (RFC 8555, section 6.7).
public struct ACMEProblem: Decodable, Sendable, CustomStringConvertible {
    var type: String?
    var detail: String?
    var subproblems: [ACMEProblem]?

    /// The type without its namespace, such as `badNonce`.
    public var kind: String { String(type?.split(separator: ":").last ?? "") }

    public var description: String {
        let details = ([detail] + (subproblems ?? []).map(\.detail)).compactMap { $0 }.joined(separator: "; ")
        let advice =
            switch kind {
            case "caa": ": allow this authority in the domain's CAA records"
            case "connection": ": open port 80 of the nodes to the authority"
            case "invalidContact", "unsupportedContact": ": set another address with \(Remedy.setAuthorityContact)"
            case "externalAccountRequired": ": external account binding is not supported, so choose another authority"
            default: ""
            }
        return (kind.isEmpty ? details : "\(details) (\(kind))").quotable + advice
    }
}

/// An answer of the authority that is not a success.
public struct ACMERefusal: Error, Sendable, CustomStringConvertible {
    /// The subject of the request, such as "the order".
    var subject: String
    var status: UInt
    var problem: ACMEProblem?
    public var retryAfter: Duration?

    /// Whether the same request would be refused again later.
    public var isFinal: Bool {
        (400..<500).contains(status) && ![408, 429].contains(status)
            && !["badNonce", "rateLimited", "orderNotReady"].contains(problem?.kind)
    }

    /// Whether the same request may succeed within seconds. Let's Encrypt sheds load with 503 or 429, and reads from
    /// replicas that may not have a new account, order, authorization or certificate yet.
    var isTransient: Bool {
        if let retryAfter, retryAfter > ACMELimits.longestTransientDelay { return false }
        return [404, 503].contains(status) || status == 429 && retryAfter != nil
            || problem?.kind == "accountDoesNotExist"
    }

    public var description: String {
        "the authority refused \(subject): " + (problem?.description ?? "HTTP status \(status)")
    }

    /// - Parameter header: the value of `Retry-After`, in seconds or as a date.
    public static func delay(_ header: String, now: Timestamp) -> Duration? {
        if let seconds = UInt32(header) { return .seconds(seconds) }
        let words = header.split(separator: " ")
        let months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(separator: " ")
        guard words.count == 6, let month = months.firstIndex(of: words[2]),
            let time = Timestamp(rfc3339: "\(words[3])-\(month < 9 ? "0" : "")\(month + 1)-\(words[1])T\(words[4])Z")
        else { return nil }
        return max(time - now, .zero)
    }
}

extension String {
    /// A peer's text as one short line without control characters.
    var quotable: String {
        String(
            unicodeScalars.prefix(ACMELimits.quotedCharacters).map { (" "..."~").contains($0) ? Character($0) : " " })
    }
}

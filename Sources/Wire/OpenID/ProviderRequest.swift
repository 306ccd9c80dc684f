import DockerSchema
import Primitives

/// A request of a manager to the provider. Redirects are not followed.
public struct ProviderRequest: Hashable, Sendable {
    public var url: String
    public var authorization: String?
    /// The body of a `POST`; nil for a `GET`.
    public var form: String?
}

public struct ProviderAnswer: Hashable, Sendable {
    public var status: Int
    public var body: [UInt8]

    public init(status: Int, body: [UInt8]) {
        self.status = status
        self.body = body
    }

    /// - Parameters:
    ///   - subject: what was requested, for the error.
    ///   - advice: what to do unless the provider is down.
    func object(_ subject: String, advice: String) throws(Failure) -> JSONValue {
        if status == 200, let object: JSONValue = JSONValue(object: body) { return object }
        try checkIsUp(subject)
        let fault: String =
            switch status {
            case 200: "is not a JSON object"
            case 300..<400: "is a redirect, which is not followed"
            default: "has the status \(status)"
            }
        throw Failure(.failedPrecondition, "the provider's answer for \(subject) \(fault): \(advice)")
    }

    func checkIsUp(_ subject: String) throws(Failure) {
        guard status >= 500 || status == 429 else { return }
        throw Failure(
            .unavailable,
            "the provider is not available: its answer for \(subject) has the status \(status). Try again later, or "
                + "log in with a password")
    }
}

import ClusterModel

/// Sends requests to the receivers of notifications. The daemon implements it.
public protocol NotificationPort: Sendable {
    /// Makes one attempt, with a timeout, and follows no redirect.
    func send(_ request: NotificationRequest) async -> NotificationOutcome
}

public struct NotificationRequest: Hashable, Sendable {
    public var url: String
    public var headers: [String: String]
    /// The body of a POST; nil for a GET.
    public var body: [UInt8]?
    /// How much of a refusal's body is read.
    public var refusalBytes = 0
    /// Set for a mail, whose ``body`` is the message without its `Date` and `Message-ID`.
    public var envelope: MailEnvelope?

    public init(url: String, headers: [String: String], body: [UInt8]?) {
        self.url = url
        self.headers = headers
        self.body = body
        self.headers["User-Agent"] = NotificationFormat.usual(for: url).userAgent
    }
}

public enum NotificationOutcome: Hashable, Sendable {
    case accepted
    /// The reason quotes neither the address nor the answer, which may repeat the address. The answer, and the
    /// recipient that a mail server has refused, are neither stored nor logged.
    case failed(reason: String, retryAfter: Duration?, answer: [UInt8] = [], recipient: String? = nil)
}

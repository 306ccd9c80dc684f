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

    public init(url: String, headers: [String: String], body: [UInt8]?) {
        self.url = url
        self.headers = headers
        self.body = body
    }
}

public enum NotificationOutcome: Hashable, Sendable {
    case accepted
    /// The reason quotes neither the address nor the answer, which may repeat the address.
    case failed(reason: String, retryAfter: Duration?)
}

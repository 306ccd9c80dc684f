// swift-format-ignore-file: AlwaysUseLowerCamelCase

// `/receivers`, the receivers of notifications: an extension of Docker's API.
extension Docker {
    public struct ReceiverSettings: Codable, Hashable, Sendable {
        public var Name: String?
        public var URL: String?
        /// `json`, `slack`, `discord`, `ntfy`, `telegram` or `mail`; nil lets the URL decide.
        public var Format: String?
        /// A bearer token, or the password of a mail server's user.
        public var Token: String?
        /// An interval such as `5m`. The receiver then gets pings instead of messages.
        public var Ping: String?

        public init() {}
    }

    public struct ReceiverStatus: Codable, Hashable, Sendable {
        public var Name: String
        /// `json`, `slack`, `discord`, `ntfy`, `telegram`, `mail` or `ping`.
        public var Format: String
        public var PingSeconds: Int64?
        /// The number of events that it has not accepted yet.
        public var Pending: Int
        /// Times are in RFC 3339.
        public var DeliveredAt: String?
        public var FailingSince: String?
        public var Fault: String?
        /// Only in the answer to a POST: whether a receiver had the name before.
        public var Replaced: Bool?

        public init(Name: String, Format: String, Pending: Int) {
            self.Name = Name
            self.Format = Format
            self.Pending = Pending
        }
    }
}

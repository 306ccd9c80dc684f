/// An image's health check. Omitted durations are nil.
public struct ImageHealthcheck: Hashable, Sendable {
    /// `["CMD", …]`, `["CMD-SHELL", line]`, `["NONE"]` or empty for inherited.
    public var test: [String]
    public var interval: Duration?
    public var timeout: Duration?
    public var startPeriod: Duration?
    public var startInterval: Duration?
    public var retries: Int?

    public init(
        test: [String], interval: Duration? = nil, timeout: Duration? = nil, startPeriod: Duration? = nil,
        startInterval: Duration? = nil, retries: Int? = nil
    ) {
        self.test = test
        self.interval = interval
        self.timeout = timeout
        self.startPeriod = startPeriod
        self.startInterval = startInterval
        self.retries = retries
    }
}

public import Primitives

/// The probe that decides whether a running task takes traffic. An unready task keeps running, but its service's name,
/// virtual IP and published ports do not route to it.
public struct Readiness: Hashable, Sendable {
    public enum Probe: Hashable, Sendable {
        case http(HTTP)
        /// Succeeds if the port accepts a connection.
        case tcp(UInt16)
        /// Succeeds on exit code 0. Starts with `CMD` or `CMD-SHELL`, like ``Healthcheck/test``.
        case command([String])
    }

    /// Succeeds if the response has one of the statuses.
    public struct HTTP: Hashable, Sendable {
        public var port: UInt16
        /// Starts with a slash and may include a query.
        public var path: String
        public var headers: [String: String]
        public var statuses: [ClosedRange<UInt16>]

        public static let usualStatuses: [ClosedRange<UInt16>] = [200...399]

        public init(
            port: UInt16, path: String = "/", headers: [String: String] = [:],
            statuses: [ClosedRange<UInt16>] = usualStatuses
        ) {
            self.port = port
            self.path = path
            self.headers = headers
            self.statuses = statuses
        }
    }

    public var probe: Probe
    public var interval: Duration
    /// Applies to each probe.
    public var timeout: Duration
    /// Consecutive failures after which a ready task becomes unready.
    public var retries: UInt32
    /// How long a task may take to become ready; see ``patience``.
    public var startPeriod: Duration

    public init(
        _ probe: Probe, interval: Duration = .seconds(5), timeout: Duration = .seconds(3), retries: UInt32 = 3,
        startPeriod: Duration = ModelLimits.startPeriod
    ) {
        self.probe = probe
        self.interval = interval
        self.timeout = timeout
        self.retries = retries
        self.startPeriod = startPeriod
    }
}

extension Readiness: StructMessage {
    public static let blank = Readiness(.tcp(0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.choice(1...3, "probe", &probe)
        try coder.field(4, "interval", &interval)
        try coder.field(5, "timeout", &timeout)
        try coder.field(6, "retries", &retries)
        try coder.field(7, "start_period", &startPeriod)
    }
}

extension Readiness.Probe: Choice {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .http(let http): coder.write(1, http)
        case .tcp(let port): coder.write(2, port)
        case .command(let test): coder.write(3, ListMessage(test))
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: return .http(try coder.next("http"))
        case 2: return .tcp(try coder.next("tcp"))
        case 3:
            let test: ListMessage<String> = try coder.next("command")
            return .command(test.elements)
        default: return nil
        }
    }
}

extension Readiness.HTTP: StructMessage {
    private struct StatusRange: StoredAs {
        var range: ClosedRange<UInt16>

        struct Stored: StructMessage {
            var first: UInt16
            var last: UInt16

            static let blank = Stored(first: 0, last: 0)

            mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
                try coder.field(1, "first", &first)
                try coder.field(2, "last", &last)
            }
        }

        init(_ range: ClosedRange<UInt16>) { self.range = range }

        var stored: Stored { Stored(first: range.lowerBound, last: range.upperBound) }

        init(stored: Stored) throws(MessageError) {
            guard stored.first <= stored.last else {
                throw MessageError("last", "\(stored.last) is below \(stored.first)")
            }
            range = stored.first...stored.last
        }
    }

    public static let blank = Readiness.HTTP(port: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "port", &port)
        try coder.field(2, "path", &path)
        try coder.map(3, "headers", &headers)
        var ranges = statuses.map { StatusRange($0) }
        try coder.list(4, "statuses", &ranges)
        statuses = ranges.map(\.range)
    }
}

extension Readiness {
    /// How long an update waits for a new task before counting it as failed. Allows for a few probes, however short the
    /// start period is.
    public var patience: Duration {
        max(startPeriod, (timeout + ModelLimits.readinessStartInterval) * ModelLimits.readinessFirstProbes)
    }
}

extension TaskStatus {
    /// Whether the task is running, but has not passed its probe yet or no longer passes it.
    public var isUnready: Bool { state == .running && container?.isReady == false }
}

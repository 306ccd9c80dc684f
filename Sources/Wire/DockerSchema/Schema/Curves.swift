// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The response to `GET /nodes/{id}/curves`, which Docker does not have. Each list has one mean per step, nil if
    /// it is unknown.
    public struct Curves: Codable, Hashable, Sendable {
        public enum Span: String, Sendable {
            case hour, day

            /// Steps begin at multiples of this in Unix time, so that the curves of nodes can be added up.
            public var stepSeconds: Int64 { self == .hour ? 15 : 300 }
            public var steps: Int { Int((self == .hour ? 3_600 : 86_400) / stepSeconds) }
        }

        /// The responses per second of one service at one host name.
        public struct Host: Codable, Hashable, Sendable {
            public var Host: String
            public var Service: String
            public var Requests: [Double?]
            /// Responses with a status of 500 or above.
            public var Errors: [Double?]

            public init(Host: String, Service: String, Requests: [Double?], Errors: [Double?]) {
                self.Host = Host
                self.Service = Service
                self.Requests = Requests
                self.Errors = Errors
            }
        }

        /// The beginning of the first step, in Unix seconds.
        public var Start: Int64
        /// In seconds.
        public var Step: Int64
        /// 1 is one busy processor.
        public var CPU: [Double?] = []
        /// Bytes, without the cache that can be reclaimed at once.
        public var Memory: [Double?] = []
        /// Network and disk, in bytes per second.
        public var Received: [Double?] = []
        public var Sent: [Double?] = []
        public var Read: [Double?] = []
        public var Written: [Double?] = []
        public var Hosts: [Host] = []
        /// The limits that keep figures out of this response.
        public var Warnings: [String] = []

        public init(Start: Int64, Step: Int64) {
            self.Start = Start
            self.Step = Step
        }

        /// Drops the digits that only lengthen the JSON.
        public static func rounded(_ value: Double) -> Double {
            value < 1_000 ? (value * 100_000).rounded() / 100_000 : value.rounded()
        }
    }
}

// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The response to `GET /swarm/network/check` and `GET /nodes/{id}/network/check`, which Docker does not have.
    public struct NetworkCheck: Codable, Hashable, Sendable {
        /// An external change to the network state that `swarmd` has reverted.
        public struct Repair: Codable, Hashable, Sendable {
            /// Worded like ``NetworkCheck/Differences``.
            public var Difference: String
            /// The time of the last occurrence.
            public var Time: String
            public var Count: Int

            public init(Difference: String, Time: String, Count: Int) {
                self.Difference = Difference
                self.Time = Time
                self.Count = Count
            }
        }

        public var NodeID: String
        public var Hostname: String
        /// One sentence for each deviation of the node's kernel from the managers' desired state; empty if there is
        /// none.
        public var Differences: [String]
        /// Dropped packets between nodes by reason, as in `swarm_overlay_dropped_total`; nil if unknown.
        public var Dropped: [String: UInt64]?
        /// As in `swarm_overlay_send_failures_total`.
        public var SendFailures: UInt64?
        /// Oldest first.
        public var Repairs: [Repair]?

        public init(NodeID: String, Hostname: String, Differences: [String]) {
            self.NodeID = NodeID
            self.Hostname = Hostname
            self.Differences = Differences
        }
    }
}

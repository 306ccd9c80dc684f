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

        /// Packets that `x-egress` or `x-allow` has refused.
        public struct Refusal: Codable, Hashable, Sendable {
            /// The service or container, which is empty if unknown. Nil for the client of a published port.
            public var Sender: String?
            /// The sender's destination, or the client.
            public var Address: String
            public var Transport: String
            public var Port: UInt16
            public var Packets: UInt64
            /// The time of the last packet.
            public var Time: String

            public init(
                Sender: String?, Address: String, Transport: String, Port: UInt16, Packets: UInt64, Time: String
            ) {
                (self.Sender, self.Address, self.Transport) = (Sender, Address, Transport)
                (self.Port, self.Packets, self.Time) = (Port, Packets, Time)
            }
        }

        /// The overlay's path from the checked node to another one.
        public struct Path: Codable, Hashable, Sendable {
            /// The values of ``State``. Later versions may have more.
            public enum Kind: String, Sendable {
                case direct, relayed
                /// The other node has not answered for some seconds. It may be down.
                case silent
                /// There is no result yet, as in the first moments after a join.
                case untested
            }

            public var NodeID: String
            /// The node's id if its name is unknown.
            public var Hostname: String
            /// The other node's `ADDRESS:PORT` for UDP.
            public var Address: String
            public var State: String
            /// The host name of the relaying node.
            public var Relay: String?
            /// In nanoseconds. This and the following figures are nil unless they were measured.
            public var RoundTrip: Int64?
            /// The number of recent probes, of which ``Lost`` got no answer.
            public var Probes: Int?
            public var Lost: Int?
            /// The largest IP packet that arrived, in bytes. Only sizes that the node's networks need are tried.
            public var MTU: Int?
            /// Whether the networks need more than ``MTU``, so that the node splits their large packets.
            public var Narrow: Bool?

            public init(NodeID: String, Hostname: String, Address: String, kind: Kind) {
                self.NodeID = NodeID
                self.Hostname = Hostname
                self.Address = Address
                State = kind.rawValue
            }

            public var kind: Kind? { Kind(rawValue: State) }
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
        /// Sorted by host name.
        public var Paths: [Path]?
        public var Refused: [Refusal]?

        public init(NodeID: String, Hostname: String, Differences: [String]) {
            self.NodeID = NodeID
            self.Hostname = Hostname
            self.Differences = Differences
        }
    }
}

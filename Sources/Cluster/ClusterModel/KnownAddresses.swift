public import Primitives

/// Addresses of a network to which some nodes may still forward, although their tasks or services may be gone.
public struct KnownAddresses: Hashable, Sendable {
    /// Ascending pairs: the first address of a range, and the one after its last.
    public var bounds: [UInt32]
    /// The absent nodes that may know these addresses, each with ``NodeStatus/since``; empty for all other nodes.
    public var absentNodes: [NodeID: Timestamp]

    public init(bounds: [UInt32], absentNodes: [NodeID: Timestamp] = [:]) {
        self.bounds = bounds
        self.absentNodes = absentNodes
    }
}

extension KnownAddresses: StructMessage {
    public static let blank: KnownAddresses = KnownAddresses(bounds: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "bounds", &bounds)
        try coder.map(2, "absent_nodes", &absentNodes)
    }
}

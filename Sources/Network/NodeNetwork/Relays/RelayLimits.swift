/// Limits of the IPv6 relays of published ports.
enum RelayLimits {
    /// TCP connections across all ports of a node; further ones are closed at once. Each takes two descriptors.
    static let connections = 8_192
    /// The read size, and the maximum buffered per direction.
    static let pieceBytes = 1 << 14
    /// Steps for one connection before the others get their turn.
    static let piecesAtOnce = 16
    /// UDP flows across all ports of a node; above the limit, the longest idle one is dropped. Each takes a descriptor.
    static let flows = 1_024
    /// Idle timeout of a UDP flow. It is longer than the conntrack timeout.
    static let flowSeconds = Int64(NetworkLimits.datagramFlowSeconds) + 30
    /// Interval for expiring idle flows.
    static let sweepSeconds: Int64 = 10
    static let datagramsAtOnce = 64
    static let datagramBytes = 1 << 16
    /// Maximum size of a relay's name or a client's address in a handover message.
    static let handedBytes = 64
}

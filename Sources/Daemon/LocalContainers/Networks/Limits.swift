/// Limits of local networks.
enum LocalNetworkLimits {
    static let networks = 1_024
    static let nameBytes = 255
    /// From the minimum MTU of IPv4 (RFC 791) to the maximum of a veth.
    static let mtu: ClosedRange<UInt32> = 68...65_535
    static let recordBytes = 1 << 20
    /// Timeout for requests about cluster networks. A starting node has to find the managers first.
    static let clusterSeconds: Int64 = 40
    static let clusterPollMilliseconds: Int64 = 250
    /// Interval for resending all cluster network attachments to the managers.
    static let upkeepSeconds: Int64 = 30
    /// How long an allocated host port stays reserved for a container that has not published it yet.
    static let portSeconds: Int64 = 60
}

// swift-format-ignore-file: AlwaysUseLowerCamelCase

/// An element of `GET /swarm/reboot`: a service, and how it would fare if a node rebooted now.
public struct RebootOutlook: Codable, Hashable, Sendable {
    public enum Outage: String, Sendable {
        /// The service is down until the node is back.
        case down
        /// Likewise, unless another node has the sources of its binds, and its devices.
        case files
        /// It stops, and then starts on another node.
        case restart
        /// It stops, and its standby copy takes over.
        case takeover
    }

    public var Service: String
    public var ServingTasks: Int
    public var DesiredTasks: Int
    /// An ``Outage``; nil if the service keeps serving.
    public var Effect: String?
    /// Whether replicas would leave the node that a rebalance can bring back without data and without an outage.
    public var NeedsRebalance = false

    public init(Service: String, ServingTasks: Int, DesiredTasks: Int) {
        (self.Service, self.ServingTasks, self.DesiredTasks) = (Service, ServingTasks, DesiredTasks)
    }
}

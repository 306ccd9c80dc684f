public import ClusterModel
import Crypto
public import DockerSchema
public import Primitives

/// This node's local networks, for plain containers. Every method throws ``Failure``.
///
/// Does not manage cluster networks, but can connect containers to attachable ones.
public protocol NetworkPort: Sendable {
    /// The networks with their containers, predefined ones first. Includes, with the scope `swarm`, the cluster
    /// networks that containers or tasks of this node are in.
    func networks() async throws -> [Docker.Network]
    /// - Parameter taken: subnets to avoid: on a manager, those of the cluster's overlay networks, each with a
    ///   description of its owner.
    func create(
        _ request: Docker.NetworkCreate, besides taken: [(subnet: IPv4Network, owner: String)]
    ) async throws -> (id: String, warnings: [String])
    /// - Parameter id: the network's full id.
    func remove(_ id: String) async throws
    /// - Parameters:
    ///   - container: an id, id prefix or name.
    ///   - id: the network's full id, or a name that this node does not know, which may be that of a cluster network.
    func connect(_ container: String, to id: String, _ settings: Docker.EndpointSettings) async throws
    /// - Parameter force: succeed even if the container is not in the network or does not exist.
    func disconnect(_ container: String, from id: String, force: Bool) async throws
    /// The gaps in this node's firewall at this moment.
    func unguardedPorts() async -> [UnguardedPorts]
    /// The ports that other programs of this node keep from services, and would keep if these were published.
    func takenPorts(among ports: [PortConfig]) async -> [TakenPort]
}

extension ContainerDetails {
    /// Derives the id of a container's endpoint from the ids of both.
    public static func endpointID(of container: String, in network: String) -> String {
        Hexadecimal.text(of: SHA256.hash(data: Array("\(container) \(network)".utf8)))
    }
}

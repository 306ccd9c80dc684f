public import ClusterModel
public import Primitives

/// Resolves the names and ids in a request to cluster objects.
public struct References: Sendable {
    /// Finds a network by id, name or id prefix.
    public var network: @Sendable (String) throws(Failure) -> NetworkID
    public var secret: @Sendable (String) throws(Failure) -> Secret
    public var config: @Sendable (String) throws(Failure) -> Config

    public init(
        network: @escaping @Sendable (String) throws(Failure) -> NetworkID,
        secret: @escaping @Sendable (String) throws(Failure) -> Secret,
        config: @escaping @Sendable (String) throws(Failure) -> Config
    ) {
        self.network = network
        self.secret = secret
        self.config = config
    }
}

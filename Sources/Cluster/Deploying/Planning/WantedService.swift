public import ClusterModel

/// A service as the files describe it.
public struct WantedService: Sendable {
    /// Its networks, secrets and configs have their IDs, or placeholders in a preview.
    public var spec: ServiceSpec
    public var dependencies: [PlannedService.Dependency] = []
    /// The names of the dependencies whose change restarts it.
    public var restartsAfter: [String] = []
    public var procedure: ServiceProcedure
    /// The hook's command as users see it.
    public var hookTitle = ""
    /// The result of looking up the hook's own image.
    public var hookImage: PinnedImage?
    /// Whether its tag was looked up, so that an image without a digest means a failed lookup.
    public var isImageLookedUp = false
    /// Otherwise an existing service keeps its endpoint mode.
    public var choosesEndpointMode = false
    /// Whether the files ask for its first version to be watched strictly.
    public var setsMonitor = false
    /// The files and lines of its static addresses.
    public var addressPlaces: [String] = []
    /// The networks in which its last alias is its `container_name`.
    public var containerNameNetworks: Set<NetworkID> = []

    public init(_ spec: ServiceSpec) { (self.spec, procedure) = (spec, ServiceProcedure(service: spec.name)) }
}

/// A service as the cluster has it.
public struct PresentService: Sendable {
    public var spec: ServiceSpec
    /// False if only a part of the stored spec could be read. Such a service is always updated.
    public var isWhole = true
    /// Includes the ports that the managers have chosen.
    public var ports: [PortConfig]
    /// Whether its update or rollback waits for a user.
    public var isPaused = false
    /// Whether a replica has used up its restarts.
    public var isExhausted = false

    public init(_ spec: ServiceSpec) { (self.spec, ports) = (spec, spec.ports) }
}

/// An image pinned to the digest that a registry returned, or that a job ran with.
public struct PinnedImage: Sendable {
    public var name: String
    public var platforms: [Platform]

    public init(name: String, platforms: [Platform]) { (self.name, self.platforms) = (name, platforms) }
}

extension ServiceSpec {
    public func running(_ image: PinnedImage) -> ServiceSpec {
        var spec = self
        (spec.task.container.image, spec.task.placement.platforms) = (image.name, image.platforms)
        return spec
    }
}

public import ClusterModel
public import ClusterState

/// The nodes that, according to the state, may have an image that another node lacks.
public struct ImageSearch: Hashable, Sendable {
    /// The `sha256:…` digest that the name resolves to.
    public var digest: String
    /// Whether the repository was pushed to the cluster, so the image may not exist in any registry.
    public var isOfCluster: Bool
    /// Nodes that have had a container with this image, ordered by id.
    public var users: [NodeID]
    /// For an image pushed to the cluster: the managers not in ``users``, which keep copies of it. Ordered by id.
    public var keepers: [NodeID]
    /// The services with a task on the caller that have had a container with this image, ordered by id. Only their
    /// tasks may copy an image that its registry denies.
    public var services: [ServiceID]

    /// Nil for a tag that was not pushed to the cluster, and for an image that the caller may not access. A digest
    /// suffices to fetch an image from any node, so a worker learns only about its own tasks' images and those pushed
    /// to the cluster.
    public init?(_ image: String, for caller: NodeID, in tables: ClusterTables) {
        guard let cluster = tables.cluster, let node = tables.nodes[caller] else { return nil }
        let pinned = image.lastIndex(of: "@").map { String(image[image.index(after: $0)...]) }
        guard let digest = pinned ?? cluster.image(named: image)?.digest else { return nil }
        isOfCluster = HostlessImageName(image).map { cluster.hasImages(of: $0.repository) } ?? false
        let isAllowed =
            isOfCluster || node.manager != nil
            || tables.tasks(on: caller).contains { $0.spec.container.uses(digest) }
        guard isAllowed else { return nil }
        self.digest = digest
        func isThere(_ id: NodeID) -> Bool { id != caller && tables.nodes[id]?.status.state == .ready }
        let uses = ImageSearch.uses(of: digest, in: tables)
        services = uses.services.intersection(tables.tasks(on: caller).map(\.serviceID)).sorted()
        let users = uses.nodes.filter(isThere)
        self.users = users.sorted()
        keepers =
            isOfCluster
            ? tables.nodes.sorted.filter { $0.manager != nil && !users.contains($0.id) }.map(\.id).filter(isThere) : []
    }

    private static func uses(of digest: String, in tables: ClusterTables) -> (
        nodes: Set<NodeID>, services: Set<ServiceID>
    ) {
        var nodes: Set<NodeID> = []
        var services: Set<ServiceID> = []
        tables.services.forEachUnordered { service in
            let specs = [service.spec, service.previousSpec].compactMap(\.self)
            guard specs.contains(where: { $0.task.container.uses(digest) }) else { return }
            for task in tables.tasks(of: service.id) where task.status.container != nil {
                guard let node = task.nodeID, task.spec.container.uses(digest) else { continue }
                nodes.insert(node)
                services.insert(service.id)
            }
        }
        return (nodes, services)
    }
}

extension ContainerSpec {
    fileprivate func uses(_ digest: String) -> Bool { imageNames.contains { $0.hasSuffix("@" + digest) } }
}

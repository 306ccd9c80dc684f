public import ClusterModel
public import ClusterState

extension ClusterTables {
    /// The nodes that serve HTTP themselves and hold the certificates' keys, ordered by id: those with the label
    /// ``FrontDoor/entryLabel`` set to `true` or, if there is none, the managers that do not set it to `false`.
    public var entryNodes: [Node] {
        var (chosen, managers): ([Node], [Node]) = ([], [])
        nodes.forEachUnordered { node in
            let label = node.spec.labels[FrontDoor.entryLabel]
            if label == "true" { chosen.append(node) }
            if label != "false", node.spec.role == .manager { managers.append(node) }
        }
        return (chosen.isEmpty ? managers : chosen).sorted { $0.id < $1.id }
    }

    /// The hosts that need a certificate from the ACME authority, sorted.
    public var certifiedHosts: [HostName] {
        guard let settings = cluster?.frontDoor else { return [] }
        return Set(routedServices.flatMap(\.spec.httpClaims).filter(settings.ordersCertificate).map(\.host)).sorted()
    }
}

extension Node {
    /// Whether it answers at ports 80 and 443, as far as the managers know.
    public var servesHTTP: Bool { status.state != .down && description?.frontDoor.isServing == true }
}

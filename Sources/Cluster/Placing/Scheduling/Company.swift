public import ClusterModel
public import ClusterState

/// A service's affinities and anti-affinities to other services.
struct Company: Sendable {
    /// Services that must each have a task on the node; `id` is nil if no such service exists.
    var wanted: [(name: String, id: ServiceID?)] = []
    /// Services that must have no task on the node.
    var unwanted: [(name: String, id: ServiceID)] = []
    var preferred: Set<ServiceID> = []
    var avoided: Set<ServiceID> = []

    /// - Parameter loners: ``ClusterTables/loners``, whose anti-affinities may name this service.
    init(of service: Service, loners: [Service], _ tables: ClusterTables) {
        func others(_ affinity: Affinity) -> [Service] {
            affinity.names(in: service.spec.labels).compactMap { tables.service(named: $0, by: service.spec) }
                .filter { $0.id != service.id }
        }
        func followers(_ affinity: Affinity) -> [Service] {
            loners.filter { other in
                let names = affinity.names(in: other.spec.labels)
                return names.contains { tables.service(named: $0, by: other.spec)?.id == service.id }
                    && other.id != service.id
            }
        }
        for name in Affinity.with.names(in: service.spec.labels) {
            let id = tables.service(named: name, by: service.spec)?.id
            if id != service.id { wanted.append((name, id)) }
        }
        unwanted = (others(.without) + followers(.without)).map { ($0.spec.name, $0.id) }
        preferred = Set(others(.preferWith).map(\.id))
        avoided = Set((others(.preferWithout) + followers(.preferWithout)).map(\.id))
    }

    /// All services whose tasks affect the placement.
    var services: Set<ServiceID> {
        avoided.union(preferred).union(wanted.compactMap(\.id)).union(unwanted.map(\.id))
    }

    /// A message suffix naming required services that do not exist, which waiting will not fix.
    var fault: String {
        let missing = wanted.filter { $0.id == nil }.map(\.name)
        return missing.isEmpty ? "" : "; there is no service \(missing.joined(separator: ", "))"
    }

    /// The first rule that a node breaks. A task that is about to stop does not satisfy an affinity, but still violates
    /// an anti-affinity.
    func obstacle(on load: NodeLoad) -> PlacementObstacle? {
        let missing = wanted.first { $0.id.map { load.tasks(of: $0) == 0 } ?? true }
        if let missing { return .lacksCompany(missing.name) }
        return unwanted.first { load.replicas(of: $0.id) > 0 }.map { .unwantedCompany($0.name) }
    }

    /// How many preferences the node does not meet.
    func drawbacks(on load: NodeLoad) -> Int {
        preferred.count { load.tasks(of: $0) == 0 } + avoided.count { load.tasks(of: $0) > 0 }
    }
}

extension ClusterTables {
    public func service(named name: String, by spec: ServiceSpec) -> Service? {
        spec.namesakes(of: name).lazy.compactMap { service(named: $0) }.first
    }

    /// Services with an anti-affinity, ordered by id.
    var loners: [Service] {
        var found: [Service] = []
        let labels = [Affinity.without.label, Affinity.preferWithout.label]
        services.forEachUnordered { service in
            if labels.contains(where: { service.spec.labels[$0] != nil }) { found.append(service) }
        }
        return found.sorted { $0.id < $1.id }
    }
}

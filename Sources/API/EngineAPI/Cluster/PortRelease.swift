import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Primitives

/// Moves published ports from other services to a service in a single transaction. An extension of Docker's API, where
/// a port has to be freed first. Hosts, and the ports of the front door, move in the same way.
struct PortRelease {
    /// Names or ids of the services that give up ports.
    let givers: [String]

    /// Reads `portsFrom` of a request that creates or updates a service.
    init(_ query: Query) { givers = query.all("portsFrom") }

    /// - Returns: each of the `givers` that holds a port which `spec` requests, before and after releasing it.
    func updates(
        for spec: ServiceSpec, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> [(former: Service, service: Service)] {
        var updates: [(former: Service, service: Service)] = []
        for name in givers {
            let giver = try Lookup.service(name, in: tables)
            if giver.spec.name == spec.name { continue }
            var reduced = giver.spec
            reduced.ports = zip(giver.spec.ports, giver.claimedPorts)
                .filter { _, port in !spec.ports.contains { $0.conflicts(with: port) } }.map(\.0)
            reduced.yieldRoutes(to: spec)
            guard reduced != giver.spec,
                let updated = try ServiceChanges.updated(giver, to: reduced, in: tables, now: now)
            else { continue }
            updates.append((giver, updated))
        }
        return updates
    }

    /// The state after the ports have been released.
    func applied(for spec: ServiceSpec, to tables: ClusterTables, now: Timestamp) throws(Failure) -> ClusterTables {
        let released = try updates(for: spec, in: tables, now: now).map(\.service)
        if released.isEmpty { return tables }
        var changes = released.map { Change.update(.service($0), bySpec: true) }
        // Services that share a host change its certificate together, so the service's old routes must go too.
        if var own = tables.service(named: spec.name),
            released.contains(where: { $0.spec.httpConflict(with: own.spec) != nil })
        {
            own.spec.labels = spec.labels
            changes.append(.update(.service(own), bySpec: true))
        }
        var future = tables
        if case .failure(let refusal) = future.apply(Transaction(changes, time: now), at: tables.index + 1) {
            throw Failure(refusal)
        }
        return future
    }
}

extension PortRelease {
    /// Takes ports from all other services of a deployment that do not ask for the same ports themselves.
    init(for spec: ServiceSpec, among services: [Docker.ServiceSpec], in tables: ClusterTables) {
        let others = services.filter { other in
            if spec.httpConflict(with: ServiceSpec(routesOf: other)) != nil { return false }
            let asked = other.EndpointSpec?.Ports ?? []
            return !spec.ports.contains { port in
                asked.contains {
                    $0.PublishedPort == port.publishedPort && $0.portProtocol ?? "tcp" == "\(port.protocol)"
                }
            }
        }
        givers = others.compactMap(\.Name).filter { $0 != spec.name && tables.service(named: $0) != nil }
    }
}

import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Primitives

/// Moves published ports from other services to a service in a single transaction. An extension of Docker's API, where
/// a port has to be freed first.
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
            guard reduced.ports != giver.spec.ports,
                let updated = try ServiceChanges.updated(giver, to: reduced, in: tables, now: now)
            else { continue }
            updates.append((giver, updated))
        }
        return updates
    }

    /// The state after the ports have been released.
    func applied(for spec: ServiceSpec, to tables: ClusterTables, now: Timestamp) throws(Failure) -> ClusterTables {
        let changes = try updates(for: spec, in: tables, now: now).map {
            Change.update(.service($0.service), bySpec: true)
        }
        if changes.isEmpty { return tables }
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

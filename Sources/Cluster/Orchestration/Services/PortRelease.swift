public import ClusterModel
public import ClusterState
public import Primitives

/// Moves published ports from other services to a service in a single transaction. An extension of Docker's API, where
/// a port has to be freed first. Hosts, and the ports of the front door, move in the same way.
public struct PortRelease: Sendable {
    /// The services that give up ports. One that was removed has nothing left to give.
    private let givers: [ServiceID]

    public init(givers: [ServiceID]) { self.givers = givers }

    /// - Returns: each of the `givers` that holds a port which `spec` requests, before and after releasing it.
    func updates(
        for spec: ServiceSpec, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> [(former: Service, service: Service)] {
        var updates: [(former: Service, service: Service)] = []
        for giver in givers.compactMap({ tables.services[$0] }) where giver.spec.name != spec.name {
            var reduced = giver.spec
            reduced.ports = zip(giver.spec.ports, giver.claimedPorts)
                .filter { _, port in !spec.ports.contains { $0.conflicts(with: port) } }.map(\.0)
            reduced.yieldRoutes(to: spec, doorPorts: tables.doorPorts)
            guard reduced != giver.spec,
                let updated = try ServiceUpdates.accepted(reduced, for: giver, in: tables, now: now)
            else { continue }
            updates.append((giver, updated))
        }
        return updates
    }

    /// The state after the ports have been released.
    public func applied(for spec: ServiceSpec, to tables: ClusterTables, now: Timestamp) throws(Failure)
        -> ClusterTables
    {
        let released = try updates(for: spec, in: tables, now: now).map(\.service)
        if released.isEmpty { return tables }
        var changes = released.map { Change.update(.service($0), bySpec: true) }
        // Services that share a host change its certificate together, so the service's old routes must go too.
        if var own = tables.service(named: spec.name),
            released.contains(where: { $0.spec.httpConflict(with: own.spec, doorPorts: tables.doorPorts) != nil })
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

import Access
import ClusterModel
package import ClusterState
package import DockerSchema
package import EnginePorts
import LinuxSystem
import Primitives

extension EnginePart {
    /// The cluster state.
    ///
    /// - Throws: ``Failure`` with code `unavailable` and Docker's message unless this node is an active manager.
    package func managerTables() async throws -> ClusterTables {
        if let refusal = DockerTexts.refusal(of: await cluster.membership()) { throw refusal }
        let tables = try await cluster.tables()
        if let grant { try grant.check(tables.users[grant.user], at: cluster.now()) }
        return tables
    }

    /// Waits until the cluster state meets `condition`, or until `limit` has passed.
    ///
    /// - Returns: whether the condition is met.
    @discardableResult
    package func wait(atMost limit: Duration, until condition: (ClusterTables) throws -> Bool) async throws -> Bool {
        let deadline: ContinuousClock.Instant = .now + limit
        while ContinuousClock.now < deadline {
            if try condition(try await managerTables()) { return true }
            try await Clock.sleep(for: EngineLimits.statePollInterval)
        }
        return false
    }

    /// Reads the cluster state with a short timeout, for requests that must not hang while the managers have no leader.
    package func tablesWithTimeout() async throws -> ClusterTables {
        try await withTimeout(EngineLimits.infoWait) { [cluster] in
            try await cluster.tables()
        } otherwise: {
            throw Failure(
                .unavailable,
                "the managers do not answer yet: they are electing a leader, or this node does not reach a majority "
                    + "of them. If that lasts, start the missing managers or restore the network to them")
        }
    }

    /// nil unless this node is an active manager.
    package func clusterTables() async throws -> ClusterTables? {
        guard isManaging(await cluster.membership()) else { return nil }
        return try await cluster.tables()
    }

    package func isManaging(_ membership: SwarmMembership) -> Bool { DockerTexts.refusal(of: membership) == nil }

    package func localNetworks(of networks: any NetworkPort) async throws -> [Docker.Network] {
        let all = try await networks.networks()
        // A manager takes the cluster's networks from the state, which is more complete than the node's view.
        return isManaging(await cluster.membership()) ? all.filter { $0.Scope == "local" } : all
    }
}

import ClusterModel
import Logging
import Primitives

/// Plain containers in the cluster's attachable networks.
extension LocalNetworks {
    /// Adds the cluster networks among `names` to the table. Unknown names are skipped; the table rejects them later.
    func learn(_ names: [String]) async throws {
        var found: [NetworkDefinition] = []
        for name in names { if let network = try await clusterNetwork(name) { found.append(network) } }
        // Add them together and just before use, because a cluster network without containers is dropped from the
        // table.
        for network in found {
            try records.save(network)
            table.add(network)
        }
    }

    /// Obtains the container's missing addresses in cluster networks.
    func takeClusterPlaces(of container: TaskID) async throws {
        let wanted = table.clusterPlaces(of: container)
        if wanted.isEmpty { return }
        do {
            try table.take(try await cluster.take(wanted, for: container), for: container)
        } catch let refusal as Failure where refusal.code == .permissionDenied {
            guard try await followNetworks(of: container) else { throw refusal }
            let places = table.clusterPlaces(of: container)
            try table.take(try await cluster.take(places, for: container), for: container)
        }
    }

    /// Moves a container to networks that were removed and recreated under the same name while it was stopped.
    ///
    /// - Returns: false if all its networks still exist.
    private func followNetworks(of container: TaskID) async throws -> Bool {
        var hasFollowed = false
        for network in table.overlays(of: container) where try await clusterNetwork(network.id) == nil {
            guard let successor = try await clusterNetwork(network.name) else {
                throw Failure(
                    .notFound,
                    "network \(network.id) not found: \(network.name) was removed from the cluster; make it again, or disconnect "
                        + "the container from it")
            }
            try records.save(successor)
            table.add(successor)
            table.move(container, from: network.id, to: successor.id)
            try records.save(try table.member(container), of: container, isDurable: true)
            hasFollowed = true
        }
        return hasFollowed
    }

    /// Turns "not found" into "not connected" for an existing cluster network: this node only knows those that its
    /// containers are in.
    func refusal(of failure: Failure, _ container: TaskID, from network: String) async -> Failure {
        guard failure.code == .notFound, let member = table.members[container],
            let known = try? await clusterNetwork(network)
        else { return failure }
        return Failure(.permissionDenied, "container \(member.name) is not connected to network \(known.name)")
    }

    /// Returns nil if the cluster has no network with this name or id.
    private func clusterNetwork(_ text: String) async throws -> NetworkDefinition? {
        do {
            return try await cluster.network(text).flatMap { NetworkDefinition(overlay: $0) }
        } catch let failure as Failure where failure.code == .notFound { return nil }
    }

    /// Releases the attachments that a container no longer needs, and drops cluster networks without containers.
    func keepClusterPlaces(of container: TaskID, isRunning: Bool) async {
        await cluster.keep(isRunning ? table.clusterPlaces(of: container) : [], for: container)
        for network in table.unusedOverlays {
            do {
                try records.remove(network)
                table.forget(network)
            } catch { log.warning("\(error)") }
        }
    }
}

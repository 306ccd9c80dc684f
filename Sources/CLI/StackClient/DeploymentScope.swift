import Compose
import DockerSchema
import SwarmClient

/// The failure of a deployment whose own services work. It is not rolled back.
struct NeighbourFailure: Error {
    var failure: CommandFailure
}

/// What a deployment answers for: the services that it has changed, and those that worked before it. Pure.
struct DeploymentScope {
    /// The names of the services that it has created or updated, or prunes.
    var changed: Set<String> = []
    /// The names of the services that were failing before its first change.
    var failing: Set<String> = []
    /// The names of the services that it only starts again. That is no change of a failing one.
    var restarted: Set<String> = []
    /// The names of the unchanged services whose crashes do not hold it up.
    var excused: Set<String> = []
    /// Whether its rollback undoes only its own changes. Otherwise any change by another command ends it.
    var undoesOnlyOwn = false
    /// A commit has no user who could repeat the command, so it goes on where a command fails.
    var isOfCommit = false
    /// The names of the files' services that a command's deployment leaves alone; empty for other deployments.
    var bystanders: Set<String> = []
    /// The failure for other commands' changes. It is due once the remaining services have converged, and a failure of
    /// those is still rolled back.
    private(set) var overtaken: CommandFailure?
    /// Whether another command has done more than scale, to a service that matters to this deployment.
    private(set) var isReplaced = false
    private(set) var hasMetOthers = false

    /// The names of the failing services that it has left as they were. A deployment without changes has none.
    var neighbours: Set<String> {
        let own = changed.subtracting(restarted.intersection(failing))
        return own.isEmpty ? [] : failing.subtracting(own)
    }

    /// A command awaits only the conditions of its dependencies, which may fail until it has set them up.
    func isWatched(_ wait: Waiting) -> Bool { !wait.detach && bystanders.isEmpty }

    /// Takes note of other commands' changes. A service that was only scaled is judged with its new number of replicas,
    /// and any other is no longer judged.
    ///
    /// - Parameter networks: names by ID.
    /// - Throws: ``CommandFailure`` if nothing is left that the deployment could undo.
    mutating func absorb(
        _ services: [Docker.Service], into requested: inout [String: RequestedSpec], networks: [String: String]
    ) throws {
        let gone = requested.filter { id, _ in !services.contains { $0.ID == id } }
        var failure = ReplacedSpecs(among: services, requested).failure(networks: networks)
        if !gone.isEmpty {
            let names = gone.map { $1.spec.Name ?? $0 }.sorted().joined(separator: ", ")
            failure.message = "removed by another command meanwhile: \(names)"
        }
        guard undoesOnlyOwn else { throw failure }
        var lost = Set(gone.keys)
        for service in services {
            guard case .replaced(let changes)? = requested[service.ID]?.standing(of: service) else { continue }
            if changes.allSatisfy({ $0.field == "deploy.replicas" }) {
                requested[service.ID] = RequestedSpec(service)
            } else {
                lost.insert(service.ID)
            }
        }
        let names = lost.compactMap { requested.removeValue(forKey: $0)?.spec.Name }
        hasMetOthers = true
        isReplaced = isReplaced || names.contains { !isOfCommit || changed.contains($0) }
        if isReplaced || !isOfCommit { overtaken = overtaken ?? failure }
        guard isReplaced, let overtaken else { return }
        requested = requested.filter { changed.contains($0.value.spec.Name ?? "") }
        if requested.isEmpty { throw overtaken }
    }

    /// The error for a wait that has failed.
    ///
    /// - Parameter open: the names of the services that have not converged.
    func error(for failure: CommandFailure, open: [String]) -> any Error {
        guard !open.isEmpty, neighbours.isSuperset(of: open) else { return failure }
        var failure = failure
        failure.message +=
            "\nNothing was rolled back, as the services that this deployment changed work: "
            + "\(open.joined(separator: ", ")) did not work before it either."
        return NeighbourFailure(failure: failure)
    }
}

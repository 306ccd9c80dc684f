import ClusterModel
import Compose
package import DockerSchema
import FoundationEssentials
import Primitives
package import SwarmClient

/// The cluster's repositories, for their commands and for `stack deploy`.
package enum BackupRepositories {
    package static let path = ["swarm", "repositories"]
    package static let passwordVariable = "RESTIC_PASSWORD"

    package static func all(_ engine: EngineClient) async throws -> [Docker.Repository] { try await engine.get(path) }

    /// The locations that the plan names and the cluster does not know, each once. Only administrators can add them.
    static func missing(for plan: StackPlan, _ engine: EngineClient) async throws -> [String] {
        let labels = plan.services.flatMap(\.spec.backupLabels.values)
        let locations = Set(labels.compactMap { $0[BackupPolicy.Label.repository.rawValue].map(BackupRepository.name) })
        if locations.isEmpty { return [] }
        var known = Set(try await all(engine).map(\.Name))
        return locations.sorted().filter { known.insert(BackupRepository.name(of: $0)).inserted }
    }

    /// Adds a repository with the credentials in this process's environment.
    package static func add(_ location: String, _ engine: EngineClient) async throws {
        try await add(request(for: location, environment: ProcessInfo.processInfo.environment), engine)
    }

    /// Takes only the variables of the location's own storage.
    package static func request(for location: String, environment: [String: String]) -> Docker.RepositoryCreate {
        let names = StorageBackend(location: location)?.variables ?? []
        var request = Docker.RepositoryCreate(Location: location)
        request.Env = environment.filter { names.contains($0.key) && !$0.value.isEmpty }
        request.Password = environment[passwordVariable]
        return request
    }

    package static func add(_ request: Docker.RepositoryCreate, _ engine: EngineClient) async throws {
        var request = request
        var added = try await engine.post(path, [], request, as: Docker.RepositoryAdded.self)
        if added.Status == .missing {
            let password = Hexadecimal.text(of: (0..<24).map { _ in UInt8.random(in: .min ... .max) })
            // Printed before the repository exists, so that an interruption cannot lose it.
            engine.output.line("Creating the repository \(added.Name) with this password. It is not shown again:\n")
            engine.output.line("    \(password)\n")
            engine.output.line(
                "Keep it outside the cluster: without it, the backups cannot be read once the cluster is lost.")
            request.Password = password
            added = try await engine.post(path, [], request)
        }
        engine.output.line("\(added.Status == .created ? "Created" : "Opened") the repository \(added.Name)")
        if let hint = added.Hint { engine.output.note(hint) }
    }
}

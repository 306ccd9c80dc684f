import ClusterModel
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import Primitives
import Problems
import Recovering

extension BackupRequests {
    /// Reads all data of a repository.
    func check() throws -> Response {
        let repository = try repository(at: query.required("repository"))
        return stream(of: repository) { progress in
            var line = Docker.BackupLine()
            line.Status = "reading all data"
            progress(line)
            if let damage = try await port.check(repository, round: nil) {
                let unrecorded = await record(damage: damage, of: repository)
                throw Failure(.dataLoss, repository.text(ofDamage: damage) + unrecorded)
            }
            try await record(.intact(isWhole: true), of: repository)
            (line.Status, line.Intact) = (nil, true)
            return line
        }
    }

    /// - Returns: an addition to the message about the damage, which is empty if the cluster has stored it.
    func record(damage: String, of repository: BackupRepository) async -> String {
        do {
            try await record(.damaged(damage), of: repository)
            return ""
        } catch { return ". \(Remedy.status) may not show the damage, because storing it failed: \(error)" }
    }

    private func record(_ finding: RepositoryFinding, of repository: BackupRepository) async throws {
        try await api.write { $0.changes(noting: finding, of: repository.name, at: api.cluster.now()) }
    }
}

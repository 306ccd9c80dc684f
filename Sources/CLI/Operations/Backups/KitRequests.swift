import AsyncHTTPClient
import ClusterModel
package import DockerSchema
import LinuxSystem
import Primitives
package import SwarmClient

extension EngineClient {
    private static let kitPath = ["swarm", "kit"]

    /// The content of a kit's file. The request changes nothing.
    package func draftKit(_ draft: Docker.KitDraft) async throws -> KitFile {
        try await post(Self.kitPath + ["draft"], [], draft)
    }

    /// Creates the kit's repositories, and begins the scheduled backups.
    package func begin(_ kit: KitFile) async throws {
        let added: Docker.RepositoryAdded = try await post(Self.kitPath, [], kit)
        if let hint = added.Hint { output.note(hint) }
        let (data, state) = (kit.repository, kit.stateRepository)
        let sharesKeys = (data.environment, data.sshKey) == (state.environment, state.sshKey)
        if data.name == state.name || sharesKeys && StorageBackend(location: state.location) != .rest {
            output.note(
                "workers that reach \(state.name) can delete its backups, unless the storage forbids that. "
                    + "Only the state has a key that they never "
                    + "get. --state-to with --state-env-file keeps state, images and shipped files out of their reach")
        }
        if [data, state].contains(where: { $0.environment["AWS_SESSION_TOKEN"] != nil }) {
            output.warning("the backups and the kit end with AWS_SESSION_TOKEN: run this again with a lasting key")
        }
    }

    package func endKit() async throws { try await send("DELETE", Self.kitPath) }

    func saveState() async throws {
        let answer = try await self.answer("POST", Self.kitPath + ["state"])
        let saved = try await BackupAnswer.follow(answer.body, of: "the cluster's state", to: output)
        output.line(
            "Saved the cluster's state, with \(Humanize.size(Int64(clamping: saved.Total ?? 0))) of images and shipped "
                + "files, in \(saved.Repository ?? "")")
    }
}

import AccessSchema
import ClusterModel
import DockerSchema
import Primitives
import StackClient
package import SwarmClient

extension EngineClient {
    /// The stacks that have services; sorted.
    package func stackNames() async throws -> [String] {
        let filters = try EngineClient.filters([("label", ClusterTask.stackLabel)])
        let services: [Docker.Service] = try await get(["services"], filters)
        return Set(services.compactMap { $0.Spec.Labels?[ClusterTask.stackLabel] }).sorted()
    }

    /// The stacks without services whose last files the cluster keeps, if the user may read those; sorted.
    package func removedStacks() async throws -> [String] {
        let views: [StackOriginView] = try await get(["stacks", "origins"])
        return views.filter { !$0.HasServices }.map(\.Stack)
    }

    /// The error for a name that no service has as its stack.
    package func failure(ofMissingStack name: String) async -> CommandFailure {
        // The suggestion is optional.
        let near: String? = Misspelling.near(name, among: (try? await stackNames()) ?? []).first
        let advice: String = near.map { "did you mean \($0)?" } ?? "`swarmctl stack ls` lists the stacks"
        return CommandFailure("there is no stack \(name): \(advice)")
    }
}

import ClusterModel
package import DockerSchema
import Primitives
package import StackClient
package import SwarmClient

extension EngineClient {
    /// Asks for a service's spec as Docker's clients get it. They remove a constraint only by its exact text.
    package static let asSent = [("asSent", "1")]
}

extension EngineClient {
    /// - Parameter revision: nil for the spec before the last update.
    @discardableResult
    package func rollBackService(_ service: Docker.Service, to revision: UInt64? = nil) async throws -> RequestedSpec {
        let updated = try await post(
            ["services", service.ID, "update"],
            [("version", String(service.Version.Index)), ("rollback", revision.map { String($0) } ?? "previous")],
            service.Spec, as: Docker.Updated.self)
        for warning in updated.Warnings ?? [] { Console.error("WARNING: \(warning)") }
        if let note = service.stopNote { Console.warning(note) }
        // A revision's spec is only known once the service is fetched again.
        return RequestedSpec(
            service.PreviousSpec ?? service.Spec, version: revision == nil ? updated.Version : nil)
    }
}

extension Docker.ServiceSpec {
    /// - Throws: ``CommandFailure`` for a global service or job.
    package func scaled(to count: UInt64, named name: String) throws -> Docker.ServiceSpec {
        var spec = self
        if spec.Mode?.ReplicatedJob != nil {
            spec.Mode?.ReplicatedJob?.TotalCompletions = count
        } else if spec.Mode?.Replicated != nil {
            spec.Mode = Docker.ServiceMode(Replicated: Docker.ReplicatedService(Replicas: count))
        } else {
            throw CommandFailure("\(name): scale can only be used with replicated or replicated-job mode")
        }
        return spec
    }
}

extension Docker.ServiceSpec {
    package mutating func setImage(_ image: String) {
        TaskTemplate?.ContainerSpec?.Image = image
        // The platforms belong to the previous image.
        TaskTemplate?.Placement?.Platforms = nil
    }
}

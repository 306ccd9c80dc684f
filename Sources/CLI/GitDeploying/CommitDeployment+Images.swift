import ClusterModel
import Compose
import Deploying
import DockerSchema
import Operations
import SourceSchema
import StackClient
import SwarmClient

extension CommitDeployment {
    /// Looks up the tags of a commit that asks for the same as the deployed one.
    ///
    /// - Returns: nil if a tag has moved that a deployment would follow.
    func heldImages(ifOnlyTheyMoved review: CommitReview, _ policy: DeploymentPolicy) async throws -> HeldImages? {
        let tagged = review.plan.services.filter { $0.build == nil && !$0.spec.task.container.image.contains("@") }
        let answers = await ImageLookup(engine: engine).answers(
            to: Set(tagged.map(\.spec.task.container.image)).sorted().map {
                ImageLookup.Question(image: $0, headers: [], service: serviceName(running: $0, in: review))
            })
        if let warning = ImageLookup.warning(of: answers) { engine.output.warning(warning) }
        let moved = tagged.filter { service in
            guard case .found(let pinned)? = answers[service.spec.task.container.image] else { return false }
            let former = (review.committed ?? review.running).first { $0.Name == service.spec.name }
            return TaggedImage(former?.TaskTemplate?.ContainerSpec?.Image ?? "").digest
                != TaggedImage(pinned.name).digest
        }
        let filters = try EngineClient.filters([EngineClient.stackFilter(job.Stack)])
        let deployed = try await engine.get(["services"], filters, as: [Docker.Service].self)
        let keepers = try await engine.servicesWithVolumes()
        var held = HeldImages(of: review.plan, policy, deployed: deployed, volumeKeepers: keepers)
        try await held.choose(among: answers, engine) { _ in false }
        return moved.allSatisfy { held.holds($0.spec.task.container.image) } ? held : nil
    }

    /// A running service whose account at the registry can look the image up.
    private func serviceName(running image: String, in review: CommitReview) -> String? {
        review.plan.services.filter { $0.spec.task.container.image == image }.map(\.spec.name)
            .first { name in review.running.contains { $0.Name == name } }
    }
}

import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Handles concurrent deployments of one stack, such as two pipelines: each continues with the objects that the other
/// created. They meet here if one of them takes no turn, or has released it for a wait.
extension StackDeployment {
    /// Whether a creation failed because another deployment created the object since we fetched the state. Refreshes
    /// the known objects.
    ///
    /// - Parameter kind: `network`, `secret`, `config`
    mutating func isCreatedConcurrently(_ kind: String, _ name: String, _ failure: CommandFailure) async throws -> Bool
    {
        guard failure.httpStatus == 409 else { return false }
        try await objects.look(engine)
        let isThere =
            switch kind {
            case "network": objects.networks.contains { $0.Name == name }
            case "secret": objects.secrets.contains { $0.Spec.Name == name }
            default: objects.configs.contains { $0.Spec.Name == name }
            }
        if isThere { noteConcurrentCreation("\(kind) \(name)") }
        return isThere
    }

    /// Whether another command has changed the stack since the deployment began, so that a rollback of the whole stack
    /// would undo that too.
    func hasOtherChanges(in look: StackSnapshot) -> Bool {
        guard ReplacedSpecs(among: look.services, requested).isEmpty else { return true }
        guard let baseline else { return false }
        return look.services.contains { service in
            !service.isPreDeploy && !attempted.contains(service.Spec.Name ?? "") && !service.hasRolledBackByItself
                && baseline.first { $0.ID == service.ID }?.Spec.TaskTemplate != service.Spec.TaskTemplate
        }
    }

    private mutating func noteConcurrentCreation(_ object: String) {
        notes.finish(object)
        say("Another deployment of stack \(plan.name) has created \(object)")
    }

    /// Whether another deployment created the service, which must then match our files.
    ///
    /// - Returns: false if the error has another cause.
    /// - Throws: ``CommandFailure`` if the service differs, because it is unknown which files are newer.
    mutating func isServiceCreatedConcurrently(_ service: ServicePlan, _ failure: CommandFailure) async throws -> Bool {
        let name = service.spec.name
        guard failure.httpStatus == 409, !objects.services.contains(where: { $0.Spec.Name == name }) else {
            return false
        }
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        guard let made = services.first(where: { $0.Spec.Name == name }) else { return false }
        objects.services.append(made)
        noteConcurrentCreation("service \(name)")
        switch try objects.step(for: service, resolution: resolution(for: service), restarts: false) {
        case .keep, .create:
            requested[made.ID] = RequestedSpec(made)
            return true
        case .update(_, let spec):
            let changes = SpecFields(made.Spec, network: objects.networkName).changes(
                to: SpecFields(Docker.ServiceSpec(spec), network: objects.networkName))
            var conflict = CommandFailure(
                "another deployment of stack \(plan.name) created service \(name) at \(made.CreatedAt), different from these files: "
                    + changes.map(\.text).joined(separator: ", ") + ". Deploy again to apply these files")
            conflict.isOvertaken = true
            throw conflict
        }
    }
}

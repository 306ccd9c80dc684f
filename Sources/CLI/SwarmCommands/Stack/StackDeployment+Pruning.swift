import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Removes what a stack's files no longer have.
extension StackDeployment {
    /// The stack's services that the plan does not ask for.
    var surplusServices: [Docker.Service] {
        let wanted = Set(plan.services.map(\.spec.name))
        return objects.services(of: plan.name).filter { !wanted.contains($0.Spec.Name ?? "") && !$0.isPreDeploy }
    }

    /// Refuses to prune all services because of an empty file, a misspelt `services` or a forgotten profile.
    func checkPruning() throws {
        let count = surplusServices.count
        guard plan.services.isEmpty, !plan.hasNoServicesOnPurpose, count > 0 else { return }
        throw CommandFailure(
            "nothing was changed: the files contain no service, so --prune would remove all \(count) of stack "
                + "\(plan.name). To remove them, run `swarmctl stack rm \(plan.name)`, or write `services: {}` in a file"
        )
    }

    mutating func prune(_ services: [Docker.Service]) async throws {
        for service in services where !isOvertaken(service.Spec.Name ?? "") {
            try await remove(service)
            say("Removing service \(service.Spec.Name ?? service.ID)")
            recorder.mark(.removal, service.Spec.Name ?? service.ID, .done)
            notes.finish("removal of service \(service.Spec.Name ?? service.ID)")
            objects.services.removeAll { $0.ID == service.ID }
        }
    }

    mutating func remove(_ service: Docker.Service) async throws {
        try await remember()
        // Keep the stack's history, even if this was its last service.
        try await engine.send("DELETE", ["services", service.ID], [("history", "keep")])
    }

    /// Removes the objects that neither a service nor a revision uses.
    mutating func pruneObjects() async throws {
        objects.services = try await engine.get(["services"], as: [Docker.Service].self)
        let unused: [StackObjects.Unused]
        do {
            unused = try await prunable(among: objects, remembered: try await rememberedSpecs())
        } catch {
            Console.warning(
                "unused networks, secrets and configs were not removed, as earlier revisions may need them: \(error)"
            )
            return
        }
        for object in unused {
            do {
                try await engine.send("DELETE", [object.kind, object.id])
                say("Removing \(object.singular) \(object.name)")
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                // The leader has removed it while this client was out of touch.
            } catch let failure as CommandFailure where failure.status == .refused {
                Console.warning("\(object.name) was not removed: \(failure.message)")
            }
        }
    }
}

import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Removes a stack's services and objects that its files lack.
struct StackPruner {
    let plan: StackPlan
    let objects: StackObjects
    let engine: EngineClient
    let reporter: DeploymentReporter

    func pruneServices(_ journal: inout DeploymentJournal) async throws {
        for service in objects.surplusServices(for: plan) {
            let name = service.Spec.Name ?? service.ID
            if reporter.recorder.isOvertaken(name) { continue }
            try await journal.saveReturnPoint(engine)
            try await engine.removeKeepingHistory(service: service.ID)
            reporter.say("Removing service \(name)")
            reporter.recorder.mark(.removal, name, .done)
            reporter.notes.finish("removal of service \(name)")
        }
    }

    /// Removes the objects that neither a service nor a revision uses.
    func pruneObjects() async throws {
        var objects = objects
        objects.services = try await engine.get(["services"], as: [Docker.Service].self)
        let unused: [StackObjects.Unused]
        do {
            unused = try await PayloadOrigins(plan: plan, engine: engine).prunable(among: objects)
        } catch {
            engine.output.warning(
                "unused networks, secrets and configs were not removed, as earlier revisions may need them: \(error)"
            )
            return
        }
        for object in unused {
            do {
                try await engine.send("DELETE", [object.kind, object.id])
                reporter.say("Removing \(object.singular) \(object.name)")
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                // The leader has removed it while this client was out of touch.
            } catch let failure as CommandFailure where failure.status == .refused {
                engine.output.warning("\(object.name) was not removed: \(failure.message)")
            }
        }
    }
}

import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Finds the services that would start without their `pre_start`, such as a migration.
enum SkippedStartSteps {
    /// A service that was last deployed without its steps goes on so. Without kept files, that is any service that runs
    /// without steps.
    static func losses(in survey: StackSurvey, _ engine: EngineClient) async throws -> [DeploymentLoss] {
        var skipping = survey.plan.services.filter { $0.startStepFault != nil }
        let running = skipping.map(\.spec.name).filter { name in
            survey.objects.service(named: name).map { $0.Spec.TaskTemplate?.ContainerSpec?.PreStart == nil } == true
        }
        if !running.isEmpty {
            let last = try await engine.lastPlan(ofStack: survey.plan.name)
            skipping.removeAll { service in
                running.contains(service.spec.name)
                    && (last == nil || last?.service(named: service.spec.name)?.startStepFault != nil)
            }
        }
        return skipping.map { service in
            DeploymentLoss(
                summary:
                    "service \(service.spec.name) would start without its pre_start: \(service.startStepFault ?? "")",
                remedy: "Change that, or run the command once for each version with x-pre-deploy")
        }
    }
}

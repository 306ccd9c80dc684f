import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Refuses a plan that is too large for the managers.
struct PlanSize {
    var services: Int
    var objects: Int
    var bytes: Int

    /// - Throws: ``CommandFailure`` naming the limit.
    func check() throws {
        let excess: String
        if services > DeploymentLimits.plannedServices {
            excess = "\(services) services, and the limit is \(DeploymentLimits.plannedServices)"
        } else if objects > DeploymentLimits.plannedObjects {
            excess = "\(objects) networks, secrets and configs, and the limit is \(DeploymentLimits.plannedObjects)"
        } else if bytes > DeploymentLimits.planRequestBytes {
            excess = "more than \(DeploymentLimits.planRequestBytes >> 20) MiB, which is the limit"
        } else {
            return
        }
        throw CommandFailure("nothing was deployed, because the plan has \(excess): split the stack into several")
    }
}

extension PlanSize {
    /// The size of a plan that has yet to be made, if it changes every service and object of the files.
    init(_ survey: StackSurvey) throws {
        let plan: StackPlan = survey.plan
        services = plan.services.count + survey.removals.count
        objects = plan.networks.count + plan.secrets.count + plan.configs.count
        bytes = try plan.services.reduce(0) { try $0 + DockerJSON.encode(Docker.ServiceSpec($1.spec)).count }
    }
}

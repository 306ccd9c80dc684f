import ClusterModel
import Compose
import DockerSchema
import SwarmClient

extension StackDeployment {
    /// Warns of the shortfalls that the nodes find only once a task runs. `status` keeps them, so the request may fail.
    func reportShortfalls() async {
        let isConcerned = plan.services.map(\.spec.task.container).contains { container in
            container.userNamespace != .host || container.mounts.contains { $0.boundPath != nil }
        }
        guard isConcerned, let list = try? await engine.get(["swarm", "problems"], as: Docker.ProblemList.self) else {
            return
        }
        for item in list.Problems where item.Stack == plan.name && item.Kind == "mount-missing" {
            engine.output.warning("\(item.Summary). \(item.Details.joined(separator: " "))")
        }
        for item in list.Advice ?? [] where item.Stack == plan.name && item.Kind == "task-shortfall" && !item.Dismissed
        {
            engine.output.warning("\(item.Summary). \(item.Details.joined(separator: " "))")
        }
    }
}

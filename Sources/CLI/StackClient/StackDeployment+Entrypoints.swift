import ClusterModel
import Compose
import DockerSchema
import SwarmClient

extension StackDeployment {
    /// Adapts `entrypoint: ""` for daemons before 0.3.0, whose containers would not start without an entrypoint.
    mutating func adaptEntrypoints() async throws {
        guard plan.services.contains(where: \.hasNoEntrypoint) else { return }
        let daemon = try await engine.get(["version"], as: Docker.VersionInfo.self).Version
        guard let version = EngineVersion(daemon), version < EngineVersion(0, 3, 0) else { return }
        for name in plan.fillEntrypoints() {
            engine.output.warning(
                "service \(name) keeps its image's entrypoint, because the daemon is of version \(version)")
        }
    }
}

extension StackPlan {
    /// Replaces each empty entrypoint with the service's command.
    ///
    /// - Returns: services without a command, which run the image's entrypoint.
    mutating func fillEntrypoints() -> [String] {
        var unfilled: [String] = []
        for index in services.indices where services[index].hasNoEntrypoint {
            let words = services[index].spec.task.container.arguments
            services[index].spec.task.container.command = words
            services[index].spec.task.container.arguments = []
            if words.isEmpty { unfilled.append(services[index].spec.name) }
            // The job's command would otherwise be appended to the service's.
            if let hook = services[index].preDeploy, hook.entrypoint.isEmpty, hook.image == nil {
                services[index].preDeploy?.entrypoint = hook.command
                services[index].preDeploy?.command = []
            }
        }
        return unfilled
    }
}

extension ServicePlan {
    fileprivate var hasNoEntrypoint: Bool { spec.task.container.command == [""] }
}

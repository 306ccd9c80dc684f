import ClusterModel
import Compose
import DockerSchema
import Primitives
import SwarmClient

/// The writable binds that a deployment adds, and that lose commits if they are ``SQLiteFile``s in WAL mode. Pure.
struct BoundDatabases {
    /// The services' names, by the bound path.
    private(set) var services: [String: [String]] = [:]

    init(_ plan: StackPlan, running: [Docker.ServiceSpec]) {
        let mounts: [Docker.Mount] = running.flatMap { $0.TaskTemplate?.ContainerSpec?.Mounts ?? [] }
        let written = Set(mounts.filter { $0.ReadOnly != true }.compactMap(\.storeName))
        for spec in plan.services.map(\.spec) {
            let targets: [String] = spec.task.container.bindsWithoutLastingNeighbors
            for mount in spec.task.container.mounts where targets.contains(mount.target.plainPath) {
                guard let path = mount.boundPath?.plainPath, !written.contains(path), !path.contains("{{") else {
                    continue
                }
                services[path, default: []].append(spec.name)
            }
        }
    }

    /// - Parameter answers: those of the nodes about the paths.
    func losses(_ answers: [Docker.StackFolders.Presence]) -> [DeploymentLoss] {
        answers.filter { $0.WriteAheadLog != nil }.map { answer in
            let names: String = (services[answer.Path] ?? []).joined(separator: ", ")
            return DeploymentLoss(
                summary: "\(answer.Path) is an SQLite database in WAL mode, and \(names) would bind only that file, so "
                    + "a crash would lose its last commits",
                remedy: "Move the file into a folder and bind that folder")
        }
    }

    static func losses(in survey: StackSurvey, _ engine: EngineClient) async throws -> [DeploymentLoss] {
        let binds = BoundDatabases(survey.plan, running: survey.deployed.map(\.Spec))
        do {
            return binds.losses(try await engine.presence(of: binds.services.keys.sorted(), forStack: survey.plan.name))
        } catch let failure as CommandFailure where failure.isForbidden {
            // Viewers may preview a deployment, but not ask about paths.
            return []
        }
    }
}

import ClusterModel
import Compose
import DockerSchema
import Primitives
import SwarmClient

/// The backups and standby copies of a stack's volumes.
extension StackDeployment {
    /// The backup repositories that the plan names and the cluster lacks.
    func missingRepositories() async throws -> [String] {
        // Only administrators add repositories.
        guard verdict == nil else { return [] }
        let labels = plan.services.flatMap(\.spec.backupLabels.values)
        let locations = Set(labels.compactMap { $0[BackupPolicy.Label.repository.rawValue].map(BackupRepository.name) })
        return locations.isEmpty ? [] : try await BackupRepositories.missing(locations.sorted(), engine)
    }

    /// For a service that is not sent to the managers, whose answer would have these warnings.
    func warnOfProblems(ofVolumesOf spec: ServiceSpec) async {
        guard spec.standbyInterval != nil || !spec.backupLabels.isEmpty,
            let list = try? await engine.clusterVolumes(.stored, EngineClient.filters(parsing: ["problems=true"]))
        else { return }
        for volume in list.sortedVolumes where volume.Services.contains(spec.name) {
            for problem in volume.Problems { engine.output.warning("volume \(volume.Name): \(problem)") }
        }
    }

    func addRepositories() async throws {
        for location in try await missingRepositories() {
            notes.begin("repository \(location)")
            try await BackupRepositories.add(location, engine)
            notes.finish("repository \(location)")
        }
    }
}

/// Explains the cost of a standby copy when a service first gets one.
enum StandbyNotice {
    /// - Parameter existing: the deployed spec; nil for a new service.
    static func text(of spec: ServiceSpec, _ existing: Docker.ServiceSpec?) -> String? {
        let mounts = existing?.TaskTemplate?.ContainerSpec?.Mounts ?? []
        guard let interval = spec.standbyInterval, let stop = spec.disconnect(.stopAfter),
            mounts.allSatisfy({ $0.VolumeOptions?.Labels?[Standby.label] == nil })
        else { return nil }
        func text(_ duration: Duration) -> String { ComposeFieldNames.duration(duration.wholeNanoseconds) }
        let loss =
            "x-standby: a failover may lose the writes of the last \(text(interval)), and more if the copy is stale; "
        guard Disconnect.stopAfter.duration(in: spec.labels) == nil else {
            return loss
                + "the task stops if its node reaches no manager for \(text(stop)), also when the managers lose their "
                + "majority; a failover also loses what it writes until it has stopped"
        }
        return loss + "a task whose node reaches neither the managers nor its copy writes on for "
            + "\(text(LeaseLimits.duration)) and is then killed; a failover loses these writes too, and all that were "
            + "made while the node's swarmd was away"
    }
}

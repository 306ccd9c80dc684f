import ClusterModel
import DockerSchema

extension StackDeployment {
    /// Warns, before the old task is stopped, if the new one would wait for the node that has its volumes.
    ///
    /// - Parameter existing: the current service; nil if it is new.
    func warnOfVolumes(of spec: ServiceSpec, _ existing: Docker.Service?) async {
        guard spec.localVolumeTie == .firm else { return }
        if spec.volumeTie == .none {
            guard let existing, let keepers = try? await engine.servicesWithVolumes(), keepers.contains(existing.ID)
            else { return }
        }
        guard let outcome = await trial([spec], [])[spec.name], !outcome.Obstacles.isEmpty else { return }
        let reasons = outcome.Obstacles.map(\.Explanation).joined(separator: "; ")
        Console.error("WARNING: service \(spec.name) will wait for a node: \(reasons)")
    }
}

import ClusterModel
import DockerSchema

extension VolumeWriter {
    /// Takes the traits by which ``SecondWriter`` judges a service that has left the files.
    ///
    /// - Parameter volume: as ``VolumeSuccession`` names it.
    init(_ spec: Docker.ServiceSpec, of volume: String) {
        let sent = spec.TaskTemplate?.ContainerSpec
        var container = ContainerSpec(image: TaggedImage(sent?.Image ?? "").name)
        (container.command, container.arguments) = (sent?.Command ?? [], sent?.Args ?? [])
        container.environment = sent?.Env ?? []
        let runsOnce = spec.Mode?.ReplicatedJob != nil || spec.Mode?.GlobalJob != nil
        self.init(
            container, mode: runsOnce ? .globalJob : .global, source: volume,
            targets: (sent?.Mounts ?? []).filter { $0.storeName == volume }.map(\.dataTarget))
    }
}

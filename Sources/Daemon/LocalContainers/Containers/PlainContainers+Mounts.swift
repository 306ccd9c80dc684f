import ClusterModel
import DockerSchema
package import WorkerNode

extension PlainContainers {
    /// A container whose definition is unreadable cannot start, and is left out.
    package func mounts() -> [PlainMounts] {
        kept.values.compactMap { container in
            guard var spec = try? maker.task(container).spec.container else { return nil }
            spec.labels = container.definition.config.Labels ?? [:]
            return PlainMounts(
                id: container.id, name: container.name, spec: spec,
                isRemovedAtEnd: container.definition.HostConfig?.AutoRemove == true)
        }
    }
}

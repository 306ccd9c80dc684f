import ClusterModel
import DockerSchema
import EnginePorts
import MonitorAPI
import Primitives

extension FakeEngine {
    /// Starts a task's container. It has 32 MiB of memory, and uses half a second of processor time per sample.
    public func startTask(_ id: String, of service: String, stack: String? = nil) async throws {
        let name = "\(service).1.\(id)"
        var config = Docker.ContainerConfig()
        config.Image = "web:1"
        config.Cmd = Docker.Words(["sleep", "1000"])
        config.Labels = [
            "com.docker.swarm.service.name": service, "com.docker.swarm.task.id": id,
            "com.docker.swarm.task.name": name,
        ]
        config.Labels?[ClusterTask.stackLabel] = stack
        let request = ContainerRequest(name: name, definition: Docker.ContainerCreate(config: config))
        _ = try await containers.create(request)
        _ = try await containers.start(name)
    }

    /// Records the step of the curves that ended last, with samples that are 10 s apart on the monotonic clock.
    public func recordStep() async {
        await curves.sample(at: cluster.now() - .seconds(15), Instant(nanoseconds: 0))
        await curves.sample(at: cluster.now(), Instant(nanoseconds: 10_000_000_000))
    }

    public func removeContainers() async throws {
        for entry in await containers.census().running {
            try await containers.remove(entry.name, force: true, withVolumes: false)
        }
    }
}

import Access
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import LinuxSystem

extension NodeAPI {
    /// A volume plugin that hangs must not hold up every deployment.
    private static let volumeListTimeout: Duration = .seconds(3)

    /// Answers with the containers and volumes that a new stack could miss or disturb: Docker's, and this daemon's own.
    /// A deployer, and so a commit, gets only the Compose projects that have the names of their stacks.
    func neighbors(_ exchange: Exchange) async throws -> Response {
        async let docker: Docker.DaemonContent? = node.dockerContent()
        // Tasks may have Compose's labels too, for tools that group containers by them.
        let summaries: [Docker.ContainerSummary] = try await containers.containers()
            .map { Docker.ContainerSummary($0, now: cluster.now(), for: exchange.target) }
            .filter { $0.Labels[ComposeLabels.project] != nil && $0.Labels["com.docker.swarm.task.id"] == nil }
        let listed: [VolumeRecord]? = try? await withCutoff(Self.volumeListTimeout) { [volumes] in
            try await volumes.list().volumes
        }
        let own = Docker.DaemonContent(
            isDocker: false, containers: summaries, volumes: (listed ?? []).map(Docker.Volume.init))
        let all: [Docker.DaemonContent] = [await docker, own].compactMap { $0 }
        return try Reply.json(caller.isAdministrator ? all : all.map(ofCallersStacks))
    }

    private func ofCallersStacks(_ content: Docker.DaemonContent) -> Docker.DaemonContent {
        var shown: Docker.DaemonContent = content
        shown.Containers.removeAll { $0.Labels[ComposeLabels.project].map(caller.rights.mayDeploy) != true }
        shown.Volumes = content.Volumes.filter { caller.rights.mayDeploy($0.value) }
        return shown
    }
}

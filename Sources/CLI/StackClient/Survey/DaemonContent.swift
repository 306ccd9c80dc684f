import Compose
import DockerSchema
import FoundationEssentials
import LinuxSystem
import SwarmClient

/// The containers and Compose's volumes of one daemon. A daemon that fails or is late has none.
struct DaemonContent {
    /// A deployment does not need Docker, while the cluster's daemon may be far away.
    private static let timeouts = (docker: Duration.milliseconds(500), own: Duration.seconds(3))

    var isDocker: Bool
    var containers: [Docker.ContainerSummary] = []
    var volumes: [Docker.Volume] = []

    var projects: [String] {
        Set((containers.map(\.Labels) + volumes.compactMap(\.Labels)).compactMap { $0[ComposeLabels.project] }).sorted()
    }

    func containers(of project: String?) -> [Docker.ContainerSummary] {
        containers.filter { $0.Labels[ComposeLabels.project] == project }
    }

    /// Reads the daemon, and Docker if its socket is in the same `/run`, which shows that both are on one machine.
    static func all(around engine: EngineClient) async -> [DaemonContent] {
        async let own = read(engine, isDocker: false)
        guard case .socket(let path) = engine.endpoint, path.hasSuffix("/run/swarm/swarm.sock"),
            case let folder = path.dropLast("swarm/swarm.sock".count),
            // Without a pid file Docker is stopped. For a request, systemd would start it and its containers.
            FileManager.default.fileExists(atPath: folder + "docker.pid"),
            var docker = try? EngineClient(host: "unix://\(folder)docker.sock", environment: [:])
        else { return [await own] }
        docker.isDocker = true
        return await [read(docker, isDocker: true), own]
    }

    private static func read(_ engine: EngineClient, isDocker: Bool) async -> DaemonContent {
        // Unlike `get`, `answer` does not wait for a daemon that restarts.
        let content = try? await withCutoff(isDocker ? timeouts.docker : timeouts.own) {
            let filter = try EngineClient.filters([("label", ComposeLabels.project)])
            async let volumes = engine.decoded(engine.answer("GET", ["volumes"], filter), as: Docker.VolumeList.self)
            let query = [("all", "1")] + (isDocker ? [] : filter)
            let answer = try await engine.answer("GET", ["containers", "json"], query)
            // Tasks may have Compose's labels too, for tools that group containers by them.
            let containers = try await engine.decoded(answer, as: [Docker.ContainerSummary].self)
                .filter { isDocker || $0.Labels["com.docker.swarm.task.id"] == nil }
            return DaemonContent(isDocker: isDocker, containers: containers, volumes: try await volumes.Volumes)
        }
        return content ?? DaemonContent(isDocker: isDocker)
    }
}

extension EngineClient {
    /// Compares a stack with the Compose projects on the daemon's machine.
    func composeNeighbors(of survey: StackSurvey) async -> (losses: [DeploymentLoss], hints: [String]) {
        let wantsHints: Bool = survey.policy.looksForCompose
        guard wantsHints || survey.deployed.isEmpty, !survey.isDeployer else { return ([], []) }
        let daemons = await DaemonContent.all(around: self)
        var neighbors = ComposeNeighbors(plan: survey.plan, doorPorts: survey.objects.doorPorts)
        neighbors.deployed = survey.deployed.map(\.Spec)
        neighbors.resolve = { URL(fileURLWithPath: $0).resolvingSymlinksInPath().path }
        if daemons.flatMap(neighbors.hints).isEmpty, daemons.flatMap(neighbors.losses).isEmpty { return ([], []) }
        let stored = (try? await clusterVolumes(.stored).Volumes.map(\.Name)) ?? []
        neighbors.volumes = Set(stored + daemons.filter { !$0.isDocker }.flatMap(\.volumes).map(\.Name))
        return (daemons.flatMap(neighbors.losses), wantsHints ? daemons.flatMap(neighbors.hints) : [])
    }

    /// The line for a new cluster; nil if its machine has no Compose project.
    package func hintOnComposeProjects() async -> String? {
        let names = Set(await DaemonContent.all(around: self).flatMap(\.projects)).sorted().joined(separator: ", ")
        if names.isEmpty { return nil }
        return "This machine has Compose projects (\(names)): `swarmctl migrate compose` shows how to move them here"
    }
}

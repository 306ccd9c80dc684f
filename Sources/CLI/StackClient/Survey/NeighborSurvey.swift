import Compose
import DockerSchema
import FoundationEssentials
import SwarmClient

extension Docker.DaemonContent {
    var projects: [String] {
        Set(Containers.compactMap { $0.Labels[ComposeLabels.project] }).union(Volumes.values).sorted()
    }

    func containers(of project: String?) -> [Container] {
        Containers.filter { $0.Labels[ComposeLabels.project] == project }
    }
}

extension EngineClient {
    /// Compares a stack with the Compose projects on the daemon's machine.
    func composeNeighbors(of survey: StackSurvey) async throws -> (losses: [DeploymentLoss], hints: [String]) {
        let wantsHints: Bool = survey.policy.looksForCompose
        guard wantsHints || survey.deployed.isEmpty else { return ([], []) }
        let daemons: [Docker.DaemonContent] = try await neighbors()
        var neighbors = ComposeNeighbors(plan: survey.plan, doorPorts: survey.objects.doorPorts)
        neighbors.deployed = survey.deployed.map(\.Spec)
        neighbors.resolve = { URL(fileURLWithPath: $0).resolvingSymlinksInPath().path }
        if daemons.flatMap(neighbors.hints).isEmpty, daemons.flatMap(neighbors.losses).isEmpty { return ([], []) }
        let stored = (try? await clusterVolumes(.stored).Volumes.map(\.Name)) ?? []
        neighbors.volumes = Set(stored + daemons.filter { !$0.IsDocker }.flatMap(\.Volumes.keys))
        return (daemons.flatMap(neighbors.losses), wantsHints ? daemons.flatMap(neighbors.hints) : [])
    }

    /// The line for a new cluster; nil if its machine has no Compose project.
    package func hintOnComposeProjects() async -> String? {
        let daemons: [Docker.DaemonContent] = (try? await neighbors()) ?? []
        let names = Set(daemons.flatMap(\.projects)).sorted().joined(separator: ", ")
        if names.isEmpty { return nil }
        return "This machine has Compose projects (\(names)): `swarmctl migrate compose` shows how to move them here"
    }

    private func neighbors() async throws -> [Docker.DaemonContent] {
        do {
            return try await get(["system", "neighbors"])
        } catch let failure as CommandFailure where failure.isForbidden {
            return []
        } catch let failure as CommandFailure where failure.httpStatus == 501 {
            // For 0.9.0: its daemon lacks the route, and calls any such route below /system unsupported.
            return []
        }
    }
}

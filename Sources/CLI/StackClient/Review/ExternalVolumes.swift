import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// The external volumes that a plan mounts and that no node has. A new task would get an empty one.
struct ExternalVolumes {
    /// The declarations, by name.
    private var missing: [String: Place]
    /// The missing volumes that the stack runs with already, or that a backup has.
    private var explained: Set<String> = []

    init(missingIn survey: StackSurvey, _ engine: EngineClient) async throws {
        let specs: [ServiceSpec] = survey.plan.services.map(\.spec)
        let mounted = Set(specs.flatMap { $0.task.container.mounts.compactMap(\.folderName) })
        missing = survey.plan.externalVolumes.filter { mounted.contains($0.key) && !$0.key.contains("{{") }
        try await dropExisting(for: survey.plan.name, engine)
        let running: [Docker.Mount] = survey.deployed.flatMap { $0.Spec.TaskTemplate?.ContainerSpec?.Mounts ?? [] }
        // A take-over copies its volumes after the preview.
        let isTakeOver: Bool = survey.deployed.isEmpty && specs.contains { $0.labels[TakenOver.label] != nil }
        explained = isTakeOver ? Set(missing.keys) : Set(running.compactMap(\.storeName))
        let open: [String] = missing.keys.filter { !explained.contains($0) }.sorted()
        if !open.isEmpty { explained.formUnion(await engine.backups(of: open).Backups.map(\.Volume)) }
    }

    private mutating func dropExisting(for stack: String, _ engine: EngineClient) async throws {
        // A node may not have reported a new volume yet.
        for attempt in 0...CommandLimits.externalVolumeRetries where !missing.isEmpty {
            if attempt > 0 { try await Task.sleep(for: .milliseconds(CommandLimits.movePollMilliseconds)) }
            for volume in try await engine.clusterVolumes(.stored, [("stack", stack)]).Volumes {
                missing[volume.Name] = nil
            }
            for name in missing.keys where attempt == 0 {
                // Plugins have volumes that no node reports.
                if (try? await engine.send("GET", ["volumes", name])) != nil { missing[name] = nil }
            }
        }
    }

    var losses: [DeploymentLoss] {
        missing.keys.filter { !explained.contains($0) }.sorted().map { name in
            DeploymentLoss(
                summary: "volume \(name) is external, but no node and no backup has it, so its services would start "
                    + "on an empty one",
                remedy: "Check its name with `swarmctl volume ls --cluster`", consent: .newVolumes)
        }
    }

    var notices: [String] {
        missing.filter { explained.contains($0.key) }.sorted { $0.key < $1.key }.map { name, place in
            "\(place.lineDescription): volume \(name) is external, but no node has it, so a new task would get an empty "
                + "one: check its name with `swarmctl volume ls --cluster`"
        }
    }
}

import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// A local volume that several tasks mount. With Compose they see the same files; here each node has its own volume.
struct SharedVolume {
    var name: String
    var users: [ServiceSpec]

    /// Leaves out the volumes that are meant to differ by node or replica, those whose users stay together, and
    /// external ones, which may be network shares. Pure.
    ///
    /// - Parameter spread: the names of the services that run on several nodes already.
    static func all(in specs: [ServiceSpec], spread: Set<String> = []) -> [SharedVolume] {
        var users: [String: [ServiceSpec]] = [:]
        var written: Set<String> = []
        for spec in specs where spec.mode != .replicated(0) {
            for mount in spec.task.container.mounts {
                guard let name = mount.folderName, !name.contains("{{"),
                    case .volume(_, _, let definition) = mount.source, definition.labels[StackLabels.namespace] != nil
                else { continue }
                if users[name]?.last?.name != spec.name { users[name, default: []].append(spec) }
                if !mount.readOnly { written.insert(name) }
            }
        }
        return written.sorted().map { SharedVolume(name: $0, users: users[$0] ?? []) }.filter { volume in
            volume.maySplit && (!volume.isJoined || volume.users.contains { spread.contains($0.name) })
        }
    }

    /// Whether the scheduler keeps the replicas of its writers on one node, which suits all other users too.
    private var isJoined: Bool {
        let replicated = users.filter { $0.mode != .replicated(1) || $0.isAutoscaled }
        return !replicated.isEmpty && Set(users.map(\.task.placement.constraints)).count == 1
            && users.allSatisfy { $0.labels[SlotHomes.label] != "false" }
            && replicated.allSatisfy { spec in spec.commonVolumes.contains { $0.folderName == name && !$0.readOnly } }
    }

    private var maySplit: Bool {
        let names = Set(users.map(\.name))
        let free = users.filter { spec in
            let partners = Affinity.with.names(in: spec.labels).flatMap(spec.namesakes)
            return spec.mode != .global && spec.mode != .globalJob && names.isDisjoint(with: partners)
        }
        guard let only = free.first, free.count == 1 else { return !free.isEmpty }
        if only.labels[SlotHomes.label] != nil || only.task.placement.maxReplicasPerNode == 1 { return false }
        switch only.mode {
        case .replicated(let count), .replicatedJob(let count, _): return count > 1 || only.isAutoscaled
        case .global, .globalJob: return false
        }
    }

    var notice: String {
        "each node has its own volume \(name), so tasks of \(users.map(\.name).joined(separator: ", ")) on different nodes "
            + "do not see the same files. To share them, constrain the tasks to one node, or use network storage"
    }

    /// The deployed services with common volumes whose tasks run on several nodes.
    private static func spreadServices(of survey: StackSurvey, _ engine: EngineClient) async -> Set<String> {
        let names = survey.plan.services.map(\.spec).filter { !$0.commonVolumes.isEmpty }.map(\.name)
        let services = survey.deployed.filter { service in
            names.contains(service.Spec.Name ?? "") && service.Spec.Mode?.Replicated?.Replicas ?? 0 > 1
        }
        guard !services.isEmpty, let filters = try? EngineClient.filters(services.map { ("service", $0.ID) }),
            let tasks = try? await engine.get(["tasks"], filters, as: [Docker.Task].self)
        else { return [] }
        let spread = services.filter { service in
            let running = tasks.filter { $0.ServiceID == service.ID && $0.Status.State == "running" }
            return Set(running.compactMap(\.NodeID)).count > 1
        }
        return Set(spread.compactMap(\.Spec.Name))
    }

    /// Names the shared volumes whose users' constraints allow more than one node.
    static func notices(for survey: StackSurvey, _ engine: EngineClient) async -> [String] {
        let volumes = all(in: survey.plan.services.map(\.spec), spread: await spreadServices(of: survey, engine))
        // The trial of a global service with the same constraints lists the nodes that they allow.
        var probes: [[Constraint]: ServiceSpec] = [:]
        for user in volumes.flatMap(\.users) where probes[user.task.placement.constraints] == nil {
            var probe = ServiceSpec(
                name: "shared-volume-trial-\(probes.count)",
                task: TaskSpec(container: ContainerSpec(image: user.task.container.image)))
            probe.mode = .global
            probe.task.placement.constraints = user.task.placement.constraints
            probes[user.task.placement.constraints] = probe
        }
        let outcomes = await engine.placementTrial(of: Array(probes.values))
        return volumes.filter { volume in
            let names = volume.users.compactMap { probes[$0.task.placement.constraints]?.name }
            let found = names.compactMap { outcomes[$0] }
            return found.contains { $0.Tasks > 1 } || Set(found.flatMap { $0.Nodes.keys }).count > 1
        }.map(\.notice)
    }
}

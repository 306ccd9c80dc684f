import ClusterModel
import DockerSchema
import Primitives
import SwarmClient

/// Names the services for which a drain waits, and those that lose most of their replicas at once. Tasks on nodes that
/// are drained already count as lost.
enum MajorityNotice {
    /// Must be called before the nodes are drained.
    static func lines(draining names: [String], _ engine: EngineClient) async throws -> [String] {
        let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
        var chosen: Set<String> = []
        for name in names {
            chosen.insert(try await engine.get(["nodes", try await engine.nodeName(name)], as: Docker.Node.self).ID)
        }
        // The managers' counts leave out the tasks on down nodes.
        let leaving = nodes.filter {
            $0.Status.State != "down" && (chosen.contains($0.ID) || $0.Spec.Availability == "drain")
        }
        var tasks: [Docker.Task] = []
        for node in leaving {
            tasks += try await engine.get(
                ["tasks"], try EngineClient.filters([("node", node.ID)]), as: [Docker.Task].self)
        }
        let services = try await engine.get(["services"], [("status", "true")], as: [Docker.Service].self)
        return lines(tasks, services, draining: chosen)
    }

    /// - Parameters:
    ///   - tasks: the tasks on all nodes that are or will be drained.
    ///   - nodes: the IDs of the nodes that this command drains.
    static func lines(
        _ tasks: [Docker.Task], _ services: [Docker.Service], draining nodes: Set<String>
    ) -> [String] {
        let ready = tasks.filter { $0.Status.State == "running" && $0.Status.ContainerStatus?.Ready != false }
        let byService = Dictionary(grouping: ready, by: \.ServiceID)
        var (delayed, weakened): ([String], [String]) = ([], [])
        for service in services {
            guard service.wantedReplicas > 0, service.ServiceStatus != nil,
                let leaving = byService[service.ID], leaving.contains(where: { nodes.contains($0.NodeID ?? "") })
            else { continue }
            let members = service.members(among: services)
            let wanted = members.reduce(0) { $0 + $1.wantedReplicas }
            let away = members.reduce(0) { sum, member in
                let staying =
                    Int(clamping: member.ServiceStatus?.RunningTasks ?? 0) - (byService[member.ID]?.count ?? 0)
                return sum + max(0, member.wantedReplicas - max(0, staying))
            }
            let name = service.Spec.Name ?? service.ID
            // ``DrainNotice`` names a service whose tasks are all on one node.
            let isOnOneNode = leaving.count >= wanted && Set(leaving.map(\.NodeID)).count == 1
            if isOnOneNode, service.writesOnlyToBinds { continue }
            if let budget = service.disruptionBudget, away > budget {
                delayed.append("\(name) (\(budget) of \(wanted))")
                continue
            }
            let startsFirst = service.Spec.UpdateConfig?.Order == "start-first" && service.volumeTie([]) != .firm
            if away * 2 > wanted, !isOnOneNode, !startsFirst { weakened.append("\(name) (\(away) of \(wanted))") }
        }
        var lines: [String] = []
        if !delayed.isEmpty {
            lines.append(
                "delayed, so that no more replicas are away at a time than in an update: "
                    + delayed.sorted().joined(separator: ", ")
                    + ". The others run on for \(DrainDelay.timeout.inWords), "
                    + "or up to \(DrainDelay.startTimeout.inWords) while a replica is moving or starting, and then stop "
                    + "anyway (`service update --update-parallelism 0` ends the delay)")
        }
        if !weakened.isEmpty {
            lines.append(
                "without most of their replicas until the next tasks serve: "
                    + weakened.sorted().joined(separator: ", ")
                    + " (drain one node at a time if they need a majority)")
        }
        return lines
    }
}

extension Docker.Service {
    fileprivate var wantedReplicas: Int { Int(clamping: Spec.Mode?.Replicated?.Replicas ?? 0) }

    fileprivate var writesOnlyToBinds: Bool {
        let mounts = Spec.TaskTemplate?.ContainerSpec?.Mounts ?? []
        return mounts.contains { $0.mountType == "bind" && $0.ReadOnly != true }
            && !mounts.contains { $0.mountType == "volume" }
    }

    /// The services of its ``MemberGroup``, or only itself.
    fileprivate func members(among services: [Docker.Service]) -> [Docker.Service] {
        guard Spec.Labels?[MemberGroup.label] != nil else { return [self] }
        return services.filter { other in
            [MemberGroup.label, ClusterTask.stackLabel].allSatisfy { other.Spec.Labels?[$0] == Spec.Labels?[$0] }
        }
    }
}

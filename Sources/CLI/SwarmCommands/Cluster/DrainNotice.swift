import ClusterModel
package import DockerSchema
package import SwarmClient

/// Warns about services that a drain interrupts, because all their tasks stop on the node before the replacements
/// start.
package enum DrainNotice {
    /// Prints the warnings, if any. Must be called before the nodes are drained.
    static func show(of nodes: [String], _ engine: EngineClient) async {
        do {
            for node in nodes { if let notice = try await ownText(of: node, engine) { Console.error(notice) } }
            for line in try await MajorityNotice.lines(draining: nodes, engine) { Console.error(line) }
        } catch {
            // Not fatal: the node may need draining because the cluster barely responds.
            Console.error("cannot tell which services the drain interrupts: \(error)")
        }
    }

    /// Returns the warning; nil if no service is affected. Must be called before the node is drained.
    package static func text(of node: String, _ engine: EngineClient) async throws -> String? {
        let own = try await ownText(of: node, engine)
        let lines = (own.map { [$0] } ?? []) + (try await MajorityNotice.lines(draining: [node], engine))
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    /// The part of the warning that does not depend on other nodes.
    private static func ownText(of node: String, _ engine: EngineClient) async throws -> String? {
        let name = try await engine.nodeName(node)
        let filters = try EngineClient.filters([("node", name), ("desired-state", "running")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        let moves: [Docker.DrainMove]
        do {
            moves = try await engine.get(["swarm", "volumes", "drain"], [("node", name)])
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // An older daemon moves no volumes.
            moves = []
        }
        return text(tasks, services, try await engine.servicesWithVolumes(), moves: moves)
    }

    /// - Parameter keepers: IDs of services with anonymous volumes.
    package static func text(
        _ tasks: [Docker.Task], _ services: [Docker.Service], _ keepers: Set<String> = [],
        moves: [Docker.DrainMove] = []
    ) -> String? {
        let running = tasks.filter { $0.Status.State == "running" }.compactMap(\.ServiceID)
        let counts = Dictionary(running.map { ($0, UInt64(1)) }, uniquingKeysWith: +)
        let moving = Set(moves.map(\.ServiceID))
        let replicated = services.filter {
            counts[$0.ID] != nil && $0.Spec.Mode?.Replicated != nil && !moving.contains($0.ID)
        }
        func isStaying(_ service: Docker.Service) -> Bool { service.volumeTie(keepers) == .firm }
        let staying = replicated.filter(isStaying)
        let bound = services.filter {
            counts[$0.ID] != nil && $0.mayStayWithFolder && !staying.map(\.ID).contains($0.ID)
        }
        let interrupted = replicated.filter { service in
            let wanted = service.Spec.Mode?.Replicated?.Replicas ?? 1
            return counts[service.ID, default: 0] >= wanted && service.Spec.UpdateConfig?.Order != "start-first"
                && !isStaying(service) && !service.mayStayWithFolder
        }
        var lines: [String] = []
        if !interrupted.isEmpty {
            // Two tasks at once can destroy the files on a share.
            let writers = interrupted.filter { service in
                (service.Spec.TaskTemplate?.ContainerSpec?.Mounts ?? []).contains {
                    $0.ReadOnly != true && ["bind", "volume"].contains($0.mountType)
                        && WrittenStore.mayHoldData($0.Source ?? "")
                }
            }
            let exception = writers.isEmpty ? "" : "; that can damage the data of \(names(writers))"
            lines.append(
                "interrupted until the next task serves: \(names(interrupted)) "
                    + "(with `service update --update-order start-first`, tasks start elsewhere first\(exception))")
        }
        if !moves.isEmpty {
            let texts = moves.map { move in
                "\(names(services.filter { $0.ID == move.ServiceID })) (\(move.Volumes.joined(separator: ", ")))"
            }
            lines.append(
                "moving with their volumes, and restarted once those are copied: \(texts.sorted().joined(separator: ", ")). "
                    + "Keep the node up until `swarmctl volume ls --cluster` shows them elsewhere; "
                    + "if no node can take one, its task stops")
        }
        if !bound.isEmpty {
            lines.append(
                "stopped until the node takes tasks again, unless another node has their folders: \(names(bound))")
        }
        if !staying.isEmpty {
            lines.append(
                "stopped until the node takes tasks again, since they stay with their volumes: \(names(staying)) "
                    + "(`swarmctl volume move VOLUME NODE` moves a volume with its tasks)")
        }
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    private static func names(_ services: [Docker.Service]) -> String {
        services.map { $0.Spec.Name ?? $0.ID }.sorted().joined(separator: ", ")
    }
}

extension Docker.Service {
    fileprivate var mayStayWithFolder: Bool {
        guard Spec.Mode?.Replicated != nil, Spec.Labels?[SlotHomes.label] != "false" else { return false }
        let binds = (Spec.TaskTemplate?.ContainerSpec?.Mounts ?? []).filter { $0.mountType == "bind" }
        let marked = (Spec.Labels?[ServiceSpec.createdBindsLabel] ?? "").split(separator: ":").map(String.init)
        return binds.contains { bind in
            let target = (bind.Target ?? "").plainPath
            return WrittenStore.mayHoldData(bind.Source ?? "")
                && (marked.contains(target) || ClusterModel.ContainerSpec(image: "").hasDatabaseFiles(at: target))
        }
    }
}

import ClusterModel
package import DockerSchema
package import SwarmClient

/// Names the services that a drain stops or interrupts.
package enum DrainNotice {
    /// Prints the warnings, if any. Must be called before the nodes are drained.
    ///
    /// - Parameter asks: whether a user at a terminal must confirm that services stop.
    package static func show(of nodes: [String], asks: Bool, _ engine: EngineClient) async throws {
        var stops: [Docker.DrainStop] = []
        do {
            stops = try await self.stops(of: nodes, engine)
            for node in nodes { if let notice = try await ownText(of: node, stops, engine) { Console.error(notice) } }
            for line in try await MajorityNotice.lines(draining: nodes, engine) { Console.error(line) }
        } catch {
            // Not fatal: the node may need draining because the cluster barely responds.
            Console.error("cannot tell which services the drain interrupts: \(error)")
        }
        if asks, !stops.isEmpty, LocalTerminal.isInput, try !Console.confirms("Drain anyway? [y/N] ") {
            throw CommandFailure("nothing was changed")
        }
    }

    private static func stops(of nodes: [String], _ engine: EngineClient) async throws -> [Docker.DrainStop] {
        var names: [String] = []
        for node in nodes { names.append(try await engine.nodeName(node)) }
        do {
            return try await engine.get(["swarm", "volumes", "stops"], [("nodes", names.joined(separator: ","))])
        } catch let failure as CommandFailure where failure.isUnknownRoute {
            // For 0.9.0: its daemon lacks the route.
            return []
        }
    }

    /// Returns the warning; nil if no service is affected. Must be called before the node is drained.
    package static func text(of node: String, _ engine: EngineClient) async throws -> String? {
        let own = try await ownText(of: node, try await stops(of: [node], engine), engine)
        let lines = (own.map { [$0] } ?? []) + (try await MajorityNotice.lines(draining: [node], engine))
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    /// The part of the warning that does not depend on other nodes.
    private static func ownText(of node: String, _ stops: [Docker.DrainStop], _ engine: EngineClient) async throws
        -> String?
    {
        let name = try await engine.nodeName(node)
        let filters = try EngineClient.filters([("node", name), ("desired-state", "running")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        let moves: [Docker.DrainMove] = try await engine.get(["swarm", "volumes", "drain"], [("node", name)])
        var dismissed: Set<String> = []
        // Without the list, the notice only names more folders.
        if services.contains(where: { !$0.unheldFolders.isEmpty }),
            let list = try? await engine.get(["swarm", "problems"], as: Docker.ProblemList.self)
        {
            dismissed = Set((list.Advice ?? []).filter(\.Dismissed).map(\.ID))
        }
        return text(
            tasks, services, try await engine.servicesWithVolumes(), moves: moves, stops: stops, dismissed: dismissed)
    }

    /// - Parameters:
    ///   - keepers: IDs of services with anonymous volumes.
    ///   - dismissed: IDs of advice.
    package static func text(
        _ tasks: [Docker.Task], _ services: [Docker.Service], _ keepers: Set<String> = [],
        moves: [Docker.DrainMove] = [], stops: [Docker.DrainStop] = [], dismissed: Set<String> = []
    ) -> String? {
        let running = tasks.filter { $0.Status.State == "running" }.compactMap(\.ServiceID)
        let counts = Dictionary(running.map { ($0, UInt64(1)) }, uniquingKeysWith: +)
        var lines: [String] = stops.compactMap { stop in
            let own = services.filter { $0.ID == stop.ServiceID && tasks.map(\.ServiceID).contains($0.ID) }
            return own.isEmpty ? nil : "service \(names(own)) stops: \(stop.Reason)"
        }.sorted()
        let services = services.filter { !stops.map(\.ServiceID).contains($0.ID) }
        let moves = moves.filter { !stops.map(\.ServiceID).contains($0.ServiceID) }
        let moving = Set(moves.map(\.ServiceID))
        let replicated = services.filter {
            counts[$0.ID] != nil && $0.Spec.Mode?.Replicated != nil && !moving.contains($0.ID)
        }
        func isStaying(_ service: Docker.Service) -> Bool {
            service.volumeTie(keepers) == .firm && (keepers.contains(service.ID) || !service.hasOnlyBinds)
        }
        let staying = replicated.filter(isStaying)
        let bound = services.filter {
            guard let count = counts[$0.ID], count < $0.Spec.Mode?.Replicated?.Replicas ?? 1 else { return false }
            return $0.mayStayWithFolder && !staying.map(\.ID).contains($0.ID)
        }
        let interrupted = replicated.filter { service in
            let wanted = service.Spec.Mode?.Replicated?.Replicas ?? 1
            return counts[service.ID, default: 0] >= wanted && service.Spec.UpdateConfig?.Order != "start-first"
                && !isStaying(service)
        }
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
                    + "(with `service update --update-order start-first`, tasks start elsewhere first, "
                    + "without what the old ones save at their stop\(exception))")
        }
        if !moves.isEmpty {
            let texts = moves.map { move in
                "\(names(services.filter { $0.ID == move.ServiceID })) (\(move.Volumes.joined(separator: ", ")))"
            }
            lines.append(
                "moving with their volumes, and restarted once those are copied: \(Set(texts).sorted().joined(separator: ", ")). "
                    + "Keep the node up until `swarmctl volume ls --cluster` shows them elsewhere; "
                    + "if no node can take one, its task stops")
        }
        if !bound.isEmpty {
            lines.append(
                "stopped until the node takes tasks again, unless another node has their folders: \(names(bound))")
        }
        let leaving = services.filter { counts[$0.ID] != nil && !staying.map(\.ID).contains($0.ID) }
        let folders = leaving.compactMap { service -> String? in
            let name = names([service])
            let paths = service.unheldFolders.filter {
                !dismissed.contains("other-folder/" + BoundFolder.adviceSubject(service: name, path: $0))
            }
            return paths.isEmpty ? nil : "\(name) (\(paths.joined(separator: ", ")))"
        }
        if !folders.isEmpty {
            lines.append(
                "a drain copies no bound files, so these may start on another node's older ones of the same path: "
                    + "\(folders.sorted().joined(separator: ", ")). `swarmctl status` then names each such start")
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

extension Docker.Mount {
    /// See ``ClusterModel/Mount/hostPath``.
    fileprivate var hostPath: String? {
        guard let driver = VolumeOptions?.DriverConfig else { return mountType == "bind" ? Source : nil }
        return VolumeDefinition(driver: driver.Name ?? "", options: driver.Options ?? [:]).hostPath
    }
}

extension Docker.Service {
    /// The binds that may have data, unless the service has opted out of staying with them.
    private var dataBinds: [Docker.Mount] {
        guard Spec.Mode?.Replicated != nil, Spec.Labels?[SlotHomes.label] != "false" else { return [] }
        return (Spec.TaskTemplate?.ContainerSpec?.Mounts ?? []).filter {
            WrittenStore.mayHoldData($0.hostPath ?? "")
        }
    }

    fileprivate var hasOnlyBinds: Bool {
        let mounts: [Docker.Mount] = Spec.TaskTemplate?.ContainerSpec?.Mounts ?? []
        let types: [String?] = mounts.map { $0.hostPath == nil ? $0.mountType : "bind" }
        return types.contains("bind") && !types.contains("volume")
    }

    private var isSticky: Bool { Spec.Labels?[SlotHomes.label] == "true" }

    /// The sources of the writable binds of several replicas, except for those of databases, which wait for an equal copy.
    fileprivate var unheldFolders: [String] {
        guard Spec.Mode?.Replicated?.Replicas ?? 1 > 1, !isSticky else { return [] }
        let written = dataBinds.filter {
            $0.ReadOnly != true && $0.hostPath?.contains(".Node.") != true
                && !ClusterModel.ContainerSpec(image: "").hasDatabaseFiles(at: ($0.Target ?? "").plainPath)
        }
        return Set(written.compactMap { $0.hostPath?.plainPath }).sorted()
    }

    fileprivate var mayStayWithFolder: Bool {
        let marked = (Spec.Labels?[ServiceSpec.createdBindsLabel] ?? "").split(separator: ":").map(String.init)
        return dataBinds.contains { bind in
            let target = (bind.Target ?? "").plainPath
            return isSticky && bind.ReadOnly != true || marked.contains(target)
                || ClusterModel.ContainerSpec(image: "").hasDatabaseFiles(at: target)
        }
    }
}

import ClusterModel
import DockerSchema
import Primitives
import StackClient
package import SwarmClient

/// Says which volumes leave the cluster with a node, and on which data their services continue.
package enum RemovalNotice {
    /// Prints the warning, if any. Must be called before the node is removed.
    package static func show(of node: String, isForced: Bool, _ engine: EngineClient) async {
        do {
            let found = try await engine.get(["nodes", try await engine.nodeName(node)], as: Docker.Node.self)
            // The daemon refuses to remove these.
            if found.Spec.Role == "manager" || found.Status.State == "ready" && !isForced { return }
            if let notice = try await text(of: found, engine) { Console.error(notice) }
        } catch let failure as CommandFailure where failure.httpStatus == 400 || failure.httpStatus == 404 {
            // The removal reports an ambiguous or unknown name.
        } catch {
            // Not fatal: the node may need removing because the cluster barely responds.
            Console.error("cannot tell which volumes are lost with \(node): \(error)")
        }
    }

    /// Names the volumes of this node's tasks. A worker knows nothing about other nodes' data.
    package static func ofLeaving(_ engine: EngineClient) async -> String? {
        guard let filters = try? EngineClient.filters([("label", "com.docker.swarm.task.id")]),
            let tasks = try? await engine.get(
                ["containers", "json"], filters + [("all", "1")], as: [Docker.ContainerSummary].self),
            let list = try? await engine.get(["volumes"], as: Docker.VolumeList.self)
        else { return nil }
        let mounted = Set(tasks.flatMap(\.Mounts).compactMap(\.Name))
        let names = list.Volumes.filter { volume in
            guard volume.Driver == "local", volume.Options?.isEmpty != false else { return false }
            if volume.Status?.keys.contains("Moved") == true { return false }
            if volume.Labels?[OwnLabel.expires.name] != nil { return false }
            return mounted.contains(volume.Name) || volume.Labels?[OwnLabel.asideOf.name] != nil
                || volume.Labels?[OwnLabel.copy.name] == "complete"
        }.map(\.Name).sorted()
        if names.isEmpty { return nil }
        return "volumes and copies that leave the cluster with this node: \(names.joined(separator: ", ")). "
            + "On a manager, `swarmctl volume use SERVICE` lists the data that is left"
    }

    private static func text(of node: Docker.Node, _ engine: EngineClient) async throws -> String? {
        let filters = try EngineClient.filters([("desired-state", "running"), ("desired-state", "ready")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        let name = node.Description?.Hostname ?? node.ID
        var volumes = Docker.ClusterVolumeList()
        var doubt: String?
        do {
            volumes = try await engine.clusterVolumes(.stored)
        } catch {
            doubt = "cannot tell whether standby copies take over from \(name): \(error)"
        }
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        let keepers = try await engine.servicesWithVolumes()
        let mounts = try await engine.slotVolumes()
        let isUp = node.Status.State == "ready"
        let lines = [doubt, text(name, id: node.ID, tasks, services, volumes, keepers, mounts: mounts, isUp: isUp)]
            .compactMap {
                $0
            }
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    /// - Parameters:
    ///   - list: the volumes of all nodes.
    ///   - keepers: IDs of services with anonymous volumes.
    static func text(
        _ node: String, id: String, _ tasks: [Docker.Task], _ services: [Docker.Service],
        _ list: Docker.ClusterVolumeList = .init(), _ keepers: Set<String> = [], mounts: [Docker.SlotVolume] = [],
        isUp: Bool = false, now: Timestamp = LocalTime.now
    ) -> String? {
        var lines: [String] = []
        var lost = list.Volumes.filter { $0.NodeID == id }
        var covered: Set<String> = []
        for copy in list.Transfers where [.standby, .copying, .switching].contains(copy.Phase) {
            let copied = lost.filter { $0.TransferID == copy.ID }
            guard let time = copy.DataTime, !copied.isEmpty else { continue }
            covered.formUnion(copied.flatMap(\.Services))
            lost.removeAll(where: copied.contains)
            if isUp, copy.Fault == nil {
                lines.append("the tasks first move to \(copy.Target) with all their writes; if that fails,")
            }
            lines.append(
                "the standby copy on \(copy.Target) takes over, with the data of \(LocalTime.text(time, now: now)) (\(Humanize.ago(time, now: now).lowercasedFirst)), "
                    + "once the tasks on \(node) must have stopped: " + copy.Volumes.joined(separator: ", "))
        }
        let takenOver = covered
        // The list lacks the volume that a move has left on its source. No task starts on that by itself.
        func isUsable(_ found: Docker.SlotCandidate) -> Bool {
            found.Kind == .volume
                && (list.Volumes.isEmpty
                    || list.Volumes.contains { $0.NodeID == found.NodeID && $0.Name == found.Name })
        }
        if !lost.isEmpty {
            lines.append("volumes that leave the cluster with \(node): \(lost.map(\.Name).joined(separator: ", "))")
        }
        for mount in mounts
        where mount.NodeID == id && lost.contains(where: { $0.Name == mount.Volume })
            || mount.NodeID == id && !covered.contains(mount.Service)
        {
            let left = remains(of: mount, without: id)
            let waits = mount.Protected == true
            if left.isEmpty, !waits { continue }
            covered.insert(mount.Service)
            // Such as the volume of a machine that has left and joined again.
            if waits, let same = left.first(where: { isUsable($0) && $0.Relation == .same }) {
                lines.append(
                    "\(mount.slotName) continues by itself with the same data on \(same.Node), if it may run there")
                continue
            }
            lines += choices(left, usable: waits ? 0 : left.count(where: isUsable), for: mount, without: node, now: now)
        }
        for mount in mounts where mount.NodeID == nil && !takenOver.contains(mount.Service) {
            // A slot that has not run yet goes by names: it waits if only copies and aside volumes are left.
            let holders = mount.Candidates.filter(isUsable).map(\.NodeID)
            let left = mount.Candidates.filter { $0.NodeID != id && $0.ExpiresAt == nil }
            guard holders == [id], !left.isEmpty else { continue }
            covered.insert(mount.Service)
            lines += choices(left, usable: 0, for: mount, without: node, now: now)
        }
        for mount in mounts where mount.NodeID != id {
            for found in mount.Candidates where found.NodeID == id && found.Kind == .copy {
                lines.append(
                    "the standby copy of \(found.Name) leaves the cluster with \(node)"
                        + (mount.Missing ? ", although \(mount.slotName) waits for that data" : ""))
            }
        }
        for volume in lost {
            guard let time = volume.Backup?.SavedAt else { continue }
            lines.append(
                "the last backup of \(volume.Name) is from \(LocalTime.text(time, now: now)): "
                    + "`swarmctl volume use \(volume.Services.first ?? "SERVICE")` lists it")
        }
        let waiting = Set(
            tasks.filter { $0.Status.cause == .volumeNodeUnavailable && $0.Status.causeSubject == node }.compactMap(
                \.ServiceID))
        let present = Set(tasks.filter { $0.NodeID == id }.compactMap(\.ServiceID))
        let elsewhere = Set(tasks.filter { $0.NodeID != id }.compactMap(\.ServiceID))
        let tied = services.filter { service in
            let tie = present.contains(service.ID) ? service.volumeTie(keepers) : .none
            return waiting.contains(service.ID) || tie == .firm || tie == .preferred && !elsewhere.contains(service.ID)
        }
        let names = Set(tied.map { $0.Spec.Name ?? $0.ID }).subtracting(covered).sorted()
        lines += fates(of: names, losing: lost, on: node, others: list.Volumes.filter { $0.NodeID != id })
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    /// The data of the mount's lineage on other nodes. While there is any, its task does not start empty.
    private static func remains(of mount: Docker.SlotVolume, without node: String) -> [Docker.SlotCandidate] {
        mount.Candidates.filter {
            $0.NodeID != node && $0.ExpiresAt == nil && $0.Relation != nil && $0.Relation != .unrelated
                && ($0.Kind != .volume || $0.Name == mount.Volume)
        }
    }

    /// - Parameter usable: how many of them the task may start on without a user's choice.
    private static func choices(
        _ left: [Docker.SlotCandidate], usable: Int, for mount: Docker.SlotVolume, without node: String, now: Timestamp
    ) -> [String] {
        if left.isEmpty {
            return [
                "\(mount.slotName) waits until you restore its data at \(mount.Target), or give it up with "
                    + "`swarmctl volume use \(mount.slotName) --empty`"
            ]
        }
        let rest = "left of its data at \(mount.Target)"
        let loss = "loses the writes that only \(node) has, and continues by itself with"
        let fate =
            switch usable {
            case 0: "waits until you choose from what is \(rest)"
            case 1: "\(loss) the volume that is \(rest)"
            default: "\(loss) the latest volume that is \(rest), or waits if their histories differ"
            }
        return ["\(mount.slotName) \(fate):"]
            + left.map { found in
                "  \(found.summary)\(found.Time.map { ", of " + LocalTime.text($0, now: now) } ?? ""): "
                    + "`swarmctl volume use \(mount.slotName) \(found.Node)/\(found.Name)`"
            }
    }

    /// Says on which data the services start. The scheduler prefers any volume of the right name to an empty one.
    private static func fates(
        of services: [String], losing lost: [Docker.ClusterVolume], on node: String, others: [Docker.ClusterVolume]
    ) -> [String] {
        var lines: [String] = []
        var emptied: [String] = []
        for service in services {
            let names = Set(lost.filter { $0.Services.contains(service) }.map(\.Name))
            let namesakes = others.filter { names.contains($0.Name) }.map { "\($0.Node)/\($0.Name)" }.sorted()
            if namesakes.isEmpty {
                emptied.append(service)
                continue
            }
            lines.append(
                "\(service) starts on other data, in a volume of the same name (\(namesakes.joined(separator: ", "))), "
                    + "or with an empty one if it may not run there")
        }
        if emptied.isEmpty { return lines }
        return lines + [
            "starting elsewhere with empty volumes, since theirs stay on \(node): \(emptied.joined(separator: ", "))"
        ]
    }
}

import ClusterModel
import DockerSchema
import SwarmClient
import SwarmCommands

/// Decides whether stacks can return to Docker, and what they would lose. Pure.
struct ReturnPlan {
    /// Reasons for which the return cannot work.
    private(set) var obstacles: [String] = []
    /// Changes made in this cluster that Docker does not get. `--force` accepts them.
    private(set) var losses: [String] = []

    /// - Parameter companions: all stacks that the command returns.
    init(_ record: MigrationRecord, _ sides: SpecTranslation, companions: Set<String>, splitsNetworks: Bool) {
        let (docker, here) = (sides.docker, sides.here)
        let services = here.services.filter { record.stacks.contains($0.migrationStack) }
        obstacles = here.ties(of: Set(record.stacks), ignoring: companions.subtracting(record.stacks))
            .compactMap {
                record.compose == nil ? $0.obstacle(splitsNetworks: splitsNetworks) : "\($0): separate them first"
            }
        obstacles +=
            record.compose?.obstaclesToReturn(sides)
            ?? record.services.filter { entry in !entry.isFinished && !docker.services.contains { $0.ID == entry.id } }
            .map { "Docker's service \($0.name) was removed" }
        for volume in record.volumes { check(volume, sides) }
        for service in services {
            for node in Set(here.liveTasks(of: service.ID).compactMap(\.NodeID)).sorted() {
                check(service, on: node, record, here)
            }
            guard let changed = Self.changes(of: service, record, sides) else {
                losses.append("service \(service.name) does not exist on Docker, and would be removed")
                continue
            }
            if changed.isEmpty { continue }
            losses.append("service \(service.name) would get Docker's former " + changed.joined(separator: ", "))
        }
    }

    /// The reasons against finishing an interrupted return. Docker's data was copied aside when it began, so whatever
    /// Docker's services have written since would be lost.
    static func overwrites(_ record: MigrationRecord, _ docker: MigrationCluster) -> [String] {
        let running = docker.projectContainers.filter(\.State.Running).map(\.serviceName)
        return record.services.filter { entry in
            !entry.homes.isEmpty && (running.contains(entry.name) || !docker.liveTasks(of: entry.id).isEmpty)
        }.map { entry in
            "service \(entry.name) was started on Docker during the return, and its volumes would be overwritten: "
                + "save what it has written, and repeat with --force"
        }
    }

    private mutating func check(_ volume: MigrationRecord.Volume, _ sides: SpecTranslation) {
        let (host, dockerHost) = (sides.here.hostname(volume.place.here), sides.docker.hostname(volume.place.docker))
        if sides.docker.machines[volume.place.docker] == nil {
            let fault = sides.docker.faults[volume.place.docker] ?? "it has left the swarm"
            obstacles.append("Docker's node \(dockerHost) must get the volume \(volume.dockerName), but \(fault)")
        }
        guard let machine = sides.here.machines[volume.place.here] else {
            let fault = sides.here.faults[volume.place.here] ?? "it has left the cluster"
            return obstacles.append("node \(host) had the volume \(volume.name), but \(fault)")
        }
        if machine.volume(volume.name).map({ $0.Labels?[OwnLabel.copy.name] != nil }) != false {
            obstacles.append(
                "volume \(volume.name) is no longer on node \(host). If it has moved, run "
                    + "`swarmctl volume move \(volume.name) \(host)`")
        }
        for container in machine.containers
        where container.serviceID == nil && container.hasProcesses && container.mounts(volume: volume.name) {
            obstacles.append("container \(container.shownName) on \(host) uses the volume \(volume.name): stop it")
        }
    }

    private mutating func check(
        _ service: Docker.Service, on node: String, _ record: MigrationRecord, _ here: MigrationCluster
    ) {
        let host = here.hostname(node)
        if here.nodes.first(where: { $0.ID == node })?.Status.State != "ready" {
            obstacles.append("node \(host) is down, and may still run \(service.name): start it, or remove the node")
        }
        for mount in service.Spec.namedVolumes {
            let driver = mount.VolumeOptions?.DriverConfig
            guard ["", "local"].contains(driver?.Name ?? ""), (driver?.Options ?? [:]).isEmpty else { continue }
            let names = here.volumeNames(of: mount, service, host: host)
            let present = names.filter { names.count == 1 || here.machines[node]?.volume($0) != nil }
            for name in present where !record.volumes.contains(where: { $0.place.here == node && $0.name == name }) {
                losses.append("volume \(name) on \(host) did not come from Docker, and would stay here")
            }
        }
    }

    /// - Returns: nil for a service that Docker lacks.
    private static func changes(of service: Docker.Service, _ record: MigrationRecord, _ sides: SpecTranslation)
        -> [String]?
    {
        if let compose = record.compose { return compose.changes(of: service, sides) }
        guard let entry = record.services.first(where: { $0.name == service.name }),
            let original = sides.docker.services.first(where: { $0.ID == entry.id }),
            let spec = try? sides.spec(original.Spec, entry, placeholder: { _, name in name })
        else { return nil }
        return changes(from: spec, to: service.Spec)
    }

    /// Names the settings that differ, among those on which the data or its format may depend.
    private static func changes(from former: Docker.ServiceSpec, to current: Docker.ServiceSpec) -> [String] {
        func settings(_ spec: Docker.ServiceSpec) -> [(name: String, values: [String])] {
            let container = spec.TaskTemplate?.ContainerSpec
            return [
                ("image", [TaggedImage(spec.imageName).name]),
                ("command", (container?.Command ?? []) + (container?.Args ?? [])),
                ("variables", (container?.Env ?? []).sorted()),
                ("volumes", spec.namedVolumes.compactMap(\.Source).sorted()),
                ("secrets", (container?.Secrets ?? []).compactMap(\.SecretName).sorted()),
                ("configs", (container?.Configs ?? []).compactMap(\.ConfigName).sorted()),
            ]
        }
        var changed = zip(settings(former), settings(current)).filter { $0.values != $1.values }.map(\.0.name)
        let digests = [former, current].compactMap { TaggedImage($0.imageName).digest }
        if Set(digests).count > 1, !changed.contains("image") { changed.insert("image", at: 0) }
        return changed
    }
}

import ClusterModel
import DockerSchema
import SwarmClient

/// Decides whether stacks can return to Docker, and what they would lose. Pure.
struct ReturnPlan {
    /// Reasons for which the return cannot work.
    private(set) var obstacles: [String] = []
    /// Changes made in this cluster that Docker does not get. `--force` accepts them.
    private(set) var losses: [String] = []

    /// - Parameter companions: all stacks that the command returns.
    init(_ record: MigrationRecord, _ sides: SpecTranslation, companions: Set<String>, splitsNetworks: Bool) {
        let here: MigrationCluster = sides.here
        let rules: any SourceRules = record.rules
        let services = here.services.filter { record.stacks.contains($0.migrationStack) }
        obstacles = here.ties(of: Set(record.stacks), ignoring: companions.subtracting(record.stacks))
            .compactMap { rules.obstacle($0, splitsNetworks: splitsNetworks) }
        obstacles += rules.obstaclesToReturn(sides)
        for volume in record.volumes { check(volume, sides) }
        for service in services {
            for node in Set(here.liveTasks(of: service.ID).compactMap(\.NodeID)).sorted() {
                check(service, on: node, record, here)
            }
            guard let changed = rules.changes(of: service, sides) else {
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
}

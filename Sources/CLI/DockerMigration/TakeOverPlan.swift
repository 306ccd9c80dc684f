import DockerSchema
import StackClient
import SwarmClient

/// Decides which services and volumes a take-over moves, what will differ, and what prevents it. Pure.
struct TakeOverPlan {
    private(set) var record: MigrationRecord
    private(set) var notes: [String] = []
    private(set) var obstacles: [String] = []
    /// Docker's services, in the order of `record.services`.
    let services: [Docker.Service]
    private let sides: SpecTranslation
    private var docker: MigrationCluster { sides.docker }

    /// - Parameter moved: the stacks that have a journal.
    init(_ stacks: [String], _ sides: SpecTranslation, moved: Set<String> = [], splitsNetworks: Bool = false) {
        self.sides = sides
        record = MigrationRecord(swarm: sides.docker.id, stacks: stacks.sorted(), renamedNodes: sides.renamedNodes)
        services = sides.docker.services.filter { stacks.contains($0.migrationStack) }
        for stack in record.stacks where !services.contains(where: { $0.migrationStack == stack }) {
            obstacles.append("Docker has no stack \(stack), and no service of that name outside of a stack")
        }
        for tie in docker.ties(of: Set(stacks), ignoring: moved) {
            if let obstacle = tie.obstacle(splitsNetworks: splitsNetworks) {
                obstacles.append(obstacle)
            } else {
                notes.append("\(tie): they no longer reach each other")
            }
        }
        for service in services { add(service) }
        checkPlainContainers()
        var seen: Set<String> = []
        obstacles = obstacles.filter { seen.insert($0).inserted }
        notes = notes.filter { seen.insert($0).inserted }
    }

    /// Returns the services that Docker has not stopped yet, and that have changed or moved since the record was made.
    static func outdatedServices(of record: MigrationRecord, _ sides: SpecTranslation) -> [String] {
        var sides = sides
        sides.renamedNodes = record.renamedNodes
        return TakeOverPlan(record.stacks, sides).record.services.filter { now in
            if now.constraints.contains(MigrationRecord.Service.stopConstraint) { return false }
            guard var then = record.services.first(where: { $0.id == now.id }) else { return true }
            then.running = now.running
            return then != now
        }.map(\.name)
    }

    private mutating func add(_ service: Docker.Service) {
        let (spec, live) = (service.Spec, docker.liveTasks(of: service.ID))
        var entry = MigrationRecord.Service(id: service.ID, name: service.name)
        entry.replicas = spec.Mode?.Replicated.map { $0.Replicas ?? 1 }
        entry.constraints = spec.TaskTemplate?.Placement?.Constraints ?? []
        entry.ports = spec.EndpointSpec?.Ports ?? []
        entry.assignedPorts = entry.ports.map { port in
            guard port.PublishedPort ?? 0 == 0 else { return port }
            return service.Endpoint.Ports?.first {
                ($0.TargetPort, $0.portProtocol, $0.PublishMode) == (
                    port.TargetPort, port.portProtocol, port.PublishMode
                )
                    && !entry.ports.map(\.PublishedPort).contains($0.PublishedPort)
            } ?? port
        }
        entry.running = live.count { $0.isWanted && $0.Status.State == "running" }
        entry.isFinished = isFinished(service)
        check(service, entry)
        for node in Set(live.compactMap(\.NodeID)).sorted() { requireMachine(node, for: service) }
        addVolumes(of: service, to: &entry)
        record.services.append(entry)
    }

    private func isFinished(_ service: Docker.Service) -> Bool {
        if service.Spec.Mode?.ReplicatedJob != nil || service.Spec.Mode?.GlobalJob != nil { return true }
        let tasks = docker.tasks(of: service.ID)
        return ["none", "on-failure"].contains(service.Spec.TaskTemplate?.RestartPolicy?.Condition ?? "")
            && !tasks.isEmpty && tasks.allSatisfy(\.hasEnded) && (service.Spec.EndpointSpec?.Ports ?? []).isEmpty
    }

    private mutating func check(_ service: Docker.Service, _ entry: MigrationRecord.Service) {
        let subject = "service \(service.name)"
        if entry.constraints.contains(MigrationRecord.Service.stopConstraint) {
            obstacles.append(
                "\(subject) was stopped by a take-over of which this cluster has no journal. If it runs nowhere, "
                    + "`docker service rollback \(service.name)` starts it on Docker's data")
        }
        if sides.here.services.contains(where: { $0.name == service.name }) {
            obstacles.append("\(subject) exists here already: remove it")
        }
        if ["updating", "rollback_started"].contains(service.UpdateStatus?.State ?? "") {
            obstacles.append("\(subject) is being updated: wait for the end")
        }
        if entry.isFinished, docker.tasks(of: service.ID).contains(where: { !$0.hasEnded }) {
            obstacles.append("\(subject) is a job that still runs: wait for its end")
        } else if entry.isFinished {
            notes.append(
                "\(subject) has finished, and does not run again: it "
                    + (entry.existsHere ? "gets 0 replicas" : "is not created here"))
        } else if let replicas = entry.replicas, entry.running < replicas {
            notes.append("\(subject) has only \(entry.running) of \(replicas) tasks running on Docker")
        }
        notes += (docker.unsupported[service.ID] ?? []).map { "\(subject): \($0) is not supported, and is left out" }
        for text in entry.constraints where sides.constraint(text) != text {
            notes.append("\(subject): the constraint \(text) becomes \(sides.constraint(text))")
        }
    }

    private mutating func requireMachine(_ node: String, for service: Docker.Service) {
        guard docker.machines[node] == nil else { return }
        obstacles.append(
            "Docker's node \(docker.hostname(node)) may have tasks or data of \(service.migrationStack), but "
                + (docker.faults[node] ?? "it was not reached"))
    }

    // MARK: Volumes

    /// Returns the nodes whose volumes are current: those of the tasks, else that of the last task, else all.
    private func dataNodes(of service: Docker.Service) -> [String] {
        let live = docker.liveTasks(of: service.ID).compactMap(\.NodeID)
        if !live.isEmpty { return Set(live).sorted() }
        let ran = docker.tasks(of: service.ID).filter { task in
            task.Status.ContainerStatus?.ContainerID?.isEmpty == false && docker.nodes.contains { $0.ID == task.NodeID }
        }
        if hasOneReplica(service), let last = ran.max(by: { $0.CreatedAt < $1.CreatedAt })?.NodeID { return [last] }
        return docker.nodes.map(\.ID).sorted()
    }

    private func hasOneReplica(_ service: Docker.Service) -> Bool { service.Spec.Mode?.Replicated?.Replicas == 1 }

    private mutating func addVolumes(of service: Docker.Service, to entry: inout MigrationRecord.Service) {
        let nodes = dataNodes(of: service)
        var homes: Set<String> = []
        for mount in service.Spec.namedVolumes {
            let holders = addVolumes(of: mount, service, on: nodes, to: &entry)
            homes.formUnion(holders)
            if holders.count > 1, mount.Source?.contains(".Task.Slot") == true {
                obstacles.append(
                    "service \(service.name) has a volume for each replica, on several nodes. A replica could start "
                        + "without its data: move this service by hand")
            }
        }
        homes.formUnion(addAnonymousVolumes(of: service, to: &entry))
        for mount in service.Spec.containerMounts where mount.mountType == "bind" {
            let path = mount.Source ?? ""
            if path.hasSuffix("/docker.sock") || path.hasPrefix("/var/lib/docker") {
                notes.append("service \(service.name) mounts \(path), where it still finds Docker, not this cluster")
            } else if mount.ReadOnly != true {
                notes.append("service \(service.name) writes to \(path) of its node, which is not copied")
                homes.formUnion(docker.liveTasks(of: service.ID).compactMap(\.NodeID))
                if ShiftedOwners.overlaps(path, ShiftedOwners.systemFolders) { continue }
                // Each file that a task has created there has a shifted owner.
                for node in nodes {
                    guard let shift = docker.machines[node]?.ownerShift else { continue }
                    obstacles.append(shift.obstacle("\(path) on \(docker.hostname(node))", inSwarm: true))
                }
            }
        }
        entry.homes = homes.sorted().compactMap { place(of: $0, for: service) }
    }

    /// - Returns: the nodes whose volumes are copied.
    private mutating func addVolumes(
        of mount: Docker.Mount, _ service: Docker.Service, on nodes: [String], to entry: inout MigrationRecord.Service
    ) -> Set<String> {
        let source = mount.Source ?? ""
        var holders: Set<String> = []
        for node in docker.nodes.map(\.ID).sorted() {
            let host = docker.hostname(node)
            let names = docker.volumeNames(of: mount, service, host: host)
            if names.contains(where: { $0.contains("{{") })
                || source.contains(".Node.Hostname") && sides.renamedNodes[host] != nil
            {
                obstacles.append("service \(service.name): the volume \(source) would have another name here")
            }
            if nodes.contains(node) { requireMachine(node, for: service) }
            for volume in names.compactMap({ docker.machines[node]?.volume($0) }) {
                if !nodes.contains(node) {
                    guard volume.isOwnFolder else { continue }
                    notes.append(
                        "volume \(volume.Name) on \(host) is not copied for \(service.name), which runs elsewhere")
                } else if volume.isOwnFolder {
                    holders.insert(node)
                    add(volume, named: volume.Name, on: node, for: service)
                } else {
                    entry.drivers[source] = Docker.Driver(Name: volume.Driver, Options: volume.Options)
                    notes.append("volume \(volume.Name) has a driver or options: it is mounted here alike, not copied")
                }
            }
        }
        return holders
    }

    /// - Returns: the nodes whose volumes are copied.
    private mutating func addAnonymousVolumes(
        of service: Docker.Service, to entry: inout MigrationRecord.Service
    ) -> Set<String> {
        let live = docker.liveTasks(of: service.ID)
        let named = docker.volumeNames(of: service)
        var holders: Set<String> = []
        for task in live {
            guard let node = task.NodeID, let machine = docker.machines[node] else { continue }
            let mounts = machine.containers.filter { $0.taskID == task.ID }.flatMap(\.Mounts)
            for mount in mounts.sorted(by: { $0.Destination < $1.Destination }) where mount.mountType == "volume" {
                guard let volume = machine.volume(mount.Name ?? ""), volume.isOwnFolder, !named.contains(volume.Name)
                else { continue }
                record.heldVolumes.append(MigrationRecord.HeldVolume(node: node, name: volume.Name))
                let subject = "service \(service.name): the volume without a name at \(mount.Destination)"
                guard live.count == 1, hasOneReplica(service) else {
                    notes.append(
                        "\(subject) starts empty, because the service may have several tasks. Docker keeps its own")
                    continue
                }
                let name = "\(service.name)_\(volume.Name.prefix(12))"
                notes.append("\(subject) gets the name \(name)")
                entry.addedMounts.append(
                    MigrationRecord.AddedMount(target: mount.Destination, dockerName: volume.Name, name: name))
                add(volume, named: name, on: node, for: service)
                holders.insert(node)
            }
        }
        return holders
    }

    private mutating func add(_ volume: Docker.Volume, named name: String, on node: String, for service: Docker.Service)
    {
        guard let place = place(of: node, for: service),
            !record.volumes.contains(where: { $0.place == place && $0.name == name })
        else { return }
        let host = sides.here.hostname(place.here)
        if docker.machines[node]?.ownerShift == .remap {
            obstacles.append(
                OwnerShift.remap.obstacle("volume \(volume.Name) on \(docker.hostname(node))", inSwarm: true))
        }
        if record.volumes.contains(where: { $0.place.here == place.here && $0.name == name }) {
            obstacles.append("node \(host) would get the volume \(name) from two of Docker's nodes")
        }
        if let machine = sides.here.machines[place.here] {
            if machine.volume(name) != nil {
                obstacles.append(
                    "volume \(name) exists here on node \(host), and is never overwritten. If Docker's is the one to "
                        + "keep, run `swarmctl volume rm \(name)` on that node")
            }
        } else {
            obstacles.append(
                "node \(host) must get volumes, but \(sides.here.faults[place.here] ?? "it was not reached")")
        }
        let labels = (volume.Labels ?? [:]).filter { $0.key != "com.docker.volume.anonymous" }
        record.volumes.append(MigrationRecord.Volume(place: place, dockerName: volume.Name, name: name, labels: labels))
    }

    private mutating func place(of node: String, for service: Docker.Service) -> MigrationRecord.Place? {
        if let own = sides.counterpart(of: node) { return MigrationRecord.Place(docker: node, here: own.ID) }
        let host = docker.hostname(node)
        obstacles.append(
            "\(service.migrationStack) has data on \(host), and this cluster has no node \(sides.renamedNodes[host] ?? host): "
                + "let that machine join, or add --rename-node \(host)=NODE")
        return nil
    }

    private mutating func checkPlainContainers() {
        let networks = Set(services.flatMap(docker.overlays))
        for (node, machine) in docker.machines.sorted(by: { $0.key < $1.key }) {
            for container in machine.containers where container.serviceID == nil && container.hasProcesses {
                let subject = "Docker's container \(container.shownName) on \(docker.hostname(node))"
                for volume in record.volumes
                where volume.place.docker == node && container.mounts(volume: volume.dockerName) {
                    obstacles.append("\(subject) uses the volume \(volume.dockerName): stop it")
                }
                for name in networks.intersection(container.NetworkSettings.Networks.keys).sorted() {
                    notes.append("\(subject) no longer reaches the services in the network \(name)")
                }
            }
        }
    }
}

import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import StackClient
import SwarmClient

/// Decides how Compose's projects become stacks, what will differ, and what prevents it. Pure.
///
/// A stack is deployed from its project's files, so that the user can go on editing them. But the containers are the
/// truth: their images and anonymous volumes are in no file, and the files may have changed since `docker compose up`.
/// The plan refuses such changes, and puts the rest into each service's ``TakenOver``.
struct ComposePlan {
    struct Image: Hashable {
        /// Docker's description.
        var original: Docker.Image
        /// The tag that it gets here, unless it is pinned.
        var name: String
        /// The files' name with the digest under which Docker has pulled it. Only that names it on every node.
        var pinned: String?
        /// Whether it goes to the cluster's registry, like any image that a stack builds and names without a registry.
        var isPushed: Bool
    }

    private(set) var record: MigrationRecord
    private(set) var images: [Image] = []
    /// Volumes with a driver or options that the files do not state.
    private(set) var definedVolumes: [Docker.VolumeCreate] = []
    private(set) var stacks: [StackPlan] = []
    private(set) var notes: [String] = []
    private(set) var obstacles: [String] = []
    private(set) var compose: ComposeRecord
    /// By container name.
    let ownFiles: [String: OwnFiles]

    private let sides: SpecTranslation
    private let sizes: [String: Int64]
    private var node: String { compose.node }
    private var docker: MigrationCluster.Machine { sides.docker.machines[node] ?? MigrationCluster.Machine() }
    private var here: MigrationCluster.Machine { sides.here.machines[node] ?? MigrationCluster.Machine() }

    /// - Parameters:
    ///   - blank: a record without projects.
    ///   - sizes: the bytes in Docker's volumes, by name.
    init(
        _ projects: [ComposeProject], _ blank: ComposeRecord, _ sides: SpecTranslation, sizes: [String: Int64],
        ownFiles: [String: OwnFiles] = [:]
    ) {
        self.ownFiles = ownFiles
        (compose, self.sides, self.sizes) = (blank, sides, sizes)
        record = MigrationRecord(swarm: "compose", stacks: projects.map(\.name).sorted(), compose: blank)
        obstacles = sides.docker.ties(of: Set(record.stacks)).map { "\($0): name both" }
        for project in projects {
            compose.projects.append(project.source)
            switch project.plan {
            case .success(let plan): add(plan)
            case .failure(let failure): obstacles.append("project \(project.name): \(failure.message)")
            }
        }
        addNetworks()
        checkOtherContainers()
        checkOwnFiles()
        record.compose = compose
        var seen: Set<String> = []
        (obstacles, notes) = (obstacles.filter { seen.insert($0).inserted }, notes.filter { seen.insert($0).inserted })
    }

    /// Compares each container with its service.
    static func comparisons(of plan: StackPlan, _ docker: MigrationCluster) -> [ComposeDifferences] {
        docker.projectContainers.filter { $0.project == plan.name }.compactMap { container in
            guard let service = plan.services.first(where: { $0.spec.name == container.serviceName }) else {
                return nil
            }
            return ComposeDifferences(
                container, docker, service.spec,
                fileTargets: (service.secrets + service.configs).map(\.target),
                networks: service.networks.map(\.network))
        }
    }

    private static let adviceOnDifferences =
        "to keep the containers' settings, write them into the files or .env, with single quotes around a value with `$` "
        + "or one such as 1.10. To take the files' settings, run `docker compose up -d` first, or add --force"

    private mutating func add(_ plan: StackPlan) {
        let containers = sides.docker.projectContainers.filter { $0.project == plan.name }
        stacks.append(plan)
        notes += WarningSummary.lines(plan.warnings.filter { $0.cause != .hint })
        if !containers.contains(where: \.State.Running) {
            obstacles.append("project \(plan.name) has no running container: start it with `docker compose up -d`")
        }
        if !sides.here.objects.services(of: plan.name).isEmpty {
            obstacles.append(
                "stack \(plan.name) exists here already. If the project is the one to keep, run `swarmctl stack rm \(plan.name)`"
            )
        }
        let comparisons = Self.comparisons(of: plan, sides.docker)
        obstacles += comparisons.flatMap(\.lostData)
        var differences = comparisons.compactMap(\.summary) + ComposeVariables.differences(of: plan, comparisons)
        for service in plan.services {
            let own = containers.filter { $0.serviceName == service.spec.name }
            let count = UInt64(own.count(where: \.State.Running))
            if service.spec.mode.isJob || count > 0 && ![.replicated(count), .global].contains(service.spec.mode) {
                differences.append(
                    "service \(service.spec.name) runs in \(count) containers, which needs `deploy: {replicas: \(count)}` in its files"
                )
            }
            add(service, own, wave: Self.depth(of: service, in: plan))
        }
        if compose.acceptsDifferences {
            notes += differences
        } else if !differences.isEmpty {
            obstacles += differences + [Self.adviceOnDifferences]
        }
        for container in containers where compose.services[container.serviceName] == nil {
            // It must not return with the next reboot either.
            compose.containers.append(ComposeRecord.Container(container, sides.docker, wave: 0))
            if container.State.Running {
                obstacles.append(
                    "container \(container.name) is not in the files of \(plan.name): add its service, or stop it")
            } else if !container.volumes.isEmpty {
                notes.append(
                    "container \(container.name) is stopped, and in no active profile: its own volumes stay behind")
            }
        }
    }

    private static func depth(of service: ServicePlan, in plan: StackPlan) -> Int {
        let needed = plan.services.filter { other in service.dependencies.contains { $0.service == other.key } }
        return needed.map { depth(of: $0, in: plan) + 1 }.max() ?? 0
    }

    private mutating func add(_ service: ServicePlan, _ containers: [Docker.Container], wave depth: Int) {
        let (name, own) = (service.spec.name, service.spec.task.container)
        let running = containers.filter(\.State.Running)
        var taken = TakenOver(image: (running + containers).first.map { addImage(of: $0, service) } ?? own.image)
        taken.aliases = containers.map(\.name).filter { $0 != service.containerName?.name && $0 != service.lookupName }
        taken.isSticky = own.mounts.contains { $0.dataPath != nil }
        taken.isIdle = running.isEmpty && !service.spec.mode.isJob && service.spec.mode != .global
        taken.runsOnce = taken.isIdle && containers.contains { $0.State.Status == "exited" && $0.State.ExitCode == 0 }
        for (index, container) in (running.isEmpty ? containers : running).enumerated() {
            addVolumes(of: container, slot: index + 1, service, &taken)
        }
        let hasData = own.mounts.contains(where: \.bindsData) || containers.contains { !$0.volumes.isEmpty }
        // Without `depends_on`, the containers with data still stop last.
        compose.containers += containers.map {
            ComposeRecord.Container($0, sides.docker, wave: 2 * depth + (hasData ? 0 : 1))
        }
        compose.services[name] = taken
        let homes = hasData ? [MigrationRecord.Place(docker: node, here: node)] : []
        record.services.append(
            MigrationRecord.Service(
                id: containers.first?.Id.prefix(Self.idDigits).description ?? service.key, name: name, homes: homes))
        if taken.isIdle {
            notes.append("service \(name) does not run, and has no replicas until its settings or image change")
        }
        if own.mounts.contains(where: { $0.boundPath?.hasSuffix("/docker.sock") == true }), !compose.isOwnDaemon {
            notes.append("service \(name) finds this cluster at Docker's socket, and no longer Docker's containers")
        }
        for container in running { check(container) }
    }

    private mutating func check(_ container: Docker.Container) {
        let subject = "container \(container.name)"
        if container.State.Health?.Status == "unhealthy" {
            obstacles.append(
                "\(subject) is unhealthy. Compose lets it serve, but a stack would end it: correct or remove its health check"
            )
        }
        if container.State.Status != "running" {
            obstacles.append("\(subject) is \(container.State.Status): let it run, or stop it")
        }
    }

    private mutating func checkOwnFiles() {
        for (name, files) in ownFiles.sorted(by: { $0.key < $1.key }) where files.bytes > OwnFiles.lossBytes {
            let fact: String =
                "container \(name) has \(files.summary), outside of volumes, and its task would start without them"
            if compose.acceptsDifferences {
                notes.append(fact)
            } else {
                obstacles.append(
                    "\(fact). To keep them, stop it, copy them out with `docker cp -a`, mount the copy, and run "
                        + "`docker compose up -d`. To leave them behind, add --force")
            }
        }
    }

    // MARK: Images

    /// - Returns: the name under which the service runs it.
    private mutating func addImage(of container: Docker.Container, _ service: ServicePlan) -> String {
        let wanted = service.spec.task.container.image
        guard let original = docker.images[container.Image] else {
            if container.State.Running {
                obstacles.append(
                    "the image of container \(container.name) was removed: run `docker compose up -d --force-recreate \(container.service)` first"
                )
            }
            return wanted
        }
        // An archive loses the digest, and other services may rely on the image that a tag means here.
        let isTaken =
            wanted.contains("@") || here.images[wanted]?.isAlike(original) == false
            || images.contains {
                TaggedImage($0.name).name == TaggedImage(wanted).name && $0.original.Id != original.Id
            }
        let repository = ImageText.split(ImageText.withoutDigest(wanted)).repository
        let name =
            isTaken ? "\(repository):compose-\(original.Id.trimmingPrefix("sha256:").prefix(Self.idDigits))" : wanted
        let digest = original.RepoDigests.map(TaggedImage.init).first { $0.name == TaggedImage(repository).name }?
            .digest
        let pinned = wanted.contains("@") ? wanted : digest.map { "\(wanted)@\($0)" }
        let isPushed = service.build != nil && !RegistryAccount.namesRegistry(name)
        let image = Image(original: original, name: name, pinned: isPushed ? nil : pinned, isPushed: isPushed)
        if !images.contains(image) { images.append(image) }
        return name
    }

    private static let idDigits = 12

    // MARK: Volumes

    private mutating func addVolumes(
        of container: Docker.Container, slot: Int, _ service: ServicePlan, _ taken: inout TakenOver
    ) {
        for mount in container.Mounts.sorted(by: { $0.Destination < $1.Destination }) {
            guard mount.mountType == "volume", let volume = docker.volume(mount.Name ?? "") else { continue }
            let target = mount.Destination.plainPath
            let stated = service.spec.task.container.mounts.first { $0.target == target }
            guard sides.docker.anonymousVolumes(of: container)[target] != nil else {
                var definition = VolumeDefinition()
                if case .volume(volume.Name, _, let own)? = stated?.source { definition = own }
                if volume.isOwnFolder {
                    add(volume, named: volume.Name, labels: definition.labels)
                } else {
                    addDefined(volume, isStated: !definition.isFolder)
                }
                continue
            }
            // The files have replaced the volume, which is one of the differences.
            if stated?.volumeName != nil || stated?.boundPath != nil { continue }
            // Like an anonymous volume, it belongs to one replica.
            let path = String(target.map { $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : $0 == "/" ? "." : "_" })
            let stem = "\(service.spec.name)\(path)"
            let isReplicated = service.spec.mode != .global && !service.spec.mode.isJob
            taken.volumes[target] = isReplicated ? "\(stem)-\(MigrationCluster.slotTemplate)" : stem
            add(
                volume, named: isReplicated ? "\(stem)-\(slot)" : stem,
                labels: [StackLabels.namespace: container.project])
        }
    }

    private mutating func add(_ volume: Docker.Volume, named name: String, labels: [String: String]) {
        if record.volumes.contains(where: { $0.name == name }) { return }
        record.volumes.append(
            MigrationRecord.Volume(
                place: MigrationRecord.Place(docker: node, here: node), dockerName: volume.Name, name: name,
                labels: labels, bytes: sizes[volume.Name]))
        guard record.copies.contains(where: { $0.name == name }), here.volume(name) != nil else { return }
        let others = sides.here.services.filter { !record.stacks.contains($0.migrationStack) }
        if let user = others.first(where: { sides.here.volumeNames(of: $0).contains(name) }) {
            obstacles.append(
                "volume \(name) has the data of service \(user.name) here. To share it, use `swarmctl stack deploy` for this project"
            )
        } else {
            obstacles.append(
                "volume \(name) exists here, and is never overwritten. If the project's is the one to keep, run "
                    + "`swarmctl volume rm \(name)`")
        }
    }

    private mutating func addDefined(_ volume: Docker.Volume, isStated: Bool) {
        notes.append("volume \(volume.Name) has a driver or options: it is mounted here alike, not copied")
        if let present = here.volume(volume.Name) {
            if (present.Driver, present.Options ?? [:]) != (volume.Driver, volume.Options ?? [:]) {
                obstacles.append("volume \(volume.Name) exists here with another driver or other options: remove it")
            }
        } else if !isStated {
            definedVolumes.append(
                Docker.VolumeCreate(Name: volume.Name, Driver: volume.Driver, DriverOpts: volume.Options))
        }
    }

    // MARK: Networks

    private mutating func addNetworks() {
        let containers = sides.docker.projectContainers.filter { record.stacks.contains($0.project) }
        let used = Set(containers.flatMap(\.networks))
        let originals = sides.docker.objects.networks.filter { used.contains($0.Name) }
        let planned = Dictionary(grouping: stacks.flatMap(\.networks), by: \.name)
        for (name, uses) in planned.sorted(by: { $0.key < $1.key }) where PredefinedNetwork(rawValue: name) == nil {
            if sides.here.objects.networks.contains(where: { $0.Name == name }) { continue }
            let original = originals.first { $0.Name == name }
            if let original, original.Driver != "bridge" {
                obstacles.append("network \(name) has the driver \(original.Driver), and is not copied: create it here")
            }
            let specs: [NetworkSpec] = uses.compactMap { if case .created(let spec) = $0 { spec } else { nil } }
            if let spec = specs.first {
                if uses.count > 1 { compose.sharedNetworks.append(Docker.NetworkCreate(stack: spec)) }
                continue
            }
            var request = Docker.NetworkCreate(Name: name)
            (request.Driver, request.Attachable, request.Internal) = ("overlay", true, original?.Internal)
            // Only static addresses need Docker's subnet.
            if stacks.flatMap(\.services).flatMap(\.networks).contains(where: {
                $0.network == name && $0.address != nil
            }) {
                request.IPAM = original?.IPAM
            }
            compose.sharedNetworks.append(request)
        }
        var needsSubnet = Set(compose.sharedNetworks.filter { $0.IPAM != nil }.compactMap(\.Name))
        for case .created(let spec) in stacks.flatMap(\.networks) where spec.subnet != nil {
            needsSubnet.insert(spec.name)
        }
        for network in originals where network.Driver == "bridge" && planned[network.Name] != nil {
            guard compose.isOwnDaemon || needsSubnet.contains(network.Name) else { continue }
            if !compose.isOwnDaemon {
                notes.append("Docker's network \(network.Name) has to give up its subnet, and is removed until --back")
            }
            var request = Docker.NetworkCreate(Name: network.Name)
            (request.Driver, request.Internal, request.EnableIPv6) = (
                network.Driver, network.Internal, network.EnableIPv6
            )
            (request.IPAM, request.Options, request.Labels) = (network.IPAM, network.Options, network.Labels)
            compose.removedNetworks.append(request)
            for (index, entry) in compose.containers.enumerated() {
                guard let own = containers.first(where: { $0.Id == entry.id })?.NetworkSettings.Networks[network.Name]
                else { continue }
                var endpoint = Docker.EndpointSettings()
                (endpoint.Aliases, endpoint.IPAMConfig, endpoint.Links) = (own.Aliases, own.IPAMConfig, own.Links)
                compose.containers[index].endpoints[network.Name] = endpoint
            }
        }
    }

    /// Finds the containers that would lose a neighbour, or keep an outdated volume.
    private mutating func checkOtherContainers() {
        let moving = sides.docker.projectContainers.filter { record.stacks.contains($0.project) }
        let (networks, volumes) = (Set(moving.flatMap(\.networks)), Set(record.copies.map(\.dockerName)))
        for other in docker.containers where !other.hasProcesses && !record.stacks.contains(other.project ?? "") {
            notes += volumes.filter(other.mounts).sorted().map {
                "container \(other.shownName) is stopped, and would find outdated data in volume \($0)"
            }
        }
        for other in docker.containers where other.hasProcesses {
            let mode = other.HostConfig.NetworkMode ?? ""
            let owner = docker.containers.first { ["container:" + $0.Id, "container:" + $0.shownName].contains(mode) }
            if let owner, owner.project != other.project,
                moving.contains(where: { $0.Id == owner.Id || $0.Id == other.Id })
            {
                obstacles.append(
                    "container \(other.shownName) uses the network of \(owner.shownName), which only services of one "
                        + "stack can: put both into one project")
            }
            guard other.project == nil, other.serviceID == nil || !compose.isOwnDaemon else { continue }
            let lost = networks.intersection(other.NetworkSettings.Networks.keys).filter { name in
                !compose.isOwnDaemon || compose.removedNetworks.contains { $0.Name == name }
            }
            for shared in lost.sorted().map({ "network \($0)" })
                + volumes.filter(other.mounts).sorted().map({ "volume \($0)" })
            {
                obstacles.append(
                    "container \(other.shownName) is in no project, and uses the \(shared): add it to a project's files, or stop it"
                )
            }
        }
    }
}

extension ComposeRecord.Container {
    fileprivate init(_ container: Docker.Container, _ docker: MigrationCluster, wave: Int) {
        self.init(
            id: container.Id, name: container.name, wasRunning: container.State.Running,
            restartPolicy: container.HostConfig.RestartPolicy ?? Docker.ContainerRestartPolicy(Name: "no"), wave: wave)
        anonymousVolumes = docker.anonymousVolumes(of: container)
    }
}

import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import Glibc
import LinuxSystem
import StackClient
import SwarmClient

/// Reads and checks Compose's projects, and copies their images, before their journal begins.
extension Migration {
    func readProjects() async throws -> SpecTranslation {
        let cluster = try await here.read(images: [])
        guard let node = cluster.nodes.first(where: { $0.ID == cluster.manager }) else {
            throw CommandFailure("the daemon at \(here.manager.address) is not a node of its cluster")
        }
        return SpecTranslation(docker: try await docker.readProjects(on: node), here: cluster, renamedNodes: [:])
    }

    /// Returns the bytes in a side's volumes, by name.
    func volumeSizes(on side: MigrationSide) async throws -> [String: Int64] {
        var usage = JSONValue.null
        // Docker refuses the request while it answers another one.
        try await MigrationWait(limit: .seconds(MigrationLimits.answerSeconds)).until("the volumes' sizes are unknown")
        {
            do {
                usage = try await side.manager.get(["system", "df"], [("type", "volume"), ("verbose", "1")])
                return []
            } catch let failure as CommandFailure where failure.httpStatus != nil { return [failure.message] }
        }
        // Version 1.52 of the API has moved the list.
        guard case .array(let volumes)? = usage["Volumes"] ?? usage["VolumeUsage"]?["Items"] else { return [:] }
        var sizes: [String: Int64] = [:]
        for volume in volumes {
            guard case .string(let name)? = volume["Name"], case .integer(let bytes)? = volume["UsageData"]?["Size"],
                bytes >= 0
            else { continue }
            sizes[name] = Int64(bytes)
        }
        return sizes
    }

    /// Measures the files outside of the containers' mounts, by container name.
    func ownFiles(of containers: [Docker.Container]) async throws -> [String: OwnFiles] {
        var files: [String: OwnFiles] = [:]
        for container in containers {
            do {
                files[container.name] = try await docker.manager.ownFiles(of: container.Id)
            } catch var failure as CommandFailure where failure.httpStatus != nil {
                // The plan needs no container that is gone, and a stopped one may have lost its image.
                if acceptsLosses || failure.httpStatus == 404 || !container.State.Running { continue }
                failure.message =
                    "cannot measure the files of container \(container.name) outside of volumes: \(failure.message)\n"
                    + "Try again, or add --force to leave them behind"
                throw failure
            }
        }
        return files
    }

    /// Returns an obstacle if a side's disk is too full for copies of this size.
    func lackOfRoom(for bytes: Int64, on side: MigrationSide) async throws -> [String] {
        let folder = try await side.manager.get(["info"], as: Docker.Info.self).DockerRootDir
        var room = statvfs()
        guard statvfs(folder, &room) == 0 else {
            Console.error("NOTE: cannot measure the room in \(folder): \(Tool.errorText())")
            return []
        }
        let (needed, free) = (bytes + MigrationLimits.spareBytes, Int64(room.f_bavail) * Int64(room.f_frsize))
        return needed <= free
            ? []
            : ["the copies need \(Humanize.size(needed)) in \(folder), which has \(Humanize.size(free)): make room"]
    }

    /// Returns the plan's obstacles, with those that only the managers and the disk know.
    func obstacles(to plan: ComposePlan, _ sides: SpecTranslation) async throws -> [String] {
        var obstacles = plan.obstacles + (try await lackOfRoom(for: plan.copiedBytes, on: here))
        let containers: [Docker.Container] = sides.docker.projectContainers.filter {
            plan.compose.services[$0.serviceName] != nil
        }
        if !plan.compose.isOwnDaemon, let machine = sides.docker.machines[plan.compose.node],
            let shift = machine.ownerShift
        {
            let folder: String = try await docker.manager.get(["info"], as: Docker.Info.self).DockerRootDir
            obstacles += try await ShiftedOwners(containers, shift, dockerFolder: folder).obstacles(machine)
        }
        var muted = here.manager
        muted.output = CommandOutput { _ in }
        for files in plan.stacks where sides.here.objects.services(of: files.name).isEmpty {
            var stack = try plan.compose.stack(files, pin: Self.pin(plan.compose, sides))
            for (index, network) in stack.networks.enumerated() {
                guard case .external(let name, _) = network,
                    plan.compose.sharedNetworks.contains(where: { $0.Name == name })
                else { continue }
                stack.networks[index] = .created(NetworkSpec(name: name))
            }
            do {
                let preview = try await StackDeployment(stack, policy(acceptsLosses: acceptsLosses), muted).preview()
                obstacles += preview.obstacles
                obstacles += preview.losses.map { "\($0.summary). \($0.remedy), or add --force" }
            } catch let failure as CommandFailure where failure.disconnection == nil {
                obstacles.append("project \(files.name): \(failure.message)")
            }
        }
        return obstacles
    }

    func policy(acceptsLosses: Bool) -> DeploymentPolicy {
        var policy = DeploymentPolicy(resolution: .never, prunes: false)
        policy.wait = Waiting(limit: wait.limit)
        // The programs have run with these settings, so a crash rather comes from the order of the starts.
        policy.blamesSettings = false
        // The containers have shared their volumes too.
        policy.overrides = DeploymentPolicy.Overrides(loss: acceptsLosses, sharedVolumes: true)
        return policy
    }

    static func pin(_ compose: ComposeRecord, _ sides: SpecTranslation) -> Constraint? {
        sides.here.nodes.count > 1 ? Constraint(key: .nodeID, .equal(compose.node)) : nil
    }

    // MARK: Taking over

    /// Copies all that needs no stop, and returns the record with the images' final names.
    func prepare(_ plan: ComposePlan) async throws -> ComposeRecord {
        var record = plan.compose
        try await removeHelpers()
        for image in plan.images {
            let name = try await copy(image, on: plan.compose.node)
            for (service, taken) in plan.compose.services where taken.image == image.name {
                record.services[service]?.image = name
            }
        }
        for request in plan.definedVolumes { try await here.manager.send("POST", ["volumes", "create"], [], request) }
        return record
    }

    private func inspect(image name: String) async throws -> Docker.Image? {
        try await here.manager.ifPresent(["images", name, "json"], as: Docker.Image.self)
    }

    /// - Returns: the ID of this node's copy of the image.
    private func find(_ image: ComposePlan.Image) async throws -> String? {
        if let found = try await inspect(image: image.original.Id) { return found.Id }
        for other in try await here.manager.get(["images", "json"], as: [Docker.ImageSummary].self)
        where try await inspect(image: other.Id)?.isAlike(image.original) == true { return other.Id }
        return nil
    }

    /// - Returns: its name, with a digest if a registry has it.
    private func copy(_ image: ComposePlan.Image, on node: String) async throws -> String {
        if let pinned = image.pinned {
            do {
                if try await inspect(image: pinned) == nil {
                    Console.line("Pulling image \(pinned), which runs now")
                    try await copy(ObjectPlan.Image(name: pinned, source: nil, targets: [node]), to: here.manager)
                }
                if try await inspect(image: pinned)?.isAlike(image.original) == true { return pinned }
            } catch let failure as CommandFailure where failure.disconnection == nil {
                Console.error(
                    "NOTE: only this node gets \(image.name), as a copy of Docker's: \(failure.message.prefix { $0 != "\n" })"
                )
            }
        }
        if try await find(image) == nil {
            try await copy(
                ObjectPlan.Image(name: image.name, source: node, targets: [node], id: image.original.Id),
                to: here.manager)
            Console.line("Copied image \(image.name)")
        }
        guard let id = try await find(image) else {
            throw CommandFailure("image \(image.name) is not here after its copy")
        }
        let (repository, tag) = ImageText.split(image.name)
        try await here.manager.send(
            "POST", ["images", id, "tag"], [("repo", repository), ("tag", tag == "<none>" ? "latest" : tag)])
        guard image.isPushed else { return image.name }
        try await here.manager.pushToCluster(image.name)
        return try await here.manager.pin(image.name).image
    }
}

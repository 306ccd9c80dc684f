import AgentCore
import ClusterModel
import ContainerRuntime
import DockerSchema
import EngineCore
import EnginePorts
import ImageStore
import LaunchProtocol
import LinuxSystem
import Logging
import NodeNetwork
import NodeProbes
import Primitives
import SettingParsers
import VolumeStore
import WorkerNode

extension PlainContainers {
    /// Validates as much as is possible without a process, and records the container.
    func create(_ request: ContainerRequest) async throws -> (id: String, warnings: [String]) {
        var random = SystemRandomNumberGenerator()
        let id = ContainerID(using: &random)
        var definition = request.definition
        let image = try await image(named: definition.config.Image ?? "")
        do {
            try definition.complete(with: image.config)
            definition.complete(with: logs)
            try pinNeighbours(of: &definition)
            return try await create(id, request.name, definition, of: image.id, seed: random.next())
        } catch let failure as Failure where failure.code == .notFound {
            // Clients would read "not found" as a missing image, and pull it.
            throw Failure(.invalidArgument, failure.message)
        }
    }

    private func create(
        _ id: ContainerID, _ name: String, _ definition: Docker.ContainerCreate, of image: ContentDigest, seed: UInt64
    ) async throws -> (id: String, warnings: [String]) {
        let record = try PlainContainer.Record(
            id: id, name: name, created: Clock.wallTime, definition: definition)
        var container = StoredContainer(
            record, image: image.description, definition: definition,
            inheritedMounts: try await inheritedMounts(of: definition))
        do {
            let warnings = try await check(&container)
            // Reserves the name. The resulting directive only saves the record, which is done below so that a failed
            // save fails the creation.
            _ = try engine.create(record, seed: seed)
            container.name = engine[id]?.record.name ?? name
            let made = container
            kept[id] = made
            // From here on, an image removal sees the image as in use. Check that it was not removed just before.
            _ = try await maker.images().layersForMount(imageID: image)
            // These all wait for the disk, so concurrently they take about as long as one.
            async let images: Void = keepImages(of: made)
            async let places = maker.networks.reserve(
                container: id.task, id: made.id, name: made.name, definition: definition)
            try await records.save(made)
            _ = try await places
            try await images
            publish("create", of: id)
            return (made.id, warnings)
        } catch {
            await forget(id)
            throw error
        }
    }

    /// Flushes the images to disk, so that they survive a power failure together with the container's record.
    private func keepImages(of container: StoredContainer) async throws {
        if container.definition.HostConfig?.AutoRemove == true { return }
        for image in [container.image] + (container.mountedImages ?? [:]).values.sorted() {
            if let id = ContentDigest(image) { try await maker.images().keepOnDisk(id) }
        }
    }

    /// Cleans up after a failed creation.
    private func forget(_ id: ContainerID) async {
        do {
            try await maker.networks.release(container: id.task)
            try await maker.volumes.release(id.description)
            try await records.remove(id.description)
        } catch { log.error("what was made for container \(id) is left: \(error)") }
        kept[id] = nil
        _ = engine.onRemoved(id)
    }

    private func image(named name: String) async throws -> ImageSummary {
        if name.isEmpty { throw Failure(.invalidArgument, "the image is missing: set Image") }
        do {
            return try await maker.images().inspect(name)
        } catch let failure as Failure where failure.code == .notFound {
            // Clients react to this error by pulling the image and retrying.
            let reference = (try? ImageReference(parsing: name))?.familiar
            throw Failure(.notFound, "No such image: \(reference ?? name)")
        }
    }

    /// - Returns: warnings about settings that will not take effect as requested, one sentence each.
    private func check(_ container: inout StoredContainer) async throws -> [String] {
        let definition = container.definition
        _ = try Signal.named(definition.config.StopSignal ?? "")
        try ProcessorList.check(nanoCPUs: definition.HostConfig?.NanoCpus, available: MachineSize.cpus)
        if let fault = LogDriver(definition)?.fault { throw Failure(.invalidArgument, fault.text) }
        container.ports = try await maker.ports(of: container)
        let task = try maker.task(container)
        var emptyBinds: [String] = []
        for mount in task.spec.container.mounts {
            guard case .bind(let path, _, let createsSource) = mount.source,
                !File.exists(maker.sockets.source(ofBind: path))
            else { continue }
            let advice = maker.volumes.advice(onMissingBind: maker.sockets.source(ofBind: path)).map { ": \($0)" }
            guard createsSource || DockerFolder.isAbsent(path) else {
                throw Failure(
                    .invalidArgument,
                    "invalid mount config for type \"bind\": bind source path does not exist: \(path)\(advice ?? "")")
            }
            if let advice { emptyBinds.append("\(path) is mounted as an empty folder\(advice).") }
        }
        container.mountedImages = try await maker.mountedImages(of: task.spec.container)
        let neighbours = try neighbours(of: definition, mustRun: false)
        let configuration = try await maker.configuration(container, task, neighbours)
        // The volumes are now populated from the image. They are mounted again at start.
        await maker.volumes.unmount(for: container.id)
        try maker.runtime.check(configuration)
        var warnings = emptyBinds + (LogDriver(definition)?.ignoredOptions ?? []).map(\.text)
        let users = task.spec.container.userNamespace
        if let obstacle = task.spec.container.userNamespaceObstacle(
            isInHostNetwork: configuration.namespaces.network == .host)
        {
            if users == .required { throw UserNamespace.refusal(of: "the container", obstacle) }
            if users == .auto { warnings.append("The container runs without a user namespace: \(obstacle).") }
        }
        warnings += try await maker.runtime.missing(configuration.limits).map {
            "Your kernel does not support \($0). Limitation discarded."
        }
        let mode = LocalNetworks.Mode(definition)
        let bypass = mode == .host ? "the network host" : "the network of another container"
        try task.spec.container.checkGuards(
            ports: try definition.publishedPorts().map { PortConfig(protocol: $0.kind, targetPort: $0.target) },
            bypass: mode.mayPublish ? nil : bypass)
        if !mode.mayPublish, try !definition.publishedPorts().isEmpty {
            if case .container = mode {
                throw Failure(
                    .invalidArgument, "conflicting options: port publishing and the container type network mode")
            }
            warnings.append("Published ports are discarded when using \(mode) network mode")
        } else if !NodeNetwork.hasIPv6 {
            warnings += try definition.publishedPorts().filter { $0 != $0.withoutIPv6 }.map {
                "Port \($0.name) is published on all IPv4 addresses: this node has no IPv6"
            }
        }
        if mode.mayPublish {
            for port in try definition.publishedPorts() where !port.binding.isWide {
                guard let address = port.binding.text, !Underlay.isOwn(address) else { continue }
                warnings.append("Port \(port.name) is published at \(address), which is no address of this host")
            }
        }
        return warnings
    }

    // MARK: Other containers

    /// Mounts of the containers that `--volumes-from` names. A later container wins where two have the same target.
    private func inheritedMounts(of definition: Docker.ContainerCreate) async throws -> [Docker.Mount] {
        var mounts: [Docker.Mount] = []
        for text in definition.HostConfig?.VolumesFrom ?? [] {
            let parts = text.split(separator: ":", maxSplits: 1).map(String.init)
            let options = parts.dropFirst().flatMap { $0.split(separator: ",") }
            guard let name = parts.first, options.allSatisfy({ ["ro", "rw", "z", "Z"].contains($0) }) else {
                throw Failure(.invalidArgument, "invalid mode for volumes-from: \(text): use ro or rw")
            }
            for var mount in try await sharedMounts(of: name) {
                if options.contains("ro") { mount.ReadOnly = true }
                if mount.mountType == "volume" {
                    // Do not copy this image's files into another container's empty volume.
                    mount.VolumeOptions = mount.VolumeOptions ?? Docker.VolumeOptions()
                    mount.VolumeOptions?.NoCopy = true
                }
                mounts.removeAll { $0.Target == mount.Target }
                mounts.append(mount)
            }
        }
        return mounts
    }

    /// The mounts that other containers can inherit. Anonymous volumes get their actual name on this node.
    private func sharedMounts(of name: String) async throws -> [Docker.Mount] {
        switch try findAny(name) {
        case .plain(let id):
            guard let other = kept[id] else { return [] }
            let temporary = try other.definition.tmpfsTexts()
            return try other.mounts().filter { temporary[$0.Target ?? ""] == nil }.map { mount in
                var mount = mount
                mount.mountType = mount.mountType ?? "volume"
                if mount.mountType == "volume", mount.Source?.isEmpty ?? true {
                    mount.Source = NodeVolumes.anonymousName(mount.Target ?? "", id.task)
                }
                return mount
            }
        case .task(let container):
            let image = try await maker.images().inspect(container.tasks.imageID(of: container.record.task.id))
            return container.sharedMounts(image.config)
        }
    }

    /// Finds a plain container by id, name or id prefix.
    func find(_ name: String) throws(Failure) -> ContainerID {
        let all = engine.all
        let entries = all.map { ContainerNames.Entry(id: $0.record.id.description, names: [$0.record.name]) }
        return all[try ContainerNames.find(name, in: entries)].record.id
    }
}

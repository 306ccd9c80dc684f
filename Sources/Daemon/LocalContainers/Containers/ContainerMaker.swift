import AgentCore
import ClusterModel
package import ContainerRuntime
import DockerSchema
package import ImageStore
import LaunchProtocol
import LinuxSystem
import NodeNetwork
import Primitives
import SettingParsers
package import VolumeStore
import WorkerNode

/// A container whose namespaces another one shares.
struct Neighbour: Sendable {
    /// The pid of its init process.
    var pid: Int32
    var hostname: String
    /// The directory with its hosts and resolv.conf.
    var files: String
}

/// The containers that a definition refers to, keyed by the name it uses.
typealias Neighbours = [String: Neighbour]

/// Returns the image store, which opens after the containers' owners have been made.
package typealias OpenedImages = @Sendable () throws -> LocalImages

/// Creates plain containers from their definitions.
package struct ContainerMaker: Sendable {
    let host: ContainerHost
    let images: OpenedImages
    let networks: LocalNetworks
    let sockets: APISockets

    package var runtime: ContainerRuntime { host.runtime }
    package var volumes: NodeVolumes { host.volumes }

    // MARK: Configuration

    private func taskID(of kept: StoredContainer) throws(Failure) -> TaskID {
        guard let id = ContainerID(kept.id) else { throw Failure(.dataLoss, "\"\(kept.id)\" is not a container's id") }
        return id.task
    }

    /// Represents a plain container as a task without a service.
    func task(_ kept: StoredContainer) throws(Failure) -> ClusterTask {
        let id = try taskID(of: kept)
        let mounts = try kept.mounts()
        let spec = try TaskSpec(kept.definition, mounts: mounts)
        return ClusterTask(
            id: id, serviceID: ServiceID(value: 0), slot: 0, name: kept.name, serviceName: kept.name,
            serviceVersion: 0, spec: spec, ports: kept.ports.map(\.config))
    }

    /// Builds the container's configuration without starting a process. Leaves its volumes mounted.
    ///
    /// - Parameter steps: layer directories of build steps that are not an image yet, topmost first.
    func configuration(
        _ kept: StoredContainer, _ task: ClusterTask, _ neighbours: Neighbours, layers steps: [String]? = nil
    ) async throws -> ContainerConfiguration {
        guard let image = ContentDigest(kept.image) else {
            throw Failure(.dataLoss, "container \(kept.name): \"\(kept.image)\" is not an image's id")
        }
        let layers: [String]
        if let steps { layers = steps } else { layers = try await images().layersForMount(imageID: image) }
        var task = task
        if task.spec.container.namesHostGateway {
            guard let address = await networks.hostGateway else {
                throw Failure(.failedPrecondition, "host-gateway: this node has no bridge network that leads to it")
            }
            task.spec.container = task.spec.container.withHostGateway(address.description)
        }
        // The image's settings are already merged into the definition.
        let plan = ContainerPlan(
            task: task, image: ImageConfig(), containerID: kept.id, layers: layers,
            mountedImages: try await images().layersForMount(
                imageIDs: (kept.mountedImages ?? [:]).compactMapValues { ContentDigest($0) }),
            sockets: sockets, domainName: kept.definition.config.Domainname ?? "")
        return try await host.configuration(plan) { configuration in
            try configuration.apply(kept.definition, neighbours)
            try applyNames(&configuration, task, kept.definition, neighbours)
            configuration.isTransient = kept.definition.HostConfig?.AutoRemove == true
        }
    }

    /// The ids of the mounted images, keyed by mount target. The images must exist locally.
    func mountedImages(of spec: ContainerSpec) async throws -> [String: String]? {
        var found: [String: String] = [:]
        for mount in spec.mounts {
            guard case .image(let name) = mount.source else { continue }
            found[mount.target] = try await images().inspect(name).id.description
        }
        return found.isEmpty ? nil : found
    }

    // MARK: Network

    /// Sets /etc/hosts, /etc/resolv.conf and the hostname according to the network mode.
    private func applyNames(
        _ configuration: inout ContainerConfiguration, _ task: ClusterTask, _ definition: Docker.ContainerCreate,
        _ neighbours: Neighbours
    ) throws(Failure) {
        let spec = task.spec.container
        let network: PredefinedNetwork?
        switch LocalNetworks.Mode(definition) {
        // A container created with `none` may have been connected to other networks since.
        case .none where task.networks.isEmpty: network = .loopback
        case .own, .none: network = nil
        case .host: network = .host
        case .container(let name):
            guard let neighbour = neighbours[name] else { throw ContainerNames.unknown(name) }
            func text(_ file: String) -> String { (try? File.readText("\(neighbour.files)/\(file)")) ?? "" }
            configuration.resolverFile = text("resolv.conf")
            configuration.hostsFile = text("hosts") + spec.hosts.map { $0 + "\n" }.joined()
            if spec.hostname.isEmpty, !spec.host.sharesHostname { configuration.hostname = neighbour.hostname }
            return
        }
        configuration.takeNames(in: network, spec, resolverFile: networks.resolverFile(for: task))
    }

    // MARK: Ports

    /// Assigns host ports to the published ports. Earlier assignments are kept if the port is still free.
    func ports(of kept: StoredContainer) async throws -> [StoredContainer.Port] {
        guard LocalNetworks.Mode(kept.definition).mayPublish else { return [] }
        var ports: [StoredContainer.Port] = []
        let id = try taskID(of: kept)
        let hasIPv6 = NodeNetwork.hasIPv6
        for wish in try kept.definition.publishedPorts().map({ hasIPv6 ? $0 : $0.withoutIPv6 }) {
            var port = StoredContainer.Port(
                kind: wish.kind.dockerName, target: wish.target, address: wish.binding.text ?? "", published: 0)
            if let choice = wish.choice, choice.count == 1 {
                port.published = choice.lowerBound
            } else {
                let former = kept.ports.first { old in
                    port.published = old.published
                    return port == old && !ports.contains(old)
                }
                port.published = try await free(wish, former?.published, for: id)
            }
            if ports.contains(port) { continue }
            if let other = ports.first(where: { $0.isAtSamePlace(as: port) }) {
                throw Failure(
                    .invalidArgument,
                    "ports \(other.target) and \(port.target) would both be port \(port.published)/\(port.kind) of this host "
                        + "(Bind for \(port.binding.place(port.published)) failed: port is already allocated)"
                )
            }
            ports.append(port)
        }
        return ports
    }

    private func free(_ wish: PublishedPort, _ former: UInt16?, for container: TaskID) async throws -> UInt16 {
        if let former,
            let port = try? await networks.freePort(
                wish.kind, at: wish.binding, in: former...former, for: container, isAgain: true)
        {
            return port
        }
        return try await networks.freePort(wish.kind, at: wish.binding, in: wish.choice, for: container)
    }

    // MARK: Starting and removing

    /// - Parameters:
    ///   - layers: as for ``configuration(_:_:_:layers:)``.
    ///   - isConfined: for a step of a deployer's build.
    ///   - change: adds settings that plain containers do not have.
    /// - Throws: ``Failure`` or ``LaunchFailure``. Files from the container's earlier runs are preserved.
    func make(
        _ kept: StoredContainer, _ neighbours: Neighbours, layers: [String]? = nil, isConfined: Bool = false,
        _ change: (inout ContainerConfiguration) -> Void = { _ in }
    ) async throws -> ContainerHost.Made {
        var task = try task(kept)
        if isConfined { task.spec.isConfined = true }
        task.networks = try await networks.reserve(
            container: task.id, id: kept.id, name: kept.name, definition: kept.definition)
        do {
            var configuration = try await configuration(kept, task, neighbours, layers: layers)
            change(&configuration)
            return try await host.make(configuration, for: task, keepsContent: runtime.hasFolder(of: kept.id))
        } catch {
            // Release the container's addresses for other containers.
            await host.leaveNetworks(task.id)
            throw error
        }
    }

    /// - Throws: ``Failure`` or ``LaunchFailure``. No process of the container is left running then.
    func start(_ made: ContainerHost.Made) async throws {
        do {
            try await host.connect(made)
            try await made.container.start()
        } catch {
            await host.end(made.container, of: made.task.id)
            throw error
        }
    }

    /// Removes all of the container's resources on this machine, except for its record.
    func remove(_ id: ContainerID, withVolumes: Bool) async throws {
        try await host.remove(id.description)
        try await networks.release(container: id.task)
        try await volumes.release(id.description, removingAnonymous: withVolumes)
    }
}

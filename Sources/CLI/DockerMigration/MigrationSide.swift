import ClusterModel
import CommandSupport
import DockerSchema
import FoundationEssentials
import Operations
import StackClient
import SwarmClient

/// The connections to one side of a migration: to a manager, and to the daemons of the other nodes.
final class MigrationSide {
    static let dockerAddress = "unix:///var/run/docker.sock"
    static let nodePlaceholder = "{node}"

    let manager: EngineClient
    let isDocker: Bool
    /// The nodes' address, with ``nodePlaceholder`` for the host name.
    private let template: String?
    private let connect: (String) throws -> EngineClient
    private var engines: [String: EngineClient] = [:]
    private var faults: [String: String] = [:]

    init(manager: EngineClient, isDocker: Bool, nodes: String?, connect: @escaping (String) throws -> EngineClient) {
        self.manager = manager
        self.isDocker = isDocker
        template = nodes
        self.connect = connect
    }

    static func dockerClient(_ address: String) throws -> EngineClient {
        let certificates = try ClientCertificates.find(
            authority: nil, certificate: nil, key: nil,
            environment: ProcessInfo.processInfo.environment.filter { $0.key.hasPrefix("DOCKER_") })
        var client = try EngineClient(
            host: address, certificates: certificates, environment: [:], remoteDaemon: dockerAddress)
        client.isDocker = true
        return client
    }

    var title: String { isDocker ? "on Docker" : "here" }
    var reachedEngines: [EngineClient] { engines.sorted { $0.key < $1.key }.map(\.value) }

    /// Returns the daemon of a node that ``read(images:)`` has reached.
    func engine(_ node: String) throws -> EngineClient {
        if let engine = engines[node] { return engine }
        throw CommandFailure("node \(node) is needed \(title), but \(faults[node] ?? "it is no longer a member")")
    }

    /// - Parameter role: the daemon that `--from` names, for the advice after a failure.
    func isSwarmd(role: String = "manager") async throws -> Bool {
        do {
            let answer = try await manager.answer("GET", ["version"], within: MigrationLimits.answerSeconds)
            return try await manager.decoded(answer, as: Docker.VersionInfo.self).Platform.Name == "Swarm"
        } catch var failure as CommandFailure where isDocker {
            failure.message += "\nName Docker's \(role) with --from"
            throw failure
        }
    }

    /// Fails unless the manager is one, and of the expected product: DOCKER_HOST makes it easy to swap the two.
    func check() async throws {
        guard try await isSwarmd() != isDocker else {
            throw CommandFailure(
                isDocker
                    ? "the daemon at \(manager.address) is swarmd: name Docker's manager with --from"
                    : "the daemon at \(manager.address) is not swarmd: name a manager of the new cluster with --host")
        }
        guard try await manager.get(["info"], as: Docker.Info.self).Swarm.ControlAvailable else {
            throw CommandFailure("the daemon at \(manager.address) is not a manager of a swarm")
        }
    }

    /// - Parameter images: the names to look up on each node; nil for those of this side's services.
    func read(images: Set<String>?) async throws -> MigrationCluster {
        var cluster = MigrationCluster()
        let swarm = try await manager.get(["info"], as: Docker.Info.self).Swarm
        (cluster.id, cluster.manager) = (swarm.Cluster?.ID ?? "", swarm.NodeID)
        cluster.nodes = try await manager.get(["nodes"], as: [Docker.Node].self).sorted { $0.ID < $1.ID }
        try await cluster.objects.look(manager)
        cluster.objects.services = try await manager.get(["services"], as: [Docker.Service].self)
            .filter { $0.Spec.Labels?[MigrationHelpers.label] == nil }
        cluster.tasks = try await manager.get(["tasks"])
        if isDocker { try await readDetails(&cluster) }
        engines[swarm.NodeID] = manager
        for node in cluster.nodes {
            if engines[node.ID] == nil, faults[node.ID] == nil { await reach(node) }
            guard let engine = engines[node.ID] else { continue }
            cluster.machines[node.ID] = try await Self.machine(
                engine, images: images ?? Set(cluster.services.map(\.Spec.imageName)))
        }
        cluster.faults = faults
        return cluster
    }

    /// Reads the daemon that runs Compose's projects, as a cluster of one machine.
    ///
    /// - Parameter node: this cluster's node on that machine.
    func readProjects(on node: Docker.Node) async throws -> MigrationCluster {
        engines[node.ID] = manager
        var cluster = MigrationCluster(manager: node.ID, nodes: [node])
        cluster.objects.networks = try await manager.get(["networks"])
        var machine = try await Self.machine(manager, images: [])
        for summary in machine.containers where summary.project != nil {
            guard
                let container = try await manager.ifPresent(
                    ["containers", summary.Id, "json"], as: Docker.Container.self)
            else { continue }
            cluster.projectContainers.append(container)
            guard machine.images[container.Image] == nil else { continue }
            machine.images[container.Image] = try await manager.ifPresent(
                ["images", container.Image, "json"], as: Docker.Image.self)
        }
        cluster.projectContainers.sort { ($0.project, $0.service, $0.number) < ($1.project, $1.service, $1.number) }
        cluster.machines[node.ID] = machine
        return cluster
    }

    private func readDetails(_ cluster: inout MigrationCluster) async throws {
        for service in try await manager.get(["services"], as: [JSONValue].self) {
            guard case .string(let id)? = service["ID"], let spec = service["Spec"] else { continue }
            cluster.unsupported[id] = try RequestBody<Docker.ServiceSpec>(decoding: try DockerJSON.encode(spec))
                .unsupported()
        }
        // Services refer to `host` by an ID that Docker's list of networks lacks.
        let used = Set(cluster.services.flatMap(\.Spec.attachments).compactMap(\.Target))
        for id in used.subtracting(cluster.objects.networks.map(\.Id)).sorted() {
            var network = try await manager.get(["networks", id], as: Docker.Network.self)
            network.Id = id
            cluster.objects.networks.append(network)
        }
    }

    private func reach(_ node: Docker.Node) async {
        guard node.Status.State == "ready" else {
            faults[node.ID] = "it is down: start it, or remove the node"
            return
        }
        guard let template else {
            let option = isDocker ? "--nodes or --docker-nodes" : "--nodes"
            faults[node.ID] = "its address is unknown: add \(option), such as 'ssh://root@{node}'"
            return
        }
        do {
            let engine = try connect(template.replacing(Self.nodePlaceholder, with: node.Description?.Hostname ?? ""))
            let answer = try await engine.answer("GET", ["info"], within: MigrationLimits.answerSeconds)
            guard try await engine.decoded(answer, as: Docker.Info.self).Swarm.NodeID == node.ID else {
                faults[node.ID] = "the daemon at \(engine.address) is another node's"
                return
            }
            engines[node.ID] = engine
        } catch {
            faults[node.ID] = "\(error)"
        }
    }

    private static func machine(_ engine: EngineClient, images: Set<String>) async throws -> MigrationCluster.Machine {
        var machine = MigrationCluster.Machine()
        if engine.isDocker { machine.ownerShift = OwnerShift(try await engine.get(["info"])) }
        machine.volumes = try await engine.get(["volumes"], as: Docker.VolumeList.self).Volumes
        machine.containers = try await engine.get(
            ["containers", "json"], [("all", "1")], as: [Docker.ContainerSummary].self
        )
        .filter { $0.Labels[MigrationHelpers.label] == nil }
        for name in images.sorted() where !name.isEmpty {
            machine.images[name] = try await engine.ifPresent(["images", name, "json"], as: Docker.Image.self)
        }
        return machine
    }

    /// Updates a service, unless `edit` leaves its spec as it is.
    func edit(service id: String, _ edit: (JSONValue) throws -> JSONValue) async throws {
        struct Stored: Decodable {
            var version: Docker.ObjectVersion
            var spec: JSONValue
            enum CodingKeys: String, CodingKey {
                case version = "Version"
                case spec = "Spec"
            }
        }
        for attempt in 1...CommandLimits.writeAttempts {
            let stored = try await manager.get(["services", id], as: Stored.self)
            let spec = try edit(stored.spec)
            if spec == stored.spec { return }
            do {
                try await manager.send(
                    "POST", ["services", id, "update"], [("version", String(stored.version.Index))], spec)
                return
            } catch let failure as CommandFailure
                where failure.httpStatus != nil && attempt < CommandLimits.writeAttempts
            {
                // Docker reports a concurrent change with the status 500, so compare the versions.
                let current = try await manager.get(["services", id], as: Stored.self)
                if current.version == stored.version { throw failure }
            }
        }
    }
}

extension EngineClient {
    /// Returns nil if the object does not exist.
    func ifPresent<Value: Decodable>(_ path: [String], as type: Value.Type) async throws -> Value? {
        do { return try await get(path, as: type) } catch let failure as CommandFailure where failure.httpStatus == 404
        {
            return nil
        }
    }

    func removeIfPresent(_ path: [String], _ query: [(String, String)] = []) async throws {
        do { try await send("DELETE", path, query) } catch let failure as CommandFailure where failure.httpStatus == 404
        {}
    }
}

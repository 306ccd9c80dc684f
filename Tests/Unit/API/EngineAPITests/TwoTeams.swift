import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Foundation
import LinuxSystem
import Logging
import NIOCore
import NIOPosix
import Primitives
import Testing

@testable import ContainerAPI
@testable import EngineAPI
@testable import EngineCore
@testable import EnginePorts
@testable import MonitorAPI

/// A manager and a worker with the stacks `shop` and `bank`, and a socket for each role.
///
/// The manager has the containers `box` of `shop`, `safe` of `bank`, and `wild` of `shop`, which is not confined. The
/// worker has `far` of `shop`.
struct TwoTeams: Sendable {
    enum Role: String, CaseIterable, Sendable {
        /// Deploys `bank`.
        case stranger
        /// Views `shop`.
        case viewer
        /// The socket that can only view.
        case observer
        /// Deploys `shop`.
        case deployer
        case admin

        var caller: Caller {
            switch self {
            case .stranger: limited(.limited(deploy: ["bank"], view: []))
            case .viewer: limited(.limited(deploy: [], view: ["shop"]))
            case .observer: .viewSocket
            case .deployer: limited(.limited(deploy: ["shop"], view: []))
            case .admin: .root
            }
        }

        private func limited(_ rights: Rights) -> Caller {
            Caller(author: Author(name: rawValue), rights: rights, origin: "test")
        }
    }

    /// Stands in every place of a spec where people put secrets.
    static let password = "hunter2"
    static let workerID = NodeID(value: 78)

    let folder: String
    let cluster = FakeCluster()
    let images = FakeImages()
    let volumes = FakeVolumes()
    let builds = FakeBuilds()
    let registry = FakeRegistry()
    let containers: FakeContainers
    let farContainers: FakeContainers
    private let metrics: (any MetricsPort)?
    /// The manager's; samples only when a test calls it.
    let curves: CurveRecorder
    /// The ids of the task of `shop`, and of execs in `box` and `far`.
    private(set) var (task, exec, farExec) = ("", "", "")

    var workerSocket: String { "\(folder)/worker.sock" }
    func socket(_ role: Role) -> String { "\(folder)/\(role.rawValue).sock" }

    private init(metrics: (any MetricsPort)?) throws {
        folder = FileManager.default.temporaryDirectory.path + "/teams-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        (containers, farContainers) = (FakeContainers(images: images), FakeContainers(images: images))
        self.metrics = metrics
        curves = CurveRecorder(containers: containers, metrics: metrics)
    }

    static func serve(
        metrics: (any MetricsPort)? = nil, executesPlans: Bool = false,
        _ body: @Sendable (TwoTeams) async throws -> Void
    ) async throws {
        var teams = try TwoTeams(metrics: metrics)
        defer { try? FileManager.default.removeItem(atPath: teams.folder) }
        let task = try await teams.fill()
        var place = ContainerPlace(containerID: "far", address: teams.workerSocket, node: workerID.description)
        place.standing = ContainerStanding(task)
        let manager = teams.api(teams.cluster, teams.containers, remote: Worker(far: place))
        manager.remoteExecs.note(ByteBuffer(string: "{\"Id\":\"\(teams.farExec)\"}"), at: place)
        let worker = teams.api(
            FakeCluster(member: SwarmMembership(nodeID: workerID, state: .active)), teams.farContainers)
        var logger = Logger(label: "engine")
        logger.logLevel = .critical
        let sockets: [(EngineAPI, String, EngineServer.Scope)] =
            Role.allCases.map { (manager.acting(as: $0.caller), teams.socket($0), .all) }
            + [(worker, teams.workerSocket, .containers)]
        try await withThrowingTaskGroup(of: Void.self) { [teams, logger] group in
            for api in [manager, worker] { group.addTask { await api.nodeEvents.run() } }
            for (api, path, scope) in sockets {
                let (listening, signal) = AsyncStream.makeStream(of: Void.self)
                let socket = try LocalSocket(at: path, mode: 0o600)
                let server = EngineServer(api: api, socket: socket, scope: scope, logger: logger) { signal.finish() }
                group.addTask { try await server.run() }
                for await _ in listening {}
            }
            if executesPlans { group.addTask { try await teams.cluster.executePlans { _, _ in [] } } }
            try await body(teams)
            group.cancelAll()
        }
    }

    private func api(_ cluster: FakeCluster, _ containers: FakeContainers, remote: Worker? = nil) -> EngineAPI {
        let isManager = remote != nil
        return EngineAPI(
            cluster: cluster, images: images, volumes: volumes, node: FakeNode(), containers: containers,
            files: FakeFiles(), networks: FakeNetworks(), remote: remote, builds: builds, metrics: metrics,
            registry: registry, backups: isManager ? FakeBackups() : nil, storedFiles: GrantEcho(),
            curves: isManager ? curves : nil,
            buildKit: { _ in isManager ? FakeBuildKit() : nil }, endContainers: { [] })
    }

    private struct Worker: RemoteContainerPort {
        let far: ContainerPlace

        func place(of name: String) -> ContainerPlace? { name == "far" ? far : nil }

        func place(ofNode id: String) -> ContainerPlace? {
            var place = far
            (place.containerID, place.standing) = (nil, ContainerStanding(nil))
            return id == far.node ? place : nil
        }

        func connect(to place: ContainerPlace, on loop: any EventLoop) async throws(Failure) -> any Channel {
            do {
                return try await ClientBootstrap(group: loop).channelOption(.autoRead, value: false)
                    .connect(unixDomainSocketPath: place.address).get()
            } catch { throw Failure(.unavailable, "\(error)") }
        }
    }

    // MARK: The state

    /// - Returns: the task of `shop`.
    private mutating func fill() async throws -> ClusterTask {
        var tasks: [ClusterTask] = []
        for (number, stack) in [(UInt128(1000), "shop"), (2000, "bank")] {
            let labels = [ClusterTask.stackLabel: stack]
            var service = Service(id: ServiceID(value: number), spec: Self.spec(of: stack))
            service.previousSpec = service.spec
            var network = NetworkSpec(name: "\(stack)_net")
            network.labels = labels
            let data = Array(Self.password.utf8)
            let objects: [ClusterObject] = [
                .service(service), .network(Network(id: NetworkID(value: number + 1), spec: network)),
                .secret(Secret(id: SecretID(value: number + 2), name: "\(stack)_key", labels: labels, data: data)),
                .config(Config(id: ConfigID(value: number + 3), name: "\(stack)_conf", labels: labels, data: data)),
            ]
            _ = try await cluster.propose(Transaction(objects.map { .create($0) }, time: cluster.now()))
            tasks.append(try #require(try await cluster.tables().tasks(of: service.id).first))
            let definition = VolumeDefinition(
                options: ["type": "cifs", "device": "//192.0.2.1/share", "o": "password=" + Self.password],
                labels: labels)
            _ = try await volumes.create("\(stack)_data", definition)
            await images.addBuilt(
                "\(stack)/web:1", digest: "sha256:" + String(repeating: "\(number / 1000)", count: 64))
        }
        var wild = tasks[0]
        wild.spec.isConfined = false
        for (task, name) in [(tasks[0], "box"), (tasks[1], "safe"), (wild, "wild")] {
            try await containers.add(task, as: name)
        }
        try await farContainers.add(tasks[0], as: "far")
        task = tasks[0].id.description
        exec = try await containers.createExec(in: "box", APIExecRequest(arguments: ["true"]))
        // Both fakes count their ids from the same start.
        repeat {
            farExec = try await farContainers.createExec(in: "far", APIExecRequest(arguments: ["true"]))
        } while farExec == exec
        return tasks[0]
    }

    private static func spec(of stack: String) -> ServiceSpec {
        let labels = [ClusterTask.stackLabel: stack, "traefik.http.middlewares.in.basicauth.users": "ann:" + password]
        var container = ContainerSpec(image: "\(stack)/web:1")
        container.labels = labels
        (container.environment, container.command, container.arguments) = (["KEY=" + password], [password], [password])
        container.startHooks = [ContainerHook(command: [password], environment: ["KEY=" + password])]
        (container.startSteps, container.stopHooks) = (container.startHooks, container.startHooks)
        container.registryAuth = RegistryAuth(username: "ann", password: password)
        var task = TaskSpec(container: container, logDriver: LogDriver(name: "json-file", options: ["tag": password]))
        task.isConfined = true
        return ServiceSpec(name: "\(stack)_web", labels: labels, task: task)
    }

    // MARK: Requests

    /// The status of a request, such as `GET /info`. The answer's body is not awaited, because some never end.
    func status(_ role: Role, _ request: String, _ body: String = "", headers: String = "") async throws -> Int {
        let connection = try await open(socket(role), request, body, headers)
        return Int(await connection.head().dropFirst("HTTP/1.1 ".count).prefix(3)) ?? 0
    }

    /// The whole answer, with its head.
    func text(_ role: Role, _ request: String, _ body: String = "", headers: String = "") async throws -> String {
        let connection = try await open(socket(role), request, body, headers + "Connection: close\r\n")
        return String(decoding: await connection.rest(), as: UTF8.self)
    }

    func open(_ socket: String, _ request: String, _ body: String, _ headers: String) async throws -> RawConnection {
        let connection = try RawConnection(socket)
        let head = "\(request) HTTP/1.1\r\nHost: x\r\n\(headers)Content-Length: \(body.utf8.count)\r\n\r\n"
        await connection.send(Array((head + body).utf8))
        return connection
    }
}

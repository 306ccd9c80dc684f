import ContainerAPI
public import EngineAPI
public import EnginePorts
import Foundation
import LinuxSystem
import Logging
public import MonitorAPI

/// A served API over fakes, on a unix socket of its own.
public struct FakeEngine: Sendable {
    public let cluster: FakeCluster
    public let images: FakeImages
    public let registry: FakeRegistry
    public let volumes: FakeVolumes
    public let containers: FakeContainers
    /// Samples only when a test calls it.
    public let curves: CurveRecorder
    public let socketPath: String

    /// Serves while `body` runs.
    public static func serve<Result: Sendable>(
        member: SwarmMembership? = nil, lines: [LogLine.Stream: String] = [.stdout: "hello\n"],
        files: any ContainerFilePort = FakeFiles(), builds: any BuildPort = FakeBuilds(),
        metrics: (any MetricsPort)? = nil,
        scope: EngineServer.Scope = .all, node: FakeNode = FakeNode(),
        clusterVolumes: (any ClusterVolumePort)? = nil, backups: FakeBackups = FakeBackups(),
        endContainers: @escaping MachineEnd = { [] }, check: ServiceCheck? = nil,
        _ body: @Sendable (FakeEngine) async throws -> Result
    ) async throws -> Result {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("engine-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let check = check ?? { _, _ in [] }
        let images = FakeImages()
        let containers = FakeContainers(images: images)
        let engine = FakeEngine(
            cluster: FakeCluster(member: member, lines: lines), images: images, registry: FakeRegistry(),
            volumes: FakeVolumes(), containers: containers,
            curves: CurveRecorder(containers: containers, metrics: metrics),
            socketPath: folder.appendingPathComponent("s.sock").path)
        let api = EngineAPI(
            cluster: engine.cluster, images: engine.images, volumes: engine.volumes, node: node,
            containers: engine.containers, files: files, networks: FakeNetworks(), builds: builds, metrics: metrics,
            registry: engine.registry, clusterVolumes: clusterVolumes, backups: backups, curves: engine.curves,
            endContainers: endContainers, check: check)
        var logger = Logger(label: "engine")
        logger.logLevel = .error
        let (listening, continuation) = AsyncStream.makeStream(of: Void.self)
        let socket = try LocalSocket(at: engine.socketPath, mode: 0o600)
        let server = EngineServer(api: api, socket: socket, scope: scope, logger: logger) { continuation.finish() }
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await server.run() }
            group.addTask { await api.nodeEvents.run() }
            group.addTask { try await engine.cluster.executePlans(check: check) }
            for await _ in listening {}
            let result = try await body(engine)
            group.cancelAll()
            return result
        }
    }
}

extension EngineAPI {
    /// An API over new fakes.
    public static var fake: EngineAPI {
        let images = FakeImages()
        return EngineAPI(
            cluster: FakeCluster(), images: images, volumes: FakeVolumes(), node: FakeNode(),
            containers: FakeContainers(images: images), files: FakeFiles(), networks: FakeNetworks(),
            builds: FakeBuilds(), registry: FakeRegistry(), endContainers: { [] })
    }
}

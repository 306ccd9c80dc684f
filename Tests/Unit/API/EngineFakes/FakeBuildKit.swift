import ContainerAPI
import EngineAPI
public import EnginePorts
import Foundation
public import ImageAPI
public import LinuxSystem
import Logging
import Primitives
import Synchronization

/// BuildKit session builds that produce no output and run until they are cancelled.
public final class FakeBuildKit: BuildKitPort {
    private let state = Mutex((orders: [SessionBuild](), cancelled: [String]()))

    public init() {}

    public var orders: [SessionBuild] { state.withLock { $0.orders } }
    public var cancelled: [String] { state.withLock { $0.cancelled } }

    public func connect() throws -> SharedDescriptor { throw Failure(.unimplemented, "nobody calls") }
    public func openSession(_ id: String) throws -> SharedDescriptor { throw Failure(.unimplemented, "nobody calls") }

    public func build(
        _ order: SessionBuild, tell: @escaping @Sendable ([UInt8]) async throws -> Void
    ) async throws -> String? {
        state.withLock { $0.orders.append(order) }
        try await Task.sleep(for: .seconds(3_600))
        return nil
    }

    public func run() {}

    public func serving(_ api: ImageAPI) -> any BuildKitPort { self }

    public func cancel(_ id: String) { state.withLock { $0.cancelled.append(id) } }
}

extension FakeEngine {
    /// Serves the same engine on another socket, with support for BuildKit sessions.
    public func serve<Result: Sendable>(
        buildKit: any BuildKitPort, _ body: @Sendable (FakeEngine) async throws -> Result
    ) async throws -> Result {
        let engine = FakeEngine(
            cluster: cluster, images: images, registry: registry, volumes: volumes, containers: containers,
            curves: curves, socketPath: socketPath + "-2")
        let api = EngineAPI(
            cluster: cluster, images: images, volumes: volumes, node: FakeNode(), containers: containers,
            files: FakeFiles(), networks: FakeNetworks(), builds: FakeBuilds(), registry: registry,
            buildKit: { _ in buildKit }, endContainers: { [] })
        var logger = Logger(label: "engine")
        logger.logLevel = .error
        let (listening, continuation) = AsyncStream.makeStream(of: Void.self)
        let socket = try LocalSocket(at: engine.socketPath, mode: 0o600)
        let server = EngineServer(api: api, socket: socket, logger: logger) { continuation.finish() }
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await server.run() }
            group.addTask { await api.nodeEvents.run() }
            for await _ in listening {}
            let result = try await body(engine)
            group.cancelAll()
            return result
        }
    }
}

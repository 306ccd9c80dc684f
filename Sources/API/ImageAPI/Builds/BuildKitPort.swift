import Access
import EngineCore
public import EnginePorts
public import LinuxSystem
import Primitives

/// Connections of BuildKit clients: unencrypted HTTP/2 in both directions.
public protocol BuildKitPort: Sendable {
    /// Opens a connection on which the client calls the builder.
    func connect() async throws -> SharedDescriptor
    /// Opens a connection on which the builder calls the client, for the builds of this session.
    func openSession(_ id: String) async throws -> SharedDescriptor
    /// Runs a build for a pre-buildx client, which makes no gRPC calls to the builder.
    ///
    /// - Parameter tell: receives progress as BuildKit's messages (`moby.buildkit.v1.StatusResponse`).
    /// - Returns: the image's id; nil if no image was requested.
    func build(_ order: SessionBuild, tell: @escaping @Sendable ([UInt8]) async throws -> Void) async throws -> String?
    /// Serves until the task is cancelled.
    func run() async throws
    /// Cancels a build that was started by `build`.
    func cancel(_ id: String)
    /// The builder of a caller who is no administrator. It builds and pushes through `api`, and shares no session or
    /// build with other callers.
    func serving(_ api: ImageAPI) async throws -> any BuildKitPort
}

extension ImageAPI {
    package func buildKitPort() async throws -> any BuildKitPort {
        guard let buildKit else {
            throw Failure(
                .unimplemented, "BuildKit is not supported by this engine: use `DOCKER_BUILDKIT=0 docker build`")
        }
        return caller.isAdministrator ? buildKit : try await buildKit.serving(self)
    }
}

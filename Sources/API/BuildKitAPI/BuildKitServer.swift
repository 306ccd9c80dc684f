public import EngineAPI
import GRPCCore
import GRPCNIOTransportHTTP2Posix
public import LinuxSystem
import Primitives
import Synchronization

/// The builder for BuildKit clients such as Docker's buildx. Calls go both ways: the client calls the builder, and the
/// builder calls the client for its files.
///
/// Dockerfiles are read and run by ``BuildPort``, as for all other clients.
public final class BuildKitServer: BuildKitPort {
    let builds: any BuildPort
    let images: any ImagePort
    let networks: any NetworkPort
    let push: Push
    let passing: TemporaryImages
    /// The directory for the server's sockets, accessible only to root.
    private let folder: String
    private let sessions = Mutex<[String: Announcement<ClientSession>]>([:])
    let table = Mutex(BuildTable())
    /// The tasks of session builds without gRPC calls, by build id.
    let cancellable = Mutex<[String: Task<String?, any Error>]>([:])

    /// Pushes an image to the destination in its name, as `docker push` does.
    public typealias Push = @Sendable (ImageTransfer, @escaping @Sendable (APIImageProgress) -> Void) async throws -> Void

    /// - Parameter folder: a directory that only this server writes to and only root can enter.
    public init(
        builds: any BuildPort, images: any ImagePort, networks: any NetworkPort, folder: String,
        push: @escaping Push
    ) {
        self.builds = builds
        self.images = images
        self.networks = networks
        self.folder = folder
        self.push = push
        passing = TemporaryImages {
            Set(try await images.list().map(\.id))
        } remove: { id in
            guard let image = try? await images.inspect(id), image.tags.isEmpty, image.digests.isEmpty else { return }
            // Fails, and keeps the image, if a container uses it.
            _ = try? await images.remove(id, platform: nil, force: false)
        }
    }

    private var path: String { "\(folder)/builder.sock" }

    /// Serves until the task is cancelled.
    public func run() async throws {
        let socket = try BuildKitServer.reporting("listen at \(path)") { () throws(Errno) in
            try File.createFolders(folder, mode: 0o700)
            return try LocalSocket(at: path, mode: 0o600)
        }
        let number = try socket.descriptor.duplicate().release()
        let server = GRPCServer(
            transport: HTTP2ServerTransport.Posix(
                listeningSocketDescriptor: Int(number), transportSecurity: .plaintext,
                config: .defaults {
                    $0.http2.maxConcurrentStreams = BuildKitLimits.calls
                    $0.connection.keepalive.time = BuildKitLimits.keepaliveTime
                    $0.connection.keepalive.timeout = BuildKitLimits.keepaliveTimeout
                    // The callback is meant for debugging, but nothing else gives access to a connection's bytes before the HTTP/2
                    // library reads them.
                    $0.channelDebuggingCallbacks.onAcceptTCPConnection = { PingResponder.add(to: $0, isServer: true) }
                }),
            services: [BuildControlService(server: self), FrontendService(server: self)])
        try await server.serve()
    }

    private static func reporting<Value: ~Copyable>(
        _ what: String, _ body: () throws(Errno) -> Value
    ) throws(Failure) -> Value {
        do throws(Errno) { return try body() } catch { throw Failure(.unavailable, "cannot \(what): \(error)") }
    }

    // MARK: Connections

    public func connect() async throws -> SharedDescriptor {
        SharedDescriptor(
            try BuildKitServer.reporting("reach the builder") { () throws(Errno) in try LocalSocket.connect(to: path) })
    }

    public func openSession(_ id: String) async throws -> SharedDescriptor {
        guard !id.isEmpty else { throw Failure(.invalidArgument, "the session has no id") }
        let pair = try BuildKitServer.reporting("connect a session") { () throws(Errno) in try StreamSocketPair() }
        let near = pair.first
        let session = try await ClientSession(pair.second, folder: folder)
        guard announced(id).announce(session) else { throw Failure(.conflict, "session \(id) already exists") }
        // Finishes when the connection closes.
        Task { [self] in
            await session.run()
            sessions.withLock { $0[id] = nil }
        }
        return SharedDescriptor(near)
    }

    private func announced(_ id: String) -> Announcement<ClientSession> {
        sessions.withLock { sessions in
            if let known = sessions[id] { return known }
            let new = Announcement<ClientSession>()
            sessions[id] = new
            return new
        }
    }

    /// Waits for a session that the client opens concurrently.
    func session(_ id: String) async throws -> ClientSession {
        // A prefix before the colon only distinguishes the directories of several contexts.
        let id = id.split(separator: ":", maxSplits: 1).last.map(String.init) ?? id
        let session = announced(id)
        do {
            return try await session.value(
                within: BuildKitLimits.relatedCallTimeout, orSay: "the client has not opened the session \(id)")
        } catch {
            sessions.withLock { sessions in
                if sessions[id] === session, !session.isKnown, !session.isAwaited { sessions[id] = nil }
            }
            throw error
        }
    }
}

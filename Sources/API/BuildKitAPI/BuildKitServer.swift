import DockerSchema
import Dockerfile
public import EnginePorts
import GRPCCore
import GRPCNIOTransportHTTP2Posix
public import ImageAPI
import ImageStore
public import LinuxSystem
import Primitives
import SwiftProtobuf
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
    let folder: String
    private let sessions = Mutex<[String: Announcement<ClientSession>]>([:])
    let table = Mutex(BuildTable())
    let deployers = DeployerBuilders()
    /// Announced once clients can connect.
    let listening = Announcement<Void>()
    /// The error that has ended a deployer's builder.
    let fault = Mutex<(any Error)?>(nil)
    /// The running builds that were requested with `POST /build` instead of gRPC, by build id.
    let cancellable = Mutex<[String: Task<String?, any Error>]>([:])

    /// Pushes an image to the destination in its name, as `docker push` does.
    public typealias Push =
        @Sendable (ImageTransfer, @escaping @Sendable (APIImageProgress) -> Void) async throws -> Void

    /// - Parameter folder: a directory that only this server writes to and only root can enter.
    public convenience init(
        builds: any BuildPort, images: any ImagePort, networks: any NetworkPort, folder: String,
        push: @escaping Push
    ) {
        let passing = TemporaryImages {
            Set(try await images.list().map(\.id))
        } remove: { id in
            guard let image = try? await images.inspect(id), image.tags.isEmpty, image.digests.isEmpty else { return }
            // Fails, and keeps the image, if a container uses it.
            _ = try? await images.remove(id, platform: nil, force: false)
        }
        self.init(builds: builds, images: images, networks: networks, folder: folder, passing: passing, push: push)
    }

    init(
        builds: any BuildPort, images: any ImagePort, networks: any NetworkPort, folder: String,
        passing: TemporaryImages, push: @escaping Push
    ) {
        self.builds = builds
        self.images = images
        self.networks = networks
        self.folder = folder
        self.passing = passing
        self.push = push
    }

    private var path: String { "\(folder)/builder.sock" }

    /// Serves until the task is cancelled.
    public func run() async throws {
        let socket = try BuildKitServer.reporting("listen at \(path)") { () throws(Errno) in
            try File.createFolders(folder, mode: 0o700)
            return try LocalSocket(at: path, mode: 0o600)
        }
        let number = try socket.descriptor.duplicate().release()
        let transport = HTTP2ServerTransport.Posix(
            listeningSocketDescriptor: Int(number), transportSecurity: .plaintext,
            config: .defaults {
                $0.http2.maxConcurrentStreams = BuildKitLimits.calls
                $0.connection.keepalive.time = BuildKitLimits.keepaliveTime
                $0.connection.keepalive.timeout = BuildKitLimits.keepaliveTimeout
                // The callback is meant for debugging, but nothing else gives access to a connection's bytes before the HTTP/2
                // library reads them.
                $0.channelDebuggingCallbacks.onAcceptTCPConnection = { PingResponder.add(to: $0, isServer: true) }
            })
        let server = GRPCServer(
            transport: transport, services: [BuildControlService(server: self), FrontendService(server: self)])
        defer { deployers.stop() }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { [listening] in
                _ = try await transport.listeningAddress
                listening.announce(())
            }
            try await server.serve()
            group.cancelAll()
        }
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
        // The task finishes when the client closes the connection.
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

    /// Returns the session with this id. Waits for it, because the client opens it concurrently.
    func session(_ id: String) async throws -> ClientSession {
        // Drop the prefix before a colon: it only distinguishes the directories of several contexts.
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

extension BuildKitServer {
    func build(_ notes: BuildKitCallMetadata) throws(Failure) -> ClientBuild {
        guard let reference = notes.build else {
            throw Failure(.invalidArgument, "the BuildKit call has no build ID in its metadata")
        }
        return try build(reference)
    }

    private func build(_ reference: String) throws(Failure) -> ClientBuild {
        try table.withLock { table throws(Failure) in try table.build(reference) }
    }

    private func upload(for build: ClientBuild) -> BuildUpload {
        BuildUpload(build: build, builds: builds) { [self] in try await session($0) }
    }

    // MARK: Calls

    /// Returns the client's frontend request, and the `Control.Solve` request that says how to export the result.
    private func read(
        _ frontend: String, _ attributes: [String: String], _ build: ClientBuild
    ) async throws -> (DockerfileRequest, BuildKitSolveRequest) {
        try DockerfileRequest.check(frontend, attributes)
        try build.checkIsOpen()
        let request = try await build.request.value(
            within: BuildKitLimits.relatedCallTimeout,
            orSay: "timed out waiting for the client's Solve request, which specifies the build's output")
        return (try DockerfileRequest(attributes, cache: request.cache), request)
    }

    /// - Returns: the id that names the result until it is exported.
    func prepare(
        _ frontend: String, _ attributes: [String: String], inputs: [String: BuildKitDefinition] = [:],
        _ build: ClientBuild
    ) async throws -> String {
        let (given, request) = try await read(frontend, attributes, build)
        var wanted = given
        let output = try BuildExport(request.exporter, request.exporterAttributes)
        output.apply(to: &wanted.options)
        for (name, place) in wanted.contexts {
            guard case .result(let input) = place else { continue }
            wanted.contexts[name] = try await self.place(of: inputs[input], for: name)
        }
        if attributes["context"] == nil, let context = inputs["context"] {
            wanted.takeContext(try RemoteFilesRequest(context).address, attributes)
        }
        return try build.keep(try await ready(wanted, output, build, request.session))
    }

    private func ready(
        _ wanted: DockerfileRequest, _ output: BuildExport, _ build: ClientBuild, _ session: String
    ) async throws -> any ReadyBuild {
        let ready = try await upload(for: build).prepare(wanted, for: session)
        for warning in output.warnings { build.tell(.warning(warning)) }
        return passing.noting(ready, isKept: output.kind == .image)
    }

    /// Lints a client's Dockerfile without building it.
    func check(
        _ frontend: String, _ attributes: [String: String], _ build: ClientBuild
    ) async throws -> CheckReport {
        let (wanted, request) = try await read(frontend, attributes.filter { $0.key != "requestid" }, build)
        var preface = Docker.BuildPreface()
        let client = try await session(request.session)
        _ = try await upload(for: build).readDockerfile(wanted, client, into: &preface)
        guard let text = preface.Dockerfile, let name = preface.DockerfileName else {
            throw Failure(.unimplemented, "cannot check a remote Dockerfile: run the check on a local copy")
        }
        let (os, architecture) = (ImagePlatform.host.os, ImagePlatform.host.architecture)
        let platform = BuildPlatform(os: os, architecture: architecture)
        var environments: [String: [String]] = [:]
        // Ignore errors here: the report includes them.
        if let file = try? ParsedDockerfile(text, name: name, checks: wanted.options.checks),
            let plan = try? BuildPlan(file, wanted.options, platform: platform)
        {
            for name in plan.baseImages.subtracting(wanted.contexts.keys) {
                environments[name] = try? await images.inspect(name).environment
            }
        }
        return CheckReport(text, name: name, wanted.options, platform, environments: environments)
    }

    /// Resolves a named context that is given as an LLB definition: to a repository or URL, or to the image of another
    /// build, which may still be running.
    private func place(of input: BuildKitDefinition?, for context: String) async throws -> DockerfileRequest.Place {
        guard let input else { throw Failure(.invalidArgument, "the context \(context) is missing") }
        guard let result = ResultReference(input) else { return .remote(try RemoteFilesRequest(input).address) }
        if let image = table.withLock({ $0.image(of: result) }) { return .image(image) }
        return .image(try await build(result.build).image(of: result.id))
    }

    func solve(_ request: BuildKitSolveRequest) async throws -> BuildKitSolveResponse {
        try await passing.during {
            let build = try table.withLock { table throws(Failure) in try table.begin(request) }
            do {
                let response = try await solve(request, build)
                build.end()
                return response
            } catch {
                build.end(error)
                throw error
            }
        }
    }

    private func solve(_ request: BuildKitSolveRequest, _ build: ClientBuild) async throws -> BuildKitSolveResponse {
        guard request.definition.isEmpty else { throw DockerfileRequest.otherDefinition }
        let output = try BuildExport(request.exporter, request.exporterAttributes)
        let chosen =
            request.frontend.isEmpty
            ? try await build.choice.value().get()
            : try await prepare(request.frontend, request.frontendAttributes, build)
        guard let chosen else { return BuildKitSolveResponse() }
        let image = try await run(chosen, of: build, output, request.session)
        let response = try output.response(image)
        return .with { $0.exporterResponse = response }
    }

    func tell(of request: BuildKitStatusRequest, to writer: RPCWriter<BuildKitStatusResponse>) async throws {
        let build = try build(request.ref)
        _ = try await build.request.value(
            within: BuildKitLimits.relatedCallTimeout, orSay: "there is no build \(request.ref)")
        while let messages = await build.nextMessages() { try await writer.write(contentsOf: messages) }
    }

    // MARK: Running

    private func run(
        _ result: String, of build: ClientBuild, _ output: BuildExport, _ session: String
    ) async throws -> ExportedBuild {
        let id = try await build.image(of: result)
        var image = ExportedBuild(id: id, digest: id)
        switch output.kind {
        case .image:
            guard output.isPushed else { break }
            try await push(output.names, build, for: try await self.session(session))
            image.digest = try await images.inspect(id).manifest?.digest ?? id
        case .nothing: break
        case .folder: try await self.session(session).sendFiles { [builds] in try await builds.files(of: id) }
        case .files: try await self.session(session).send(try await builds.files(of: id))
        case .archive:
            try await self.session(session).send(try await images.save(id, as: output.names))
        }
        return image
    }

    /// Pushes the image under each name. Since buildx 0.22, clients leave that to the builder. Older ones push again,
    /// which transfers nothing.
    private func push(_ names: [String], _ build: ClientBuild, for client: ClientSession) async throws {
        for (index, name) in names.enumerated() {
            let step = BuildStatus.firstPush - index
            try await build.step(step, "pushing \(name)") {
                let account = try await client.account(at: try BuildExport.registry(of: name))
                try await push(ImageTransfer(reference: name, credentials: account)) { progress in
                    // Skip per-layer progress.
                    if progress.id.isEmpty { build.tell(.said(step: step, text: progress.status)) }
                }
            }
        }
    }

    // MARK: Builds requested with `POST /build`

    public func build(
        _ order: SessionBuild, tell: @escaping @Sendable ([UInt8]) async throws -> Void
    ) async throws -> String? {
        let build = ClientBuild(reference: order.id)
        let work = Task { [self] in
            do {
                let output = try BuildExport(order.output, order.outputOptions)
                var wanted = DockerfileRequest(order.order)
                output.apply(to: &wanted.options)
                let image = try await passing.during {
                    let ready = try await ready(wanted, output, build, order.session)
                    return try await run(try build.keep(ready), of: build, output, order.session)
                }
                build.end()
                return output.kind == .image ? image.id : nil
            } catch {
                build.end(error)
                throw error
            }
        }
        cancellable.withLock { $0[order.id] = work }
        defer {
            cancellable.withLock { $0[order.id] = nil }
            // If `tell` has thrown, nothing awaits the task any more.
            work.cancel()
        }
        return try await withTaskCancellationHandler {
            while let messages = await build.nextMessages() {
                for message in messages { try await tell(try message.serializedBytes()) }
            }
            return try await work.value
        } onCancel: {
            work.cancel()
        }
    }

    public func cancel(_ id: String) { cancellable.withLock { $0[id] }?.cancel() }
}

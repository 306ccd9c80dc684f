import Access
import ClusterModel
package import DockerSchema
package import EngineCore
package import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOCore
import Primitives
import Problems

package enum ImageRoute: SubjectRoute {
    case list, create, load, prune
    case inspect(String), history(String), push(String), tag(String), remove(String)
    case save([String])
    /// Requests to registries.
    case distribution(String), authenticate
    /// Extensions of Docker's API: a name's manifest at its registry, and the files in an image.
    case manifest(String), files(String)

    /// An image's name may hold slashes.
    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        let name = path.dropFirst().dropLast().joined(separator: "/")
        switch (method, path.first, path.last, path.count) {
        case (.post, "auth", _, 1): self = .authenticate
        case (.get, "distribution", "json", 3...): self = .distribution(name)
        case (.get, "distribution", "manifest", 3...): self = .manifest(name)
        case (.get, "images", "files", 3...): self = .files(name)
        case (.get, "images", "json", 2): self = .list
        case (.post, "images", "create", 2): self = .create
        case (.post, "images", "load", 2): self = .load
        case (.post, "images", "prune", 2): self = .prune
        case (.get, "images", "get", 2): self = .save([])
        case (.get, "images", "get", 3...): self = .save([name])
        case (.get, "images", "json", 3...): self = .inspect(name)
        case (.get, "images", "history", 3...): self = .history(name)
        case (.post, "images", "push", 3...): self = .push(name)
        case (.post, "images", "tag", 3...): self = .tag(name)
        case (.delete, "images", _, 2...): self = .remove(path.dropFirst().joined(separator: "/"))
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ImageAPI) async throws -> Response {
        try await api.answer(self, exchange)
    }
}

extension ImageAPI {
    fileprivate func answer(_ route: ImageRoute, _ exchange: Exchange) async throws -> Response {
        switch route {
        case .create: return try await imageCreate(exchange)
        case .load:
            let names = try await images.load(exchange.request.body, platform: try exchange.target.archivePlatform())
            return try progressLines(
                names.map {
                    Docker.Progress(stream: "Loaded image\($0.hasPrefix("sha256:") ? " ID" : ""): \($0)\n")
                })
        case .inspect(let name): return try await imageInspect(name, exchange)
        case .push(let name):
            var transfer = try await transfer(Self.nameAsTyped(name, exchange), exchange)
            // Deployers pull with the cluster's logins, but push only with their own.
            if !caller.isAdministrator { transfer.credentials = try exchange.sentCredentials() }
            let isForCluster = exchange.query["registry"] == "cluster"
            return streamProgress { [transfer] in try await push(transfer, isForCluster: isForCluster, progress: $0) }
        case .tag(let name):
            guard let repository = exchange.query["repo"] else { throw Failure(.invalidArgument, "repo is missing") }
            let reference = ImageTransfer.reference(repository, tag: exchange.query["tag"])
            try await require(imageName: reference, "POST /images/\(name)/tag")
            try await images.tag(name, as: reference)
            return Reply.empty(.created)
        case .remove(let name):
            let isForced = exchange.query.flag("force")
            if !isForced { try await checkRepositories(ofImage: name) }
            // `noprune` is ignored: it concerns untagged parent images, which do not exist here.
            let platforms = try exchange.query.platforms()
            var removals: [APIImageRemoval] = []
            for platform in platforms.isEmpty ? [nil] : platforms.map(Optional.some) {
                removals += try await images.remove(name, platform: platform, force: isForced)
            }
            return try Reply.json(removals.map { Docker.ImageDeleted($0) })
        case .prune: return try await imagePrune(exchange)
        case .history(let name): return try await imageHistory(name, exchange.query.platform())
        case .save(let names):
            let names = names.isEmpty ? exchange.query.all("names").filter { !$0.isEmpty } : names
            guard !names.isEmpty else { throw Failure(.invalidArgument, "names is missing") }
            for name in names { try await require(image: name, "GET /images/get") }
            let platform = try exchange.target.archivePlatform()
            return Reply.archive(try await images.save(names, platform: platform), to: exchange)
        case .distribution(let name):
            return try Reply.json(Docker.Distribution(try await distribution(of: name, exchange)))
        case .manifest(let name):
            let credentials = try await credentials(for: name, exchange)
            return Reply.json(text: try await images.manifest(of: name, credentials: credentials))
        case .files(let name):
            let lines = try await images.files(of: name, platform: try exchange.query.platform())
            var response = Reply.archive(lines, to: exchange)
            response.headers[.contentType] = "text/plain; charset=utf-8"
            return response
        case .authenticate:
            let account = try await exchange.body(Docker.AuthConfig.self).value
            try await require(registry: RegistryLogin.registry(ofServer: account.serveraddress ?? ""), "POST /auth")
            try await images.authenticate(
                APICredentials(
                    username: account.username ?? "", password: account.password ?? "",
                    serverAddress: account.serveraddress ?? ""))
            return try Reply.json(Docker.AuthStatus(Status: "Login Succeeded", IdentityToken: ""))
        case .list: return try await imageList(exchange)
        }
    }

    /// Pulls `fromImage`, or imports from `fromSrc`, which is a URL or `-` for the request body.
    private func imageCreate(_ exchange: Exchange) async throws -> Response {
        let query = exchange.query
        if let name = query["fromImage"] {
            let transfer = try await transfer(name, exchange)
            try await require(image: transfer.reference, "the pull")
            return try await imagePull(transfer)
        }
        try requireAdministrator("the import of an image")
        guard let source = query["fromSrc"] else {
            throw Failure(.invalidArgument, "fromImage or fromSrc is required")
        }
        // Without `repo` the image has only its id.
        let request = ImportRequest(
            reference: query["repo"].map { ImageTransfer.reference($0, tag: query["tag"]) } ?? "",
            changes: query.all("changes"), message: query["message"] ?? "", platform: try query.platform())
        let id = try await images.importRootfs(source == "-" ? .body(exchange.request.body) : .url(source), request)
        return try progressLines([Docker.Progress(status: id)])
    }

    /// Strips the `docker.io/` that the Docker CLI adds since version 28 even if the user names no registry.
    private static func nameAsTyped(_ name: String, _ exchange: Exchange) -> String {
        let hub = "docker.io/"
        let isDockers = exchange.request.headers[.userAgent]?.hasPrefix("Docker-Client/") == true
        return isDockers && name.hasPrefix(hub) ? String(name.dropFirst(hub.count)) : name
    }

    /// Builds the request for a pull or push. A repository without a tag means all of its tags.
    private func transfer(_ name: String, _ exchange: Exchange) async throws -> ImageTransfer {
        let tag = exchange.query["tag"]
        let reference = ImageTransfer.reference(name, tag: tag)
        let hasTag = reference.contains("@") || (reference.split(separator: "/").last?.contains(":") ?? false)
        return ImageTransfer(
            reference: reference, hasAllTags: !hasTag, platform: try exchange.query.platform(),
            credentials: try await credentials(for: reference, exchange))
    }

    private func progressLines(_ lines: [Docker.Progress]) throws -> Response {
        // docker-py reads an answer without chunks as one message.
        let chunks = try lines.map { try Self.line($0) }
        return Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: .streamed { try await $0.write(contentsOf: chunks) })
    }

    /// Streams one JSON line per event. An error is sent as the last line, because the HTTP status is already sent.
    private func streamProgress(
        _ work: @escaping @Sendable (@escaping @Sendable (APIImageProgress) -> Void) async throws -> Void
    ) -> Response {
        Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: ResponseBody { writer in
                let (events, continuation) = AsyncStream.makeStream(
                    of: APIImageProgress.self, bufferingPolicy: .bufferingNewest(EngineLimits.progressEvents))
                async let failure: (any Error)? = Self.outcome(of: work, continuation)
                for await event in events {
                    try await writer.write(try Self.line(Docker.Progress(event)))
                    if let pushed = event.pushed {
                        try await writer.write(try Self.line(Docker.Progress(pushed: pushed)))
                    }
                }
                if let failure = await failure {
                    try await writer.write(try Self.line(Docker.Progress(failure: failure)))
                }
                try await writer.finish(nil)
            })
    }

    /// As in Docker, an error before the first progress event gets an HTTP status, from which clients learn that the
    /// image does not exist. A later error is sent as the last line.
    private func imagePull(_ transfer: ImageTransfer) async throws -> Response {
        let (events, source) = AsyncStream.makeStream(
            of: APIImageProgress.self, bufferingPolicy: .bufferingNewest(EngineLimits.progressEvents))
        let pull = Task { [images] in
            await Self.outcome(of: { try await images.pull(transfer, progress: $0) }, source)
        }
        let first = try await withTaskCancellationHandler { () async throws -> APIImageProgress? in
            for await event in events { return event }
            if let failure = await pull.value { throw Self.absence(failure) }
            return nil
        } onCancel: {
            pull.cancel()
        }
        return Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: ResponseBody { writer in
                try await withTaskCancellationHandler {
                    if let first { try await writer.write(try Self.line(Docker.Progress(first))) }
                    for await event in events { try await writer.write(try Self.line(Docker.Progress(event))) }
                    if let failure = await pull.value {
                        try await writer.write(try Self.line(Docker.Progress(failure: failure)))
                    }
                } onCancel: {
                    pull.cancel()
                }
                try await writer.finish(nil)
            })
    }

    /// Maps authorization errors to `notFound`, as Docker does. Registries do not distinguish missing from forbidden
    /// images, and on a 401 the Docker CLI would prompt for a password.
    private static func absence(_ error: any Error) -> any Error {
        guard let failure = error as? Failure, [.unauthenticated, .permissionDenied].contains(failure.code) else {
            return error
        }
        return Failure(.notFound, failure.message, cause: failure.cause)
    }

    private static func outcome(
        of work: @Sendable (@escaping @Sendable (APIImageProgress) -> Void) async throws -> Void,
        _ continuation: AsyncStream<APIImageProgress>.Continuation
    ) async -> (any Error)? {
        defer { continuation.finish() }
        do {
            try await work { continuation.yield($0) }
            return nil
        } catch {
            return error
        }
    }

    private static func line(_ progress: Docker.Progress) throws -> ByteBuffer {
        ByteBuffer(bytes: try DockerJSON.encode(progress) + Array("\r\n".utf8))
    }
}

extension Docker.Progress {
    fileprivate init(_ event: APIImageProgress) {
        let detail =
            !event.isOfLayer && event.currentBytes == nil && event.totalBytes == nil
            ? nil : Docker.ProgressDetail(current: event.currentBytes, total: event.totalBytes)
        self.init(id: event.id.isEmpty ? nil : event.id, status: event.status, progressDetail: detail)
    }
}

extension Docker.ImageSummary {
    package init(_ image: ImageRecord, for client: RequestTarget) {
        self.init(
            Id: image.id, RepoTags: image.tags, RepoDigests: image.digests,
            Created: image.created.nanoseconds / 1_000_000_000, Size: image.sizeBytes, Labels: image.labels)
        if client.isOlder(thanMinor: 44) { VirtualSize = Size }
    }
}

extension Docker.Image {
    init(_ image: ImageRecord) {
        var config = Docker.ImageConfig()
        config.User = image.user
        config.Env = image.environment
        config.Entrypoint = image.entrypoint
        config.Cmd = image.command
        config.WorkingDir = image.workingDirectory
        config.Labels = image.labels
        config.StopSignal = image.stopSignal.isEmpty ? nil : image.stopSignal
        config.Healthcheck = image.healthcheck.map(Docker.HealthConfig.init)
        func set(_ keys: [String]) -> [String: Docker.Empty]? {
            keys.isEmpty ? nil : Dictionary(keys.map { ($0, Docker.Empty()) }) { first, _ in first }
        }
        config.ExposedPorts = set(image.exposedPorts)
        config.Volumes = set(image.volumes)
        config.OnBuild = image.triggers.isEmpty ? nil : image.triggers
        config.Shell = image.shell.isEmpty ? nil : image.shell
        self.init(
            Id: image.id, RepoTags: image.tags, RepoDigests: image.digests, Created: image.created.rfc3339,
            Architecture: image.architecture, Os: image.os, Size: image.sizeBytes, Config: config,
            RootFS: Docker.RootFS(Layers: image.layers))
        Variant = image.variant
        Descriptor = image.manifest.map(Docker.Descriptor.init)
        // Compose shows `LastTagTime` as the image's age.
        Metadata = Docker.ImageMetadata(LastTagTime: image.stored.rfc3339)
    }
}

extension Docker.Distribution {
    fileprivate init(_ image: ResolvedImage) {
        self.init(
            Descriptor: Docker.Descriptor(mediaType: image.mediaType, digest: image.digest, size: image.sizeBytes),
            Platforms: image.platforms.map {
                Docker.DistributionPlatform(architecture: $0.architecture, os: $0.os, variant: $0.variant)
            })
    }
}

extension Docker.Progress {
    fileprivate init(failure error: any Error) {
        self.init(error: "\(error)")
        self.Cause = Docker.StatusCause((error as? Failure)?.refusalCause ?? ClusterModel.Cause(RefusalCause.other))
    }
}

import ContainerFiles
import ContainerRuntime
public import Dockerfile
import Glibc
import ImageStore
import LinuxSystem
import Primitives

/// A build whose Dockerfile has been parsed, ready to run.
public struct PreparedBuild: Sendable {
    let builder: ImageBuilder
    let request: BuildRequest
    let source: BuildSource
    public let plan: BuildPlan
    /// The directory of the main context.
    let context: String
    var warnings: [String] = []

    /// - Parameter runner: runs the Dockerfile's commands.
    /// - Throws: ``Failure``, ``DockerfileError`` or ``CommandFailed``. Only cached steps remain after an error.
    public func run(
        _ runner: any CommandRunner, report: @escaping @Sendable (BuildEvent) -> Void
    ) async throws -> BuiltImage {
        let progress = StepProgress(report)
        for warning in plan.warnings { progress.warn("\(warning)") }
        for warning in warnings { progress.warn(warning) }
        let unused = plan.unusedArguments
        if !unused.isEmpty {
            progress.warn("One or more build-args [\(unused.joined(separator: " "))] were not consumed")
        }
        defer {
            source.workspace.remove()
            request.upload?.workspace.remove()
            builder.afterwork.add { [cache = builder.cache] in await cache.trim() }
        }
        // Block removals, because the layers of the steps belong to no image yet.
        return try await builder.images.withoutGarbageCollection {
            let remote = try await RemoteCache.open(request, builder.images, progress)
            do {
                return try await Build(self, runner, progress, remote).run()
            } catch let lost as RemoteCache.Lost {
                progress.warn("caches at registries are not used: \(lost.reason)")
                return try await Build(self, runner, progress, RemoteCache()).run()
            }
        }
    }
}

extension ImageBuilder {
    /// Reads the Dockerfile.
    ///
    /// - Parameter hasNames: whether the upload holds several contexts, each in its own directory.
    /// - Throws: ``DockerfileError`` with file, line and column.
    public func prepare(
        _ request: BuildRequest, _ source: BuildSource, hasNames: Bool = false
    ) async throws -> PreparedBuild {
        var request = request
        request.options.contextNames = Set(request.contexts.keys)
        var warnings: [String] = []
        let caches = (request.options.cacheSources + request.options.cacheTargets).compactMap(\.reference)
        if request.confinement != nil, let cache = caches.first {
            // A cache in a registry chooses its own keys, so it could plant steps in any stack's scope.
            warnings.append("the cache \(cache) is left out: only administrators' builds use caches in registries")
            (request.options.cacheSources, request.options.cacheTargets) = ([], [])
        }
        let options = request.options
        guard options.platform.isEmpty || ImageBuilder.platform.isMeant(by: options.platform) else {
            throw Failure(
                .unimplemented,
                "platform \(options.platform): images are built for this node's platform, "
                    + ImageBuilder.platform.description)
        }
        for name in options.names { _ = try ImageReference(parsing: name) }
        for place in options.cacheSources + options.cacheTargets {
            if let name = place.reference { _ = try ImageReference(parsing: name) }
        }
        // Clients do not upload an empty context.
        try ContainerRuntime.attempt("make \(source.upload)") { () throws(Errno) in
            try File.createFolders(source.upload)
        }
        let context =
            hasNames ? try Workspace.folder(BuildSource.mainName, in: source.upload, creating: true) : source.upload
        let file: ParsedDockerfile
        if let dockerfile = request.dockerfile {
            file = try ParsedDockerfile(dockerfile.text, name: dockerfile.name, checks: options.checks)
        } else {
            // Also try the lowercase name: for a remote repository, the client cannot check which spelling exists.
            let names = [options.dockerfile] + (options.dockerfile == "Dockerfile" ? ["dockerfile"] : [])
            let found = names.compactMap { name in
                ImageBuilder.text(of: name, in: context).map { text in (name, text) }
            }
            guard let (name, text) = found.first else {
                throw Failure(
                    .invalidArgument,
                    "Cannot locate specified Dockerfile: \(options.dockerfile): the context has no such file")
            }
            file = try ParsedDockerfile(text, name: UnixPath.name(of: options.dockerfile), checks: options.checks)
            if request.leavesOutOwnFiles { try ImageBuilder.removeIgnored([name, ".dockerignore"], in: context) }
        }
        var plan = try BuildPlan(file, options, platform: ImageBuilder.platform)
        if plan.sourceDateEpoch == "context" {
            // An uploaded context has no time, so its build gets no SOURCE_DATE_EPOCH.
            request.options.arguments["SOURCE_DATE_EPOCH"] = source.seconds.map(String.init) ?? ""
            plan = try BuildPlan(file, request.options, platform: ImageBuilder.platform)
        }
        return PreparedBuild(
            builder: self, request: request, source: source, plan: plan, context: context, warnings: warnings)
    }

    /// Removes the given files from the context if `.dockerignore` excludes them.
    private static func removeIgnored(_ names: [String], in context: String) throws {
        guard let text = text(of: ".dockerignore", in: context), let root = try? AnchoredFolder(path: context) else {
            return
        }
        let rules = try IgnoreRules(text)
        for name in names {
            let path = UnixPath.joined("/", name)
            guard rules.excludes(String(path.dropFirst())),
                let folder = try? root.open(UnixPath.parent(of: path), O_RDONLY | O_DIRECTORY)
            else { continue }
            _ = unlinkat(folder.number, UnixPath.name(of: path), 0)
        }
    }

    /// Nil if the path is not a readable file.
    private static func text(of path: String, in context: String) -> String? {
        guard let root = try? AnchoredFolder(path: context), let file = try? root.open(path, O_RDONLY | O_NONBLOCK),
            let bytes = try? file.readAll(maximumBytes: DockerfileLimits.fileBytes)
        else { return nil }
        return String(decoding: bytes, as: UTF8.self)
    }
}

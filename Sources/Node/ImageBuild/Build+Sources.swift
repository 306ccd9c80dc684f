import ContainerFiles
import Dockerfile
import ImageStore
import Primitives

/// An image that a stage is based on, or takes files from.
struct BaseImage: Sendable {
    var config: ImageConfig
    /// The layers may not have been downloaded yet.
    var layers: [StoredLayer]
    /// Whether the registry was contacted.
    var isNew: Bool
}

/// Host directories that steps take files from, topmost first.
struct SourceFiles: Sendable {
    var name: String
    var folders: [String]
    /// A plain directory rather than a stack of layers.
    var isContext = false
}

/// The sources that steps take files from.
extension Build {
    enum Source: Sendable {
        /// A named context; nil means the main context.
        case context(String?)
        case stage(Int)
        case image(String)
    }

    /// - Parameter name: the value of `--from`.
    func source(_ name: String?) -> Source {
        guard let name else { return .context(nil) }
        if let number = plan.stage(named: name) { return .stage(number) }
        switch request.context(named: name) {
        case .uploaded, .remote: return .context(name)
        case .image, nil: return .image(name)
        }
    }

    /// Returns the files of a source for reading. A stage is built if necessary.
    func files(of source: Source) async throws -> SourceFiles {
        switch source {
        case .context(let name): return try await context(name)
        case .stage(let number):
            return SourceFiles(
                name: plan.stages[number].title, folders: try await folders(of: try await stage(number).layers))
        case .image(let name):
            return SourceFiles(name: name, folders: try await folders(of: try await image(name, nil).layers))
        }
    }

    func open(_ files: SourceFiles) async throws -> OpenFiles {
        try await opened.value(files.folders) { [self] in
            if files.isContext, let folder = files.folders.first { return try await builder.files.open(folder: folder) }
            return try await builder.files.open(workspace.tree(files.name, of: files.folders))
        }
    }

    // MARK: Contexts

    func context(_ name: String?) async throws -> SourceFiles {
        guard let name else { return SourceFiles(name: "the context", folders: [context], isContext: true) }
        return try await contexts.value(name) { [self] in
            let folder: String
            switch request.context(named: name) {
            case .uploaded(let path): folder = try Workspace.folder(path, in: upload)
            case .remote(let address): folder = try await fetched(address, name)
            case .image, nil: throw Failure(.invalidArgument, "there is no context \(name)")
            }
            return SourceFiles(name: "the context \(name)", folders: [folder], isContext: true)
        }
    }

    private func fetched(_ address: String, _ name: String) async throws -> String {
        guard let git = GitAddress(address, allowsShort: true) else {
            throw Failure(
                .invalidArgument, "the context \(name): \"\(address)\" is not a folder, image or Git repository")
        }
        let step = progress.begin("fetching the context \(name)")
        do {
            let place = workspace.newPlace()
            _ = try await remoteFiles.checkOut(git, to: place, keepsGitFolder: git.keepsGitFolder ?? false)
            progress.end(step, isCached: false)
            return try Workspace.folder(git.folder, in: place)
        } catch {
            progress.end(step, error)
            throw error
        }
    }

    var remoteFiles: RemoteFiles {
        RemoteFiles(
            workspace: workspace, files: builder.files, environment: request.options.arguments,
            credentials: request.credentials)
    }

    // MARK: Images

    /// Returns a local image, or gets it from its registry; once per build.
    ///
    /// - Parameter step: the step that progress is reported under; nil creates a separate step.
    func image(_ name: String, _ step: Int?) async throws -> BaseImage {
        var wanted = name
        switch request.context(named: name) {
        case .image(let other): wanted = other
        case .uploaded, .remote:
            throw Failure(.invalidArgument, "the context \(name) is not an image, so FROM cannot use it")
        case nil: break
        }
        return try await images.value(wanted) { [self, wanted] in try await lookUp(wanted, step) }
    }

    private func lookUp(_ name: String, _ step: Int?) async throws -> BaseImage {
        let store = builder.images
        func local(_ image: ImageSummary, isNew: Bool) async throws -> BaseImage {
            BaseImage(config: image.config, layers: try await store.layers(of: image.id), isNew: isNew)
        }
        // An image id can only refer to a local image.
        if !request.options.pulls || ContentDigest(name) != nil, let image = try? await store.runnable(name) {
            return try await local(image, isNew: false)
        }
        let reference = try ImageReference(parsing: name)
        let account = try await request.credentials.account(at: reference.registry)
        // With remote caches the image's layers may never be needed, so fetch only its configuration. On errors fall
        // back to the pull, which reports them.
        if remote.hasSteps, await !store.isOfCluster(reference),
            let found = try? await store.look(at: reference, credentials: account), case .image(let config) = found.kind
        {
            remote.add(found.storedLayers, at: reference, account)
            return BaseImage(config: config, layers: found.storedLayers, isNew: true)
        }
        let own = step == nil ? progress.begin("pulling \(name)") : nil
        do {
            let image = try await store.pull(reference, credentials: account) { [progress] event in
                if case .complete(let layer) = event { progress.say("\(layer.short): pulled", step ?? own ?? 0) }
            }
            if let own { progress.end(own, isCached: false) }
            return try await local(image, isNew: true)
        } catch {
            if let own { progress.end(own, error) }
            throw error
        }
    }
}

extension BuildRequest {
    /// Compares normalized names: `alpine` equals `docker.io/library/alpine:latest`.
    func context(named name: String) -> NamedContext? {
        if let context = contexts[name] { return context }
        func whole(_ text: String) -> ImageReference? { try? ImageReference(parsing: text) }
        guard let wanted = whole(name) else { return nil }
        return contexts.keys.sorted().first { whole($0) == wanted }.flatMap { contexts[$0] }
    }
}

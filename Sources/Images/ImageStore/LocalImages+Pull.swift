import LinuxSystem
import Primitives
import Synchronization
import Telemetry

/// A progress event of a pull or push.
public enum ImageProgress: Hashable, Sendable {
    case resolved(ContentDigest)
    /// The bytes transferred so far, and the blob's size.
    case transferring(layer: ContentDigest, bytes: Int64, total: Int64)
    case unpacking(layer: ContentDigest)
    case complete(layer: ContentDigest)
    case alreadyExists(layer: ContentDigest)
    /// The registry mounted the blob from another of its repositories.
    case mounted(layer: ContentDigest, from: String)
}

/// Called from any thread, in order for each layer.
public typealias ImageProgressHandler = @Sendable (ImageProgress) -> Void

/// Distributes progress events to all callers that wait for the same pull.
final class ProgressHub: Sendable {
    private let handlers = Mutex<[ImageProgressHandler]>([])
    private let state = Mutex<(progress: PullProgress, origin: PeerOrigin?)>((PullProgress(), nil))

    var progress: PullProgress {
        var (progress, origin) = state.withLock { $0 }
        if let holder = origin?.currentHolder {
            progress.source = "node " + (holder.hostname.isEmpty ? holder.address : holder.hostname)
        }
        return progress
    }

    /// Resets the progress for an attempt at the registry, or at other nodes if there is an `origin`.
    func begin(at registry: String, _ origin: PeerOrigin?) {
        var progress = PullProgress()
        progress.source = origin == nil ? registry : nil
        state.withLock { $0 = (progress, origin) }
    }

    func expect(_ layers: [ContentDescriptor]) {
        state.withLock { $0.progress.sizes = Dictionary(layers.map { ($0.digest, $0.size) }) { first, _ in first } }
    }

    func add(_ handler: @escaping ImageProgressHandler) { handlers.withLock { $0.append(handler) } }

    func report(_ progress: ImageProgress) {
        state.withLock { $0.progress.note(progress) }
        for handler in handlers.withLock({ $0 }) { handler(progress) }
    }
}

/// Who a pull is for, which decides where it looks and how long it waits.
enum PullKind: Hashable, Sendable {
    /// A user or a build has asked for it.
    case asked
    /// A rate limit ends the pull early, so that other nodes are asked before the task waits.
    case forTask
    /// From these nodes only, for a service that has run the image.
    case copy(FoundImage)
}

extension LocalImages {
    /// Downloads, verifies and unpacks an image. Concurrent pulls of the same image are merged.
    ///
    /// A reference whose digest is already stored needs no request. A pull continues when its caller is cancelled, so
    /// the next caller finds it done. Throws ``Failure`` naming the image, the registry and the reason.
    ///
    /// - Parameter platform: nil for this machine's.
    @discardableResult
    public func pull(
        _ reference: ImageReference, platform: ImagePlatform? = nil, credentials: RegistryCredentials? = nil,
        progress: @escaping ImageProgressHandler = { _ in }
    ) async throws -> ImageSummary {
        do {
            return try await join(PullKey(reference: reference, platform: platform, credentials: credentials), progress)
        } catch { throw Self.failure("pull", reference, error) }
    }

    /// Waits for a pull, which begins unless it is under way. Its errors do not name the image yet.
    func join(_ key: PullKey, _ progress: @escaping ImageProgressHandler = { _ in }) async throws -> ImageSummary {
        if key.reference.digest != nil, let image = image(key.reference, for: key.platform) {
            return try await summary(of: image)
        }
        if let running = pulls[key] {
            running.observers.add(progress)
            return try await LocalImages.outcome(of: running.task)
        }
        let hub = ProgressHub()
        hub.add(progress)
        let task = Task {
            defer { pulls[key] = nil }
            let begun = Clock.now
            do {
                let image = try await storingWithRoom { try await fetch(key, hub) }
                pullTimes.note(Clock.now - begun)
                return image
            } catch {
                failedPulls.add()
                throw error
            }
        }
        pulls[key] = (task, hub)
        return try await LocalImages.outcome(of: task)
    }

    /// The progress of the pull for this machine's platform; nil if none is under way.
    public func progress(ofPull reference: ImageReference, credentials: RegistryCredentials?) -> PullProgress? {
        let pull = pulls.first { key, _ in
            key.reference == reference && key.platform == nil && key.credentials == credentials
        }
        return pull?.value.observers.progress
    }

    /// Waits for the task until the caller is cancelled. `Task.value` alone ignores the caller's cancellation.
    private static func outcome<Value: Sendable>(of task: Task<Value, any Error>) async throws -> Value {
        let (outcomes, source) = AsyncStream.makeStream(of: Result<Value, any Error>.self)
        Task {
            source.yield(await task.result)
            source.finish()
        }
        for await outcome in outcomes { return try outcome.get() }
        throw CancellationError()
    }

    /// The digest that the registry currently resolves the reference to, for pinning. It is the index's digest if there
    /// is an index.
    ///
    /// - Parameter patience: the timeout of each mirror and of the registry, 5 s by default. Creating a service waits
    ///   for the result, but works without it.
    public nonisolated func resolve(
        _ reference: ImageReference, credentials: RegistryCredentials? = nil,
        within patience: Duration? = nil
    ) async throws -> ContentDigest {
        do {
            return try await registry.fromFirstSource(of: RegistryClient.Target(reference, credentials)) { [registry] in
                try await registry.resolve(
                    reference, at: $0, within: patience ?? .seconds(ImageStoreLimits.digestTimeoutSeconds))
            }
        } catch {
            throw Self.failure("resolve", reference, error)
        }
    }

    /// All tags that the registry has of the reference's repository.
    public nonisolated func tags(
        of reference: ImageReference, credentials: RegistryCredentials? = nil
    ) async throws -> [ImageReference] {
        do {
            return try await registry.tags(of: RegistryClient.Target(reference, credentials)).map {
                tag throws(Failure) in
                try ImageReference(parsing: "\(reference.name):\(tag)")
            }
        } catch {
            throw Self.failure("list the tags of", reference, error)
        }
    }

    /// The raw manifest or index from the registry.
    public nonisolated func manifest(
        of reference: ImageReference, credentials: RegistryCredentials? = nil
    ) async throws -> (bytes: [UInt8], mediaType: String) {
        do {
            let target = await repository(of: reference, credentials)
            let manifest = try await registry.fromFirstSource(of: target) { [registry] in
                try await registry.manifest(reference.manifestName, of: $0)
            }
            switch manifest.document {
            case .image(_, let type), .list(_, let type): return (manifest.bytes, type)
            }
        } catch {
            throw Self.failure("read the manifest of", reference, error)
        }
    }

    /// The platforms of the reference's images. Empty unless the registry responds quickly, because creating a service
    /// waits for it.
    public nonisolated func platforms(
        of reference: ImageReference, credentials: RegistryCredentials? = nil
    ) async -> [ImagePlatform] {
        let target = await repository(of: reference, credentials)
        let found = try? await registry.fromFirstSource(of: target) { [registry] source in
            try await RegistryClient.answer(of: source, within: .seconds(ImageStoreLimits.platformsTimeoutSeconds)) {
                try await registry.platforms(of: reference, at: source)
            }
        }
        return found ?? []
    }

    /// Checks the credentials at a registry, `HOST[:PORT]`.
    ///
    /// Throws `unauthenticated` if they are rejected.
    public nonisolated func authenticate(_ credentials: RegistryCredentials, at host: String) async throws {
        let text = host == "docker.io" ? "login" : host + "/login"
        let reference = try ImageReference(parsing: text)
        do {
            try await registry.authenticate(RegistryClient.Target(reference, credentials))
        } catch let error as RegistryError {
            throw Failure(
                error.code == .permissionDenied ? .unauthenticated : error.code,
                "cannot log in to \(host): \(error.description)")
        }
    }

    static func failure(_ verb: String, _ reference: ImageReference, _ error: any Error) -> any Error {
        switch error {
        case let error as RegistryError: return error.failure(verb, reference)
        case let error as Failure:
            return Failure(error.code, "cannot \(verb) \(reference.familiar): \(error.message)", cause: error.cause)
        case is CancellationError: return error
        default: return Failure(.internal, "cannot \(verb) \(reference.familiar)", cause: error)
        }
    }
}

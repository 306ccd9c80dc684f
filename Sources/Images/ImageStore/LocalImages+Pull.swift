import LinuxSystem
import NIOPosix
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
        if reference.digest != nil, let image = image(reference, for: platform) {
            return try await summary(of: image)
        }
        let key = PullKey(reference: reference, platform: platform, credentials: credentials)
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
                let image = try await storing { try await fetch(reference, platform, credentials, hub) }
                pullTimes.note(Clock.now - begun)
                return image
            } catch {
                failedPulls.add()
                throw Self.failure("pull", reference, error)
            }
        }
        pulls[key] = (task, hub)
        return try await LocalImages.outcome(of: task)
    }

    /// The progress of the pull for this machine's platform; nil if none is under way.
    public func progress(ofPull reference: ImageReference, credentials: RegistryCredentials?) -> PullProgress? {
        pulls[PullKey(reference: reference, platform: nil, credentials: credentials)]?.observers.progress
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
    /// - Parameter patience: the timeout, 5 s by default. Creating a service waits for the result, but works without
    ///   it.
    public nonisolated func resolve(
        _ reference: ImageReference, credentials: RegistryCredentials? = nil,
        within patience: Duration? = nil
    ) async throws -> ContentDigest {
        do {
            return try await registry.resolve(
                reference, credentials, within: patience ?? .seconds(ImageStoreLimits.digestTimeoutSeconds))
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
            let target = RegistryClient.Target(reference, credentials)
            let manifest = try await registry.manifest(reference.manifestName, of: target)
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
        await withTaskGroup(of: [ImagePlatform].self) { group in
            group.addTask { [registry] in (try? await registry.platforms(of: reference, credentials)) ?? [] }
            group.addTask {
                try? await Task.sleep(for: .seconds(ImageStoreLimits.platformsTimeoutSeconds))
                return []
            }
            defer { group.cancelAll() }
            return await group.next() ?? []
        }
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

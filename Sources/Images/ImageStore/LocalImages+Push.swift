import Primitives
import Synchronization

extension LocalImages {
    /// Uploads what the registry lacks and sets the tag; returns the manifest's digest there, for pinning.
    @discardableResult
    public func push(
        _ reference: ImageReference, platform: ImagePlatform? = nil, credentials: RegistryCredentials? = nil,
        progress: @escaping ImageProgressHandler = { _ in }
    ) async throws -> ContentDigest {
        guard index.image(reference) != nil else {
            throw Failure(.notFound, "cannot push \(reference.familiar): no such image here")
        }
        let image = try await find(reference.description, platform: platform)
        do {
            return try await storing { try await upload(image, reference, credentials, progress) }
        } catch {
            throw Self.failure("push", reference, error)
        }
    }

    private func upload(
        _ image: StoredImage, _ reference: ImageReference, _ credentials: RegistryCredentials?,
        _ progress: @escaping ImageProgressHandler
    ) async throws -> ContentDigest {
        let target = RegistryClient.Target(reference, credentials)
        let blobs = self.blobs
        let registry = self.registry
        // An image may contain a layer twice. Upload it once, because concurrent uploads of one blob only compete.
        var seen: Set<ContentDigest> = []
        let wanted = (image.layers + [image.config]).filter { seen.insert($0.digest).inserted }
        let sources = index.repositories(at: reference.registry, besides: reference.repository)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (position, descriptor) in wanted.enumerated() {
                if position >= ImageStoreLimits.concurrentLayersPerPull { try await group.next() }
                group.addTask {
                    let counter = TransferCounter()
                    let digest = descriptor.digest
                    let outcome = try await registry.upload(
                        descriptor, path: blobs.path(digest), to: target, source: sources[digest]
                    ) { count in
                        progress(.transferring(layer: digest, bytes: counter.add(count), total: descriptor.size))
                    }
                    switch outcome {
                    case .sent: progress(.complete(layer: digest))
                    case .wasThere: progress(.alreadyExists(layer: digest))
                    case .mounted(let source): progress(.mounted(layer: digest, from: source))
                    }
                }
            }
            try await group.waitForAll()
        }
        let bytes = try await blocking {
            try blobs.read(image.manifest.digest, limit: ImageStoreLimits.maximumManifestBytes)
        }
        let name = reference.tag ?? image.manifest.digest.description
        try await registry.putManifest(bytes, mediaType: image.manifest.mediaType, name: name, to: target)
        index.set(
            reference.pinned(to: image.manifest.digest), target: image.manifest.digest, manifest: image.manifest.digest)
        index.noteRegistry(has: image.manifest.digest)
        try await save()
        return image.manifest.digest
    }
}

/// Bytes of one blob, counted from the event loop's callbacks.
private final class TransferCounter: Sendable {
    private let total = Atomic<Int64>(0)

    func add(_ count: Int) -> Int64 { total.wrappingAdd(Int64(count), ordering: .relaxed).newValue }
}

import LinuxSystem
import Primitives

/// The content of a name in a registry, without its layers, which are fetched on demand.
public struct RemoteContent: Sendable {
    public enum Kind: Sendable {
        /// An image for this machine.
        case image(ImageConfig)
        /// Another artifact, with the media type that it declares.
        case other(type: String, bytes: [UInt8])
    }

    public var kind: Kind
    /// The layers in the manifest, lowest first.
    public var layers: [ContentDescriptor]

    /// Empty unless the content is an image.
    public var storedLayers: [StoredLayer] {
        guard case .image(let config) = kind else { return [] }
        return zip(layers, config.diffIDs).map { StoredLayer(blob: $0, diffID: $1) }
    }
}

/// Transfers of individual layers from and to registries, for builds and their caches.
extension LocalImages {
    /// - Returns: nil if the registry does not have the name, or has no image for this machine.
    public nonisolated func look(
        at reference: ImageReference, credentials: RegistryCredentials? = nil
    ) async throws -> RemoteContent? {
        do {
            let target = await repository(of: reference, credentials)
            var manifest = try await registry.manifest(reference.manifestName, of: target)
            if case .list(let list, _) = manifest.document {
                // BuildKit's older caches are lists of layers.
                if let strange = list.manifests.first(where: { !MediaType.manifests.contains($0.mediaType) }) {
                    let last = list.manifests.last ?? strange
                    return RemoteContent(kind: .other(type: last.mediaType, bytes: []), layers: [])
                }
                guard let chosen = try await registry.image(for: .host, in: list, of: target) else { return nil }
                manifest = chosen
            }
            guard case .image(let image, _) = manifest.document else { return nil }
            let bytes = try await registry.configuration(image.config, of: target)
            let isImage = [MediaType.ociConfig, MediaType.dockerConfig].contains(image.config.mediaType)
            return RemoteContent(
                kind: isImage
                    ? .image(try ImageConfig(decoding: bytes)) : .other(type: image.config.mediaType, bytes: bytes),
                layers: image.layers)
        } catch let error as RegistryError where error.code == .notFound {
            return nil
        } catch {
            throw Self.failure("look at", reference, error)
        }
    }

    /// Whether the image was pushed to the cluster, so that nodes have it and it may not exist in any registry.
    public func isOfCluster(_ reference: ImageReference) async -> Bool {
        guard reference.registry == "docker.io", let peers else { return false }
        return await peers.find(reference)?.isOfCluster ?? false
    }

    /// Downloads a layer from the reference's repository, unless it is stored already. Call it within
    /// ``withoutGarbageCollection(_:)``.
    public func fetch(
        _ layer: StoredLayer, from reference: ImageReference, credentials: RegistryCredentials? = nil
    ) async throws {
        do {
            if try await present(among: [layer]).contains(layer) { return }
            let writer = try await blocking { [blobs] in try blobs.writer() }
            try await registry.blob(layer.blob, of: .init(reference, credentials), into: writer) { _ in }
            let (blob, _) = try await addLayer(writer, expecting: layer.diffID)
            guard blob.digest == layer.blob.digest else {
                throw Failure(.dataLoss, "blob \(layer.blob.digest) is compressed in a way that layers are not kept in")
            }
        } catch { throw Self.failure("fetch a layer of", reference, error) }
    }

    /// Pushes a document to a registry, with the layers that it refers to. Layers that are not stored locally must
    /// already be in the repository.
    ///
    /// - Parameter type: the media type that tells other clients that this is not an image.
    public nonisolated func push(
        _ bytes: [UInt8], ofType type: String, with layers: [StoredLayer], as reference: ImageReference,
        credentials: RegistryCredentials? = nil
    ) async throws {
        do {
            let target = RegistryClient.Target(reference, credentials)
            var seen: Set<ContentDigest> = []
            let wanted = layers.map(\.blob.asOCILayer).filter { seen.insert($0.digest).inserted }
            try await withThrowingTaskGroup(of: Void.self) { [blobs, registry] group in
                for (position, blob) in wanted.enumerated() {
                    if position >= ImageStoreLimits.concurrentLayersPerPull { try await group.next() }
                    group.addTask {
                        guard try await self.blocking({ blobs.contains(blob.digest) }) else { return }
                        _ = try await registry.upload(blob, path: blobs.path(blob.digest), to: target) { _ in }
                    }
                }
                try await group.waitForAll()
            }
            // The document belongs to no local image, so it stays a temporary file that is removed on return.
            let text = try await blocking { [blobs] in
                let writer = try blobs.writer()
                try bytes.withUnsafeBytes { try writer.write($0) }
                return writer
            }
            defer { withExtendedLifetime(text) {} }
            let config = ContentDescriptor(
                mediaType: type, digest: ContentDigest(hashing: bytes), size: Int64(bytes.count))
            _ = try await registry.upload(config, path: text.temporary, to: target) { _ in }
            let manifest = ImageManifest(
                schemaVersion: 2, mediaType: MediaType.ociManifest, config: config, layers: wanted)
            try await registry.putManifest(
                canonicalJSON(manifest), mediaType: MediaType.ociManifest, name: reference.manifestName, to: target)
        } catch { throw Self.failure("push", reference, error) }
    }

    /// The image that ``addImage(_:of:names:source:)`` would create, if it already exists under all of the names.
    public func existing(
        _ config: ImageConfig, of layers: [StoredLayer], names: [ImageReference], source: ImageSource
    ) async throws -> ImageSummary? {
        var config = config
        config.diffIDs = layers.map(\.diffID)
        let id = ContentDigest(hashing: try config.encoded())
        let blobs = layers.map(\.blob.asOCILayer)
        guard let image = index.sorted.first(where: { $0.config.digest == id && $0.layers == blobs }) else {
            return nil
        }
        let manifest = image.manifest.digest
        guard names.allSatisfy({ index.references[$0.key]?.manifest == manifest }),
            names.allSatisfy({ index.references[$0.pinned(to: manifest).key]?.manifest == manifest })
        else { return nil }
        index.noteUse(of: manifest, at: Clock.wallTime)
        index.note(source, of: manifest)
        if index.images[manifest]?.source != image.source { try await save() }
        return try await summary(of: image)
    }
}

extension ProxySettings {
    /// The proxy for a URL; nil for a direct connection.
    package func server(for url: String) -> (host: String, port: Int, account: RegistryCredentials?)? {
        proxy(for: url).map { ($0.host, $0.port, $0.credentials) }
    }
}

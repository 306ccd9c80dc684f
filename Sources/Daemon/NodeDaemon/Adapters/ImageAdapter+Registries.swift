import DockerSchema
import EnginePorts
import ImageStore
import Primitives
import Synchronization

/// Pull and push, with the progress lines that Docker clients print and scripts match.
extension ImageAdapter {
    func pull(
        _ transfer: ImageTransfer, progress: @escaping @Sendable (APIImageProgress) -> Void
    ) async throws {
        let name = try ImageReference(parsing: transfer.reference)
        guard transfer.hasAllTags else { return try await pull(name, transfer, progress) }
        let names = try await store().tags(of: name, credentials: transfer.credentials?.forStore)
        guard !names.isEmpty else { throw Failure(.notFound, "\(name.familiarName) has no tags") }
        var (pulled, lack): (Int, Failure?) = (0, nil)
        for name in names {
            do {
                try await pull(name, transfer, progress)
                pulled += 1
            } catch let failure as Failure where failure.code == .failedPrecondition {
                // A tag may exist only for other platforms.
                progress(APIImageProgress(id: name.tag ?? "", status: failure.message))
                lack = failure
            }
        }
        if pulled == 0, let lack { throw lack }
    }

    private func pull(
        _ name: ImageReference, _ transfer: ImageTransfer, _ progress: @escaping @Sendable (APIImageProgress) -> Void
    ) async throws {
        let images = try store()
        // The first progress line waits until the registry has found the image, so that an earlier failure gets its own
        // HTTP status.
        let beginning = Beginning {
            progress(
                APIImageProgress(
                    id: name.tag ?? name.digest?.description ?? "", status: "Pulling from \(name.repository)"))
        }
        let before = try? await images.inspect(name.description).manifest
        let image = try await images.pull(
            name, platform: transfer.platform?.forStore, credentials: transfer.credentials?.forStore,
            progress: { event in
                beginning.tell()
                progress(.init(event, "Pull"))
            })
        beginning.tell()
        let outcome = image.manifest == before ? "Image is up to date" : "Downloaded newer image"
        progress(APIImageProgress(status: "Status: \(outcome) for \(name.familiar)"))
        await publish("pull", of: name.familiar, as: name.familiarName)
    }

    func push(
        _ transfer: ImageTransfer, progress: @escaping @Sendable (APIImageProgress) -> Void
    ) async throws {
        let images = try store()
        let name = try ImageReference(parsing: transfer.reference)
        let names = transfer.hasAllTags ? await images.tags(ofRepository: transfer.reference) : [name]
        guard !names.isEmpty else {
            throw Failure(.notFound, "An image does not exist locally with the tag: \(name.familiarName)")
        }
        progress(APIImageProgress(status: "The push refers to repository [\(name.name)]"))
        for name in names {
            let digest = try await images.push(
                name, platform: transfer.platform?.forStore, credentials: transfer.credentials?.forStore,
                progress: { progress(.init($0, "Push")) })
            let bytes = try await images.inspect(name.description, platform: transfer.platform?.forStore).manifestBytes
            progress(APIImageProgress(pushedTag: name.tag ?? "latest", digest: "\(digest)", sizeBytes: bytes))
            await publish("push", of: name.familiar, as: name.familiarName)
        }
    }

    func manifest(of reference: String, credentials: APICredentials?) async throws -> [UInt8] {
        try await store().manifest(of: ImageReference(parsing: reference), credentials: credentials?.forStore).bytes
    }

    func describe(_ reference: String, credentials: APICredentials?) async throws -> ResolvedImage {
        let name = try ImageReference(parsing: reference)
        let account = credentials?.forStore
        let (bytes, type) = try await store().manifest(of: name, credentials: account)
        var image = ResolvedImage(manifest: bytes, type: type)
        if image.platforms.isEmpty {
            let pinned = name.pinned(to: ContentDigest(hashing: bytes))
            image.platforms = try await store().platforms(of: pinned, credentials: account).map(APIImagePlatform.init)
        }
        return image
    }

    func unpackedBytes() async throws -> [String: Int64] {
        let sizes = try await store().unpackedBytes()
        return Dictionary(sizes.map { ($0.key.description, $0.value) }) { first, _ in first }
    }

    func layersOfCache() async throws -> Set<String> { Set(try await store().layersOfCache.map(\.description)) }

    func files(of name: String, platform: APIImagePlatform?) async throws -> ArchiveBody {
        try await store().files(of: name, platform: platform?.forStore)
    }
}

extension ResolvedImage {
    /// Describes a raw manifest. Only an index lists platforms; the platform of a single manifest is in its image
    /// configuration.
    init(manifest: [UInt8], type: String) {
        struct Index: Decodable { var manifests: [IndexEntry]? }
        let index = try? DockerJSON.decode(Index.self, from: manifest)
        self.init(
            digest: "\(ContentDigest(hashing: manifest))", mediaType: type, sizeBytes: Int64(manifest.count),
            platforms: index?.manifests?.compactMap { $0.descriptor?.platform.map(APIImagePlatform.init) } ?? [])
    }
}

extension APIImagePlatform {
    init(_ platform: ImageStore.ImagePlatform) {
        self.init(architecture: platform.architecture, os: platform.os, variant: platform.variant)
    }
}

/// Sends the first progress message at most once.
private final class Beginning: Sendable {
    private let isTold = Atomic<Bool>(false)
    private let body: @Sendable () -> Void

    init(_ body: @escaping @Sendable () -> Void) { self.body = body }

    func tell() { if !isTold.exchange(true, ordering: .relaxed) { body() } }
}

extension APIImagePlatform {
    var forStore: ImageStore.ImagePlatform { .init(architecture: architecture, os: os, variant: variant) }
}

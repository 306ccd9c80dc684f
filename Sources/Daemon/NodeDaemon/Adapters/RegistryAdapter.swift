import ClusterModel
import ClusterState
import EnginePorts
import ImageStore
import ManagerNode
import NIOCore
import Orchestration
import Primitives
import WorkerNode

/// Backs the cluster's registry with the image store.
struct RegistryAdapter: RegistryPort {
    let images: ImageAdapter

    func managers() async -> [String] { await images.cluster.runtime?.worker.managers ?? [] }

    func size(ofBlob digest: String) async throws -> Int64? {
        try await images.store().reserve(try Self.digest(digest))
    }

    func read(_ digest: String, at offset: Int64) async throws -> ArchiveBody {
        BlobPieces(blob: try await images.store().read(try Self.digest(digest), at: offset))
    }

    func beginBlob() async throws -> any BlobReceiver {
        let store = try images.store()
        await images.makeRoom()
        return Receiver(store: store, blob: try await store.beginBlob())
    }

    func removeBlob(_ digest: String) async throws -> Bool {
        try await images.store().discard(try Self.digest(digest))
    }

    func manifest(_ digest: String, of repository: String, isListed: Bool) async throws -> StoredManifest? {
        let (store, name, digest) = (
            try images.store(), try ImageReference(parsing: repository), try Self.digest(digest)
        )
        func look() async throws -> StoredManifest? {
            try await store.manifest(digest, of: name, isListed: isListed).map {
                StoredManifest(bytes: $0.bytes, mediaType: $0.mediaType)
            }
        }
        if let found = try await look() { return found }
        guard isListed else { return nil }
        // The manifest was just pushed through another manager, or so long ago that only some managers have it.
        do { try await store.fetchContent(of: name.pinned(to: digest)) } catch let failure as Failure
            where failure.code == .notFound
        { return nil }
        return try await look()
    }

    func addManifest(_ manifest: StoredManifest, parts: [String], to repository: String) async throws {
        try await images.store().addManifest(
            manifest.bytes, mediaType: manifest.mediaType, parts: Set(try parts.map(Self.digest)),
            to: try ImageReference(parsing: repository))
    }

    func removeManifest(_ digest: String, of repository: String) async throws {
        try await images.store().removeManifest(
            try Self.digest(digest), of: try ImageReference(parsing: repository), users: images.containers)
    }

    func share(_ name: String, digest: String, within time: Duration) async throws -> Bool {
        let reference = try ImageReference(parsing: name)
        var isCopied = false
        do { isCopied = try await images.cluster.waitForCopy(of: try Self.digest(digest), within: time) } catch let
            failure as Failure where failure.code == .resourceExhausted
        {}
        await images.publish("push", of: reference.familiar, as: reference.familiarName)
        return isCopied
    }

    func prune(all: Bool) async throws {
        guard let runtime = images.cluster.runtime else { return }
        var current = runtime.keeper.suspendedTables
        guard images.cluster.isKeptKnown || current != nil else { return }
        var roots = Set(await images.users().keys)
        if runtime.membership.raftID != 0 {
            if let manager = runtime.manager, manager.leaderAddress != nil {
                current = try? await manager.freshTables()
            }
            guard let tables = current, let cluster = tables.cluster else { return }
            roots.formUnion(ClusterNeeds(tables).managersCopies.compactMap { try? ImageReference(parsing: $0).digest })
            if !all { roots.formUnion(cluster.images.compactMap { ContentDigest($0.digest) }) }
        }
        try await images.store().keepManifests(below: roots, atOnce: true)
    }

    private static func digest(_ text: String) throws -> ContentDigest {
        guard let digest = ContentDigest(text) else {
            throw Failure(.invalidArgument, "\"\(text)\" is no sha256 digest")
        }
        return digest
    }
}

private struct Receiver: BlobReceiver {
    let store: LocalImages
    let blob: IncomingBlob

    func append(_ bytes: ByteBuffer) async throws { try await store.append(bytes, to: blob) }

    func finish(expecting digest: String) async throws {
        guard let digest = ContentDigest(digest) else { throw Failure(.dataLoss, "\"\(digest)\" is no sha256 digest") }
        try await store.add(blob, expecting: digest)
    }
}

/// Streams a blob from disk, reading on demand.
private struct BlobPieces: AsyncSequence, Sendable {
    typealias Element = ByteBuffer

    let blob: OpenBlob

    struct AsyncIterator: AsyncIteratorProtocol {
        let blob: OpenBlob

        mutating func next() async throws -> ByteBuffer? {
            let bytes = try await blob.next(ClusterImageLimits.registryPieceBytes)
            return bytes.isEmpty ? nil : ByteBuffer(bytes: bytes)
        }
    }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(blob: blob) }
}

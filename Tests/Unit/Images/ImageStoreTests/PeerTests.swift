import NIOCore
import NIOHTTP1
import Primitives
import Synchronization
import Testing

@testable import ImageStore

/// Fake peers that serve another node's store. Nodes named `off` do not answer.
struct Neighbours: ImagePeers {
    var store: LocalImages
    var found: FoundImage?
    /// Sent instead of the real content.
    var lie: [UInt8]?
    /// Called before each successful read.
    var onRead: @Sendable () async -> Void = {}

    func find(_ image: ImageReference) async -> FoundImage? { found }

    func read(_ blob: ContentDigest, at offset: Int64, from holder: ImageHolder) async throws -> ByteBuffer {
        guard holder.node != "off" else { throw Failure(.unavailable, "it is off") }
        await onRead()
        if let lie { return ByteBuffer(bytes: lie) }
        let blob = try await store.open(blob, at: offset)
        return ByteBuffer(bytes: try await blob.next(ImagePeerLimits.readBytes))
    }
}

/// Pulling images from other nodes.
@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct PeerTests {
    let folder: TemporaryFolder
    let other: TemporaryFolder
    private let holders = ["off", "on"].map { ImageHolder(node: $0, address: "192.0.2.1:2377") }

    init() throws {
        folder = try TemporaryFolder()
        other = try TemporaryFolder()
    }

    /// The layer arrives in three chunks, and no registry is contacted.
    @Test func anImagePushedToTheClusterIsPulledFromPeers() async throws {
        let reference = try ImageReference(parsing: "own:1")
        let path = try folder.write(rootfs(String(repeating: "own ", count: 2_500_000)), to: "rootfs.tar")
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path), as: reference)
            try await store.pin(reference, to: image.manifest)
            #expect(await store.contains(reference.pinned(to: image.manifest)))
            let found = FoundImage(digest: image.manifest, isOfCluster: true, holders: holders)
            try await withStore(in: other) { (second) async throws in
                await second.ask(Neighbours(store: store, found: found))
                let pinned = reference.pinned(to: image.manifest)
                #expect(try await second.pull(pinned).tags.isEmpty)
                let named = try await second.pull(reference)
                #expect(named.id == image.id && named.tags == [reference])
                let lower = try await second.layersForMount(imageID: image.id)
                #expect(try Files.names(in: lower[0]) == ["bin"])
                // The image is still stored under another name, so no peer is asked for its blobs.
                _ = try await second.remove("own:1", inUse: [image.manifest], force: true)
                await second.ask(
                    Neighbours(
                        store: store, found: FoundImage(digest: image.manifest, isOfCluster: true, holders: [])))
                #expect(try await second.pull(pinned).id == image.id)
            }
            let unknown = ContentDigest(hashing: [1])
            let failure = await #expect(throws: Failure.self) { _ = try await store.open(unknown, at: 0) }
            #expect(failure?.code == .notFound)
        }
    }

    @Test func theProgressOfAPullNamesTheNodeThatAnswers() async throws {
        let reference = try ImageReference(parsing: "own:1")
        let path = try folder.write(rootfs("own"), to: "rootfs.tar")
        let named = ["off", "on"].map { ImageHolder(node: $0, address: "192.0.2.1:2377", hostname: "host-\($0)") }
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path), as: reference)
            try await withStore(in: other) { (second) async throws in
                let last = Mutex<String?>(nil)
                var neighbours = Neighbours(
                    store: store, found: FoundImage(digest: image.manifest, isOfCluster: true, holders: named))
                neighbours.onRead = {
                    let progress = await second.progress(ofPull: reference, credentials: nil)
                    last.withLock { $0 = progress?.text(for: reference) }
                }
                await second.ask(neighbours)
                try await second.pull(reference)
                #expect(last.withLock { $0 }?.hasPrefix("pulling own:1 from node host-on: 0.0 of ") == true)
                #expect(await second.progress(ofPull: reference, credentials: nil) == nil)
            }
        }
    }

    /// Peers must not be used to bypass a registry that denies access.
    @Test func peersServeAnImageUnlessTheRegistryDeniesAccess() async throws {
        let path = try folder.write(rootfs("shared"), to: "rootfs.tar")
        try await withStore(in: folder) { (store) async throws in
            for (status, isTaken) in [(404, true), (401, false), (403, false)] {
                let registry = try await FakeRegistry { _ in FakeRegistry.Answer(status: .init(statusCode: status)) }
                let reference = try ImageReference(parsing: "\(registry.host)/app:\(status)")
                let image = try await store.importRootfs(.file(path: path), as: reference)
                let pinned = reference.pinned(to: image.manifest)
                var neighbours = Neighbours(
                    store: store, found: FoundImage(digest: image.manifest, isOfCluster: false, holders: holders))
                try await withStore(in: TemporaryFolder()) { (second) async throws in
                    neighbours.lie = Array("{}".utf8)
                    await second.ask(neighbours)
                    let failure = await #expect(throws: Failure.self) { try await second.pull(pinned) }
                    #expect(failure?.description.contains("sent a manifest with the digest") == isTaken)
                    neighbours.lie = nil
                    await second.ask(neighbours)
                    let pulled = try? await second.pull(pinned)
                    #expect((pulled?.id == image.id) == isTaken, "HTTP \(status)")
                }
                try await registry.stop()
            }
        }
    }
}

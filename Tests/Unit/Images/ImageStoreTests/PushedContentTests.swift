import Glibc
import NIOCore
import Primitives
import Testing

@testable import ImageStore

/// Content that clients push into the store through the cluster's registry.
@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct PushedContentTests {
    let folder: TemporaryFolder
    let other: TemporaryFolder
    private let web: ImageReference

    init() throws {
        folder = try TemporaryFolder()
        other = try TemporaryFolder()
        web = try ImageReference(parsing: "web:1")
    }

    /// Uploads a blob in chunks, as a client does.
    private func push(_ bytes: [UInt8], to store: LocalImages) async throws -> ContentDescriptor {
        let blob = try await store.beginBlob()
        for start in stride(from: 0, to: bytes.count, by: 1_000) {
            try await blob.append(ByteBuffer(bytes: bytes[start..<min(start + 1_000, bytes.count)]))
        }
        let digest = ContentDigest(hashing: bytes)
        try await store.add(blob, expecting: digest)
        return ContentDescriptor(mediaType: MediaType.ociLayer, digest: digest, size: Int64(bytes.count))
    }

    private func push(
        _ manifest: some Encodable, _ type: String, _ parts: [ContentDescriptor], to store: LocalImages
    ) async throws -> ContentDescriptor {
        let bytes = try canonicalJSON(manifest)
        try await store.addManifest(bytes, mediaType: type, parts: Set(parts.map(\.digest)), to: web)
        return ContentDescriptor(mediaType: type, digest: ContentDigest(hashing: bytes), size: Int64(bytes.count))
    }

    private func pushImage(_ content: String, for architecture: String, to store: LocalImages) async throws
        -> ContentDescriptor
    {
        let layer = rootfs(content)
        let config = #"""
            {"architecture":"\#(architecture)","os":"linux","rootfs":{"type":"layers","diff_ids":["\#(ContentDigest(hashing: layer))"]}}
            """#
        var configuration = try await push(Array(config.utf8), to: store)
        configuration.mediaType = MediaType.ociConfig
        let blob = try await push(layer, to: store)
        var image = try await push(
            ImageManifest(schemaVersion: 2, config: configuration, layers: [blob]), MediaType.ociManifest,
            [configuration, blob], to: store)
        image.platform = ImagePlatform(architecture: architecture)
        return image
    }

    @Test func aBlobWithAWrongDigestLeavesNoFile() async throws {
        try await withStore(in: folder) { (store) async throws in
            func files() throws -> Int { try Files.names(in: folder.path + "/store/ingest").count }
            do {
                let blob = try await store.beginBlob()
                try await blob.append(ByteBuffer(string: "a part"))
                #expect(try files() == 1)
                let failure = await #expect(throws: Failure.self) {
                    try await store.add(blob, expecting: ContentDigest(hashing: [1]))
                }
                #expect(failure?.code == .dataLoss)
            }
            // The file goes with the blob's last reference, which the pool's thread may release after it has answered.
            let deadline = ContinuousClock.now + .seconds(30)
            while try files() > 0, .now < deadline { try await Task.sleep(for: .milliseconds(5)) }
            #expect(try files() == 0)
            #expect(try await store.reserve(ContentDigest(hashing: [1])) == nil)
        }
    }

    /// There is no other node to pull from.
    @Test func aPushedImageIsUnpackedFromLocalBlobs() async throws {
        try await withStore(in: folder) { (store) async throws in
            let image = try await pushImage("pushed", for: ImagePlatform.host.architecture, to: store)
            // The blobs have no name yet, but are not collected.
            try await store.removeUnneeded()
            let found = FoundImage(digest: image.digest, isOfCluster: true, holders: [])
            await store.ask(Neighbours(store: store, found: found))
            let pinned = web.pinned(to: image.digest)
            #expect(await !store.hasCopy(of: pinned))
            try await store.keepCopy(of: pinned)
            #expect(await store.hasCopy(of: pinned))
            let pulled = try await store.pull(web)
            #expect(pulled.manifest == image.digest && pulled.tags == [web])
            #expect(try await store.layersForMount(imageID: pulled.id).count == 1)
        }
    }

    /// A client that waits for the copy learns that it has failed.
    @Test func aCopyThatFailsOnAFullDiskIsReported() async throws {
        try await withStore(in: folder) { (store) async throws in
            let image = try await pushImage("large", for: ImagePlatform.host.architecture, to: store)
            let holder = ImageHolder(node: "on", address: "192.0.2.1:2377")
            let found = FoundImage(digest: image.digest, isOfCluster: true, holders: [holder])
            try await withStore(in: other) { (second) async throws in
                await second.ask(Neighbours(store: store, found: found))
                let list = other.path + "/store/references.json.new"
                #expect(symlink("/dev/full", list) == 0)
                let pinned = web.pinned(to: image.digest)
                await #expect(throws: Failure.self) { try await second.keepCopy(of: pinned) }
                let refusal = await #expect(throws: Failure.self) { _ = try await second.open(image.digest, at: 0) }
                #expect(refusal?.code == .resourceExhausted, "\(String(describing: refusal))")
                #expect(refusal?.message.contains("No space left on device") == true)
                #expect(unlink(list) == 0)
                try await second.keepCopy(of: pinned)
                _ = try await second.open(image.digest, at: 0)
            }
        }
    }

    /// A manager copies all images of an index, although it can run only one, and also artifacts that are not images.
    @Test func aCopyIncludesAllPlatformsAndArtifacts() async throws {
        let host = ImagePlatform.host.architecture
        try await withStore(in: folder) { (store) async throws in
            let images = [
                try await pushImage("one", for: host, to: store), try await pushImage("two", for: "s390x", to: store),
            ]
            let list = try await push(
                ManifestList(schemaVersion: 2, mediaType: MediaType.ociIndex, manifests: images), MediaType.ociIndex,
                images, to: store)
            var chart = try await push(Array("chart".utf8), to: store)
            chart.mediaType = "application/x-chart"
            let artifact = try await push(
                ImageManifest(schemaVersion: 2, config: chart, layers: []), MediaType.ociManifest, [chart], to: store)
            try await withStore(in: other) { (second) async throws in
                for (top, parts) in [(list, images + [list]), (artifact, [chart, artifact])] {
                    let holder = ImageHolder(node: "on", address: "192.0.2.1:2377")
                    let found = FoundImage(digest: top.digest, isOfCluster: true, holders: [holder])
                    await second.ask(Neighbours(store: store, found: found))
                    let pinned = web.pinned(to: top.digest)
                    try await second.keepCopy(of: pinned)
                    #expect(await second.hasCopy(of: pinned))
                    for part in parts { #expect(try await second.reserve(part.digest) == part.size) }
                }
                #expect(try await second.list().map(\.config.platform.architecture) == [host])
                let manifest = try await second.manifest(images[1].digest, of: web, isListed: false)
                #expect(manifest?.mediaType == MediaType.ociManifest)
            }
            // The copies survive a restart.
            try await store.removeUnneeded()
        }
        try await withStore(in: other) { (second) async throws in
            #expect(try await second.list().count == 1)
            #expect(try await second.keepManifests(below: [], atOnce: false) == 0)
            #expect(try await second.keepManifests(below: [], atOnce: true) == 0, "it may belong to a push under way")
        }
        try await withStore(in: other) { (second) async throws in
            #expect(try await second.keepManifests(below: [], atOnce: true) > 0)
            #expect(try await second.list().count == 1)
        }
    }

    @Test func removedManifestsAreNoLongerFound() async throws {
        try await withStore(in: folder) { (store) async throws in
            let image = try await pushImage("gone", for: "s390x", to: store)
            let list = try await push(
                ManifestList(schemaVersion: 2, manifests: [image]), MediaType.ociIndex, [image], to: store)
            for digest in [list.digest, image.digest] {
                try await store.removeManifest(digest, of: web) { [:] }
                #expect(try await store.manifest(digest, of: web, isListed: false) == nil)
            }
        }
    }
}

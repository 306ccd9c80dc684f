import Glibc
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import ImageStore

@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct CommitTests {
    private func pieces(_ bytes: [UInt8]) -> AsyncThrowingStream<ByteBuffer, any Error> {
        AsyncThrowingStream { continuation in
            continuation.yield(ByteBuffer(bytes: bytes))
            continuation.finish()
        }
    }

    @Test func aCommitIsOneLayerAboveItsImage() async throws {
        let folder = try TemporaryFolder()
        let path = try folder.write(rootfs("one"), to: "rootfs.tar")
        var layer = TarWriter()
        layer.file("new", "two")
        let written = layer.finished()
        try await withStore(in: folder) { (store) async throws in
            let parent = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "web:1"))
            var config = ImageConfig()
            config.command = ["/new"]
            let readBefore = Mutex(false)
            let image = try await store.commit(
                pieces(written), onto: parent.id, config, createdBy: "/bin/sh", comment: "by hand",
                as: ImageReference(parsing: "web:2")
            ) { readBefore.withLock { $0 = true } }
            #expect(readBefore.withLock { $0 })
            #expect(image.config.command == ["/new"])
            #expect(image.config.diffIDs == parent.config.diffIDs + [ContentDigest(hashing: written)])
            #expect(image.config.history.map(\.comment) == ["imported", "by hand"])
            let mounted = try await store.layersForMount(imageID: image.id)
            #expect(try contents(mounted[0] + "/new") == "two")
            // The parent image can be removed; the shared layer stays.
            _ = try await store.remove("web:1", inUse: [])
            #expect(try contents(mounted[1] + "/bin/app") == "one")
            let failure = await #expect(throws: Failure.self) {
                try await store.commit(pieces(written), onto: parent.id, config)
            }
            #expect(failure?.code == .notFound)
        }
    }

    @Test func unsetContainerFieldsComeFromTheImage() {
        var config = ImageConfig()
        config.command = ["serve"]
        config.environment = ["A=1", "B=2"]
        var own = ImageConfig()
        own.environment = ["B=3"]
        own.complete(with: config)
        #expect(own.command == ["serve"])
        #expect(own.environment == ["B=3", "A=1"])
    }
}

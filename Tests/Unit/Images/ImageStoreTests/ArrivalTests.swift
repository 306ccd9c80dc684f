import Glibc
import Primitives
import Testing

@testable import ImageStore

/// Pulled images that are not synced to disk yet.
@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct ArrivalTests {
    private let folder: TemporaryFolder
    private let content = Content("arrival")

    init() throws {
        folder = try TemporaryFolder()
    }

    private func told(in folder: TemporaryFolder) throws -> [String] {
        try Files.names(in: folder.path + "/store/arrivals")
    }

    /// Copies the store as a crash at this moment would leave it.
    private func copy() throws -> TemporaryFolder {
        let copy = try TemporaryFolder()
        try run("/bin/cp", ["-a", folder.path + "/store", copy.path])
        return copy
    }

    private func withPulledImage(_ body: (LocalImages, ImageReference) async throws -> Void) async throws {
        let content = self.content
        let registry = try await FakeRegistry { content.answer($0) }
        let reference = try ImageReference(parsing: "\(registry.host)/app:1")
        try await withStore(in: folder) { (store) async throws in
            #expect(try await store.pull(reference).manifest == content.digest)
            #expect(try told(in: folder).count == 1)
            try await body(store, reference)
        }
        // Shutting down the store waits for the sync.
        #expect(try told(in: folder).isEmpty)
        try await registry.stop()
    }

    @Test func aPulledImageSurvivesADaemonCrash() async throws {
        try await withPulledImage { (_, reference) async throws in
            let crashed = try copy()
            try await withStore(in: crashed) { (store) async throws in
                #expect(try await store.inspect("\(reference)").manifest == content.digest)
                #expect(await store.contains(reference.pinned(to: content.digest)))
            }
            #expect(try told(in: crashed).isEmpty)
        }
    }

    @Test func anUnsyncedImageIsDiscardedAfterAReboot() async throws {
        try await withPulledImage { (_, reference) async throws in
            let crashed = try copy()
            for name in try told(in: crashed) {
                let path = crashed.path + "/store/arrivals/" + name
                let text = try contents(path).replacing(Arrival.currentBoot, with: "another")
                try Files.write(Array(text.utf8), to: path)
            }
            try await withStore(in: crashed) { (store) async throws in
                #expect(try await store.list().isEmpty)
                for part in ["arrivals", "layers", "blobs/sha256"] {
                    #expect(try Files.names(in: crashed.path + "/store/" + part).isEmpty, "\(part)")
                }
                #expect(try await store.pull(reference).manifest == content.digest)
            }
        }
    }

    /// A local image cannot be pulled again, so the layers that it shares must be synced.
    @Test func importingALocalImageSyncsItsSharedLayers() async throws {
        let path = try folder.write(content.layer, to: "rootfs.tar")
        try await withPulledImage { (store, _) async throws in
            _ = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "mine"))
            #expect(try told(in: folder).isEmpty)
        }
    }

    /// A manager counts a served image as a stored copy.
    @Test func anImageIsSyncedBeforeItIsServedToOtherNodes() async throws {
        try await withPulledImage { (store, _) async throws in
            _ = try await store.open(content.digest, at: 0)
            #expect(try told(in: folder).isEmpty)
        }
    }

    @Test func anArrivalRecordOfANewerVersionIsRejected() async throws {
        try await withStore(in: folder) { (_) async throws in }
        try Files.write(Array(#"{"version":9}"#.utf8), to: folder.path + "/store/arrivals/x")
        let failure = await #expect(throws: Failure.self) { try await withStore(in: folder) { (_) async throws in } }
        #expect(failure?.message.contains("version 9") == true)
    }
}

import CArchive
import Glibc
import NIOCore
import Primitives
import Testing

@testable import ImageStore

/// Returns a root file system archive with one file. Different content gives a different image.
func rootfs(_ content: String) -> [UInt8] {
    var tar = TarWriter()
    tar.folder("bin/")
    tar.file("bin/app", content, mode: 0o755)
    return tar.finished()
}

extension LocalImages {
    /// - Parameter inUse: images that a container `web.1` uses.
    func remove(_ image: String, inUse: Set<ContentDigest>, force: Bool = false) async throws -> ImageRemoval {
        let user = ImageUser.container(name: "web.1", id: "0123456789abcdef")
        return try await remove(image, force: force) { Dictionary(uniqueKeysWithValues: inUse.map { ($0, user) }) }
    }

    /// Prunes the images without a tag, and returns their ids.
    @discardableResult
    func prune(inUse: Set<ContentDigest>) async throws -> [ContentDigest] {
        let users = Dictionary(uniqueKeysWithValues: inUse.map { ($0, ImageUser.container(name: "web.1", id: "0")) })
        let ids = Set(try await list().map(\.id))
        return try await sweep(.prune(ids: ids, all: false), needs: .noCluster) { users }.map(\.id)
    }
}

/// Opens a store for a test and shuts it down afterwards.
func withStore<Value>(
    in folder: TemporaryFolder, insecure: [String] = [], mirrors: [String] = [],
    _ body: (LocalImages) async throws -> Value
) async throws -> Value {
    let retry = RetryPolicy(attempts: 3, firstDelay: .milliseconds(5))
    let store = try await LocalImages.open(
        folder: folder.path + "/store", insecure: InsecureRegistries(insecure), retry: retry,
        mirrors: mirrors.map { try RegistryMirror(parsing: $0) })
    do {
        let value = try await body(store)
        try await store.shutdown()
        return value
    } catch {
        try await store.shutdown()
        throw error
    }
}

@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct StoreTests {
    let folder: TemporaryFolder

    init() throws {
        folder = try TemporaryFolder()
    }

    private func names(_ path: String) throws -> [String] { try Files.names(in: folder.path + "/store/" + path) }

    @Test func anImportedRootfsIsAnImageThatCanBeMounted() async throws {
        let path = try folder.write(rootfs("one"), to: "rootfs.tar")
        let web = try ImageReference(parsing: "web:1")
        let id = try await withStore(in: folder) { (store) async throws in
            var config = ImageConfig()
            (config.command, config.environment) = (["/bin/app"], ["A=1"])
            let image = try await store.importRootfs(.file(path: path), as: web, config)
            #expect(image.tags == [web])
            #expect(image.config.command == ["/bin/app"])
            #expect(image.config.diffIDs == [ContentDigest(hashing: rootfs("one"))])
            let lower = try await store.layersForMount(imageID: image.id)
            #expect(lower.count == 1)
            #expect(try contents(lower[0] + "/bin/app") == "one")
            #expect(status(folder.path + "/store/layers/\(image.config.diffIDs[0].hex)")?.st_mode == S_IFDIR | 0o700)
            return image.id
        }
        try await withStore(in: folder) { (store) async throws in
            #expect(try await store.list().map(\.id) == [id])
            #expect(try await store.inspect("web:1").config.environment == ["A=1"])
            #expect(try await store.inspect(id.short).id == id)
            let failure = await #expect(throws: Failure.self) { try await store.inspect("other") }
            #expect(failure?.description == "No such image: other")
        }
    }

    @Test func imagesAreListedNewestFirst() async throws {
        let images: [(String, Int64?)] = [("new:1", 2_000_000_000), ("old:1", 1_000_000_000), ("unknown:1", nil)]
        try await withStore(in: folder) { (store) async throws in
            for (name, created) in images {
                var config = ImageConfig()
                config.created = created.map(Timestamp.init(nanoseconds:))
                _ = try await store.addImage(config, of: [], names: [ImageReference(parsing: name)])
            }
            #expect(try await store.list().flatMap(\.tags).map(\.familiar) == images.map(\.0))
        }
    }

    /// `FROM scratch` with only labels gives such an image. A container can still run a program from a volume.
    @Test func anImageWithoutLayersIsMountedAsAnEmptyFolder() async throws {
        var tar = TarWriter()
        tar.file("config.json", #"{"os":"linux","rootfs":{"type":"layers","diff_ids":null}}"#)
        tar.file("manifest.json", #"[{"Config":"config.json","RepoTags":["bare:1"],"Layers":null}]"#)
        let path = try folder.write(tar.finished(), to: "bare.tar")
        try await withStore(in: folder) { (store) async throws in
            let image = try #require(try await store.load(.file(path: path)).first)
            for _ in 1...2 {
                let lower = try await store.layersForMount(imageID: image.id)
                #expect(lower.count == 1)
                #expect(try Files.names(in: lower[0]).isEmpty)
            }
        }
    }

    /// As in Docker: the unpacked size, with hard links counted once.
    @Test func anImagesSizeIsThatOfItsFiles() async throws {
        var tar = TarWriter()
        tar.folder("d/")
        tar.file("d/a", String(repeating: "a", count: 10_000))
        tar.hardLink("b", to: "d/a")
        tar.symbolicLink("c", to: "d/a")
        let path = try folder.write(tar.finished(), to: "rootfs.tar")
        let index = folder.path + "/store/references.json"
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path))
            #expect(image.layerSizes == [10_003])
            // After a restart, the size of a layer that only the build cache uses is not known.
            let layer = image.config.diffIDs[0]
            store.layers.sizes[layer] = nil
            #expect(await store.fileBytes(of: [layer]) == [layer: 10_003])
        }
        // An index from an earlier release has no sizes.
        let counted = try contents(index)
        let former = counted.replacing("\"fileBytes\":[10003],", with: "")
        #expect(former != counted)
        try folder.write(Array(former.utf8), to: "store/references.json")
        try await withStore(in: folder) { (store) async throws in
            await store.fileCounting?.value
            #expect(try await store.list().map(\.layerSizes) == [[10_003]])
        }
        #expect(try contents(index) == counted)
    }

    @Test func aStreamIsImportedToo() async throws {
        let (stream, continuation) = AsyncThrowingStream<ByteBuffer, any Error>.makeStream()
        let bytes = rootfs("streamed")
        for start in stride(from: 0, to: bytes.count, by: 700) {
            continuation.yield(ByteBuffer(bytes: bytes[start..<min(start + 700, bytes.count)]))
        }
        continuation.finish()
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.stream(stream))
            #expect(image.tags.isEmpty)
            #expect(image.config.diffIDs == [ContentDigest(hashing: bytes)])
        }
    }

    @Test(.enabled(if: Files.exists("/usr/bin/xz"), "xz is not installed: make test-deps"))
    func anXZLayerIsStoredUncompressed() async throws {
        let path = try folder.write(rootfs("xz"), to: "rootfs.tar")
        try run("/usr/bin/xz", ["-c", path], output: folder.path + "/rootfs.tar.xz")
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: folder.path + "/rootfs.tar.xz"))
            let diffID = ContentDigest(hashing: rootfs("xz"))
            #expect(image.config.diffIDs == [diffID])
            #expect(store.blobs.contains(diffID))
        }
    }

    @Test func removalKeepsSharedLayersAndImagesInUse() async throws {
        let first = try folder.write(rootfs("one"), to: "one.tar")
        let second = try folder.write(rootfs("two"), to: "two.tar")
        try await withStore(in: folder) { (store) async throws in
            let one = try await store.importRootfs(.file(path: first), as: ImageReference(parsing: "one"))
            var serving = ImageConfig()
            serving.command = ["serve"]
            let same = try await store.importRootfs(
                .file(path: first), as: ImageReference(parsing: "same"), serving)
            let two = try await store.importRootfs(.file(path: second), as: ImageReference(parsing: "two"))
            try await store.tag("one", as: ImageReference(parsing: "uno"))
            #expect(try names("layers").count == 2)

            let untagged = try await store.remove("uno", inUse: [])
            #expect(untagged.deleted.isEmpty)
            let used = await #expect(throws: Failure.self) { try await store.remove("one", inUse: [one.id]) }
            #expect(used?.code == .conflict && used?.message.contains("container web.1 (0123456789ab)") == true)
            #expect(try await store.remove("one", inUse: []).deleted == [one.id])
            // The other image also uses the layer.
            #expect(try names("layers").count == 2)
            #expect(try await store.remove(same.id.description, inUse: []).deleted == [same.id])
            #expect(try names("layers") == [two.config.diffIDs[0].hex])
            #expect(try names("blobs/sha256").count == 3)

            let forced = try await store.remove("two", inUse: [two.id], force: true)
            #expect(forced.deleted.isEmpty)
            #expect(try await store.layersForMount(imageID: two.id).count == 1)
            #expect(try await store.prune(inUse: [two.id]).isEmpty)
            #expect(try await store.prune(inUse: []) == [two.id])
            #expect(try names("layers").isEmpty)
            #expect(try names("blobs/sha256").isEmpty)
        }
    }

    /// `docker rmi -f $(docker images -q)` must not untag images of running containers: they could not be found by name
    /// again.
    @Test func forcedRemovalByIDKeepsTheTagsOfARunningContainersImage() async throws {
        let path = try folder.write(rootfs("one"), to: "one.tar")
        try await withStore(in: folder) { (store) async throws in
            let web = try ImageReference(parsing: "web:1")
            let image = try await store.importRootfs(.file(path: path), as: web)
            let running = [image.id: ImageUser.runningContainer(name: "web.1", id: "0123456789abcdef")]
            for name in [image.id.description, image.id.short] {
                let failure = await #expect(throws: Failure.self) {
                    try await store.remove(name, force: true, users: { running })
                }
                #expect(failure?.code == .conflict && failure?.message.contains("cannot be forced") == true)
            }
            #expect(try await store.inspect("web:1").tags == [web])
            // Removal by name still removes that name.
            #expect(try await store.remove("web:1", force: true, users: { running }).untagged == [web])
        }
    }

    /// Removing images must free a full disk, even though writing the new index needs space too.
    @Test func removalFreesAFullDisk() async throws {
        let path = try folder.write(rootfs("full"), to: "rootfs.tar")
        try await withStore(in: folder) { (store) async throws in
            _ = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "web:1"))
            let list = folder.path + "/store/references.json.new"
            #expect(symlink("/dev/full", list) == 0)
            await #expect(throws: Failure.self) { try await store.tag("web:1", as: ImageReference(parsing: "web:2")) }
            #expect(try await store.list().first?.tags.map(\.familiar) == ["web:1"])
            await #expect(throws: Failure.self) { try await store.remove("web:1", inUse: []) }
            #expect(try names("layers").isEmpty)
            #expect(try names("blobs/sha256").isEmpty)
            #expect(unlink(list) == 0)
        }
        try await withStore(in: folder) { (store) async throws in #expect(try await store.list().isEmpty) }
    }

    @Test func anImageThatLostALayerIsForgotten() async throws {
        let path = try folder.write(rootfs("lost"), to: "rootfs.tar")
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "web"))
            try Files.removeTree(folder.path + "/store/layers/" + image.config.diffIDs[0].hex)
        }
        try await withStore(in: folder) { (store) async throws in
            #expect(try await store.list().isEmpty)
            // The next garbage collection removes the image's remaining blobs.
            try await store.prune(inUse: [])
            #expect(try names("blobs/sha256").isEmpty)
        }
    }

    @Test func foldersDoNotDependOnTheUmask() async throws {
        let path = try folder.write(rootfs("umask"), to: "rootfs.tar")
        let previous = umask(0o077)
        defer { umask(previous) }
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path))
            let root = try await store.layersForMount(imageID: image.id)[0]
            #expect(status(root)?.st_mode == S_IFDIR | 0o755)
        }
    }

    @Test func theStoreIsLockedByOneProcessAtATime() async throws {
        try await withStore(in: folder) { (_) async throws in
            let failure = await #expect(throws: Failure.self) {
                _ = try await LocalImages.open(folder: folder.path + "/store")
            }
            #expect(failure?.message.contains("in use by another process") == true)
        }
    }

    @Test func aDockerSaveArchiveIsLoaded() async throws {
        let layer = rootfs("saved")
        let config = """
            {"architecture":"amd64","os":"linux","config":{"Cmd":["/bin/app"]},
             "rootfs":{"type":"layers","diff_ids":["\(ContentDigest(hashing: layer))","\(ContentDigest(hashing: layer))"]}}
            """
        var tar = TarWriter()
        tar.file("config.json", config)
        tar.folder("aaa/")
        tar.member("aaa/layer.tar", type: "0", content: layer, mode: 0o644)
        tar.folder("bbb/")
        tar.symbolicLink("bbb/layer.tar", to: "../aaa/layer.tar")
        tar.file(
            "manifest.json",
            #"[{"Config":"config.json","RepoTags":["saved:1","h.x/other:2"],"Layers":["aaa/layer.tar","bbb/layer.tar"]}]"#
        )
        let path = try folder.write(tar.finished(), to: "saved.tar")
        try await withStore(in: folder) { (store) async throws in
            let images = try await store.load(.file(path: path))
            #expect(images.map(\.id) == [ContentDigest(hashing: Array(config.utf8))])
            #expect(images[0].tags.map(\.familiar) == ["saved:1", "h.x/other:2"])
            // Listed twice, mounted once.
            #expect(try await store.layersForMount(imageID: images[0].id).count == 1)
            #expect(try names("ingest").isEmpty)
        }
    }

    @Test func anOCILayoutKeepsItsDigests() async throws {
        let path = try folder.write(rootfs("layout"), to: "rootfs.tar")
        var layout = TarWriter()
        let digest = try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "layout:3"))
            layout.file("oci-layout", #"{"imageLayoutVersion":"1.0.0"}"#)
            for name in try names("blobs/sha256") {
                let blob = folder.path + "/store/blobs/sha256/" + name
                let bytes = try OpenFile(blob, O_RDONLY).readAll(limit: 1 << 20, path: blob)
                layout.member("blobs/sha256/" + name, type: "0", content: bytes, mode: 0o644)
            }
            layout.file(
                "index.json",
                """
                {"schemaVersion":2,"manifests":[{"mediaType":"\(MediaType.ociManifest)","digest":"\(image.manifest)","size":1,
                 "annotations":{"org.opencontainers.image.ref.name":"layout:3"}},
                 {"mediaType":"\(MediaType.ociManifest)","digest":"\(image.manifest)","size":1,
                 "annotations":{"org.opencontainers.image.ref.name":"layout:4"}}]}
                """)
            return image.manifest
        }
        let archive = try folder.write(layout.finished(), to: "layout.tar")
        let other = try TemporaryFolder()
        try await withStore(in: other) { (store) async throws in
            let images = try await store.load(.file(path: archive))
            #expect(images.map(\.manifest) == [digest])
            #expect(images[0].tags.map(\.familiar) == ["layout:3", "layout:4"])
            let failure = await #expect(throws: Failure.self) { try await store.load(.file(path: path)) }
            #expect(failure?.message.contains("neither manifest.json nor index.json") == true)
        }
    }
}

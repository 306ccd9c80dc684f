import Glibc
import NIOCore
import Primitives
import Testing

@testable import ImageStore

/// Loading and saving image archives, in the formats that Docker's releases write.
@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct ArchiveTests {
    let folder: TemporaryFolder

    init() throws {
        folder = try TemporaryFolder()
    }

    /// An archive as Docker 25 and later write it: blobs by digest, `manifest.json`, and an index of those images that have a name.
    private func archive(_ images: [(name: String?, layer: [UInt8])]) -> [UInt8] {
        var tar = TarWriter()
        var (entries, index): ([String], [String]) = ([], [])
        func blob(_ content: [UInt8]) -> ContentDigest {
            let digest = ContentDigest(hashing: content)
            tar.member("blobs/sha256/\(digest.hex)", type: "0", content: content, mode: 0o644)
            return digest
        }
        for (name, layer) in images {
            let layerID = blob(layer)
            let text = #"{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":["\#(layerID)"]}}"#
            let config = blob(Array(text.utf8))
            let manifest = """
                {"schemaVersion":2,"mediaType":"\(MediaType.ociManifest)","config":{"mediaType":"\(MediaType.ociConfig)",\
                "digest":"\(config)","size":\(text.utf8.count)},"layers":[{"mediaType":"\(MediaType.ociLayer)",\
                "digest":"\(layerID)","size":\(layer.count)}]}
                """
            let id = blob(Array(manifest.utf8))
            let tags = name.map { "[\"\($0)\"]" } ?? "null"
            entries.append(
                #"{"Config":"blobs/sha256/\#(config.hex)","RepoTags":\#(tags),"Layers":["blobs/sha256/\#(layerID.hex)"]}"#
            )
            guard let name else { continue }
            index.append(
                """
                {"mediaType":"\(MediaType.ociManifest)","digest":"\(id)","size":\(manifest.utf8.count),"annotations":\
                {"io.containerd.image.name":"docker.io/library/\(name)","org.opencontainers.image.ref.name":"1"}}
                """)
        }
        tar.file("oci-layout", #"{"imageLayoutVersion":"1.0.0"}"#)
        let manifests = index.isEmpty ? "null" : "[\(index.joined(separator: ","))]"
        tar.file("index.json", #"{"schemaVersion":2,"manifests":\#(manifests)}"#)
        tar.file("manifest.json", "[\(entries.joined(separator: ","))]")
        return tar.finished()
    }

    @Test func imagesWithoutANameAreLoadedToo() async throws {
        let mixed = try folder.write(
            archive([("web:1", rootfs("one")), (nil, rootfs("two")), (nil, rootfs("three"))]), to: "mixed.tar")
        let nameless = try folder.write(archive([(nil, rootfs("four"))]), to: "nameless.tar")
        try await withStore(in: folder) { (store) async throws in
            let images = try await store.load(.file(path: mixed))
            #expect(images.map { $0.tags.map(\.familiar) } == [["web:1"], [], []])
            #expect(
                images.map(\.config.diffIDs)
                    == [rootfs("one"), rootfs("two"), rootfs("three")].map { [ContentDigest(hashing: $0)] })
            #expect(try await store.load(.file(path: nameless)).count == 1)
        }
    }

    @Test func `A layer may be a link that is relative to the archive's root`() async throws {
        let layer = rootfs("one")
        let config =
            #"{"os":"linux","architecture":"amd64","rootfs":{"type":"layers","diff_ids":["\#(ContentDigest(hashing: layer))"]}}"#
        var tar = TarWriter()
        tar.member(".blob.tar", type: "0", content: layer, mode: 0o644)
        tar.member("1/layer.tar", type: "2", link: ".blob.tar", mode: 0o777)
        tar.file("c.json", config)
        tar.file("manifest.json", #"[{"Config":"c.json","RepoTags":["links:1"],"Layers":["1/layer.tar"]}]"#)
        let path = try folder.write(tar.finished(), to: "links.tar")
        try await withStore(in: folder) { (store) async throws in
            #expect(try await store.load(.file(path: path)).count == 1)
        }
    }

    @Test func `An image with plain and compressed layers is listed with plain ones`() async throws {
        let (base, top) = (rootfs("one"), rootfs("two"))
        let path = try folder.write(archive([("web:1", base)]), to: "base.tar")
        try await withStore(in: folder) { (store) async throws in
            let parent = try #require(try await store.load(.file(path: path)).first)
            let layer = AsyncThrowingStream<ByteBuffer, any Error> {
                $0.yield(ByteBuffer(bytes: top))
                $0.finish()
            }
            let image = try await store.commit(layer, onto: parent.id, parent.config)
            var saved = ""
            for try await piece in try await store.save([image.id.description]) { saved += String(buffer: piece) }
            let paths = [base, top].map { "\"blobs/sha256/\(ContentDigest(hashing: $0).hex)\"" }
            #expect(saved.contains("\"Layers\":[\(paths.joined(separator: ","))]"))
            #expect(saved.contains(String(decoding: top, as: UTF8.self)))
        }
    }

    @Test func anIndexThatContainsItselfIsRefused() async throws {
        let digest = ContentDigest(hashing: [])
        let index = """
            {"schemaVersion":2,"manifests":[{"mediaType":"\(MediaType.ociIndex)","digest":"\(digest)","size":1}]}
            """
        var tar = TarWriter()
        tar.file("index.json", index)
        tar.file("blobs/sha256/\(digest.hex)", index)
        let path = try folder.write(tar.finished(), to: "damaged.tar")
        try await withStore(in: folder) { (store) async throws in
            let failure = await #expect(throws: Failure.self) { try await store.load(.file(path: path)) }
            #expect(failure?.description.contains("the archive is damaged") == true, "\(failure)")
        }
    }

    @Test func severalImagesAreSavedAndComeBack() async throws {
        let path = try folder.write(rootfs("one"), to: "one.tar")
        let second = try folder.write(rootfs("two"), to: "two.tar")
        let archive = folder.path + "/saved.tar"
        let ids = try await withStore(in: folder) { (store) async throws in
            let web = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "web:1"))
            try await store.tag("web:1", as: ImageReference(parsing: "web:2"))
            let nameless = try await store.importRootfs(.file(path: second))
            var bytes: [UInt8] = []
            // A repository without a tag selects both of its tags.
            for try await piece in try await store.save(["web", nameless.id.short]) { bytes += piece.readableBytesView }
            try folder.write(bytes, to: "saved.tar")
            return [web.manifest, nameless.manifest]
        }
        try await withStore(in: try TemporaryFolder()) { (store) async throws in
            let images = try await store.load(.file(path: archive))
            #expect(images.map(\.manifest) == ids)
            #expect(images.map { $0.tags.map(\.familiar) } == [["web:1", "web:2"], []])
            // Names that are not in the archive are not reported.
            try await store.tag("web:1", as: ImageReference(parsing: "other:1"))
            #expect(try await store.load(.file(path: archive)).first?.tags.map(\.familiar) == ["web:1", "web:2"])
        }
    }

    /// A build that exports an archive names the image in the archive, but not on this node.
    @Test func anImageIsSavedWithOtherNames() async throws {
        let path = try folder.write(rootfs("one"), to: "one.tar")
        let archive = folder.path + "/renamed.tar"
        let id = try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "web:1"))
            let names = try ["web:2", "r:5000/web:3"].map { try ImageReference(parsing: $0) }
            var bytes: [UInt8] = []
            for try await piece in try await store.save(image.id.description, as: names) {
                bytes += piece.readableBytesView
            }
            try folder.write(bytes, to: "renamed.tar")
            #expect(try await store.inspect("web:1").tags.map(\.familiar) == ["web:1"])
            return image.id
        }
        try await withStore(in: try TemporaryFolder()) { (store) async throws in
            let images = try await store.load(.file(path: archive))
            #expect(images.map(\.id) == [id] && images[0].tags.map(\.familiar).sorted() == ["r:5000/web:3", "web:2"])
        }
    }

    /// A user may load such an image to transfer it elsewhere.
    @Test func anImageForAnotherPlatformKeepsItsPlatform() async throws {
        let path = try folder.write(
            savedImage("web:1", layers: [rootfs("far")], architecture: "riscv64"), to: "far.tar")
        try await withStore(in: folder) { (store) async throws in
            let far = try #require(try await store.load(.file(path: path)).first)
            #expect(far.config.platform.architecture == "riscv64")
            #expect(try await store.inspect("web:1", platform: ImagePlatform(architecture: "riscv64")).id == far.id)
            let failure = await #expect(throws: Failure.self) { try await store.inspect("web:1", platform: .host) }
            #expect(
                failure?.code == .notFound
                    && failure?.message.contains("does not provide the specified platform") == true)
            let refused = await #expect(throws: Failure.self) {
                try await store.load(.file(path: path), platform: .host)
            }
            #expect(refused?.message.contains("riscv64") == true)
        }
    }
}

@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct ImageUseTests {
    /// A container is created while the store is asking for the image's users.
    @Test func aContainerCreatedDuringRemovalKeepsTheImage() async throws {
        let folder = try TemporaryFolder()
        let path = try folder.write(rootfs("one"), to: "one.tar")
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path), as: ImageReference(parsing: "web:1"))
            let users = Users()
            let failure = await #expect(throws: Failure.self) {
                try await store.remove("web:1") {
                    let known = await users.known
                    if known.isEmpty {
                        await users.add(image.id)
                        _ = try? await store.layersForMount(imageID: image.id)
                    }
                    return known
                }
            }
            #expect(failure?.code == .conflict)
            #expect(try await store.list().count == 1)
        }
    }

    private actor Users {
        var known: [ContentDigest: ImageUser] = [:]
        func add(_ image: ContentDigest) { known[image] = .container(name: "web.1", id: "0123456789abcdef") }
    }

    @Test func theSizeLimitEvictsLeastRecentlyUsedImages() {
        func digest(_ number: UInt8) -> ContentDigest { ContentDigest(hashing: [number]) }
        func image(_ number: UInt8, lastUse: Int64, own: Int64, mayGo: Bool = true) -> ImageLimit.Share {
            .init(
                manifest: digest(number), lastUse: lastUse, parts: [digest(100 + number): own, digest(200): 50],
                mayGo: mayGo)
        }
        // Each image has the shared layer of 50 bytes, and 10 to 40 bytes of its own.
        let images = [
            image(1, lastUse: 3, own: 10), image(2, lastUse: 1, own: 20), image(3, lastUse: 2, own: 30),
            image(4, lastUse: 0, own: 40, mayGo: false),
        ]
        #expect(ImageLimit.excess(of: images, limitBytes: 150).isEmpty)
        #expect(ImageLimit.excess(of: images, limitBytes: 149) == [digest(2)])
        #expect(ImageLimit.excess(of: images, limitBytes: 100) == [digest(2), digest(3)])
        #expect(ImageLimit.excess(of: images, limitBytes: 0) == [digest(2), digest(3), digest(1)])
    }
}

import CArchive
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import ImageStore

/// Compares layers stored as file system images with the same layers stored as directories.
@Suite(
    .enabled(if: layerImageWay != nil, "needs root and a kernel that has EROFS below overlays"),
    .enabled(if: LayerForms.hasChecker, "fsck.erofs is not installed: make test-deps"))
struct LayerImageTests {
    private let forms: LayerForms
    private var folder: TemporaryFolder { forms.folder }
    private var images: LayerStore { forms.images }

    init() throws { forms = try LayerForms() }

    // MARK: The same in both forms

    @Test func attributesLongNamesAndLargeFoldersAreKept() throws {
        var tar = TarWriter()
        tar.folder("./")
        tar.folder("many/")
        // Several blocks of entries, and names of all lengths.
        for number in 0..<900 {
            let name = "many/" + String(repeating: "n", count: number % 250) + "\(number)"
            tar.file(name, "\(number)", pax: name.utf8.count > 99 ? [("path", name)] : [])
        }
        let capability = String(decoding: [1, 0, 0, 2, 0, 4] + [UInt8](repeating: 0, count: 14), as: UTF8.self)
        tar.file("ping", "x", mode: 0o755, pax: [("SCHILY.xattr.security.capability", capability), ("mtime", "12.5")])
        tar.file(
            "long",
            pax: [("SCHILY.xattr.user.long", String(repeating: "v", count: 3_000)), ("SCHILY.xattr.user.b", "2")])
        tar.symbolicLink("link", to: String(repeating: "t/", count: 45))
        let layer = tar.finished()
        let image = try forms.image(layer)
        #expect(try forms.described(image) == forms.described(forms.unpacked(layer)))
        #expect(xattr(image + "/ping", "security.capability")?.utf8.count == 20)
        #expect(try images.sizes[ContentDigest(hashing: layer)] == Files.contentBytes(below: image))
    }

    @Test func holesStayHoles() throws {
        let source = folder.path + "/source"
        try Files.makeFolder(source)
        let file = try OpenFile(source + "/sparse", O_RDWR | O_CREAT)
        for offset: Int64 in [0, 5_000_000, 40_000_000] {
            try Array("data".utf8).withUnsafeBytes { try file.write($0, at: offset, path: "sparse") }
        }
        guard ftruncate(file.descriptor, 50_000_001) == 0 else { throw FileError("truncate", "sparse") }
        try run("/bin/tar", ["--sparse", "-C", source, "-cf", folder.path + "/sparse.tar", "."])
        let layer = try OpenFile(folder.path + "/sparse.tar", O_RDONLY).readAll(limit: 1 << 20, path: "sparse.tar")
        #expect(try forms.described(forms.image(layer)) == forms.described(forms.unpacked(layer)))
        #expect(try images.bytes(of: ContentDigest(hashing: layer)) < 1 << 20)
    }

    /// With symlinks, an archive can nest deeper than its paths are long, and removal would have to descend that far.
    @Test func excessiveNestingThroughSymlinksIsRejected() throws {
        var tar = TarWriter()
        var place = ""
        for number in 0..<6 {
            for depth in 1...45 { tar.folder(place + String(repeating: "d/", count: depth)) }
            tar.symbolicLink("l\(number)", to: place + String(repeating: "d/", count: 45))
            place = "l\(number)/"
        }
        #expect(throws: LayerImager.Unsuitable.self) { _ = try forms.image(tar.finished()) }
        let failure = #expect(throws: Failure.self) { _ = try forms.unpacked(tar.finished()) }
        #expect(failure?.message.contains("above it") == true)
    }

    // MARK: Layers without an image

    @Test func aLayerUnsuitableForAnImageIsUnpackedToADirectory() throws {
        let odd: [(inout TarWriter) -> Void] = [
            { $0.file("usr/lib/x") },
            { $0.file("f", pax: [("SCHILY.xattr.system.posix_acl_access", "x")]) },
            {
                $0.folder("d/")
                $0.hardLink("l", to: "d")
            },
            // Values that no file system or no kernel supports.
            { $0.file("n", pax: [("path", String(repeating: "n", count: 256))]) },
            { $0.file(".wh.n", pax: [("path", ".wh." + String(repeating: "n", count: 256))]) },
            { $0.device("d", major: 4_096, minor: 0) },
            { $0.file("f", pax: [("uid", "\(UInt32.max)")]) },
        ]
        for build in odd {
            var tar = TarWriter()
            build(&tar)
            #expect(throws: LayerImager.Unsuitable.self) { _ = try forms.image(tar.finished()) }
        }
        #expect(try images.diffIDs().isEmpty)
        var tar = TarWriter()
        tar.file("usr/lib/x", "implied")
        let path = try folder.write(tar.finished(), to: "layer")
        let diffID = ContentDigest(hashing: tar.finished())
        try images.unpackPulled(path, expecting: diffID)
        #expect(try contents(images.diffPath(diffID) + "/usr/lib/x") == "implied")
    }

    @Test func imagesAreFoundAgainAndRemoved() throws {
        var tar = TarWriter()
        tar.file("a", "again")
        let diffID = ContentDigest(hashing: tar.finished())
        _ = try forms.image(tar.finished())
        let next = try LayerStore(folder: folder.path + "/images")
        #expect(try contents(next.diffPath(diffID) + "/a") == "again")
        #expect(!next.makesImages)
        try next.remove(diffID)
        #expect(try !next.contains(diffID) && next.diffIDs().isEmpty)
    }

    /// A release without layer image support ignores the image, and may have pulled the layer again.
    @Test func anUnpackedDirectoryReplacesTheLayerImage() throws {
        var tar = TarWriter()
        tar.file("a", "again")
        let diffID = ContentDigest(hashing: tar.finished())
        let path = try folder.write(tar.finished(), to: "layer")
        _ = try forms.image(tar.finished())
        let source = folder.path + "/images"
        try Files.makeFolder(folder.path + "/former")
        try Files.rename(source + "/layer-images", folder.path + "/former/layer-images")
        let former = try LayerStore(folder: source)
        #expect(!former.contains(diffID))
        _ = try former.unpack(OpenFile(path, O_RDONLY), expecting: diffID)
        try Files.rename(folder.path + "/former/layer-images", source + "/layer-images")
        let next = try LayerStore(folder: source, makesImages: true)
        #expect(next.diffPath(diffID).hasSuffix("/diff"))
        #expect(!Files.exists(forms.file(of: diffID)))
    }

    /// Kernels before Linux 6.15 need loop devices.
    @Test(.enabled(if: File.exists("/dev/loop-control"), "needs loop devices"))
    func layerImagesCanBeMountedThroughLoopDevices() throws {
        var tar = TarWriter()
        tar.file("a", "by a device")
        let layer = ContentDigest(hashing: tar.finished())
        _ = try forms.image(tar.finished())
        let place = folder.path + "/mounts"
        // The first mount is left behind, as after a crash.
        for isLast in [false, true] {
            let mounts = try LayerMounts(.loopDevice, in: place)
            try mounts.mount(forms.file(of: layer), of: layer)
            let tree = try #require(mounts.path(layer))
            #expect(try contents(tree + "/a") == "by a device")
            let trial = folder.path + "/trial"
            try Files.makeFolder(trial + "/overlay")
            #expect(try LayerMounts.works(.loopDevice, forms.file(of: layer), at: trial))
            guard isLast else { continue }
            #expect(try MountTree.mounts(at: place).count == 1)
            mounts.release(layer)
            #expect(mounts.path(layer) == nil && !Files.exists(tree))
            mounts.close()
            #expect(!Files.exists(place))
        }
    }

    /// The kernel may lack EROFS, or the disk may be corrupt. No new pull is needed.
    @Test func anUnmountableLayerImageIsUnpackedAgain() async throws {
        let content = Content("layer")
        let registry = try await FakeRegistry { content.answer($0) }
        let path = folder.path + "/store"
        func open(makesLayerImages: Bool) async throws -> LocalImages {
            try await LocalImages.open(
                folder: path, insecure: InsecureRegistries([]), retry: RetryPolicy(), makesLayerImages: makesLayerImages
            )
        }
        var store = try await open(makesLayerImages: true)
        let image = try await store.pull(ImageReference(parsing: "\(registry.host)/app:1"))
        var root = try await store.layersForMount(imageID: image.id)[0]
        #expect(root.contains("/layer-images/"))
        #expect(try contents(root + "/bin/app") == "layer")
        try await store.shutdown()
        let file = try OpenFile("\(path)/layer-images/\(image.config.diffIDs[0].hex)", O_RDWR)
        try [UInt8](repeating: 0, count: 4_096).withUnsafeBytes { try file.write($0, at: 0, path: "image") }
        store = try await open(makesLayerImages: false)
        root = try await store.layersForMount(imageID: image.id)[0]
        #expect(root.hasSuffix("/diff"))
        #expect(try contents(root + "/bin/app") == "layer")
        try await store.shutdown()
        try await registry.stop()
    }

    /// Mounts the layers as for a container.
    @Test func anOverlayHidesWhatALayerRemoves() throws {
        var (lower, upper) = (TarWriter(), TarWriter())
        lower.folder("opt/")
        lower.file("opt/old", "old")
        lower.file("gone", "gone")
        lower.file("kept", "kept")
        upper.folder("opt/")
        upper.file("opt/.wh..wh..opq")
        upper.file("opt/new", "new")
        upper.file(".wh.gone")
        let layers = try [forms.image(upper.finished()), forms.image(lower.finished())]
        let target = folder.path + "/merged"
        try Files.makeFolder(target)
        let script = """
            mount --make-rprivate / &&
            mount -t overlay -o xino=on,lowerdir=\(layers.joined(separator: ":")) overlay \(target) &&
            cd \(target) && echo * opt/* && find . -xdev -type f | sort
            """
        try run("/usr/bin/unshare", ["--mount", "sh", "-c", script], output: folder.path + "/seen")
        #expect(try contents(folder.path + "/seen") == "kept opt opt/new\n./kept\n./opt/new\n")
    }
}

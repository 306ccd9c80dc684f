import CArchive
import Glibc
import Primitives
import Testing

@testable import ImageStore

/// Layers that contain a file but no entry for its directory, on top of layers that define the directory.
@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct LayerPlacementTests {
    let folder: TemporaryFolder

    init() throws {
        folder = try TemporaryFolder()
    }

    private func layer(_ build: (inout TarWriter) -> Void) -> [UInt8] {
        var tar = TarWriter()
        build(&tar)
        return tar.finished()
    }

    /// Loads images with these layers, and passes each image's layer directories to `body`, topmost first.
    private func trees(_ images: [[[UInt8]]], _ body: ([[String]]) throws -> Void) async throws {
        try await withStore(in: folder) { (store) async throws in
            var all: [[String]] = []
            for (number, layers) in images.enumerated() {
                let path = try folder.write(savedImage("web:\(number)", layers: layers), to: "image.tar")
                let image = try #require(try await store.load(.file(path: path)).first)
                all.append(try await store.layersForMount(imageID: image.id))
                // A build on this image gets the same directories.
                let folders = try await store.folders(of: try await store.layers(of: image.id))
                #expect(folders == all.last)
            }
            try body(all)
        }
        // The images are still there after the store is reopened.
        try await withStore(in: folder) { (store) async throws in #expect(try await store.list().count == images.count)
        }
    }

    @Test func anImplicitDirectoryInheritsModeAndOwnerFromLowerLayers() async throws {
        let base = layer { tar in
            tar.folder("home/", mode: 0o700, uid: 7, gid: 8)
            tar.folder("tmp/", mode: 0o1777)
            tar.folder("srv/")
        }
        let middle = layer { $0.folder("tmp/", mode: 0o1770) }
        let top = layer { tar in
            tar.file("home/app", "a")
            tar.file("tmp/x", "x")
            tar.folder("srv/", mode: 0o500)
        }
        try await trees([[base, middle, top], [top]]) { (trees) throws in
            let tree = trees[0][0]
            let home = try #require(status(tree + "/home"))
            #expect((home.st_mode, home.st_uid, home.st_gid) == (S_IFDIR | 0o700, 7, 8))
            #expect(status(tree + "/tmp")?.st_mode == S_IFDIR | 0o1770)
            #expect(status(tree + "/srv")?.st_mode == S_IFDIR | 0o500)
            #expect(try contents(tree + "/home/app") == "a")
            // Used alone, the layer is unchanged, and its files are stored only once.
            #expect(status(trees[1][0] + "/home")?.st_mode == S_IFDIR | 0o755)
            #expect(status(trees[1][0] + "/home/app")?.st_ino == status(tree + "/home/app")?.st_ino)
        }
    }

    /// Debian's `/lib` is a symlink: if a layer with `lib/x` hid it, all programs would lose their libraries.
    @Test func aLinkBelowIsFollowed() async throws {
        let base = layer { tar in
            tar.folder("usr/lib/", mode: 0o711)
            tar.file("usr/lib/libc.so", "c")
            tar.file("usr/lib/old.so", "o")
            tar.symbolicLink("lib", to: "usr/lib")
            tar.symbolicLink("away", to: "/nowhere/../opt")
        }
        let top = layer { tar in
            tar.file("lib/x.so", "x")
            tar.file("lib/.wh.old.so")
            tar.folder("lib/modules/", mode: 0o750)
            tar.file("lib/modules/m", "m")
            tar.file("away/file", "f")
        }
        try await trees([[base, top]]) { (trees) throws in
            let tree = trees[0][0]
            #expect(status(tree + "/lib") == nil && status(tree + "/away") == nil)
            #expect(try contents(tree + "/usr/lib/x.so") == "x")
            #expect(try #require(status(tree + "/usr/lib/old.so")).st_mode & S_IFMT == S_IFCHR)
            #expect(status(tree + "/usr/lib")?.st_mode == S_IFDIR | 0o711)
            #expect(status(tree + "/usr/lib/modules")?.st_mode == S_IFDIR | 0o750)
            #expect(try contents(tree + "/usr/lib/modules/m") == "m")
            #expect(try contents(tree + "/opt/file") == "f")
        }
    }

    @Test func anExplicitDirectoryReplacesALowerLayersSymlink() async throws {
        let base = layer { $0.symbolicLink("lib", to: "usr/lib") }
        let top = layer { tar in
            tar.folder("lib/")
            tar.file("lib/x", "x")
        }
        try await trees([[base, top]]) { (trees) throws in #expect(try contents(trees[0][0] + "/lib/x") == "x") }
    }
}

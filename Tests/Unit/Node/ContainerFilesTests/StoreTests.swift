import DockerSchema
import LinuxSystem
import NIOCore
import Primitives
import Testing

@testable import ContainerFiles

@Suite(.enabled(if: isRoot, "a volume's files have owners, and its view is a mount: needs root"))
struct StoreTests {
    /// A volume `data` with links to the folder `outside` next to it.
    private struct Volume {
        let place: TestContainer
        let store: OpenStore

        init(_ script: String = "true", subpath: [String] = [], mounted: [String] = []) async throws {
            place = try TestContainer(
                """
                mkdir -p outside data/sub && echo secret > outside/key && cd data && chown 70:71 sub
                ln -s "$PWD/../outside" absolute && ln -s ../outside relative && ln -s ../outside/key key
                \(script)
                """)
            let root = StoreRoot(name: "shop", folder: place.folder + "/data", subpath: subpath)
            store = try await OpenStore(root, files: try ContainerFiles()) {
                mounted.map { root.folder + "/" + $0 }
            }
        }

        @discardableResult
        func run(_ script: String) throws -> String { try shell("cd '\(place.folder)/data' && \(script)") }

        @discardableResult
        func write(
            _ bytes: some Sequence<UInt8>, to path: String..., isArchive: Bool = false,
            replacing: FileReplacement = .any
        ) async throws -> Docker.FileUploaded {
            var options = FileUploadOptions()
            options.isArchive = isArchive
            options.replacement = replacing
            return try await store.write(upload(Array(bytes)), to: path, options) { try await $0() }
        }

        func tar(_ script: String) throws -> [UInt8] {
            try shellBytes("mkdir -p '\(place.folder)/new/top' && cd '\(place.folder)/new' && \(script) && tar -c top")
        }
    }

    private func code(_ work: () async throws -> Void) async -> Failure.Code? {
        do { try await work() } catch { return (error as? Failure)?.code }
        return nil
    }

    @Test(arguments: [["absolute", "key"], ["relative", "key"], ["key"]])
    func noLinkLeadsOut(path: [String]) async throws {
        let volume = try await Volume()
        let store: OpenStore = volume.store
        #expect(await code { _ = try await store.read(path, asArchive: false) } == .notFound)
        #expect(await code { _ = try await store.list(path, after: nil, limit: 9) } == .notFound)
        let written = await code { _ = try await store.write(upload([1]), to: path, .init()) { try await $0() } }
        #expect(written == .notFound)
        try? await store.rename(path, to: ["stolen"])
        try? await store.remove(path)
        #expect(try volume.run("ls -A ../outside && cat ../outside/key") == "key\nsecret\n")
    }

    @Test func aSubpathIsTheRoot() async throws {
        let volume = try await Volume("echo top > a && echo own > sub/a && ln -s ../a sub/up", subpath: ["sub"])
        #expect(try await whole(try await volume.store.read(["up"], asArchive: false).1) == Array("own\n".utf8))
        try await volume.write("new".utf8, to: "up")
        #expect(try volume.run("cat a sub/a") == "top\nnew")
    }

    @Test func aConfinedBindFollowsNoLink() async throws {
        let volume = try await Volume()
        var root = StoreRoot(name: "/srv", folder: volume.place.folder + "/data/relative")
        _ = try await OpenStore(root, files: volume.store.files)
        root.followsLinks = false
        #expect(await code { _ = try await OpenStore(root, files: volume.store.files) } == .failedPrecondition)
    }

    @Test(arguments: ["null", "pipe"])
    func devicesAndPipesAreNotOpened(name: String) async throws {
        let volume = try await Volume("mknod null c 1 3 && mkfifo pipe")
        #expect(await code { _ = try await volume.store.read([name], asArchive: false) } == .invalidArgument)
        #expect(await code { try await volume.write([1], to: name) } == .invalidArgument)
    }

    @Test func pagesHaveEachNameOnceWithFoldersFirst() async throws {
        let volume = try await Volume("cd sub && touch $(seq 10 59) '<b>\nx' && mkdir z")
        var names: [String] = []
        var after: String?
        repeat {
            let page: Docker.FileList = try await volume.store.list(["sub"], after: after, limit: 4)
            #expect(page.Total == 52 && page.Entries.count == 4)
            names += page.Entries.map(\.Name)
            after = page.Next
        } while after != nil
        #expect(names == ["z"] + (10...59).map(String.init) + ["<b>\nx"])
    }

    @Test func anUploadGetsTheOwnerOfItsPredecessorOrFolder() async throws {
        let volume = try await Volume("touch sub/old && chown 5:6 sub/old && chmod 4640 sub/old")
        try await volume.write([1, 2], to: "sub", "old")
        try await volume.write([1], to: "sub", "new")
        try await volume.store.makeFolder(["sub", "inner"])
        #expect(try volume.run("cd sub && stat -c '%u:%g %a %s' old new") == "5:6 640 2\n70:71 644 1\n")
        #expect(try volume.run("stat -c %u:%g sub/inner && ls -A sub") == "70:71\ninner\nnew\nold\n")
    }

    @Test(arguments: [false, true])
    func aCutUploadLeavesNothing(isArchive: Bool) async throws {
        let volume = try await Volume("echo old > sub/a")
        let start: [UInt8] = Array(try volume.tar("echo new > top/a && echo new > top/b").prefix(1536))
        let body = AsyncThrowingStream<ByteBuffer, any Error> { pieces in
            pieces.yield(ByteBuffer(bytes: start))
            pieces.finish(throwing: Errno.brokenPipe)
        }
        var options = FileUploadOptions()
        options.isArchive = isArchive
        let path: [String] = isArchive ? ["sub"] : ["sub", "a"]
        #expect(await code { _ = try await volume.store.write(body, to: path, options) { try await $0() } } != nil)
        #expect(try volume.run("ls -A sub && cat sub/a") == "a\nold\n")
    }

    @Test(arguments: [false, true])
    func aFolderThatBecomesALinkMeanwhileIsNotFollowedOut(isArchive: Bool) async throws {
        let volume = try await Volume()
        var options = FileUploadOptions()
        options.isArchive = isArchive
        let body: [UInt8] = try volume.tar("touch top/a")
        let result = await code {
            _ = try await volume.store.write(upload(body), to: ["sub", "new"], options) { commit in
                try volume.run("mv sub former && ln -s \"$PWD/../outside\" sub")
                return try await commit()
            }
        }
        #expect(result == .notFound)
        #expect(try volume.run("ls -A ../outside && ls -A former") == "key\n")
    }

    @Test func anEditorReplacesOnlyTheVersionThatItHasRead() async throws {
        let volume = try await Volume()
        let first: String = try #require(try await volume.write([1], to: "a", replacing: .nothing).Version)
        #expect(await code { try await volume.write([2], to: "a", replacing: .nothing) } == .alreadyExists)
        try await volume.write([3, 3], to: "a", replacing: .version(first))
        #expect(await code { try await volume.write([4], to: "a", replacing: .version(first)) } == .conflict)
    }

    @Test func aFolderIsMergedUnlessAFileIsInTheWay() async throws {
        let volume = try await Volume("mkdir sub/own && chown 8:9 sub/own && touch sub/kept sub/clash")
        let tar: [UInt8] = try volume.tar("mkdir top/own top/clash && touch top/own/run && chmod 4755 top/own/run")
        #expect(await code { try await volume.write(tar, to: "sub", isArchive: true) } == .conflict)
        #expect(try volume.run("ls -A sub/own && rm sub/clash").isEmpty)
        try await volume.write(tar, to: "sub", isArchive: true)
        #expect(try volume.run("stat -c '%u:%g %a' sub/own/run && ls -A sub") == "8:9 755\nclash\nkept\nown\n")
    }

    @Test func aRestoreKeepsTheOwnersAndTheReplacedFolder() async throws {
        let volume = try await Volume("echo today > sub/a")
        let tar: [UInt8] = try volume.tar("echo yesterday > top/a && chown -R 3:4 top")
        let kept: String = try #require(
            try await volume.write(tar, to: "sub", isArchive: true, replacing: .aside).KeptAs)
        #expect(try volume.run("cat sub/a '\(kept)/a' && stat -c %u:%g sub/a") == "yesterday\ntoday\n3:4\n")
        #expect(try await volume.write(tar, to: "gone", "too", isArchive: true, replacing: .aside).KeptAs == nil)
        #expect(try volume.run("cat gone/too/a") == "yesterday\n")
    }

    @Test func theTopFolderStays() async throws {
        let volume = try await Volume()
        #expect(await code { try await volume.store.remove([]) } == .invalidArgument)
        #expect(await code { try await volume.store.rename(["key"], to: ["sub"]) } == .alreadyExists)
    }

    @Test func aMountedFileKeepsItsInodeAndAMountedFolderItsName() async throws {
        let volume = try await Volume(
            "mkdir sub/own && echo 'first text' > sub/conf && ln sub/conf ../held",
            mounted: ["", "sub/conf", "sub/own"])
        try await volume.write("second\n".utf8, to: "sub", "conf")
        #expect(try volume.run("cat ../held") == "second\n")
        try await volume.write(try volume.tar("echo third > top/conf"), to: "sub", isArchive: true)
        #expect(try volume.run("cat ../held") == "third\n")
        let saved: [UInt8] = try volume.tar("rm -r top && echo fourth > top")
        let kept: String? = try await volume.write(saved, to: "sub", "conf", isArchive: true, replacing: .aside).KeptAs
        #expect(try volume.run("cat ../held 'sub/\(kept ?? "")'") == "fourth\nthird\n")
        #expect(
            await code { try await volume.write(saved, to: "sub", "own", isArchive: true, replacing: .aside) }
                == .conflict)
        #expect(await code { try await volume.store.rename(["sub"], to: ["other"]) } == .conflict)
        #expect(await code { try await volume.store.remove(["sub", "conf"]) } == .conflict)
    }

    @Test func onlyAMissingPathCountsAsNotMounted() async throws {
        let missing = try await Volume("touch file", mounted: ["gone", "file/below"])
        try await missing.store.rename(["sub"], to: ["other"])
        let unreadable = try await Volume("ln -s loop loop", mounted: ["loop/conf"])
        #expect(await code { try await unreadable.store.rename(["sub"], to: ["other"]) } == .invalidArgument)
    }

    @Test func anUploadRemovesTheRemainsOfACrashedOne() async throws {
        let volume = try await Volume("mkdir -p sub/.swarm-upload-1-2/top && touch sub/.swarm-upload-1-3")
        try await volume.write([1], to: "sub", "a")
        #expect(try volume.run("ls -A sub") == "a\n")
        // The next upload does not read the folder again.
        try volume.run("touch sub/.swarm-upload-1-4")
        try await volume.write([2], to: "sub", "a")
        #expect(try volume.run("ls -A sub").contains(".swarm-upload-1-4"))
    }

    @Test func aBackupsArchiveBeginsAtTheFolderAndKeepsTheBytesOfNames() async throws {
        let place = try TestContainer("mkdir -p _data/é/d out && echo x > \"_data/é/d/$(printf 'a\\377')\"")
        try shell("touch '\(place.folder)/_data/é/pipe'")
        let dumped: [UInt8] = try archive(of: "_data/é/pipe _data/é/d", in: place.folder)
        var found = Docker.FileList(Entry: Docker.FileEntry(Name: "é", Kind: .folder))
        found.Entry.Mode = 0o755
        found.Entries = [Docker.FileEntry(Name: "pipe", Kind: .other)]
        let body = try BackupFiles(store: "shop", path: ["é"], inSnapshot: "/_data/é").read(found, asArchive: false) {
            try $0(dumped)
        }
        var bytes: [UInt8] = []
        for try await piece in body { bytes += piece.readableBytesView }
        let script: String = "cd '\(place.folder)' && rm _data/é/pipe && tar -x -C out && diff -r _data out && ls out"
        #expect(try shell(script, input: bytes) == "é\n")
    }
}

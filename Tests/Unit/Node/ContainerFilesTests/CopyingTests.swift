import Dockerfile
import ImageStore
import LinuxSystem
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import ContainerFiles

/// Copying between file trees, as COPY does.
@Suite(.enabled(if: isRoot, "containers' files have owners: needs root"))
struct CopyingTests {
    private let files: ContainerFiles
    private let source: TestContainer

    init() throws {
        files = try ContainerFiles()
        source = try TestContainer(
            """
            cd layer1 && mkdir -p app/sub assets && chmod 750 app
            echo a > app/a.txt; echo b > app/sub/b.txt; echo c > assets/c.md
            ln -s app link; ln -s ../app/a.txt assets/there; chmod 644 app/a.txt; chown -R 7:8 app
            """)
    }

    struct Case: Sendable {
        var paths: [String]
        var keepsParents = false
        var excludes: [String] = []
        var isFolder = false
        var found: String
    }

    /// The destination is always /x.
    @Test(arguments: [
        Case(paths: ["/app/a.txt"], found: "x"),
        Case(paths: ["/app/a.txt"], isFolder: true, found: "x/a.txt"),
        Case(paths: ["app"], found: "x/a.txt x/sub/b.txt"),
        Case(paths: ["/link"], found: "x/a.txt x/sub/b.txt"),
        Case(paths: ["/link/a.txt", "assets"], found: "x/a.txt x/c.md x/there"),
        Case(paths: ["/a*/*.txt"], isFolder: true, found: "x/a.txt"),
        Case(paths: ["/"], excludes: ["**/*.txt"], found: "x/assets/c.md x/assets/there x/link"),
        Case(paths: ["/"], excludes: ["*", "!app/sub"], found: "x/app/sub/b.txt"),
        Case(paths: ["/app/sub/b.txt"], keepsParents: true, found: "x/app/sub/b.txt"),
        Case(paths: ["/app/./**/*.txt"], keepsParents: true, found: "x/a.txt x/sub/b.txt"),
    ])
    func pathsPatternsAndExcludesSelectAndPlaceFiles(_ test: Case) async throws {
        let target = try TestContainer("true")
        let excludes = try IgnoreRules(patterns: test.excludes, at: SourcePlace(line: 1, column: 1))
        let chosen = try await files.select(
            test.paths.map { FileChoice(path: $0, keepsParents: test.keepsParents, excludes: excludes) },
            in: source.tree)
        try await files.copy(chosen, to: CopyDestination(path: "/x", isFolder: test.isFolder), in: target.tree)
        let found = try shell("cd '\(target.folder)/upper' && find . ! -type d -printf '%P\\n' | LC_ALL=C sort")
        #expect(found.split(separator: "\n").joined(separator: " ") == test.found)
    }

    /// Otherwise the link would be skipped silently.
    @Test func selectingADanglingSymlinkFails() async throws {
        let source = try TestContainer("cd layer1 && mkdir app && echo a > app/a && ln -s lost app/b")
        for path in ["/app/*", "/app/b"] {
            let failure = await #expect(throws: Failure.self) {
                try await files.select([FileChoice(path: path)], in: source.tree)
            }
            #expect(failure?.message.contains("\"/app/b\": not found: it is a link") == true, "\(failure as Any)")
        }
        // Inside a copied directory, a dangling link is copied like any other file.
        #expect(try await files.select([FileChoice(path: "/app")], in: source.tree).files.count == 2)
    }

    @Test func ownerAndModeAreKeptOrOverridden() async throws {
        let target = try TestContainer("mkdir layer1/releases && ln -s releases layer1/current")
        let app = try await files.select([FileChoice(path: "/app")], in: source.tree)
        try await files.copy(app, to: CopyDestination(path: "/new", isFolder: false), in: target.tree)
        let file = try await files.select([FileChoice(path: "/app/a.txt")], in: source.tree)
        try await files.copy(
            file, to: CopyDestination(path: "/current", isFolder: true, owner: "5:6", mode: ModeChange("u=rwx,go=")),
            in: target.tree)
        let found = try shell("cd '\(target.folder)/upper' && stat -c '%n %a %u:%g' new new/a.txt releases/a.txt")
        #expect(found == "new 750 7:8\nnew/a.txt 644 7:8\nreleases/a.txt 700 5:6\n")
        // A directory cannot be copied onto a file.
        await #expect(throws: Failure.self) {
            try await files.copy(app, to: CopyDestination(path: "/new/a.txt", isFolder: false), in: target.tree)
        }
    }

    /// A layer written directly equals a layer created by copying the files first.
    @Test(arguments: [
        ("/app", "/new/app", "true"), ("/app", "/there", "mkdir -p layer1/there/other && chmod 711 layer1/there"),
        ("/app/a.txt", "/current/x", "mkdir layer1/releases && ln -s releases layer1/current"),
        ("/app", "/there", "mkdir -p layer1/there/sub && echo x > layer1/there/a.txt"), ("/", "/", "mkdir layer1/app"),
    ])
    func aLayerIsWrittenStraightFromTheFiles(path: String, target: String, below: String) async throws {
        let chosen = try await files.select([FileChoice(path: path)], in: source.tree)
        for owner in [nil, "5:6"] {
            let destination = CopyDestination(path: target, isFolder: false, owner: owner)
            let tree = try TestContainer(below)
            let straight = try #require(try await files.layer(of: chosen, at: destination, onto: tree.tree))
            let archive = try await whole(straight)
            try await files.copy(chosen, to: destination, in: tree.tree)
            let copied = try await whole(try await files.layer(of: tree.tree, hasProcess: false))
            // Directory timestamps differ, so ignore them.
            func list(_ archive: [UInt8]) throws -> String {
                try shell(
                    "tar -tv --numeric-owner -f - | sed -E '/^d/s/ [0-9-]+ [0-9:]+ / /' | sort -k 5", input: archive)
            }
            #expect(try list(archive) == list(copied), "\(path) to \(target) as \(owner ?? "whose they are")")
        }
    }

    /// As with BuildKit, the layer stores the content of hard links once.
    @Test func hardLinksStayHardLinksInALayer() async throws {
        let source = try TestContainer("cd layer1 && mkdir app && echo a > app/a && ln app/a app/b && ln app/a c")
        let chosen = try await files.select([FileChoice(path: "/app")], in: source.tree)
        let target = try TestContainer("true")
        let destination = CopyDestination(path: "/new/app", isFolder: true)
        let layer = try #require(try await files.layer(of: chosen, at: destination, onto: target.tree))
        let found = try shell(
            "cd '\(target.folder)/upper' && tar -xf - && cd new/app && stat -c %h a b && cat a b",
            input: try await whole(layer))
        #expect(found == "2\n2\na\na\n")
    }

    @Test func conflictingPathsPreventWritingALayerDirectly() async throws {
        let app = try await files.select([FileChoice(path: "/app")], in: source.tree)
        for below in ["mkdir -p layer1/x/a.txt", "mkdir -p layer1/x/y && ln -s y layer1/x/sub"] {
            let target = try TestContainer(below)
            let destination = CopyDestination(path: "/x", isFolder: true)
            let hasLayer = try await files.layer(of: app, at: destination, onto: target.tree) != nil
            #expect(!hasLayer, "\(below)")
        }
        // With duplicate paths, the later file must win.
        let twice = try await files.select([FileChoice(path: "/app"), FileChoice(path: "/link")], in: source.tree)
        let empty = try TestContainer("true")
        let destination = CopyDestination(path: "/x", isFolder: true)
        let hasLayer = try await files.layer(of: twice, at: destination, onto: empty.tree) != nil
        #expect(!hasLayer)
    }

    @Test func uploadedFilesBelongToRootAndMayHaveGlobCharacters() async throws {
        let sent = try source.write("1", to: "[id]")
        let first = try shellBytes(
            """
            cd '\(sent)' && chown 7:8 '[id]' && chmod 640 '[id]' && tar -cf ../twice.tar '[id]'
            echo 2 > '[id]' && tar -rf ../twice.tar '[id]' && cat ../twice.tar
            """)
        let target = try TestContainer("mkdir new")
        let folder = target.folder + "/new"
        try await files.receive(upload(first), into: folder)
        #expect(try shell("cd '\(folder)' && stat -c '%a %u:%g' '[id]' && cat '[id]'") == "640 0:0\n2\n")
        let found = try await files.select([FileChoice(literal: "/[id]")], in: try await files.open(folder: folder))
        #expect(found.filePaths == ["/[id]"])
    }

    /// Holds uploads back so that they finish together.
    private final class Gate: Sendable {
        let begun = Atomic(0)
        let isOpen = Atomic(false)
    }

    /// A command may build many images at the same time.
    @Test func uploadsBeyondTheConcurrencyLimitAreQueued() async throws {
        let target = try TestContainer("mkdir new")
        let archive = ByteBuffer(bytes: try archive(of: "a", in: try source.write("1", to: "a")))
        let gate = Gate()
        try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 0...ContainerFileLimits.foldersAtOnce {
                let folder = "\(target.folder)/new/\(number)"
                try File.createFolders(folder)
                let (body, source) = AsyncThrowingStream.makeStream(of: ByteBuffer.self)
                source.yield(archive)
                group.addTask { [files] in
                    let held = body.map { piece in
                        gate.begun.wrappingAdd(1, ordering: .relaxed)
                        while !gate.isOpen.load(ordering: .relaxed) { try await Task.sleep(for: .milliseconds(1)) }
                        source.finish()
                        return piece
                    }
                    try await files.receive(held, into: folder)
                }
            }
            while gate.begun.load(ordering: .relaxed) < ContainerFileLimits.foldersAtOnce {
                try await Task.sleep(for: .milliseconds(1))
            }
            gate.isOpen.store(true, ordering: .relaxed)
            try await group.waitForAll()
        }
        #expect(try shell("cat '\(target.folder)'/new/*/a | wc -c") == "\(ContainerFileLimits.foldersAtOnce + 1)\n")
    }

    @Test func aQueuedUploadCanBeCancelled() async throws {
        let turns = UploadLimiter(1)
        try await turns.take {
            // An immediate task runs until it first suspends, which is in the limiter's queue.
            let waiting = Task.immediate { try await turns.take {} }
            waiting.cancel()
            await #expect(throws: CancellationError.self) { try await waiting.value }
        }
        // The cancelled waiter has not consumed the slot.
        try await turns.take {}
    }

    /// `docker build -f -` sends such an archive: its last block holds only the Dockerfile's text, without padding.
    @Test func anArchiveMayEndWithItsLastFile() async throws {
        let sent = try source.write("FROM web", to: "Dockerfile")
        let archive = Array(try archive(of: "Dockerfile", in: sent).prefix(512 + 8))
        let target = try TestContainer("mkdir new")
        let folder = target.folder + "/new"
        try await files.receive(upload(archive), into: folder)
        #expect(try shell("cat '\(folder)/Dockerfile'") == "FROM web")
        await #expect(throws: Failure.self) { try await files.receive(upload(Array(archive.dropLast())), into: folder) }
        // A compressed archive must be complete.
        let packed = try shellBytes("gzip -c", input: archive)
        try await files.receive(upload(packed), into: folder)
        await #expect(throws: Failure.self) { try await files.receive(upload(Array(packed.dropLast(9))), into: folder) }
    }

    @Test func creatingADirectoryYieldsALayerUnlessItExists() async throws {
        let target = try TestContainer("mkdir layer1/there && chmod 700 layer1/there && ln -s there layer1/link")
        // A numeric owner without a group also sets the group id.
        let made = try #require(try await files.layer(withFolder: "/link/own", owner: "5", onto: target.tree))
        let found = try shell("tar -tv --numeric-owner -f - | awk '{print $1, $2, $6}'", input: try await whole(made))
        #expect(found == "drwx------ 0/0 there/\ndrwxr-xr-x 5/5 there/own/\n")
        let isNew = try await files.layer(withFolder: "/link", owner: "", onto: target.tree) != nil
        #expect(!isNew)
    }

    /// Debian's images have such links: /bin leads to usr/bin.
    @Test func aDirectoryIsMergedIntoASymlinksTarget() async throws {
        let app = try await files.select([FileChoice(path: "/app")], in: source.tree)
        let root = CopyDestination(path: "/", isFolder: true)
        for link in ["usr/sub", "/usr/sub", "../../usr/sub"] {
            let target = try TestContainer("mkdir -p layer1/usr/sub && ln -s \(link) layer1/sub")
            try await files.copy(app, to: root, in: target.tree)
            #expect(try shell("cd '\(target.folder)/upper' && ls usr/sub && ls") == "b.txt\na.txt\nusr\n", "\(link)")
        }
        let broken = try TestContainer("ln -s nowhere layer1/sub")
        await #expect(throws: Failure.self) { try await files.copy(app, to: root, in: broken.tree) }
    }

    @Test func anUnpackedDirectoryReplacesAnExistingFile() async throws {
        let archive = try TestContainer("cd layer1 && mkdir x && echo a > x/y && tar -cf a.tar x && rm -r x")
        let target = try TestContainer("echo b > layer1/x")
        let chosen = try await files.select([FileChoice(path: "/a.tar")], in: archive.tree)
        let root = CopyDestination(path: "/", isFolder: true)
        #expect(try await files.unpack("/a.tar", of: chosen, to: root, in: target.tree))
        #expect(try shell("cat '\(target.folder)/upper/x/y'") == "a\n")
    }

    @Test func theDigestCoversContentAndModeButNotTimestamps() async throws {
        func digest() async throws -> String {
            try await files.digest(of: try await files.select([FileChoice(path: "/app")], in: source.tree)).hex
        }
        let before = try await digest()
        try shell("touch -d '2001-01-01' '\(source.folder)/layer1/app/a.txt'")
        #expect(try await digest() == before)
        try shell("chmod 600 '\(source.folder)/layer1/app/a.txt'")
        let changed = try await digest()
        #expect(changed != before)
        try shell("echo A > '\(source.folder)/layer1/app/a.txt'")
        #expect(try await digest() != changed)
    }
}

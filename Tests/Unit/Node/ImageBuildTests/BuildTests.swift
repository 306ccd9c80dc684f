import ContainerFiles
import Dockerfile
import Foundation
import ImageStore
import LinuxSystem
import Primitives
import Synchronization
import Testing

@testable import ImageBuild

/// Complete builds, with a fake in place of containers.
@Suite(.enabled(if: isRoot, "layers are mounted: needs root"))
struct BuildTests {
    @Test func filesAreCopiedAndUnchangedStepsAreCached() async throws {
        try await TestBuilder.with { test in
            let dockerfile = """
                FROM scratch AS build
                WORKDIR /src
                COPY a.txt sub/ ./
                RUN write /src/made one
                FROM scratch
                COPY --from=build --chown=5:6 --chmod=0600 /src /out/
                COPY a.txt /renamed
                CMD ["x"]
                """
            let files = ["a.txt": "a", "sub/b.txt": "b", ".dockerignore": "**/*.md"]
            let first = TestBuilder.Story()
            let image = try await test.build(dockerfile, files, story: first) { $0.options.names = ["web:1"] }
            #expect(
                try await test.content(of: image) == [
                    "/out/a.txt": "a", "/out/b.txt": "b", "/out/made": "one", "/renamed": "a",
                ])
            #expect(first.done.count == 6, "\(first.done)")
            let summary = try await test.images.inspect("web:1")
            #expect(summary.id.description == image.id && summary.config.command == ["x"])
            #expect(summary.config.history.map(\.isEmptyLayer) == [false, false, true])
            let folder = try #require(
                try await test.images.layersForMount(imageID: summary.id).last)
            let attributes = try FileManager.default.attributesOfItem(atPath: folder + "/out/a.txt")
            let keys: [FileAttributeKey] = [.posixPermissions, .ownerAccountID, .groupOwnerAccountID]
            #expect(keys.map { (attributes[$0] as? NSNumber)?.intValue } == [0o600, 5, 6])

            let again = TestBuilder.Story()
            #expect(try await test.build(dockerfile, files, story: again).id == image.id)
            #expect(again.done == ["exporting to image"])
            // Steps that do not depend on the change are not run again.
            let changed = TestBuilder.Story()
            _ = try await test.build(dockerfile, files.merging(["sub/b.txt": "B"]) { $1 }, story: changed)
            #expect(!changed.done.contains("[build 2/4] WORKDIR /src"), "\(changed.done)")
            #expect(changed.done.contains("[build 4/4] RUN write /src/made one"), "\(changed.done)")
            // A build leaves nothing behind except its cache entries.
            #expect(try File.names(in: test.folder + "/build/builds") == [])
        }
    }

    @Test func aStageInheritsTheArgumentsOfItsBaseStage() async throws {
        try await TestBuilder.with { test in
            let image = try await test.build(
                "FROM scratch AS base\nARG NAME=world\nFROM base\nCOPY a /$NAME", ["a": "1"])
            #expect(try await test.content(of: image) == ["/world": "1"])
        }
    }

    /// The source files are the same, but the destination differs.
    @Test func copyWithParentsDoesNotReuseTheCacheOfAPlainCopy() async throws {
        try await TestBuilder.with { test in
            for (option, path) in [("", "/x"), ("--parents ", "/x/a")] {
                let image = try await test.build("FROM scratch\nCOPY \(option)a /x", ["a": "1"])
                #expect(try await test.content(of: image) == [path: "1"])
            }
        }
    }

    /// The repository is the same, and is not fetched again to see which files are copied.
    @Test func excludesOfAGitSourceArePartOfTheCacheKey() throws {
        func recipe(_ option: String) throws -> StepRecipe {
            let address = "https://x.org/a.git#" + String(repeating: "a1", count: 20)
            let file = try ParsedDockerfile("FROM scratch\nADD \(option)\(address) /x")
            let plan = try BuildPlan(file, BuildOptions(), platform: ImageBuilder.platform)
            var scope = StageScope(
                plan, BuildOptions(), environment: [], workingDirectory: "", user: "", shell: [])
            guard case .copy(let copy)? = try scope.step(for: plan.stages[0].instructions[0]).work else {
                throw Failure(.internal, "it is no copy")
            }
            return StepRecipe(copying: copy)
        }
        #expect(try recipe("") != recipe("--exclude=*.md "))
        #expect(try recipe("--exclude=*.txt ") != recipe("--exclude=*.md "))
    }

    @Test(arguments: [
        ("https://x.org/a%20b.txt?v=1", "a b.txt"), ("https://x.org/dir/", nil), ("https://x.org", nil),
        ("https://x.org/..%2f..%2fetc", nil), ("https://x.org/%2e%2e", nil),
    ])
    func aDownloadsFileNameComesFromItsURL(address: String, name: String?) {
        #expect(RemoteFiles.fileName(of: address) == name)
    }

    @Test func stopSignalMustBeAKnownSignal() async throws {
        try await TestBuilder.with { test in
            let image = try await test.build("FROM scratch\nCOPY a /\nSTOPSIGNAL SIGQUIT", ["a": "1"])
            #expect(try await test.images.inspect(image.id).config.stopSignal == "SIGQUIT")
            await #expect(throws: (any Error).self) { try await test.build("FROM scratch\nSTOPSIGNAL SIGNO") }
        }
    }

    /// The client omits ignored files from a directory, except for those that the builder reads. Repositories are not
    /// filtered.
    @Test func dockerignoreOmitsOnlyTheBuildFilesOfADirectoryContext() async throws {
        try await TestBuilder.with { test in
            let files = ["a.md": "a", "b.txt": "b"]
            for (rules, found) in [
                ("*.md", ["/a.md", "/b.txt", "/.dockerignore", "/Dockerfile"]), ("*\n!b.txt", ["/a.md", "/b.txt"]),
                ("Dockerfile", ["/a.md", "/b.txt", "/.dockerignore"]),
            ] {
                let files = files.merging([".dockerignore": rules]) { $1 }
                let image = try await test.build("FROM scratch\nCOPY . /", files) { $0.leavesOutOwnFiles = true }
                #expect(try await Set(test.content(of: image).keys) == Set(found), "\(rules)")
                let whole = try await test.build("FROM scratch\nCOPY . /", files)
                #expect(try await test.content(of: whole).count == 4, "\(rules)")
            }
        }
    }

    @Test func aLowercaseDockerfileNameIsFound() async throws {
        try await TestBuilder.with { test in
            let image = try await test.build("FROM scratch\nCOPY a /", named: "dockerfile", ["a": "1"])
            #expect(try await test.content(of: image) == ["/a": "1"])
        }
    }

    @Test func aNamedContextCannotEscapeTheUpload() async throws {
        try await TestBuilder.with { test in
            try File.replace(test.folder + "/secret", with: [1], isDurable: false)
            await #expect(throws: Failure.self) {
                try await test.build("FROM scratch\nCOPY --from=out secret /") {
                    // The test's directory is five levels above the upload's.
                    $0.contexts = ["out": .uploaded("../../../../..")]
                }
            }
        }
    }

    /// The command must not deadlock on its own lock.
    @Test func aCommandMayHaveALockedCacheTwice() async throws {
        try await TestBuilder.with { test in
            let mount = "--mount=type=cache,id=c,sharing=locked,target="
            let image = try await test.build("FROM scratch\nRUN \(mount)/a \(mount)/b write /y z")
            #expect(try await test.content(of: image) == ["/y": "z"])
        }
    }

    @Test func theSameFilesGiveTheSameImage() async throws {
        let dockerfile = "FROM scratch\nCOPY . /x\nRUN write /y z\n"
        let ids = Mutex<[String]>([])
        for _ in 0..<2 {
            // Each round has its own cache.
            try await TestBuilder.with { test in
                let image = try await test.build(dockerfile, ["a": "1", "b/c": "2"]) {
                    $0.options.arguments = ["SOURCE_DATE_EPOCH": "1000000000"]
                }
                ids.withLock { $0.append(image.id) }
                let summary = try await test.images.inspect(image.id)
                #expect(summary.created == Timestamp(nanoseconds: 1_000_000_000_000_000_000))
            }
        }
        #expect(Set(ids.withLock { $0 }).count == 1)
    }

    @Test(arguments: [1_000_000_000, nil])
    func sourceDateEpochCanComeFromTheContext(seconds: Int?) async throws {
        try await TestBuilder.with { test in
            let dockerfile = "ARG SOURCE_DATE_EPOCH=context\nFROM scratch\nCOPY a /a\n"
            let image = try await test.build(dockerfile, ["a": "1"], seconds: seconds)
            let created = try #require(try await test.images.inspect(image.id).created)
            #expect((created == Timestamp(nanoseconds: 1_000_000_000_000_000_000)) == (seconds != nil))
        }
    }

    @Test func aFailedCommandIsReportedWithItsLine() async throws {
        try await TestBuilder.with { test in
            let failure = await #expect(throws: CommandFailed.self) {
                try await test.build("FROM scratch\nCOPY . /\nRUN fail", ["a": ""])
            }
            #expect(failure?.exitCode == 7)
            #expect(
                failure?.description == """
                    Dockerfile:3: The command '/bin/sh -c fail' returned a non-zero code: 7
                       3 | RUN fail
                    Its last output:
                      it fails
                    """)
            let images = try await test.images.list()
            #expect(images.isEmpty)
            await #expect(throws: Failure.self) { try await test.build("FROM scratch\nCOPY none /") }
        }
    }

    /// Some clients show only the first line.
    @Test func theFirstLineHasTheExitCode() async throws {
        try await TestBuilder.with { test in
            let failure = await #expect(throws: CommandFailed.self) {
                try await test.build("FROM scratch\nCOPY . /\nRUN <<EOF\nfail\nagain\nEOF", ["a": ""])
            }
            let line = failure?.description.split(separator: "\n").first
            #expect(line?.hasSuffix("returned a non-zero code: 7") == true, "\(failure as Any)")
        }
    }

    @Test func aSecretIsInNoLayer() async throws {
        try await TestBuilder.with { test in
            let story = TestBuilder.Story()
            let text = "FROM scratch\nCOPY a /a\nRUN --mount=type=secret,id=k show /run/secrets/k"
            let image = try await test.build(text, ["a": "1"], story: story) { request in
                var credentials = GivenCredentials()
                credentials.secrets = ["k": Array("hush".utf8)]
                request.credentials = credentials
            }
            #expect(story.events.withLock { $0.contains(.said(step: 2, text: "hush")) })
            #expect(try await test.content(of: image) == ["/a": "1"])
        }
    }

    @Test func ignoredOptionsOfAnAgentAreNamed() async throws {
        try await TestBuilder.with { test in
            let text = """
                FROM scratch
                RUN --mount=type=ssh,mode=0600,gid=0 write /a 1
                RUN --mount=type=ssh,mode=0666,gid=5 write /b 2
                """
            let image = try await test.build(text) { request in
                var credentials = GivenCredentials()
                credentials.agents = ["default": test.folder + "/agent"]
                request.credentials = credentials
            }
            let ignored = "of --mount=type=ssh is ignored: only root can use an ssh agent"
            #expect(image.warnings == ["gid=5 \(ignored)", "mode=0666 \(ignored)"])
        }
    }

    @Test func theCacheIsPruned() async throws {
        try await TestBuilder.with { test in
            _ = try await test.build("FROM scratch\nCOPY a /a", ["a": "1"]) { $0.options.names = ["kept:1"] }
            _ = try await test.build("FROM scratch AS x\nCOPY a /b\nFROM scratch\nCOPY --from=x /b /c", ["a": "2"])
            let entries = await test.builder.entries()
            #expect(entries.count == 3 && entries.count(where: \.isShared) == 2)
            let pruned = try await test.builder.prune { !$0.isShared }
            #expect(pruned.ids.count == 1 && pruned.bytes > 0)
            #expect(await test.builder.entries().count == 2)
        }
    }

    /// `system df` counts a layer under its image, and `system prune` frees it with the cache. Both must report the
    /// same size.
    @Test func theCacheCountsLayersAsImagesDo() async throws {
        try await TestBuilder.with { test in
            let files = ["a": String(repeating: "a", count: 5_000)]
            let image = try await test.build("FROM scratch\nCOPY a /a", files) { $0.options.names = ["web:1"] }
            #expect(try await test.images.list().map(\.layerSizes) == [[5_000]])
            let id = try #require(ContentDigest(image.id))
            let layer = try await test.images.layers(of: id).first
            // Another step that produced the same layer.
            _ = await test.builder.cache.add(layer, for: ContentDigest(hashing: [1]), "COPY a /a")
            #expect(await test.builder.entries().map(\.sizeBytes) == [5_000, 0])
            _ = try await test.images.remove("web:1", users: { [:] })
            #expect(try await test.builder.prune { _ in true }.bytes == 5_000)
        }
    }
}

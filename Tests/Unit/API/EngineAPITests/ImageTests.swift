import DockerSchema
import EngineFakes
import NIOHTTP1
import Testing

@testable import EngineCore
@testable import EnginePorts

@Suite struct ImageTests {
    private func escaped(_ text: String) -> String { PercentCoding.encode(text) }

    @Test func aRepositoryAloneMeansAllOfItsTags() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            #expect(try await client.send("POST", "/images/create?fromImage=app").status == 200)
            #expect(await engine.images.records.flatMap(\.tags) == ["web:1", "app:1", "app:2"])
            #expect(try await client.send("POST", "/images/create?fromImage=db:3").status == 200)
            #expect(await engine.images.records.last?.tags == ["db:3"])
            let (all, one) = try await (
                client.send("POST", "/images/reg:5000/app/push"),
                client.send("POST", "/images/reg:5000/app/push?tag=1")
            )
            #expect(all.text.contains("all tags") && !one.text.contains("all tags"))
        }
    }

    @Test func theTagParameterOverridesTheTagInTheName() {
        let digest = "sha256:" + String(repeating: "a", count: 64)
        for (name, tag, reference) in [
            ("web", "2", "web:2"), ("web:1", "2", "web:2"), ("reg:5000/web", "2", "reg:5000/web:2"),
            ("reg:5000/web:1", digest, "reg:5000/web@\(digest)"), ("web@\(digest)", "2", "web:2@\(digest)"),
            ("web:", nil, "web"), ("web:1", nil, "web:1"),
        ] as [(String, String?, String)] {
            #expect(ImageTransfer.reference(name, tag: tag) == reference)
        }
    }

    @Test func inspectionShowsOnBuildTriggersAndTheLastTagTime() async throws {
        try await FakeEngine.serve { engine in
            let image = try await TestClient(engine: engine).get("/images/web:1/json").decoded(Docker.Image.self)
            #expect(image.Config.OnBuild == ["COPY . /src"] && image.Config.Shell == nil)
            #expect(image.Metadata?.LastTagTime.hasPrefix("2026-05-") == true)
        }
    }

    @Test func anImageWithoutANameIsLoadedByItsID() async throws {
        try await FakeEngine.serve { engine in
            let answer = try await TestClient(engine: engine).send("POST", "/images/load", raw: Array("nameless".utf8))
            #expect(answer.text.hasPrefix(#"{"stream":"Loaded image ID: sha256:eeee"#), "\(answer.text)")
        }
    }

    @Test func aPlatformIsATextOrAnObject() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let pull = try await client.send("POST", "/images/create?fromImage=far&tag=1&platform=linux/arm64/v8")
            #expect(pull.status == 200)
            let own = escaped(#"{"architecture":"arm64","os":"linux"}"#)
            #expect(try await client.get("/images/far:1/json?platform=\(own)").status == 200)
            #expect(try await client.get("/images/far:1/history?platform=linux/aarch64").status == 200)
            let other = try await client.get("/images/far:1/json?platform=linux/amd64")
            #expect(other.status == 404 && other.message.contains("does not provide the specified platform"))
            #expect(try await client.get("/images/get?names=far:1&platform=amd64").status == 404)
            #expect(try await client.get("/images/far:1/json?platform=windows/amd64").status == 400)
            #expect(try await client.send("DELETE", "/images/far:1?platforms=\(own)").status == 200)
            #expect(try await client.get("/images/far:1/json").status == 404)
        }
    }

    @Test func imagesAreFoundByPatterns() async throws {
        try await FakeEngine.serve { (engine) async throws in
            await engine.images.addNameless("team/db")
            let client = TestClient(engine: engine)
            func names(_ filters: String) async throws -> [String] {
                try await client.get("/images/json?filters=\(escaped(filters))").decoded([Docker.ImageSummary].self)
                    .map { $0.RepoTags.first ?? $0.RepoDigests.first.map { String($0.prefix { $0 != "@" }) } ?? "" }
            }
            #expect(try await names(#"{"reference":["web"]}"#) == ["web:1"])
            #expect(try await names(#"{"reference":["w*:1"]}"#) == ["web:1"])
            #expect(try await names(#"{"reference":["web:2"]}"#).isEmpty)
            // `*` does not match a slash.
            #expect(try await names(#"{"reference":["*"]}"#) == ["web:1"])
            #expect(try await names(#"{"reference":["*/db"]}"#) == ["team/db"])
            #expect(try await names(#"{"dangling":["true"]}"#) == ["team/db"])
            // Images pulled by digest, as those of services are, count as named.
            #expect(try await names(#"{"dangling":["false"]}"#) == ["web:1", "team/db"])
            #expect(try await names(#"{"before":["web:1"]}"#) == ["team/db"])
            #expect(try await names(#"{"since":["sha256:\#(String(repeating: "f", count: 64))"]}"#) == ["web:1"])
        }
    }

    @Test func pruningReportsTheReclaimedSpace() async throws {
        try await FakeEngine.serve { engine in
            await engine.images.addNameless("db")
            let pruned = try await TestClient(engine: engine).send("POST", "/images/prune")
                .decoded(Docker.ImagesPruned.self)
            #expect(pruned.SpaceReclaimed == 1_000)
            #expect(await engine.images.reclaimed == 1_000)
            #expect(await engine.images.records.count == 1)
        }
    }

    /// `system prune` adds up the space freed by images and by the build cache.
    @Test func layersHeldByTheBuildCacheDoNotCountAsReclaimed() async throws {
        try await FakeEngine.serve { engine in
            await engine.images.addHalfCached()
            let pruned = try await TestClient(engine: engine).send("POST", "/images/prune")
                .decoded(Docker.ImagesPruned.self)
            #expect(pruned.SpaceReclaimed == 300 && pruned.ImagesDeleted.contains { $0.Deleted != nil })
        }
    }

    @Test func anInvalidDanglingFilterIsRejectedAndPrunesNothing() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let filters = escaped(#"{"dangling":["flase"]}"#)
            let pruned = try await client.send("POST", "/images/prune?filters=\(filters)")
            #expect(pruned.status == 400 && pruned.message.contains("dangling=flase"), "\(pruned)")
            #expect(await engine.images.records.count == 1)
            #expect(try await client.get("/images/json?filters=\(filters)").status == 400)
        }
    }

    @Test func filesAndManifestsAreServedAndSearchIsUnsupported() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let files = try await client.get("/images/web:1/files")
            #expect(files.headers.first(name: "Content-Type") == "text/plain; charset=utf-8")
            #expect(files.text.hasSuffix("\nend\n"))
            #expect(
                try await client.get("/distribution/reg:5000/team/web/manifest").text.hasPrefix(#"{"schemaVersion":2"#))
            #expect(try await client.get("/distribution/lost/manifest").status == 404)
            let search = try await client.get("/images/search?term=web")
            #expect(search.status == 501 && search.message.contains("pull an image by its name"))
        }
    }

    /// Runs each image command of the real client.
    @Test(.enabled(if: CommandLineTool.docker.isInstalled, "no docker client"))
    func imageCommandsOfTheDockerClientWork() async throws {
        try await FakeEngine.serve { engine in
            await engine.images.addNameless("db")
            func docker(_ arguments: String..., input: String = "") async throws -> String {
                let output = try await CommandLineTool.docker.run(arguments, on: engine, input: input)
                #expect(output.status == 0, "\(arguments): \(output)")
                return output.stdout
            }
            let tree = try await docker("images", "--tree")
            #expect(tree.contains("web:1") && tree.contains("linux/amd64") && tree.contains("dddddddddddd"), "\(tree)")
            // Both copies of its layers: 12.3 MB compressed, twice as much unpacked.
            #expect(tree.split(separator: "\n").contains { $0.contains("web:1") && $0.contains("37MB") }, "\(tree)")
            let digests = try await docker(
                "images", "--digests", "--format", "{{.Repository}} {{.Tag}} {{.Digest}}", "db")
            #expect(digests.hasPrefix("db <none> sha256:aaaa"), "\(digests)")
            #expect(try await docker("images", "-q", "--no-trunc", "web").hasPrefix("sha256:bbbb"))
            #expect(
                try await docker("image", "inspect", "--platform", "linux/amd64", "-f", "{{.Id}}", "web:1", "web:1")
                    .split(separator: "\n").count == 2)
            _ = try await docker("pull", "-a", "app")
            _ = try await docker("pull", "--platform", "linux/arm64", "far:1")
            #expect(try await docker("history", "-q", "--platform", "linux/arm64", "far:1").isEmpty)
            _ = try await docker("push", "-a", "app")
            #expect(try await docker("load", input: "tar") == "Loaded image: loaded:1\n")
            #expect(try await docker("import", "-m", "by hand", "-", "base:1", input: "tar").hasPrefix("sha256:cccc"))
            #expect(try await docker("image", "inspect", "-f", "{{.Comment}}", "base:1") == "by hand\n")
            #expect(try await docker("save", "web:1", "app:1").hasPrefix("sha256:"))
            #expect(try await docker("rmi", "--no-prune", "-f", "app:1").contains("Untagged: app:1"))
            #expect(try await docker("image", "prune", "-f").contains("Total reclaimed space: 1kB"))
            let search = try await CommandLineTool.docker.run(["search", "web"], on: engine)
            #expect(search.stderr.contains("searching registries is not supported"), "\(search)")
        }
    }
}

import DockerSchema
import Dockerfile
import EngineFakes
import EnginePorts
import Foundation
import Testing

@Suite struct BuildTests {
    private func lines(_ answer: TestClient.Answer) throws -> [Docker.BuildLine] {
        try answer.text.split(whereSeparator: \.isNewline).map {
            try DockerJSON.decode(Docker.BuildLine.self, from: $0.utf8)
        }
    }

    @Test func aBuildTakesDockersParametersAndStreamsDockersOutput() async throws {
        let builds = FakeBuilds()
        try await FakeEngine.serve(builds: builds) { engine in
            let arguments = TestClient.escaped(#"{"A":"1","B":null}"#)
            let answer = try await TestClient(engine: engine).send(
                "POST",
                "/v1.41/build?t=web:1&t=web:2&buildargs=\(arguments)&nocache=1&memory=1000000&cachefrom=%5B%22x%22%5D"
                    + "&cacheto=" + TestClient.escaped(#"["type=registry,ref=c:1,mode=max"]"#),
                raw: Array("context".utf8))
            #expect(answer.status == 200)
            let lines = try lines(answer)
            #expect(lines.contains { $0.stream == "Step 2/2 : RUN make\n" } && lines.contains { $0.stream == "made\n" })
            #expect(
                lines.contains { $0.aux == .result(Docker.BuildResult(ID: FakeBuilds.id)) }
                    && lines.allSatisfy { $0.step == nil })
            #expect(lines.last?.stream == "Successfully tagged web:2\n")
            let order = try #require(builds.orders.first)
            #expect(order.options.names == ["web:1", "web:2"] && order.options.arguments == ["A": "1"])
            #expect(order.options.ignoresCache && order.host.Memory == 1_000_000)
            #expect(order.options.cacheSources.map(\.reference) == ["x"])
            #expect(order.options.cacheTargets.map(\.reference) == ["c:1"])
            #expect(builds.bodies == [Array("context".utf8)])
        }
    }

    /// Clients that request BuildKit without a session send the context this way.
    @Test func theContextMayBeTheBodyWithBuildKitToo() async throws {
        let builds = FakeBuilds()
        try await FakeEngine.serve(builds: builds) { engine in
            let answer = try await TestClient(engine: engine).send(
                "POST", "/build?version=2&t=web:1", raw: Array("context".utf8))
            #expect(answer.status == 200, "\(answer.message)")
            #expect(try lines(answer).contains { $0.aux == .result(Docker.BuildResult(ID: FakeBuilds.id)) })
            #expect(builds.bodies == [Array("context".utf8)] && builds.orders.first?.options.names == ["web:1"])
            let address = "https://x.org/web.git"
            let remote = try await TestClient(engine: engine).send(
                "POST", "/build?version=2&remote=" + TestClient.escaped(address), raw: [])
            #expect(remote.status == 200 && builds.orders.last?.remote == address, "\(remote.message)")
        }
    }

    @Test func aSilentBuildEndsWhenItsClientHasGone() async throws {
        let builds = FakeBuildKit()
        try await FakeEngine.serve { engine in
            try await engine.serve(buildKit: builds) { engine in
                let output = TestClient.escaped(#"[{"Type":"image","Attrs":{"push":"true"}}]"#)
                let path =
                    "/build?version=2&remote=client-session&session=s&buildid=b&t=web:1&t=web:2&outputs=\(output)"
                let client = Task { try await TestClient(engine: engine).send("POST", path, raw: []) }
                #expect(await eventually { !builds.orders.isEmpty })
                // The image is pushed under the names that it is tagged with.
                #expect(builds.orders.first?.outputOptions == ["push": "true", "name": "web:1,web:2"])
                client.cancel()
                #expect(await eventually { builds.cancelled == ["b"] })
            }
        }
    }

    @Test func failedQuietAndUnsupportedBuildsAreReportedAndTheCacheIsPruned() async throws {
        try await FakeEngine.serve(builds: FakeBuilds()) { engine in
            let client = TestClient(engine: engine)
            let failed = try lines(try await client.send("POST", "/build?target=fail", raw: []))
            #expect(failed.last?.errorDetail?.code == 3 && failed.last?.error?.contains("non-zero code: 3") == true)
            let quiet = try await client.send("POST", "/build?q=1", raw: [])
            #expect(try lines(quiet).map(\.stream) == [FakeBuilds.id + "\n"])
            #expect(try await client.send("POST", "/build?squash=1", raw: []).status == 501)
            for path in ["/session", "/grpc"] {
                let answer = try await client.send("POST", path, raw: [])
                #expect(answer.status == 501 && answer.message.contains("DOCKER_BUILDKIT=0"), "\(answer.message)")
            }
            // Cache records shared with images take no extra space, so only `all` prunes them.
            let pruned = try await client.send("POST", "/build/prune").decoded(Docker.BuildCachePruned.self)
            #expect(pruned.CachesDeleted == ["a"] && pruned.SpaceReclaimed == 1_000)
            let all = try await client.send("POST", "/build/prune?all=1").decoded(Docker.BuildCachePruned.self)
            #expect(all.CachesDeleted == ["a", "b"])
            // One record of 1,000 bytes is not shared with an image, and 5,000 bytes are free.
            for (limit, gone) in [
                ("max-used-space=20000000000", []), ("max-used-space=10", ["a"]), ("min-free-space=4000", []),
                ("min-free-space=5001", ["a"]), ("reserved-space=1000", []), ("keep-storage=10", ["a"]),
            ] as [(String, [String])] {
                let some = try await client.send("POST", "/build/prune?" + limit)
                #expect(try some.decoded(Docker.BuildCachePruned.self).CachesDeleted == gone, "\(limit): \(some.text)")
            }
            #expect(try await client.send("POST", "/build/prune?max-used-space=20GB").status == 400)
            for (filter, gone) in [
                (#""label":["false"]"#, []), (#""label!":["false"]"#, ["a"]), (#""private":["false"]"#, []),
                (#""id":["a"]"#, ["a"]), (#""id":[""]"#, []),
            ] as [(String, [String])] {
                let filters = TestClient.escaped("{\(filter)}")
                let some = try await client.send("POST", "/build/prune?filters=\(filters)")
                #expect(try some.decoded(Docker.BuildCachePruned.self).CachesDeleted == gone, "\(filter): \(some.text)")
            }
        }
    }

    @Test func swarmctlBuildSendsItsOptionsAndTheContextWithoutIgnoredFiles() async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("build-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(at: folder) }
        for (name, text) in [
            ("Dockerfile", "FROM scratch\nCOPY . /"), (".dockerignore", "*.log\nbig\n!big/kept"),
            ("a.txt", "content of a"),
            ("a.log", "noise"), ("big/kept", "content of kept"), ("big/other", "more noise"), ("key", "hush"),
        ] {
            let file = folder.appendingPathComponent(name)
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(text.utf8).write(to: file)
        }
        try #require(mkfifo(folder.appendingPathComponent("queue").path, 0o600) == 0)
        let builds = FakeBuilds()
        try await FakeEngine.serve(builds: builds) { engine in
            let swarmctl = CommandLineTool.swarmctl
            let built = try await swarmctl(
                "build", "-q", "-t", "web:1", "--label", "a=b", "--secret", "id=k,src=\(folder.path)/key", folder.path,
                on: engine)
            #expect(built.status == 0 && built.stdout == FakeBuilds.id + "\n", "\(built)")
            let body = try #require(builds.bodies.first)
            let end = try #require(body.firstIndex(of: UInt8(ascii: "\n")))
            let preface = try DockerJSON.decode(Docker.BuildPreface.self, from: body[..<end])
            #expect(preface.Dockerfile == "FROM scratch\nCOPY . /" && preface.HasNames == true)
            #expect(preface.Secrets == ["k": DockerJSON.base64(Array("hush".utf8))])
            let archive = String(decoding: body[end...], as: UTF8.self)
            #expect(archive.contains("context/a.txt") && archive.contains("content of a"))
            #expect(archive.contains("context/big/kept") && !archive.contains("noise"))
            #expect(archive.contains("context/queue"))
            #expect(builds.orders.first?.options.labels == ["a": "b"])

            let failed = try await swarmctl("build", "--progress", "plain", "--target", "fail", folder.path, on: engine)
            #expect(failed.status == 1 && failed.stderr.contains("#2 made\n"), "\(failed)")
            #expect(failed.stderr.contains("swarmctl: Dockerfile:2: it returned a non-zero code: 3"), "\(failed)")
            // An unreadable context is reported as a client error, and a failed build leaves no id file.
            let idFile = folder.appendingPathComponent("idFile").path
            try Data("old".utf8).write(to: URL(fileURLWithPath: idFile))
            let missing = try await swarmctl(
                "build", "--iidfile", idFile, "--build-context", "other=\(folder.path)/none", folder.path, on: engine)
            #expect(missing.status == 1 && missing.stderr.contains("swarmctl: cannot read \(folder.path)/none"))
            #expect(!FileManager.default.fileExists(atPath: idFile))
            let cache = try await swarmctl(
                "build", "--cache-from", "x", "--cache-to", "type=inline", "--metadata-file", "\(folder.path)/about",
                folder.path, on: engine)
            #expect(cache.status == 0 && builds.orders.last?.options.cacheSources.map(\.text) == ["x"], "\(cache)")
            #expect(builds.orders.last?.options.cacheTargets.map(\.text) == ["type=inline"])
            let about = try String(contentsOf: folder.appendingPathComponent("about"), encoding: .utf8)
            #expect(about.contains("\"containerimage.config.digest\"") && about.contains(FakeBuilds.id), "\(about)")
            let refused = try await swarmctl("build", "--cache-to", "type=gha", folder.path, on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("type must be registry or inline"), "\(refused)")
            let room = try await swarmctl("system", "df", "--format", "{{.Type}} {{.TotalCount}} {{.Size}}", on: engine)
            #expect(room.stdout.contains("Build Cache 1 1kB\n"), "\(room)")
        }
    }
}

import DockerSchema
import EngineFakes
import EnginePorts
import NIOHTTP1
import Testing

struct ContainerFileTests {
    @Test func aPathsStatusIsInAHeader() async throws {
        let files = FakeFiles()
        try await FakeEngine.serve(files: files) { engine in
            let client = TestClient(engine: engine)
            for method in ["HEAD", "GET"] {
                let answer = try await client.send(method, "/containers/web/archive?path=/link")
                #expect(answer.status == 200)
                let header = answer.headers.first(name: "X-Docker-Container-Path-Stat") ?? ""
                let status = try DockerJSON.decode(
                    Docker.PathStatus.self, from: try #require(DockerJSON.bytes(base64: header)))
                #expect(
                    status
                        == Docker.PathStatus(
                            name: "link", size: 7, mode: 1 << 27 | 0o777, mtime: "1970-01-01T00:00:01.500000000Z",
                            linkTarget: "/etc/conf"))
                #expect(answer.bytes == (method == "GET" ? FakeFiles.archive : []))
            }
            let missing = try await client.get("/containers/web/archive?path=/missing")
            #expect(missing.status == 404)
            #expect(missing.message == "Could not find the file /missing in container web")
            #expect(try await client.get("/containers/web/archive").status == 400)
        }
    }

    @Test func anArchiveIsWritten() async throws {
        let files = FakeFiles()
        try await FakeEngine.serve(files: files) { engine in
            let client = TestClient(engine: engine)
            let path = "/containers/web/archive?path=%2Fa%20b&noOverwriteDirNonDir=true&copyUIDGID=1"
            #expect(try await client.send("PUT", path, raw: [1, 2, 3]).status == 200)
            let written = try #require(await files.written)
            #expect(written.path == "/a b")
            #expect(written.options == UnpackOptions(keepsFolders: true, usesContainersUser: true))
            #expect(written.bytes == [1, 2, 3])
        }
    }

    /// A manager forwards uploads this way for its client, which reads nothing until it has sent everything.
    @Test(arguments: [("/a", 200), ("/missing", 404)])
    func anUploadIsReadToItsEnd(path: String, status: Int) async throws {
        let files = FakeFiles()
        try await FakeEngine.serve(files: files) { engine in
            let connection = try RawConnection(engine.socketPath)
            let count = 8 << 20
            let head =
                "PUT /containers/web/archive?path=\(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                + "Content-Length: \(count)\r\n\r\n"
            let request = Array(head.utf8) + [UInt8](repeating: 7, count: count)
            #expect(await connection.send(request) == request.count)
            #expect(await connection.head().hasPrefix("HTTP/1.1 \(status)"))
            #expect(await files.written?.bytes.count == (path == "/a" ? count : nil))
        }
    }

    @Test func aContainerIsCommittedAndItsChangesAreListed() async throws {
        let files = FakeFiles()
        try await FakeEngine.serve(files: files) { engine in
            let client = TestClient(engine: engine)
            let query = "container=web&repo=app&tag=2&comment=c&author=me&pause=0&changes=ENV%20A=1&changes=CMD%20x"
            let answer = try await client.send("POST", "/commit?" + query, raw: Array("null".utf8))
            #expect(answer.status == 201)
            #expect(try answer.decoded(Docker.Committed.self).Id.hasPrefix("sha256:eee"))
            _ = try await client.send("POST", "/commit?container=web", raw: Array(#"{"Cmd":["a"]}"#.utf8))
            let commits = await files.commits
            #expect(commits.map(\.reference) == ["app:2", ""])
            #expect(commits.map(\.pauses) == [false, true])
            #expect(commits[0].changes == ["ENV A=1", "CMD x"])
            #expect(commits[0].definition == nil)
            #expect(commits[1].definition?.Cmd == Docker.Words(["a"]))
            let changes = try await client.get("/containers/web/changes").decoded([Docker.FileChange].self)
            #expect(changes.map(\.Kind) == [0, 1, 2])
        }
    }
}

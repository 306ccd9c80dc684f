import DockerSchema
import EngineFakes
import EnginePorts
import Foundation
import Testing

/// Hijacked connections that carry a program's standard streams.
@Suite struct StreamTests {
    private static let upgrade = "Connection: Upgrade\r\nUpgrade: tcp\r\n"

    /// Creates an exec in the container `box`, which is started if it does not exist.
    private func exec(
        _ words: [String], _ engine: FakeEngine, takesInput: Bool = false, hasTerminal: Bool = false
    ) async throws -> String {
        let client = TestClient(engine: engine)
        if try await client.get("/containers/box/json").status == 404 {
            var config = Docker.ContainerConfig()
            (config.Image, config.Cmd) = ("web:1", Docker.Words(["sleep", "1000"]))
            let made = try await client.send(
                "POST", "/containers/create?name=box", Docker.ContainerCreate(config: config))
            #expect(made.status == 201, "\(made.text)")
            #expect(try await client.send("POST", "/containers/box/start").status == 204)
        }
        var request = Docker.ExecCreate()
        (request.Cmd, request.AttachStdout, request.AttachStderr) = (words, true, true)
        (request.AttachStdin, request.Tty) = (takesInput, hasTerminal)
        return try await client.send("POST", "/containers/box/exec", request).decoded(Docker.ContainerCreated.self).Id
    }

    private func serve(_ body: @Sendable (FakeEngine) async throws -> Void) async throws {
        try await FakeEngine.serve { engine in
            try await body(engine)
            _ = try await TestClient(engine: engine).send("DELETE", "/containers/box?force=1")
        }
    }

    @Test(arguments: [
        ("/v1.47", upgrade, "101 UPGRADED", "multiplexed-stream"), ("/v1.41", upgrade, "101 UPGRADED", "raw-stream"),
        ("", "", "200 OK", "raw-stream"),
    ])
    func theResponseHeadFitsTheAPIVersion(version: String, headers: String, status: String, type: String) async throws {
        try await serve { engine in
            let id = try await exec(["echo", "hi"], engine)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("\(version)/exec/\(id)/start", "{\"Detach\":false}", headers: headers)
            let head = await connection.head()
            #expect(head.hasPrefix("HTTP/1.1 \(status)\r\n"), "\(head)")
            #expect(head.contains("Content-Type: application/vnd.docker.\(type)\r\n"), "\(head)")
            #expect(await connection.rest() == [1, 0, 0, 0, 0, 0, 0, 3] + Array("hi\n".utf8))
        }
    }

    /// The framing depends on `Tty` in the start request, not on whether the program has a terminal.
    @Test func aClientGetsFramesWhereItAsksForNoTerminal() async throws {
        try await serve { engine in
            for (json, type, bytes) in [
                ("{}", "multiplexed-stream", [1, 0, 0, 0, 0, 0, 0, 4] + Array("hi\r\n".utf8)),
                (#"{"Tty":true}"#, "raw-stream", Array("hi\r\n".utf8)),
            ] {
                let id = try await exec(["echo", "hi"], engine, hasTerminal: true)
                let connection = try RawConnection(engine.socketPath)
                await connection.post("/exec/\(id)/start", json, headers: Self.upgrade)
                #expect(await connection.head().contains(type))
                #expect(await connection.rest() == bytes)
            }
        }
    }

    @Test func detachKeysEndTheStreamAndReportTheDetach() async throws {
        try await serve { engine in
            let id = try await exec(["sleep", "1000"], engine, takesInput: true, hasTerminal: true)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", #"{"Tty":true}"#, headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            // Ctrl-P, Ctrl-Q.
            await connection.send([16, 17])
            _ = await connection.rest()
            #expect(await eventually { await engine.containers.detached == [id] })
        }
    }

    /// `docker exec` half-closes as soon as it has read the head, while a short program's output is still queued.
    @Test func aClientThatHalfClosesGetsAllOutput() async throws {
        try await serve { engine in
            let client = TestClient(engine: engine)
            let id = try await exec(["echo", "hi"], engine)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            let hasEnded = await eventually {
                (try? await client.get("/exec/\(id)/json"))?.text.contains(#""ExitCode":0"#) == true
            }
            #expect(hasEnded)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            connection.endSending()
            #expect(frames(await connection.rest()) == Array("hi\n".utf8))
        }
    }

    /// Like `nginx` when it daemonizes, the background process inherits the shell's output.
    @Test func anExecStreamEndsWithoutWaitingForBackgroundProcesses() async throws {
        try await serve { engine in
            let id = try await exec(["sh", "-c", "sleep 30 & echo $!; head -c 300000 /dev/zero"], engine)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            let output = frames(await connection.rest())
            let line = output.prefix { $0 != UInt8(ascii: "\n") }
            #expect(output.count == line.count + 1 + 300_000)
            let left = try #require(Int32(String(decoding: line, as: UTF8.self)))
            #expect(kill(left, SIGKILL) == 0, "it has ended, so somebody may have waited for it")
        }
    }

    @Test func aProgramThatClosesItsOutputsGetsAllInput() async throws {
        try await serve { engine in
            let script = "exec >/dev/null 2>&1; test $(wc -c) = 3000000 && exit 7"
            let id = try await exec(["sh", "-c", script], engine, takesInput: true)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            #expect(await connection.send(Array(repeating: 0, count: 3_000_000)) == 3_000_000)
            connection.endSending()
            #expect(await connection.rest() == [])
            #expect(try await engine.containers.exec(id).exitCode == 7)
        }
    }

    /// Data sent before a half-close arrives, even if the half-close does not close the program's input.
    @Test func inputSentBeforeAHalfCloseIsDelivered() async throws {
        try await serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            (config.Image, config.Cmd) = ("web:1", Docker.Words(["sh", "-c", "sleep 0.2; head -c 3000000 | wc -c"]))
            config.OpenStdin = true
            _ = try await client.send("POST", "/containers/create?name=box", Docker.ContainerCreate(config: config))
            _ = try await client.send("POST", "/containers/box/start")
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/containers/box/attach?stream=1&stdin=1", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            #expect(await connection.send(Array(repeating: 0, count: 3_000_000)) == 3_000_000)
            connection.endSending()
            #expect(try await client.send("POST", "/containers/box/wait").text == "{\"StatusCode\":0}\n")
            #expect(frames(try await client.get("/containers/box/logs?stdout=1").bytes) == Array("3000000\n".utf8))
        }
    }

    /// docker-py drops data that it reads together with the head.
    @Test func theResponseHeadArrivesSeparatelyFromTheOutput() async throws {
        try await serve { engine in
            let id = try await exec(["echo", "hi"], engine)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            #expect(await eventually { (try? await engine.containers.exec(id))?.exitCode != nil })
            let first = String(decoding: await connection.next(), as: UTF8.self)
            #expect(first.hasPrefix("HTTP/1.1 101") && first.hasSuffix("\r\n\r\n"), "\(first)")
            #expect(frames(await connection.rest()) == Array("hi\n".utf8))
        }
    }

    @Test func anUpgradeForAnUnknownExecOrContainerReturns404() async throws {
        try await serve { engine in
            for (path, text) in [
                ("/exec/none/start", "No such exec instance: none"),
                ("/containers/none/attach?stream=1&stdout=1", "No such container: none"),
            ] {
                let connection = try RawConnection(engine.socketPath)
                await connection.post(path, "{}", headers: Self.upgrade)
                #expect(await connection.head().hasPrefix("HTTP/1.1 404"))
                #expect(String(decoding: await connection.rest(), as: UTF8.self).contains(text))
            }
        }
    }

    /// Compose's `watch` starts an exec twice, and fails on an error status.
    @Test func aProgramThatIsStartedAgainRunsOnce() async throws {
        try await serve { engine in
            let id = try await exec(["cat"], engine, takesInput: true)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            let again = try RawConnection(engine.socketPath)
            await again.post("/exec/\(id)/start", "{}")
            #expect(await again.head().hasPrefix("HTTP/1.1 200"))
            #expect(String(decoding: frames(await again.rest()), as: UTF8.self).contains("was started before"))
            let detached = try await TestClient(engine: engine).send(
                "POST", "/exec/\(id)/start", Docker.ExecStart(Detach: true))
            #expect(detached.status == 409)
            await connection.send(Array("once\n".utf8))
            connection.endSending()
            #expect(frames(await connection.rest()) == Array("once\n".utf8))
        }
    }

    /// The program's output continues after the end of its input.
    @Test func largeInputAndOutputAreStreamedConcurrently() async throws {
        try await serve { engine in
            let id = try await exec(["cat"], engine, takesInput: true)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            let sent = (0..<(8 << 20)).map { UInt8(truncatingIfNeeded: $0 &* 31 >> 3) }
            async let answer = connection.rest()
            #expect(await connection.send(sent) == sent.count)
            connection.endSending()
            #expect(frames(await answer) == sent)
        }
    }

    private func frames(_ bytes: [UInt8]) -> [UInt8] {
        var (content, position) = ([UInt8](), 0)
        while position + 8 <= bytes.count {
            let length = bytes[position + 4..<position + 8].reduce(0) { $0 << 8 | Int($1) }
            content += bytes[position + 8..<min(position + 8 + length, bytes.count)]
            position += 8 + length
        }
        return content
    }

    /// Unread output is not buffered: the program blocks.
    @Test func aSlowReaderHoldsTheProgramUp() async throws {
        try await serve { engine in
            let count = 100 << 20
            let id = try await exec(["head", "-c", "\(count)", "/dev/zero"], engine)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            let pid = try await engine.containers.exec(id).pid
            var last = -1
            #expect(
                await eventually {
                    try? await Task.sleep(for: .milliseconds(50))
                    defer { last = written(by: pid) }
                    return last > 0 && last == written(by: pid)
                })
            #expect(last < 8 << 20, "the program has written \(last) bytes")
            #expect(frames(await connection.rest()).count == count)
        }
    }

    private func written(by pid: Int32) -> Int {
        let text = (try? String(contentsOfFile: "/proc/\(pid)/io", encoding: .utf8)) ?? ""
        let line = text.split(separator: "\n").first { $0.hasPrefix("wchar:") }
        return line.flatMap { Int($0.dropFirst(7)) } ?? -1
    }

    @Test func aProgramThatDoesNotReadHoldsTheClientUp() async throws {
        try await serve { engine in
            let id = try await exec(["sleep", "1000"], engine, takesInput: true)
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            let sent = await connection.send(Array(repeating: 0, count: 100 << 20), patience: 1)
            #expect(sent < 8 << 20, "\(sent) bytes were taken")
            kill(try await engine.containers.exec(id).pid, SIGKILL)
        }
    }

    /// The program would die of SIGPIPE if its output were not drained.
    @Test func aProgramGoesOnWithoutItsClient() async throws {
        try await serve { engine in
            let id = try await exec(["sh", "-c", "head -c 20000000 /dev/zero && exit 9"], engine)
            do {
                let connection = try RawConnection(engine.socketPath)
                await connection.post("/exec/\(id)/start", "{}", headers: Self.upgrade)
                #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            }
            #expect(await eventually { (try? await engine.containers.exec(id))?.exitCode != nil })
            #expect(try await engine.containers.exec(id).exitCode == 9)
        }
    }

    /// Compose stops reading once it sees the `die` event.
    @Test func theDieEventWaitsUntilAttachedClientsHaveReadTheOutput() async throws {
        try await serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            (config.Image, config.Cmd) = ("web:1", Docker.Words(["head", "-c", "250000", "/dev/zero"]))
            _ = try await client.send("POST", "/containers/create?name=box", Docker.ContainerCreate(config: config))
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/containers/box/attach?stream=1&stdout=1", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            _ = try await client.send("POST", "/containers/box/start")
            #expect(try await client.send("POST", "/containers/box/wait").text == "{\"StatusCode\":0}\n")
            let filter = TestClient.escaped(#"{"event":["die"]}"#)
            let unread = Task {
                _ = try await client.firstPiece(of: "/events?since=1&filters=\(filter)")
                return connection.unreadBytes
            }
            // A query for past events is answered at once.
            let past = "/events?since=1&until=1790000000&filters=\(filter)"
            #expect(await eventually { (try? await client.get(past))?.text.contains(#""Action":"die""#) == true })
            // Leave the output unread for a while: the event stream must hold back the "die" event meanwhile.
            try await Task.sleep(for: .milliseconds(300))
            #expect(frames(await connection.rest()).count == 250_000)
            #expect(try await unread.value == 0)
        }
    }

    /// A client that does not read must not withhold the `die` event from others.
    @Test func aClientThatDoesNotReadDoesNotBlockTheDieEvent() async throws {
        try await serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            (config.Image, config.Cmd) = ("web:1", Docker.Words(["echo", "unread"]))
            _ = try await client.send("POST", "/containers/create?name=box", Docker.ContainerCreate(config: config))
            let connection = try RawConnection(engine.socketPath)
            await connection.post("/containers/box/attach?stream=1&stdout=1", headers: Self.upgrade)
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            _ = try await client.send("POST", "/containers/box/start")
            let filter = TestClient.escaped(#"{"event":["die"]}"#)
            let event = try await client.firstPiece(of: "/events?since=1&filters=\(filter)")
            #expect(String(decoding: event, as: UTF8.self).contains(#""Action":"die""#))
            #expect(frames(await connection.rest()) == Array("unread\n".utf8))
        }
    }

    @Test func aWebSocketAttachIsNotMultiplexed() async throws {
        try await serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            (config.Image, config.Cmd, config.OpenStdin) = ("web:1", Docker.Words(["cat"]), true)
            _ = try await client.send("POST", "/containers/create?name=box", Docker.ContainerCreate(config: config))
            _ = try await client.send("POST", "/containers/box/start")
            let connection = try RawConnection(engine.socketPath)
            let head =
                "GET /containers/box/attach/ws?stream=1&stdin=1&stdout=1 HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n"
                + "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
            await connection.send(Array(head.utf8))
            let answer = await connection.head()
            #expect(answer.hasPrefix("HTTP/1.1 101"))
            // The example of RFC 6455.
            #expect(answer.contains("Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"))
            let mask: [UInt8] = [1, 2, 3, 4]
            func frame(_ kind: UInt8, _ text: String) -> [UInt8] {
                [0x80 | kind, 0x80 | UInt8(text.utf8.count)] + mask
                    + text.utf8.enumerated().map { $1 ^ mask[$0 % 4] }
            }
            // A ping first: its answer does not depend on the program.
            await connection.send(frame(9, "p") + frame(1, "hello\n"))
            #expect(await connection.read(3) == [0x8a, 1] + Array("p".utf8))
            #expect(await connection.read(8) == [0x82, 6] + Array("hello\n".utf8))
            await connection.send(frame(8, ""))
            #expect(await connection.rest() == [0x88, 0])
        }
    }

    @Test func aWebSocketFrameAboveTheLimitIsRefusedAtItsHeader() async throws {
        try await serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            config.Image = "web:1"
            config.Cmd = Docker.Words(["cat"])
            config.OpenStdin = true
            _ = try await client.send("POST", "/containers/create?name=box", Docker.ContainerCreate(config: config))
            _ = try await client.send("POST", "/containers/box/start")
            let connection = try RawConnection(engine.socketPath)
            let head: String =
                "GET /containers/box/attach/ws?stream=1&stdin=1&stdout=1 HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n"
                + "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
            await connection.send(Array(head.utf8))
            #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
            // The header of a masked binary frame of 4 MiB and one byte.
            await connection.send([0x82, 0xff, 0, 0, 0, 0, 0, 0x40, 0, 1, 1, 2, 3, 4])
            // A close frame with the status 1009, "message too big".
            #expect(await connection.rest() == [0x88, 2, 0x03, 0xf1])
        }
    }

    @Test func attachWithLogsReplaysEarlierOutput() async throws {
        try await serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            (config.Image, config.Cmd) = ("web:1", Docker.Words(["echo", "early"]))
            _ = try await client.send("POST", "/containers/create?name=box", Docker.ContainerCreate(config: config))
            _ = try await client.send("POST", "/containers/box/start")
            #expect(try await client.send("POST", "/containers/box/wait").text == "{\"StatusCode\":0}\n")
            for (query, text) in [("logs=1&stream=1", "early\n"), ("logs=1", "early\n"), ("stream=0", "")] {
                let connection = try RawConnection(engine.socketPath)
                await connection.post("/containers/box/attach?stdout=1&\(query)", headers: Self.upgrade)
                #expect(await connection.head().hasPrefix("HTTP/1.1 101"))
                #expect(frames(await connection.rest()) == Array(text.utf8), "\(query)")
            }
        }
    }
}

import ClusterModel
import DockerSchema
import EngineFakes
import Foundation
import NIOCore
import NIOHTTP1
import Synchronization
import Testing

@testable import Dashboard
@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// Shells through real WebSockets. The fake engine runs them as processes of this machine.
@Suite(.timeLimit(.minutes(5))) struct DashboardShellTests {
    /// A logged-in browser.
    private struct Browser {
        let server: DashboardServer
        let engine: EngineClient
        let port: Int
        let task: String
        var headers: [String: String]

        func post(_ path: String, _ body: String = "") async -> DashboardAnswer {
            var head = HTTPRequestHead(version: .http1_1, method: .POST, uri: path)
            for (name, value) in headers { head.headers.add(name: name, value: value) }
            return await server.answer(to: DashboardRequest(head: head, body: Array(body.utf8), address: "127.0.0.1"))
        }

        /// Disconnects without a close frame when `body` returns.
        func open<Result>(
            _ path: String? = nil, changing changes: [String: String?] = [:],
            _ body: (inout Socket) async throws -> Result
        ) async throws -> Result {
            var fields = headers
            fields["Connection"] = "Upgrade"
            fields["Upgrade"] = "websocket"
            fields["Sec-WebSocket-Version"] = "13"
            // The example of RFC 6455 §1.3.
            fields["Sec-WebSocket-Key"] = "dGhlIHNhbXBsZSBub25jZQ=="
            for (name, value) in changes { fields[name] = value }
            let lines = fields.map { "\($0.key): \($0.value)\r\n" }.joined()
            let request = "GET \(path ?? "/tasks/\(task)/shell?columns=100&rows=30") HTTP/1.1\r\n\(lines)\r\n"
            return try await EngineClient(host: "tcp://127.0.0.1:\(port)", environment: [:]).connect { connection in
                try await connection.sender.send(ByteBuffer(string: request))
                var socket = Socket(connection: connection)
                while !socket.head.hasSuffix("\r\n\r\n") {
                    socket.head += String(decoding: try await socket.read(1), as: UTF8.self)
                }
                return try await body(&socket)
            }
        }
    }

    private struct Socket {
        static let (text, binary, close, ping, pong): (UInt8, UInt8, UInt8, UInt8, UInt8) = (1, 2, 8, 9, 10)

        var connection: EngineConnection
        var head = ""
        var unread: [UInt8] = []
        var output = ""

        mutating func read(_ count: Int) async throws -> [UInt8] {
            while unread.count < count {
                guard let piece = try await connection.next() else { throw CommandFailure("closed after: \(output)") }
                unread += piece.readableBytesView
            }
            defer { unread.removeFirst(count) }
            return Array(unread.prefix(count))
        }

        /// Reads a frame, and adds its content to ``output`` if it is binary.
        mutating func frame() async throws -> (kind: UInt8, bytes: [UInt8]) {
            let start = try await read(2)
            var length = Int(start[1])
            if length >= 126 { length = try await read(length == 126 ? 2 : 8).reduce(0) { $0 << 8 | Int($1) } }
            let bytes = try await read(length)
            if start[0] & 15 == Socket.binary { output += String(decoding: bytes, as: UTF8.self) }
            return (start[0] & 15, bytes)
        }

        /// - Parameter text: up to 125 bytes.
        func send(_ text: String, as kind: UInt8 = Socket.binary) async throws {
            let mask: UInt8 = 0x5a
            let start = [0x80 | kind, 0x80 | UInt8(text.utf8.count), mask, mask, mask, mask]
            try await connection.sender.send(ByteBuffer(bytes: start + text.utf8.map { $0 ^ mask }))
        }

        /// Returns the output of a shell command. The quotes keep the terminal's echo from matching, and
        /// bash(1) must not write a history file on this machine.
        mutating func result(of command: String) async throws -> String {
            output = ""
            try await send("unset HISTFILE; echo BE''GIN\"$(\(command))\"E''ND\n")
            while true {
                if let start = output.firstRange(of: "BEGIN"),
                    let end = output[start.upperBound...].firstRange(of: "END")
                {
                    return String(output[start.upperBound..<end.lowerBound])
                }
                let (kind, bytes) = try await frame()
                if kind == Socket.text { throw CommandFailure(String(decoding: bytes, as: UTF8.self)) }
            }
        }

        /// Reads the last message and completes the closing handshake.
        mutating func ending() async throws -> ShellEnding {
            var last = try await frame()
            while last.kind != Socket.text { last = try await frame() }
            #expect(try await frame().kind == Socket.close)
            try? await send("", as: Socket.close)
            while (try? await connection.next()) != nil {}
            return try DockerJSON.decode(ShellEnding.self, from: last.bytes)
        }
    }

    private func withBrowser(_ body: @Sendable (Browser) async throws -> Void) async throws {
        try await FakeEngine.serve { fake in
            let engine = try EngineClient(host: "unix://\(fake.socketPath)", environment: [:])
            _ = try await CommandLineTool.swarmctl(
                "service", "create", "-d", "--no-resolve-image", "--name", "web", "web:1", on: fake)
            let task = try #require(try await engine.get(["tasks"], as: [Docker.Task].self).first)
            // A plain container stands in for the task's.
            let container = try #require(task.Status.ContainerStatus?.ContainerID)
            let run = try await CommandLineTool.swarmctl(
                "run", "-d", "--name", container, "web:1", "sleep", "300", on: fake)
            try #require(run.status == 0, "\(run)")
            let server = try DashboardServer(
                .sample(hostNames: ["swarm.example"]), loginSocket: "/nonexistent/login.sock")
            server.access.withLock { $0.admit("one", to: DashboardSeat(engine), at: server.now) }
            let (ports, listening) = AsyncStream.makeStream(of: Int.self)
            let serving = Task {
                defer { listening.finish() }
                try await server.run("127.0.0.1", port: 0) { listening.yield($0) }
            }
            defer { serving.cancel() }
            let port = try #require(await ports.first { _ in true })
            let browser = Browser(
                server: server, engine: engine, port: port, task: task.ID,
                headers: [
                    "Host": "swarm.example", "Origin": "https://swarm.example", "Cookie": "__Host-swarm-8443=one",
                ])
            try await body(browser)
            try await engine.send("DELETE", ["containers", container], [("force", "1")])
        }
    }

    private func awaitEnd(ofProcess pid: String) async throws {
        let number = try #require(Int32(pid))
        while kill(number, 0) == 0 { try await Task.sleep(for: .milliseconds(5)) }
    }

    @Test func `A shell takes input, follows the terminal's size, and reports its exit code`() async throws {
        try await withBrowser { browser in
            try await browser.open { socket in
                #expect(socket.head.hasPrefix("HTTP/1.1 101 ") && socket.head.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="))
                #expect(try await socket.result(of: "echo $0") == "bash")
                #expect(!socket.output.contains("swarm-pid"))
                #expect(try await socket.result(of: "stty size") == "30 100")
                try await socket.send(#"{"columns": 132, "rows": 43}"#, as: Socket.text)
                #expect(try await socket.result(of: "stty size") == "43 132")
                try await socket.send("there?", as: Socket.ping)
                while try await socket.frame() != (Socket.pong, Array("there?".utf8)) {}
                try await socket.send("seq 20000; exit 7\n")
                #expect(try await socket.ending() == ShellEnding(exit: 7))
                #expect(socket.output.contains("19999\r\n20000\r\n"))
            }
        }
    }

    @Test(arguments: ["true", "trap '' HUP"])
    func `A shell ends when its browser leaves`(preparation: String) async throws {
        try await withBrowser { browser in
            let pid = try await browser.open { socket in
                try await socket.send(preparation + "\n")
                return try await socket.result(of: "echo $$")
            }
            try await awaitEnd(ofProcess: pid)
        }
    }

    @Test func `A frame without a mask closes the connection`() async throws {
        try await withBrowser { browser in
            try await browser.open { socket in
                let pid = try await socket.result(of: "echo $$")
                let unmasked: [UInt8] = [0x80 | Socket.binary, 1, UInt8(ascii: "x")]
                try await socket.connection.sender.send(ByteBuffer(bytes: unmasked))
                var last = try await socket.frame()
                while last.kind != Socket.close { last = try await socket.frame() }
                // 1002 is a protocol error.
                let code: [UInt8] = [0x03, 0xea]
                #expect(last.bytes == code)
                try await awaitEnd(ofProcess: pid)
            }
        }
    }

    @Test func `An idle shell ends with its login`() async throws {
        try await withBrowser { browser in
            try await browser.open { socket in
                // Without a prompt, no output follows the result.
                try await socket.send("PS1=\n")
                let pid = try await socket.result(of: "echo $$")
                _ = await browser.post("/logout")
                #expect(try await socket.ending().problem == "the login has ended: log in again")
                try await awaitEnd(ofProcess: pid)
            }
        }
    }

    @Test func `A shell needs the cookie, the dashboard's own origin and host, and a WebSocket`() async throws {
        try await withBrowser { browser in
            let cases: [([String: String?], Int)] = [
                (["Cookie": nil], 401), (["Cookie": "swarm-8443=one"], 401), (["Origin": nil], 403),
                (["Origin": "https://swarm.example:1"], 403), (["Origin": "null"], 403),
                (["Sec-Fetch-Site": "same-site"], 403),
                (["Host": "other.example", "Origin": "http://other.example"], 403), (["Upgrade": nil], 400),
                (["Sec-WebSocket-Key": nil], 400), (["Sec-WebSocket-Version": "8"], 400),
                // A reverse proxy that replaces `Host`.
                (["Host": "127.0.0.1:8000"], 101),
            ]
            for (changes, status) in cases {
                let head = try await browser.open("/tasks/none/shell?columns=80&rows=24", changing: changes) { $0.head }
                #expect(head.hasPrefix("HTTP/1.1 \(status) "), "\(changes): \(head)")
            }
        }
    }

    @Test func `The page learns why a shell does not start or continue`() async throws {
        try await withBrowser { browser in
            let unknown = try await browser.open("/tasks/none/shell?columns=80&rows=24") { try await $0.ending() }
            #expect(unknown.problem?.contains("none") == true, "\(unknown)")
            let invalid = ShellEnding(problem: "the terminal's size needs columns and rows from 1 to 65535")
            for query in ["", "?columns=80", "?columns=0&rows=24", "?columns=80&rows=65536"] {
                let ending = try await browser.open("/tasks/\(browser.task)/shell" + query) { try await $0.ending() }
                #expect(ending == invalid, "\(query)")
            }
            try await browser.open { socket in
                try await socket.send(#"{"columns": 0, "rows": 24}"#, as: Socket.text)
                #expect(try await socket.ending() == invalid)
            }
        }
    }

    @Test func `The number of shells is limited, and an ended one makes room`() async throws {
        try await withBrowser { browser in
            func fill(_ count: Int) async throws {
                try await browser.open { socket in
                    guard count > 0 else {
                        #expect(try await socket.ending().problem?.hasSuffix("close one first") == true)
                        return
                    }
                    #expect(try await socket.result(of: "echo in") == "in")
                    try await fill(count - 1)
                    try await socket.send("exit 0\n")
                    #expect(try await socket.ending() == ShellEnding(exit: 0))
                }
            }
            try await fill(DashboardLimits.shells)
            #expect(try await browser.open { try await $0.result(of: "echo again") } == "again")
        }
    }

    @Test func `A missing shell is skipped, and an image without any is reported`() async throws {
        try await withBrowser { browser in
            let size = ShellSize(columns: 80, rows: 24)
            var shell = TaskShell(engine: browser.engine, taskID: browser.task, programs: ["no-bash", "sh"])
            let code = try await shell.run(size) { terminal in
                Task { try await terminal.input.send(ByteBuffer(string: "exit 3\n")) }
            } output: { _ in
            }
            #expect(code == 3)
            shell.programs = ["no-bash", "no-sh"]
            let failure = await #expect(throws: CommandFailure.self) {
                try await shell.run(size, onStart: { _ in }, output: { _ in })
            }
            #expect(failure?.message.hasPrefix("task web.1 has no shell") == true, "\(failure?.message ?? "")")
        }
    }

    @Test func `The process ID is read only from a complete line`() {
        #expect(TaskShell.Start(Array("swarm-pid=12".utf8)) == nil)
        let start = TaskShell.Start(Array("a warning\r\nswarm-pid=123\r\n$ ".utf8))
        #expect(start?.pid == 123 && start?.output == Array("$ ".utf8))
    }

    /// The fake engine ignores an exec's environment.
    @Test func `The shell is told the terminal's type`() {
        let request = TaskShell.request("sh", "", terminal: ShellSize(columns: 80, rows: 24))
        #expect(request.Env == ["TERM=xterm-256color"])
    }
}

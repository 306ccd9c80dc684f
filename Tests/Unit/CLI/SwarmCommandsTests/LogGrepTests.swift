import ByteStreams
import DockerSchema
import EngineAPI
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// `--grep`, with daemons that know it and with older ones.
@Suite(.timeLimit(.minutes(5))) struct LogGrepTests {
    private typealias Frame = LogDemultiplexer.Frame
    private let swarmctl = CommandLineTool.swarmctl

    private func texts(_ frames: [Frame]) -> [String] { frames.map { String(decoding: $0.bytes, as: UTF8.self) } }

    private func line(_ second: Int, of task: String, _ text: String, stream: UInt8 = 1) -> Frame {
        Frame(
            stream: stream, bytes: Array("2026-01-01T00:00:0\(second)Z com.docker.swarm.task.id=\(task) \(text)\n".utf8)
        )
    }

    @Test func theTextReachesTheDaemon() async throws {
        try await FakeEngine.serve(lines: [.stdout: "-A&b=%+ c\n", .stderr: "other\n"]) { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "--replicas", "3", "web:1", on: engine)
            let logs = try await swarmctl(
                "service", "logs", "--raw", "--grep", "-a&B=%+ ", "-n", "2", "web", on: engine)
            #expect(logs.stdout == "-A&b=%+ c\n-A&b=%+ c\n" && logs.stderr.isEmpty, "\(logs)")
            let short = try await swarmctl("logs", "--grep", "OTHER", "web", on: engine)
            #expect(short.stdout.isEmpty && short.stderr.hasSuffix("@n1    | other\n"), "\(short)")
            let wrong = try await swarmctl("service", "logs", "--grep", "a\nb", "web", on: engine)
            #expect(wrong.status == 1 && wrong.stderr.contains("line break"), "\(wrong)")
        }
    }

    @Test func aSearchThatFailsEndsWithAnError() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine)
            let logs = try await swarmctl("service", "logs", "--grep", "too many", "web", on: engine)
            #expect(logs.status == 1 && logs.stderr.contains("the matches take too much memory"), "\(logs)")
        }
    }

    @Test func aContainersLogIsSearched() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("run", "--name", "box", "web:1", "sh", "-c", "echo hit; echo miss >&2", on: engine)
            let logs = try await swarmctl("logs", "--grep", "HIT", "box", on: engine)
            #expect(logs.stdout == "hit\n" && logs.stderr.isEmpty, "\(logs)")
        }
    }

    @Test func withoutTheDaemonsConfirmationTheClientSearches() async throws {
        try await FakeEngine.serve(lines: [.stdout: "hit\n", .stderr: "miss\n"]) { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "--replicas", "3", "web:1", on: engine)
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            var request = LogRequest(path: ["services", "web", "logs"], isTerminal: false, tail: "2")
            try request.search(for: "hit")
            #expect(try await client.logs(request).body != nil)
            // This route ignores `grep`, as an older daemon does.
            var ignored = request
            ignored.path = ["version"]
            #expect(try await client.logs(ignored).body == nil)
            var found: [Frame] = []
            try await LogResponse(engine: client, request: request, body: nil).read { found += $0 }
            #expect(texts(found) == ["hit\n", "hit\n"])
        }
    }

    @Test func followingAnOlderDaemonRepeatsAndLosesNoMatch() throws {
        var request = LogRequest(path: ["services", "web", "logs"], isTerminal: false, tail: "1", follows: true)
        try request.search(for: "hit")
        var search = try #require(ClientLogSearch(request))
        #expect(search.requests.map(\.follows) == [false, true] && search.requests.allSatisfy { $0.tail == "all" })
        let past = [line(1, of: "a", "hit 1"), line(3, of: "b", "hit 2"), line(4, of: "b", "miss")]
        #expect(try search.add(past).isEmpty)
        #expect(texts(search.endPast()) == ["hit 2\n"])
        // The clock of the first task's node is behind.
        #expect(texts(try search.add(past + [line(2, of: "a", "hit 3")])) == ["hit 3\n"])
        let long = String(repeating: "x", count: (16 << 10) - 1) + "h"
        let pieces = [line(5, of: "a", long), line(6, of: "b", "it"), line(7, of: "a", "it 4")]
        #expect(texts(try search.add(pieces)) == [long + "it 4\n"])
        let notice = "logs of node n2 cannot be read: it is down"
        let others = [line(8, of: "c", notice, stream: 2), Frame(stream: 3, bytes: Array("error\n".utf8))]
        #expect(texts(try search.add(others)) == [notice + "\n", "error\n"])
    }

    @Test func anOlderDaemonsTerminalIsSearchedAtAnyChunkSize() throws {
        var request = LogRequest(path: ["containers", "box", "logs"], isTerminal: true, hasTimes: true)
        try request.search(for: "hit")
        var search = try #require(ClientLogSearch(request))
        let lines = ["hit 1\r\n", "miss\r\n", "hit 2"].map { "2026-01-01T00:00:00Z " + $0 }
        var found: [Frame] = []
        for byte in lines.joined().utf8 { found += try search.add([Frame(stream: 1, bytes: [byte])]) }
        found += try search.end()
        #expect(texts(found) == [lines[0], lines[2] + "\n"])
    }
}

import EngineFakes
import EnginePorts
import Testing

@Suite(.timeLimit(.minutes(5))) struct LogGrepTests {
    private let swarmctl = CommandLineTool.swarmctl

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
}

import EngineFakes
import Testing

@testable import StackClient

/// The fake's tasks run at the first poll, so a short timeout always falls into the settling time.
@Suite(.timeLimit(.minutes(5))) struct SettlingTests {
    @Test func aServiceThatRunsAtTheTimeoutIsComplete() async throws {
        try await FakeEngine.serve { engine in
            let output = try await CommandLineTool.swarmctl(
                "service", "create", "--name", "web", "--timeout", "1ms", "web:1", on: engine)
            #expect(output.status == 0 && output.stdout.contains("web: 1 running after"), "\(output)")
        }
    }

    @Test func aStackThatRunsAtTheTimeoutIsComplete() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let text = "services: {web: {image: \"web:1\"}}"
            let output = try await folder.stack("deploy", text, "--timeout", "1ms", on: engine)
            #expect(output.status == 0 && output.stdout.contains("app: 1 task running after"), "\(output)")
        }
    }
}

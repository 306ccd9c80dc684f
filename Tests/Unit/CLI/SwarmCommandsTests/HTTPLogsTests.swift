import EngineFakes
import Testing

@testable import StackClient

@Suite struct HTTPLogsTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test func theSettingStaysUntilItIsNamedAgain() async throws {
        try await FakeEngine.serve { engine in
            let steps = [
                ("--acme-skip-check", false), ("--access-log", true), ("--no-acme-skip-check", true),
                ("--no-access-log", false),
            ]
            for (option, isOn) in steps {
                let set = try await swarmctl("http", "set", option, on: engine)
                let shown = try await swarmctl("http", "inspect", "-f", "{{.Settings.AccessLog}}", on: engine)
                #expect(set.status == 0 && shown.stdout == "\(isOn)\n", "\(option): \(set) \(shown)")
            }
        }
    }

    @Test func theOptionsReachTheNode() async throws {
        try await FakeEngine.serve { engine in
            let all = try await swarmctl("http", "logs", on: engine)
            #expect(all.stdout == "any -1 false\n", "\(all)")
            let some = try await swarmctl("http", "logs", "-f", "-n", "3", "--node", "n1", "A.test", on: engine)
            #expect(some.stdout == "a.test 3 true\n", "\(some)")
            let wrong = try await swarmctl("http", "logs", "http://a.test", on: engine)
            #expect(wrong.status != 0 && wrong.stderr.contains("leave out the scheme"), "\(wrong)")
        }
    }
}

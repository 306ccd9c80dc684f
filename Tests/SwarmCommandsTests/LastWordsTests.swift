import DockerSchema
import Testing

@testable import SwarmCommands

@Suite struct LastWordsTests {
    /// Tasks are created in the order of their IDs.
    private func task(_ id: String, _ state: String, isCanary: Bool = false) throws -> Docker.Task {
        let json = """
            {"ID":"\(id)","Version":{"Index":1},"CreatedAt":"\(id)","UpdatedAt":"","Spec":{},"Slot":1,"Canary":\(isCanary),
            "Status":{"State":"\(state)","Err":"\(state == "failed" ? "exit 1" : "")"},"DesiredState":"shutdown"}
            """
        return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
    }

    private func service(_ message: String) throws -> Docker.Service {
        let json = """
            {"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},"Spec":{"Name":"web"},
            "UpdateStatus":{"State":"rollback_completed","Message":"rollback completed\(message)"}}
            """
        return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
    }

    @Test(arguments: [
        (": canary taken back due to its errors (9 of 10)", "c"),
        (": canary taken back due to failure or early termination of task b: exit 1", "b"), ("", "d"),
    ])
    func theLogIsThatOfTheTaskThatCausedTheRollback(message: String, expected: String) throws {
        let tasks = [
            try task("a", "failed"), try task("b", "failed", isCanary: true), try task("c", "shutdown", isCanary: true),
            try task("d", "failed"),
        ]
        #expect(LastWords.culprit(among: tasks, after: try service(message).UpdateStatus)?.ID == expected)
    }

    @Test func anEarlierFailureDoesNotReplaceTheReasonForTakingACanaryBack() throws {
        let tasks = [try task("a", "failed", isCanary: true), try task("b", "shutdown", isCanary: true)]
        let progress = ServiceProgress(try service(": canary taken back due to its errors"), tasks: tasks, current: [])
        #expect(progress.verdict == .failed("the update was rolled back: canary taken back due to its errors"))
    }
}

import Deploying
import DockerSchema
import Testing

@testable import StackClient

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

    @Test func anEarlierFailureDoesNotReplaceTheReasonForTakingACanaryBack() throws {
        let tasks = [try task("a", "failed", isCanary: true), try task("b", "shutdown", isCanary: true)]
        let progress = ServiceProgress(try service(": canary taken back due to its errors"), tasks: tasks, current: [])
        #expect(progress.verdict == .failed("the update was rolled back: canary taken back due to its errors"))
    }
}

import Deploying
import DockerSchema
import Primitives
import Testing

@testable import CommandSupport
@testable import Operations
@testable import StackClient

@Suite struct TaskActivityTests {
    private let pull = "pulling web:2 from node n1: 1.5 of 8.0 MB"

    private func task(_ slot: Int, _ message: String, state: String = "preparing") throws -> Docker.Task {
        let json = """
            {"ID":"t\(slot)","Name":"web.\(slot).t\(slot)","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Spec":{},
            "Slot":\(slot),"Status":{"State":"\(state)","Message":"\(message)"},"DesiredState":"running"}
            """
        return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
    }

    @Test func waitsAndTablesShowWhatAPreparingTaskDoes() throws {
        let json =
            #"{"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},"Spec":{"Name":"web"}}"#
        let service = try DockerJSON.decode(Docker.Service.self, from: json.utf8)
        let tasks = [try task(1, "preparing; a note"), try task(2, "started", state: "running"), try task(3, pull)]
        let progress = ServiceProgress(service, tasks: tasks, current: ["t1", "t2", "t3"])
        #expect(progress.activities.map(\.line) == ["web.3: \(pull)"])
        let rows = TaskListing.rows(of: tasks, nodes: [:], now: .zero, try OutputOptions.with().style)
        #expect(rows.map { $0["Error"] } == ["", "", pull])
        // Programs take any error for a failure.
        let fields = TaskListing.rows(of: tasks, nodes: [:], now: .zero, try OutputOptions.with(format: "json").style)
        #expect(fields.map { $0["Error"] } == ["", "", ""])
    }

    @Test func aStartedTaskShowsThePortThatItWaitsFor() throws {
        let wait = "waiting until it listens at port 8008"
        #expect(try task(1, wait, state: "starting").activity == wait)
        #expect(try task(1, "starting", state: "starting").activity == nil)
    }

    @Test func aProgressLineKeepsTheAmountsOnlyOnATerminal() {
        func line(width: Int?, problems: [TaskProblem] = []) -> String {
            ProgressPrinter.line(
                "web: 0/3 running", problems: problems, activity: TaskActivity(place: "web.3", text: pull), width: width
            )
        }
        #expect(line(width: 79) == "web: 0/3 running; web.3: \(pull)")
        #expect(line(width: 60) == "web: 0/3 …; web.3: \(pull)")
        #expect(line(width: 50) == "web.3: \(pull)")
        #expect(line(width: nil) == "web: 0/3 running; web.3: pulling web:2 from node n1")
        #expect(line(width: 79, problems: [TaskProblem("web.1", "full")]) == "web: 0/3 running; web.1: full")
    }
}

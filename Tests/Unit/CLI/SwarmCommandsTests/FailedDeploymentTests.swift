import ClusterModel
import DockerSchema
import Primitives
import Testing

@testable import Dashboard
@testable import Deploying
@testable import Operations
@testable import StackClient

@Suite struct FailedDeploymentTests {
    /// Tasks are created in the order of their IDs. The change has version 10.
    private func task(_ id: String, _ state: String, version: Int = 11) throws -> Docker.Task {
        let isActive = ["pending", "starting", "running", "unready"].contains(state)
        let json = """
            {"ID":"\(id)","Version":{"Index":\(version)},"CreatedAt":"\(id)","UpdatedAt":"","Spec":{},"Slot":1,
            "Status":{"State":"\(state == "unready" ? "running" : state)","Timestamp":"1970-01-01T00:00:01Z",
            "ContainerStatus":{"Ready":\(state != "unready")}},"DesiredState":"\(isActive ? "running" : "shutdown")"}
            """
        return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
    }

    private func service(_ state: String = "completed", mode: String = "Replicated") throws -> Docker.Service {
        let json = """
            {"ID":"s","Version":{"Index":\(state.hasPrefix("rollback") ? 20 : 10)},"CreatedAt":"","UpdatedAt":"",
            "Endpoint":{},"Spec":{"Name":"web","Mode":{"\(mode)":{}}},"UpdateStatus":{"State":"\(state)"}}
            """
        return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
    }

    /// The update's state, the mode, the states of the change's tasks, and the position of the culprit.
    private static let changes: [(String, String, String, Int?)] = [
        ("paused", "Replicated", "rejected", nil), ("updating", "Replicated", "running pending", nil),
        ("rollback_completed", "Replicated", "", nil), ("paused", "Replicated", "failed failed starting", 1),
        ("paused", "Global", "complete running", 0), ("updating", "Replicated", "starting running", 0),
        ("updating", "Global", "unready running", 0), ("rollback_completed", "Replicated", "shutdown", 0),
        ("rollback_completed", "Replicated", "failed shutdown", 0), ("paused", "GlobalJob", "failed complete", 0),
        ("updating", "ReplicatedJob", "running complete", 0),
    ]

    @Test(arguments: changes)
    func theLogIsThatOfThisChange(update: String, mode: String, states: String, expected: Int?) throws {
        let own = try states.split(separator: " ").enumerated().map { try task("t\($0)", String($1)) }
        let all = own + [try task("last week", "failed", version: 3)]
        let current: Set<String> = update.hasPrefix("rollback") ? [] : Set(own.map(\.ID))
        let culprit = Culprit(of: try service(update, mode: mode), tasks: all, current: current, since: 10)
        #expect(culprit?.task.ID == expected.map { "t\($0)" })
    }

    @Test func aTaskThatRunsWithoutItsPortIsTheCulprit() throws {
        var deaf = try task("a", "running")
        deaf.Status.cause = .portClosed
        #expect(Culprit(of: try service("updating"), tasks: [deaf], current: ["a"], since: 10)?.task.ID == "a")
    }

    @Test func theTaskThatTheManagersNameComesFirst() throws {
        var service = try service("paused")
        service.UpdateStatus?.Message = "update paused due to failure or early termination of task a: not ready"
        let tasks = [try task("a", "shutdown"), try task("b", "failed")]
        #expect(Culprit(of: service, tasks: tasks, current: ["a", "b"], since: 10)?.task.ID == "a")
    }

    /// Each task runs for 3 s and ends in the given state, then one runs for `seconds`. The period is 5 s.
    private static let starts: [(String, Int, Bool, String)] = [
        ("", 4, true, "working"), ("", 5, true, "converged"), ("failed failed", 4, true, "working"),
        ("failed failed", 5, true, "converged"), ("failed failed failed", 0, true, "failed"),
        ("complete", 0, true, "converged"), ("", 0, false, "converged"), ("failed", 1, false, "working"),
    ]

    @Test(arguments: starts, [false, true])
    func aFirstVersionIsWatched(start: (String, Int, Bool, String), hasPeers: Bool) throws {
        let (ends, seconds, isNew, alone) = start
        let expected = hasPeers && alone == "failed" ? "working" : alone
        var watch = FirstStartWatch(monitor: .seconds(5), timeout: nil, isNew: isNew)
        watch.hasPeers = hasPeers
        var now = Duration.zero
        var ended: [Docker.Task] = []
        var verdict = Convergence.Verdict.working
        for end in ends.split(separator: " ").map(String.init) + ["shutdown"] {
            let tasks = ended + [try task("t\(ended.count)", "running")]
            for _ in 0...(end == "shutdown" ? seconds : 3) {
                var progress = ServiceProgress(try service(), tasks: tasks, current: Set(tasks.map(\.ID)))
                let facts = progress.facts
                watch.judge(&progress.state, of: facts, at: now, date: .zero)
                verdict = progress.verdict
                now += .seconds(1)
            }
            ended.append(try task("t\(ended.count)", end))
        }
        #expect("\(verdict)".hasPrefix(expected))
    }

    /// Polls of the services `db` and `web`, each as the states of its tasks; the age of running tasks in seconds; and
    /// the services that have failed at the last poll. The timeout is 300 s.
    private static let crashes: [([String], Int, String)] = [
        (["running|", "running|failed failed"], 60, ""),
        (["running|", "running|failed failed failed"], 60, "web"),
        (["running|", "running|failed failed failed"], 59, ""),
        (["healthy|", "healthy|failed failed failed"], 1, "web"),
        (["healthy|", "healthy|failed failed failed running"], 60, ""),
        (["starting|", "starting|failed failed failed"], 60, ""),
        (["starting|failed failed starting", "healthy|failed failed starting", "healthy|failed failed failed"], 1, ""),
        (["starting|failed failed", "healthy|failed failed", "healthy|failed failed failed"], 1, "web"),
        (["|", "failed failed failed|failed failed failed"], 1, "db web"),
        (["|", "failed failed|failed failed failed"], 1, ""),
    ]

    @Test(arguments: crashes, [true, false])
    func aNewServiceFailsWhenItHasNothingToWaitFor(story: ([String], Int, String), isNew: Bool) throws {
        let (polls, age, expected) = story
        var watch = CrashWatch(created: isNew ? ["db", "web"] : [], timeout: .seconds(300))
        var failed: [String] = []
        for poll in polls {
            var services: [ServiceFacts] = []
            for (name, states) in zip(["db", "web"], poll.split(separator: "|", omittingEmptySubsequences: false)) {
                let tasks = try states.split(separator: " ").enumerated().map { number, state -> Docker.Task in
                    var made = try task("\(name)\(number)", state == "healthy" ? "running" : String(state))
                    made.ServiceID = name
                    made.Status.ContainerStatus?.Ready = nil
                    made.Status.ContainerStatus?.Health = state == "healthy" ? "healthy" : nil
                    return made
                }
                var own = try service()
                own.Spec.Name = name
                services.append(ServiceFacts(own, tasks: tasks, current: Set(tasks.map(\.ID))))
            }
            failed = watch.verdicts(of: StackProgress(services).services, date: .zero + .seconds(1 + age)).keys.sorted()
        }
        #expect(failed.joined(separator: " ") == (isNew ? expected : ""))
    }

    @Test(arguments: [(3_300, true), (4_200, false), (5_300, false)])
    func aProgramThatWorksBeforeItExitsMayBeRestarted(milliseconds: Int, isFailure: Bool) throws {
        var service = try service()
        let spec = #"{"RestartPolicy":{"Delay":3000000000}}"#
        service.Spec.TaskTemplate = try DockerJSON.decode(Docker.TaskSpec.self, from: spec.utf8)
        let tasks = try (1...3).map { number -> Docker.Task in
            let start = Timestamp.zero + .seconds(10 * number)
            var run = try task("t\(number)", "complete")
            run.CreatedAt = start.rfc3339
            run.Status.Timestamp = (start + .milliseconds(milliseconds)).rfc3339
            return run
        }
        let progress = ServiceProgress(service, tasks: tasks, current: Set(tasks.map(\.ID)))
        #expect((progress.verdict != .working) == isFailure)
    }

    @Test func aHistoryWithoutMarksLeadsToThePreviousSpec() throws {
        var paused = try service("paused")
        let history = try [3, 2, 1].map { (number: UInt64) -> Docker.Revision in
            let json = #"{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"v\#(number)"}}}"#
            let spec = try DockerJSON.decode(Docker.ServiceSpec.self, from: json.utf8)
            return Docker.Revision(Number: number, Since: "", Services: [spec])
        }
        paused.PreviousSpec = history[2].Services[0]
        let line = WayBack.line(history, before: 2, services: [paused], kind: "service", name: "web")
        #expect(line?.hasSuffix("--to 1 web`") == true)
    }

    /// The revisions, oldest first, with `!` for a failed one; the one before the change; the one to return to.
    private static let histories: [(String, UInt64, Int?)] = [
        ("a b!", 1, 1), ("a b! c!", 2, 1), ("a b", 1, 1), ("a b!", 2, 1), ("a b", 2, nil), ("a b! a", 1, nil),
        ("a!", 0, nil),
    ]

    @Test(arguments: histories)
    func theWayBackLeadsToWhatWorked(revisions: String, before: UInt64, expected: Int?) throws {
        let history = try revisions.split(separator: " ").enumerated().map { index, name -> Docker.Revision in
            var spec = try service().Spec
            spec.Name = String(name)
            var revision = Docker.Revision(Number: UInt64(index + 1), Since: "", Services: [spec])
            if name.hasSuffix("!") { revision.Failed = ["web"] }
            return revision
        }
        let line = WayBack.line(history.reversed(), before: before, kind: "stack", name: "app")
        let command = line?.split(separator: "`").last.map(String.init)
        #expect(command == expected.map { "swarmctl stack rollback --to \($0) app" })
    }
}

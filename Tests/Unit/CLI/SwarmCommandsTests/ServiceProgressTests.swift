import ClusterModel
import Deploying
import DockerSchema
import Primitives
import SwarmClient
import Synchronization
import Testing

@testable import Operations
@testable import StackClient

@Suite struct ServiceProgressTests {
    @Test func identicalTaskErrorsAreGrouped() {
        let many = (1...5).map { TaskProblem("web.\($0)", "no such image: a") } + [TaskProblem("db.1", "full")]
        #expect(many.grouped == ["web.1, web.2, web.3 and 2 more: no such image: a", "db.1: full"])
        #expect([TaskProblem]().grouped.isEmpty)
    }

    @Test func aFailureNamesOnlyWholeServices() {
        let error: String = "app_webapp_db: exited; not complete yet: app_db; app_a.1, app_b-c.2: full"
        #expect(EngineClient.subjects(of: error) == ["app_webapp_db", "yet", "app_a", "app_b-c"])
    }

    private func service(_ mode: String = #"{"Replicated":{"Replicas":2}}"#, update: String? = nil) throws
        -> Docker.Service
    {
        let status = update.map { #","UpdateStatus":{"State":"\#($0)","Message":"why"}"# } ?? ""
        let json = """
            {"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},
            "Spec":{"Name":"web","Mode":\(mode)}\(status)}
            """
        return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
    }

    private func task(
        _ id: String, slot: UInt64, _ state: String, desired: String = "running", error: String = ""
    ) throws -> Docker.Task {
        let json = """
            {"ID":"\(id)","Version":{"Index":1},"CreatedAt":"\(id)","UpdatedAt":"","Spec":{},"Slot":\(slot),
            "NodeID":"n","Status":{"State":"\(state)","Err":"\(error)"},"DesiredState":"\(desired)"}
            """
        return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
    }

    @Test func aServiceConvergesWhenAllTasksRunAndNoneIsOutdated() throws {
        let tasks = [try task("a", slot: 1, "running"), try task("b", slot: 2, "running")]
        #expect(ServiceProgress(try service(), tasks: tasks, current: ["a", "b"]).verdict == .converged)
        let outdated = ServiceProgress(try service(), tasks: tasks, current: ["a"])
        #expect(outdated.verdict == .working)
        #expect(outdated.summary == "2 running, 1 of 2 updated")
    }

    /// Old tasks keep serving until their replacements do.
    @Test(arguments: [
        ("a- b-", nil, "2 running, 0 of 2 updated"), ("a- b-", "updating", "2 running, 0 of 2 updated"),
        ("b-", "updating", "1 running, 0 of 2 updated"), ("b- c+", "updating", "2 running, 1 of 2 updated"),
        ("c+", "updating", "1 running, 1 of 2 updated"), ("c+", nil, "1/2 running"),
        ("c+ d+", "updating", "2 running, 2 of 2 updated, monitoring for failures"),
        ("c+ d+", "completed", "2/2 running"),
        ("b- c+", "paused", "2 running, 1 of 2 updated"),
        ("b- c+", "rollback_started", "2 running, 1 of 2 rolled back"),
        ("b- c+", "rollback_paused", "2 running, 1 of 2 rolled back"), ("c+", "rollback_completed", "1/2 running"),
    ])
    func `An update tells how many tasks run, and how many of them are new`(
        tasks: String, update: String?, summary: String
    ) throws {
        let names = tasks.split(separator: " ")
        let all = try names.enumerated().map { try task(String($1.prefix(1)), slot: UInt64($0 + 1), "running") }
        let current = Set(names.filter { $0.hasSuffix("+") }.map { String($0.prefix(1)) })
        #expect(ServiceProgress(try service(update: update), tasks: all, current: current).summary == summary)
        // A global service has as many tasks as there are nodes, whatever their version.
        guard names.count == 2 else { return }
        let global = try service(#"{"Global":{}}"#, update: update)
        #expect(ServiceProgress(global, tasks: all, current: current).summary == summary)
    }

    /// A poll can see a failed task before the managers pause its update, with a message that states the error.
    @Test(arguments: [
        ("updating", "pause", 0, false), ("updating", "rollback", 0, false), ("rollback_started", "continue", 0, false),
        ("updating", "continue", 0, true), ("updating", "pause", 0.5, true), ("completed", "pause", 0, true),
    ])
    func `A log leaves a failure to the update that it stops`(
        state: String, action: String, ratio: Double, isLogged: Bool
    ) throws {
        var (service, config) = (try service(update: state), Docker.UpdateConfig())
        (config.FailureAction, config.MaxFailureRatio) = (action, ratio)
        service.Spec.UpdateConfig = config
        for end in ["failed", "rejected"] {
            let tasks = [try task("a", slot: 1, end, error: "no such program")]
            let progress = ServiceProgress(service, tasks: tasks, current: ["a"])
            let log = Mutex("")
            var printer = ProgressPrinter(isQuiet: false, to: CommandOutput { text in log.withLock { $0 += text } })
            printer.show("web", problems: progress.problems, activity: nil, of: [progress.facts])
            #expect(log.withLock { $0 } == (isLogged ? "web; web.1: no such program\n" : "web\n"))
        }
    }

    @Test func aSurplusTaskPreventsConvergence() throws {
        let tasks = try (1...3).map { try task("t\($0)", slot: UInt64($0), "running") }
        #expect(ServiceProgress(try service(), tasks: tasks, current: ["t1", "t2", "t3"]).verdict == .working)
    }

    @Test func theNewestErrorOfASlotIsReported() throws {
        let tasks = [
            try task("a", slot: 1, "running"), try task("b", slot: 2, "failed", desired: "shutdown", error: "old"),
            try task("c", slot: 2, "rejected", desired: "shutdown", error: "no such image"),
            try task("d", slot: 2, "pending"),
        ]
        let progress = ServiceProgress(try service(), tasks: tasks, current: ["a", "b", "c", "d"])
        #expect(progress.verdict == .working)
        #expect(progress.problems.map(\.description) == ["web.2: no such image"])
    }

    /// The message is `ContainerPlan`'s. Other rejections may resolve with the next attempt.
    @Test func aServiceWithoutACommandFailsAtOnce() throws {
        func verdict(_ error: String, other state: String = "pending") throws -> Convergence.Verdict {
            let tasks = [
                try task("a", slot: 1, "rejected", desired: "shutdown", error: error),
                try task("b", slot: 1, "pending"),
                try task("c", slot: 2, state),
            ]
            return ServiceProgress(try service(), tasks: tasks, current: ["a", "b", "c"]).verdict
        }
        let error = "no command: neither the service nor the image box:1 says what to run"
        #expect(try verdict(error) == .failed(error))
        #expect(try verdict("no such image: box:1") == .working)
        // One node has a different image under that name.
        #expect(try verdict(error, other: "running") == .working)
    }

    @Test(arguments: TaskCause.allCases) func theCauseDecidesWhateverTheText(cause: TaskCause) throws {
        var failed = try task("a", slot: 1, "failed", desired: "shutdown", error: "no command: x")
        failed.Status.cause = cause
        let verdict = ServiceProgress(try service(), tasks: [failed], current: ["a"]).verdict
        #expect((verdict != .working) == [.invalidSpec, .cannotExecute].contains(cause))
    }

    @Test func aRevivedReplicaIsWaitedFor() throws {
        var (web, failed) = (try service(), try task("a", slot: 1, "failed", error: "why"))
        (web.UpdatedAt, failed.Status.Timestamp) = ("2026-01-02T00:00:00Z", "2026-01-01T00:00:00Z")
        web.ExhaustedTasks = ["a"]
        #expect(ServiceProgress(web, tasks: [failed], current: ["a"]).verdict != .working)
        (web.ExhaustedTasks, failed.Status.cause) = ([], .cannotExecute)
        #expect(ServiceProgress(web, tasks: [failed], current: ["a"]).verdict == .working)
    }

    @Test func anImageWithoutAPortForItsRouteFailsAtOnce() throws {
        var spec = TaskSpec(container: ContainerSpec(image: "box:1"))
        spec.httpPorts = [HTTPRoute.exposedPort]
        let error = try #require(throws: Failure.self) { try spec.exposedPort(among: []) }.description
        let tasks = [try task("a", slot: 1, "rejected", desired: "shutdown", error: error)]
        #expect(ServiceProgress(try service(), tasks: tasks, current: ["a"]).verdict == .failed(error))
    }

    /// Each task is created at second 0, and starts after the restart delay of 5 s.
    @Test(arguments: [(3, "06", true), (2, "06", false), (3, "59", false)])
    func aProgramThatKeepsExitingAtOnceFails(runs: Int, end: String, fails: Bool) throws {
        let tasks = try (0..<runs).map { number in
            var task = try task("t\(number)", slot: 1, "complete", desired: "shutdown")
            task.CreatedAt = "2030-01-01T00:0\(number):00Z"
            task.Status.Timestamp = "2030-01-01T00:0\(number):\(end)Z"
            return task
        }
        let verdict = ServiceProgress(try service(), tasks: tasks, current: Set(tasks.map(\.ID))).verdict
        #expect((verdict != .working) == fails)
    }

    @Test func aReplicaWithoutRestartsLeftFails() throws {
        var limited = try service()
        limited.Spec.TaskTemplate = try DockerJSON.decode(
            Docker.TaskSpec.self, from: #"{"RestartPolicy":{"MaxAttempts":1}}"#.utf8)
        let first = try task("a", slot: 1, "failed", desired: "shutdown", error: "why")
        let last = try task("b", slot: 1, "failed", error: "why")
        #expect(ServiceProgress(limited, tasks: [last], current: ["b"]).verdict == .working)
        #expect(ServiceProgress(limited, tasks: [first, last], current: ["a", "b"]).verdict != .working)
    }

    @Test func scalingIsNotJudgedByAnEarlierUpdate() throws {
        let paused = try service(update: "paused")
        for (state, verdict) in [("starting", Convergence.Verdict.working), ("running", .converged)] {
            let tasks = [try task("a", slot: 1, "running"), try task("b", slot: 2, state)]
            var progress = ServiceProgress(paused, tasks: tasks, current: [])
            progress.judgeScaling(of: paused, tasks: tasks)
            #expect(progress.verdict == verdict && progress.warning == "why")
        }
    }

    @Test(arguments: ["updating", "completed"]) func anUpdateDoesNotWaitForAReplicaWithoutANode(state: String) throws {
        let web = try service(update: state)
        let tasks = [try task("a", slot: 1, "running"), try task("b", slot: 2, "pending", error: "no suitable node")]
        var progress = ServiceProgress(web, tasks: tasks, current: ["a", "b"])
        progress.excuseWaitingReplicas(of: web, tasks: tasks, current: ["a", "b"])
        #expect(progress.verdict == (state == "completed" ? .converged : .working))
    }

    @Test(arguments: [2, 3] as [UInt64]) func anOldTaskIsExcusedOnlyBesideItsWaitingSuccessor(slot: UInt64) throws {
        let web = try service(update: "completed")
        let tasks = [
            try task("a", slot: 1, "running"), try task("old", slot: slot, "running"),
            try task("b", slot: 2, "pending", desired: "ready", error: "its volumes are on node n2, which is down"),
        ]
        var progress = ServiceProgress(web, tasks: tasks, current: ["a", "b"])
        progress.excuseWaitingReplicas(of: web, tasks: tasks, current: ["a", "b"])
        #expect(progress.state.outcome == (slot == 2 ? "1 running, 1 without a node" : "1 running"))
    }

    @Test func aFailedUpdateNamesItsCauseOnce() throws {
        let tasks = [try task("a", slot: 1, "failed", error: "why")]
        let progress = ServiceProgress(try service(update: "paused"), tasks: tasks, current: ["a"])
        #expect(progress.verdict == .failed("the update is paused: why"))
    }

    /// A completed task is not replaced, so its desired state stays running.
    @Test(arguments: [#"{"Replicated":{"Replicas":2}}"#, #"{"Global":{}}"#])
    func completedTasksThatDoNotRestartCountAsConverged(mode: String) throws {
        func progress(_ condition: String, _ states: String...) throws -> ServiceProgress {
            var service = try service(mode)
            service.Spec.TaskTemplate = try DockerJSON.decode(
                Docker.TaskSpec.self, from: #"{"RestartPolicy":{"Condition":"\#(condition)"}}"#.utf8)
            let tasks = try states.enumerated().map { try task("t\($0)", slot: UInt64($0 + 1), $1) }
            return ServiceProgress(service, tasks: tasks, current: ["t0", "t1"])
        }
        #expect(try progress("none", "complete", "complete").verdict == .converged)
        let mixed = try progress("on-failure", "complete", "running")
        #expect(mixed.verdict == .converged && mixed.state.outcome == "1 running, 1 complete")
        #expect(try progress("none", "complete", "preparing").verdict == .working)
        #expect(try progress("any", "complete", "complete").verdict == .working)
    }

    @Test func aRollbackSaysWhatFailed() throws {
        let running = [try task("d", slot: 1, "running"), try task("e", slot: 2, "running")]
        var ancient = try task("a", slot: 1, "failed", desired: "shutdown", error: "of another version")
        ancient.Spec.ForceUpdate = 1
        let failed = try task("b", slot: 2, "failed", desired: "shutdown", error: "non-zero exit (1)")
        let stopped = try task("c", slot: 1, "shutdown", desired: "shutdown")
        func verdict(_ others: [Docker.Task], isAsked: Bool = false) throws -> Convergence.Verdict {
            var service = try service(update: "rollback_completed")
            if isAsked { service.PreviousSpec = service.Spec }
            return ServiceProgress(service, tasks: running + others, current: ["d", "e"]).verdict
        }
        #expect(
            try verdict([ancient, failed, stopped])
                == .failed("the update was rolled back: web.2: non-zero exit (1)"))
        #expect(try verdict([ancient, stopped]) == .failed("the update was rolled back: why"))
        // Another client requested the rollback.
        #expect(try verdict([failed], isAsked: true) == .failed("the update was rolled back: why"))
    }

    @Test func aPausedUpdateFails() throws {
        let tasks = [try task("a", slot: 1, "running"), try task("b", slot: 2, "running")]
        func verdict(_ state: String, isAsRequested: Bool = false) throws -> Convergence.Verdict {
            ServiceProgress(
                try service(update: state), tasks: tasks, current: ["a", "b"], isAsRequested: isAsRequested
            ).verdict
        }
        #expect(try verdict("updating") == .working)
        #expect(try verdict("completed") == .converged)
        #expect(try verdict("paused") == .failed("the update is paused: why"))
        #expect(try verdict("rollback_started") == .working)
        #expect(try verdict("rollback_completed") == .failed("the update was rolled back: why"))
        #expect(try verdict("rollback_completed", isAsRequested: true) == .converged)
    }

    @Test func aFailedUpdateNamesItsStateOnce() throws {
        func verdict(_ state: String, _ message: String) throws -> Convergence.Verdict {
            var failed = try service(update: state)
            failed.UpdateStatus?.Message = message
            return ServiceProgress(failed, tasks: [], current: []).verdict
        }
        #expect(try verdict("paused", "update paused due to failure") == .failed("the update is paused: failure"))
        #expect(try verdict("paused", "update paused: no canary") == .failed("the update is paused: no canary"))
        #expect(
            try verdict("rollback_paused", "rollback paused due to failure")
                == .failed("the rollback is paused: failure"))
        #expect(
            try verdict("rollback_completed", "rollback completed: update rolled back due to failure")
                == .failed("the update was rolled back: failure"))
    }

    @Test func aGlobalServiceWaitsForItsTasks() throws {
        let global = try service(#"{"Global":{}}"#)
        #expect(ServiceProgress(global, tasks: [], current: []).verdict == .working)
        let tasks = [try task("a", slot: 1, "running"), try task("b", slot: 2, "starting")]
        #expect(ServiceProgress(global, tasks: tasks, current: ["a", "b"]).verdict == .working)
        let running = [try task("a", slot: 1, "running"), try task("b", slot: 2, "running")]
        #expect(ServiceProgress(global, tasks: running, current: ["a", "b"]).verdict == .converged)
    }

    private func job(
        _ tasks: [(slot: UInt64, state: String, run: UInt64)],
        mode: String = #"{"ReplicatedJob":{"TotalCompletions":2}}"#,
        update: (state: String, message: String)? = nil, expectsRun: Bool = false
    ) throws -> ServiceProgress {
        var service = try service(mode)
        service.JobStatus = Docker.JobStatus(JobIteration: Docker.ObjectVersion(Index: 7))
        if let update {
            let json = #"{"State":"\#(update.state)","Message":"\#(update.message)"}"#
            service.UpdateStatus = try DockerJSON.decode(Docker.UpdateStatus.self, from: json.utf8)
        }
        let told = try tasks.enumerated().map { number, given in
            let error = given.state == "failed" ? "why" : ""
            var task = try task("t\(number)", slot: given.slot, given.state, error: error)
            task.Name = "job.\(given.slot).t\(number)"
            task.JobIteration = Docker.ObjectVersion(Index: given.run)
            return task
        }
        return ServiceProgress(service, tasks: told, current: [], expectsRun: expectsRun)
    }

    @Test func aJobIsDoneOnceAllOfThisRunIsComplete() throws {
        let before = try job([(0, "complete", 6), (1, "complete", 6)])
        #expect(before.verdict == .working && before.summary == "0/2 complete")
        let half = try job([(0, "complete", 7), (1, "failed", 7), (1, "running", 7)])
        #expect(half.verdict == .working && half.summary == "1/2 complete, 1 running")
        #expect(half.problems.map(\.description) == ["job.1: why"])
        let done = try job([(0, "complete", 7), (1, "failed", 7), (1, "complete", 7)])
        #expect(done.verdict == .converged && done.state.outcome == "2 complete" && done.problems.isEmpty)
        let failed = try job([(0, "failed", 7)], update: ("paused", "the job has failed for good"))
        #expect(failed.verdict == .failed("the job has failed for good"))
    }

    @Test func aGlobalJobIsDoneOnEachNode() throws {
        let mode = #"{"GlobalJob":{}}"#
        #expect(try job([], mode: mode).verdict == .working)
        #expect(try job([(1, "complete", 7), (2, "running", 7)], mode: mode).verdict == .working)
        #expect(try job([(1, "complete", 7), (2, "complete", 7)], mode: mode).verdict == .converged)
    }

    /// The result of the last run matters only to a command that requested a run.
    @Test func aScheduledJobConvergesUnlessARequestedRunFailed() throws {
        func waiting(_ state: String, expectsRun: Bool) throws -> ServiceProgress {
            try job(
                [(0, state, 7)], mode: #"{"ReplicatedJob":{"TotalCompletions":1}}"#,
                update: ("completed", "next run at three"), expectsRun: expectsRun)
        }
        let changed = try waiting("failed", expectsRun: false)
        #expect(changed.verdict == .converged && changed.state.isIdle && changed.state.outcome == "next run at three")
        #expect(try waiting("failed", expectsRun: true).verdict == .failed("next run at three"))
        let run = try waiting("complete", expectsRun: true)
        #expect(run.verdict == .converged && run.state.outcome == "1 complete; next run at three")
    }

    @Test func scalingToZeroConverges() throws {
        let empty = try service(#"{"Replicated":{"Replicas":0}}"#)
        #expect(ServiceProgress(empty, tasks: [], current: []).verdict == .converged)
    }
}

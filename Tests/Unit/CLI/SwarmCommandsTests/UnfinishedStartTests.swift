import ClusterModel
import DockerSchema
import Testing

@testable import StackClient

@Suite struct UnfinishedStartTests {
    private func service(_ name: String, _ image: String, update: String? = nil, restart: String = "any") throws
        -> Docker.Service
    {
        let status: String = update.map { #","UpdateStatus":{"State":"\#($0)"}"# } ?? ""
        let json = """
            {"ID":"\(name)","Version":{"Index":10},"CreatedAt":"","UpdatedAt":"","Endpoint":{},
            "Spec":{"Name":"\(name)","Mode":{"Replicated":{"Replicas":1}},
            "TaskTemplate":{"ContainerSpec":{"Image":"\(image)"},"RestartPolicy":{"Condition":"\(restart)"}}}\(status)}
            """
        return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
    }

    /// A task of `web`, which has its state as its ID.
    private func task(_ state: String, image: String = "app:2", version: Int = 11) throws -> Docker.Task {
        let json = """
            {"ID":"\(state)","Name":"web.1","ServiceID":"web","Version":{"Index":\(version)},"CreatedAt":"",
            "UpdatedAt":"","Spec":{"ContainerSpec":{"Image":"\(image)"}},"Slot":1,"Status":{"State":"\(state)"},
            "DesiredState":"running"}
            """
        return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
    }

    private func starts(
        _ web: Docker.Service, _ tasks: [Docker.Task], beside image: String = "postgres:15", awaited: Set<String> = []
    ) throws -> UnfinishedStarts {
        let services: [Docker.Service] = [web, try service("db", image)]
        return UnfinishedStarts(services, tasks: tasks, current: Set(tasks.map(\.ID)), awaited: awaited)
    }

    private var former: [Docker.Service] {
        get throws { [try service("web", "app:1"), try service("db", "postgres:15")] }
    }

    /// The update's state, the restart condition, the tasks' states, and whether one may be migrating.
    private static let updates: [(String, String, String, Bool)] = [
        ("updating", "any", "starting", true), ("updating", "any", "running", false),
        ("updating", "any", "pending", false), ("completed", "any", "starting", false),
        ("completed", "on-failure", "complete running", true), ("completed", "on-failure", "running", false),
        ("completed", "none", "complete", false),
    ]

    @Test(arguments: updates)
    func onlyATaskAtWorkMayMigrate(update: String, restart: String, states: String, isAtWork: Bool) throws {
        let tasks: [Docker.Task] = try states.split(separator: " ").map { try task(String($0)) }
        let found = try starts(try service("web", "app:2", update: update, restart: restart), tasks)
        #expect(found.migrations(stoppedBy: try former.map(\.Spec)) == (isAtWork ? ["web"] : []))
        #expect((found.notice(about: ["web"])?.hasPrefix("web.1 is still running.") == true) == isAtWork)
    }

    @Test func aFirstRunCountsIfItIsAwaited() throws {
        let found = try starts(try service("web", "app:2", restart: "none"), [try task("running")], awaited: ["web"])
        #expect(found.migrations(stoppedBy: []) == ["web"])
    }

    @Test(arguments: ServiceProcedure.Dependency.Condition.allCases)
    func onlyAServiceThatHasToCompleteIsAwaited(condition: ServiceProcedure.Dependency.Condition) {
        var dependency = ServiceProcedure.Dependency(service: "worker")
        dependency.condition = condition
        var procedure = ServiceProcedure(service: "app_web")
        procedure.dependencies = [dependency]
        let expected: Set<String> = condition == .completed ? ["app_worker"] : []
        #expect(UnfinishedStarts.awaited(by: [procedure], inStack: "app") == expected)
    }

    @Test func aMigrationNeedsADatabaseAndANewImage() throws {
        let web: Docker.Service = try service("web", "app:2", update: "updating")
        let alone = try starts(web, [try task("starting")], beside: "nginx")
        #expect(alone.migrations(stoppedBy: try former.map(\.Spec)).isEmpty && alone.notice(about: ["web"]) != nil)
        #expect(try starts(web, [try task("starting")]).migrations(stoppedBy: [web.Spec]).isEmpty)
    }

    @Test func theWayBackWarnsOfAMigration() throws {
        let web: Docker.Service = try service("web", "app:2", update: "updating")
        let history: [Docker.Revision] = [
            Docker.Revision(Number: 2, Since: "", Services: [web.Spec]),
            Docker.Revision(Number: 1, Since: "", Services: try former.map(\.Spec)),
        ]
        let found = try starts(web, [try task("starting")])
        let line: String = WayBack.line(history, before: 1, starts: found, kind: "stack", name: "app") ?? ""
        #expect(line.hasPrefix("web has a new image that may be migrating"))
        #expect(line.hasSuffix("Only if it hangs, run `swarmctl stack rollback --allow-loss --to 1 app`"))
    }

    /// The killed task's image and version, the other service's image, and whether it is named.
    private static let kills: [(String, Int, String, Bool)] = [
        ("app:2", 11, "postgres:15", true), ("app:1", 11, "postgres:15", false), ("app:2", 3, "postgres:15", false),
        ("app:2", 11, "nginx", false),
    ]

    @Test(arguments: kills)
    func aKilledNewImageMayLeaveHalfAMigration(image: String, version: Int, other: String, isNamed: Bool) throws {
        var killed: Docker.Task = try task("failed", image: image, version: version)
        killed.Status.cause = .unhealthy
        let found = try starts(try service("web", "app:1", update: "rollback_completed"), [killed], beside: other)
        #expect((found.killNotice(since: try former)?.contains("half migrated") == true) == isNamed)
    }

    /// How long the error has lasted, the update's state, and whether the command warns.
    private static let answers: [(Int, String?, Bool)] = [(20, nil, true), (5, nil, false), (20, "completed", false)]

    @Test(arguments: answers) func aLastingErrorOfAFirstTaskIsNamed(seconds: Int, update: String?, warns: Bool) throws {
        var waiting: Docker.Task = try task("running")
        waiting.Status.Err = "not ready: 503"
        let cause = Cause(TaskCause.awaitingListener, subject: ListenerFault.unavailable.rawValue)
        waiting.Status.Cause = Docker.StatusCause(cause)
        var unanswered = UnansweredStarts()
        unanswered.note([waiting], at: .seconds(10))
        unanswered.note([waiting], at: .seconds(10 + seconds))
        let web: Docker.Service = try service("web", "app:2", update: update)
        let warnings: [String] = unanswered.warnings(about: [web], tasks: [try task("running")])
        #expect(warnings.map { $0.hasSuffix("not ready: 503") } == (warns ? [true] : []))
    }
}

import ClusterModel
import ClusterState
import Deploying
import Primitives
import Recovering
import SettingParsers
import Testing

@Suite struct RestoreWatchTests {
    /// A service with one replica, which is restarted five seconds after each crash.
    private struct Program {
        var name = "db"
        var hasData = true
        /// Tasks that start before this second crash after `uptime` seconds.
        var crashesUntil = 0
        var uptime = 2
        /// The number of tasks that crashed before the restore.
        var formerCrashes = 0
        var listensFrom = 0
        var startPeriod: String?

        var spec: ServiceSpec {
            var spec = ServiceSpec(
                name: name, task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(1))
            let volume = Mount(source: .volume(name: name, copiesImageContent: true), target: "/data")
            spec.task.container.mounts = hasData ? [volume] : []
            spec.labels[Readiness.Label.startPeriod.rawValue] = startPeriod
            return spec
        }

        func facts(at second: Int) -> ServiceFacts {
            var tasks: [TaskFacts] = []
            for start in stride(from: -formerCrashes * (uptime + 5), through: second, by: uptime + 5) {
                var task = TaskFacts(id: "\(name)\(start)", name: "\(name).1", slot: 1, node: "n1")
                (task.state, task.createdAt, task.since) = (.running, time(start), time(start))
                if second < listensFrom { task.cause = Cause(TaskCause.portClosed) }
                if start < crashesUntil, second >= start + uptime {
                    (task.state, task.desiredState, task.since) = (.failed, .shutdown, time(start + uptime))
                    (task.error, task.cause) = ("exit 1", Cause(TaskCause.nonZeroExit))
                }
                tasks.append(task)
                if task.state == .running { break }
            }
            var facts = ServiceFacts(id: name, name: name, mode: .replicated(1), tasks: Array(tasks.suffix(5)))
            facts.monitor = .seconds(5)
            return facts
        }
    }

    private static func time(_ second: Int) -> Timestamp { .zero + .seconds(1000 + second) }

    /// - Returns: the verdict with the open services, and the second at which it came.
    private func outcome(
        _ programs: [Program], neighbours: Set<String> = [], change: (inout [ServiceFacts]) -> Void = { _ in }
    ) -> (text: String, second: Int) {
        var watch = RestoreWatch(programs.map(\.spec), timeout: .seconds(300), neighbours: neighbours)
        for second in 0...400 {
            var services = programs.map { $0.facts(at: second) }
            change(&services)
            watch.judge(services, at: .seconds(second), date: Self.time(second))
            let open = watch.open.map { " " + $0.name }.joined()
            switch watch.verdict {
            case .waiting: continue
            case .converged: return ("up" + open, second)
            case .failed: return ("failed" + open, second)
            case .timedOut: return ("late" + open, second)
            }
        }
        return ("no verdict", 400)
    }

    @Test(arguments: [0, 1, 2, 4]) func aCrashingServiceFailsLongBeforeTheTimeout(uptime: Int) {
        let db = Program(crashesUntil: .max, uptime: uptime)
        let (alone, withSite) = (outcome([db]), outcome([db, Program(name: "web", hasData: false)]))
        #expect(alone.text == "failed db" && alone.second < 30)
        #expect(withSite.text == "failed db" && withSite.second < 90)
    }

    @Test func anApplicationMayCrashWhileItsDatabaseRecovers() {
        #expect(outcome([Program(), Program(name: "web", hasData: false, crashesUntil: 200)]).text == "up")
    }

    @Test func whatFailedBeforeTheRestoreDoesNotCount() {
        #expect(outcome([Program(crashesUntil: 10, uptime: 0, formerCrashes: 3)]).text == "up")
        let result = outcome([Program()]) { services in
            var (job, old) = (TaskFacts(id: "job", name: "job.1", slot: 1, node: "n1"), services[0].tasks[0])
            (job.state, old.isCurrent) = (.failed, false)
            var db = ServiceFacts(id: "db", name: "db", mode: .replicated(1), tasks: [old])
            (db.update, db.monitor) = (.init(.paused, "a task has failed"), services[0].monitor)
            services = [db, ServiceFacts(id: "job", name: "job", mode: .job(completions: 1), tasks: [job])]
            services.append(ServiceFacts(id: "idle", name: "idle", mode: .replicated(0), tasks: []))
        }
        #expect(result.text == "up" && (5...7).contains(result.second))
    }

    @Test func aNeighbourExcusesOnlyItself() {
        let broken = Program(name: "mail", hasData: false, crashesUntil: .max)
        let excused = outcome([Program(), broken], neighbours: ["mail"])
        #expect(excused.text == "up mail" && excused.second < 15)
        #expect(outcome([Program(crashesUntil: .max), broken], neighbours: ["mail"]).text == "failed db mail")
        #expect(outcome([Program(), Program(name: "mail", listensFrom: 40)], neighbours: ["mail"]).text == "up")
    }

    @Test func aServiceHasToOpenItsFormerPort() {
        #expect(outcome([Program(listensFrom: 100)]) == ("up", 105))
        #expect(outcome([Program(listensFrom: .max)]) == ("late db", 300))
        #expect(outcome([Program(listensFrom: .max, startPeriod: "20s")]) == ("failed db", 20))
    }

    @Test(arguments: [(["mail"], ["mail"]), (["db", "mail"], []), ([], [])] as [([String], [String])])
    func neighboursOfAFailingDatabaseAreNotExcused(failing: [String], excused: [String]) throws {
        var (world, data) = (try World(nodes: 1), LostData())
        data.services = ["db"]
        for name in ["db", "mail", "starting"] {
            let service = try world.service(name) { $0.labels[ClusterTask.stackLabel] = "shop" }
            let task = try world.task(of: service, on: world.tables.nodes.sorted.first?.id, .starting)
            if failing.contains(name) { try world.observe(task, .failed, error: "exit 1") }
        }
        #expect(
            world.tables.failingNeighbours(of: [data], among: world.tables.services.sorted, at: world.now) == excused)
    }

    @Test(arguments: [false, true])
    func aClientOfTheRestoredDataIsNotExcused(isDatabase: Bool) throws {
        var (world, data) = (try World(nodes: 1), LostData())
        data.services = ["shop_db"]
        _ = try world.service("shop_db") {
            $0.labels[ClusterTask.stackLabel] = "shop"
            if isDatabase { $0.task.container.arguments = ["postgres"] }
        }
        let app = try world.service("shop_app") {
            $0.labels[ClusterTask.stackLabel] = "shop"
            if !isDatabase { $0.labels[ServiceSpec.dependenciesLabel] = "db" }
        }
        let task = try world.task(of: app, on: world.tables.nodes.sorted.first?.id, .starting)
        try world.observe(task, .failed, error: "exit 1")
        let all = world.tables.services.sorted
        #expect(world.tables.failingNeighbours(of: [], among: all, at: world.now) == ["shop_app"])
        #expect(world.tables.failingNeighbours(of: [data], among: all, at: world.now).isEmpty)
    }

    @Test(arguments: [(4, ["app"]), (6, [])] as [(Int, [String])])
    func aServiceThatCrashedAtItsStartIsNoFailingNeighbour(uptime: Int, excused: [String]) throws {
        var world = try World(nodes: 1)
        let (app, node) = (try world.service("app"), world.tables.nodes.sorted.first?.id)
        let first = try world.task(of: app, on: node, .starting) { $0.desiredState = .shutdown }
        try world.observe(first, .failed, error: "exit 1")
        try world.task(of: app, on: node, .running)
        #expect(world.tables.failingNeighbours(of: [], among: [app], at: world.now + .seconds(uptime)) == excused)
    }

    @Test func anImageCountsAsChangedOnlyAfterTheBackup() throws {
        var (world, data) = (try World(), LostData())
        let (first, id) = (try world.service("db"), RevisionID(value: 1))
        (data.services, data.savedAt) = (["db"], world.now + .seconds(1))
        world.now = world.now + .seconds(2)
        let former = Revision(id: id, subject: .service(first.id), number: 1, since: .zero, services: [first.spec])
        try world.create(.revision(former))
        try world.update(first) { $0.task.container.image = "v2" }
        let second = try #require(world.tables.services[first.id])
        #expect(world.tables.formerImage(of: second, at: [data]) == "v1")
        data.savedAt = world.now + .seconds(1)
        #expect(world.tables.formerImage(of: second, at: [data]) == nil)
    }
}

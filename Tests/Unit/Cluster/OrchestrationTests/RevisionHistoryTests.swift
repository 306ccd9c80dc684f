import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct RevisionHistoryTests {
    private var world: World
    private var random = SeededRandom(seed: 3)

    init() throws { world = try World(nodes: 1) }

    private mutating func deploy(_ images: [String: String]) throws {
        for name in images.keys.sorted() {
            if let service = world.tables.service(named: name) {
                try world.update(service) { $0.task.container.image = images[name] ?? "" }
            } else {
                try world.service(name) {
                    $0.labels = [ClusterTask.stackLabel: "shop"]
                    $0.task.container.image = images[name] ?? ""
                }
            }
        }
        for service in world.tables.services(ofStack: "shop") where images[service.spec.name] == nil {
            try world.apply([.delete(.service(service.id), version: nil)])
        }
        try remember()
    }

    private mutating func remember() throws {
        let history = RevisionHistory(ofStack: "shop", in: world.tables, now: world.now)
        var random = random
        try world.apply(history.changes(in: world.tables) { RevisionID(using: &random) })
        self.random = random
    }

    private static func images(_ entry: RevisionHistory.Entry) -> [String] {
        entry.services.map { "\($0.name) \($0.task.container.image)" }
    }

    @Test mutating func aRevisionStoresOnlyItsDifferenceFromTheNext() throws {
        try deploy(["a": "v1", "b": "v1"])
        try deploy(["a": "v1", "b": "v2"])
        try deploy(["a": "v1", "b": "v2", "c": "v1"])
        try deploy(["c": "v1"])
        let stored = world.tables.revisions(of: .stack("shop"))
        #expect(stored.map(\.number) == [1, 2, 3, 4])
        #expect(stored.map { $0.services.map(\.name) } == [["b"], [], ["a", "b"], ["c"]])
        #expect(stored.map(\.unchanged) == [["a"], ["a", "b"], ["c"], []])
        let history = RevisionHistory(of: .stack("shop"), in: world.tables)
        #expect(
            history.entries.map(Self.images) == [
                ["a v1", "b v1"], ["a v1", "b v2"], ["a v1", "b v2", "c v1"], ["c v1"],
            ])
        // Recording the same state again creates no revision.
        let index = world.tables.revisions(of: .stack("shop")).last?.meta.version
        try remember()
        #expect(world.tables.revisions(of: .stack("shop")).last?.meta.version == index)
    }

    @Test mutating func duplicateRevisionsAreMergedIntoOne() throws {
        try deploy(["a": "v1"])
        var double = try #require(world.tables.revisions(of: .stack("shop")).first)
        double.id = RevisionID(value: 1)
        try world.create(.revision(double))
        #expect(RevisionHistory(of: .stack("shop"), in: world.tables).entries.map(\.number) == [1])
        try deploy(["a": "v2"])
        #expect(world.tables.revisions(of: .stack("shop")).map(\.number) == [1, 2])
    }

    @Test mutating func theLastTenAreKept() throws {
        for number in 1...13 { try deploy(["a": "v\(number)", "b": "v1"]) }
        let history = RevisionHistory(of: .stack("shop"), in: world.tables)
        #expect(history.entries.map(\.number) == Array(4...13))
        #expect(history.entries.first.map(Self.images) == ["a v4", "b v1"])
        #expect(world.tables.revisions.count == 10)
    }

    @Test mutating func forgettingLaterRevisionsLeavesTheLastOneComplete() throws {
        for number in 1...3 { try deploy(["a": "v\(number)", "b": "v1"]) }
        var history = RevisionHistory(of: .stack("shop"), in: world.tables)
        history.forget(after: 1)
        try world.apply(history.changes(in: world.tables) { RevisionID(value: 1) })
        let stored = world.tables.revisions(of: .stack("shop"))
        // No later revision holds the unchanged services any more, so this one stores them.
        #expect(stored.map(\.number) == [1] && stored.first?.services.count == 2)
    }

    @Test mutating func serviceRevisionsAreRecordedWithEachChange() throws {
        var random = SeededRandom(seed: 1)
        func changes(_ world: World, _ change: (inout ServiceSpec) -> Void) throws -> [Change] {
            let service = try #require(world.tables.service(named: "web"))
            var spec = service.spec
            change(&spec)
            let updated = ServiceUpdates.updated(service, to: spec, now: world.now)
            return [.update(.service(updated), bySpec: true)]
                + RevisionHistory.changes(from: service, to: updated, in: world.tables, now: world.now) {
                    RevisionID(using: &random)
                }
        }
        let web = try world.service("web")
        try world.apply(try changes(world) { $0.mode = .replicated(2) })
        try world.apply(try changes(world) { $0.task.container.image = "v2" })
        // Neither a forced update nor a new password creates a revision.
        let forced = try changes(world) { $0.task.forceUpdate += 1 }
        #expect(forced.count == 1)
        let entries = RevisionHistory(of: try world.stored(web), in: world.tables).entries
        #expect(entries.map(\.number) == [1, 2, 3])
        #expect(entries.compactMap(\.services.first).map(\.mode) == [.replicated(1), .replicated(2), .replicated(2)])
        #expect(entries.compactMap(\.services.first?.task.container.image) == ["v1", "v1", "v2"])
    }

    /// The rollback's revision is stored only with the next change.
    @Test mutating func anAutomaticRollbacksRevisionIsDatedAtItsStart() throws {
        let web = try world.service("web")
        world.wait(.seconds(10))
        var times = [web.meta.createdAt, world.now]
        try change(web) { $0.task.container.image = "v2" }
        world.wait(.seconds(10))
        times.append(world.now)
        let failed = try world.stored(web)
        let restored = try ServiceUpdates.rolledBack(failed, in: world.tables, now: world.now, message: "failed")
        try world.apply([.update(.service(restored), bySpec: true)])
        world.wait(.seconds(10))
        var completed = try world.stored(web)
        completed.update?.state = .rollbackCompleted
        try world.apply([.update(.service(completed), bySpec: false)])
        let shown = RevisionHistory(of: try world.stored(web), in: world.tables)
        #expect(shown.entries.map(\.since) == times)
        world.wait(.seconds(8))
        times.append(world.now)
        try change(web) { $0.labels["tier"] = "front" }
        let stored = RevisionHistory(of: .service(web.id), in: world.tables)
        #expect(stored.entries.map(\.since) == times)
    }

    /// Updates the service as a user would, and records the revisions.
    private mutating func change(_ service: Service, _ change: (inout ServiceSpec) -> Void) throws {
        let former = try world.stored(service)
        var spec = former.spec
        change(&spec)
        let updated = ServiceUpdates.updated(former, to: spec, now: world.now)
        var random = random
        let revisions = RevisionHistory.changes(from: former, to: updated, in: world.tables, now: world.now) {
            RevisionID(using: &random)
        }
        self.random = random
        try world.apply([.update(.service(updated), bySpec: true)] + revisions)
    }

    // MARK: Rollbacks

    private mutating func rollBack(to number: UInt64, forgets: Bool = false) throws {
        let history = RevisionHistory(of: .stack("shop"), in: world.tables)
        let target = try #require(history.entries.first { $0.number == number })
        var id: UInt128 = 500
        let changes = try StackRollback.changes(
            of: "shop", to: target.services, forgets: forgets, message: "back", in: world.tables, now: world.now
        ) {
            id += 1
            return ServiceID(value: id)
        }
        try world.apply(changes)
    }

    @Test mutating func aStackRollbackRestoresAllItsServices() throws {
        try deploy(["a": "v1", "b": "v1", "same": "v1"])
        try deploy(["a": "v2", "c": "v1", "same": "v1"])
        let same = try #require(world.tables.service(named: "same"))
        try rollBack(to: 1)
        let services = world.tables.services(ofStack: "shop")
        #expect(services.map { "\($0.spec.name) \($0.spec.task.container.image)" } == ["a v1", "b v1", "same v1"])
        let a = try #require(services.first)
        #expect(a.update?.state == .rollbackStarted && a.update?.message == "back")
        #expect(a.previousSpec?.task.container.image == "v2")
        #expect(world.tables.services[same.id]?.meta.version == same.meta.version)
        try rollBack(to: 2, forgets: true)
        #expect(world.tables.service(named: "a")?.previousSpec == nil)
    }

    /// Nodes keep a removed service's anonymous volumes for a while.
    @Test mutating func aServiceRestoredByARollbackKeepsTheIDThatOwnsItsVolumes() throws {
        try deploy(["db": "v1", "web": "v1"])
        let db = try #require(world.tables.service(named: "db"))
        try deploy(["web": "v2"])
        let node = try #require(world.tables.nodes.sorted.first)
        var description = try #require(node.description)
        description.volumes = [
            NodeVolume(name: "x", usedAt: world.now, usedBy: "db.1", service: db.id),
            NodeVolume(name: "y", usedAt: world.now, usedBy: "db2.1", service: ServiceID(value: 99)),
        ]
        try world.apply([.observeNode(node.id, node.status, description)])
        try rollBack(to: 1)
        #expect(world.tables.service(named: "db")?.id == db.id)
    }

    /// The job may be a migration.
    @Test(arguments: [TaskState.complete, .failed, .running, nil])
    mutating func aStackRollbackDoesNotRerunAJob(end: TaskState?) throws {
        let job = try world.service("migrate", mode: .replicatedJob(completions: 1, concurrent: 1)) {
            $0.labels = [ClusterTask.stackLabel: "shop"]
            $0.task.restart.condition = .none
        }
        try world.settle(.jobs, .scheduling)
        try world.observe(try #require(world.active(job).first), .complete)
        try remember()
        try world.update(job) { $0.task.container.image = "v2" }
        try world.settle(.jobs, .scheduling)
        let second = try #require(world.active(job).first { $0.status.state == .assigned })
        if let end { try world.observe(second, end) }
        try remember()

        try rollBack(to: 1)
        try world.settle(.jobs, .scheduling)
        let back = try world.stored(job)
        #expect(back.spec.task.container.image == "v1")
        #expect(world.tables.tasks(of: job.id).count == 2, "no task is made for it")
        #expect(try world.stored(second).isActive == (end == .complete), "what still runs of the other spec ends")
        let progress = JobProgress(back, in: world.tables)
        #expect(progress.isOver && progress.failure == nil && progress.complete == (end == .complete ? 1 : 0))
        // The job does run again if a user forces it.
        try world.update(job) { $0.task.forceUpdate += 1 }
        try world.settle(.jobs)
        #expect(world.tables.tasks(of: job.id).map(\.spec.container.image).filter { $0 == "v1" }.count == 2)
    }

    /// A migration that other services wait for, as is common in compose files.
    @Test mutating func `A stack rollback does not rerun a completed one-shot service`() throws {
        let migration = try world.service("migrate") {
            $0.labels = [ClusterTask.stackLabel: "shop"]
            $0.task.restart.condition = .none
        }
        try world.settle(.replicas, .scheduling)
        try world.observe(try #require(world.active(migration).first), .complete)
        try remember()
        try world.update(migration) { $0.task.container.image = "v2" }
        try world.settle(.updates, .scheduling)
        try world.observe(try #require(world.active(migration).first { $0.status.state == .assigned }), .failed)
        try remember()

        try rollBack(to: 1)
        try world.settle(.updates, .replicas, .restarts, .scheduling)
        let active = world.active(migration)
        #expect(active.map(\.status.state) == [.complete] && active.map(\.spec.container.image) == ["v1"])
        #expect(try world.stored(migration).update?.state == .rollbackCompleted)
        #expect(world.tables.tasks(of: migration.id).allSatisfy { $0.status.state.isTerminal })
    }

    @Test(arguments: ["import", "postgres"])
    mutating func `A stack rollback reruns a database that has exited with 0, and no other listener`(program: String)
        throws
    {
        let service = try world.service("once") {
            $0.labels = [ClusterTask.stackLabel: "shop"]
            ($0.task.restart.condition, $0.task.container.command) = (.onFailure, [program])
        }
        try world.settle(.replicas, .scheduling)
        var status = TaskStatus(state: .complete, timestamp: world.now)
        status.container = ContainerStatus(containerID: String(repeating: "a", count: 64))
        status.container?.listeningPorts = [4040]
        try world.apply([.observeTask(try #require(world.active(service).first).id, status)])
        try remember()
        try world.update(service) { $0.task.container.image = "v2" }
        try world.settle(.updates, .scheduling)
        try world.observe(try #require(world.active(service).first { $0.status.state == .assigned }), .running)
        try remember()

        try rollBack(to: 1)
        #expect(world.active(service).map(\.status.state) == [program == "import" ? .complete : .running])
    }

    /// Runs the loops and agents once per simulated second.
    private mutating func run(seconds: Int) throws {
        for _ in 0..<seconds {
            try world.settle(.updates, .replicas, .restarts, .scheduling)
            try world.playAgents()
            world.wait(.seconds(1))
        }
    }

    /// The order also holds if the dependency goes through a migration that does not change.
    @Test(arguments: ["db", "migrate"])
    mutating func `Services roll back after their dependencies`(dependency: String) throws {
        let names = ["app", "db"]
        _ = try world.service("migrate") {
            $0.labels = [ClusterTask.stackLabel: "shop", ServiceSpec.dependenciesLabel: "db"]
        }
        let services = try names.map { name in
            try world.service(name) {
                $0.labels = [ClusterTask.stackLabel: "shop"]
                if name == "app" { $0.labels[ServiceSpec.dependenciesLabel] = dependency }
            }
        }
        func images(_ world: World) -> [[String]] {
            services.map { world.active($0).map(\.spec.container.image) }
        }
        try run(seconds: 3)
        try remember()
        for service in services { try world.update(service) { $0.task.container.image = "v2" } }
        try run(seconds: 20)
        #expect(images(world) == [["v2"], ["v2"]])
        try remember()

        try rollBack(to: 1)
        try world.settle(.updates, .replicas, .restarts, .scheduling)
        #expect(images(world).map { $0.sorted() } == [["v2"], ["v1", "v2"]])
        #expect(try world.stored(services[0]).update?.message == "rollback in progress: waiting for service db")
        try run(seconds: 20)
        #expect(images(world) == [["v1"], ["v1"]])
        #expect(try services.allSatisfy { try world.stored($0).update?.state == .rollbackCompleted })
    }

    @Test mutating func aTaskIsRestartedWhileItsRollbackAwaitsADependency() throws {
        let services: [Service] = try ["app", "db"].map { name in
            try world.service(name) {
                $0.labels = [ClusterTask.stackLabel: "shop", OwnLabel.undoesCrashes.name: "true"]
                if name == "app" { $0.labels[ServiceSpec.dependenciesLabel] = "db" }
            }
        }
        try run(seconds: 3)
        try remember()
        for service in services { try world.update(service) { $0.task.container.image = "v2" } }
        try run(seconds: 20)
        try remember()
        try rollBack(to: 1)
        try world.settle(.updates, .replicas, .restarts, .scheduling)
        let ended: ClusterTask = try #require(world.active(services[0]).first)
        try world.observe(ended, .failed)
        try world.settle(.restarts)
        let active: [ClusterTask] = world.active(services[0])
        #expect(active.count == 1 && active.first?.id != ended.id)
    }

    @Test mutating func aJobRecreatedByARollbackDoesNotStart() throws {
        let tidy = try world.service("tidy", mode: .globalJob) { $0.labels = [ClusterTask.stackLabel: "shop"] }
        #expect(tidy.job?.startedAt == world.now)
        try remember()
        try deploy(["a": "v1"])
        #expect(world.tables.service(named: "tidy") == nil)
        try rollBack(to: 1)
        let again = try #require(world.tables.service(named: "tidy"))
        #expect(again.job != nil && again.job?.startedAt == nil)
    }

    @Test mutating func aRemovedSecretRejectsTheRollbackUntilItIsRecreated() throws {
        let secret = Secret(id: SecretID(value: 7), name: "key", data: [1])
        try world.create(.secret(secret))
        try deploy(["a": "v1"])
        let a = try #require(world.tables.service(named: "a"))
        try world.update(a) {
            $0.task.container.secrets = [FileReference(id: secret.id, name: "key", target: "key")]
        }
        try remember()
        try deploy(["a": "v2"])
        try world.update(a) { $0.task.container.secrets = [] }
        try world.apply([.delete(.secret(secret.id), version: nil)])
        let failure = #expect(throws: Failure.self) { try rollBack(to: 2) }
        #expect(failure?.message == "the service a needs the secret key, which was removed since: nothing is changed")
        // A new secret with the same name replaces the removed one.
        try world.create(.secret(Secret(id: SecretID(value: 8), name: "key", data: [2])))
        try rollBack(to: 2)
        #expect(world.tables.service(named: "a")?.spec.task.container.secrets.map(\.id) == [SecretID(value: 8)])
    }

    @Test mutating func aRollbackIsRejectedIfAnotherServiceHasTakenTheName() throws {
        try deploy(["a": "v1", "b": "v1"])
        try deploy(["b": "v1"])
        let spec = ServiceSpec(name: "a", task: TaskSpec(container: ContainerSpec(image: "v1")))
        try world.create(.service(Service(id: ServiceID(value: 77), spec: spec)))
        let failure = #expect(throws: Failure.self) { try rollBack(to: 1) }
        #expect(failure?.message == "the stack shop had a service a, and another one has that name now")
    }
}

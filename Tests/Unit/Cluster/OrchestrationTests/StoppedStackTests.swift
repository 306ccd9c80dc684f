import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

@Suite struct StoppedStackTests {
    private var world: World

    init() throws {
        world = try World(nodes: 1)
        try world.create(.stack(StackRecord(id: StackID(value: 9), name: "shop")))
    }

    private mutating func add(_ key: String, after: String? = nil, _ change: (inout ServiceSpec) -> Void = { _ in })
        throws -> Service
    {
        var spec = ServiceSpec(
            name: "shop_\(key)", task: TaskSpec(container: ContainerSpec(image: "v1")), endpointMode: .dnsrr)
        spec.labels = [ClusterTask.stackLabel: "shop"]
        spec.task.container.labels = spec.labels
        spec.labels[ServiceSpec.dependenciesLabel] = after
        change(&spec)
        spec.adaptToJob()
        let service = ServiceUpdates.created(ServiceID(using: &world.random), spec, now: world.now)
        try world.create(.service(service))
        try settle()
        return service
    }

    private mutating func set(stopped: Bool) throws {
        var record = try #require(world.tables.stack(named: "shop"))
        (record.stoppedAt, record.startedAt) = stopped ? (world.now, nil) : (nil, world.now)
        try world.apply([.update(.stack(record), bySpec: false)])
        try settle()
    }

    private mutating func settle() throws { try world.settle(.replicas, .jobs, .restarts, .updates, .scheduling) }

    /// Reports the state for all tasks of the service that have not ended.
    private mutating func report(_ state: TaskState, of service: Service) throws {
        for task in world.tables.tasks(of: service.id) where !task.status.state.isTerminal {
            var status = TaskStatus(state: state, timestamp: world.now)
            status.isServing = state == .running
            try world.apply([.observeTask(task.id, status)])
        }
        try settle()
    }

    private func desired(_ services: Service...) -> [[TaskState]] {
        services.map { world.active($0).map(\.desiredState) }
    }

    @Test mutating func `Neither order waits without end`() throws {
        let (db, web) = (try add("db"), try add("web", after: "db"))
        for service in [db, web] { try report(.running, of: service) }
        try set(stopped: true)
        #expect(desired(db, web) == [[.running], []])
        world.wait(OrchestrationLimits.stopOrderTimeout)
        try settle()
        #expect(desired(db, web) == [[], []])

        for service in [db, web] { try report(.shutdown, of: service) }
        try set(stopped: false)
        #expect(desired(db, web) == [[.running], [.ready]])
        world.wait(OrchestrationLimits.dependencyTimeout)
        try settle()
        #expect(desired(db, web) == [[.running], [.running]])
    }

    @Test mutating func `Services in a cycle stop and start together`() throws {
        let (one, two) = (try add("one", after: "two"), try add("two", after: "one"))
        for service in [one, two] { try report(.running, of: service) }
        try set(stopped: true)
        #expect(desired(one, two) == [[], []])
        for service in [one, two] { try report(.shutdown, of: service) }
        try set(stopped: false)
        #expect(desired(one, two) == [[.running], [.running]])
    }

    @Test mutating func `A schedule's runs are neither continued nor made up for`() throws {
        let job = try add("report") {
            $0.mode = .replicatedJob(completions: 1, concurrent: 1)
            $0.labels[JobSchedule.Label.times.rawValue] = "* * * * *"
        }
        world.wait(.seconds(60))
        try settle()
        try report(.running, of: job)
        #expect(desired(job) == [[.running]])
        try set(stopped: true)
        try report(.shutdown, of: job)
        world.wait(.seconds(600))
        try settle()
        try set(stopped: false)
        #expect(try desired(job) == [[]] && world.stored(job).job?.setback == nil)
        world.wait(.seconds(60))
        try settle()
        #expect(desired(job) == [[.running]])
    }

    @Test mutating func `An update that a stop interrupts does not fail`() throws {
        let web = try add("web") { $0.update.failureAction = .rollback }
        try report(.running, of: web)
        try world.update(web) { $0.task.container.image = "v2" }
        try settle()
        try set(stopped: true)
        try report(.shutdown, of: web)
        world.wait(.seconds(3600))
        try settle()
        #expect(try world.stored(web).update?.state == .updating)
        try set(stopped: false)
        #expect(world.active(web).map(\.spec.container.image) == ["v2"])
    }

    @Test mutating func `Backups of a stopped stack need no command`() throws {
        let (repository, before) = (BackupPolicy.Label.repository.rawValue, BackupPolicy.Label.before.rawValue)
        let db = try add("db") {
            let volume = VolumeDefinition(labels: [repository: "/backups", before: "dump"])
            $0.task.container.mounts = [
                Mount(source: .volume(name: "data", copiesImageContent: true, definition: volume), target: "/data")
            ]
        }
        #expect(world.tables.backupLabels(of: db.spec)["data"]?[before] == "dump")
        try set(stopped: true)
        #expect(world.tables.backupLabels(of: db.spec) == ["data": [repository: "/backups"]])
    }
}

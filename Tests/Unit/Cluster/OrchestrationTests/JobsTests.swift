import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// Running, retrying and rerunning jobs.
@Suite struct JobsTests {
    private var world: World

    init() throws { world = try World(nodes: 2) }

    private mutating func settle() throws {
        try world.settle(.nodes, .replicas, .jobs, .restarts, .updates, .allocation, .scheduling, .reaping)
    }

    private func live(_ job: Service) -> [ClusterTask] { world.active(job).filter { !$0.status.state.isTerminal } }

    private func progress(_ job: Service) throws -> JobProgress {
        JobProgress(try world.stored(job), in: world.tables)
    }

    /// Ends the running tasks, and lets the waiting ones start.
    private mutating func end(_ job: Service, as state: TaskState, slots: Set<UInt64> = []) throws {
        for task in live(job) where slots.isEmpty || slots.contains(task.slot) {
            try world.observe(task, state, error: state == .failed ? "task: non-zero exit (1)" : "")
        }
        try settle()
    }

    @Test mutating func tasksRunWithinTheConcurrencyLimitUntilAllComplete() throws {
        let job = try world.service("job", mode: .replicatedJob(completions: 5, concurrent: 2))
        try settle()
        var started: [[String]] = []
        for _ in 0..<3 {
            started.append(live(job).map { String($0.name.dropLast($0.id.description.count + 1)) })
            #expect(live(job).allSatisfy { $0.status.state == .assigned && $0.desiredState == .running })
            #expect(try !progress(job).isOver)
            try end(job, as: .complete)
        }
        #expect(started == [["job.0", "job.1"], ["job.2", "job.3"], ["job.4"]])
        let progress = try progress(job)
        #expect(progress.complete == 5 && progress.isOver && progress.failure == nil)
        // Completed tasks are not rerun, under any leader.
        #expect(world.tables.tasks(of: job.id).count == 5)
        world.wait(.seconds(86_400))
        try settle()
        #expect(world.tables.tasks(of: job.id).count == 5)
    }

    @Test mutating func aFailedTaskIsTriedAgainAsItsPolicySays() throws {
        let job = try world.service("job", mode: .replicatedJob(completions: 2, concurrent: 1)) {
            $0.task.restart = RestartPolicy(condition: .onFailure, delay: .seconds(5), maxAttempts: 2)
        }
        try settle()
        for attempt in 1...3 {
            #expect(live(job).map(\.slot) == [1])
            try end(job, as: .failed)
            if attempt == 3 { break }
            #expect(live(job).map(\.desiredState) == [.ready])
            world.wait(.seconds(5))
            try settle()
            #expect(live(job).map(\.desiredState) == [.running])
        }
        // The failed slot does not block the other one.
        #expect(live(job).map(\.slot) == [2])
        #expect(try progress(job).failure?.slot == 1)
        #expect(try !progress(job).isOver)
        try end(job, as: .complete)
        let progress = try progress(job)
        #expect(progress.isOver && progress.complete == 1)
        let again = progress.resumed(try world.stored(job), now: world.now)
        try world.apply([.update(.service(again), bySpec: true)])
        try settle()
        #expect(live(job).map(\.slot) == [1])
        #expect(try self.progress(job).failure == nil)
    }

    @Test(arguments: [false, true]) mutating func aChangedJobRerunsEachSlotAfterItsOldTask(isForced: Bool) throws {
        let job = try world.service("job", mode: .replicatedJob(completions: 3, concurrent: 2))
        try settle()
        let old = live(job)
        try world.observe(old[0], .complete)
        try world.observe(old[1], .running)
        try world.update(job) { if isForced { $0.task.forceUpdate += 1 } else { $0.labels["a"] = "b" } }
        try settle()
        let new = live(job)
        #expect(new.map(\.slot) == [1, 2] && Set(new.map(\.id)).isDisjoint(with: old.map(\.id)))
        #expect(new.map(\.desiredState) == [.running, .ready], "the second one waits for the end of the first run's")
        #expect(try world.stored(old[1]).desiredState == .shutdown)
        try world.observe(old[1], .shutdown)
        try settle()
        #expect(live(job).map(\.desiredState) == [.running, .running])
        #expect(try progress(job).complete == 0)
    }

    @Test mutating func changingOnlyRegistryCredentialsDoesNotRerunAJob() throws {
        let job = try world.service("job", mode: .replicatedJob(completions: 1, concurrent: 1))
        try settle()
        try end(job, as: .complete)
        let before = try world.stored(job)
        try world.update(job) { $0.task.container.registryAuth = RegistryAuth(username: "a", password: "b") }
        #expect(try world.stored(job).taskVersion == before.taskVersion)
    }

    @Test mutating func aTaskOfALostNodeIsReplacedUnlessItsWorkIsDone() throws {
        let job = try world.service("job", mode: .replicatedJob(completions: 1, concurrent: 1))
        try settle()
        let first = try #require(live(job).first)
        try world.observe(first, .running)
        let node = try #require(first.nodeID.flatMap { world.tables.nodes[$0] })
        // The task is told to stop but still runs, so its successor waits.
        try world.update(node) { $0.spec.availability = .drain }
        try settle()
        let second = try #require(live(job).first)
        #expect(second.id != first.id && second.desiredState == .ready)
        // The task completed before it received the stop order.
        try world.observe(first, .complete)
        try settle()
        #expect(live(job).isEmpty)
        #expect(try world.stored(second).desiredState == .shutdown)
        #expect(try progress(job).complete == 1)
    }

    private mutating func hook() throws -> (job: Service, task: ClusterTask, node: Node) {
        let job = try world.service("web_pre-deploy", mode: .replicatedJob(completions: 1, concurrent: 1)) {
            ($0.labels[ServiceSpec.hookLabel], $0.task.restart) = ("web", RestartPolicy(condition: .none))
        }
        try settle()
        let task = try #require(live(job).first)
        return (job, task, try #require(task.nodeID.flatMap { world.tables.nodes[$0] }))
    }

    @Test mutating func aHookThatItsNodeHasNotPreparedGoesElsewhere() throws {
        let (job, first, node) = try hook()
        #expect(first.desiredState == .ready)
        try world.apply([.delete(.node(node.id), version: nil)])
        try settle()
        let second = try #require(live(job).first)
        #expect(second.nodeID != nil && second.nodeID != node.id)
        try world.observe(second, .ready)
        try settle()
        #expect(live(job).map(\.desiredState) == [.running])
    }

    @Test mutating func aHookThatMayHaveStartedIsNeverReplaced() throws {
        let (job, task, node) = try hook()
        try world.observe(task, .ready)
        try settle()
        try world.update(node) { $0.spec.availability = .drain }
        try settle()
        #expect(live(job).map(\.id) == [task.id])
        try world.apply([.delete(.node(node.id), version: nil)])
        try settle()
        #expect(world.tables.tasks(of: job.id).count == 1)
        #expect(try progress(job).failure?.status.error.contains("may have run") == true)
    }

    @Test mutating func aGlobalJobRunsOnceOnEachNodeThatWasThere() throws {
        let nodes = world.tables.nodes.sorted
        try world.update(nodes[1]) { $0.spec.availability = .pause }
        let job = try world.service("job", mode: .globalJob)
        try settle()
        #expect(live(job).map(\.nodeID) == [nodes[0].id])
        try end(job, as: .complete)
        #expect(try progress(job).isOver)
        // A node that was unavailable runs the job later; a node that joined afterwards does not.
        world.wait(.seconds(10))
        try world.node("n3")
        try world.update(nodes[1]) { $0.spec.availability = .active }
        try settle()
        #expect(live(job).map(\.nodeID) == [nodes[1].id])
        try end(job, as: .complete)
        #expect(try progress(job).complete == 2)
        try world.update(job) { $0.task.forceUpdate += 1 }
        try settle()
        #expect(live(job).count == 3)
    }

    /// The manager that admitted the node had a clock ahead of the manager that creates the job.
    @Test mutating func aGlobalJobIncludesANodeWhoseJoinTimeIsInTheFuture() throws {
        world.wait(.seconds(300))
        try world.node("n3")
        world.wait(.seconds(-300))
        let job = try world.service("job", mode: .globalJob)
        try settle()
        #expect(live(job).count == 3)
    }

    @Test mutating func theHistoryOfEarlierRunsIsLimited() throws {
        let job = try world.service("job", mode: .replicatedJob(completions: 2, concurrent: 2))
        for run in 1...8 {
            try settle()
            try end(job, as: .complete)
            #expect(world.tables.tasks(of: job.id).count == 2 * min(run, 6))
            try world.update(job) { $0.task.forceUpdate += 1 }
        }
    }

    @Test func invalidJobSpecsAreRejected() throws {
        var world = try World(nodes: 1)
        func refusal(_ mode: ServiceMode, _ labels: [String: String] = [:], existing: Service? = nil) -> String {
            var spec = ServiceSpec(name: "job", task: TaskSpec(container: ContainerSpec(image: "a")), mode: mode)
            spec.labels = labels
            do throws(Failure) {
                try ServiceValidation.validate(spec, existing: existing, in: world.tables)
                return ""
            } catch { return error.message }
        }
        #expect(refusal(.replicatedJob(completions: 1, concurrent: 1)) == "")
        #expect(refusal(.replicatedJob(completions: 1, concurrent: 0)).contains("is never done"))
        #expect(refusal(.replicatedJob(completions: 20_001, concurrent: 1)).contains("above the limit"))
        #expect(refusal(.globalJob, ["swarm.job.schedule": "never"]).contains("\"never\" is not a schedule"))
        #expect(
            refusal(.globalJob, ["swarm.job.schedule": "@daily", "swarm.job.history": "101"]).contains(
                "101 runs are above the limit of 100"))
        #expect(refusal(.global, ["swarm.job.schedule": "@daily"]).contains("which is for jobs, and the mode global"))
        let job = try world.service("job", mode: .globalJob)
        #expect(refusal(.global, existing: job) == "service mode change is not allowed")
    }
}

import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Jobs that run on a schedule.
@Suite struct JobScheduleTests {
    private var world: World
    private let job: Service

    /// Starts at 02:30, with a job that is due at 03:00.
    init() throws {
        world = try World(nodes: 1)
        world.now = try #require(Timestamp(rfc3339: "2026-01-01T02:30:00Z"))
        job = try world.service("backup", mode: .replicatedJob(completions: 1, concurrent: 1)) {
            $0.labels = ["swarm.job.schedule": "0 3 * * *"]
        }
    }

    private mutating func settle() throws { try world.settle(.nodes, .jobs, .allocation, .scheduling) }

    private mutating func set(_ concurrency: JobSchedule.Concurrency) throws {
        try world.update(job) { $0.labels["swarm.job.concurrency"] = concurrency.rawValue }
    }

    private mutating func wait(until time: String) throws {
        world.now = try #require(Timestamp(rfc3339: time))
        try settle()
    }

    private var live: [ClusterTask] { world.active(job).filter { !$0.status.state.isTerminal } }

    @Test mutating func aScheduledJobRunsOnceWhenDue() throws {
        let output = try world.run(.jobs)
        let due = try #require(Timestamp(rfc3339: "2026-01-01T03:00:00Z"))
        #expect(output == LoopOutput(wakeAt: due))
        try wait(until: "2026-01-01T03:00:00Z")
        let task = try #require(live.first)
        #expect(try world.stored(job).job?.startedAt == world.now)
        try world.observe(task, .complete)
        try settle()
        #expect(live.isEmpty)
        // A new leader, whose clock is a little behind.
        try wait(until: "2026-01-01T02:59:58Z")
        try wait(until: "2026-01-01T03:00:01Z")
        #expect(live.isEmpty)
        try wait(until: "2026-01-02T03:00:00Z")
        #expect(live.count == 1)
    }

    @Test mutating func eachRunIsStoppedAtItsOwnTimeout() throws {
        try set(.allow)
        try world.update(job) { $0.labels["swarm.job.timeout"] = "25h" }
        let expected = [("01T03:00:00", 1), ("02T03:00:00", 2), ("02T03:59:59", 2), ("02T04:00:00", 1)]
        for (time, count) in expected {
            try wait(until: "2026-01-\(time)Z")
            #expect(live.count == count, "\(time)")
        }
        #expect(try world.stored(job).job?.setback?.hasTimedOut == true)
        try world.observe(try #require(live.first), .complete)
        try settle()
        #expect(try world.stored(job).job?.setback == nil)
    }

    @Test mutating func missedRunsAreCoalescedIntoOne() throws {
        try wait(until: "2026-01-05T12:00:00Z")
        try world.observe(try #require(live.first), .complete)
        try settle()
        #expect(live.isEmpty)
        let next = try world.run(.jobs).wakeAt
        #expect(next == Timestamp(rfc3339: "2026-01-06T03:00:00Z"))
    }

    @Test mutating func aRunIsSkippedWhileThePreviousOneIsActive() throws {
        try wait(until: "2026-01-01T03:00:00Z")
        let first = try #require(live.first)
        try world.observe(first, .running)
        try wait(until: "2026-01-02T03:00:00Z")
        #expect(live.map(\.id) == [first.id])
        try world.observe(first, .complete)
        // The run is skipped, not postponed.
        try wait(until: "2026-01-02T04:00:00Z")
        #expect(live.isEmpty)
        try wait(until: "2026-01-03T03:00:00Z")
        #expect(live.count == 1)
    }

    @Test mutating func concurrencyReplaceStopsTheActiveRun() throws {
        try set(.replace)
        try wait(until: "2026-01-01T03:00:00Z")
        let first = try #require(live.first)
        try world.observe(first, .running)
        try wait(until: "2026-01-02T03:00:00Z")
        #expect(try world.stored(first).desiredState == .shutdown)
        #expect(live.map(\.desiredState) == [.ready])
        try world.observe(first, .shutdown)
        try settle()
        #expect(live.map(\.desiredState) == [.running])
    }

    @Test mutating func concurrencyAllowOverlapsRunsUpToALimit() throws {
        try set(.allow)
        for day in 10...25 {
            try wait(until: "2026-01-\(day)T03:00:00Z")
            for task in live where task.status.state < .running { try world.observe(task, .running) }
        }
        #expect(live.count == OrchestrationLimits.runsAtOnce)
        let oldest = try #require(live.min { $0.serviceVersion < $1.serviceVersion })
        // A failed task is retried as part of its original run.
        try world.observe(oldest, .failed)
        try settle()
        #expect(live.count == OrchestrationLimits.runsAtOnce)
        #expect(live.contains { $0.serviceVersion == oldest.serviceVersion && $0.id != oldest.id })
    }

    /// The stored state does not distinguish such a run from one that was stopped.
    @Test mutating func overlappingRunsGetNewTasksWhenTheirNodeIsDrained() throws {
        try set(.allow)
        var loop = JobsLoop { _ in .utc }
        func play() throws {
            for _ in 0..<4 {
                try world.run(.nodes)
                let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
                for transaction in output.transactions { try world.apply(transaction.changes) }
                for kind in [.allocation, .scheduling] as [ControlLoopKind] { try world.run(kind) }
            }
        }
        for day in 1...2 {
            world.now = try #require(Timestamp(rfc3339: "2026-01-0\(day)T03:00:00Z"))
            try play()
            for task in live where task.status.state < .running { try world.observe(task, .running) }
        }
        let runs = Set(live.map(\.serviceVersion))
        #expect(runs.count == 2)
        let former = live
        try world.update(try #require(world.tables.nodes.sorted.first)) { $0.spec.availability = .drain }
        try play()
        #expect(live.count == 2 && Set(live.map(\.serviceVersion)) == runs)
        #expect(Set(live.map(\.id)).isDisjoint(with: former.map(\.id)))
    }

    @Test mutating func aFinishedRunIsNotReopenedByASpecChange() throws {
        try wait(until: "2026-01-01T03:00:00Z")
        try world.observe(try #require(live.first), .complete)
        try settle()
        try world.update(job) { $0.mode = .replicatedJob(completions: 3, concurrent: 3) }
        try settle()
        #expect(live.isEmpty)
        try wait(until: "2026-01-02T03:00:00Z")
        #expect(live.map(\.slot) == [1, 2, 3])
    }

    @Test mutating func aRollbackStartsNoRun() throws {
        try world.update(job) { $0.task.forceUpdate += 1 }
        let run = try world.stored(job)
        let back = ServiceUpdates.returned(run, to: try #require(run.previousSpec), now: world.now)
        #expect(back.taskVersion == run.taskVersion && back.job == run.job)
    }

    @Test mutating func aChangeWaitsForTheScheduleAndForceDoesNot() throws {
        try world.update(job) { $0.task.container.image = "v2" }
        try settle()
        #expect(live.isEmpty)
        try world.update(job) { $0.task.forceUpdate += 1 }
        try settle()
        #expect(live.map(\.spec.container.image) == ["v2"])
        // Times before the schedule was changed do not trigger a run.
        try world.observe(live[0], .complete)
        world.now = try #require(Timestamp(rfc3339: "2026-01-01T05:00:00Z"))
        try world.update(job) { $0.labels["swarm.job.schedule"] = "0 4 * * *" }
        try settle()
        #expect(live.isEmpty)
    }

    /// Otherwise the next leader would start nothing until its own clock had caught up.
    @Test mutating func aPreviousLeadersFastClockDoesNotDelayRuns() throws {
        try wait(until: "2027-01-01T03:00:00Z")
        try world.observe(try #require(live.first), .complete)
        try wait(until: "2026-01-01T02:40:00Z")
        #expect(live.isEmpty)
        try wait(until: "2026-01-01T03:00:00Z")
        #expect(live.count == 1)
    }

    @Test mutating func aClockThatIsSetAfterTheBootStartsNoRun() throws {
        try wait(until: "2025-12-01T02:40:00Z")
        try wait(until: "2026-01-01T02:50:00Z")
        #expect(live.isEmpty)
        try wait(until: "2026-01-01T03:00:00Z")
        #expect(live.count == 1)
    }

    @Test mutating func anUnknownTimeZoneIsReported() throws {
        try world.update(job) { $0.labels["swarm.job.timezone"] = "Europe/Berlin" }
        func run(_ zones: @escaping TimeZones) throws {
            var loop = JobsLoop(zones: zones)
            for _ in 0..<3 {
                let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
                for transaction in output.transactions { try world.apply(transaction.changes) }
            }
        }
        world.now = try #require(Timestamp(rfc3339: "2026-01-01T03:30:00Z"))
        try run { _ in nil }
        #expect(try world.stored(job).job?.obstacle.contains("the time zone Europe/Berlin") == true)
        #expect(live.isEmpty)
        // 03:00 in Berlin was half an hour before the service was created.
        let berlin = try #require(TimeZoneRules(rule: "CET-1"))
        try run { $0 == "Europe/Berlin" ? berlin : nil }
        #expect(try world.stored(job).job?.obstacle == "")
        #expect(live.isEmpty)
        world.now = try #require(Timestamp(rfc3339: "2026-01-02T02:00:00Z"))
        try run { $0 == "Europe/Berlin" ? berlin : nil }
        #expect(live.count == 1)
    }
}

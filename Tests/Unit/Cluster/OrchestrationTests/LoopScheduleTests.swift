import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

@Suite struct LoopScheduleTests {
    private var world: World
    private var schedule = LoopSchedule(hostRoutes: [], mtu: 1398)
    private var instant = Instant(nanoseconds: 1_000_000_000)

    /// Creates a service without tasks, which gives the Replicas loop work.
    init() throws {
        world = try World(nodes: 1)
        try world.service(mode: .replicated(2))
    }

    private mutating func work() -> LoopSchedule.Work? {
        schedule.work(world.tables, now: world.now, instant: instant, random: &world.random)
    }

    /// Applies the work's transactions and notifies the loops.
    private mutating func make(_ work: LoopSchedule.Work) throws {
        for transaction in work.transactions { schedule.onChanges(try world.apply(transaction.changes)) }
        schedule.onOutcomes(of: work, refused: 0, at: instant)
    }

    @Test mutating func nothingIsRunOutsideAPass() {
        #expect(work() == nil)
    }

    /// Otherwise a loop would see the state without those transactions, and create the tasks again.
    @Test mutating func noLoopRunsWhileTransactionsAreInFlight() throws {
        schedule.beginPass()
        let tasks = try #require(work())
        #expect(tasks.kind == .replicas && schedule.isUnderWay)
        try world.service("other", mode: .replicated(1))
        schedule.onChanges(nil)
        schedule.beginPass()
        #expect(work() == nil)
        try make(tasks)
        // The pass resumes after the loop at which it stopped.
        #expect(try #require(work()).kind == .scheduling)
    }

    /// A network's MTU cannot change once it is allocated.
    @Test mutating func networksWaitUntilTheMTUIsKnown() throws {
        schedule.give(mtu: nil)
        for (id, options) in [(21, [:]), (22, [NetworkSpec.mtuOption: "1200"])] as [(UInt128, [String: String])] {
            var spec = NetworkSpec(name: "n\(id)")
            spec.driverOptions = options
            try world.create(.network(Network(id: NetworkID(value: id), spec: spec)))
        }
        let before = try settledMTUs()
        #expect(before == [nil, 1_200])
        schedule.give(mtu: 1_350)
        let after = try settledMTUs()
        #expect(after == [1_350, 1_200])
    }

    private mutating func settledMTUs() throws -> [UInt16?] {
        for _ in 0..<5 {
            schedule.beginPass()
            while let work = work() { try make(work) }
        }
        return [21, 22].map { world.tables.networks[NetworkID(value: $0)]?.allocation?.mtu }
    }

    /// Otherwise a loop's wake-up would come a day late.
    @Test mutating func r27ABackwardClockJumpTriggersAFullScan() throws {
        for _ in 0..<5 {
            schedule.beginPass()
            while let work = work() { try make(work) }
        }
        try world.service("unseen", mode: .replicated(1))
        schedule.beginPass()
        #expect(work() == nil)
        world.wait(.seconds(-86_400))
        schedule.beginPass()
        #expect(try #require(work()).kind == .replicas)
    }

    @Test mutating func loopsConvergeAndThenRunOnlyAfterAChange() throws {
        var kinds: [ControlLoopKind] = []
        for _ in 0..<5 {
            schedule.beginPass()
            while let work = work() {
                kinds.append(work.kind)
                try make(work)
            }
        }
        #expect(kinds == [.replicas, .scheduling])
        #expect(world.tables.tasks.sorted.allSatisfy { $0.nodeID != nil })
        // No loop runs without a change notification; otherwise it would see this service.
        try world.service("unseen", mode: .replicated(1))
        schedule.beginPass()
        #expect(work() == nil)
        schedule.onChanges(nil)
        schedule.beginPass()
        #expect(try #require(work()).kind == .replicas)
    }

    /// Another loop's change may have caused the rejection, so the first retries are immediate.
    @Test mutating func aLoopBacksOffAfterRepeatedRejections() throws {
        let (gaps, refusals) = try attempts(12) { $0.transactions.count }
        #expect(gaps == [0, 0, 100, 200, 400, 800, 1600, 3200, 6400, 6400, 6400].map(Duration.milliseconds))
        #expect(refusals == Array(1...12))
        // One success resets the backoff.
        instant = instant + .seconds(10)
        #expect(try attempts(1) { _ in 0 }.refusals == [0])
        schedule.onChanges(nil)
        #expect(try attempts(3) { $0.transactions.count }.gaps == [.zero, .zero])
    }

    /// If part of the work was applied, the next run has less to do.
    @Test mutating func aLoopThatMakesProgressDoesNotBackOff() throws {
        // Too much for a single transaction.
        try world.service("large", mode: .replicated(400)) {
            $0.task.container.labels = ["text": String(repeating: "x", count: 10_000)]
        }
        let (gaps, refusals) = try attempts(8) { $0.transactions.count - 1 }
        #expect(gaps.allSatisfy { $0 == .zero } && refusals == Array(1...8))
    }

    /// Runs the Replicas loop `count` times, applying nothing and reporting `refused` transactions as rejected. Returns
    /// the intervals between the runs, and the schedule's counts of consecutive rejections.
    private mutating func attempts(
        _ count: Int, refused: (LoopSchedule.Work) -> Int
    ) throws -> (gaps: [Duration], refusals: [Int]) {
        var times: [Instant] = []
        var refusals: [Int] = []
        for _ in 0..<1_000 where times.count < count {
            schedule.beginPass()
            guard let work = work() else {
                instant = instant + .milliseconds(50)
                continue
            }
            #expect(work.kind == .replicas)
            times.append(instant)
            refusals.append(schedule.onOutcomes(of: work, refused: refused(work), at: instant))
        }
        try #require(times.count == count)
        return (zip(times.dropFirst(), times).map { $0 - $1 }, refusals)
    }
}

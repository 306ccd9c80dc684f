import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct AutoscalingTests {
    private static let loops: [ControlLoopKind] = [.replicas, .allocation, .scheduling, .reaping]
    private static let half: Int64 = 500_000_000

    private var world: World
    private var loop = AutoscalingLoop()

    init() throws {
        world = try World()
        try world.node("n1", cpus: 64)
    }

    /// Creates a service with a target of half a CPU per task.
    private mutating func web(_ replicas: UInt64, most: Int = 10, change: (inout ServiceSpec) -> Void = { _ in }) throws
        -> Service
    {
        try world.service("web", mode: .replicated(replicas)) {
            $0.task.limits.nanoCPUs = 2 * Self.half
            $0.labels = [
                AutoscaleRule.Label.maximum.name: "\(most)", AutoscaleRule.Label.cpu.name: "50%",
                AutoscaleRule.Label.downAfter.name: "5m",
            ]
            change(&$0)
        }
    }

    private func replicas(_ service: Service) throws -> UInt64 {
        guard case .replicated(let count) = try world.stored(service).spec.mode else { return 0 }
        return count
    }

    /// Advances by 15 seconds, in which each task uses `nanoCPUs`.
    private mutating func pass(_ service: Service, using nanoCPUs: Int64?) throws {
        world.wait(.seconds(15))
        let node = world.nodeIDs[0]
        if let nanoCPUs {
            let tasks = world.active(service).filter { $0.status.state == .running }
            loop.take(
                [node: tasks.map { TaskUsage(task: $0.id, nanoCPUs: nanoCPUs, memoryBytes: 0) }], at: world.now)
        }
        let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        for transaction in output.transactions { try world.apply(transaction.changes) }
        for _ in 0..<3 { for kind in Self.loops { try world.run(kind) } }
        try world.playAgents()
    }

    private mutating func pass(_ service: Service, using nanoCPUs: Int64?, times: Int) throws -> [UInt64] {
        var seen: [UInt64] = []
        for _ in 0..<times {
            try pass(service, using: nanoCPUs)
            let count = try replicas(service)
            if seen.last != count { seen.append(count) }
        }
        return seen
    }

    @Test mutating func scalingUpIsImmediateAndScalingDownWaitsForTheWindow() throws {
        let web = try web(2)
        // Usage during a program's startup is ignored.
        #expect(try pass(web, using: 2 * Self.half, times: 2) == [2])
        #expect(try pass(web, using: 2 * Self.half, times: 1) == [4])
        let status = try #require(try world.stored(web).autoscale)
        #expect(status.asked == 2 && status.changedAt == world.now)
        #expect(
            status.message
                == "from 2 to 4 replicas: its tasks use 1.00 processors each, the target is 0.50 processors")
        // Scaling down waits the full five minutes.
        #expect(try pass(web, using: 0, times: 20) == [4])
        #expect(try pass(web, using: 0, times: 10) == [2, 1])
        #expect(try world.stored(web).autoscale?.asked == 2)
        #expect(world.active(web).count == 1)
    }

    /// A new leader has no usage history.
    @Test mutating func aNewLeaderWaitsAFullWindowBeforeScalingDown() throws {
        let web = try web(8)
        #expect(try pass(web, using: 0, times: 19) == [8])
        loop = AutoscalingLoop()
        #expect(try pass(web, using: 0, times: 20) == [8])
        #expect(try pass(web, using: 0, times: 3) == [8, 4, 2])
    }

    @Test mutating func replicasDoNotChangeWithoutUsageReports() throws {
        let web = try web(3)
        #expect(try pass(web, using: nil, times: 40) == [3])
        #expect(try pass(web, using: 0, times: 4) == [3])
        // The node stops reporting, and its last report expires.
        #expect(try pass(web, using: nil, times: 40) == [3])
    }

    @Test mutating func boundsApplyImmediatelyAndZeroReplicasStayZero() throws {
        let web = try web(1) { $0.labels[AutoscaleRule.Label.minimum.name] = "3" }
        #expect(try pass(web, using: nil, times: 1) == [3])
        #expect(try world.stored(web).autoscale?.message == "from 1 to 3 replicas: the service must have at least 3")
        try world.update(web) { $0.labels[AutoscaleRule.Label.maximum.name] = "4" }
        try world.update(web) { $0.mode = .replicated(9) }
        #expect(try pass(web, using: nil, times: 1) == [4])
        try world.update(web) { $0.mode = .replicated(0) }
        #expect(try world.stored(web).autoscale == nil)
        #expect(try pass(web, using: nil, times: 3) == [0])
    }

    /// Rolling back the image does not roll back the load.
    @Test mutating func aRollbackKeepsTheAutoscaledReplicaCount() throws {
        let web = try web(2)
        try world.update(web) { $0.task.container.image = "v2" }
        var scaled = try world.stored(web)
        scaled.spec.mode = .replicated(7)
        scaled.autoscale = AutoscaleStatus(asked: 2, changedAt: world.now, message: "")
        #expect(scaled.spec.isSameRevision(as: try world.stored(web).spec))
        let previous = try #require(scaled.previousSpec)
        let returned = ServiceUpdates.returned(scaled, to: previous, now: world.now)
        #expect(returned.spec.task.container.image == "v1" && returned.spec.mode == .replicated(7))
        #expect(returned.autoscale != nil)
        scaled.spec.mode = .replicated(0)
        #expect(!scaled.spec.isSameRevision(as: previous))
        #expect(ServiceUpdates.returned(scaled, to: previous, now: world.now).spec.mode == .replicated(2))
        var plain = previous
        plain.labels = [:]
        #expect(ServiceUpdates.returned(returned, to: plain, now: world.now).autoscale == nil)
    }

    @Test mutating func invalidAutoscaleLabelsAreRejected() throws {
        let web = try web(2)
        func refusal(_ change: (inout ServiceSpec) -> Void, existing: Service? = nil) -> String {
            var spec = web.spec
            if existing == nil { spec.name = "other" }
            change(&spec)
            do throws(Failure) {
                try ServiceValidation.validate(spec, existing: existing, in: world.tables)
                return ""
            } catch { return error.message }
        }
        #expect(refusal { _ in } == "")
        #expect(refusal { $0.labels["swarm.autoscale.cpus"] = "1" }.contains("swarm.autoscale.cpus is not known"))
        #expect(refusal { $0.labels["swarm.autoscale.max"] = nil }.contains("max is missing"))
        #expect(refusal { $0.labels["swarm.autoscale.min"] = "11" }.contains("10 is below min, which is 11"))
        #expect(refusal { $0.labels["swarm.autoscale.cpu"] = nil }.contains("cpu, memory or requests is missing"))
        #expect(refusal { $0.labels["swarm.autoscale.cpu"] = "91%" }.contains("above 90% of the tasks' limit"))
        #expect(refusal { $0.labels["swarm.autoscale.memory"] = "80" }.contains("neither a percentage"))
        #expect(refusal { $0.labels["swarm.autoscale.down-after"] = "2h" }.contains("at most 1h"))
        #expect(refusal { $0.task.limits.nanoCPUs = 0 }.contains("neither a limit nor a reservation of processors"))
        #expect(
            refusal {
                $0.task.limits.nanoCPUs = 0
                $0.labels["swarm.autoscale.cpu"] = "70"
            }.contains("no node has 70 processors"))
        #expect(refusal { $0.mode = .global }.contains("no effect on a service of the mode global"))
        #expect(refusal { $0.mode = .replicated(11) }.contains("it has 1 to 10 replicas, or 0 while it is stopped"))
        #expect(refusal { $0.mode = .replicated(0) } == "")
        #expect(refusal({ $0.mode = .replicated(11) }, existing: web).contains("not 11"))
        // The replica count is adjusted automatically.
        #expect(refusal({ $0.labels["swarm.autoscale.min"] = "3" }, existing: web) == "")
    }
}

/// Properties of an autoscaling decision that hold for any input.
@Suite struct AutoscaleDecisionTests {
    private static func rule(cpu: String? = "0.5", memory: String? = nil) throws -> AutoscaleRule {
        var labels = [AutoscaleRule.Label.maximum.name: "1000"]
        labels[AutoscaleRule.Label.cpu.name] = cpu
        labels[AutoscaleRule.Label.memory.name] = memory
        return try #require(try AutoscaleRule(labels: labels, task: TaskSpec(container: ContainerSpec(image: "a"))))
    }

    @Test(arguments: 0..<200 as Range<UInt64>) func theRecommendationIsSufficientAndMinimal(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let rule = try Self.rule()
        let target = Double(try #require(rule.nanoCPUs))
        let current = UInt64.random(in: 1...40, using: &random)
        let busiest = Int64.random(in: 1...2_000_000_000, using: &random)
        var used = (0..<current).map { _ in
            AutoscaleRecommendation.Use(nanoCPUs: .random(in: 0...busiest, using: &random), memoryBytes: 0)
        }
        let sum = used.reduce(0.0) { $0 + Double($1.nanoCPUs) }
        let wish = try #require(AutoscaleRecommendation(rule, current: current, used: used))
        if wish.replicas == current {
            // The usage is within the tolerance, or rounds up to the current count.
            #expect(sum <= target * Double(current) * 1.1001)
            #expect(sum >= target * Double(current) * 0.8999 || (sum / target).rounded(.up) == Double(current))
        } else {
            #expect(sum <= target * Double(wish.replicas))
            #expect(wish.replicas == 0 || sum > target * Double(wish.replicas - 1))
        }
        // More work never asks for fewer tasks.
        let index = Int.random(in: 0..<used.count, using: &random)
        used[index].nanoCPUs += .random(in: 0...1_000_000_000, using: &random)
        let more = try #require(AutoscaleRecommendation(rule, current: current, used: used))
        #expect(more.replicas >= min(wish.replicas, current))
        // Tasks without usage data cause no scale-up, and do not count as idle.
        let some = Array(used.prefix(Int.random(in: 1...used.count, using: &random)))
        let partly = try #require(AutoscaleRecommendation(rule, current: current, used: some))
        let known = some.reduce(0.0) { $0 + Double($1.nanoCPUs) } / target
        #expect(partly.replicas <= max(current, UInt64(known.rounded(.up))))
        #expect(partly.replicas >= min(current, UInt64(used.count - some.count)))
    }

    @Test func theLargerOfTheCPUAndMemoryRecommendationsWins() throws {
        let rule = try Self.rule(memory: "100M")
        let used = [AutoscaleRecommendation.Use(nanoCPUs: 100_000_000, memoryBytes: 300 << 20)]
        let wish = try #require(AutoscaleRecommendation(rule, current: 1, used: used))
        #expect(wish.replicas == 3 && wish.reason == "its tasks use 300 MiB each, the target is 100 MiB")
        #expect(AutoscaleRecommendation(rule, current: 1, used: [])?.replicas == 1)
    }

    @Test(arguments: 0..<100 as Range<UInt64>) func scalingStepsAreBoundedAndConverge(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let wanted = UInt64.random(in: 0...20_000, using: &random)
        var count = UInt64.random(in: 1...20_000, using: &random)
        var steps = 0
        while count != wanted, steps < 30 {
            let next = AutoscaleRecommendation.step(from: count, toward: wanted)
            #expect(next > count ? next <= max(2 * count, count + 4) : next * 2 >= count)
            #expect(next > count ? next <= wanted : next >= wanted)
            if count == 1, wanted == 0 { break }
            count = next
            steps += 1
        }
        #expect(count == wanted || count == 1, "\(wanted)")
    }

    /// Compares the window with a list of all recommendations.
    @Test(arguments: 0..<100 as Range<UInt64>) func theWindowReturnsTheHighestRecommendation(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var window = AutoscaleWindow()
        var all: [(at: Timestamp, replicas: UInt64)] = []
        var now = Timestamp(nanoseconds: 1_000_000_000_000)
        let length = Duration.seconds(Int.random(in: 0...60, using: &random))
        for _ in 0..<100 {
            now = now + .seconds(Int.random(in: 0...10, using: &random))
            let wish = UInt64.random(in: 1...20, using: &random)
            window.note(wish, at: now)
            all.append((now, wish))
            let expected = all.filter { $0.at + length >= now }.map(\.replicas).max()
            #expect(window.highest(of: length, until: now) == expected)
        }
        // The clock is set back by an hour.
        now = now - .seconds(3600)
        #expect(window.highest(of: length, until: now) != nil)
        window.note(1, at: now + length + .seconds(1))
        #expect(window.highest(of: length, until: now + length + .seconds(1)) == 1)
    }
}

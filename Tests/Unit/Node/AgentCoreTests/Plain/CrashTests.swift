import AgentCore
import Primitives
import Testing

/// Guarantees to users that hold even if the daemon or the machine crashes between any two steps.
@Suite struct CrashTests {
    @Test(arguments: 0..<8)
    func acknowledgedRequestsSurviveCrashes(_ batch: UInt64) throws {
        for seed in batch * 50..<batch * 50 + 50 {
            var world = World(seed: seed)
            for _ in 0..<200 { world.step() }
            let rests = world.calmDown()
            try #require(rests, "seed \(seed) does not come to rest")
            let running = Set(world.machine.filter { $0.value == nil }.keys)
            #expect(running == Set(world.engine.all.filter { $0.phase == .running }.map(\.record.id)), "seed \(seed)")
            #expect(Set(world.disk.keys) == Set(world.engine.all.map(\.record.id)), "seed \(seed)")
            #expect(Set(world.machine.keys).isSubset(of: world.disk.keys), "a leftover; seed \(seed)")
            #expect(Set(world.engine.all.map(\.record.name)).count == world.engine.all.count, "names; seed \(seed)")
            for (id, expectation) in world.expected.sorted(by: { $0.key < $1.key }) where !expectation.isUnsure {
                check(id, expectation, in: world, seed)
            }
        }
    }

    private func check(_ id: ContainerID, _ expected: World.Expectation, in world: World, _ seed: UInt64) {
        guard let (rule, isRemovedAtEnd) = world.rules[id] else { return }
        let hasEnded = world.ownEnds[id] != nil || expected.reboots > 0
        let isRunning: Bool
        switch (expected.answered, rule) {
        case (.create, _): isRunning = false
        case (.start, .no), (.restart, .no): isRunning = !hasEnded
        case (.start, .onFailure), (.restart, .onFailure): isRunning = world.ownEnds[id] != 0
        case (.start, _), (.restart, _): isRunning = true
        case (_, .always): isRunning = expected.daemonStarts > 0
        case (_, _): isRunning = false
        }
        let isGone = isRemovedAtEnd && !isRunning && (expected.answered != .create || expected.daemonStarts > 0)
        #expect((world.engine[id] == nil) == isGone, "seed \(seed), \(expected), \(rule)")
        #expect((world.engine[id]?.phase == .running) == isRunning, "seed \(seed), \(expected), \(rule)")
    }
}

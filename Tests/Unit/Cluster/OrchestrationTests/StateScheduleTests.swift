import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Recovering

@Suite struct StateScheduleTests {
    private var world: World
    private var schedule = StateSchedule()

    /// Begins with a state that has just been saved.
    init() throws {
        world = try World(nodes: 1)
        var kit = RecoveryKit.blank
        kit.savedSettings = world.tables.settingsHash
        kit.status = BackupStatus(savedAt: world.now, dueAt: world.now + StateSchedule.interval)
        try change { $0.kit = kit }
        schedule.onAttempted(now: Instant(nanoseconds: 0))
    }

    private mutating func change(_ body: (inout Cluster) -> Void) throws {
        var cluster = try #require(world.tables.cluster)
        body(&cluster)
        try world.apply([.update(.cluster(cluster), bySpec: false)])
    }

    private mutating func expect(dueAt due: [Int], among seconds: [Int]) {
        var found: [Int] = []
        for second in seconds {
            let time = Duration.seconds(second)
            if schedule.isDue(world.tables, now: Instant(nanoseconds: 0) + time, wallClock: world.now + time) {
                found.append(second)
            }
        }
        #expect(found == due)
    }

    @Test mutating func anUnchangedStateIsSavedDaily() { expect(dueAt: [86_400], among: [60, 63, 86_399, 86_400]) }

    @Test mutating func aChangeIsSavedOnceItRests() throws {
        try world.service()
        expect(dueAt: [63], among: [60, 63])
    }

    @Test mutating func aFailureIsRetriedAfterAPause() throws {
        try change { $0.kit?.status.fault = "unreachable" }
        expect(dueAt: [300], among: [60, 299, 300])
    }

    @Test mutating func aDrillSavesNothing() throws {
        var recovery = KitRecovery()
        recovery.isDrill = true
        try change { $0.recovery = recovery }
        expect(dueAt: [], among: [60, 63, 86_400])
    }
}

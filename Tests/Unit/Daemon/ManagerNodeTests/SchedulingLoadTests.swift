import LinuxSystem
import Testing

@testable import ManagerNode

@Suite struct SchedulingLoadTests {
    private let limit = ManagerLimits.batchSchedulingThreshold

    @Test func manyConcurrentWritesSelectBatchSchedulingWithHysteresis() {
        var crowd = SchedulingLoad()
        crowd.onBatch(underWay: limit)
        #expect(crowd.look() == .batch)
        // Hysteresis: the policy stays `batch` down to half of the limit.
        crowd.onBatch(underWay: limit / 2)
        #expect(crowd.look() == nil)
        crowd.onBatch(underWay: limit / 2 - 1)
        #expect(crowd.look() == .normal)
    }

    @Test func aSingleWriterNeverSelectsBatchScheduling() {
        var crowd = SchedulingLoad()
        for _ in 0..<100 { crowd.onBatch(underWay: 1) }
        #expect(crowd.look() == nil)
    }

    @Test func batchSchedulingEndsWhenWritesStop() {
        var crowd = SchedulingLoad()
        crowd.onBatch(underWay: 10 * limit)
        #expect(crowd.look() == .batch)
        #expect(crowd.look() == .normal)
        #expect(crowd.look() == nil)
    }

    /// A peak is forgotten after two calls of `look`, once the other writers are gone.
    @Test func theBatchTargetIsHalfTheRecentPeakOfConcurrentWrites() {
        var crowd = SchedulingLoad()
        #expect(crowd.company == 0)
        crowd.onBatch(underWay: 1)
        #expect(crowd.company == 1)
        crowd.onBatch(underWay: 64)
        crowd.onBatch(underWay: 31)
        #expect(crowd.company == 32)
        _ = crowd.look()
        #expect(crowd.company == 32)
        crowd.onBatch(underWay: 3)
        _ = crowd.look()
        #expect(crowd.company == 2)
    }
}

import ClusterModel
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct FreezeBudgetTests {
    private var budget = FreezeBudget()
    private var now = Instant(nanoseconds: 1_000_000_000)

    /// Freezes, and advances to the next refresh. Returns the seconds until then.
    @discardableResult
    private mutating func freeze(_ milliseconds: Int, interval: Int = 10) -> Int {
        budget.note(now..<now + .milliseconds(milliseconds), readsWholeFiles: true, interval: .seconds(interval))
        var seconds = interval
        while !budget.allowsFreeze(at: now + .seconds(seconds)) { seconds += 1 }
        now = now + .seconds(seconds)
        return seconds
    }

    @Test mutating func longFreezesTakeATenthOfTheTime() {
        let pauses = [3000, 3000, 3000, 10_000, 3_600_000, 10].map { freeze($0) }
        #expect(pauses == [20, 30, 30, 100, 100, 10])
    }

    @Test mutating func oneSlowFreezeChangesNothing() {
        for milliseconds in [10, 900, 10, 10] {
            let pause = freeze(milliseconds, interval: 1)
            #expect(pause == 1 && budget.cost == nil)
        }
    }

    @Test mutating func shortFreezesAreReportedOnceTheyPostponeRefreshes() {
        let pauses = (0..<12).map { _ in freeze(300, interval: 1) }
        #expect(pauses.last == 3 && budget.cost?.duration == .milliseconds(300))
    }

    @Test mutating func theReportIsSteady() {
        let reported = [600, 600, 700, 450, 2000, 10, 10].map { milliseconds -> Int64 in
            freeze(milliseconds)
            return budget.cost?.duration.wholeMilliseconds ?? 0
        }
        #expect(reported == [0, 600, 600, 600, 2000, 2000, 0])
    }

    @Test mutating func aRequestGetsOneFreezeAtOnce() {
        let end = now + .seconds(6)
        budget.note(now + .seconds(1)..<end, readsWholeFiles: true, interval: .seconds(1))
        #expect(budget.allowsFreeze(at: end, request: end) && !budget.allowsFreeze(at: end, request: now))
    }
}

@Suite struct ChangeSpoolTests {
    @Test func batchesBeyondTheMemoryGoToAFileInOrder() throws {
        let path = "/var/tmp/change-spool-\(UInt64.random(in: .min ... .max))"
        defer { try? File.removeTree(path) }
        let spool = ChangeSpool(in: VolumeFolders(path: path), memoryBytes: 3)
        try spool.append([1, 2])
        #expect(!File.exists(path))
        for batch: [UInt8] in [[3, 4], [5]] { try spool.append(batch) }
        var batches: [[UInt8]] = []
        try spool.read { batches.append($0) }
        #expect(batches == [[1, 2], [3, 4], [5]])
        spool.discard()
        #expect(try File.names(in: path) == [])
    }
}

import Primitives
import Testing

@testable import ManagerCore

@Suite struct SnapshotPaceTests {
    /// Ten thousand configs of 500 KB would be 5 GB, on the disk and in memory.
    @Test func fewLargeEntriesAreDueForASnapshotToo() {
        #expect(!SnapshotPace().isDue(entries: 9_999, bytes: 200 << 20, lastSnapshot: 0))
        #expect(SnapshotPace().isDue(entries: 10_000, bytes: 1, lastSnapshot: 0))
        #expect(!SnapshotPace().isDue(entries: 20_000, bytes: 19, lastSnapshot: 10))
        #expect(SnapshotPace().isDue(entries: 20_000, bytes: 20, lastSnapshot: 10))
        #expect(SnapshotPace().isDue(entries: 600, bytes: 256 << 20, lastSnapshot: 0))
        // Otherwise a growing state would be rewritten after every 256 MiB of log.
        #expect(!SnapshotPace().isDue(entries: 20_000, bytes: 256 << 20, lastSnapshot: 1 << 30))
        #expect(SnapshotPace().isDue(entries: 20_000, bytes: 1 << 30, lastSnapshot: 1 << 30))
    }

    @Test func fewerEntriesAreRetainedAfterASnapshotIfTheyAreLarge() {
        #expect(SnapshotPace().kept(entries: 10_000, bytes: 10_000 * 1_200) == 500)
        #expect(SnapshotPace().kept(entries: 256, bytes: 256 << 20) == 32)
        #expect(SnapshotPace().kept(entries: 5, bytes: 0) == 500)
        #expect(SnapshotPace().kept(entries: 0, bytes: 0) == 500)
    }

    @Test func aFailedSnapshotIsRetriedWithExponentialBackoff() {
        var pace = SnapshotPace()
        var now = Instant(nanoseconds: 5)
        #expect(pace.allows(now))
        var rests: [Duration] = []
        for _ in 0..<8 {
            let rest = pace.onFailure(now)
            let end = now + rest
            #expect(!pace.allows(Instant(nanoseconds: end.nanoseconds - 1)) && pace.allows(end))
            rests.append(rest)
            now = end
        }
        #expect(rests == [30, 60, 120, 240, 480, 960, 960, 960].map(Duration.seconds))
        pace.onSuccess()
        #expect(pace.onFailure(now) == .seconds(30))
    }
}

import Dockerfile
import EnginePorts
import ImageAPI
import Primitives
import Testing

@Suite struct BuildCacheRetentionTests {
    /// Five records of 10 bytes, from least to most recently used.
    private static let records = (1...5).map { number in
        BuildCacheRecord(
            id: "\(number)", kind: .step, text: "", sizeBytes: 10, created: .zero,
            lastUsed: Timestamp(nanoseconds: Int64(number)), uses: 1, isInUse: false, isShared: false)
    }

    @Test(arguments: [
        (BuildCacheRetention(), 0), (BuildCacheRetention(reserved: 20), 2), (BuildCacheRetention(maximum: 35), 3),
        (BuildCacheRetention(maximum: 1_000), 5), (BuildCacheRetention(free: 100), 5),
        (BuildCacheRetention(free: 115), 3),
        (BuildCacheRetention(reserved: 40, free: 1_000), 4),
        (BuildCacheRetention(reserved: 10, maximum: 20, free: 101), 2),
    ])
    func keepsTheMostRecentlyUsedRecordsWithinTheLimits(_ room: BuildCacheRetention, _ count: Int) {
        let kept = room.kept(of: Self.records, diskFree: 100)
        #expect(kept == Set(Self.records.suffix(count).map(\.id)))
    }
}

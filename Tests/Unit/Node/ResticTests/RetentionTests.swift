import ClusterModel
import Primitives
import Testing

@testable import Restic

@Suite struct RetentionTests {
    private static let created = "2025-01-01T00:00:00.123456789Z"
    private static let scheduled = #""volume=data","scheduled""#

    /// A scheduled snapshot whose id is its time.
    private func entry(_ time: String, tags: String = #"\#(scheduled),"created=\#(created)""#) -> String {
        #"{"id":"\#(time)","time":"\#(time):00:00Z","hostname":"n1","tags":[\#(tags)]}"#
    }

    private func expired(_ keep: String, _ entries: [String]) throws -> [String] {
        let policy = try #require(try BackupPolicy(labels: ["swarm.backup": "/x", "swarm.backup.keep": keep]))
        let retention = Retention(
            rules: policy.keep, volume: "data", host: "n1", created: try #require(Timestamp(rfc3339: Self.created)))
        let listing = try SnapshotListing([Array("[\(entries.joined(separator: ","))]".utf8)])
        return retention.expired(in: listing, now: try #require(Timestamp(rfc3339: "2026-06-01T00:00:00Z")))
    }

    @Test func statesExpireOnlyWithinTheirLineage() throws {
        let start = try #require(Timestamp(rfc3339: "2026-06-01T00:00:00Z"))
        // State 0 is the last of its day, and state 1 is another cluster's.
        let states = (0..<14).map { number -> StateSnapshot in
            var state = StateSnapshot(kit: "k", sequence: UInt64(number), lineage: number == 1 ? 8 : 7, bytes: 0)
            (state.id, state.time) = ("\(number)", start + Duration.seconds(number - 1))
            return state
        }
        #expect(states.expired(of: 7, now: start + Duration.seconds(60)) == ["2", "3"])
    }

    /// 2026-03-02 is a Monday.
    private static let times = [
        "2025-12-30T03", "2025-12-31T03", "2026-02-28T03", "2026-03-01T03", "2026-03-01T23", "2026-03-02T00",
        "2026-03-02T03",
    ]

    @Test(arguments: [
        ("2", [5, 6]), ("3h", [4, 5, 6]), ("3d", [2, 4, 6]), ("3w", [1, 4, 6]), ("2m", [2, 6]), ("9y", [1, 6]),
        ("2d 2y", [1, 4, 6]),
    ])
    func rulesKeepTheLastBackupOfEachPeriod(keep: String, kept: [Int]) throws {
        let removed = try expired(keep, Self.times.map { entry($0) })
        #expect(Self.times.indices.filter { !removed.contains(Self.times[$0]) } == kept)
    }

    @Test func aBackupFromTheFutureDoesNotPushOutTheNewest() throws {
        let entries = ["2026-03-01T03", "2026-03-02T03", "2036-01-01T03"].map { entry($0) }
        #expect(try expired("1", entries) == ["2026-03-01T03"])
    }

    @Test func eachFormerFolderOfAPathKeepsItsLastBackupUpToALimit() throws {
        func backups(_ folders: [Int]) -> [String] {
            folders.enumerated().map { index, folder in
                let tags = #"\#(Self.scheduled),"created=\#(Self.created)","folder=\#(folder)""#
                return entry("2026-03-\(10 + index)T03", tags: tags)
            }
        }
        #expect(try expired("1", backups([1, 1, 2, 2])) == ["2026-03-10T03", "2026-03-12T03"])
        #expect(try expired("1", backups(Array(0...Retention.formerFolders + 1))) == ["2026-03-10T03"])
    }

    /// The clocks were such that the other volume's backup lies between this one's.
    @Test(arguments: ["", #","created=2025-01-01T00:00:00Z""#])
    func aNewVolumeDoesNotPushOutTheBackupsOfAFormerOne(tag: String) throws {
        let former = entry("2026-03-02T10", tags: Self.scheduled + tag)
        #expect(try expired("7d", [entry("2026-03-02T03"), former, entry("2026-03-02T11")]) == ["2026-03-02T03"])
    }

    /// The identity, size and sequence number of three backups, and those that `keep: 1` removes.
    @Test(
        arguments: [
            ([0, 1, 1], [9, 9, 9], [1, 2, 3], [0, 1]), ([2, 1, 1], [9, 9, 9], [1, 2, 3], [1]),
            ([0, 2, 1], [9, 9, 9], [1, 2, 3], []), ([1, 1, 1], [9, 0, 0], [1, 2, 3], [1]),
            ([1, 1, 1], [9, 9, 9], [3, 1, 2], [1]),
        ] as [([UInt64], [UInt64], [UInt64], [Int])])
    func otherLineagesAndTheLastDataStay(lineages: [UInt64], bytes: [UInt64], order: [UInt64], removed: [Int]) throws {
        func identity(_ id: UInt64) -> VolumeIdentity? { id == 0 ? nil : .init(lineage: LineageID(value: UInt128(id))) }
        var listing = try SnapshotListing([])
        listing.snapshots = lineages.indices.map { index in
            var tags = SnapshotTags(volume: "data", isScheduled: true, created: .zero)
            (tags.identity, tags.bytes, tags.sequence) = (identity(lineages[index]), bytes[index], order[index])
            return ResticSnapshot(id: "\(index)", time: .zero + .seconds(index), host: "n1", tags: tags)
        }
        let policy = try #require(try BackupPolicy(labels: ["swarm.backup": "/x", "swarm.backup.keep": "1"]))
        let retention = Retention(rules: policy.keep, volume: "data", host: "n1", created: .zero, identity: identity(1))
        #expect(retention.expired(in: listing, now: .zero + .seconds(9)) == removed.map { "\($0)" })
    }

    @Test func aBackupFromTheFutureIsNotTheLastOne() throws {
        let entries = ["2026-03-02T03", "2036-01-01T03"].map { entry($0) }
        let listing = try SnapshotListing([Array("[\(entries.joined(separator: ","))]".utf8)])
        let now = try #require(Timestamp(rfc3339: "2026-06-01T00:00:00Z"))
        #expect(listing.snapshots.last(of: "n1", until: now)?.id == "2026-03-02T03")
    }

    @Test func aTentativeSnapshotIsNoBackupAndPushesOutNone() throws {
        let tags: String = #""tentative=data","scheduled","live","created=\#(Self.created)""#
        let entries: [String] = [entry("2026-03-01T03"), entry("2026-03-02T03", tags: tags)]
        #expect(try expired("1", entries).isEmpty)
        let listing: SnapshotListing = try SnapshotListing([Array("[\(entries.joined(separator: ","))]".utf8)])
        #expect(listing.snapshots.map(\.id) == ["2026-03-01T03"])
        #expect(listing.tentative.map(\.id) == ["2026-03-02T03"])
    }

    @Test func anotherNodesTentativeSnapshotIsAbandonedOnlyWhenItIsOld() {
        var snapshot: ResticSnapshot = .init(id: "a", time: .zero, host: "n1", tags: SnapshotTags(volume: "data"))
        let own: NodeID = NodeID(value: 1)
        let other: NodeID = NodeID(value: 2)
        snapshot.tags.node = own
        let last: Timestamp = Timestamp.zero + ResticLimits.tentativeLifetime
        let later: Timestamp = last + Duration.seconds(1)
        #expect(!snapshot.isAbandoned(seenFrom: own, now: later))
        snapshot.tags.isTentative = true
        #expect(snapshot.isAbandoned(seenFrom: own, now: last))
        #expect(!snapshot.isAbandoned(seenFrom: other, now: last))
        #expect(snapshot.isAbandoned(seenFrom: other, now: later))
    }

    @Test func aDiscardedBackupIsNotCountedAndItsMarkerOutlivesIt() throws {
        let (good, marker) = (entry("2026-03-01T03"), entry("2026-03-02T04", tags: #""discards=2026-03-02""#))
        #expect(try expired("1", [good, entry("2026-03-02T03"), marker]) == ["2026-03-02T03"])
        #expect(try expired("1", [good, marker]) == ["2026-03-02T04"])
        #expect(try expired("1", [good, entry("2026-03-02T04", tags: #""discards=""#)]).isEmpty)
    }
}

import Primitives
import Testing

@testable import DurableLog

@Suite struct SegmentedLogTests {
    private func entry(_ index: UInt64, _ text: String = "x") -> StoredEntry {
        StoredEntry(index: index, term: 1, kind: 0, data: Array(text.utf8))
    }

    private func open(
        _ files: TornFiles, segmentBytes: Int = LogLimits.segmentBytes
    ) throws(Failure) -> (log: SegmentedLog<TornFiles>, recovered: ReadLog) {
        try ReadLog.open(files, LogSizes(segmentBytes: segmentBytes))
    }

    @Test func crc32cMatchesTheStandardTestVectors() {
        #expect(CRC32C.checksum(Array("123456789".utf8)) == 0xe306_9283)
        // RFC 3720 B.4
        #expect(CRC32C.checksum([UInt8](repeating: 0, count: 32)) == 0x8a91_36aa)
        #expect(CRC32C.checksum([UInt8](repeating: 0xff, count: 32)) == 0x62a8_ab43)
        #expect(CRC32C.checksum((0..<32).map(UInt8.init)) == 0x46dd_794e)
    }

    @Test func crc32cMatchesItsDefinitionAtEveryLengthAndAlignment() {
        var random = SeededRandom(seed: 1)
        let bytes = (0..<100).map { _ in UInt8.random(in: .min ... .max, using: &random) }
        for start in 0..<8 {
            var crc = UInt32.max
            for end in start..<bytes.count {
                crc ^= UInt32(bytes[end])
                for _ in 0..<8 { crc = crc & 1 == 1 ? crc >> 1 ^ 0x82f6_3b78 : crc >> 1 }
                #expect(CRC32C.checksum(bytes[start...end]) == ~crc)
            }
        }
    }

    @Test func entriesAndHardStateSurviveAReopen() throws {
        let files = TornFiles()
        var (log, empty) = try open(files)
        #expect(empty.entries.isEmpty && empty.hardState == nil)
        let state = StoredHardState(term: 3, vote: 7, commit: 1)
        try log.append(LogBatch(hardState: state, entries: [entry(1), entry(2), entry(3)]))
        try log.append(LogBatch(truncatesFrom: 2, entries: [entry(2, "new")]))
        let (_, recovered) = try open(files)
        #expect(recovered.hardState == state)
        #expect(recovered.entries == [entry(1), entry(2, "new")])
    }

    @Test func aTornTailIsCutWhicheverSectorsAreMissing() throws {
        let files = TornFiles()
        var (log, _) = try open(files)
        try log.append(LogBatch(entries: [entry(1)]))
        let name = try #require(try files.list().first)
        let whole = try files.read(name)
        try log.append(LogBatch(entries: [entry(2, "second"), entry(3, String(repeating: "third", count: 300))]))
        let longer = try files.read(name)
        let end = try #require(longer.lastIndex { $0 != 0 }) + 1
        let start = try #require(whole.lastIndex { $0 != 0 }) + 1
        let sectors = TornFiles.sectors(of: start..<end)
        try #require(sectors.count == 4)
        for missing in 1..<(1 << sectors.count) {
            let torn = TornFiles([name: longer])
            for (number, sector) in sectors.enumerated() where missing >> number & 1 == 1 {
                for offset in sector { torn.files[name]?.bytes[offset] = 0 }
            }
            var (again, recovered) = try open(torn)
            // The whole batch is discarded, even if one of its entries is complete.
            #expect(recovered.entries == [entry(1)])
            // The log continues from there.
            try again.append(LogBatch(entries: [entry(2, "after")]))
            #expect(try open(torn).recovered.entries == [entry(1), entry(2, "after")])
        }
    }

    @Test func damageBeforeALaterWriteIsRefusedWithFileAndOffset() throws {
        let files = TornFiles()
        var (log, _) = try open(files)
        for index in 1...3 { try log.append(LogBatch(entries: [entry(UInt64(index))])) }
        let name = try #require(try files.list().first)
        files.files[name]?.bytes[Segment.headerBytes + 60] ^= 1
        do {
            _ = try open(files)
            Issue.record("damage was not found")
        } catch {
            #expect(error.code == .dataLoss)
            #expect(error.message.contains("raft/\(name) is damaged at byte \(Segment.headerBytes),"))
            #expect(
                error.message.contains("`swarmctl join --renew TOKEN`") && error.message.contains("`swarmctl restore"))
        }
    }

    @Test(arguments: [(2, "start the release that wrote it"), (9, "upgrade it")])
    func anotherFormatIsRefusedNamingBothVersions(version: UInt8, remedy: String) throws {
        for name in ["log-", "snapshot-"] {
            let files = TornFiles()
            var (log, _) = try open(files)
            try log.saveSnapshot(StoredSnapshot(index: 4, term: 1, metadata: [1], bytes: [2, 3]))
            let file = try #require(try files.list().first { $0.hasPrefix(name) })
            files.files[file]?.bytes[9] = version
            let failure = #expect(throws: Failure.self) { _ = try open(files) }
            #expect(failure?.code == .failedPrecondition)
            let text = "raft/\(file) has format version \(version), this swarmd reads version 3: \(remedy)"
            #expect(failure?.message.hasPrefix(text) == true)
        }
    }

    /// A power failure may interrupt the creation of a segment. Damage to a once-complete header is an error.
    @Test func onlyASegmentThatHoldsNothingMayLackItsHeader() throws {
        let files = TornFiles()
        var (log, _) = try open(files, segmentBytes: 100)
        for index in 1...2 { try log.append(LogBatch(entries: [entry(UInt64(index), "an entry of some length")])) }
        let names = try files.list()
        let last = try #require(names.last)
        let whole = try files.read(last)
        #expect(names.count == 2)
        for byte in 0..<Segment.headerBytes {
            for value in [0, whole[byte] ^ 0x55] where value != whole[byte] {
                files.files[last]?.bytes = whole
                files.files[last]?.bytes[byte] = value
                let failure = #expect(throws: Failure.self) { _ = try open(files) }
                let isVersion = byte == 8 || byte == 9
                #expect(failure?.code == (isVersion ? .failedPrecondition : .dataLoss))
                #expect(try files.list() == names)
            }
        }
        for cut in 0..<Segment.headerBytes {
            let torn = Array(whole[..<cut]) + [UInt8](repeating: 0, count: 200)
            let first = try #require(names.first)
            let again = TornFiles([first: try files.read(first), last: torn])
            var (log, recovered) = try open(again, segmentBytes: 100)
            #expect(recovered.entries.map(\.index) == [1])
            try log.append(LogBatch(entries: [entry(2)]))
            #expect(try open(again).recovered.entries.last == entry(2))
        }
    }

    /// A killed process leaves unsynced data in the page cache, and the next process treats what it reads as durable.
    @Test(arguments: 0..<30) func dataRecoveredAfterAKillSurvivesAPowerCut(operations: Int) throws {
        for seed in 0..<8 {
            var random = SeededRandom(seed: UInt64(seed))
            let files = TornFiles()
            files.operationsLeft = operations
            do {
                var (log, _) = try open(files, segmentBytes: 200)
                for index in 1...UInt64(4) {
                    try log.append(LogBatch(entries: [entry(index, "an entry of some length")]))
                    try log.saveSnapshot(StoredSnapshot(index: index, term: 1, metadata: [], bytes: [7]))
                }
            } catch { #expect(error.message == "power lost") }
            files.operationsLeft = nil
            let found = try open(files, segmentBytes: 200).recovered
            let survivor = files.afterPowerCut(random: &random)
            let again = try open(survivor, segmentBytes: 200).recovered
            #expect(again.entries == found.entries && again.snapshot == found.snapshot)
        }
    }

    @Test func segmentsRollAndAreRemovedAfterASnapshot() throws {
        let files = TornFiles()
        var (log, _) = try open(files)
        let big = String(repeating: "b", count: 3 << 20)
        try log.append(LogBatch(hardState: StoredHardState(term: 5, vote: 1, commit: 0)))
        for index in 1...6 { try log.append(LogBatch(entries: [entry(UInt64(index), big)])) }
        #expect(try files.list().count == 3)
        try log.saveSnapshot(StoredSnapshot(index: 4, term: 1, metadata: [1], bytes: [2, 3]))
        try log.compact(through: 4)
        let (_, recovered) = try open(files)
        #expect(recovered.entries.map(\.index) == [5, 6])
        #expect(recovered.hardState?.term == 5)
        #expect(recovered.snapshot == StoredSnapshot(index: 4, term: 1, metadata: [1], bytes: [2, 3]))
    }

    /// The snapshot's writer may have failed before it created the file.
    @Test func thePartialFileOfAFailedSnapshotIsRemoved() throws {
        let files = TornFiles()
        var (log, _) = try open(files)
        try log.append(LogBatch(entries: [entry(1)]))
        let before = try files.list().sorted()
        try log.discardSnapshot(index: 1, term: 1)
        var aside = log.asideSnapshot(index: 1, term: 1, metadata: [])
        files.operationsLeft = 2
        #expect(throws: Failure.self) { try aside.write([[1, 2, 3]]) }
        files.operationsLeft = nil
        #expect(try files.list().count == before.count + 1)
        try log.discardSnapshot(index: 1, term: 1)
        #expect(try files.list().sorted() == before)
    }

    /// R25: loses power at each operation between a snapshot's first byte and the removal of the last segment that it
    /// covers.
    @Test(arguments: 0..<30) func r25ACrashBetweenSnapshotAndCompactionLosesNothing(operations: Int) throws {
        var random = SeededRandom(seed: UInt64(operations))
        let files = TornFiles()
        var (log, _) = try open(files, segmentBytes: 300)
        let entries = (1...UInt64(12)).map { entry($0, "entry \($0)") }
        for entry in entries { try log.append(LogBatch(entries: [entry])) }
        let segments = try files.list().count
        files.operationsLeft = operations
        let snapshot = StoredSnapshot(index: 9, term: 1, metadata: [1], bytes: [2, 3])
        do {
            try log.saveSnapshot(snapshot)
            try log.compact(through: 9)
        } catch { #expect(error.message == "power lost") }
        let survivor = files.afterPowerCut(random: &random)
        var (again, recovered) = try open(survivor, segmentBytes: 300)
        #expect(recovered.snapshot == nil || recovered.snapshot == snapshot)
        let behind = recovered.snapshot == nil ? 0 : 9
        #expect(recovered.entries.suffix(12 - behind) == entries.suffix(12 - behind))
        // Complete the interrupted work.
        try again.saveSnapshot(snapshot)
        try again.compact(through: 9)
        let last = try open(survivor, segmentBytes: 300).recovered
        #expect(last.entries.suffix(3) == entries.suffix(3))
        #expect(segments > 3)
    }

    /// Loses power at the N-th operation, for every N. All acknowledged writes must be recovered.
    @Test(arguments: 0..<60) func acknowledgedWritesSurviveAPowerCut(operations: Int) throws {
        var random = SeededRandom(seed: UInt64(operations))
        let files = TornFiles()
        files.operationsLeft = operations
        var acknowledged: [StoredEntry] = []
        var acknowledgedState: StoredHardState?
        var snapshotIndex: UInt64 = 0
        do {
            var (log, _) = try open(files)
            for index in 1...UInt64(20) {
                let state = StoredHardState(term: index, vote: 1, commit: index)
                try log.append(LogBatch(hardState: state, entries: [entry(index, "entry \(index)")]))
                acknowledged.append(entry(index, "entry \(index)"))
                acknowledgedState = state
                if index % 8 == 0 {
                    try log.saveSnapshot(StoredSnapshot(index: index, term: 1, metadata: [], bytes: [7]))
                    snapshotIndex = index
                }
            }
        } catch { #expect(error.message == "power lost") }
        let (_, recovered) = try open(files.afterPowerCut(random: &random))
        #expect(recovered.entries.starts(with: acknowledged))
        #expect(recovered.entries.count <= acknowledged.count + 1)
        #expect((recovered.hardState?.term ?? 0) >= (acknowledgedState?.term ?? 0))
        #expect((recovered.snapshot?.index ?? 0) >= snapshotIndex)
    }

    /// The member exits and restarts, then the power fails. The entries that it read in between have been acknowledged.
    @Test func entriesRecoveredAfterAFailedSyncAreMadeDurable() throws {
        for isFirst in [true, false] {
            let files = TornFiles()
            var (log, _) = try open(files)
            if !isFirst { try log.append(LogBatch(entries: [entry(1)])) }
            files.failsNextSync = true
            let next: UInt64 = isFirst ? 1 : 2
            #expect(throws: Failure.self) { try log.append(LogBatch(entries: [entry(next, "acknowledged")])) }
            let found = try open(files).recovered.entries
            #expect(found.last == entry(next, "acknowledged"))
            var random = SeededRandom(seed: 1)
            #expect(try open(files.afterPowerCut(random: &random, sectors: 0)).recovered.entries == found)
        }
    }

    /// Otherwise the member could vote twice and lose acknowledged entries.
    @Test func aSnapshotWithoutItsLogIsRejectedAsDataLoss() throws {
        let files = TornFiles()
        var (log, _) = try open(files)
        try log.append(LogBatch(entries: [entry(1)]))
        try log.saveSnapshot(StoredSnapshot(index: 1, term: 1, metadata: [1], bytes: [2, 3]))
        for name in try files.list() where name.hasPrefix("log-") { try files.remove(name) }
        let failure = #expect(throws: Failure.self) { _ = try open(files) }
        #expect(failure?.code == .dataLoss && failure?.message.contains("`swarmctl join --renew TOKEN`") == true)
    }
}

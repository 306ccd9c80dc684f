import ClusterModel
import Primitives
import Testing

@testable import Simulation

/// Each test begins with a database that has written three times on node 1.
@Suite final class DataCheckerTests {
    private let coverage = CoverageCounter()
    private var checker = DataChecker()
    private var lastTask = 0

    init() throws { try start(on: 1, data(3)) }

    /// The first writes to a volume, one per microsecond.
    private func data(_ count: Int, createdAt time: Microseconds = 0) -> WriteHistory {
        let writes = (0...count).map { WriteHistory.Write(number: time + $0, time: time + $0) }
        return WriteHistory(origin: writes[0], writes: Array(writes.dropFirst()))
    }

    private func writer(
        on node: UInt128, _ content: WriteHistory, isServer: Bool = true, isReported: Bool = true,
        isRemoved: Bool = false
    ) -> DataChecker.Writer {
        lastTask += 1
        let (task, origin) = (TaskID(value: UInt128(lastTask)), data(0).origin)
        checker.note(
            .init(time: lastTask, reported: isReported ? [origin] : [], removed: isRemoved ? [origin] : []), of: task)
        return .init(task: task, database: "db", isServer: isServer, node: NodeID(value: node), content: content)
    }

    private func start(on node: UInt128, _ content: WriteHistory, isReported: Bool = true, isRemoved: Bool = false)
        throws
    {
        let writer = writer(on: node, content, isReported: isReported, isRemoved: isRemoved)
        try checker.checkStart(of: writer, coverage)
    }

    /// One element for each time that a known fault was counted.
    private var known: [KnownFault] { KnownFault.allCases.flatMap { repeatElement($0, count: coverage.value[$0]) } }

    @Test func emptyOlderAndBranchedDataAreRefused() throws {
        var branch = data(2)
        branch.writes += data(5, createdAt: 50).writes
        for content in [data(0, createdAt: 100), data(0), data(2), branch] {
            #expect(throws: Violation.self) { try self.start(on: 1, content) }
            #expect(throws: Violation.self) { try self.start(on: 2, content) }
        }
        try start(on: 2, data(3))
    }

    @Test func anOfferHoldsOnceAndOnlyForItsData() throws {
        checker.note(.restored(data(1)), to: "db", at: 10)
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(2)) }
        try start(on: 2, data(1))
        let grown = writer(on: 2, data(2))
        checker.noteWrite(of: grown)
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(1)) }
        checker.note(.empty, to: "db", at: 100)
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(0, createdAt: 99)) }
        try start(on: 2, data(0, createdAt: 100))
        #expect(known.isEmpty)
    }

    @Test(arguments: [true, false]) func anOfferExpiresWithTheStartOfALaterTask(isLater: Bool) throws {
        checker.note(.copy(data(1)), to: "db", at: isLater ? 1 : 10)
        try start(on: 1, data(3))
        try start(on: 2, data(1))
        #expect(known == (isLater ? [.startOnExpiredOffer] : []))
    }

    @Test func anAnnouncementIsAKnownFaultOnlyForItsDataAndTheNextStart() throws {
        checker.note(.copy(data(2)), to: "db", at: 1, as: .startOnAnnouncedData)
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(1)) }
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(0, createdAt: 100)) }
        try start(on: 2, data(3))
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(2)) }
        checker.note(.copy(data(2)), to: "db", at: 1, as: .startOnAnnouncedData)
        try start(on: 2, data(2))
        checker.note(.empty, to: "db", at: 1, as: .startOnAnnouncedData)
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(1)) }
        try start(on: 2, data(0, createdAt: 100))
        #expect(known == [.startOnAnnouncedData, .startOnAnnouncedData])
    }

    @Test(arguments: [true, false]) func leavingRemovedOrUnreportedDataIsAKnownFault(isRemoved: Bool) throws {
        try start(on: 2, data(2, createdAt: 100), isReported: isRemoved, isRemoved: isRemoved)
        #expect(checker.content(of: "db") == data(2, createdAt: 100))
        #expect(known == [isRemoved ? .startAfterRemoval : .startBeforeReport])
    }

    @Test func noRemovalExcusesAStartWithoutProtectedData() throws {
        let (next, origin) = (writer(on: 2, data(0, createdAt: 100)), data(0).origin)
        checker.note(.init(time: lastTask, reported: [origin], removed: [origin], protected: [origin]), of: next.task)
        checker.note(.empty, to: "db", at: 1, as: .startOnAnnouncedData)
        #expect(throws: Violation.self) { try self.checker.checkStart(of: next, self.coverage) }
    }

    @Test func aSecondWriterOnUnrelatedDataIsAKnownFault() throws {
        let first = writer(on: 1, data(3))
        let second = writer(on: 2, data(0, createdAt: 100))
        try checker.checkAlone(second, among: [first, second], coverage)
        #expect(known == [.writersOfUnrelatedData])
    }

    @Test func aRestoreIsAKnownFaultOnlyForTheDataOfNodesThatItsBackupLacks() throws {
        checker.gaps.joined = [NodeID(value: 3)]
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(2)) }
        checker.gaps.joined = [NodeID(value: 1)]
        try start(on: 2, data(2))
        #expect(known == [.nodeUnknownToBackup])
    }

    @Test func aReturnToDataThatARestoreHasOverlookedIsAKnownFault() throws {
        checker.gaps.overlooked["other"] = [NodeID(value: 2)]
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(2)) }
        checker.gaps.overlooked["db"] = [NodeID(value: 2)]
        try start(on: 2, data(2))
        #expect(known == [.nodeDownInBackup])
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(1)) }
    }

    @Test func aWriterFromAfterTheBackupExplainsASecondOneOnlyWhileNothingGuardsIt() {
        var first = writer(on: 1, data(3))
        let (near, far) = (writer(on: 1, data(3)), writer(on: 2, data(3)))
        let gaps = BackupGaps(started: [first.task])
        #expect(gaps.fault(of: far, nextTo: first) == nil)
        first.desiredState = nil
        #expect(gaps.fault(of: near, nextTo: first) == nil)
        #expect(gaps.fault(of: far, nextTo: first) == .writerStartedSinceBackup)
        first.desiredState = .preparing
        #expect(gaps.fault(of: near, nextTo: first) == .writerStartedSinceBackup)
        #expect(BackupGaps().fault(of: near, nextTo: first) == nil)
    }

    @Test func aSecondWriterIsRefusedUnlessAnOperatorVouchedForItsEnd() throws {
        let first = writer(on: 1, data(3))
        func check(on node: UInt128, isServer: Bool) throws {
            let second = writer(on: node, data(3), isServer: isServer)
            try checker.checkAlone(second, among: [first, second], coverage)
        }
        try check(on: 1, isServer: false)
        #expect(throws: Violation.self) { try check(on: 2, isServer: false) }
        #expect(throws: Violation.self) { try check(on: 2, isServer: true) }
        checker.noteOverruling(of: first.node, for: "db", at: 100)
        try check(on: 2, isServer: true)
        #expect(throws: Violation.self) { try check(on: 1, isServer: true) }
    }

    @Test func theNewestCopyAndTheLastButOneMustStay() throws {
        func remove(leaving others: [[Int]], needsCopy: Bool) throws {
            try checker.checkRemoval(
                of: data(2), at: "db", others: others.map { $0.map { data($0) } }, needsCopy: needsCopy, coverage)
        }
        #expect(throws: Violation.self) { try remove(leaving: [[1], [1]], needsCopy: false) }
        try remove(leaving: [[3]], needsCopy: false)
        #expect(throws: Violation.self) { try remove(leaving: [[3, 3], []], needsCopy: true) }
        try remove(leaving: [[3], [2]], needsCopy: true)
    }

    @Test func onlyATakeoverAfterALossMayLackWrites() throws {
        for handover in [
            DataChecker.Handover.move(of: data(3)), .afterOrderlyEnd(at: 3), .takeover(dataTime: 3),
        ] {
            #expect(throws: Violation.self) {
                try self.checker.check(handover, of: "db", to: self.data(2), at: 9, self.coverage)
            }
        }
        try checker.check(.takeover(dataTime: 2), of: "db", to: data(2), at: 9, coverage)
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(1)) }
        try start(on: 2, data(2))
    }
}

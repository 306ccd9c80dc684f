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

    /// - Parameter holders: the nodes whose disks have the database's writes when the task is placed.
    private func writer(
        on node: UInt128, _ content: WriteHistory, isServer: Bool = true, service: UInt128 = 1, holders: [UInt128] = [1]
    ) -> DataChecker.Writer {
        lastTask += 1
        let (task, due) = (TaskID(value: UInt128(lastTask)), checker.content(of: "db") ?? content)
        let disks = Dictionary(uniqueKeysWithValues: holders.map { (NodeID(value: $0), [due]) })
        checker.notePlacement(of: task, at: lastTask)
        checker.noteSearch(for: "db", on: disks)
        return .init(
            task: task, service: ServiceID(value: service), database: "db", isServer: isServer,
            node: NodeID(value: node), content: content)
    }

    private func start(on node: UInt128, _ content: WriteHistory, holders: [UInt128] = [1]) throws {
        let writer = writer(on: node, content, holders: holders)
        try checker.checkStart(of: writer, coverage)
    }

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
    }

    @Test(arguments: [true, false]) func anOfferExpiresWithTheStartOfALaterTask(isLater: Bool) throws {
        checker.note(.copy(data(1)), to: "db", at: isLater ? 1 : 10)
        try start(on: 1, data(3))
        #expect(((try? start(on: 2, data(1))) == nil) == isLater)
    }

    @Test(arguments: [1, 2] as [UInt128]) func aChoiceExpiresOnlyWithAStartOfItsOwnService(service: UInt128) throws {
        checker.note(.copy(data(1)), to: "db", at: 1, for: ServiceID(value: service))
        try start(on: 1, data(3))
        #expect(((try? start(on: 2, data(1))) == nil) == (service == 1))
    }

    @Test func aNamedLossExcusesOneStart() throws {
        checker.note(.namedLoss, to: "db", at: 1)
        try start(on: 2, data(2, createdAt: 100))
        #expect(throws: Violation.self) { try self.start(on: 3, self.data(0, createdAt: 200)) }
    }

    @Test func aTaskLeavesTheLossThatWasNamedAfterItsPlacementToItsSuccessor() throws {
        for time in [1, 3] { checker.note(.namedLoss, to: "db", at: time) }
        try start(on: 2, data(2, createdAt: 100))
        try start(on: 3, data(2, createdAt: 200))
        #expect(throws: Violation.self) { try self.start(on: 4, self.data(0, createdAt: 300)) }
    }

    @Test(arguments: [1, 2] as [UInt128]) func onlyAChoiceSeparatesTwoServices(service: UInt128) throws {
        let first = writer(on: 1, data(3))
        let second = writer(on: 2, data(0, createdAt: 100), service: service)
        func isRefused() -> Bool { (try? checker.checkAlone(second, among: [first, second], coverage)) == nil }
        #expect(isRefused())
        checker.note(.empty, to: "db", at: 100)
        #expect(isRefused() == (service == 1))
    }

    @Test func theLimitOfARestoreIsDataThatHasGoneWhereNoNodeReportsIt() throws {
        let backup = checker
        checker.limit.unseen = [NodeID(value: 3)]
        checker.noteRestore(to: backup, at: lastTask)
        // The backup knows where the data was, so its loss excuses nothing.
        #expect(throws: Violation.self) { try self.start(on: 2, self.data(2), holders: []) }
        try start(on: 3, data(5))
        checker.noteRestore(to: backup, at: lastTask)
        #expect(throws: Violation.self) { try self.start(on: 1, self.data(3), holders: [2, 3]) }
        try start(on: 1, data(3), holders: [3])
        #expect(coverage.value[.metLimitOfRestore] == 1)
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

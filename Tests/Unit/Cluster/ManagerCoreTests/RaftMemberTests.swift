import ClusterModel
import ClusterState
import Consensus
import Primitives
import Synchronization
import Testing

@testable import ManagerCore

/// Records the calls that it receives.
private struct NotingStorage: MemberStorage {
    var asked: [String] = []

    mutating func persist(_ requests: [PersistRequest]) { asked += requests.map { "persist \($0.number)" } }
    mutating func adoptSnapshot(_ metadata: SnapshotMetadata) { asked.append("adopt \(metadata.index)") }
    mutating func discardSnapshot(_ metadata: SnapshotMetadata) { asked.append("discard \(metadata.index)") }
    mutating func compact(through index: LogIndex) { asked.append("compact \(index)") }
}

/// Records the results passed to completion handlers.
private final class Answers: Sendable {
    private let all = Mutex<[String]>([])
    var told: [String] { all.withLock { $0 } }

    func hear<Value>(_ name: String) -> RaftCompletion<Value> {
        { result in
            let code = if case .failure(let failure) = result { "\(failure.code)" } else { "done" }
            self.all.withLock { $0.append("\(name): \(code)") }
        }
    }
}

@Suite struct RaftMemberTests {
    private var member: RaftMember
    private var storage = NotingStorage()
    private var tables = ClusterTables()
    private let answers = Answers()
    private let start = Instant(nanoseconds: 1_000_000_000)

    init() throws {
        let node = try RaftNode(id: 1, restored: .founding(voters: [1]), random: SeededRandom(seed: 1))
        member = RaftMember(
            node, snapshotIndex: 0, snapshotBytes: 0, firstRead: 0,
            pace: SnapshotPace(entries: 3, growth: 0, entriesKept: 1))
    }

    /// Performs all directives, like a shell that is never interrupted.
    private mutating func performAll() throws {
        while case let directives = member.ready(), !directives.isEmpty {
            for directive in directives {
                switch directive {
                case .status(let status): member.onStatus(status)
                case .persist(let request):
                    try member.adoptReceived(for: request, in: &storage)
                    storage.persist([request])
                    member.onPersisted(request.number)
                case .apply(let entries):
                    var committed = try member.commit(entries)
                    while !committed.areApplied { committed.apply(changes: 2, to: &tables) }
                    member.onApplied(committed)
                    member.answer(committed)
                case .installSnapshot(let metadata):
                    tables = try member.tables(of: metadata)
                    member.onInstalled(metadata)
                case .serveReads(let states): member.serve(states)
                case .send, .sendSnapshot: break
                }
            }
        }
    }

    private mutating func lead() throws {
        while member.node.role != .leader {
            member.tick(at: start)
            try performAll()
        }
    }

    private mutating func propose(_ name: String, _ changes: [Change]) {
        let transaction = Transaction(changes, time: .zero)
        member.propose(Proposal(transaction: transaction, data: [1], begun: start), answers.hear(name))
    }

    private func config(_ number: UInt128) -> Change {
        .create(.config(Config(id: ConfigID(value: number), name: "c\(number)", data: [])))
    }

    @Test mutating func eachProposalGetsItsOwnResult() throws {
        propose("early", [config(1)])
        try lead()
        for number in [1, 2, 1] as [UInt128] { propose("\(number)", [config(number)]) }
        #expect(member.proposalsUnderWay == 3)
        try performAll()
        #expect(answers.told == ["early: unavailable", "1: done", "2: done", "1: already exists"])
        #expect(tables.configs.count == 2 && member.proposalsUnderWay == 0)
    }

    /// Other members may have committed the proposal by then.
    @Test mutating func pendingProposalsHaveAnUnknownOutcomeAfterLosingLeadership() throws {
        try lead()
        propose("write", [config(1)])
        member.read(at: start, answers.hear("read"))
        member.onStatus(RaftStatus(role: .follower, term: 9, leader: nil))
        #expect(answers.told == ["write: outcome unknown", "read: unavailable"])
    }

    /// The log is not compacted until the snapshot is durable. A second snapshot meanwhile would be written to the same
    /// place.
    @Test mutating func theLogIsCompactedOnceTheSnapshotIsDurable() throws {
        try lead()
        for number in 1...3 as ClosedRange<UInt128> { propose("\(number)", [config(number)]) }
        try performAll()
        let first = member.dueSnapshot(at: start)
        let due = try #require(first)
        #expect(due.index == tables.index && member.dueSnapshot(at: start) == nil)
        #expect(!storage.asked.contains { $0.hasPrefix("compact") })
        storage.asked = []
        try member.onSnapshotEnd(.success(100), at: start, in: &storage) { _ in }
        #expect(storage.asked == ["adopt \(due.index)", "compact \(due.index - 1)"])
        #expect(member.dueSnapshot(at: start) == nil)
    }

    @Test mutating func aSnapshotThatFailsIsTriedAgainLater() throws {
        try lead()
        for number in 1...3 as ClosedRange<UInt128> { propose("\(number)", [config(number)]) }
        try performAll()
        let first = member.dueSnapshot(at: start)
        let due = try #require(first)
        storage.asked = []
        var warnings = 0
        let problem = Failure(.resourceExhausted, "the disk is full")
        try member.onSnapshotEnd(.failure(problem), at: start, in: &storage) { _ in warnings += 1 }
        #expect(storage.asked == ["discard \(due.index)"] && warnings == 1)
        #expect(member.dueSnapshot(at: start) == nil)
        #expect(member.dueSnapshot(at: start + MemberLimits.failedSnapshotBackoff) == due)
    }

    @Test mutating func aReceivedSnapshotTakesThePlaceOfTheLogOnceItIsDurable() throws {
        let metadata = SnapshotMetadata(index: 50, term: 1, membership: Membership(voters: [1, 2]))
        let message = Message(from: 2, to: 1, term: 1, payload: .installSnapshot(metadata))
        var sent = ClusterTables()
        sent.skip(to: 50)
        #expect(try member.receive(sent, message, answers.hear("first")) == metadata)
        #expect(try member.receive(sent, message, answers.hear("second")) == nil)
        #expect(answers.told == ["second: unavailable"] && member.isReceiving)
        try performAll()
        #expect(tables.index == 0)
        try member.onReceived(.success(100))
        try performAll()
        try member.endReceived(in: &storage) { _ in }
        #expect(tables.index == 50 && member.snapshotIndex == 50 && !member.isReceiving)
        #expect(storage.asked.contains("adopt 50") && !storage.asked.contains("discard 50"))
        // An older snapshot is ignored.
        let old = SnapshotMetadata(index: 40, term: 1, membership: Membership(voters: [1, 2]))
        let late = Message(from: 2, to: 1, term: 1, payload: .installSnapshot(old))
        #expect(try member.receive(sent, late, answers.hear("late")) == nil)
        #expect(answers.told == ["second: unavailable", "first: done", "late: done"])
    }
}

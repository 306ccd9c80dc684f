import Access
import ClusterModel
import ClusterState
import DockerSchema
import Primitives
import Testing

@testable import Problems

/// The leader's record of problems. Surveys are two seconds apart.
@Suite struct ProblemHistoryTests {
    private var tables = ClusterTables()
    private var watch = HistoryWatch()
    private var now = Timestamp.zero + .seconds(1000)

    private static func problem(_ subject: String, stack: String = "shop") -> HistoryEntry {
        var entry = HistoryEntry()
        (entry.subject, entry.stack, entry.severity) = (subject, stack, "failure")
        return entry
    }

    private mutating func survey(_ present: [HistoryEntry], times: Int = 3) throws {
        for _ in 0..<times {
            now = now + .seconds(2)
            let changes = watch.changes(for: present, in: tables, now: now) {
                HistoryID(value: .random(in: 1 ... .max))
            }
            if !changes.isEmpty { _ = try tables.apply(Transaction(changes, time: now), at: tables.index + 1).get() }
        }
    }

    @Test mutating func `A problem has one entry across leaders and relapses, until it expires`() throws {
        let loop = Self.problem("crash-loop/a")
        try survey([])
        try survey([loop])
        watch = HistoryWatch()
        try survey([loop], times: 50)
        #expect(tables.index == 1 && watch.isSettled)
        try survey([])
        try survey([loop])
        let end = now + .seconds(2)
        try survey([])
        #expect(tables.history.sorted.map(\.relapses) == [1] && tables.history.sorted.first?.ended == end)
        now = now + HistoryLimits.age
        try survey([])
        #expect(tables.history.count == 0)
    }

    @Test mutating func `A new leader records the loss of its predecessor`() throws {
        try survey([Self.problem("node-down/1", stack: "")])
        #expect(tables.history.count == 1)
    }

    @Test mutating func `A second takeover has its own entry`() throws {
        var loss = Self.problem("data-lost/a")
        try survey([])
        for summary in ["a copy of 10:00", "a copy of 11:00"] {
            loss.summary = summary
            try survey([loss], times: 10)
        }
        #expect(tables.history.count == 2)
    }

    @Test mutating func `A second bad release has its own entry`() throws {
        var failed = Self.problem("update-failed/a")
        try survey([])
        for version in [UInt64(1), 2] {
            (failed.task, failed.version) = (TaskID(value: UInt128(version)), version)
            try survey([failed])
        }
        #expect(tables.history.count == 2 && tables.history.sorted.filter { $0.ended == nil }.map(\.version) == [2])
    }

    @Test(arguments: [0, 4000]) mutating func `A flood displaces only its own kind`(logBytes: Int) throws {
        let objects: [ClusterObject] = (1...HistoryLimits.entries + 50).map { number in
            var entry = Self.problem("crash-loop/\(number)", stack: number == 1 ? "blog" : "shop")
            (entry.id, entry.began) = (HistoryID(value: UInt128(number)), Timestamp(nanoseconds: Int64(number)))
            (entry.ended, entry.log) = (entry.began, [String(repeating: "x", count: logBytes)])
            return .history(entry)
        }
        tables = ClusterTables(objects: objects, index: 1)
        try survey([], times: 8)
        let kept = tables.history.sorted
        #expect(kept.count <= HistoryLimits.entries && kept.first?.stack == "blog")
        #expect(kept.map { $0.serialized().count }.reduce(0, +) <= HistoryLimits.bytes)
    }

    @Test mutating func `Users see their stacks, and viewers no output`() throws {
        var missing = Self.problem("replicas-missing/a")
        (missing.cause, missing.log, missing.details) = ("node-down/1", ["output"], ["quote"])
        let losses = ["node-down/1", "node-down/2"].map { Self.problem($0, stack: "") }
        try survey([])
        try survey(losses + [missing, Self.problem("crash-loop/b", stack: "blog")])
        var list = Docker.ProblemList(Problems: [])
        list.addHistory(since: .zero, for: .limited(deploy: [], view: ["shop"]), in: tables)
        #expect(list.History?.flatMap { [$0.ID] + $0.Details + $0.Log } == ["node-down/1", "replicas-missing/a"])
        list.addHistory(since: .zero, for: .limited(deploy: ["shop"], view: []), in: tables)
        #expect(list.History?.last?.Log == ["output"])
    }
}

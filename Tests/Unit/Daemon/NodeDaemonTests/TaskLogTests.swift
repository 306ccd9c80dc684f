import ClusterMessages
import ClusterModel
import ClusterState
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import Primitives
import Testing

@testable import LogReading
@testable import NodeDaemon

/// How a manager merges the logs that nodes send.
@Suite struct TaskLogTests {
    private func line(_ time: Int64, of node: Int) -> LogLine {
        LogLine(
            task: TaskID(value: UInt128(node)), node: nil, stream: .stdout, time: Timestamp(nanoseconds: time), text: []
        )
    }

    private func times(_ lines: [LogLine]) -> [Int64] { lines.map(\.time.nanoseconds) }

    /// Node 0 has the timestamps 0, 3, 6 …; the other nodes have those in between.
    private func merge(tail: Int?, nodes: Int = 3, lines: Int64 = 20) -> LineMerge {
        var merge = LineMerge(tail: tail)
        for node in 0..<nodes { merge.open(node) }
        merge.begin()
        for node in 0..<nodes {
            merge.add((0..<lines).map { line($0 * Int64(nodes) + Int64(node), of: node) }, from: node)
        }
        return merge
    }

    @Test func r35TailIsTheNewestLinesOfAllNodesByTheirTime() {
        var merge = merge(tail: 10)
        #expect(merge.take().isEmpty, "a newer one may come")
        for node in 0..<3 { merge.close(node) }
        #expect(times(merge.take()) == Array(50..<60))
        var none = self.merge(tail: 0)
        for node in 0..<3 { none.endPast(of: node) }
        none.add([line(99, of: 1)], from: 1)
        #expect(times(none.take()) == [99])
    }

    @Test func theLargestTailIsAllLines() {
        var merge = merge(tail: .max)
        for node in 0..<3 { merge.close(node) }
        #expect(times(merge.take()) == Array(0..<60))
    }

    @Test func backlogLinesAreEmittedOnceNoOlderLineCanArrive() {
        var merge = merge(tail: nil)
        #expect(times(merge.take()) == Array(0..<58), "node 0 may have one before 58")
        merge.add([line(60, of: 0), line(70, of: 0)], from: 0)
        #expect(times(merge.take()) == [58])
        merge.close(1)
        merge.close(2)
        #expect(times(merge.take()) == [59, 60, 70])
    }

    /// Only a limited number of lines is buffered per node.
    @Test func aNodeThatIsAheadGetsBackpressure() {
        var merge = LineMerge(tail: nil)
        merge.open(0)
        merge.open(1)
        merge.begin()
        merge.add((0...Int64(TaskLogLimits.linesWaiting)).map { line($0, of: 0) }, from: 0)
        #expect(merge.take().isEmpty && merge.isFull(0) && !merge.isFull(1))
        merge.close(1)
        #expect(merge.take().count == TaskLogLimits.linesWaiting + 1 && !merge.isFull(0))
    }

    /// R34: while one node is dead, the lines of the others arrive as they are written.
    @Test func r34ADeadNodeIsReportedAndDoesNotBlockOtherNodes() {
        var merge = merge(tail: nil, nodes: 2, lines: 1)
        merge.open(2)
        #expect(merge.take().isEmpty)
        merge.add(notice: line(500, of: 2))
        merge.close(2)
        #expect(times(merge.take()) == [500, 0])
        merge.endPast(of: 0)
        merge.endPast(of: 1)
        merge.add([line(7, of: 0)], from: 0)
        #expect(times(merge.take()) == [1, 7])
        // A task that starts later, on any node.
        merge.open(3)
        merge.add([line(8, of: 3)], from: 3)
        merge.add([line(9, of: 1)], from: 1)
        #expect(Set(times(merge.take())) == [8, 9])
    }

    @Test func r43ClosedSourcesLeaveNoStateInTheMerge() {
        func size(_ merge: LineMerge) -> Int {
            var text = ""
            dump(merge, to: &text)
            return text.count
        }
        var merge = merge(tail: nil, nodes: 1, lines: 1)
        merge.endPast(of: 0)
        _ = merge.take()
        let before = size(merge)
        for id in 1...1_000 {
            merge.open(id)
            merge.add([line(Int64(id), of: id)], from: id)
            merge.close(id)
            #expect(merge.take().count == 1)
        }
        #expect(size(merge) == before)
    }

    @Test func aNodeThatIsAlwaysAheadLeavesNoMergedLinesBehind() {
        var merge = merge(tail: nil, nodes: 2, lines: 0)
        merge.add((0..<3).map { line(2 * $0, of: 0) }, from: 0)
        var merged: [Int64] = []
        for step in 0..<Int64(200) {
            merge.add([line(2 * step + 6, of: 0)], from: 0)
            merge.add([line(2 * step + 1, of: 1)], from: 1)
            merged += times(merge.take())
        }
        #expect(merged == Array(0..<400))
        var text = ""
        dump(merge, to: &text)
        #expect(text.ranges(of: "stdout").count < 10)
    }

    // MARK: Searching

    @Test func theMatchesOfAllNodesHaveOneLimit() async throws {
        let kept = KeptMatches()
        try kept.note(40 << 20, of: 0)
        try kept.note(41 << 20, of: 0)
        let failure = try #require(throws: Failure.self) { try kept.note(40 << 20, of: 1) }
        let exchange = LineExchange(tail: nil)
        exchange.fail(try #require(KeptMatches.excess(in: failure)))
        await #expect(throws: Failure.self) { _ = try await exchange.next() }
        #expect(KeptMatches.excess(in: Failure(.unavailable, "it is down")) == nil)
    }

    @Test func aSearchAsksForTheLastMatchesInPlaceOfATail() throws {
        var options = LogOptions(tail: 5)
        options.newest = 3
        #expect(LogsRequest([], options, resumingAt: nil).tail == 3)
        options.grep = try LogPattern("hit")
        let request = LogsRequest([], options, resumingAt: nil)
        #expect(request.tail == nil && request.lastMatches == 3 && request.grep == "hit")
        #expect(LogsRequest([], options, resumingAt: .zero).lastMatches == nil)
    }

    @Test func theManagerRepeatsTheSearch() throws {
        func frames(_ texts: [(task: UInt128, text: String)], isPastOver: Bool = false) -> LogFrames {
            let frames = texts.map {
                LogFrame(task: TaskID(value: $0.task), stream: .stdout, timestamp: .zero, data: Array($0.text.utf8))
            }
            return LogFrames(frames, isPastOver: isPastOver)
        }
        func texts(_ lines: [LogLine]) -> [String] { lines.map { String(decoding: $0.text, as: UTF8.self) } }
        let past = frames([(1, "hit 1\n"), (2, "hit 2\n"), (1, "hit 3\n"), (1, "miss\n")])
        let tasks = [TaskID(value: 1), TaskID(value: 2)]
        var answer = NodeLogAnswer(of: NodeID(value: 1), tasks: tasks, grep: try LogPattern("hit"), last: 1)
        #expect(try answer.add(past).isEmpty)
        var unfollowed = answer
        #expect(texts(try unfollowed.end()) == ["hit 2\n", "hit 3\n"])
        #expect(texts(try answer.add(frames([], isPastOver: true))) == ["hit 2\n", "hit 3\n"])
        #expect(texts(try answer.add(frames([(2, "miss\n"), (2, "hit 4\n")]))) == ["hit 4\n"])
    }

    @Test(arguments: [nil, "hit"]) func linesOfTasksThatWereNotRequestedAreDropped(grep: String?) throws {
        let (own, other) = (TaskID(value: 1), TaskID(value: 2))
        var answer = NodeLogAnswer(
            of: NodeID(value: 1), tasks: [own], grep: try grep.map { try LogPattern($0) }, last: 1)
        let frames = [other, own].map {
            LogFrame(task: $0, stream: .stdout, timestamp: .zero, data: Array("hit\n".utf8))
        }
        let lines = try answer.add(LogFrames(frames)) + answer.end()
        #expect(lines.map(\.task) == [own])
    }

    // MARK: Followed tasks

    private let service = ServiceID(value: 1)
    private let start = Instant(nanoseconds: 1_000_000_000)

    private func task(_ id: UInt128, on node: UInt128, _ state: TaskState = .running) -> Change {
        .create(
            .task(
                ClusterTask(
                    id: TaskID(value: id), serviceID: service, slot: UInt64(id), nodeID: NodeID(value: node), name: "",
                    serviceName: "web", serviceVersion: 1, spec: TaskSpec(container: ContainerSpec(image: "web:1")),
                    status: TaskStatus(state: state))))
    }

    /// R34: following continues with a task's replacement, and with the tasks of a node that reconnects.
    @Test func r34ReplacementTasksAndReconnectedNodesAreFollowed() throws {
        var tables = ClusterTables()
        var index: UInt64 = 0
        func apply(_ changes: [Change]) throws {
            index += 1
            _ = try tables.apply(Transaction(changes, time: .zero), at: index).get()
        }
        let spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "web:1")))
        try apply([.create(.service(Service(id: service, spec: spec)))])
        try apply((1...5).map { task($0, on: 10 + $0 % 3) })
        var followed = FollowedTasks((1...5).map { TaskID(value: $0) }, of: .service(service), now: start)
        let first = followed.take(in: tables, now: start)
        #expect(first.count == 3 && first.values.joined().count == 5)
        #expect(followed.take(in: tables, now: start).isEmpty, "each is read once")

        let lost = try #require(first[NodeID(value: 11)])
        followed.onBreak(of: lost, now: start)
        #expect(followed.take(in: tables, now: start).isEmpty)
        #expect(followed.take(in: tables, now: start + TaskLogLimits.retryPause) == [NodeID(value: 11): lost])

        followed.onEnd(of: [TaskID(value: 2)])
        try apply([.observeTask(TaskID(value: 2), TaskStatus(state: .failed)), task(6, on: 10, .assigned)])
        #expect(followed.take(in: tables, now: start) == [NodeID(value: 10): [TaskID(value: 6)]])
        let isOver = followed.isOver(in: tables, now: start)
        #expect(!isOver)
    }

    @Test func theLogsOfAClusterAreLimitedAndRunningTasksComeFirst() throws {
        var tables = ClusterTables()
        let scope = LogScope.cluster(stack: nil, node: nil)
        let limit = try #require(scope.limit)
        let spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "web:1")))
        let tasks = (1...limit).map { task(UInt128($0), on: 10) } + [task(9_000, on: 11, .failed)]
        let changes = [.create(.service(Service(id: service, spec: spec)))] + tasks
        for change in changes { _ = try tables.apply(Transaction([change], time: .zero), at: tables.index + 1).get() }
        let ids = scope.tasks(in: tables).map(\.id)
        var once = FollowedTasks(ids, of: scope, follows: false, now: start)
        #expect(once.take(in: tables, now: start).mapValues(\.count) == [NodeID(value: 10): limit])
        #expect(once.leftOut == 1)

        var followed = FollowedTasks(ids, of: scope, now: start)
        _ = followed.take(in: tables, now: start)
        // One task ends, which makes room for one of two new ones.
        let later = [
            .observeTask(TaskID(value: 1), TaskStatus(state: .failed)), task(9_001, on: 12), task(9_002, on: 12),
        ]
        _ = try tables.apply(Transaction(later, time: .zero), at: tables.index + 1).get()
        #expect(followed.take(in: tables, now: start).mapValues(\.count) == [NodeID(value: 12): 1])
        #expect(followed.leftOut == 2)
        followed.onEnd(of: scope.tasks(in: tables).map(\.id))
        let isOver = followed.isOver(in: tables, now: start)
        #expect(!isOver)
    }

    @Test func aServiceWithoutRunningTasksIsFollowedUntilTheIdleTimeout() throws {
        var tables = ClusterTables()
        let spec = ServiceSpec(name: "job", task: TaskSpec(container: ContainerSpec(image: "job:1")))
        let changes = [.create(.service(Service(id: service, spec: spec))), task(1, on: 1, .complete)]
        _ = try tables.apply(Transaction(changes, time: .zero), at: 1).get()
        var followed = FollowedTasks([TaskID(value: 1)], of: .service(service), now: start)
        var alone = FollowedTasks([TaskID(value: 1)], of: nil, now: start)
        for _ in 0..<2 {
            _ = followed.take(in: tables, now: start)
            _ = alone.take(in: tables, now: start)
        }
        func areOver(after pause: Duration = .zero) -> [Bool] {
            [followed.isOver(in: tables, now: start + pause), alone.isOver(in: tables, now: start + pause)]
        }
        #expect(areOver() == [false, false])
        followed.onEnd(of: [TaskID(value: 1)])
        alone.onEnd(of: [TaskID(value: 1)])
        #expect(areOver() == [false, true])
        #expect(areOver(after: TaskLogLimits.followIdleTimeout) == [true, true])
        _ = try tables.apply(Transaction([.delete(.service(service), version: nil)], time: .zero), at: 2).get()
        #expect(areOver() == [true, true])
    }
}

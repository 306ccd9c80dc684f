import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

@Suite struct ObservationQueueTests {
    private var random = SeededRandom(seed: 1)

    private func status(_ state: TaskState, error: String = "") -> TaskStatus {
        TaskStatus(state: state, timestamp: Timestamp(nanoseconds: 1), error: error)
    }

    @Test mutating func onlyTheLatestStatusOfATaskIsWritten() {
        let id = TaskID(using: &random)
        let other = TaskID(using: &random)
        var queue = ObservationQueue()
        queue.add([.observeTask(id, status(.running)), .observeTask(other, status(.running))])
        queue.add([.observeTask(id, status(.failed))])
        #expect(queue.takeBatch() == [.observeTask(id, status(.failed)), .observeTask(other, status(.running))])
        #expect(queue.isEmpty)
    }

    @Test mutating func aRequeuedBatchIsMergedWithNewerStatuses() {
        let id = TaskID(using: &random)
        let other = TaskID(using: &random)
        var queue = ObservationQueue()
        queue.add([.observeTask(id, status(.running)), .observeTask(other, status(.running))])
        let batch = queue.takeBatch()
        queue.add([.observeTask(id, status(.failed))])
        queue.putBack(batch)
        #expect(queue.count == 2)
        #expect(Set(queue.takeBatch()) == [.observeTask(id, status(.failed)), .observeTask(other, status(.running))])
    }

    @Test mutating func aStatusNeverGoesBack() {
        let id = TaskID(using: &random)
        var queue = ObservationQueue()
        queue.add([.observeTask(id, status(.failed)), .observeTask(id, status(.running))])
        #expect(queue.takeBatch() == [.observeTask(id, status(.failed))])
    }

    @Test func theReadyStatusOfAnAwaitedTaskIsWrittenWithoutDelay() {
        var random = random
        let (awaited, other) = (TaskID(using: &random), TaskID(using: &random))
        var queue = ObservationQueue()
        let isAwaited = { $0 == awaited }
        queue.add([.observeTask(awaited, status(.preparing))], isAwaited: isAwaited)
        #expect(queue.isEmpty)
        queue.add([.observeTask(awaited, status(.ready)), .observeTask(other, status(.ready))], isAwaited: isAwaited)
        #expect(queue.takeBatch() == [.observeTask(awaited, status(.ready))])
    }

    /// Half of an agent's reports about a starting task are outdated before they could be written.
    @Test mutating func aPreparingStatusIsDelayedUnlessItHasAnError() {
        let (quick, slow) = (TaskID(using: &random), TaskID(using: &random))
        var now = Instant(nanoseconds: 1)
        var queue = ObservationQueue()
        queue.turn(at: now)
        queue.add([.observeTask(quick, status(.preparing)), .observeTask(slow, status(.preparing))])
        #expect(queue.isEmpty)
        now = now + LeaderLimits.preparationReportDelay
        queue.turn(at: now)
        queue.add([.observeTask(quick, status(.starting))])
        #expect(queue.takeBatch() == [.observeTask(quick, status(.starting))])
        queue.onWritten()
        // Repeated calls at the same instant do not count as turns.
        for _ in 0..<3 { queue.turn(at: now) }
        #expect(queue.isEmpty)
        now = now + LeaderLimits.preparationReportDelay
        queue.turn(at: now)
        #expect(queue.takeBatch() == [.observeTask(slow, status(.preparing))])
        queue.onWritten()
        // An error is written immediately, because a user has to see it.
        queue.add([.observeTask(slow, status(.preparing, error: "no such image"))])
        #expect(queue.takeBatch().count == 1 && queue.isEmpty)
    }

    private func progress(_ text: String) -> TaskStatus { TaskStatus(state: .preparing, message: text) }

    @Test mutating func progressOfAThousandTasksIsWrittenInTurnsAtABoundedRate() {
        let tasks = (0..<1000).map { _ in TaskID(using: &random) }
        var queue = ObservationQueue()
        var now = Instant(nanoseconds: 1)
        let size = LeaderLimits.progressReportsPerInterval
        for round in 0..<tasks.count / size {
            let status = progress("pulling: \(round)")
            queue.add(tasks.map { .observeTask($0, status) })
            for _ in 0..<3 { queue.turn(at: now) }
            #expect(queue.takeBatch() == tasks[(round * size)...].prefix(size).map { .observeTask($0, status) })
            queue.onWritten()
            now = now + LeaderLimits.progressReportInterval
        }
    }

    @Test mutating func aNewStateDoesNotWaitForItsTasksProgress() {
        let tasks = (0..<1000).map { _ in TaskID(using: &random) }
        var queue = ObservationQueue()
        queue.add(tasks.map { .observeTask($0, progress("pulling")) })
        let (started, ready) = (
            Change.observeTask(tasks[0], status(.running)), Change.observeTask(tasks[999], status(.ready))
        )
        queue.add([started, ready])
        #expect(queue.takeBatch() == [started])
        queue.onWritten()
        let now = Instant(nanoseconds: 1)
        queue.turn(at: now)
        queue.turn(at: now + LeaderLimits.preparationReportDelay)
        let batch = queue.takeBatch()
        #expect(batch.last == ready && batch.count == LeaderLimits.progressReportsPerInterval + 1 && queue.isEmpty)
    }

    @Test mutating func anAlreadyStoredStatusIsSkippedUnlessAnotherIsPending() throws {
        let id = TaskID(using: &random)
        let task = ClusterTask(
            id: id, serviceID: ServiceID(using: &random), slot: 1, name: "t", serviceName: "s", serviceVersion: 0,
            spec: TaskSpec(container: ContainerSpec(image: "v1")), status: status(.running))
        var tables = ClusterTables()
        _ = try tables.apply(Transaction([.create(.task(task))], time: .zero), at: 1).get()
        let (same, other) = (
            Change.observeTask(id, status(.running)), Change.observeTask(id, status(.running, error: "x"))
        )
        var queue = ObservationQueue()
        #expect(!queue.isNews(same, tables) && queue.isNews(other, tables))
        #expect(queue.isNews(.observeTask(TaskID(using: &random), status(.running)), tables))
        queue.add([other])
        #expect(queue.isNews(same, tables))
        let batch = queue.takeBatch()
        #expect(queue.isNews(same, tables))
        queue.putBack(batch)
        #expect(queue.isNews(same, tables))
        _ = queue.takeBatch()
        queue.onWritten()
        #expect(!queue.isNews(same, tables))
    }

    @Test mutating func batchesStayBelowTheLimitsOfATransaction() {
        var queue = ObservationQueue()
        let text = String(repeating: "x", count: StateLimits.estimatedTransactionBytes / 3)
        for _ in 0..<5 { queue.add([.observeTask(TaskID(using: &random), status(.failed, error: text))]) }
        var sizes: [Int] = []
        while !queue.isEmpty { sizes.append(queue.takeBatch().count) }
        #expect(sizes == [2, 2, 1])
        for _ in 0..<201 { queue.add([.observeTask(TaskID(using: &random), status(.running))]) }
        #expect(queue.takeBatch().count == 200)
    }

    /// One report that can never be written must not block the others forever.
    @Test mutating func anUnwritableStatusIsIsolatedAndDropped() {
        let bad = TaskID(using: &random)
        var queue = ObservationQueue()
        for number in 0..<8 {
            queue.add([.observeTask(number == 5 ? bad : TaskID(using: &random), status(.running))])
        }
        var written = 0
        var lost: [Change] = []
        var attempts = 0
        while !queue.isEmpty, attempts < 100 {
            attempts += 1
            let batch = queue.takeBatch()
            if batch.contains(.observeTask(bad, status(.running))) {
                if let change = queue.onRefused(batch) { lost.append(change) }
            } else {
                written += batch.count
                queue.onWritten()
            }
        }
        #expect(lost == [.observeTask(bad, status(.running))])
        #expect(written == 7)
    }

    @Test func furtherBatchesDoNotOvertakeANodesReport() {
        var queue = ObservationQueue()
        let tasks = (1...202).map { Change.observeTask(TaskID(value: $0), status(.running)) }
        let node = Change.observeNode(NodeID(value: 1), NodeStatus(state: .ready), nil)
        queue.add(Array(tasks[..<201]) + [node, tasks[201]])
        let together = [queue.takeBatch(), queue.takeFurtherBatch(), queue.takeFurtherBatch()]
        #expect(together == [Array(tasks[..<200]), [tasks[200]], []])
        queue.onWritten()
        let next = queue.takeBatch()
        #expect(next == [node, tasks[201]])
        queue.add([tasks[0]])
        let further = queue.takeFurtherBatch()
        #expect(further.isEmpty)
    }
}

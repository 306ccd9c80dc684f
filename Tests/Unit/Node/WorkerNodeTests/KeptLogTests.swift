import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import TaskLogs
@testable import WorkerNode

/// Which logs a node keeps, and who gets them. A log's id is the second at which it ends.
@Suite struct KeptLogTests {
    private var index = KeptLogIndex()
    private var seconds: [Int] { index.logs.map { Int($0.id.value) }.sorted() }

    private mutating func end(_ series: String, at second: Int, hasFailed: Bool = true, bytes: Int = 100) {
        var log = KeptLog(
            id: TaskID(value: UInt128(second)), service: ServiceID(value: 1), series: series, hasFailed: hasFailed,
            ended: Timestamp.zero + .seconds(second), bytes: bytes)
        log.isRepetition = index.isRepetition(log)
        index.add(log)
        _ = index.trim(toBytes: KeptLogLimits.nodeBytes, now: log.ended)
    }

    @Test(arguments: [100, KeptLogLimits.taskBytes]) mutating func `The first crash outlasts its repetitions`(
        bytes: Int
    ) {
        for second in 1...300 { end("web", at: second, hasFailed: false, bytes: bytes) }
        for second in 301...1000 { end("web", at: second, bytes: bytes) }
        let count = min(KeptLogLimits.seriesLogs, KeptLogLimits.seriesBytes / bytes)
        let expected: [Int] = [1, 301] + (1...1000).suffix(count - 2)
        #expect(seconds == expected)
    }

    @Test mutating func `The largest series gives way, and age ends all`() {
        end("db", at: 1)
        for second in 2...20 { end("web", at: second) }
        _ = index.trim(toBytes: 300, now: Timestamp.zero + .seconds(20))
        #expect(seconds == [1, 2, 20])
        _ = index.trim(toBytes: 300, now: Timestamp.zero + .seconds(3) + KeptLogLimits.age)
        #expect(seconds == [20])
    }

    @Test mutating func `Many services share the limit of their node`() {
        for second in 1...KeptLogLimits.nodeLogs + 5 { end("s\(second)", at: second) }
        #expect(seconds == Array(6...KeptLogLimits.nodeLogs + 5))
    }

    @Test func `A stack gets no log of another`() {
        let service = ServiceID(value: 1)
        var wanted = KeptLogSelection.blank
        #expect(!KeptLog(service: service).isSelected(by: wanted))
        (wanted.stack, wanted.onlyService) = ("shop", service)
        #expect(KeptLog(service: service, stack: "shop").isSelected(by: wanted))
        #expect(!KeptLog(service: service, stack: "blog").isSelected(by: wanted))
        wanted.foreignServices = [service]
        #expect(!KeptLog(service: service, stack: "shop").isSelected(by: wanted))
    }
}

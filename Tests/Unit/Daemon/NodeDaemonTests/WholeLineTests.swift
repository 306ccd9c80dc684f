import ClusterModel
import EnginePorts
import Primitives
import Testing

@testable import LogReading
@testable import NodeDaemon

/// How a manager joins the pieces of lines, and continues a broken stream.
@Suite struct WholeLineTests {
    private let full = 16 << 10
    private let one = TaskID(value: 1)
    private let two = TaskID(value: 2)

    private func time(_ second: Int64) -> Timestamp { Timestamp(nanoseconds: second * 1_000_000_000) }

    private func piece(_ bytes: Int, of task: TaskID, _ stream: LogLine.Stream = .stdout, at second: Int64 = 0)
        -> LogLine
    {
        LogLine(task: task, node: nil, stream: stream, time: time(second), text: Array(repeating: 120, count: bytes))
    }

    @Test func tasksAndStreamsAreJoinedSeparately() {
        var joiner = LineJoiner()
        let pieces = [
            piece(full, of: one), piece(full, of: two), piece(1, of: one, .stderr), piece(2, of: one, at: 99),
        ]
        #expect(joiner.add(pieces).map(\.text.count) == [1, full + 2])
        #expect(joiner.add([piece(3, of: two, .notice), piece(4, of: two)]).map(\.text.count) == [full, 3, 4])
    }

    @Test func aLineWithoutAnEndIsNotHeldForEver() {
        var joiner = LineJoiner()
        let flood = Array(repeating: piece(full, of: one), count: TaskLogLimits.unfinishedBytes / full + 2)
        #expect(joiner.add(flood).count == 1)
        let released = (0..<TaskLogLimits.unfinishedTicks).map { _ in joiner.tick().count }
        #expect(released == [0, 0, 1])
        joiner.isLive = true
        #expect(joiner.add([piece(full, of: one), piece(full, of: one, at: 10)]).count == 1)
        #expect(joiner.end().isEmpty)
    }

    @Test func aResumedStreamHasAllLinesSinceTheRequest() {
        var marks = ReadMarks(tailed: [one, two], at: time(5))
        _ = marks.admit([piece(1, of: one, at: 3)])
        #expect(marks.resume([one, two]) == time(3))
        let again = [
            piece(1, of: one, at: 3), piece(2, of: two, at: 4), piece(3, of: two, at: 6), piece(4, of: one, at: 7),
        ]
        #expect(marks.admit(again).map(\.text.count) == [3, 4])
        #expect(!marks.hasGap)
        #expect(marks.resume([one]) == time(7))
        #expect(marks.admit([piece(1, of: one, at: 9)]).map(\.stream) == [.notice, .stdout])
        #expect(marks.hasGap)
    }
}

import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import ContainerRuntime

/// A reader gets whole lines, and is told where lines are missing.
@Suite final class WholeLogTests {
    private let folder: String
    private var path: String { folder + "/log" }
    private let full = String(repeating: "x", count: 16 << 10)

    init() throws {
        var template = Array("/tmp/whole-log-XXXXXX\0".utf8CString)
        let made = try #require(mkdtemp(&template))
        folder = String(cString: made)
    }

    deinit { try? File.removeTree(folder) }

    private func time(_ number: Int) -> Timestamp { Timestamp(nanoseconds: Int64(number)) }

    private func append(_ number: Int, _ text: String = "a\\n", isError: Bool = false, more: String = "") throws {
        let stream = isError ? "stderr" : "stdout"
        let record = #"{"log":"\#(text)","stream":"\#(stream)","time":"\#(time(number).rfc3339)"\#(more)}"# + "\n"
        try File.open(path, O_CREAT | O_WRONLY | O_APPEND, mode: 0o600).write(all: Array(record.utf8))
    }

    private func rest(_ cursor: inout LogCursor) -> [ContainerLogEntry] {
        var all: [ContainerLogEntry] = []
        while case let entries = cursor.next(), !entries.isEmpty { all += entries }
        return all
    }

    private func numbers(_ entries: [ContainerLogEntry]) -> [Int] { entries.map { Int($0.time.nanoseconds) } }

    /// Each record's two bits say which stream it has, and whether its line goes on.
    @Test(arguments: Array(stride(from: 0, to: 1 << 12, by: 157))) func aTailHasWholeLines(bits: Int) throws {
        var lines: [[Int]] = []
        var open: [Bool: [Int]] = [:]
        for number in 0..<6 {
            let kind = bits >> (2 * number)
            let (isError, continues) = (kind & 1 != 0, kind & 2 != 0)
            if number == 3 { rename(path, path + ".1") }
            try append(number, continues ? full : "a\\n", isError: isError)
            open[isError, default: []].append(number)
            if !continues, let line = open.removeValue(forKey: isError) { lines.append(line) }
        }
        lines += open.values
        lines.sort { $0[$0.count - 1] < $1[$1.count - 1] }
        for count in 0...3 {
            var cursor = LogCursor(path: path, tail: count)
            #expect(numbers(rest(&cursor)) == lines.suffix(count).joined().sorted())
        }
    }

    @Test func aPeriodHasWholeLines() throws {
        for (number, text) in [full, "a\\n", full, full, full, "a\\n", "a\\n"].enumerated() { try append(number, text) }
        var cursor = LogCursor(path: path, tail: nil)
        var period = LogPeriod(since: time(3), until: time(3))
        #expect(numbers(period.select(rest(&cursor))) == [2, 3, 4, 5])
        #expect(period.isOver)
    }

    /// Two rotations delete the reader's file, and three delete one that it has not opened.
    @Test(arguments: [2, 3]) func onlyAnUnreadFileIsAGap(rotations: Int) throws {
        try append(0)
        var cursor = LogCursor(path: path, tail: 0)
        for number in 1...rotations {
            rename(path, path + ".1")
            try append(number, more: #","after":"\#(time(number - 1).rfc3339)""#)
        }
        let expected: [LogGap?] = rotations == 2 ? [nil, nil] : [.overtaken, nil, nil]
        #expect(rest(&cursor).map(\.gap) == expected)
    }

    @Test func aRemovalAfterARotationIsAGap() throws {
        try append(0)
        var cursor = LogCursor(path: path, tail: nil)
        rename(path, path + ".1")
        try append(1)
        try File.removeTree(folder)
        #expect(rest(&cursor).map(\.gap) == [nil, .overtaken])
    }

    @Test func aTruncationOfUnreadLinesIsAGap() throws {
        try append(0)
        var cursor = LogCursor(path: path, tail: nil)
        truncate(path, 0)
        #expect(cursor.next(onlyPast: true).map(\.gap) == [.overtaken])
    }

    @Test func aFileThatCannotBeOpenedIsAGap() throws {
        try #require(symlink(path, path) == 0)
        var cursor = LogCursor(path: path, tail: nil)
        #expect(rest(&cursor).map(\.gap?.isLoss) == [true])
    }

    @Test func damagedAndUnwrittenLinesAreGaps() throws {
        try append(0, "\"")
        try append(1, more: #","lost":"7""#)
        var cursor = LogCursor(path: path, tail: nil)
        #expect(rest(&cursor).map(\.gap) == [.damaged, .unwritten(lines: 7), nil])
    }
}

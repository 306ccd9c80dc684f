import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives
import Testing

@testable import ContainerRuntime

@Suite final class LogReaderTests {
    private let folder: String
    private var path: String { folder + "/log" }

    init() throws {
        var template = Array("/tmp/reader-test-XXXXXX\0".utf8CString)
        let made = try #require(mkdtemp(&template))
        folder = String(cString: made)
    }

    deinit { try? File.removeTree(folder) }

    private func append(_ numbers: ClosedRange<Int>, to path: String) throws {
        let file = try File.open(path, O_CREAT | O_WRONLY | O_APPEND)
        for number in numbers {
            let line = #"{"log":"\#(number)\n","stream":"stdout","time":"2023-11-14T22:13:20.123456789Z"}"# + "\n"
            try file.write(all: Array(line.utf8))
        }
    }

    private func read(_ cursor: inout LogCursor) -> [Int] {
        var numbers: [Int] = []
        while true {
            let entries = cursor.next()
            if entries.isEmpty { return numbers }
            numbers += entries.compactMap { Int(String(decoding: $0.text.dropLast(), as: UTF8.self)) }
        }
    }

    @Test func lineIsReadWithItsEscapes() throws {
        let line = #"{"log":"a\"\\\n\t\u003c\u00fc\ud83d\ude00","stream":"stderr","time":"2023-11-14T22:13:20Z"}"#
        let entry = try #require(ContainerLogEntry(jsonLine: Array(line.utf8)[...]))
        #expect(String(decoding: entry.text, as: UTF8.self) == "a\"\\\n\t<ü😀")
        #expect(entry.stream == .stderr)
        #expect(entry.time.nanoseconds == 1_700_000_000_000_000_000)
    }

    @Test(arguments: [
        "", "{}", #"{"log":"a"}"#, #"{"log":"a","stream":"x","time":"2023-11-14T22:13:20Z"}"#, "{\"log\":\"a",
    ])
    func aMalformedLineIsRejected(text: String) {
        #expect(ContainerLogEntry(jsonLine: Array(text.utf8)[...]) == nil)
    }

    @Test func rotatedFilesAreReadOldestFirst() throws {
        try append(1...3, to: path + ".2")
        try append(4...6, to: path + ".1")
        try append(7...9, to: path)
        var cursor = LogCursor(path: path, tail: nil)
        #expect(read(&cursor) == Array(1...9))
    }

    @Test(arguments: [0, 1, 3, 4, 8, 9, 100])
    func tailCountsFromTheEndAcrossFiles(count: Int) throws {
        try append(1...5, to: path + ".1")
        try append(6...9, to: path)
        var cursor = LogCursor(path: path, tail: count)
        #expect(read(&cursor) == Array((1...9).suffix(count)))
        try append(10...11, to: path)
        #expect(read(&cursor) == [10, 11])
    }

    /// A rotation renames the files one by one, so one name is briefly missing.
    @Test(arguments: 0...2) func aRotationUnderWayHidesNoLine(free: Int) throws {
        let names = [0, 1, 2, 3].filter { $0 != free }.map { $0 == 0 ? path : "\(path).\($0)" }
        for (place, name) in names.enumerated() { try append((5 - 2 * place)...(6 - 2 * place), to: name) }
        var cursor = LogCursor(path: path, tail: 5)
        #expect(read(&cursor) == [2, 3, 4, 5, 6])
    }

    @Test func aReaderThatDoesNotFollowEndsWhereTheLogWasOpened() async throws {
        try append(1...5, to: path)
        let log = ContainerLog(path: path, exitPath: folder + "/exit", pool: try BlockingPool(threads: 1))
        var lines = log.entries(tail: 2).makeAsyncIterator()
        try await lines.open()
        try append(6...7, to: path)
        try #require(rename(path, path + ".1") == 0)
        try append(8...9, to: path)
        var numbers: [Int] = []
        while let entry = try await lines.next() {
            numbers.append(try #require(Int(String(decoding: entry.text.dropLast(), as: UTF8.self))))
        }
        #expect(numbers == [4, 5])
    }

    @Test func aFollowerCrossesRotationsWithoutLossOrRepetition() throws {
        try append(1...2, to: path)
        var cursor = LogCursor(path: path, tail: nil)
        #expect(read(&cursor) == [1, 2])
        try append(3...4, to: path)
        for round in 0..<2 {
            if round == 1 { try #require(rename(path + ".1", path + ".2") == 0) }
            try #require(rename(path, path + ".1") == 0)
            try append((5 + 2 * round)...(6 + 2 * round), to: path)
        }
        #expect(read(&cursor) == [3, 4, 5, 6, 7, 8])
    }

    /// Clients may remove a container before they have read all its output.
    @Test(.timeLimit(.minutes(5))) func aFollowerGetsAllOfALogWhoseContainerIsRemoved() async throws {
        try append(1...3, to: path)
        let log = ContainerLog(path: path, exitPath: folder + "/exit", pool: try BlockingPool(threads: 1))
        var lines = log.entries(follow: true).makeAsyncIterator()
        try await lines.open()
        try File.removeTree(folder)
        var count = 0
        while try await lines.next() != nil { count += 1 }
        #expect(count == 3)
    }

    /// Compose follows each run separately, so it would otherwise print the next run's lines twice.
    @Test(.timeLimit(.minutes(5))) func aFollowerEndsWithItsRunHoweverSoonTheNextBegins() async throws {
        func begin(_ run: Int) throws {
            let process = ProcessIdentity(pid: Int32(run), startTime: 1)
            let start = Timestamp(nanoseconds: Int64(run) * 1_000_000_000)
            let record = StateRecord(
                id: "a", supervisor: process, process: process, runFolder: folder, createdAt: start)
            try File.replace(folder + "/state", with: record.versionedBytes, isDurable: false)
            let file = try File.open(path, O_CREAT | O_WRONLY | O_APPEND)
            let line = #"{"log":"\#(run)","stream":"stdout","time":"\#((start + .milliseconds(1)).rfc3339)"}"# + "\n"
            try file.write(all: Array(line.utf8))
        }
        try begin(1)
        let log = ContainerLog(path: path, exitPath: folder + "/exit", pool: try BlockingPool(threads: 1))
        var lines = log.entries(follow: true).makeAsyncIterator()
        #expect(try await lines.next()?.text == Array("1".utf8))
        try begin(2)
        #expect(try await lines.next() == nil)
    }

    @Test func aTruncatedLogBeginsAgain() throws {
        try append(1...5, to: path)
        var cursor = LogCursor(path: path, tail: nil)
        #expect(read(&cursor).count == 5)
        try File.open(path, O_WRONLY | O_TRUNC).close()
        try append(6...6, to: path)
        #expect(read(&cursor) == [6])
    }

    @Test func aPartialLineIsReturnedOnceItIsComplete() throws {
        let line = Array(#"{"log":"7\n","stream":"stdout","time":"2023-11-14T22:13:20Z"}"#.utf8) + [UInt8(ascii: "\n")]
        let file = try File.open(path, O_CREAT | O_WRONLY | O_APPEND)
        try file.write(all: line[..<20])
        var cursor = LogCursor(path: path, tail: nil)
        #expect(read(&cursor) == [])
        try file.write(all: line[20...])
        #expect(read(&cursor) == [7])
    }

    @Test func aLogThatIsNotThereYetIsEmpty() throws {
        var cursor = LogCursor(path: path, tail: 5)
        #expect(read(&cursor) == [])
        try append(1...1, to: path)
        #expect(read(&cursor) == [1])
    }
}

import ClusterModel
import Testing

@testable import LogReading
@testable import NodeDaemon

@Suite(.timeLimit(.minutes(1))) struct AccessLogReaderTests {
    private let folder: TemporaryFolder
    private let lines = ["a.test", "a.test", "b.test", "a.test", "x.a.test", #"a.test\""#, "x.y.a.test"].enumerated()
        .map { #"{"time":"\#($0.offset)","client":"::1","host":"\#($0.element)","path":"a.test"}"# + "\n" }

    init() throws {
        folder = try TemporaryFolder()
        try folder.write(lines[..<3].joined(), to: "log.1")
        try folder.write(lines[3...].joined(), to: "log")
    }

    private func read(_ host: String?, tail: Int?) async throws -> String {
        var all: [UInt8] = []
        let pieces = try await AccessLogReader.pieces(
            of: folder.path + "/log", host: try host.map { try HostName($0) }, tail: tail, follow: false)
        for try await piece in pieces { all += piece }
        return String(decoding: all, as: UTF8.self)
    }

    @Test func theTailCountsOnlyTheLinesOfTheHost() async throws {
        let cases: [(host: String?, tail: Int?, lines: [Int])] = [
            (nil, nil, Array(0...6)), (nil, 2, [5, 6]), ("a.test", nil, [0, 1, 3]), ("a.test", 2, [1, 3]),
            ("a.test", 9, [0, 1, 3]), ("a.test", 0, []), ("*.a.test", nil, [4]),
        ]
        for (host, tail, numbers) in cases {
            let text = try await read(host, tail: tail)
            #expect(text == numbers.map { lines[$0] }.joined())
        }
    }

    @Test func aFollowerWaitsForTheFirstFile() async throws {
        let pieces = try await AccessLogReader.pieces(
            of: folder.path + "/later", host: try HostName("b.test"), tail: 0, follow: true)
        try folder.write(lines.joined(), to: "later")
        let first = try await pieces.first { _ in true }
        #expect(first == Array(lines[2].utf8))
    }
}

import Primitives
import Testing

@testable import DockerSchema

@Suite struct LogSearchTests {
    private let full = String(repeating: "x", count: (16 << 10) - 3)

    /// A piece that begins with `!` is from standard error.
    private func matches(_ text: String, in pieces: [String], last: Int? = nil) throws -> [String] {
        var search = LogSearch<Int, Int>(try LogPattern(text), last: last)
        let found = try pieces.compactMap { try search.add(Array($0.utf8), 0, of: 0, isError: $0.hasPrefix("!")) }
        return (found + (try search.end())).map { String(decoding: $0.text, as: UTF8.self) }
    }

    @Test(arguments: [
        ("error", "an ERROR", true), ("ERRor", "errors", true), ("a.c", "abc", false), ("a.*[", "A.*[", true),
        ("aab", "aaab", true), ("ü", "Ü", false), ("ü", "grün", true), ("[", "{", false), ("long", "lon", false),
    ])
    func theTextIsPlainAndIgnoresTheCaseOfASCII(text: String, line: String, isFound: Bool) throws {
        #expect(try LogPattern(text).isFound(in: Array(line.utf8)) == isFound)
    }

    @Test func aTextThatIsTooLongOrSpansLinesIsRefused() {
        for text in ["a\nb", "a\r\nb", String(repeating: "a", count: SchemaLimits.grepBytes + 1)] {
            #expect(throws: Failure.self) { try LogPattern(text) }
        }
    }

    @Test func theLastMatchesAreCountedAndNotTheLastLines() throws {
        let lines = ["hit 1\n", "hit 2\n", "hit 3\n", "miss\n", "miss\n"]
        #expect(try matches("hit", in: lines, last: 2) == ["hit 2\n", "hit 3\n"])
        #expect(try matches("hit", in: lines, last: 0).isEmpty)
    }

    @Test func piecesAreJoinedPerStream() throws {
        let found = try matches("needle", in: [full + "nee", "!dle\n", "!needle\n", "dle\n", full + "nee", "\n"])
        #expect(found == ["!needle\n", full + "needle\n"])
        #expect(try matches("needle", in: found) == found)
    }

    @Test func aLastLineWithoutANewlineIsALine() throws {
        #expect(try matches("ab", in: ["a", "b\n", "ab"]) == ["ab\n"])
        #expect(try matches("ab", in: [full + "ab"], last: 1) == [full + "ab\n"])
    }

    @Test func aMatchIsFoundWhereAnEndlessLineIsCut() throws {
        let count = SchemaLimits.searchedLineBytes / (16 << 10)
        let pieces = Array(repeating: full + "nee", count: count) + ["dle\n"]
        #expect(try matches("needle", in: pieces) == ["xxxneedle\n"])
    }

    @Test func theKeptMatchesOfAllLogsHaveOneLimit() throws {
        var search = LogSearch<Int, Int>(try LogPattern("x"), last: 1)
        let line = [UInt8](repeating: UInt8(ascii: "x"), count: 1 << 20) + [UInt8(ascii: "\n")]
        let fitting = SchemaLimits.allKeptMatchBytes / LogSearchMemory.bytes(of: line)
        for log in [0, 0] + Array(0..<fitting) { _ = try search.add(line, 0, of: log, isError: false) }
        #expect(throws: Failure.self) { try search.add(line, 0, of: fitting, isError: false) }
    }

    @Test func keptMatchesAreLimited() throws {
        let lines = Array(repeating: full + "\n", count: SchemaLimits.keptMatchBytes / full.utf8.count + 1)
        #expect(throws: Failure.self) { try matches("x", in: lines, last: lines.count) }
        #expect(try matches("x", in: lines, last: 2).count == 2)
    }
}

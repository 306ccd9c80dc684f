import Compose
import DockerSchema
import Glibc
import Primitives
import Synchronization
import Testing

@testable import CommandSupport
@testable import StackClient
@testable import SwarmClient

@Suite struct TerminalTextTests {
    private static let text = "a\u{1b}[31m\u{7}\u{9b}\u{202e}\r\nb\tü"
    private static let line = #"a\x1b[31m\x07\u009b\u202e\r\nb\tü"#

    @Test(arguments: UInt64(0)..<20) func noControlCharacterRemains(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let scalars = (0..<50).map { _ in Unicode.Scalar(UInt8.random(in: 0...255, using: &random)) }
        let line = TerminalText.line(String(String.UnicodeScalarView(scalars)))
        #expect(line.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control })
        #expect(TerminalText.line(line) == line)
    }

    @Test func tablesKeepARowOnOneLine() throws {
        let listing = Listing(columns: [("NAME", "Name")], rows: [["Name": Self.text]])
        for format in [nil, "table {{.Name}}"] {
            for width in [nil, 200] {
                #expect(try listing.lines(.with(format: format), width: width) == ["NAME", Self.line])
            }
        }
        #expect(try Template("{{.}}").render(.string(Self.text), escape: { $0 }) == Self.text)
    }

    @Test(arguments: [
        (#"{{printf "%s\t%d" .A .N}}"#, "a\\n\t1"), (#"{{join .L "\t"}}"#, "a\\n\tb"),
        (#"{{.A | println}}"#, "a\\n\n"), (#"{{print (printf "%s\t" .A) (upper .A)}}"#, "a\\n\tA\\n"),
    ])
    func aTemplateKeepsItsOwnLayout(format: String, expected: String) throws {
        let value = JSONValue.object([
            "A": .string("a\n"), "N": .integer(1), "L": .array([.string("a\n"), .string("b")]),
        ])
        #expect(try Template(format).render(value, escape: TerminalText.line) == expected)
    }

    @Test func messagesKeepOnlyTheirLayout() {
        let output = Mutex("")
        let sink = CommandOutput { text in output.withLock { $0 += text } }
        sink.line("a\u{1b}\nb")
        sink.error("c\u{7}")
        sink.row("d\ne")
        #expect(output.withLock { $0 } == "a\\x1b\nb\nc\\x07\nd\\ne\n")
    }

    @Test func theKindOfAMessageDoesNotDependOnItsText() {
        let messages = Mutex<[OutputMessage]>([])
        let output = CommandOutput.messages { message in messages.withLock { $0.append(message) } }
        output.line("WARNING has accepted the test.")
        output.note("a\u{1b}\nb")
        output.warning("c")
        let received: [OutputMessage] = messages.withLock { $0 }
        #expect(received.map(\.kind) == [.result, .note, .warning])
        #expect(received.map(\.text) == ["WARNING has accepted the test.", "a\\x1b\nb", "c"])
    }

    @Test func colorsOfQuotedOutputAreDropped() {
        #expect(TerminalText.withoutColors("\u{1b}[1;31mred\u{1b}[0m") == "red")
    }

    @Test func endlessInputEndsAtTheLimit() {
        #expect(throws: UnreadableFile.isLarger(thanBytes: 100)) { try InputFile.bytes("/dev/zero", limit: 100) }
    }

    @Test func typedInputEndsWithTheFirstControlD() throws {
        var (keyboard, terminal): (Int32, Int32) = (-1, -1)
        try #require(openpty(&keyboard, &terminal, nil, nil, nil) == 0)
        defer { for descriptor in [keyboard, terminal] { close(descriptor) } }
        let typed = "one\n\u{4}two\n\u{4}\u{4}"
        try #require(write(keyboard, typed, typed.utf8.count) == typed.utf8.count)
        #expect(try InputFile.bytes(from: terminal, limit: 100) == Array("one\n".utf8))
    }

    @Test func envFileLinesAreNamedUntilTheirValueRuns() throws {
        let loader = ComposeLoader(stack: "s", environment: [:], folder: "/") { _ in Array("A=pa$$word\nB='b'\n".utf8) }
        let file = ComposeFile(name: "c.yml", bytes: Array("services: {a: {image: a, env_file: e}}".utf8))
        let lines = try loader.load([file]).interpretedLines
        func warnings(_ running: [String]) -> String {
            EnvFileNotice.warnings(lines, running: ["s_a": running]).joined()
        }
        #expect(warnings([]).contains(": A (e:1);") && !warnings([]).contains("word"))
        #expect(warnings(["A=pa$$word", "B='b'"]).contains("A (e:1), B (e:2)"))
        #expect(warnings(["A=pa$word", "B=b"]).isEmpty)
    }
}

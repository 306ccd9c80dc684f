import ClusterModel
import Testing

@testable import Compose

/// Files written by Windows editors and shells, or copied from web pages.
@Suite struct EncodingTests {
    private let text = "services:\r\n  web: {image: \"wéb\"}\r\n"

    private func image(_ bytes: [UInt8]) throws -> String? {
        try loader().load([ComposeFile(name: "compose.yml", bytes: bytes)]).services.first?.spec.task.container.image
    }

    private func utf16(_ text: String, _ bytes: (UInt16) -> [UInt8]) -> [UInt8] {
        ("\u{feff}" + text).utf16.flatMap(bytes)
    }

    @Test func aByteOrderMarkSelectsTheEncoding() throws {
        let little = utf16(text) { [UInt8($0 & 0xff), UInt8($0 >> 8)] }
        #expect(try image([0xef, 0xbb, 0xbf] + Array(text.utf8)) == "wéb")
        #expect(try image(little) == "wéb")
        #expect(try image(utf16(text) { [UInt8($0 >> 8), UInt8($0 & 0xff)] }) == "wéb")
        #expect(throws: ComposeError.self) { try image(little.dropLast()) }
        #expect(throws: ComposeError.self) { try image([0xff, 0xfe, 0x00, 0xd8]) }
    }

    private func variables(_ text: String) throws -> [String: String] {
        var diagnostics = Diagnostics()
        return try DotEnvironment.parse(text, file: ".env", environment: [:], diagnostics: &diagnostics)
    }

    @Test func linesAndBlanksOfAllKindsAreRead() throws {
        #expect(try variables("A=1\rB=2\r\nC=3\n") == ["A": "1", "B": "2", "C": "3"])
        #expect(
            try variables("A =\u{a0}1\u{a0}# one\n\texport\u{a0}B\u{a0}=\t2\nC=a#b") == [
                "A": "1", "B": "2", "C": "a#b",
            ])
        #expect(throws: ComposeError("\"A<U+00A0>…\" is not a variable's name; write KEY=VALUE", at: place(2, 1))) {
            try variables("C=1\nA\u{a0}B=1")
        }
    }

    private func place(_ line: Int, _ column: Int) -> Place { Place(file: ".env", line: line, column: column) }

    /// Password hashes contain dollar signs.
    @Test func dollarSignsThatStartNoVariableAreKept() throws {
        let found = try variables("A=$2y$05$oZcj\nB=\"$2y\\$05\"\nC=\"\\$2y\"\nD=${A}")
        #expect(found == ["A": "$2y$05$oZcj", "B": "$2y$05", "C": "$2y", "D": "$2y$05$oZcj"])
    }
}

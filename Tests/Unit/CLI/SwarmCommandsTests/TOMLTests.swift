import SwarmClient
import Testing

@testable import Applications

@Suite struct TOMLTests {
    @Test(arguments: [
        (#"a = "\$x\t\\$\"\d""#, "\\$x\t\\$\"\\d"),
        (#"a = 'x\$"'"#, #"x\$""#),
        ("# it's \"\na = \"#\\$\"", "#\\$"),
        ("b = '''it's \"''''\na = \"\\ \"", "\\ "),
        ("b = \"\"\na = \"\"\"x\"\\$\\\n  y\"\"\"\"\nc = '\\$'", "x\"\\$y\""),
    ])
    func anUnknownEscapeStandsForItself(text: String, expected: String) throws {
        #expect(try TOML(text)["a"]?.text == expected)
    }

    @Test func aFileMayHaveAnyNumberOfUnknownEscapes() throws {
        let value = String(repeating: "\\$", count: 100_000)
        #expect(try TOML("a = \"\(value)\"")["a"]?.text == value)
    }

    @Test(arguments: [("variables", 1000), ("config.env", 1000), ("config.mounts", 1000), ("config.domains", 100)])
    func aTemplateWithTooManyEntriesIsRefused(section: String, limit: Int) {
        let text: String = "\(section) = [" + String(repeating: "{},\n", count: limit + 1) + "]"
        let error = #expect(throws: CommandFailure.self) {
            try TemplateSettings(text, stack: "app", host: "a.test", given: [:])
        }
        #expect(error?.message == "template.toml: \(section) has more than the limit of \(limit) entries")
    }

    @Test func aLineWithTooManyDotsIsRefused() {
        let error = #expect(throws: CommandFailure.self) { try TOML("\n" + String(repeating: "a.", count: 1001)) }
        #expect(error?.message == "line 2 has more than 1000 dots")
    }
}

import Primitives
import TestSupport
import Testing

@testable import Dockerfile

@Suite struct ExpansionTests {
    private static let variables = [
        "set": "value", "empty": "", "path": "/usr/local/lib", "file": "app.tar.gz", "spaced": "a  b c", "star": "a*b",
    ]

    private func expanded(_ text: String, escape: Unicode.Scalar = "\\", readsQuotes: Bool = true) -> String {
        var expansion = Expansion(escape: escape, readsQuotes: readsQuotes) { Self.variables[$0] }
        do throws(Expansion.Fault) {
            return try expansion.expand(text).text
        } catch { return "fault: \(error.message)" }
    }

    @Test(arguments: [
        ("$set", "value"), ("${set}", "value"), ("$set-x", "value-x"), ("${set}x", "valuex"), ("$none", ""),
        ("a$", "a$"),
        ("$ x", "$ x"), ("\\$set", "$set"), ("'$set'", "$set"), ("\"$set\"", "value"), ("\"\\$set\"", "$set"),
        ("\"a\\b\"", "a\\b"), ("a\\b", "ab"), ("\"it's\"", "it's"), ("$1x", "x"), ("ü$set", "üvalue"),
    ])
    func variablesAndQuotes(text: String, result: String) { #expect(expanded(text) == result) }

    @Test(arguments: [
        ("${set:-other}", "value"), ("${none:-other}", "other"), ("${empty:-other}", "other"), ("${empty-other}", ""),
        ("${none-other}", "other"), ("${set:+other}", "other"), ("${empty:+other}", ""), ("${empty+other}", "other"),
        ("${none+other}", ""), ("${none:-$set}", "value"), ("${none:-${none2:-deep}}", "deep"), ("${none:-a b}", "a b"),
        ("${set:?missing}", "value"), ("${none:?say it}", "fault: none: say it"),
        ("${none?}", "fault: none: is not allowed to be unset"),
        ("${empty:?}", "fault: empty: is not allowed to be empty"),
        ("${empty?}", ""),
    ])
    func modifiersHandleUnsetAndEmptyVariables(text: String, result: String) { #expect(expanded(text) == result) }

    @Test(arguments: [
        ("${path#*/}", "usr/local/lib"), ("${path##*/}", "lib"), ("${path%/*}", "/usr/local"), ("${path%%/*}", ""),
        ("${file%.gz}", "app.tar"), ("${file%%.*}", "app"), ("${file#???}", ".tar.gz"), ("${file#x}", "app.tar.gz"),
        ("${path/l/L}", "/usr/Local/lib"), ("${path//l/L}", "/usr/LocaL/Lib"), ("${path//\\//:}", ":usr:local:lib"),
        ("${file/.*/}", "app"), ("${star#a\\*}", "b"), ("${none#x}", ""), ("${path/$none/x}", "/usr/local/lib"),
        ("${file#\\q}", "fault: invalid pattern (\\q) in substitution: \\ stands before none of * ? \\ } /"),
    ])
    func patternsStripOrReplaceMatches(text: String, result: String) { #expect(expanded(text) == result) }

    @Test(arguments: ["${", "${}", "${set", "${set:}", "${set:=x}", "${set!}", "'a", "\"a", "${set/a", "${set/a/b"])
    func malformedExpressionsFail(text: String) { #expect(expanded(text).hasPrefix("fault: "), "\(expanded(text))") }

    @Test func nestingHasABound() {
        let deep = String(repeating: "${none:-", count: 40) + "x" + String(repeating: "}", count: 40)
        #expect(expanded(deep).contains("levels deep"))
    }

    @Test func anotherCharacterMayEscape() {
        #expect(expanded("C:\\`$set", escape: "`") == "C:\\$set")
    }

    @Test func heredocsKeepTheirQuotes() {
        #expect(expanded("'$set' \"x\" \\$set", readsQuotes: false) == "'value' \"x\" $set")
    }

    @Test func wordsAreSplitOutsideOfQuotes() throws {
        var expansion = Expansion(escape: "\\") { Self.variables[$0] }
        #expect(try expansion.expand("$spaced \"$spaced\" x\\ y").words == ["a", "b", "c", "a  b c", "x y"])
        #expect(try expansion.expand("$none $other").words == [])
        #expect(expansion.undefined == ["none", "other"])
    }

    // MARK: Properties

    /// A naive reference matcher: whether the pattern matches the whole text.
    private func matches(_ pattern: ArraySlice<Character>, _ text: ArraySlice<Character>) -> Bool {
        guard let first = pattern.first else { return text.isEmpty }
        let rest = pattern.dropFirst()
        switch first {
        case "*": return (text.startIndex...text.endIndex).contains { matches(rest, text[$0...]) }
        case "?": return !text.isEmpty && matches(rest, text.dropFirst())
        default: return text.first == first && matches(rest, text.dropFirst())
        }
    }

    @Test func patternsMatchAsAPlainMatcherSays() throws {
        try Fuzzing.play(rounds: 400) { random, seed in
            func text(_ letters: String, _ count: Int) -> String {
                String(
                    (0..<Int.random(in: 0...count, using: &random)).compactMap { _ in
                        letters.randomElement(using: &random)
                    })
            }
            let (pattern, value) = (text("ab*?", 6), text("ab", 8))
            var budget = DockerfileBudget()
            let lengths = try ShellPattern(pattern).prefixes(of: Array(value.unicodeScalars)[...], &budget)
            let expected = (0...value.count).filter { matches(Array(pattern)[...], Array(value.prefix($0))[...]) }
            #expect(lengths == expected, "seed \(seed): \(pattern) on \(value)")
        }
    }

    @Test func quotedTextComesBackAsItWas() throws {
        try Fuzzing.play(rounds: 400) { random, seed in
            let letters = "ab$ '\"\\{}ü\t#"
            let text = String((0..<12).compactMap { _ in letters.randomElement(using: &random) })
            let quoted = "\"" + text.map { "\"$\\".contains($0) ? "\\\($0)" : String($0) }.joined() + "\""
            #expect(expanded(quoted) == text, "seed \(seed): \(quoted)")
        }
    }
}

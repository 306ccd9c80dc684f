import Testing

@testable import Compose

@Suite struct InterpolationTests {
    private static let variables = ["SET": "yes", "EMPTY": "", "OTHER": "o"]

    /// The table of https://docs.docker.com/reference/compose-file/interpolation/.
    @Test(arguments: [
        ("plain", "plain"), ("$SET", "yes"), ("${SET}", "yes"), ("a${SET}b", "ayesb"), ("$SET.x", "yes.x"),
        ("${SET:-d}", "yes"), ("${EMPTY:-d}", "d"), ("${NONE:-d}", "d"),
        ("${SET-d}", "yes"), ("${EMPTY-d}", ""), ("${NONE-d}", "d"),
        ("${SET:?e}", "yes"), ("${SET?e}", "yes"), ("${EMPTY?e}", ""),
        ("${SET:+x}", "x"), ("${EMPTY:+x}", ""), ("${NONE:+x}", ""),
        ("${SET+x}", "x"), ("${EMPTY+x}", "x"), ("${NONE+x}", ""),
        ("$$", "$"), ("$$SET", "$SET"), ("$${SET}", "${SET}"), ("$$$SET", "$yes"),
        ("${NONE:-$2y$05$oZcj}", "$2y$05$oZcj"), ("${NONE-b$}c", "b$c"), ("${NONE:-${EMPTY:-$1}}", "$1"),
        ("${SET:-${NONE:?not needed}}", "yes"), ("${SET:-$1}", "yes"), ("${SET:+$5}", "$5"), ("${NONE:-$$1}", "$1"),
        ("${NONE:-${OTHER}}", "o"), ("${NONE:-a${OTHER:-b}c}", "aoc"), ("${NONE:-}", ""), ("${NONE:-a:b}", "a:b"),
        ("${SET:-{{.Node.Hostname}}}", "yes"), ("${NONE:-{{.Node.Hostname}}}x", "{{.Node.Hostname}}x"),
        ("${SET:-{\"a\": {}}}", "yes"), ("${NONE:-{}${SET:-{}", "{yes"),
        ("$EMPTY", ""), ("é$SET", "éyes"),
        // A `$` that starts no variable is kept: it belongs to a shell command or a price.
        ("$", "$"), ("a$ b", "a$ b"), ("$1 costs 5$", "$1 costs 5$"), ("$(cat $SET) ${OTHER}", "$(cat yes) o"),
        // A password's hash.
        ("a:$2y$05$oZcj.x $NONE$SET", "a:$2y$05$oZcj.x yes"), ("$oZcj$5", "$oZcj$5"),
    ])
    func variablesAreReplaced(text: String, expected: String) throws {
        #expect(try Interpolation(variables: Self.variables).apply(to: text).text == expected)
    }

    @Test(arguments: [
        ("${SET", "has ${SET… with neither } nor one of :- - :? ? :+ + after the name; write $$ for a dollar sign"),
        ("${SET:}", "has ${SET… with neither } nor one of :- - :? ? :+ + after the name; write $$ for a dollar sign"),
        ("${}", "has a ${ without a variable's name; write $$ for a dollar sign"),
        ("${NONE:-a", "has a ${ without its }"),
        ("${NONE:?give it}", "needs the variable NONE: give it"),
        ("${EMPTY:?}", "needs the variable EMPTY: it is not set or empty"),
        ("${NONE?}", "needs the variable NONE: it is not set"),
    ])
    func faultsAreNamed(text: String, message: String) {
        #expect(throws: Interpolation.Problem(message: message, lacksVariable: text.contains("?"))) {
            try Interpolation(variables: Self.variables).apply(to: text)
        }
    }

    @Test func unsetVariablesAreReported() throws {
        let outcome = try Interpolation(variables: [:]).apply(to: "$A-${B}-${C:-c}")
        #expect(outcome == Interpolation.Outcome(text: "--c", unset: ["A", "B"]))
        let hash = try Interpolation(variables: [:]).apply(to: "$2y$a ${B} $C")
        #expect(hash == Interpolation.Outcome(text: "$2y$a  ", unset: ["B", "C"]))
    }

    @Test func nestingIsBounded() {
        let text = String(repeating: "${A:-", count: 100) + String(repeating: "}", count: 100)
        #expect(throws: Interpolation.Problem.self) { try Interpolation(variables: [:]).apply(to: text) }
    }

    @Test func dotEnvironmentFilesAreRead() throws {
        let text = """
            # comment
            A=1
            export B = two # comment
            C='$A # stays'
            D="x\\n$A\\"${B}"
            E=$A$B
            F=
            G
            I='Let\\'s go!' # comment
            J='C:\\'
            H="over
            lines"
            K=#s3cret # comment
            L= # comment
            M="\\a\\b\\f\\v\\0123\\x07\\01"
            N=$2y$05$oZcj # a hash
            """
        var diagnostics = Diagnostics()
        let found = try DotEnvironment.parse(
            text, file: ".env", environment: ["A": "shell"], diagnostics: &diagnostics)
        #expect(
            found == [
                "A": "1", "B": "two", "C": "$A # stays", "D": "x\nshell\"two", "E": "shelltwo", "F": "",
                "H": "over\nlines", "I": "Let's go!", "J": "C:\\", "K": "#s3cret", "L": "",
                "M": "\u{7}\u{8}\u{c}\u{b}S\\x07\\01", "N": "$2y$05$oZcj",
            ])
    }

    @Test(arguments: [
        ("A=1\nB C=2", ".env:2:1: \"B …\" is not a variable's name; write KEY=VALUE"),
        ("A=\"x", ".env:1:3: the quote is not closed"),
        ("A='x' y", ".env:1:3: more follows the closing quote; write \\' for one inside"),
        (
            "A=${B",
            ".env:1:3: the value has ${B… with neither } nor one of :- - :? ? :+ + after the name; "
                + "write $$ for a dollar sign"
        ),
    ])
    func faultsOfDotEnvironmentFilesAreNamed(text: String, message: String) {
        do throws(ComposeError) {
            var diagnostics = Diagnostics()
            _ = try DotEnvironment.parse(text, file: ".env", environment: [:], diagnostics: &diagnostics)
            Issue.record("no error")
        } catch {
            #expect(error.description == message)
        }
    }

    @Test func theCallersVariablesWinOverFiles() throws {
        var loader = loader(environment: ["A": "own"])
        try loader.addEnvironment(dotEnv: [
            ComposeFile(name: ".env", bytes: Array("A=file\nB=1\nC=1".utf8)),
            ComposeFile(name: "b.env", bytes: Array("B=2\nD=$C".utf8)),
        ])
        #expect(loader.environment == ["A": "own", "B": "2", "C": "1", "D": "1"])
    }
}

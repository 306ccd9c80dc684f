import Testing

@testable import Dockerfile

@Suite struct IgnoreTests {
    /// The examples from Docker's reference, and cases that follow from them.
    @Test(arguments: [
        ("*/temp*", "somedir/temporary.txt", true), ("*/temp*", "somedir/temp/x", true), ("*/temp*", "temp", false),
        ("*/*/temp*", "somedir/subdir/temporary.txt", true), ("*/*/temp*", "somedir/temp", false),
        ("temp?", "tempa", true), ("temp?", "temp", false), ("temp?", "a/tempa", false),
        ("**/*.go", "a.go", true), ("**/*.go", "x/y/a.go", true), ("**/*.go", "x/a.gox", false),
        ("*.md\n!README.md", "README.md", false), ("*.md\n!README.md", "x.md", true),
        ("*.md\n!README*.md\nREADME-secret.md", "README-secret.md", true),
        ("*.md\nREADME-secret.md\n!README*.md", "README-secret.md", false),
        ("/foo/bar", "foo/bar", true), ("foo/bar/", "foo/bar/x", true), ("./foo/../a", "a", true),
        ("../a", "a", false), ("x/../../a", "a", false), ("/../a", "a", true),
        ("# x\n\n  a  ", "a", true), (" # x", "# x", true), ("node_modules", "x/node_modules", false),
        ("**.pem", "key.pem", true), ("**.pem", "x/y/key.pem", true), ("**.pem", "x.pem/y", true),
        ("**.pem", "key.pem.txt", false), ("**key", "x/mykey", true), ("**key*", "x/mykey", false),
        ("**/node_modules", "x/node_modules/y", true), ("a/**/b", "a/b", true), ("a/**/b", "a/x/y/b", true),
        ("[a-c].txt", "b.txt", true), ("[^a-c].txt", "b.txt", false), ("\\*.txt", "a.txt", false),
        ("*\n!a", "a/b", false),
        (".", "a", false), ("**", "a/b", true), ("", "a", false),
    ])
    func theLastPatternCounts(rules: String, path: String, isExcluded: Bool) throws {
        #expect(try IgnoreRules(rules).excludes(path) == isExcluded, "\(rules) on \(path)")
    }

    @Test func anExcludedDirectoryIsTraversedIfAnExceptionMayMatch() throws {
        let rules = try IgnoreRules("*\n!src/app\n!**/keep.txt")
        #expect(rules.excludes("src") && rules.mayKeep(below: "src") && rules.mayKeep(below: "other"))
        let plain = try IgnoreRules("*\n!src/app")
        #expect(plain.mayKeep(below: "src") && !plain.mayKeep(below: "other") && !plain.mayKeep(below: "sr"))
    }

    @Test func anInvalidPatternIsRejectedWithItsPosition() {
        #expect(
            throws: DockerfileError(
                "\"[a\" is not a pattern: it has an unclosed bracket or ends with \\",
                at: SourcePlace(line: 2, column: 1), file: "x")
        ) {
            try IgnoreRules("a\n[a", file: "x")
        }
        #expect(throws: DockerfileError.self) { try IgnoreRules("!") }
    }
}

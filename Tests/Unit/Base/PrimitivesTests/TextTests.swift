import Primitives
import Testing

@Suite struct TextTests {
    @Test(arguments: [("", ""), (" \t\n", ""), ("a b", "a b"), ("\u{a0}a b \n", "a b")])
    func whiteSpaceAtTheEndsIsTakenOff(text: String, stripped: String) {
        #expect(text.stripped == stripped)
        #expect(text[...].stripped == stripped)
    }

    @Test(
        arguments: [
            ("", []), ("/", []), ("//a/./b/", ["a", "b"]), ("/a/../../b", ["b"]), ("../a/..", []),
            ("/a/.../b", ["a", "...", "b"]),
        ] as [(String, [String])])
    func pathsAreNormalized(path: String, names: [String]) { #expect(path.pathNames.map(String.init) == names) }

    @Test(arguments: [("", ""), ("aZ09-_.~", "aZ09-_.~"), ("/run/a b%", "%2Frun%2Fa%20b%25"), ("\u{1}ö", "%01%C3%B6")])
    func specialCharactersArePercentEncoded(text: String, encoded: String) { #expect(text.percentEncoded == encoded) }
}

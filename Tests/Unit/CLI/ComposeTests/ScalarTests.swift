import Testing

@testable import Compose

@Suite struct ScalarTests {
    @Test(
        arguments: [
            ("0", Duration.zero), ("10s", .seconds(10)), ("1m30s", .seconds(90)), ("1.5h", .seconds(5400)),
            ("100ms", .milliseconds(100)), ("2us", .microseconds(2)), ("1h0m1s", .seconds(3601)),
            (".5s", .milliseconds(500)), ("1w1d1s", .seconds(691_201)),
        ] as [(String, Duration)])
    func durationsAreRead(text: String, expected: Duration) {
        #expect(Scalars.duration(text) == expected)
    }

    @Test(arguments: ["", "10", "s", "1x", "-1s", "1.2.3s", "9999999999h", "."])
    func otherTextsAreNoDurations(text: String) {
        #expect(Scalars.duration(text) == nil)
    }

    @Test(
        arguments: [
            ("0", 0), ("4096", 4096), ("10b", 10), ("1k", 1024), ("50M", 50 << 20), ("50mb", 50 << 20),
            ("1.5g", 3 << 29), ("64MiB", 64 << 20), ("2t", 2 << 40), ("1 G", 1 << 30),
        ] as [(String, Int64)])
    func sizesAreRead(text: String, expected: Int64) {
        #expect(Scalars.bytes(text) == expected)
    }

    @Test(arguments: ["", "M", "1x", "-1", "99999999999P", "1.M.2"])
    func otherTextsAreNoSizes(text: String) {
        #expect(Scalars.bytes(text) == nil)
    }

    @Test(
        arguments: [
            ("0.5", 500_000_000), ("2", 2_000_000_000), ("0.0001", 100_000), ("1.1", 1_100_000_000),
        ] as [(String, Int64)])
    func cpuCountsConvertExactlyToNanoCPUs(text: String, expected: Int64) {
        #expect(Scalars.nanoCPUs(text) == expected)
        #expect(Scalars.nanoCPUs("0.0000000001") == nil)
    }

    @Test(
        arguments: [
            ("0440", true, 0o440), ("0o600", true, 0o600), ("440", false, 0o440), ("288", true, 0o440),
            ("0400", false, 0o400),
        ] as [(String, Bool, UInt32)])
    func fileModesAreRead(text: String, isPlain: Bool, expected: UInt32) {
        #expect(Scalars.fileMode(Element.Scalar(text: text, isPlain: isPlain)) == expected)
    }

    @Test(
        arguments: [
            ("a b  c", ["a", "b", "c"]), ("a 'b c'", ["a", "b c"]), (#"a "b 'c'" d"#, ["a", "b 'c'", "d"]),
            (#"a\ b c\\d"#, ["a b", #"c\d"#]), (#""a\"b" '' ''x"#, [#"a"b"#, "", "x"]), ("", []), ("  ", []),
            (#"sh -c "echo $A\n""#, ["sh", "-c", #"echo $A\n"#]),
            ("a # b 'c\n--d=#e '#' \\# f#", ["a", "--d=#e", "#", "#", "f#"]),
        ] as [(String, [String])])
    func commandLinesAreSplit(text: String, expected: [String]) {
        #expect(ShellWords.split(text) == expected)
    }

    @Test func openQuotesAreRefused() {
        #expect(ShellWords.split("a 'b") == nil)
        #expect(ShellWords.split("a \\") == nil)
    }

    /// The names of deployed secrets and configs end in it.
    @Test(arguments: [("", "e3b0c442"), ("abc", "ba7816bf")])
    func aVersionIsTheStartOfTheSHA256(content: String, expected: String) {
        #expect(ContentVersion.of(Array(content.utf8)) == expected)
    }
}

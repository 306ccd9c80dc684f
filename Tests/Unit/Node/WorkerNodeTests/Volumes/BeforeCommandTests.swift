import Testing

@testable import WorkerNode

@Suite struct BeforeCommandTests {
    static let commands: [(String, Bool)] = [
        ("dump >new && ls | grep old | xargs -r rm", true), ("/bin/grep -E 'a;b' log | sort >errors", true),
        ("pgrep app | xargs -r kill -USR1", true), ("dump | gzip >f", false), ("dump | grep -v x | gzip >f", false),
        ("grep -q x f && dump | gzip >f", false), ("save | grep -E 'OK|DONE'", false),
        ("ls | { grep old || true; } | xargs -r rm", false),
    ]

    @Test(arguments: commands) func onlyASearchExcusesAFailedPipeline(text: String, isExcused: Bool) {
        #expect(BeforeCommand.pipesSearch(text) == isExcused)
    }
}

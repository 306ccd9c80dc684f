import Testing

@testable import EnginePorts
@testable import Problems

@Suite struct RefusalTextTests {
    // The account is ann:p@ss.
    private let text = RefusalText(
        url: "https://chat.test/api/webhooks/Long-Secret_123?token=k%2B1", authorization: "Basic YW5uOnBAc3M=")

    @Test(arguments: [
        ("Invalid Webhook token", "Invalid Webhook token"), ("", ""), ("a\r\n b\u{1b}c", "a b c"),
        ("no /api/webhooks/Long-Secret_123 here", "no *** here"), (#"\/api\/webhooks\/Long-Secret_123"#, "***"),
        ("%2Fapi%2Fwebhooks%2FLong%2DSecret_123", "***"), ("long-secre... at CHAT.TEST", "***... at ***"),
        (#"k+1 k%2b1 k\u002b1 k&#43;1 k&#x2B;1"#, "*** *** *** *** ***"), ("Basic YW5uOnBAc3M=", "Basic ***"),
        ("ann cannot use p@ss", "*** cannot use ***"), ("<html><h1>Blocked</h1></html>", "Blocked"),
    ])
    func keepsTheReasonAndMasksTheSecrets(answer: String, shown: String) {
        #expect(text.line(of: Array(answer.utf8)) == shown)
    }

    /// The notices of `git follow --notify` have no format.
    @Test func discordGetsItsUserAgentByItsAddressToo() {
        func agent(_ url: String) -> String {
            NotificationRequest(url: url, headers: [:], body: nil).headers["User-Agent"] ?? ""
        }
        #expect(agent("https://discord.com/api/webhooks/1/a").hasPrefix("DiscordBot (https://"))
        #expect(agent("https://chat.test/discord.com") == "swarm")
    }
}

import EngineFakes
import Testing

@testable import StackClient

@Suite struct GitFollowTests {
    @Test(arguments: [("http", "token", true), ("https", "token", false), ("http", "", false)])
    func `A token for plain HTTP gets a warning`(scheme: String, token: String, warns: Bool) async throws {
        try await FakeEngine.serve { engine in
            let result = try await CommandLineTool.swarmctl.run(
                ["git", "follow", "--token-stdin", "shop", "\(scheme)://git.example/shop.git"], on: engine,
                input: token + "\n")
            #expect(result.status == 0 && result.stderr.contains("sends the token unencrypted") == warns, "\(result)")
        }
    }
}

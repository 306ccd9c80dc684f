import OverlayProtocol
import Testing

@testable import NodeDaemon

@Suite struct OverlayKeyFileTests {
    @Test func theKeyIsReusedUntilItsFileIsCorrupt() throws {
        let place = try TemporaryFolder()
        let file = OverlayKeyFile(path: place.path + "/network/overlay.key")
        let first = try file.load().publicKey
        #expect(try file.load().publicKey == first)
        try place.write("damaged", to: "network/overlay.key")
        let second = try file.load().publicKey
        #expect(second != first)
        #expect(try file.load().publicKey == second)
    }
}

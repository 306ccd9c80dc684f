import Foundation
import Testing

extension OneNodeTests {
    /// The test image has no default command.
    @Test func creatingAServiceWithoutACommandReportsAnError() throws {
        let lab = try #require(Lab.current)
        let create = ["swarmctl", "service", "create", "--no-resolve-image", "--name", "idle", "box:1"]
        let result = try lab.exec("n1", create)
        #expect(
            result.status == 2
                && result.errors.contains("idle: no command: neither the service nor the image box:1 says what to run"),
            "\(result)")
        try lab.on("n1", "service", "rm", "idle")
    }
}

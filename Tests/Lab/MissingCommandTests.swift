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

    @Test func aProgramThatCannotStartEndsTheCommand() throws {
        let lab = try #require(Lab.current)
        let create = ["swarmctl", "service", "create", "--no-resolve-image", "--timeout", "60s", "--name", "unfit"]
        for rest in [["--user", "nope", "box:1", "true"], ["--mode", "replicated-job", "box:1", "/nope"]] {
            let result = try lab.exec("n1", create + rest)
            #expect(result.status == 2 && result.errors.contains("nope"), "\(result)")
            try lab.on("n1", "service", "rm", "unfit")
        }
    }

    @Test func tooLargeAnEnvironmentIsRefusedWithItsLimit() throws {
        let lab = try #require(Lab.current)
        let script = "seq -f K%g=v 70000 | swarmctl run --rm --pull never --env-file /dev/stdin box:1 true"
        let result = try lab.exec("n1", ["sh", "-c", script])
        #expect(result.errors.contains("environment is too large") && result.errors.contains("65536"), "\(result)")
    }
}

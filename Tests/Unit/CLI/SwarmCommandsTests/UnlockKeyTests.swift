import ClusterModel
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

/// Commands that lock managers.
@Suite struct UnlockKeyTests {
    private let swarmctl = CommandLineTool.swarmctl

    private func keys(in text: String) -> [String] {
        text.split(whereSeparator: \.isWhitespace).map(String.init).filter { $0.hasPrefix("SWMKEY-1-") }
    }

    @Test func theKeyThatIsPrintedIsTheOneInForce() async throws {
        try await FakeEngine.serve { engine in
            let lock = try await swarmctl("update", "--autolock", "true", on: engine)
            let first = await engine.cluster.unlockKey()
            #expect(lock.status == 0 && [first] == keys(in: lock.stdout), "\(lock)")
            let rotation = try await swarmctl("unlock-key", "--rotate", "-q", on: engine)
            let second = try #require(await engine.cluster.unlockKey())
            #expect(rotation.stdout == second + "\n" && second != first, "\(rotation)")
        }
    }

    /// It may be the only manager, and could not be unlocked without the key.
    @Test func theKeyIsPrintedEvenIfTheManagerDiesAfterTheWrite() async throws {
        for command in [["update", "--autolock", "true"], ["unlock-key", "--rotate"]] {
            try await FakeEngine.serve { engine in
                if command[0] == "unlock-key" { _ = try await swarmctl("update", "--autolock", "true", on: engine) }
                await engine.cluster.dieAfterWrite()
                let result = try await swarmctl.run(command, on: engine)
                let key = try #require(await engine.cluster.unlockKey())
                #expect(result.status == 1 && keys(in: result.stdout) == [key], "\(result)")
                #expect(result.stderr.contains("only where `swarmctl unlock-key` prints it, too"), "\(result)")
            }
        }
    }
}

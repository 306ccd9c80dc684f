import ClusterModel
import ClusterState
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

/// A number with a plus sign looks like an increment, and must not be read as the new value.
@Suite struct RelativeCountTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test func aCountWithAPlusSignChangesNothing() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "--replicas", "5", "web:1", on: engine)
            let before = try #require(try await engine.cluster.tables().service(named: "web")).spec
            let options = [
                "--replicas", "--replicas-max-per-node", "--max-concurrent", "--update-parallelism", "--limit-pids",
                "--limit-cpu", "--autoscale-min", "--autoscale-max",
            ]
            let others = [["service", "scale", "web=2", "web=+1"], ["service", "rollback", "--to", "+1", "web"]]
            for command in options.map({ ["service", "update", "-d", $0, "+2", "web"] }) + others {
                let result = try await swarmctl.run(command, on: engine)
                #expect(result.status != 0, "\(command)")
                #expect(result.stderr.contains("relative values are not supported"), "\(command): \(result)")
            }
            let after = try await engine.cluster.tables().service(named: "web")?.spec
            #expect(after == before && before.mode == .replicated(5))
        }
    }
}

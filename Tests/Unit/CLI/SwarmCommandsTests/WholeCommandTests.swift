import ClusterModel
import ClusterState
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

/// Commands that name several objects.
@Suite struct WholeCommandTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test func aDeploymentThatWouldBeRefusedChangesNothing() async throws {
        try await FakeEngine.serve { engine in
            func file(_ version: Int, _ mode: String) -> String {
                "services: {api: {image: a, environment: [V=\(version)]}, web: {image: a, deploy: {mode: \(mode)}}}"
            }
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(1, "replicated"), on: engine)
            let refused = try await folder.stack("deploy", file(2, "global"), on: engine)
            #expect(refused.status == 1 && refused.stderr.hasSuffix("`swarmctl service rm app_web`\n"), "\(refused)")
            let api = try await engine.cluster.tables().service(named: "app_api")
            #expect(api?.spec.task.container.environment == ["V=1"])
        }
    }

    @Test func aDeploymentSaysThatItUndoesAScaling() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", "services: {web: {image: a}}", "-d", on: engine)
            _ = try await swarmctl("service", "scale", "-d", "app_web=5", on: engine)
            let again = try await folder.stack("deploy", "services: {web: {image: a}}", "-d", on: engine)
            #expect(again.stdout.contains("Updating service app_web: replicas 5 → 1\n"), "\(again)")
        }
    }

    @Test func aStackThatExceedsATransactionIsRolledBack() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            for version in 1...2 {
                let services = (0...StateLimits.changesPerTransaction).map {
                    "  s\($0): {image: a, environment: [V=\(version)], network_mode: none, deploy: {replicas: 0}}\n"
                }
                let file = "services:\n" + services.joined()
                #expect(try await folder.stack("deploy", file, "-d", on: engine).status == 0)
            }
            let back = try await swarmctl("stack", "rollback", "-d", "app", on: engine)
            #expect(back.status == 0, "\(back)")
            let tables = try await engine.cluster.tables()
            #expect(Set(tables.services.sorted.map(\.spec.task.container.environment)) == [["V=1"]])
            #expect(tables.revisions(of: .stack("app")).count == 3)
        }
    }

    @Test func anUnknownNameStopsAScalingAndNoRemoval() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine)
            #expect(try await swarmctl("service", "scale", "-d", "web=3", "nope=3", on: engine).status == 1)
            #expect(try await engine.cluster.tables().service(named: "web")?.spec.mode == .replicated(1))
            let removal = try await swarmctl("service", "rm", "nope", "web", on: engine)
            #expect(removal.status == 1 && removal.stdout == "web\n" && removal.stderr.contains("nope"), "\(removal)")
            #expect(try await engine.cluster.tables().services.count == 0)
        }
    }
}

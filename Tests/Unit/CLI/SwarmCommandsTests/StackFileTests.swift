import ClusterModel
import ClusterState
import EngineFakes
import Foundation
import Testing

@testable import StackClient
@testable import SwarmClient

/// Compose file handling that `stack config` and `stack deploy` share.
@Suite struct StackFileTests {
    private let swarmctl = CommandLineTool.swarmctl

    /// Runs `body` with a compose file in a temporary directory.
    private func withFile(_ text: String, _ body: (_ file: String, _ folder: URL) async throws -> Void) async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("stack-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let file = folder.appendingPathComponent("compose.yml")
        try Data(text.utf8).write(to: file)
        try await body(file.path, folder)
    }

    @Test func aKeyThatStopsTheDeploymentGetsNoWarning() async throws {
        try await FakeEngine.serve { engine in
            try await withFile("services: {web: {image: \"web:1\", enviroment: {A: b}}}") { file, _ in
                let refused = try await swarmctl("stack", "deploy", "-d", "-c", file, "app", on: engine)
                #expect(refused.stderr.hasPrefix("swarmctl: nothing was deployed: correct or remove"), "\(refused)")
            }
        }
    }

    /// Variables come from the `.env` next to the compose file, and profiles select services.
    @Test func configWarnsAsADeploymentDoes() async throws {
        let text = """
            services:
              web: {image: "web:$TAG", mac_address: web}
              debug: {image: "web:2", profiles: [debug]}
            """
        try await FakeEngine.serve { engine in
            try await withFile(text) { file, folder in
                try Data("TAG=1\n".utf8).write(to: folder.appendingPathComponent(".env"))
                let warning = "WARNING: \(file):2: services.web.mac_address is not supported and ignored\n"
                let printed = try await swarmctl("stack", "config", "-c", file, on: engine)
                #expect(
                    printed.stdout == "services:\n  web:\n    image: \"web:1\"\n    mac_address: web\n"
                        && printed.stderr == warning, "\(printed)")
                let refused = try await swarmctl("stack", "config", "--strict", "-c", file, on: engine)
                #expect(refused.status == 1 && refused.stdout.isEmpty)
                #expect(
                    refused.stderr == warning
                        + "swarmctl: nothing was printed, because of 1 warning and --strict\n")
                let deployed = try await swarmctl(
                    "stack", "deploy", "-d", "-c", file, "--profile", "debug", "app", on: engine)
                #expect(deployed.status == 0 && deployed.stderr == warning, "\(deployed)")
                let tables = try await engine.cluster.tables()
                #expect(tables.services.sorted.map(\.spec.name).sorted() == ["app_debug", "app_web"])
            }
        }
    }

    @Test func pullPolicyAlwaysResolvesTheTagUnlessResolveImageIsNever() async throws {
        let text = "services:\n  a: {image: \"web:1\", pull_policy: always}\n  b: {image: \"web:1\"}\n"
        try await FakeEngine.serve { engine in
            try await withFile(text) { file, _ in
                let first = try await swarmctl("stack", "deploy", "-d", "-c", file, "app", on: engine)
                #expect(first.status == 0, "\(first)")
                await engine.images.move("web:1", toDigestOf: "e")
                func deploy(_ when: String) async throws -> String {
                    try await swarmctl("stack", "deploy", "-d", "--resolve-image", when, "-c", file, "app", on: engine)
                        .stdout
                }
                #expect(try await deploy("never") == "Unchanged service app_a\nUnchanged service app_b\n")
                #expect(
                    try await deploy("changed")
                        == "Updating service app_a: web:1 is sha256:eeeeeeeeeeee now\nUnchanged service app_b\n")
            }
        }
    }
}

import ClusterModel
import ClusterState
import Compose
import EngineFakes
import Foundation
import Testing

@testable import StackClient
@testable import SwarmClient

/// Stacks that are deployed without a name on the command line.
@Suite struct StackNameTests {
    private let swarmctl = CommandLineTool.swarmctl
    private static let web = "services:\n  web: {image: \"web:1\"}\n"

    /// Writes a file below the temporary folder, and returns its path.
    private func write(_ text: String, to path: String, in folder: ComposeFolder) throws -> String {
        let url = URL(fileURLWithPath: folder.file).deletingLastPathComponent().appendingPathComponent(path)
        try FileManager.default.createDirectory(at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
        try Data(text.utf8).write(to: url)
        return url.path
    }

    @Test func theSourcesOfTheNameHaveAnOrder() async throws {
        let folder = try ComposeFolder()
        defer { withExtendedLifetime(folder) {} }
        try await FakeEngine.serve { engine in
            let text = "services:\n  web: {image: \"web:1\", hostname: \"${COMPOSE_PROJECT_NAME:?}\"}\n"
            let file = try write(text, to: "_My Shop.2/compose.yml", in: folder)
            let first = try await swarmctl("stack", "deploy", "-c", file, on: engine)
            #expect(first.stderr.hasPrefix("Using stack name myshop2, from the folder /"), "\(first)")
            _ = try write("COMPOSE_PROJECT_NAME=dotted\n", to: "_My Shop.2/.env", in: folder)
            let second = try await swarmctl("stack", "deploy", "-c", file, on: engine)
            #expect(second.stderr.hasPrefix("Using stack name dotted, from COMPOSE_PROJECT_NAME\n"), "\(second)")
            _ = try write("name: written\n" + text, to: "_My Shop.2/compose.yml", in: folder)
            let third = try await swarmctl("stack", "deploy", "-c", file, on: engine)
            #expect(third.stderr.hasPrefix("Using stack name written, from name: in"), "\(third)")
            let fourth = try await swarmctl("stack", "deploy", "-c", file, "given", on: engine)
            #expect(!fourth.stderr.contains("Using"), "\(fourth)")
            let tables = try await engine.cluster.tables()
            for name in ["myshop2", "dotted", "written", "given"] {
                let spec = try #require(tables.service(named: "\(name)_web")).spec
                #expect(spec.task.container.hostname == name)
                #expect((spec.labels[StackLabels.folder] != nil) == (name == "myshop2"))
            }
        }
    }

    @Test func standardInputHasNoFolder() async throws {
        try await FakeEngine.serve { engine in
            for file in ["-", "/dev/stdin"] {
                let result = try await swarmctl("stack", "deploy", "-c", file, on: engine, input: Self.web)
                #expect(result.status == 1 && result.stderr.contains("the stack has no name"), "\(result)")
            }
        }
    }

    @Test func anotherFolderOfTheSameNameIsRefused() async throws {
        let folder = try ComposeFolder()
        defer { withExtendedLifetime(folder) {} }
        try await FakeEngine.serve { engine in
            let own = try write(Self.web, to: "a/deploy/compose.yml", in: folder)
            let other = try write("services: {db: {image: \"web:2\"}}", to: "b/deploy/compose.yml", in: folder)
            for _ in 0..<2 {
                let result = try await swarmctl("stack", "deploy", "-c", own, on: engine)
                #expect(result.status == 0, "\(result)")
            }
            for verb in ["deploy", "diff"] {
                let result = try await swarmctl("stack", verb, "--prune", "-c", other, on: engine)
                #expect(result.status == 1 && result.stderr.contains("/a/deploy, so the files in"), "\(result)")
            }
            _ = try await swarmctl("stack", "deploy", "-c", other, "deploy", on: engine)
            let late = try await swarmctl("stack", "deploy", "-c", own, on: engine)
            #expect(late.status == 1 && late.stderr.contains("/b/deploy, so the files in"), "\(late)")
        }
    }

    @Test func anExplicitNameTakesTheStackWithoutChangingItsTasks() async throws {
        let folder = try ComposeFolder()
        defer { withExtendedLifetime(folder) {} }
        try await FakeEngine.serve { engine in
            let file = try write(Self.web, to: "shop/compose.yml", in: folder)
            let preview = try await swarmctl("stack", "diff", "-c", file, on: engine)
            #expect(preview.status == 2 && !preview.stdout.contains(StackLabels.folder), "\(preview)")
            _ = try await swarmctl("stack", "deploy", "-c", file, on: engine)
            let before = try await engine.cluster.tables().tasks.sorted.map(\.id)
            let diff = try await swarmctl("stack", "diff", "-c", file, "shop", on: engine)
            #expect(diff.status == 0, "\(diff)")
            let named = try await swarmctl("stack", "deploy", "-d", "-c", file, "shop", on: engine)
            #expect(named.stdout == "Unchanged service shop_web\n", "\(named)")
            let after = try await engine.cluster.tables().tasks.sorted.map(\.id)
            #expect(after == before && before.count == 1)
            #expect(try await swarmctl("stack", "deploy", "-d", "-c", file, on: engine).status == 0)
            let other = try write(Self.web, to: "other/compose.yml", in: folder)
            _ = try await swarmctl("stack", "deploy", "-d", "-c", other, "shop", on: engine)
            let refused = try await swarmctl("stack", "deploy", "-c", file, on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("-c FILE shop`"), "\(refused)")
            _ = try await swarmctl("stack", "deploy", "-d", "-c", file, "shop", on: engine)
            let again = try await swarmctl("stack", "deploy", "-d", "-c", file, on: engine)
            #expect(again.status == 0, "\(again)")
            // The label is nothing to roll back to.
            let tables = try await engine.cluster.tables()
            #expect(
                tables.service(named: "shop_web")?.previousSpec == nil
                    && tables.revisions.sorted.count { $0.plan == nil && $0.written == nil } == 1)
        }
    }
}

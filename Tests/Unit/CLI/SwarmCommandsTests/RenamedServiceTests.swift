import ClusterModel
import ClusterState
import EngineFakes
import EnginePorts
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// A renamed service must not write to its volume while the old one does.
@Suite struct RenamedServiceTests {
    private let swarmctl = CommandLineTool.swarmctl

    private func service(_ key: String, mount: String = "data:/d", more: String = "") -> String {
        "  \(key): {image: \"web:1\", volumes: [\"\(mount)\"]\(more)}\n"
    }

    private func file(_ services: String...) -> String { "volumes: {data: {}}\nservices:\n" + services.joined() }

    private func names(_ engine: FakeEngine) async throws -> [String] {
        try await engine.cluster.tables().services.sorted.map(\.spec.name).sorted()
    }

    @Test func aSecondWriterIsRefusedUntilTheFirstIsPruned() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(service("db")), on: engine)
            let renamed = file(service("postgres"))
            let reason = "service app_postgres would write to volume app_data together with app_db"
            let profiled = file(service("postgres"), service("db", more: ", profiles: [old]"))
            for text in [renamed, profiled] {
                let refused = try await folder.stack("deploy", text, "--detach", on: engine)
                #expect(refused.status == 1 && refused.stdout.isEmpty && refused.stderr.contains(reason), "\(refused)")
            }
            let diff = try await folder.stack("diff", renamed, on: engine)
            #expect(diff.status == 2 && diff.stdout.contains("would stop: " + reason), "\(diff)")
            let dryRun = try await folder.stack("deploy", renamed, "--dry-run", on: engine)
            #expect(dryRun.status == 1, "\(dryRun)")
            #expect(try await names(engine) == ["app_db"])
            let pruned = try await folder.stack("deploy", renamed, "--prune", on: engine)
            #expect(pruned.status == 0, "\(pruned)")
            #expect(try await names(engine) == ["app_postgres"])
        }
    }

    @Test(arguments: [("/srv/pg:/d", true), ("/srv/pg:/d:ro", false), ("/var/run/docker.sock:/d", false)])
    func aWritableBindCountsLikeAVolume(mount: String, isRefused: Bool) async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(service("db", mount: mount)), on: engine)
            let renamed = try await folder.stack("deploy", file(service("postgres", mount: mount)), on: engine)
            #expect(renamed.stderr.contains("together with app_db") == isRefused, "\(renamed)")
            #expect(try await names(engine).contains("app_postgres") == !isRefused)
        }
    }

    @Test(arguments: [("web:1", "together with app_db"), ("backup:1", "both write to volume /srv/pg")])
    func aBindAtAnotherTargetIsStillTheSameFolder(image: String, text: String) async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(service("db", mount: "/srv/pg:/old")), on: engine)
            let next = service("next", mount: "/srv/pg/:/new").replacing("web:1", with: image)
            let result = try await folder.stack("deploy", file(next), on: engine)
            #expect(result.stderr.contains(text) && (result.status == 0) == (image != "web:1"), "\(result)")
        }
    }

    @Test func harmlessLeftOversAreAccepted() async throws {
        let postgres = service("postgres")
        let cases: [(String, String)] = [
            (file(service("db", more: ", deploy: {replicas: 0}")), file(postgres)),
            (file(service("db", more: ", deploy: {mode: replicated-job}")), file(postgres)),
            (file(service("db"), postgres), file(postgres)),
            (file(service("db", mount: "data:/d:ro")), file(postgres)),
            (file(service("db")), file(service("postgres", mount: "data:/d:ro"))),
        ]
        for (first, second) in cases {
            try await FakeEngine.serve { engine in
                let folder = try ComposeFolder()
                let before = try await folder.stack("deploy", first, on: engine)
                let after = try await folder.stack("deploy", second, on: engine)
                #expect(before.status == 0 && after.status == 0, "\(first): \(before) \(after)")
            }
        }
    }

    @Test func aReaderThatBecomesAWriterIsRefused() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(service("db"), service("copy", mount: "data:/d:ro")), on: engine)
            let refused = try await folder.stack("deploy", file(service("copy")), on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("together with app_db"), "\(refused)")
        }
    }

    @Test func theNewWriterWaitsForTheOldTaskEvenWhenDetached() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(service("db")), on: engine)
            await engine.cluster.keepTasksOfRemovedServices()
            let waited = try await folder.stack(
                "deploy", file(service("postgres")), "--prune", "--detach", "--timeout", "300ms", on: engine)
            #expect(waited.status == 3 && waited.stderr.contains("task app_db.1, which writes to"), "\(waited)")
            // The old service is gone now, but its task is not.
            let again = try await folder.stack("deploy", file(service("postgres")), "--timeout", "300ms", on: engine)
            #expect(again.status == 3, "\(again)")
            #expect(try await names(engine) == [])
        }
    }

    @Test func aRollbackNeedsTheNewWriterStopped() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(service("db")), on: engine)
            _ = try await folder.stack("deploy", file(service("postgres")), "--prune", on: engine)
            let refused = try await swarmctl("stack", "rollback", "-d", "app", on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("stack rollback --to 1 app`"), "\(refused)")
            _ = try await swarmctl("service", "scale", "app_postgres=0", on: engine)
            let done = try await swarmctl("stack", "rollback", "-d", "--to", "1", "app", on: engine)
            #expect(done.status == 0, "\(done)")
            #expect(try await names(engine) == ["app_db"])
        }
    }

    @Test func aFailedRenamingIsUndone() async throws {
        let check = LateRefusal(of: "app_web").check
        try await FakeEngine.serve(check: check) { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file(service("db")), on: engine)
            let second = file(service("postgres"), "  web: {image: \"web:1\"}\n")
            let failed = try await folder.stack("deploy", second, "--prune", "--on-failure", "rollback", on: engine)
            #expect(failed.stderr.hasSuffix("it is at revision 1 again.\n"), "\(failed)")
            #expect(try await names(engine) == ["app_db"])
        }
    }
}

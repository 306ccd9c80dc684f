import ClusterModel
import ClusterState
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

/// Tags that point to a different image by the next deployment.
@Suite struct MovedTagTests {
    private func tasks(_ engine: FakeEngine) async throws -> [String] {
        try await engine.cluster.tables().tasks.sorted.map { "\($0.name) \($0.desiredState)" }
    }

    private func image(_ service: String, _ engine: FakeEngine) async throws -> String? {
        try await engine.cluster.tables().service(named: service)?.spec.task.container.image
    }

    @Test func `An image that was pushed again replaces the tasks of its service alone`() async throws {
        let text = #"services: {db: {image: "db:1"}, web: {image: web}}"#
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", text, "-d", on: engine).status == 0)
            let before = try await tasks(engine)
            let same = try await folder.stack("deploy", text, "-d", on: engine)
            #expect(same.stdout == "Unchanged service app_db\nUnchanged service app_web\n", "\(same)")
            #expect(try await tasks(engine) == before)

            await engine.images.move("web", toDigestOf: "e")
            let diff = try await folder.stack("diff", text, on: engine)
            #expect(diff.status == 2 && diff.stdout.hasPrefix("~ service app_web: 1 of 1 tasks are replaced\n"))
            #expect(diff.stdout.contains("ddd → web@sha256:eee"), "\(diff)")
            let dryRun = try await folder.stack("deploy", text, "--dry-run", on: engine)
            #expect(dryRun.stdout == diff.stdout, "\(dryRun)")
            let moved = try await folder.stack("deploy", text, "-d", on: engine)
            #expect(
                moved.stdout
                    == "Unchanged service app_db\nUpdating service app_web: web:latest is sha256:eeeeeeeeeeee now\n",
                "\(moved)")
            #expect(try await image("app_web", engine) == "web@sha256:" + String(repeating: "e", count: 64))
            #expect(try await Set(tasks(engine)).isSuperset(of: before.filter { $0.hasPrefix("app_db") }))
            #expect(try await folder.stack("diff", text, on: engine).status == 0)
        }
    }

    @Test func `Services keep their pinned images while tags cannot be resolved`() async throws {
        let text = """
            services:
              a: {image: "reg:5000/a:1"}
              b: {image: "reg:5000/b:1"}
              c: {image: "lost:1"}
              d: {image: "web:1"}

            """
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", text, "-d", on: engine).status == 0)
            let (pinned, before) = (try await image("app_b", engine), try await tasks(engine))
            #expect(pinned?.hasPrefix("reg:5000/b:1@sha256:") == true, "\(pinned ?? "")")
            await engine.images.silence("reg:5000")
            let asked = await engine.images.lookups.count
            let again = try await folder.stack("deploy", text, "-d", on: engine)
            let unchanged = ["a", "b", "c", "d"].map { "Unchanged service app_\($0)\n" }.joined()
            #expect(again.status == 0 && again.stdout == unchanged, "\(again)")
            #expect(
                again.stderr.split(separator: "\n").map(String.init).dropFirst() == [
                    "  lost:1 is in no registry",
                    "  reg:5000/a:1, reg:5000/b:1: reg:5000/a:1: its registry does not answer",
                ], "\(again)")
            let images = await engine.images.lookups.dropFirst(asked).map { $0.image }
            #expect(images.count { $0.hasPrefix("reg:5000/") } == 1, "\(images)")
            #expect(try await tasks(engine) == before)

            // Other changes must keep the pinned digest.
            let other = text.replacing(#""reg:5000/b:1""#, with: #""reg:5000/b:1", environment: {A: 1}"#)
            let diff = try await folder.stack("diff", other, on: engine)
            #expect(diff.stdout.contains("environment.A") && !diff.stdout.contains("image"), "\(diff)")
            #expect(try await folder.stack("deploy", other, "-d", on: engine).status == 0)
            #expect(try await image("app_b", engine) == pinned)
            let silent = try await folder.stack("deploy", other, "-d", "--resolve-image", "never", on: engine)
            #expect(silent.stderr.isEmpty && silent.stdout == unchanged, "\(silent)")
        }
    }

    /// They do not depend on Docker Hub being reachable.
    @Test func `The cluster's own images are known without a registry`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            try await engine.images.tag("web:1", as: "lost:1")
            let pushed = try await CommandLineTool.swarmctl("image", "push", "lost:1", on: engine)
            #expect(pushed.status == 0, "\(pushed)")
            let deployed = try await folder.stack("deploy", #"services: {web: {image: "lost:1"}}"#, "-d", on: engine)
            #expect(deployed.status == 0 && deployed.stderr.isEmpty, "\(deployed)")
            #expect(try await image("app_web", engine) == "lost:1@sha256:" + String(repeating: "d", count: 64))
            #expect(await engine.images.lookups.isEmpty)
        }
    }

    /// The service may have received credentials earlier through `--with-registry-auth`.
    @Test func `Tags are resolved with the stored credentials of the service`() async throws {
        let text = #"services: {web: {image: "reg:5000/web:1"}}"#
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", text, "-d", on: engine)
            var web = try #require(try await engine.cluster.tables().service(named: "app_web"))
            web.spec.task.container.registryAuth = RegistryAuth(username: "ann", password: "right")
            try await engine.cluster.apply([.update(.service(web), bySpec: true)])
            #expect(try await folder.stack("diff", text, on: engine).status == 0)
            #expect(await engine.images.lookups.last?.username == "ann")
        }
    }

    @Test func `An update with the same tag resolves it, and keeps the digest while the registry is away`() async throws
    {
        let text = #"services: {web: {image: "reg:5000/web"}}"#
        let pinned = "reg:5000/web@sha256:" + String(repeating: "d", count: 64)
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", text, "-d", "--resolve-image", "never", on: engine)
            let other = text.replacing("{image", with: "{user: ann, image")
            #expect(try await folder.stack("deploy", other, "-d", "--resolve-image", "changed", on: engine).status == 0)
            #expect(try await image("app_web", engine) == "reg:5000/web")
            func update(_ tag: String) async throws -> String {
                try await CommandLineTool.swarmctl("service", "update", "-d", "--image", tag, "app_web", on: engine)
                    .stderr
            }
            _ = try await update("reg:5000/web")
            #expect(try await image("app_web", engine) == pinned)
            await engine.images.silence("reg:5000")
            #expect(try await update("reg:5000/web:latest").contains("keeps its present image"))
            #expect(try await image("app_web", engine) == pinned)
            _ = try await update("reg:5000/web:2")
            #expect(try await image("app_web", engine) == "reg:5000/web:2")
        }
    }
}

import ClusterModel
import ClusterState
import EngineFakes
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// Concurrent deployments of one stack.
@Suite struct RivalDeploymentTests {
    private static let label: String = "com.docker.stack.namespace=app"
    private static let file = """
        services: {web: {image: "web:1", secrets: [key], configs: [settings]}}
        secrets: {key: {content: a}}
        configs: {settings: {content: b}}

        """

    private func image(_ engine: FakeEngine) async throws -> Substring? {
        try await engine.cluster.tables().service(named: "app_web")?.spec.task.container.image.prefix { $0 != "@" }
    }

    @Test(.timeLimit(.minutes(5))) func `Concurrent deployments of the same files both succeed`() async throws {
        try await FakeEngine.serve { engine in
            let (own, other) = (try ComposeFolder(), try ComposeFolder())
            let (begun, source) = AsyncStream.makeStream(of: Void.self)
            await engine.cluster.before(creating: "app_default") {
                source.finish()
                while try await !engine.cluster.tables().deployments.sorted.contains(where: { $0.turn == .queued }) {
                    try await Task.sleep(for: .milliseconds(10))
                }
            }
            async let first = own.stack("deploy", Self.file, "-d", on: engine)
            for await _ in begun {}
            let second = try await other.stack("deploy", Self.file, "-d", on: engine)
            let deployed = try await first
            #expect(deployed.status == 0 && deployed.stdout.contains("Creating service app_web"), "\(deployed)")
            #expect(second.status == 0 && second.stderr.isEmpty, "\(second)")
            #expect(second.stdout.hasSuffix("Unchanged service app_web\n"), "\(second)")
            let tables = try await engine.cluster.tables()
            #expect(tables.services.count == 1 && tables.secrets.count == 1 && tables.tasks.count == 1)
        }
    }

    /// Docker's client takes no turn.
    @Test func `A deployment uses a network that another client has just created`() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.before(creating: "app_default") {
                let created = try await CommandLineTool.swarmctl(
                    "network", "create", "--driver", "overlay", "--label", Self.label, "app_default", on: engine)
                #expect(created.status == 0, "\(created)")
            }
            let deployed = try await ComposeFolder().stack("deploy", Self.file, "-d", on: engine)
            #expect(deployed.status == 0, "\(deployed)")
            #expect(deployed.stdout.hasPrefix("Another deployment of stack app has created network app_default\n"))
        }
    }

    @Test func `A deployment fails without rollback if another client created a different service`() async throws {
        try await FakeEngine.serve { engine in
            let own = try ComposeFolder()
            await engine.cluster.before(creating: "app_web") {
                let created = try await CommandLineTool.swarmctl(
                    "service", "create", "-d", "--name", "app_web", "--label", Self.label, "web:2", on: engine)
                #expect(created.status == 0, "\(created)")
            }
            let failed = try await own.stack("deploy", Self.file, "--on-failure", "rollback", on: engine)
            #expect(failed.status == 2, "\(failed)")
            #expect(failed.stderr.hasPrefix("swarmctl: app_web was changed by another command meanwhile"), "\(failed)")
            #expect(failed.stderr.contains("\nNothing was rolled back"), "\(failed)")
            #expect(try await image(engine) == "web:2")
            #expect(try await own.stack("deploy", Self.file, "-d", on: engine).status == 0)
            #expect(try await image(engine) == "web:1")
        }
    }

    @Test func `With rollback on failure, pruning comes last unless ports conflict`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let first = "services: {db: {image: \"db:1\"}, old: {image: \"web:1\", ports: [\"80:80\"]}}"
            #expect(try await folder.stack("deploy", first, on: engine).status == 0)
            await engine.cluster.failTasks(with: "no such image", of: "web:2")
            func ids() async throws -> [String: ServiceID] {
                let services = try await engine.cluster.tables().services.sorted
                return Dictionary(uniqueKeysWithValues: services.map { ($0.spec.name, $0.id) })
            }
            let before = try await ids()
            func replace(by image: String, within timeout: String) async throws -> CommandLineTool.Output {
                let text = "services: {web: {image: \"\(image)\", ports: [\"80:80\"]}}"
                return try await folder.stack(
                    "deploy", text, "--prune", "--on-failure", "rollback", "--timeout", timeout, on: engine)
            }
            // The timeout also applies to the rollback, which must succeed.
            let failed = try await replace(by: "web:2", within: "15s")
            #expect(failed.status == 3 && failed.stdout.contains("Removing service app_old\n"), "\(failed)")
            let after = try await ids()
            #expect(Set(after.keys) == ["app_db", "app_old"] && after["app_db"] == before["app_db"])
            #expect(try await replace(by: "web:3", within: "2m").status == 0)
            #expect(try await Array(ids().keys) == ["app_web"])
        }
    }

    private func waitForImage(_ name: Substring, _ engine: FakeEngine) async throws {
        while try await image(engine) != name { try await Task.sleep(for: .milliseconds(10)) }
    }

    /// The overtaken deployment's tasks do not start, so it keeps waiting.
    @Test(.timeLimit(.minutes(5))) func `A superseded deployment fails and names the differing fields`()
        async throws
    {
        try await FakeEngine.serve { engine in
            let (own, other) = (try ComposeFolder(), try ComposeFolder())
            #expect(try await own.stack("deploy", Self.file, on: engine).status == 0)
            await engine.cluster.failTasks(with: "no such image", of: "web:2")
            let (second, third) = (
                Self.file.replacing("web:1", with: "web:2"), Self.file.replacing("web:1", with: "web:3")
            )
            async let overtaken = own.stack("deploy", second, "--on-failure", "rollback", on: engine)
            try await waitForImage("web:2", engine)
            let deployed = try await other.stack("deploy", third, on: engine)
            #expect(deployed.status == 0 && deployed.stderr.isEmpty, "\(deployed)")
            let failed = try await overtaken
            #expect(failed.status == 2)
            #expect(
                failed.stderr.hasPrefix(
                    "swarmctl: app_web was changed by another command meanwhile: image is web:3 instead of web:2\n"),
                "\(failed)")
            #expect(failed.stderr.contains("\nNothing was rolled back"), "\(failed)")
            #expect(try await image(engine) == "web:3")
        }
    }

    @Test func `A deployment superseded before its update returns also fails`() async throws {
        try await FakeEngine.serve { engine in
            let own = try ComposeFolder()
            #expect(try await own.stack("deploy", Self.file, on: engine).status == 0)
            await engine.cluster.after(updating: "app_web") {
                let updated = try await CommandLineTool.swarmctl(
                    "service", "update", "-d", "--image", "web:3", "app_web", on: engine)
                #expect(updated.status == 0, "\(updated)")
            }
            let failed = try await own.stack("deploy", Self.file.replacing("web:1", with: "web:2"), on: engine)
            #expect(failed.status == 2)
            #expect(
                failed.stderr == """
                    swarmctl: app_web was changed by another command meanwhile: image is web:3 instead of web:2
                    To ask for it again, repeat the command

                    """, "\(failed)")
        }
    }

    @Test(.timeLimit(.minutes(5))) func `An update fails only if another client changes the same field`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let swarmctl = CommandLineTool.swarmctl
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            await engine.cluster.failTasks(with: "no such image", of: "web:2")
            async let overtaken = swarmctl("service", "update", "--image", "web:2", "app_web", on: engine)
            try await waitForImage("web:2", engine)
            #expect(
                try await swarmctl("service", "update", "-d", "--env-add", "A=1", "app_web", on: engine).status == 0)
            // Let the first update poll several times: the unrelated change must not end it.
            try await Task.sleep(for: .seconds(1))
            #expect(try await swarmctl("service", "update", "--image", "web:3", "app_web", on: engine).status == 0)
            let failed = try await overtaken
            #expect(failed.status == 2 && failed.stdout.contains("no such image"), "\(failed)")
            #expect(
                failed.stderr == """
                    swarmctl: app_web was changed by another command meanwhile: image is web:3 instead of web:2
                    To ask for it again, repeat the command

                    """, "\(failed)")
        }
    }
}

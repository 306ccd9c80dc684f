import ClusterModel
import ClusterState
import EngineFakes
import EnginePorts
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// History and rollback of stacks and services.
@Suite struct StackRevisionTests {
    private let swarmctl = CommandLineTool.swarmctl

    private func file(_ services: String...) -> String {
        "services:\n" + services.map { "  \($0)\n" }.joined()
    }

    private func images(_ engine: FakeEngine) async throws -> [String] {
        try await engine.cluster.tables().services(ofStack: "app").map { service in
            "\(service.spec.name) \(service.spec.task.container.image.prefix { $0 != "@" })"
        }
    }

    private func history(_ engine: FakeEngine) async throws -> String {
        try await swarmctl(
            "stack", "history", "--format", "{{.Revision}} {{.Services}} {{.Changes}}", "app", on: engine
        ).stdout
    }

    @Test func aStackGoesBackAndForwardAgain() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.endRollbacks()
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file("web: {image: \"web:1\"}", "old: {image: a}"), on: engine)
            let second = file("web: {image: \"web:2\"}", "new: {image: a}")
            _ = try await folder.stack("deploy", second, "--prune", on: engine)
            #expect(
                try await history(engine)
                    == "2 2 app_new added; app_old removed; app_web: image web:1 → web:2\n1 2 \n")
            let back = try await swarmctl("stack", "rollback", "app", on: engine)
            #expect(back.status == 0 && back.stdout.hasPrefix("Rolling back stack app to revision 1\n"), "\(back)")
            #expect(back.stdout.contains("app: 2 tasks running after"))
            #expect(try await images(engine) == ["app_old a", "app_web web:1"])
            #expect(try await swarmctl("stack", "rollback", "-d", "app", on: engine).status == 0)
            #expect(try await images(engine) == ["app_new a", "app_web web:2"])
            #expect(try await swarmctl("stack", "rollback", "-d", "--to", "1", "app", on: engine).status == 0)
            #expect(try await images(engine) == ["app_old a", "app_web web:1"])
            let unknown = try await swarmctl("stack", "rollback", "--to", "8", "app", on: engine)
            #expect(
                unknown.status == 1
                    && unknown.stderr == "swarmctl: stack app has no revision 8; its revisions: 1, 2, 3, 4, 5\n")
            _ = try await swarmctl("stack", "rm", "app", on: engine)
            #expect(
                try await swarmctl("stack", "history", "app", on: engine).stderr == "swarmctl: stack app not found\n")
        }
    }

    @Test func aServiceGoesBackToAnyOfItsRevisions() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.endRollbacks()
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine)
            _ = try await swarmctl("service", "scale", "-d", "web=2", on: engine)
            _ = try await swarmctl("service", "update", "-d", "--image", "web:2", "web", on: engine)
            let history = try await swarmctl(
                "service", "history", "--format", "{{.Revision}} {{.Changes}}", "web", on: engine)
            #expect(
                history.stdout == "3 web: image web:1 → web:2\n2 web: deploy.replicas 1 → 2\n1 \n", "\(history)")
            #expect(try await swarmctl("service", "rollback", "--to", "1", "web", on: engine).status == 0)
            let web = try #require(try await engine.cluster.tables().service(named: "web"))
            #expect(web.spec.mode == .replicated(1) && web.spec.task.container.image.hasPrefix("web:1"))
            // A second rollback undoes the first.
            for image in ["web:2", "web:1"] {
                #expect(try await swarmctl("service", "rollback", "-d", "web", on: engine).status == 0)
                let spec = try await engine.cluster.tables().service(named: "web")?.spec
                #expect(spec?.task.container.image.hasPrefix(image) == true)
            }
        }
    }

    // MARK: Deployments that fail

    @Test func aFailedDeploymentIsUndoneAsAWhole() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.endRollbacks()
            await engine.cluster.failTasks(with: "no such image", of: "web:2")
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file("web: {image: \"web:1\"}", "old: {image: a}"), on: engine)
            let second =
                file("web: {image: \"web:2\", networks: [back]}", "new: {image: a}") + "networks: {back: {}}\n"
            // The timeout also applies to the rollback, which must succeed.
            let failed = try await folder.stack(
                "deploy", second, "--prune", "--timeout", "15s", "--on-failure", "rollback", on: engine)
            #expect(failed.status == 3, "\(failed)")
            #expect(
                failed.stderr.hasPrefix("swarmctl: stack app: not complete after 15 s: app_web: 0/1 running"),
                "\(failed)")
            #expect(failed.stderr.hasSuffix("\nThe stack was rolled back: it is at revision 1 again.\n"), "\(failed)")
            #expect(try await images(engine) == ["app_old a", "app_web web:1"])
            let tables = try await engine.cluster.tables()
            #expect(tables.network(named: "app_back") == nil && tables.network(named: "app_default") != nil)
            // The failed deployment is not kept as a revision.
            #expect(try await history(engine) == "1 2 \n")
            #expect(try await swarmctl("service", "rollback", "app_web", on: engine).status == 1)
        }
    }

    /// No task starts, so the rollback does not end either.
    @Test func aRollbackThatOutlastsTheTimeoutHasNotFailed() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.failTasks(with: "no such image")
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file("web: {image: \"web:1\"}"), "-d", on: engine)
            let failed = try await folder.stack(
                "deploy", file("web: {image: \"web:2\"}"), "--timeout", "1s", "--on-failure", "rollback", on: engine)
            #expect(failed.status == 3 && failed.stderr.contains("\nThe rollback to revision 1 goes on"), "\(failed)")
            #expect(try await images(engine) == ["app_web web:1"])
        }
    }

    @Test func rollingBackAFailedFirstDeploymentRemovesTheStack() async throws {
        let refusal = LateRefusal(of: "app_web").check
        try await FakeEngine.serve(check: refusal) { engine in
            let folder = try ComposeFolder()
            let failed = try await folder.stack(
                "deploy", file("db: {image: a}", "web: {image: a}"), "--on-failure", "rollback", on: engine)
            #expect(
                failed.stderr
                    == "swarmctl: service app_web: not here\nThe stack was rolled back: it did not exist before and was removed.\n",
                "\(failed)")
            let tables = try await engine.cluster.tables()
            #expect(tables.services.count == 0 && tables.network(named: "app_default") == nil)
            #expect(tables.revisions.count == 0)
            let detached = try await folder.stack("deploy", file(), "-d", "--on-failure", "rollback", on: engine)
            #expect(detached.status == 64)
        }
    }
}

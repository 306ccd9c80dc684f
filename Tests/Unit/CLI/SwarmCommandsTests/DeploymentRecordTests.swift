import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import SourceSchema
import Testing

@testable import StackClient

/// The records and turns of `stack deploy`. The leader's part is in `DeploymentTests` and the scenarios.
@Suite struct DeploymentRecordTests {
    private let swarmctl = CommandLineTool.swarmctl
    private static let file = #"services: {db: {image: "db:1"}, web: {image: "web:1"}}"#

    private func status(_ engine: FakeEngine) async throws -> DeploymentView {
        let output = try await swarmctl("stack", "status", "--json", "app", on: engine)
        return try DockerJSON.decode(DeploymentView.self, from: Array(output.stdout.utf8))
    }

    private func images(_ engine: FakeEngine) async throws -> [Substring] {
        try await engine.cluster.tables().services(ofStack: "app").map {
            $0.spec.task.container.image.prefix { $0 != "@" }
        }
    }

    @Test func `A quiet deployment records its steps, warnings and log`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            let second = Self.file.replacing("\"web:1\"", with: "\"web:2\", x-pre-deploy: [up], mac_address: web")
            let deployed = try await folder.stack("deploy", second, "-q", on: engine)
            #expect(deployed.status == 0 && deployed.stdout.isEmpty, "\(deployed)")
            let view = try await status(engine)
            #expect(view.Phase == "succeeded" && view.Changed == ["app_web"] && view.ReturnTo == 1)
            #expect(
                view.Steps.map { "\($0.Kind) \($0.Subject) \($0.State)" } == [
                    "service app_db unchanged", "service app_web done", "hook app_web done", "watch  done",
                ])
            #expect(view.Log?.contains("Unchanged service app_db") == true)
            #expect(view.Warnings?.map { "WARNING: \($0)\n" }.joined() == deployed.stderr && !deployed.stderr.isEmpty)
            #expect(try await swarmctl("stack", "wait", "app", on: engine).status == 0)
            #expect(try await swarmctl("stack", "cancel", "app", on: engine).status == 1)
            #expect(try await swarmctl("stack", "status", "other", on: engine).status == 1)
        }
    }

    @Test(.timeLimit(.minutes(5))) func `A deployment that times out in the queue never starts`() async throws {
        try await FakeEngine.serve { engine in
            let (own, other) = (try ComposeFolder(), try ComposeFolder())
            await engine.cluster.before(creating: "app_web") {
                let text = #"services: {late: {image: a}}"#
                let queued = try await other.stack("deploy", text, "--timeout", "1s", on: engine)
                #expect(queued.status == 3 && queued.stderr.contains("still has the turn after 1 s"), "\(queued)")
            }
            #expect(try await own.stack("deploy", Self.file, on: engine).status == 0)
            #expect(try await images(engine) == ["db:1", "web:1"])
            #expect(try await swarmctl("stack", "wait", "app", on: engine).status == 3)
        }
    }

    @Test(.timeLimit(.minutes(5))) func `A cancelled deployment makes no further change, and undoes none`() async throws
    {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            await engine.cluster.after(updating: "app_db") {
                let cancelled = try await CommandLineTool.swarmctl("stack", "cancel", "app", on: engine)
                #expect(cancelled.stdout.contains("`swarmctl stack rollback --to 1 app`"), "\(cancelled)")
            }
            let second = Self.file.replacing(":1", with: ":2")
            let stopped = try await folder.stack("deploy", second, "--on-failure", "rollback", on: engine)
            #expect(stopped.status != 0 && stopped.stderr.contains("cancelled the deployment"), "\(stopped)")
            #expect(try await images(engine) == ["db:2", "web:1"])
            #expect(try await status(engine).cause == .cancelled)
        }
    }

    @Test(.timeLimit(.minutes(5))) func `A retry runs what is left of a failed deployment, without its files`()
        async throws
    {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            let refused = try await swarmctl("stack", "retry", "app", on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("because it has succeeded"), "\(refused)")
            await engine.cluster.failTasks(with: "no database", of: "migrate:1")
            let second = Self.file.replacing(":1", with: ":2")
                .replacing("\"web:2\"", with: #""web:2", x-pre-deploy: {image: "migrate:1"}"#)
            // The fake registry has one digest for all images, so `db` would wait for the hook.
            #expect(try await folder.stack("deploy", second, "--resolve-image=never", on: engine).status == 2)
            #expect(try await status(engine).CanRetry == true)
            #expect(try await swarmctl("stack", "retry", "app", on: engine).status == 2)
            #expect(try await images(engine) == ["db:2", "web:1"])
            await engine.cluster.failTasks(with: nil)
            let retried = try await swarmctl("stack", "retry", "app", on: engine)
            #expect(retried.status == 0, "\(retried)")
            #expect(
                retried.stdout.contains("Unchanged service app_db\nRunning x-pre-deploy of service app_web"),
                "\(retried)")
            #expect(try await images(engine) == ["db:2", "web:2"])
            #expect(try await swarmctl("stack", "export", "app", on: engine).stdout.contains("migrate:1"))
        }
    }

    @Test func `A service that was failing before causes no rollback`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            await engine.cluster.failTasks(with: "no such image", of: "db:1")
            #expect(try await folder.stack("deploy", Self.file, "-d", on: engine).status == 0)
            #expect(try await status(engine).isAcceptedUnwatched)
            let second = Self.file.replacing("web:1", with: "web:2")
            let failed = try await folder.stack("deploy", second, "--on-failure=rollback", "--timeout=2s", on: engine)
            #expect(failed.status == 3 && failed.stderr.contains("app_db did not work before it either"), "\(failed)")
            // `status` shows the detached deployment, which the leader still watches.
            let all = try await swarmctl("stack", "status", "--all", "--json", "app", on: engine)
            let records = try DockerJSON.decode([DeploymentView].self, from: Array(all.stdout.utf8))
            #expect(records.map(\.isAcceptedUnwatched) == [false, true], "\(all)")
            #expect(try await images(engine) == ["db:1", "web:2"])
        }
    }

    @Test func `A plan above the limit is refused before any change`() async throws {
        try await FakeEngine.serve { engine in
            let services = (0...DeploymentLimits.plannedServices).map { "s\($0): {image: a}" }.joined(separator: ", ")
            let refused = try await ComposeFolder().stack("deploy", "services: {\(services)}", on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("the plan has 2001 services"), "\(refused)")
            let tables = try await engine.cluster.tables()
            #expect(tables.services.count == 0 && tables.network(named: "app_default") == nil)
        }
    }

    @Test(arguments: ["--detach", "--on-failure=keep", "--on-failure=rollback"])
    func `The client prints what the leader prunes`(option: String) async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            let label = "com.docker.stack.namespace=app"
            _ = try await swarmctl("network", "create", "--driver", "overlay", "--label", label, "app_old", on: engine)
            let second = #"services: {web: {image: "web:1"}}"#
            let pruned = try await folder.stack("deploy", second, "--prune", option, on: engine)
            #expect(pruned.status == 0 && pruned.stderr.isEmpty, "\(pruned)")
            let lines = pruned.stdout.split(separator: "\n").filter { $0.hasPrefix("Removing") }
            #expect(lines == ["Removing service app_db", "Removing network app_old"], "\(pruned)")
            #expect(try await images(engine) == ["web:1"])
        }
    }

    @Test func `Pruning the last services is a plain success`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            let pruned = try await folder.stack(
                "deploy", "services: {}", "--prune", "--on-failure=rollback", on: engine)
            #expect(pruned.status == 0 && !pruned.stderr.contains("not known yet"), "\(pruned)")
            #expect(pruned.stdout.contains("Removing service app_db"), "\(pruned)")
            #expect(try await images(engine).isEmpty)
        }
    }

    @Test func `A rollback keeps the scaling of another service`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            await engine.cluster.endRollbacks()
            await engine.cluster.failTasks(with: "no such image", of: "web:2")
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            await engine.cluster.after(updating: "app_web") {
                let scaled = try await CommandLineTool.swarmctl("service", "scale", "-d", "app_db=2", on: engine)
                #expect(scaled.status == 0, "\(scaled)")
            }
            let second = Self.file.replacing("web:1", with: "web:2")
            let failed = try await folder.stack("deploy", second, "--on-failure=rollback", "--timeout=2s", on: engine)
            #expect(failed.status == 3, "\(failed)")
            #expect(try await images(engine) == ["db:1", "web:1"])
            #expect(try await engine.cluster.tables().service(named: "app_db")?.spec.mode == .replicated(2))
        }
    }

    @Test func `Hooks and conditions are exported, follow the files, and return with a rollback`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            func export() async throws -> String { try await swarmctl("stack", "export", "app", on: engine).stdout }
            let first = """
                services:
                  db: {image: "db:1"}
                  web:
                    image: "web:1"
                    x-pre-deploy: {command: [migrate, $$ALL], environment: [A=1], timeout: 90s}
                    depends_on: {db: {condition: service_started, restart: true, required: false}}
                """
            #expect(try await folder.stack("deploy", first, "-d", on: engine).status == 0)
            let exported = try await export()
            for part in ["x-pre-deploy", "$$ALL", "A=1", "timeout", #"restart: "true""#, "required: false"] {
                #expect(exported.contains(part), "\(exported)")
            }
            #expect(try await folder.stack("deploy", exported, "-d", on: engine).status == 0)
            #expect(try await export() == exported)
            #expect(try await folder.stack("deploy", first.replacing("A=1", with: "A=2"), "-d", on: engine).status == 0)
            #expect(try await export() == exported.replacing("A=1", with: "A=2"))
            #expect(
                try await folder.stack("deploy", Self.file.replacing(":1", with: ":2"), "-d", on: engine).status == 0)
            #expect(try await !export().contains("x-pre-deploy"))
            #expect(try await swarmctl("stack", "rollback", "-d", "app", on: engine).status == 0)
            #expect(try await export() == exported.replacing("A=1", with: "A=2"))
        }
    }
}

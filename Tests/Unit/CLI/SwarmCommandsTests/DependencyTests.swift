import ClusterModel
import ClusterState
import Compose
import DockerSchema
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

/// `depends_on` at deployment and update.
@Suite struct DependencyTests {
    /// Dependencies sort after their dependents, so alphabetical order would be wrong.
    private static let file = """
        services:
          app:
            image: app:1
            depends_on:
              migrate: {condition: service_completed_successfully}
              store: {condition: service_healthy, restart: true}
          migrate: {image: "migrate:1", depends_on: [store]}
          store: {image: "store:1", healthcheck: {test: "true"}}
        """

    private func done(_ output: CommandLineTool.Output) -> [String] {
        let verbs = ["Creating", "Updating", "Restarting", "Unchanged"]
        return output.stdout.split(separator: "\n").map(String.init).filter { line in
            line.contains("service app_") && verbs.contains { line.hasPrefix($0) }
        }
    }

    @Test func aPlanFindsEachServiceByItsName() throws {
        let keys: [String] = ["web", "a-b", "a_b", "a", "Z", "10", "9"]
        let text: String = "services:\n" + keys.map { "  '\($0)': {image: a}\n" }.joined()
        let file = ComposeFile(name: "compose.yml", bytes: Array(text.utf8))
        let plan: StackPlan = try ComposeLoader.load(standalone: file, stack: "app")
        for key in keys { #expect(plan.service(named: "app_" + key)?.key == key) }
        for name in ["", "app_b", "web"] { #expect(plan.service(named: name) == nil) }
    }

    @Test func servicesAreDeployedAfterTheirDependenciesAreMet() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.completeTasks(of: "migrate:1")
            let folder = try ComposeFolder()
            let first = try await folder.stack("deploy", Self.file, on: engine)
            #expect(first.status == 0 && first.stderr.isEmpty, "\(first)")
            #expect(
                done(first) == [
                    "Creating service app_store", "Creating service app_migrate", "Creating service app_app",
                ])
            // Otherwise the migration would be restarted endlessly.
            let migrate = try await engine.cluster.tables().service(named: "app_migrate")
            #expect(migrate?.spec.task.restart.condition == RestartCondition.none)
            let again = try await folder.stack("deploy", Self.file, on: engine)
            #expect(done(again).allSatisfy { $0.hasPrefix("Unchanged") } && done(again).count == 3, "\(again)")
            let update = try await folder.stack("deploy", Self.file.replacing("store:1", with: "store:2"), on: engine)
            #expect(
                done(update) == [
                    "Updating service app_store", "Unchanged service app_migrate", "Restarting service app_app",
                ], "\(update)")
        }
    }

    @Test func aServiceWithAnUnmetDependencyIsNotDeployed() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.failTasks(with: "no such image", of: "migrate:1")
            let folder = try ComposeFolder()
            let failed = try await folder.stack("deploy", Self.file, on: engine)
            #expect(failed.status == 2, "\(failed)")
            #expect(
                failed.stderr.hasPrefix(
                    "swarmctl: \(folder.file):5: app_migrate has not completed: app_migrate.1: no such image; app_app is not "
                        + "deployed\nAlready created, and kept: network app_default, service app_store, service app_migrate"
                ),
                "\(failed)")
            #expect(try await engine.cluster.tables().service(named: "app_app") == nil)
            // Without a health check, the service can never be reported healthy.
            let unchecked = Self.file.replacing(", healthcheck: {test: \"true\"}", with: "")
            let late = try await folder.stack("deploy", unchecked.replacing("migrate:1", with: "a:1"), on: engine)
            #expect(
                late.status == 2 && late.stderr.contains("app_store is not healthy: it has no health check"), "\(late)")
        }
    }

    @Test func `Progress and elapsed time cover the whole stack`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            // The migration keeps running and never completes. The progress line needs a second poll within the timeout.
            let stuck = try await folder.stack("deploy", Self.file, "--timeout", "12s", on: engine)
            #expect(
                stuck.stdout.hasSuffix(
                    "\n2 of 3 services ready; app_app waits for app_migrate to complete: 0 of 1 tasks have completed\n"),
                "\(stuck)")
            let other = Self.file.replacing("migrate:1", with: "migrate:2")
            let update = try await folder.stack("deploy", other, "--timeout", "12s", on: engine)
            #expect(update.stdout.hasSuffix(" to complete: 0 of 1 new tasks have completed\n"), "\(update)")
            await engine.cluster.completeTasks(of: "migrate:1")
            // Slow down the deployment: the reported time must include this delay.
            await engine.cluster.before(creating: "app_app") { try await Task.sleep(for: .seconds(2)) }
            let deployed = try await folder.stack("deploy", Self.file, on: engine)
            let time = try #require(deployed.stdout.firstMatch(of: /2 tasks running, 1 complete after ([0-9.]+) s\n/))
            // The time includes one second without a change.
            #expect(try #require(Double(time.1)) >= 3, "\(deployed)")
        }
    }

    /// Docker's `stack deploy` never waits for such dependencies, and these stacks converge on their own.
    @Test func aServiceStartedDependencyTimesOutWithOnlyAWarning() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.failTasks(with: "no such image", of: "store:1")
            let folder = try ComposeFolder()
            let text = "services:\n  app: {image: a, depends_on: [store]}\n  store: {image: \"store:1\"}\n"
            let deployed = try await folder.stack("deploy", text, "--timeout", "300ms", on: engine)
            #expect(deployed.status == 3)
            #expect(
                deployed.stderr.hasPrefix(
                    "WARNING: \(folder.file):2: app_store has not started: after 0.3 s 0 of 1 tasks have started; "
                        + "app_store.1: no such image; app_app is deployed anyway\n"), "\(deployed)")
            #expect(done(deployed) == ["Creating service app_store", "Creating service app_app"])
        }
    }

    @Test func detachListsTheDependenciesThatItDoesNotWaitFor() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let deployed = try await folder.stack("deploy", Self.file, "-d", on: engine)
            #expect(deployed.status == 0)
            #expect(
                deployed.stdout.hasSuffix(
                    """
                    Creating service app_store
                    Creating service app_migrate
                    Creating service app_app
                    Not waiting because of --detach: app_migrate for app_store to start; app_app for app_migrate to complete; app_app \
                    for app_store to be healthy

                    """), "\(deployed)")
            #expect(
                try await folder.stack("deploy", Self.file, "-d", on: engine).stdout.contains("Not waiting") == false)
        }
    }
}

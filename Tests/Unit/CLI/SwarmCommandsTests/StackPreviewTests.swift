import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// Deployment previews: `stack diff` and `stack deploy --dry-run`.
@Suite struct StackPreviewTests {
    private static let first = """
        services:
          web: {image: "web:1", environment: {A: 1}, deploy: {replicas: 2}}
          old: {image: "web:1"}
        """
    private static let second = """
        services:
          web: {image: "web:2", environment: {A: 2, B: 3}, deploy: {replicas: 3}}
          api:
            image: api:1
            networks: [back]
            deploy: {replicas: 2, resources: {reservations: {memory: 3G}}}
        networks: {back: {}}
        """

    @Test func aPreviewShowsChangesByComposeKeyAndTaskPlacement() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.first, on: engine).status == 0)
            let before = try await engine.cluster.tables().index
            let text = """
                + network app_back
                - service app_old
                + service app_api
                    image                                  api:1
                    deploy.labels.swarm.rebalance          2m
                    deploy.replicas                        2
                    deploy.resources.reservations.memory   3GiB
                    networks.app_back                      api
                    1 new task finds a node: n1 1
                    1 of 2 tasks would find no node:
                      insufficient resources on 1 node: 3 GiB of memory asked, at most 1 GiB free
                ~ service app_web: 2 of 2 tasks are replaced
                    image             web:1 → web:2
                    deploy.replicas   2 → 3
                    environment.A     1 → 2
                    environment.B     + 3
                    3 new tasks find nodes: n1 3

                """
            let diff = try await folder.stack("diff", Self.second, "--prune", on: engine)
            #expect(diff.status == 2 && diff.stdout == text && diff.stderr.isEmpty, "\(diff)")
            let dryRun = try await folder.stack("deploy", Self.second, "--prune", "--dry-run", on: engine)
            #expect(dryRun.status == 0 && dryRun.stdout == text, "\(dryRun)")
            #expect(try await engine.cluster.tables().index == before)

            let same = try await folder.stack("diff", Self.first, on: engine)
            #expect(same.status == 0 && same.stdout == "Nothing would change in stack app.\n", "\(same)")
        }
    }

    @Test func aDiffIsAvailableAsJSON() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", Self.first, on: engine)
            let diff = try await folder.stack("diff", Self.second, "--json", on: engine)
            #expect(diff.status == 2)
            let json = try DockerJSON.decode(JSONValue.self, from: diff.stdout.utf8)
            #expect(json["HasChanges"] == .bool(true) && json["Stack"] == .string("app"))
            guard case .array(let services)? = json["Services"] else {
                Issue.record("no services: \(diff.stdout)")
                return
            }
            #expect(services.compactMap { $0["Name"] } == [JSONValue.string("app_api"), .string("app_web")])
            #expect(services.compactMap { $0["Action"] } == [JSONValue.string("create"), .string("update")])
            #expect(services.last?["Tasks"]?["Replaced"] == .integer(2))
            guard case .array(let changes)? = services.last?["Changes"] else {
                Issue.record("no changes: \(diff.stdout)")
                return
            }
            #expect(
                changes.first
                    == .object(["Field": .string("image"), "Old": .string("web:1"), "New": .string("web:2")]))
            #expect(try await folder.stack("deploy", Self.second, "--json", on: engine).status == 64)
        }
    }

    @Test func aPreviewShowsJobsThatWouldRunAgain() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let text = "services: {migrate: {image: a, deploy: {mode: replicated-job}}}"
            let new = try await folder.stack("diff", text, on: engine)
            #expect(new.stdout.contains("    deploy.mode  ") && new.stdout.contains("  replicated-job\n"), "\(new)")
            #expect(try await folder.stack("deploy", text, on: engine).status == 0)
            #expect(try await folder.stack("diff", text, on: engine).status == 0)
            let asked = try await folder.stack("deploy", text, "--run-jobs", "--dry-run", on: engine)
            #expect(asked.stdout.contains("~ service app_migrate") && asked.stdout.contains("runs again"), "\(asked)")
            let deployed = try await folder.stack("deploy", text, "--run-jobs", on: engine)
            #expect(deployed.status == 0 && deployed.stdout.contains("Restarting service app_migrate"), "\(deployed)")
        }
    }

    @Test func `The deployment summary counts completed job tasks`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let job = "migrate: {image: a, deploy: {mode: replicated-job, replicas: 2}}"
            let deployed = try await folder.stack("deploy", "services: {\(job), web: {image: a}}", on: engine)
            #expect(deployed.stdout.contains("app: 1 task running, 2 complete after "), "\(deployed)")
            #expect(deployed.stdout.hasSuffix("\n  app_migrate   2 complete\n  app_web.1     n1\n"), "\(deployed)")
            let alone = try await folder.stack("deploy", "services: {\(job)}", on: engine)
            #expect(alone.stdout.contains("app: 2 complete after "), "\(alone)")
        }
    }

    /// A real deployment would fail at that service, after applying everything before it.
    @Test func aPreviewShowsServicesThatWouldBeRejected() async throws {
        let check: ServiceCheck = { spec, _ in
            if spec.task.container.image.hasPrefix("bad:1") { throw Failure(.invalidArgument, "not this image") }
            return []
        }
        try await FakeEngine.serve(check: check) { engine in
            let folder = try ComposeFolder()
            let diff = try await folder.stack("diff", "services: {web: {image: \"bad:1\"}}", on: engine)
            #expect(diff.status == 2 && diff.stdout.hasSuffix("    would be refused: not this image\n"), "\(diff)")
            let dryRun = try await folder.stack(
                "deploy", "services: {web: {image: \"bad:1\"}}", "--dry-run", on: engine)
            #expect(dryRun.status == 1 && dryRun.stdout == diff.stdout, "\(dryRun)")
            let external = "services: {web: {image: a, networks: [n]}}\nnetworks: {n: {external: true}}\n"
            #expect(try await folder.stack("diff", external, on: engine).status == 1)
        }
    }

    @Test(arguments: [
        ("stop_grace_period: 90s", "stop_grace_period 10s → 1m30s"), ("user: app", "user app"),
        ("command: [a, b]", "command [\"a\",\"b\"]"), ("labels: {a.b: c}", "labels.a.b c"),
        ("deploy: {labels: {a.b: c}}", "deploy.labels.a.b c"),
        ("deploy: {endpoint_mode: dnsrr}", "deploy.endpoint_mode stable → dnsrr"),
        ("deploy: {update_config: {order: start-first, delay: 500ms}}", "deploy.update_config.delay 500ms"),
        ("deploy: {resources: {limits: {cpus: '0.5'}}}", "deploy.resources.limits.cpus 0.5"),
        ("volumes: ['data:/d:ro']", "volumes./d app_data, read only"), ("ports: ['8080:80']", "ports.80/tcp 8080"),
        ("ulimits: {nofile: 1024}", "ulimits.nofile 1024:1024"),
        ("healthcheck: {test: 'true'}", "healthcheck.test [\"CMD-SHELL\",\"true\"]"),
        ("environment: {DB_PASSWORD: a}", "environment.DB_PASSWORD ***"),
        ("environment: {URL: 'db://u:p@h/d'}", "environment.URL db://u:***@h/d"),
        ("environment: {PASSWORD_FILE: /p}", "environment.PASSWORD_FILE /p"),
        ("privileged: true", "privileged true"), ("shm_size: 1g", "shm_size 1GiB"),
    ])
    func fieldsHaveTheNamesAndValuesOfComposeFiles(line: String, change: String) async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let plain = "services:\n  web:\n    image: web:1\n"
            _ = try await folder.stack("deploy", plain + "volumes: {data: {}}\n", "-d", on: engine)
            _ = try await folder.stack(
                "deploy", plain + "    \(line)\nvolumes: {data: {}}\n", "-d", on: engine)
            let history = try await CommandLineTool.swarmctl(
                "stack", "history", "--format", "{{.Changes}}", "app", on: engine)
            #expect(history.stdout.contains(change), "\(history)")
        }
    }
}

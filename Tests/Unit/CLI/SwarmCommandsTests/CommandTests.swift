import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Foundation
import Primitives
import Testing

@testable import CommandSupport
@testable import RootCommand
@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// Runs the real `swarmctl` against the served API.
@Suite struct CommandTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test(arguments: [
        ("-H tcp://a:1 --tlskey=k node ls --quiet", "node ls -H tcp://a:1 --tlskey=k --quiet"),
        ("--host unix:///s info", "info --host unix:///s"), ("node ls -H x", "node ls -H x"), ("-H", "-H"),
        ("--help", "--help"),
    ])
    func optionsOfTheConnectionMayComeFirst(given: String, placed: String) throws {
        let arguments = given.split(separator: " ").map(String.init)
        #expect(try Swarmctl.placed(arguments).joined(separator: " ") == placed)
    }

    @Test func outputThatCannotBeWrittenIsAnError() async throws {
        try await FakeEngine.serve { engine in
            let script = "\(CommandLineTool.swarmctl.path) image ls >/dev/full"
            let result = try await CommandLineTool(path: "/bin/sh").run(["-c", script], on: engine)
            #expect(result.status == 1 && result.stderr.contains("No space left on device"), "\(result)")
        }
    }

    @Test func aServiceIsCreatedScaledUpdatedAndRemoved() async throws {
        try await FakeEngine.serve { engine in
            let created = try await swarmctl(
                "service", "create", "--name", "web", "--replicas", "2", "--publish", "8080:80", "--env", "A=1",
                "--limit-memory", "64M", "--memory-swap", "-1", "web:1", "serve", "--fast", on: engine)
            #expect(created.status == 0, "\(created.stderr)")
            #expect(created.stdout.contains("web: 2 running after"))
            #expect(created.stdout.contains("web.1   n1"))
            let list = try await swarmctl("service", "ls", on: engine)
            #expect(list.stdout.contains("2/2") && list.stdout.contains("*:8080->80/tcp"), "\(list.stdout)")
            let scaled = try await swarmctl("service", "scale", "web=5", on: engine)
            #expect(scaled.status == 0 && scaled.stdout.contains("web.5   n1"), "\(scaled)")
            let updated = try await swarmctl(
                "service", "update", "--env-add", "B=2", "--env-rm", "A", "--image", "web:2", "--timeout", "2m", "web",
                on: engine)
            #expect(updated.status == 0, "\(updated)")
            let template =
                "{{.Spec.TaskTemplate.ContainerSpec.Env}} {{json .Spec.TaskTemplate.ContainerSpec.Args}} "
                + "{{.Spec.TaskTemplate.Resources.SwapBytes}}"
            let inspected = try await swarmctl("service", "inspect", "--format", template, "web", on: engine)
            #expect(inspected.stdout == "[B=2] [\"serve\",\"--fast\"] -1\n", "\(inspected)")
            let tasks = try await swarmctl("service", "ps", "web", on: engine)
            #expect(tasks.stdout.contains(" \\_ web.1") && tasks.stdout.contains("Shutdown"), "\(tasks.stdout)")
            let rolledBack = try await swarmctl("service", "rollback", "-d", "web", on: engine)
            #expect(rolledBack.status == 0, "\(rolledBack)")
            #expect(try await swarmctl("service", "rm", "web", on: engine).stdout == "web\n")
        }
    }

    @Test(.timeLimit(.minutes(5))) func aSlowDigestLookupPrintsANotice() async throws {
        try await FakeEngine.serve { engine in
            await engine.images.hold(true)
            let session = try TerminalSession(
                swarmctl, ["service", "create", "--detach", "--name", "web", "web:1"], on: engine)
            while !session.text.hasPrefix("Registries are asked for digests of web:1, for 5 seconds at the most.") {
                try await Task.sleep(for: .milliseconds(20))
            }
            await engine.images.hold(false)
            #expect(await session.end() == 0)
        }
    }

    @Test func aTaskThatDoesNotRunEndsTheWaitWithItsError() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.failTasks(with: "manifest for web:9 not found")
            let output = try await swarmctl(
                "service", "create", "--name", "web", "--timeout", "500ms", "web:1", on: engine)
            #expect(output.status == 3)
            #expect(output.stderr.hasPrefix("swarmctl: web: not complete after 0.5 s: 0/1 running"), "\(output.stderr)")
            #expect(output.stderr.contains("web.1: manifest for web:9 not found"))
            #expect(output.stderr.split(separator: "\n").count == 1)
        }
    }

    @Test func errorsAreOneLineWithAStatus() async throws {
        try await FakeEngine.serve { engine in
            let missing = try await swarmctl("service", "inspect", "none", on: engine)
            #expect(missing.status == 1)
            #expect(missing.stderr == "swarmctl: service none not found\n")
            let unreachable = try await swarmctl("--host", "unix:///nowhere.sock", on: engine)
            #expect(unreachable.status == 64)
            let closed = try await swarmctl("info", "--host", "unix:///nowhere.sock", on: engine)
            #expect(closed.status == 4)
            #expect(
                closed.stderr.hasPrefix("swarmctl: cannot reach the daemon at unix:///nowhere.sock: "),
                "\(closed.stderr)")
            let wrong = try await swarmctl("service", "scale", "web", on: engine)
            #expect(wrong.status == 1 && wrong.stderr.contains("SERVICE=NUMBER"))
            let bare = try await swarmctl("service", "scale", "--timeout", "12", "web=1", on: engine)
            #expect(bare.stderr == "Error: duration \"12\" has no unit: use 12s for seconds\n")
        }
    }

    @Test func theHostOptionOverridesSwarmHostWhichOverridesDockerHost() async throws {
        try await FakeEngine.serve { engine in
            let other = ["SWARM_HOST": "unix:///nowhere.sock"]
            #expect(try await swarmctl("node", "ls", "-q", on: engine).status == 0)
            #expect(try await swarmctl("node", "ls", "-q", on: engine, environment: other).status == 4)
            let host = "unix://\(engine.socketPath)"
            let named = try await swarmctl("node", "ls", "-q", "-H", host, on: engine, environment: other)
            #expect(named.status == 0)
        }
    }

    @Test func aClusterIsMadeAndLeft() async throws {
        try await FakeEngine.serve(member: .init(state: .inactive)) { engine in
            let begun = try await swarmctl("init", "--advertise-addr", "10.1.0.1", on: engine)
            #expect(begun.status == 0, "\(begun)")
            #expect(begun.stdout.contains("    swarmctl join SWMTKN-worker\n"))
            #expect(try await swarmctl("token", "manager", "-q", on: engine).stdout == "SWMTKN-manager\n")
            let rotated = try await swarmctl("token", "worker", "--rotate", "-q", on: engine)
            #expect(rotated.stdout == "SWMTKN-worker-2\n", "\(rotated)")
            #expect(try await swarmctl("leave", on: engine).status == 1)
            let left = try await swarmctl("leave", "--force", on: engine)
            #expect(left.status == 0 && left.stderr.hasSuffix("WARNING: remove it there\n"), "\(left)")
            let joined = try await swarmctl(
                "join", "--label", "zone=eu", "--label", "rack=1", "-", on: engine, input: "SWMTKN-worker-2\n")
            #expect(joined.stdout == "This node joined a swarm as a worker.\n", "\(joined)")
            #expect(joined.stderr == "")
            #expect(await engine.cluster.joinedLabels == ["zone": "eu", "rack": "1"])
            let elsewhere = try await swarmctl("exec", "web.3", "true", on: engine)
            #expect(
                elsewhere.stderr
                    == "swarmctl: No such container: web.3\nThis node is a worker: tasks on other nodes are reached from a manager\n",
                "\(elsewhere)")
        }
    }

    @Test func nodesAreShownAndChanged() async throws {
        try await FakeEngine.serve { engine in
            let list = try await swarmctl("node", "ls", on: engine)
            #expect(list.stdout.hasPrefix("ID") && list.stdout.contains("Leader") && list.stdout.contains(" *"))
            let update = try await swarmctl(
                "node", "update", "--availability", "drain", "--label-add", "zone=eu", "n1", on: engine)
            #expect(update.status == 0, "\(update)")
            let format = "{{.Hostname}} {{.Availability}}"
            #expect(try await swarmctl("node", "ls", "--format", format, on: engine).stdout == "n1 Drain\n")
            #expect(
                try await swarmctl("node", "inspect", "-f", "{{.Spec.Labels.zone}}", "self", on: engine).stdout
                    == "eu\n")
            #expect(try await swarmctl("node", "activate", "n1", on: engine).stdout == "n1\n")
            #expect(try await swarmctl("node", "ls", "--format", format, on: engine).stdout == "n1 Active\n")
            _ = try await swarmctl("service", "create", "--name", "web", "web:1", on: engine)
            let drain = try await swarmctl("node", "drain", "n1", on: engine)
            #expect(drain.stdout == "n1\n" && drain.stderr == "service web stops: no other node takes tasks\n")
            #expect(try await swarmctl("node", "ls", "--format", format, on: engine).stdout == "n1 Drain\n")
            #expect(try await swarmctl("node", "demote", "n1", on: engine).status == 1)
            let unknown = try await swarmctl("node", "ls", "--format", "{{.Colour}}", on: engine)
            #expect(unknown.stderr == "swarmctl: template: there is no field .Colour\n")
        }
    }

    @Test func aNodeThatIsUpIsRemovedByForceOnly() async throws {
        try await FakeEngine.serve { engine in
            let worker = Node(
                id: NodeID(value: 78), spec: NodeSpec(role: .worker),
                description: NodeDescription(hostname: "n2", resources: Resources()),
                status: NodeStatus(state: .ready, address: "10.1.0.2"))
            try await engine.cluster.apply([.create(.node(worker))])
            let refused = try await swarmctl("node", "rm", "n2", on: engine)
            #expect(refused.status == 1 && refused.stderr.hasPrefix("swarmctl: node n2 is not down"), "\(refused)")
            #expect(refused.stderr.hasSuffix("or remove it with --force\n"), "\(refused)")
            #expect(try await swarmctl("node", "rm", "--force", "n2", on: engine).stdout == "n2\n")
        }
    }

    @Test func imagesArePulledImportedAndRemoved() async throws {
        try await FakeEngine.serve { engine in
            let list = try await swarmctl("image", "ls", on: engine)
            #expect(list.stdout.contains("web") && list.stdout.contains("12.3MB"), "\(list)")
            #expect(try await swarmctl("image", "pull", "web:2", on: engine).status == 0)
            let missing = try await swarmctl("image", "pull", "missing:1", on: engine)
            #expect(missing.status == 1 && missing.stderr == "swarmctl: manifest for missing:1 not found\n")
            let imported = try await swarmctl("image", "import", "-", "base:1", on: engine, input: "tar bytes")
            #expect(imported.status == 0 && imported.stdout.hasPrefix("sha256:"), "\(imported)")
            #expect(await engine.images.uploaded == Array("tar bytes".utf8))
            #expect(try await swarmctl("image", "tag", "base:1", "base:2", on: engine).status == 0)
            #expect(try await swarmctl("image", "push", "base:2", on: engine).status == 0)
            #expect(try await swarmctl("image", "rm", "base:2", on: engine).stdout.contains("Untagged: base:2"))
            #expect(try await swarmctl("image", "load", on: engine, input: "x").stdout == "Loaded image: loaded:1\n")
        }
    }

    /// Docker users type these short forms.
    @Test func imagesAreReachedByDockersShortNames() async throws {
        try await FakeEngine.serve { engine in
            #expect(try await swarmctl("pull", "-q", "web:2", on: engine).status == 0)
            let names = try await swarmctl("images", "-a", "--format", "{{.Repository}}:{{.Tag}}", "web", on: engine)
            #expect(names.stdout.split(separator: "\n").sorted() == ["web:1", "web:2"], "\(names)")
            #expect(try await swarmctl("images", "nginx", "-q", on: engine).stdout.isEmpty)
            #expect(try await swarmctl("tag", "web:2", "web:3", on: engine).status == 0)
            #expect(try await swarmctl("save", "web:1", on: engine).stdout.hasPrefix("sha256:"))
            #expect(try await swarmctl("history", "web:1", on: engine).status == 0)
            #expect(try await swarmctl("-v", on: engine).stdout.hasPrefix("swarmctl version 0."))
            #expect(try await swarmctl("rmi", "web:2", on: engine).stdout.contains("Untagged: web:2"))
            // Removing by id does not remove several tags without --force.
            _ = try await swarmctl("tag", "web:1", "app:1", on: engine)
            let id = try await swarmctl("images", "-q", "--no-trunc", "app", on: engine).stdout.dropLast()
            let refused = try await swarmctl("rmi", String(id), on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("app:1, web:1"), "\(refused)")
            #expect(try await swarmctl("rmi", "-f", String(id), on: engine).status == 0)
        }
    }

    @Test func systemPruneRemovesUnusedObjectsAfterConfirmation() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("run", "--name", "old", "web:1", "true", on: engine)
            _ = try await swarmctl("network", "create", "--driver", "bridge", "idle", on: engine)
            _ = try await swarmctl("import", "-", "base:1", on: engine, input: "x")
            _ = try await swarmctl("volume", "create", "data", on: engine)
            let unanswered = try await swarmctl("system", "prune", on: engine)
            #expect(unanswered.status == 1 && unanswered.stderr.contains("all stopped containers"), "\(unanswered)")
            #expect(try await swarmctl("system", "prune", on: engine, input: "n\n").stdout.isEmpty)
            let refused = try await swarmctl("system", "prune", "-f", "--volumes", "--filter", "until=1h", on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("\"until\" filter"), "\(refused)")
            let usage = try await swarmctl(
                "system", "df", "--format", "{{.Type}} {{.TotalCount}} {{.Active}}", on: engine)
            #expect(usage.stdout.hasPrefix("Images 2 1\nContainers 1 0\nLocal Volumes 1 0\n"), "\(usage)")

            let pruned = try await swarmctl("system", "prune", "--all", "--volumes", on: engine, input: "y\n")
            for line in ["Deleted Containers:", "Deleted Networks:\nidle", "untagged: ", "Total reclaimed space: "] {
                #expect(pruned.stdout.contains(line), "\(pruned)")
            }
            #expect(await engine.containers.containers().isEmpty)
            // The volume is named, so it is not pruned.
            #expect(try await swarmctl("volume", "ls", "-q", on: engine).stdout == "data\n")
        }
    }

    /// The output matches what Docker's client shows for the same response.
    @Test func verboseDiskUsageShowsTheSizeOfEachObject() async throws {
        try await FakeEngine.serve(files: FakeFiles(), builds: FakeBuilds()) { engine in
            _ = try await swarmctl("run", "--name", "old", "web:1", "true", on: engine)
            _ = try await swarmctl("volume", "create", "data", on: engine)
            let shown = try await swarmctl("system", "df", "-v", on: engine)
            let lines = shown.stdout.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
            for (start, end) in [
                ("Images space usage:", ""), ("web 1 bbbbbbbbbbbb ", " ago 12.3MB 0B 12.3MB 1"),
                ("Containers space usage:", ""), ("", " old"), ("Local Volumes space usage:", ""), ("data 0 100B", ""),
                ("Build cache usage: 1kB", ""), ("a regular 1kB ", " 1 false"), ("b regular 1kB ", " 1 true"),
            ] {
                #expect(lines.contains { $0.hasPrefix(start) && $0.hasSuffix(end) }, "\(start)…\(end): \(shown)")
            }
            #expect(lines.contains { $0.contains(" web:1 \"true\" 0 5B 7B ") }, "\(shown)")
            let usage = try await swarmctl(
                "system", "df", "--format", "{{.Type}} {{.Active}}/{{.TotalCount}} {{.Size}}", on: engine)
            #expect(usage.stdout.contains("Logs 0/1 7B\n"), "\(usage)")
        }
    }

    @Test func networksSecretsConfigsAndVolumesAreCreatedAndUsed() async throws {
        try await FakeEngine.serve { engine in
            #expect(try await swarmctl("network", "create", "--subnet", "10.9.0.0/24", "back", on: engine).status == 0)
            #expect(try await swarmctl("secret", "create", "key", on: engine, input: "s3cret").status == 0)
            #expect(try await swarmctl("config", "create", "conf", "-", on: engine, input: "a=1").status == 0)
            #expect(try await swarmctl("volume", "create", "data", on: engine).stdout == "data\n")
            let created = try await swarmctl(
                "service", "create", "-d", "--name", "web", "--network", "back", "--secret", "key", "--config",
                "source=conf,target=/etc/conf,mode=0400", "--mount", "type=volume,src=data,dst=/data", "web:1",
                on: engine)
            #expect(created.status == 0, "\(created)")
            let refused = try await swarmctl("network", "rm", "back", on: engine)
            #expect(refused.stderr == "swarmctl: network back is in use by service web\n", "\(refused)")
            let update = try await swarmctl(
                "service", "update", "-d", "--network-rm", "back", "--secret-rm", "key", "web", on: engine)
            #expect(update.status == 0, "\(update)")
            #expect(try await swarmctl("network", "rm", "back", on: engine).status == 0)
            #expect(try await swarmctl("secret", "rm", "key", on: engine).status == 0)
            #expect(try await swarmctl("config", "ls", "--format", "{{.Name}}", on: engine).stdout == "conf\n")
            #expect(try await swarmctl("volume", "ls", "-q", on: engine).stdout == "data\n")
            #expect(try await swarmctl("volume", "rm", "data", on: engine).status == 0)
        }
    }

    @Test func constraintsAndGenericResourcesAreSetAndUpdated() async throws {
        try await FakeEngine.serve { engine in
            func task() async throws -> TaskSpec? {
                try await engine.cluster.tables().service(named: "web")?.spec.task
            }
            let wrong = try await swarmctl(
                "service", "create", "-d", "--name", "web", "--constraint", "node.labels.zone in eu", "web:1",
                on: engine)
            #expect(wrong.status == 1 && wrong.stderr.hasSuffix("as (A, B) (character 21)\n"), "\(wrong)")
            let created = try await swarmctl(
                "service", "create", "-d", "--name", "web", "--constraint", "node.labels.zone notin (eu, us)",
                "--generic-resource", "gpu=1", "--generic-resource", "ssd=2", "web:1", on: engine)
            #expect(created.status == 0 && created.stderr.isEmpty, "\(created)")
            #expect(try await task()?.reservations.generic.map(\.count) == [1, 2])
            #expect(try await task()?.placement.platforms == [Platform(architecture: "amd64", os: "linux")])
            let updated = try await swarmctl(
                "service", "update", "-d", "--constraint-rm", "node.labels.zone notin (eu,us)", "--constraint-add",
                "node.labels.ssd exists", "--generic-resource-rm", "ssd", "--generic-resource-add", "gpu=3", "web",
                on: engine)
            #expect(updated.status == 0, "\(updated)")
            #expect(try await task()?.placement.constraints.map(\.description) == ["node.labels.ssd exists"])
            #expect(
                try await task()?.reservations.generic == [GenericResource(kind: "gpu", amount: .count(3))])
        }
    }

    @Test func aRebalanceReportsItsMovesOrWhyThereAreNone() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "--replicas", "2", "web:1", on: engine)
            _ = try await swarmctl(
                "service", "create", "-d", "--name", "agent", "--mode", "global", "web:1", on: engine)
            let alone = try await swarmctl("service", "rebalance", "web", on: engine)
            #expect(alone.status == 0 && alone.stdout == "web: already balanced\n", "\(alone)")
            let all = try await swarmctl("node", "rebalance", "--dry-run", on: engine)
            #expect(all.stdout == alone.stdout, "\(all)")
            let global = try await swarmctl("service", "rebalance", "agent", on: engine)
            #expect(
                global.status == 1
                    && global.stderr.contains("service agent cannot be rebalanced: it is not replicated"), "\(global)")
        }
        let moves = [
            Docker.TaskMove(TaskID: "a", Slot: 2, From: "1", To: "3"),
            Docker.TaskMove(TaskID: "b", Slot: 5, From: "2", To: "3"),
        ]
        func summary(_ answer: Docker.RebalanceAnswer) -> String {
            Rebalancing.summary(of: answer, "web", ["1": "n1", "3": "n3"])
        }
        #expect(
            summary(Docker.RebalanceAnswer(Moves: moves))
                == "web: 2 tasks move: web.2 from n1 to n3, web.5 from 2 to n3")
        #expect(
            summary(Docker.RebalanceAnswer(Moves: [], Hindered: moves[0]))
                == "web: no task moves: there is no room to move web.2 from n1 to n3")
    }

    @Test func logsNameTaskAndNode() async throws {
        try await FakeEngine.serve(lines: [.stdout: "out\n", .notice: "lost\n"]) { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine)
            let logs = try await swarmctl("service", "logs", "web", on: engine)
            #expect(logs.stdout.hasPrefix("web.1.") && logs.stdout.hasSuffix("@n1    | out\n"), "\(logs)")
            #expect(logs.stderr.hasSuffix("| lost\n"))
            #expect(try await swarmctl("service", "logs", "--raw", "web", on: engine).stdout == "out\n")
        }
    }

    @Test func logsTailAppliesToAllTasksTogether() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "--replicas", "3", "web:1", on: engine)
            let logs = try await swarmctl("service", "logs", "--raw", "--tail", "2", "web", on: engine)
            #expect(logs.stdout == "hello\nhello\n", "\(logs)")
        }
    }

    @Test func infoVersionAndHelpAreShown() async throws {
        try await FakeEngine.serve { engine in
            let info = try await swarmctl("info", on: engine).stdout
            #expect(info.contains("Swarm: active") && info.contains("\nLabels: rack=7, zone=eu\n"), "\(info)")
            #expect(try await swarmctl("version", "-f", "{{.Server.ApiVersion}}", on: engine).stdout == "1.56\n")
            let help = try await swarmctl("service", "create", "--help", on: engine)
            #expect(help.status == 0 && help.stdout.contains("EXAMPLES"))
            let completion = try await swarmctl("--generate-completion-script", "bash", on: engine)
            #expect(completion.status == 0 && completion.stdout.contains("swarmctl"))
        }
    }
}

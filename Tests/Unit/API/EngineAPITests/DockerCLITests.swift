import ClusterState
import EngineFakes
import EnginePorts
import Testing

/// Runs the real `docker` client against the served API.
@Suite(.enabled(if: CommandLineTool.docker.isInstalled, "no docker client"))
struct DockerCLITests {
    @Test func nodesAreListed() async throws {
        try await FakeEngine.serve { engine in
            let output = try await CommandLineTool.docker.run(["node", "ls"], on: engine)
            #expect(output.status == 0, "\(output.stderr)")
            #expect(output.stdout.contains("n1"))
            #expect(output.stdout.contains("Leader"))
            let inspected = try await CommandLineTool.docker.run(["node", "inspect", "--pretty", "self"], on: engine)
            #expect(inspected.stdout.contains("Reachable"), "\(inspected.stderr)")
        }
    }

    @Test func aServiceIsCreatedScaledUpdatedRolledBackAndRemoved() async throws {
        try await FakeEngine.serve { engine in
            let created = try await CommandLineTool.docker.run(
                [
                    "service", "create", "--name", "web", "--replicas", "2", "--env", "A=1", "--limit-memory", "64M",
                    "--publish", "8080:80", "--mount", "type=volume,src=data,dst=/data", "--health-cmd", "true",
                    "--constraint", "node.role==manager", "web:1", "serve", "now",
                ], on: engine)
            #expect(created.status == 0, "\(created.stderr)")
            #expect(!created.stderr.contains("WARNING"), "\(created.stderr)")
            let list = try await CommandLineTool.docker.run(["service", "ls"], on: engine)
            #expect(list.stdout.contains("2/2") && list.stdout.contains("*:8080->80/tcp"), "\(list.stdout)")
            let tasks = try await CommandLineTool.docker.run(["service", "ps", "web"], on: engine)
            #expect(tasks.stdout.contains("web.1") && tasks.stdout.contains("Running"), "\(tasks.stdout)")
            let scaled = try await CommandLineTool.docker.run(["service", "scale", "web=4"], on: engine)
            #expect(scaled.status == 0, "\(scaled.stderr)")
            let updated = try await CommandLineTool.docker.run(
                ["service", "update", "--env-add", "B=2", "web"], on: engine)
            #expect(updated.status == 0, "\(updated.stderr)")
            let inspected = try await CommandLineTool.docker.run(
                [
                    "service", "inspect", "-f",
                    "{{.Spec.TaskTemplate.ContainerSpec.Env}} {{.Spec.Mode.Replicated.Replicas}}", "web",
                ], on: engine)
            // The client itself reorders the variables.
            #expect(
                ["[A=1 B=2] 4\n", "[B=2 A=1] 4\n"].contains(inspected.stdout),
                "\(inspected.stdout) \(inspected.stderr)")
            let pretty = try await CommandLineTool.docker.run(["service", "inspect", "--pretty", "web"], on: engine)
            #expect(pretty.stdout.contains("64MiB"), "\(pretty.stderr)")
            let rolledBack = try await CommandLineTool.docker.run(["service", "rollback", "-d", "web"], on: engine)
            #expect(rolledBack.status == 0, "\(rolledBack.stderr)")
            let removed = try await CommandLineTool.docker.run(["service", "rm", "web"], on: engine)
            #expect(removed.status == 0, "\(removed.stderr)")
            let rest = try await CommandLineTool.docker.run(["service", "ls", "-q"], on: engine)
            #expect(rest.stdout.isEmpty)
        }
    }

    @Test func aJobRunsToItsEnd() async throws {
        try await FakeEngine.serve { engine in
            func docker(_ arguments: String...) async throws -> CommandLineTool.Output {
                try await CommandLineTool.docker.run(arguments, on: engine)
            }
            let created = try await docker(
                "service", "create", "--name", "job", "--mode", "replicated-job", "--max-concurrent", "2", "--replicas",
                "5", "--restart-condition", "any", "web:1")
            #expect(created.status == 0 && created.stdout.contains("job complete"), "\(created)")
            #expect(created.stderr.contains("any means on-failure for jobs"), "\(created.stderr)")
            let list = try await docker("service", "ls", "--format", "{{.Mode}} {{.Replicas}}")
            #expect(list.stdout == "replicated job 0/2 (5/5 completed)\n", "\(list)")
            let filtered = try await docker("service", "ls", "-q", "--filter", "mode=replicated-job")
            #expect(filtered.stdout.split(separator: "\n").count == 1)
            let tasks = try await docker("service", "ps", "--format", "{{.Name}} {{.DesiredState}}", "job")
            #expect(tasks.stdout.contains("job.4 Complete"), "\(tasks)")
            let scaled = try await docker("service", "scale", "job=3")
            #expect(scaled.status == 0 && scaled.stdout.contains("job complete"), "\(scaled)")
            await engine.cluster.failTasks(with: "no such image")
            let failed = try await docker("service", "update", "--force", "--restart-condition", "none", "job")
            #expect(failed.status != 0 && failed.stderr.contains("failed for good"), "\(failed)")
            let refused = try await docker("service", "update", "--update-parallelism", "2", "job")
            #expect(refused.status != 0, "\(refused)")
        }
    }

    /// Otherwise Docker's client would wait for the run scheduled at night.
    @Test func creatingAScheduledJobDoesNotWaitForItsFirstRun() async throws {
        try await FakeEngine.serve { engine in
            let label = "swarm.job.schedule=0 3 * * *"
            let created = try await CommandLineTool.docker.run(
                ["service", "create", "--name", "backup", "--mode", "replicated-job", "--label", label, "web:1"],
                on: engine
            )
            #expect(created.status == 0, "\(created)")
            let message = try await CommandLineTool.docker.run(
                ["service", "inspect", "-f", "{{.UpdateStatus.Message}}", "backup"], on: engine)
            #expect(
                message.stdout.hasPrefix("next run at 2026-09-") && message.stdout.hasSuffix(" 03:00 UTC\n"),
                "\(message)")
            let run = try await CommandLineTool.docker.run(["service", "update", "--force", "backup"], on: engine)
            #expect(run.status == 0, "\(run)")
            #expect(try await engine.cluster.tables().tasks.count == 1)
        }
    }

    @Test func aServiceIsInTheHostsNetwork() async throws {
        try await FakeEngine.serve { engine in
            let commands = [
                ["service", "create", "-d", "--name", "exporter", "--network", "host", "web:1"],
                ["service", "update", "-d", "--network-add", "bridge", "--network-rm", "host", "exporter"],
                ["service", "inspect", "--pretty", "exporter"],
            ]
            for command in commands {
                let output = try await CommandLineTool.docker.run(command, on: engine)
                #expect(output.status == 0, "\(command): \(output.stderr)")
                if command.contains("--pretty") { #expect(output.stdout.contains("bridge"), "\(output.stdout)") }
            }
        }
    }

    @Test func theImageIsPinnedThroughTheDistributionEndpoint() async throws {
        try await FakeEngine.serve { engine in
            _ = try await CommandLineTool.docker.run(["service", "create", "-d", "--name", "web", "web:1"], on: engine)
            let image = try await CommandLineTool.docker.run(
                ["service", "inspect", "-f", "{{.Spec.TaskTemplate.ContainerSpec.Image}}", "web"], on: engine)
            #expect(image.stdout.hasPrefix("web:1@sha256:dddd"), "\(image.stdout) \(image.stderr)")
        }
    }

    @Test func logsAreDemultiplexedAndNamed() async throws {
        try await FakeEngine.serve(lines: [.stdout: "to out\n", .notice: "to err\n"]) { engine in
            _ = try await CommandLineTool.docker.run(["service", "create", "-d", "--name", "web", "web:1"], on: engine)
            let logs = try await CommandLineTool.docker.run(["service", "logs", "web"], on: engine)
            #expect(logs.stdout.contains("web.1.") && logs.stdout.contains("to out"), "\(logs.stderr)")
            #expect(logs.stderr.contains("to err"))
            let raw = try await CommandLineTool.docker.run(["service", "logs", "--raw", "web"], on: engine)
            #expect(raw.stdout == "to out\n")
        }
    }

    @Test func infoAndVersionAreShown() async throws {
        try await FakeEngine.serve { engine in
            let info = try await CommandLineTool.docker.run(["info"], on: engine)
            #expect(info.stdout.contains("Swarm: active"), "\(info.stdout) \(info.stderr)")
            #expect(info.stdout.contains("Is Manager: true"))
            let version = try await CommandLineTool.docker.run(["version", "-f", "{{.Server.APIVersion}}"], on: engine)
            #expect(version.stdout == "1.56\n", "\(version.stderr)")
        }
    }

    @Test func networksSecretsConfigsAndVolumesAreCreatedAndListed() async throws {
        try await FakeEngine.serve { engine in
            for command in [
                ["network", "create", "-d", "overlay", "--subnet", "10.9.0.0/24", "back"],
                ["volume", "create", "data"], ["image", "pull", "web:1"], ["swarm", "join-token", "worker"],
            ] {
                let output = try await CommandLineTool.docker.run(command, on: engine)
                #expect(output.status == 0, "\(command): \(output.stderr)")
            }
            let secret = try await CommandLineTool.docker.run(
                ["secret", "create", "key", "-"], on: engine, input: "s3cret")
            #expect(secret.status == 0, "\(secret.stderr)")
            let config = try await CommandLineTool.docker.run(
                ["config", "create", "conf", "-"], on: engine, input: "port=1")
            #expect(config.status == 0, "\(config.stderr)")
            let created = try await CommandLineTool.docker.run(
                [
                    "service", "create", "-d", "--name", "web", "--network", "back", "--secret", "key", "--config",
                    "source=conf,target=/etc/conf", "web:1",
                ], on: engine)
            #expect(created.status == 0, "\(created.stderr)")
            let refused = try await CommandLineTool.docker.run(["secret", "rm", "key"], on: engine)
            #expect(refused.status != 0 && refused.stderr.contains("in use by the following service: web"))
            for list in [
                ["network", "ls"], ["secret", "ls"], ["config", "ls"], ["volume", "ls"], ["images"],
            ] {
                let output = try await CommandLineTool.docker.run(list, on: engine)
                #expect(output.status == 0 && output.stdout.split(separator: "\n").count > 1, "\(list) \(output)")
            }
        }
    }
}

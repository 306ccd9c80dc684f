import EngineFakes
import EnginePorts
import Testing

/// Everyday container commands with the real `docker` client.
@Suite(.enabled(if: CommandLineTool.docker.isInstalled, "no docker client"))
struct ContainerCLITests {
    private let docker = CommandLineTool.docker

    @Test func aProgramRunsAndIsRemoved() async throws {
        try await FakeEngine.serve { engine in
            let run = try await docker.run(
                ["run", "--rm", "-i", "web:1", "sh", "-c", "cat; echo oops >&2; exit 3"], on: engine, input: "hello\n")
            #expect(run.status == 3 && run.stdout == "hello\n" && run.stderr == "oops\n", "\(run)")
            #expect(await engine.containers.containers().isEmpty)
        }
    }

    @Test func aMissingImageIsPulled() async throws {
        try await FakeEngine.serve { engine in
            let run = try await docker.run(["run", "new:1", "echo", "here"], on: engine)
            #expect(run.status == 0 && run.stdout == "here\n", "\(run)")
            #expect(run.stderr.contains("Unable to find image 'new:1' locally"), "\(run.stderr)")
            let other = try await docker.run(["run", "--platform", "linux/riscv64", "web:1", "true"], on: engine)
            #expect(other.status == 125 && other.stderr.contains("does not match the specified platform"), "\(other)")
        }
    }

    @Test func aRunningContainerIsListedInspectedPausedRenamedAndRemoved() async throws {
        try await FakeEngine.serve { engine in
            let run = try await docker.run(
                ["run", "-d", "--name", "web", "-p", "8080:80", "--label", "a=b", "web:1", "sleep", "1000"], on: engine)
            #expect(run.status == 0, "\(run)")
            let ps = try await docker.run(
                ["ps", "--format", "{{.Names}}|{{.Image}}|{{.Status}}|{{.Ports}}|{{.Command}}|{{.Networks}}"],
                on: engine)
            #expect(ps.stdout == "web|web:1|Up 3 minutes|0.0.0.0:8080->80/tcp|\"sleep 1000\"|bridge\n", "\(ps)")
            let format =
                "{{.State.Running}} {{.Config.Cmd}} {{.HostConfig.RestartPolicy.Name}} {{.NetworkSettings.IPAddress}}"
            let inspected = try await docker.run(["inspect", "-f", format, "web"], on: engine)
            #expect(inspected.stdout == "true [sleep 1000] no 172.17.0.2\n", "\(inspected)")
            let taken = try await docker.run(["run", "--name", "web", "web:1"], on: engine)
            #expect(taken.status == 125 && taken.stderr.contains("is already in use by container"), "\(taken)")
            let top = try await docker.run(["top", "web"], on: engine)
            #expect(top.stdout.contains("sleep 1000"), "\(top)")
            let refused = try await docker.run(["rm", "web"], on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("container is running"), "\(refused)")
            for command in [["pause", "web"], ["unpause", "web"], ["rename", "web", "www"], ["rm", "-f", "www"]] {
                let output = try await docker.run(command, on: engine)
                #expect(output.status == 0, "\(command): \(output)")
            }
            #expect(await engine.containers.containers().isEmpty)
        }
    }

    @Test func execReturnsTheStreamsAndExitCodeOfItsCommand() async throws {
        try await FakeEngine.serve { engine in
            _ = try await docker.run(["run", "-d", "--name", "web", "web:1", "sleep", "1000"], on: engine)
            let exec = try await docker.run(
                ["exec", "-i", "web", "sh", "-c", "cat; echo err >&2; exit 4"], on: engine, input: "in")
            #expect(exec.status == 4 && exec.stdout == "in" && exec.stderr == "err\n", "\(exec)")
            let missing = try await docker.run(["exec", "web", "nonsense"], on: engine)
            #expect(missing.status == 127 && missing.stdout.contains("executable file not found"), "\(missing)")
            let detached = try await docker.run(["exec", "-d", "web", "true"], on: engine)
            #expect(detached.status == 0 && detached.stdout.isEmpty, "\(detached)")
            _ = try await docker.run(["rm", "-f", "web"], on: engine)
        }
    }

    @Test func logsAndExitCodeAreReported() async throws {
        try await FakeEngine.serve { engine in
            _ = try await docker.run(
                ["run", "-d", "--name", "web", "web:1", "sh", "-c", "echo out; echo err >&2; sleep 0.3; exit 5"],
                on: engine)
            let followed = try await docker.run(["logs", "-f", "web"], on: engine)
            #expect(followed.stdout == "out\n" && followed.stderr == "err\n", "\(followed)")
            let waited = try await docker.run(["wait", "web"], on: engine)
            #expect(waited.stdout == "5\n", "\(waited)")
            let timed = try await docker.run(["logs", "-t", "web"], on: engine)
            #expect(timed.stdout == "2026-09-21T14:10:20.000000000Z out\n", "\(timed)")
            let ps = try await docker.run(["ps", "-a", "--format", "{{.Status}}"], on: engine)
            #expect(ps.stdout == "Exited (5) 3 minutes ago\n", "\(ps)")
            let pruned = try await docker.run(["container", "prune", "-f"], on: engine)
            #expect(pruned.status == 0 && pruned.stdout.contains("Deleted Containers:"), "\(pruned)")
        }
    }

    @Test func statsShowResourceUsage() async throws {
        try await FakeEngine.serve { engine in
            _ = try await docker.run(["run", "-d", "--name", "web", "web:1", "sleep", "1000"], on: engine)
            let format = "{{.Name}} {{.CPUPerc}} {{.MemUsage}} {{.NetIO}} {{.BlockIO}} {{.PIDs}}"
            let stats = try await docker.run(["stats", "--no-stream", "--format", format], on: engine)
            // 0.5 s of CPU time out of 2 s in total, on a machine with two processors.
            #expect(stats.stdout == "web 50.00% 32MiB / 64MiB 1kB / 0B 4.1kB / 8.19kB 3\n", "\(stats)")
            _ = try await docker.run(["rm", "-f", "web"], on: engine)
        }
    }

    @Test func aTerminalSessionDetachesAndReattaches() async throws {
        try await FakeEngine.serve { engine in
            let run = try TerminalSession(docker, ["run", "-it", "--name", "web", "web:1", "sh"], on: engine)
            #expect(await eventually { run.text.contains("fake# ") }, "\(run.text)")
            try run.type("echo $((40+2)) `stty size`\r")
            #expect(await eventually { run.text.contains("42 ") }, "\(run.text)")
            // Ctrl-P, Ctrl-Q.
            try run.type("\u{10}\u{11}")
            #expect(await run.end() == 0)
            #expect(try await engine.containers.container("web").state.phase == .running)
            let again = try TerminalSession(docker, ["attach", "web"], on: engine)
            try again.type("exit 7\r")
            #expect(await again.end() == 7, "\(again.text)")
        }
    }

    @Test func aShellInAContainerHasATerminal() async throws {
        try await FakeEngine.serve { engine in
            _ = try await docker.run(["run", "-d", "--name", "web", "web:1", "sleep", "1000"], on: engine)
            let shell = try TerminalSession(docker, ["exec", "-it", "web", "sh"], on: engine)
            #expect(await eventually { shell.text.contains("fake# ") }, "\(shell.text)")
            // All output written before the exit arrives.
            try shell.type("seq 1 20000; exit 6\r")
            #expect(await shell.end() == 6)
            #expect(await eventually { shell.text.contains("\n20000\n") })
            _ = try await docker.run(["rm", "-f", "web"], on: engine)
        }
    }

    @Test func eventsContainerCountsAndDiskUsageAreShown() async throws {
        try await FakeEngine.serve { engine in
            _ = try await docker.run(["run", "--name", "web", "web:1", "true"], on: engine)
            let events = try await docker.run(
                [
                    "events", "--since", "1", "--until", "1790000000", "--filter", "container=web", "--format",
                    "{{.Action}}",
                ],
                on: engine)
            #expect(events.stdout == "create\nstart\ndie\n", "\(events)")
            let info = try await docker.run(["info", "-f", "{{.Containers}} {{.ContainersStopped}}"], on: engine)
            #expect(info.stdout == "1 1\n", "\(info)")
            let room = try await docker.run(
                ["system", "df", "--format", "{{.Type}} {{.TotalCount}} {{.Active}}"], on: engine)
            #expect(room.stdout == "Images 1 1\nContainers 1 0\nLocal Volumes 0 0\nBuild Cache 2 0\n", "\(room)")
        }
    }
}

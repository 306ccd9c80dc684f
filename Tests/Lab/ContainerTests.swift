import Foundation
import Testing

/// Everyday use of plain containers on one node.
@Suite(.serialized, .lab("plain", number: 17, managers: 1)) struct ContainerTests {
    private let swarmctl = ContainerClient.swarmctl

    private func lab() throws -> Lab { try #require(Lab.current) }

    /// Fetches the page at a port of n1 from a host outside the cluster.
    private func page(_ port: Int) throws -> String {
        let lab = try lab()
        return try lab.exec("outside", ["curl", "-sS", "-m", "2", "http://\(lab.address(of: "n1")):\(port)/"]).output
    }

    private func state(_ name: String, _ format: String = "{{.State.Status}} {{.State.ExitCode}}") throws -> String {
        try swarmctl("inspect", "--format", format, name)
    }

    @Test(arguments: ContainerClient.here) func runReturnsOutputAndExitCode(_ client: ContainerClient) throws {
        let result = try client.run(["run", "--rm", "box:1", "sh", "-c", "echo out; echo err >&2; exit 7"])
        #expect(result.status == 7 && result.output == "out\n" && result.errors == "err\n", "\(result)")
        #expect(try client.run(["run", "--rm", "--network", "none", "box:1", "nosuch"]).status == 127)
        #expect(try client.run(["run", "--rm", "--pull", "never", "nosuch:1", "true"]).status == 125)
        #expect(try client("ps", "--all", "--quiet") == "")
        let settings = try client(
            "run", "--rm", "--env", "A=b c", "--user", "app", "--workdir", "/tmp", "--hostname", "here", "--memory",
            "64m",
            "--read-only", "--tmpfs", "/data", "box:1", "sh", "-c",
            "echo \"$A|$(id -u)|$(pwd)|$(hostname)\"; touch /x 2>/dev/null || echo read-only; touch /data/x && echo open"
        )
        #expect(settings == "b c|1000|/tmp|here\nread-only\nopen")
    }

    @Test(arguments: ContainerClient.here) func logsExecCopyAndStatsWorkOnAServer(_ client: ContainerClient) throws {
        let lab = try lab()
        try client(
            "run", "--detach", "--name", "web", "--init", "--publish", "8080:80", "--memory", "64m", "--volume",
            "pages:/www", "box:1", "sh", "-c", "echo first > /www/index.html; echo ready; exec httpd -f -p 80 -h /www")
        try lab.waitUntil("its page is there") { try page(8080) == "first\n" }
        #expect(try client("logs", "web") == "ready")
        #expect(try client("port", "web", "80/tcp").contains("0.0.0.0:8080"))
        #expect(try client("top", "web").contains("httpd -f -p 80"))

        let exec = try client.run(["exec", "web", "sh", "-c", "echo second > /www/index.html; echo err >&2; exit 4"])
        #expect(exec.status == 4 && exec.errors == "err\n", "\(exec)")
        #expect(try page(8080) == "second\n")
        let folder = lab.folder + "/\(client)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        try client("cp", "web:/www/index.html", folder)
        #expect(try String(contentsOfFile: folder + "/index.html", encoding: .utf8) == "second\n")
        try "third\n".write(toFile: folder + "/index.html", atomically: true, encoding: .utf8)
        try client("cp", folder + "/index.html", "web:/www")
        #expect(try page(8080) == "third\n")

        let figures = try client("stats", "--no-stream", "--format", "{{.Name}} {{.MemUsage}} {{.PIDs}}", "web")
        #expect(figures.hasPrefix("web ") && figures.contains(" / 64MiB") && !figures.contains(" 0B"), "\(figures)")
        #expect(try client.run(["rm", "web"]).errors.contains("stop the container before removing"))
        try client("stop", "web")
        #expect(try client("ps", "--filter", "name=web", "--quiet") == "")
        #expect(try client("ps", "--all", "--format", "{{.Names}} {{.Image}} {{.State}}") == "web box:1 exited")
        try client("rm", "web")
        // The named volume outlives the container.
        #expect(try client("run", "--rm", "--volume", "pages:/www", "box:1", "cat", "/www/index.html") == "third")
        try client("volume", "rm", "pages")
    }

    /// A backup with the database's own image, which declares the data directory as a volume.
    @Test(arguments: ContainerClient.here) func volumesFromSharesAContainersVolumes(_ client: ContainerClient) throws {
        try client("create", "--name", "base", "box:1", "true")
        try client("commit", "--change", "VOLUME /data", "base", "database:1")
        try client("rm", "base")
        try client("run", "--name", "db", "database:1", "sh", "-c", "echo precious >/data/row")
        let backup = ["run", "--rm", "--volumes-from"]
        for arguments in [["db", "database:1"], ["db:ro", "-v", "/data", "box:1"]] {
            let result = try client.run(backup + arguments + ["cat", "/data/row"])
            #expect(result.output == "precious\n", "\(result)")
        }
        let own = try client.run(backup + ["db", "-v", "other:/data", "database:1", "ls", "/data"])
        #expect(own.status == 0 && own.output == "", "\(own)")
        try client("rm", "--volumes", "db")
        try client("volume", "rm", "other")
        try client("image", "rm", "database:1")
    }

    /// Monitoring programs bind the node's root. A volume that stayed mounted in them would hold on to its memory or
    /// network share.
    @Test func aBindOfTheHostRootKeepsNoVolumeMounted() throws {
        // systemd does this on a real machine.
        #expect(try lab().exec("n1", ["mount", "--make-rshared", "/"]).status == 0)
        let memory = ["--opt", "type=tmpfs", "--opt", "device=tmpfs", "--opt", "o=size=1m"]
        #expect(try swarmctl.run(["volume", "create"] + memory + ["memory"]).status == 0)
        let run = ["run", "--detach", "--init", "--network", "none", "--name"]
        for arguments in [["user", "--volume", "memory:/m"], ["monitor", "--volume", "/:/rootfs:ro"]] {
            let result = try swarmctl.run(run + arguments + ["box:1", "sleep", "1000"])
            #expect(result.status == 0, "\(result)")
        }
        let count = ["exec", "monitor", "grep", "-c", "volumes/memory/", "/proc/self/mountinfo"]
        #expect(try swarmctl.run(count).output == "1\n")
        try swarmctl("rm", "--force", "user")
        #expect(try swarmctl.run(count).output == "0\n")
        #expect(try state("monitor", "{{(index .Mounts 0).Propagation}}") == "rslave")
        try swarmctl("rm", "--force", "monitor")
        try swarmctl("volume", "rm", "memory")
    }

    @Test(arguments: ContainerClient.here) func filesAreCopiedIntoTheWorkdirBeforeStart(
        _ client: ContainerClient
    ) throws {
        let folder = try lab().folder + "/work-\(client)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        try "there\n".write(toFile: folder + "/file", atomically: true, encoding: .utf8)
        try client("create", "--name", "work", "--workdir", "/new/space", "box:1", "cat", "file")
        try client("cp", folder + "/file", "work:/new/space")
        #expect(try client("start", "--attach", "work") == "there")
        try client("rm", "work")
    }

    @Test func containersOfANetworkKnowEachOther() throws {
        let lab = try lab()
        try swarmctl("network", "create", "--driver", "bridge", "shop")
        try swarmctl(
            "run", "--detach", "--name", "db", "--init", "--network", "shop", "--network-alias", "store", "box:1", "sh",
            "-c", NetworkChecks.server)
        let ask = ["wget", "-q", "-O", "-", "http://store/"]
        try lab.waitUntil("it is found by its alias") {
            try swarmctl.run(["run", "--rm", "--network", "shop", "box:1"] + ask).status == 0
        }
        try swarmctl("run", "--detach", "--name", "late", "--init", "box:1", "sleep", "1000")
        #expect(try swarmctl.run(["exec", "late"] + ask).status != 0)
        try swarmctl("network", "connect", "shop", "late")
        let connected = try swarmctl.run(["exec", "late"] + ask)
        #expect(connected.status == 0, "\(connected)")
        try swarmctl("network", "disconnect", "shop", "late")
        #expect(try swarmctl.run(["exec", "late"] + ask).status != 0)
        try swarmctl("rm", "--force", "db", "late")
        try swarmctl("network", "rm", "shop")
    }

    /// The container gets its first interface while it runs, also after a restart of the daemon.
    @Test func aContainerStartedWithoutANetworkCanBeConnectedLater() throws {
        let lab = try lab()
        try swarmctl("network", "create", "--driver", "bridge", "late")
        try swarmctl(
            "run", "--detach", "--name", "db", "--init", "--network", "late", "box:1", "sh", "-c",
            NetworkChecks.server)
        for (name, port) in [("first", 8093), ("second", 8094)] {
            try swarmctl(
                "run", "--detach", "--name", name, "--init", "--network", "none", "--publish", "\(port):80", "box:1",
                "sh",
                "-c", NetworkChecks.server)
        }
        let refused = try swarmctl.run(["network", "connect", "late", "first"])
        #expect(refused.errors.contains("one of the networks in private (none) mode"), "\(refused)")
        for (name, port) in [("first", 8093), ("second", 8094)] {
            #expect(try page(port) == "")
            try swarmctl("network", "disconnect", "none", name)
            try swarmctl("rename", name, name + "-x")
            if name == "second" {
                try lab.lab("kill", "n1")
                try lab.lab("start", "n1")
                try lab.waitUntilReady("n1")
            }
            try swarmctl("network", "connect", "late", name + "-x")
            let answer = try swarmctl.run(["exec", name + "-x", "wget", "-q", "-O", "-", "http://db/"])
            #expect(answer.status == 0, "\(answer)")
            try lab.waitUntil("its published port answers") { try !page(port).isEmpty }
            try lab.waitUntilNetworkMatches(on: "n1")
        }
        try swarmctl("restart", "first-x")
        let again = try swarmctl.run(["exec", "first-x", "wget", "-q", "-O", "-", "http://db/"])
        #expect(again.status == 0, "\(again)")
        try swarmctl("rm", "--force", "first-x", "second-x", "db")
        try swarmctl("network", "rm", "late")
    }

    /// Docker's legacy links use `/etc/hosts` and environment variables, since the network `bridge` has no DNS names.
    @Test func aLinkSetsVariablesAndFollowsTheTargetsAddress() throws {
        let linked = ["run", "--rm", "--link", "db:sql", "box:1"]
        try swarmctl(
            "create", "--name", "db", "--init", "--expose", "5432", "--env", "KIND=a b", "box:1", "sleep", "1000")
        let early = try swarmctl.run(linked + ["true"])
        #expect(early.status != 0 && early.errors.contains("Cannot link to a non running container: /db"), "\(early)")
        try swarmctl("start", "db")
        let told = try swarmctl.run(
            linked + ["sh", "-c", "echo $SQL_PORT_5432_TCP_PORT $SQL_ENV_KIND; ping -c 1 $SQL_PORT_5432_TCP_ADDR"])
        #expect(told.status == 0 && told.output.hasPrefix("5432 a b\n"), "\(told)")
        try swarmctl("run", "--detach", "--name", "app", "--init", "--link", "db:sql", "box:1", "sleep", "1000")
        // Another container takes db's address while db is stopped.
        try swarmctl("stop", "db")
        try swarmctl("run", "--detach", "--name", "other", "--init", "box:1", "sleep", "1000")
        try swarmctl("start", "db")
        let address = try state("db", "{{.NetworkSettings.Networks.bridge.IPAddress}}")
        let line = try swarmctl("exec", "app", "grep", "sql", "/etc/hosts")
        #expect(line.hasPrefix(address + "\tsql ") && line.hasSuffix(" db"), "\(line)")
        #expect(try state("other", "{{.NetworkSettings.Networks.bridge.IPAddress}}") != address)
        try swarmctl("rm", "--force", "db", "app", "other")
    }

    @Test func portsOfAnInternalNetworkAreNotShownAsPublished() throws {
        try swarmctl("network", "create", "--driver", "bridge", "--internal", "vault")
        try swarmctl(
            "run", "--detach", "--name", "safe", "--init", "--network", "vault", "--publish", "8082:80", "box:1",
            "sleep",
            "1000")
        #expect(try swarmctl("ps", "--filter", "name=safe", "--format", "{{.Ports}}") == "80/tcp")
        try swarmctl("network", "connect", "bridge", "safe")
        #expect(try swarmctl("ps", "--filter", "name=safe", "--format", "{{.Ports}}").contains("8082->80/tcp"))
        try swarmctl("rm", "--force", "safe")
        try swarmctl("network", "rm", "vault")
    }

    @Test func aRestartEmitsEventsInOrder() throws {
        try swarmctl(
            "run", "--detach", "--name", "again", "--init", "--volume", "kept:/data", "box:1", "sleep", "1000")
        try swarmctl("restart", "again")
        func told(_ filters: String...) throws -> [String] {
            let all = ["events", "--since", "5m", "--until", "0s", "--format", "{{.Action}}"]
            let result = try swarmctl.run(all + filters.flatMap { ["--filter", $0] })
            return result.output.split(separator: "\n").map(String.init)
        }
        let restart = ["create", "start", "kill", "die", "stop", "start", "restart"]
        #expect(try told("type=container", "container=again") == restart)
        // The volume is first mounted briefly, to be populated from the image.
        let mounts = ["mount", "unmount", "mount", "unmount", "mount"]
        #expect(try told("type=volume", "volume=kept") == ["create"] + mounts)
        try swarmctl("rm", "--force", "again")
        #expect(try told("type=container", "container=again") == restart + ["kill", "die", "destroy"])
        try swarmctl("volume", "rm", "kept")
    }

    @Test func inspectTopAndEventsReportAContainersState() throws {
        let lab = try lab()
        try swarmctl(
            "run", "--detach", "--name", "told", "--user", "app", "--init", "--ipc", "none", "--network", "none",
            "--health-cmd",
            "test ! -e /dev/shm", "--health-interval", "20m", "box:1", "sleep", "1000")
        try lab.waitUntil("it is healthy") { try state("told", "{{.State.Health.Status}}") == "healthy" }
        let processes = try swarmctl("top", "told", "-o", "pid,args")
        #expect(processes.contains("container-init -- sleep 1000") && !processes.contains("monitor"), "\(processes)")
        let hidden = "{{json .HostConfig.MaskedPaths}} {{json .HostConfig.ReadonlyPaths}}"
        let paths = try state("told", hidden)
        #expect(paths.contains(#""/proc/kcore""#) && paths.contains(#""/proc/sys""#), "\(paths)")
        #expect(try swarmctl.run(["exec", "told", "nosuch"]).status == 127)
        try lab.waitUntil("the end of what could not be run is told") {
            try swarmctl(
                "events", "--since", "5m", "--until", "0s", "--filter", "container=told", "--filter", "event=exec_die",
                "--format", "{{.Actor.Attributes.exitCode}}") == "127"
        }
        // Some clients resize a container even if it has no terminal.
        let resize = [
            "curl", "-sS", "--unix-socket", "\(lab.folder)/n1/swarm.sock", "-X", "POST", "-w", "%{http_code}",
        ]
        #expect(
            try Command.run(resize + ["http://x/containers/told/resize?h=20&w=80"], environment: [:]).output == "200")
        try swarmctl("stop", "told")
        // As in Docker, a stopped container is unhealthy, so that clients stop waiting for its health.
        #expect(try state("told", "{{.State.Health.Status}}") == "unhealthy")
        #expect(try state("told", "{{(index .State.Health.Log 0).ExitCode}}") == "0")
        let end = try swarmctl(
            "events", "--since", "5m", "--until", "0s", "--filter", "container=told", "--filter", "event=die",
            "--format", "{{.Actor.Attributes.exitCode}} {{.Actor.Attributes.execDuration}}")
        #expect(end.hasPrefix("143 ") && Int(end.dropFirst(4)) != nil, "\(end)")
        try swarmctl("rm", "told")
        let much = try swarmctl.run(["run", "--cpus", "5000", "--network", "none", "box:1", "true"])
        #expect(much.status == 125 && much.errors.contains("Range of CPUs is from 0.01 to "), "\(much)")
    }

    @Test func invalidMountsAndSysctlsAreRejectedWithAReason() throws {
        let mounted = try swarmctl.run(["run", "--rm", "--volume", "/etc/passwd:/tmp", "box:1", "true"])
        #expect(mounted.status == 125 && mounted.errors.contains("mount a directory onto a file"), "\(mounted)")
        let refused = try swarmctl.run(["create", "--name", "wrong", "--sysctl", "vm.swappiness=1", "box:1", "true"])
        #expect(refused.status == 1 && refused.errors.contains("Sysctls: vm.swappiness "), "\(refused)")
        #expect(try swarmctl("ps", "--all", "--quiet", "--filter", "name=wrong") == "")
        let hosts = try swarmctl("run", "--rm", "--hostname", "web.example.org", "box:1", "cat", "/etc/hosts")
        #expect(hosts.hasSuffix("\tweb.example.org web"), "\(hosts)")
    }

    /// Whether the daemon is terminated or killed, containers are unaffected and no log line is lost.
    @Test(arguments: ["TERM", "KILL"]) func containersOutliveTheDaemon(_ signal: String) throws {
        let lab = try lab()
        let count = "i=0; while :; do echo $i; i=$((i+1)); sleep 0.02; done"
        try swarmctl("run", "--detach", "--name", "steady", "--network", "none", "box:1", "sh", "-c", count)
        try swarmctl(
            "run", "--detach", "--name", "web", "--init", "--publish", "8081:80", "box:1", "sh", "-c",
            NetworkChecks.server)
        // These containers exit while the daemon is down.
        let end = "until [ -e /stop/now ]; do sleep 0.05; done; echo last; exit 3"
        let folder = lab.folder + "/stop-\(signal)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let bind = ["--detach", "--network", "none", "--volume", "\(folder):/stop"]
        for arguments in [["--name", "ending"], ["--name", "brief", "--rm"]] {
            let result = try swarmctl.run(["run"] + bind + arguments + ["box:1", "sh", "-c", end])
            #expect(result.status == 0, "\(result)")
        }
        let process = "{{.State.Pid}} {{.State.StartedAt}} {{.RestartCount}}"
        let before = try [state("steady", process), state("web", process)]

        let daemon = try String(contentsOfFile: "\(lab.folder)/n1/swarmd.pid", encoding: .utf8)
            .trimmingCharacters(in: .whitespacesAndNewlines)
        try lab.stop(daemon, on: "n1", signal: signal)
        try lab.waitUntil("swarmd is gone") { try lab.exec("n1", ["kill", "-0", daemon]).status != 0 }
        #expect(FileManager.default.createFile(atPath: folder + "/now", contents: nil))
        #expect(try page(8081) != "")
        try lab.lab("start", "n1")
        try lab.waitUntil("swarmd answers") { try swarmctl.run(["ps"]).status == 0 }

        #expect(try [state("steady", process), state("web", process)] == before)
        #expect(try page(8081) != "")
        #expect(try swarmctl("exec", "steady", "echo", "hello") == "hello")
        try lab.waitUntil("the end of the others is known") {
            try state("ending") == "exited 3" && swarmctl.run(["inspect", "brief"]).status == 1
        }
        #expect(try swarmctl("logs", "ending") == "last")
        var lines: [Int] = []
        try lab.waitUntil("the log has more than 50 lines") {
            lines = try swarmctl("logs", "steady").split(separator: "\n").compactMap { Int($0) }
            return lines.count > 50
        }
        #expect(lines == Array(0..<lines.count))
        try swarmctl("rm", "--force", "steady", "web", "ending")
    }

    @Test func restartPoliciesApplyAfterExitAndReboot() throws {
        let lab = try lab()
        try swarmctl(
            "run", "--detach", "--name", "failing", "--restart", "on-failure:2", "--network", "none", "box:1", "sh",
            "-c",
            "echo tried; exit 5")
        try lab.waitUntil("it has been tried three times") {
            try state("failing", "{{.State.Status}} {{.State.ExitCode}} {{.RestartCount}}") == "exited 5 2"
        }
        #expect(try swarmctl("logs", "failing") == "tried\ntried\ntried")

        func run(_ name: String, _ policy: String) throws {
            try swarmctl(
                "run", "--detach", "--name", name, "--restart", policy, "--init", "--network", "none", "box:1", "sleep",
                "1000")
        }
        for (name, policy) in [("always", "always"), ("unless", "unless-stopped"), ("never", "no")] {
            try run(name, policy)
            try run(name + "-stopped", policy)
        }
        try swarmctl("stop", "always-stopped", "unless-stopped", "never-stopped")
        // The program exits without a stop request, so the restart policy applies.
        _ = try lab.exec("n1", ["kill", "-KILL", try state("unless", "{{.State.Pid}}")])
        try lab.waitUntil("it runs again") {
            try state("unless", "{{.State.Status}} {{.RestartCount}}") == "running 1"
        }
        try lab.reboot("n1")
        try lab.waitUntil("swarmd answers") { try swarmctl.run(["ps"]).status == 0 }
        // As in Docker, `always` also starts a stopped container when the machine boots.
        try lab.waitUntil("those that should run do") {
            try swarmctl("ps", "--format", "{{.Names}}").split(separator: "\n").sorted()
                == ["always", "always-stopped", "unless"]
        }
        #expect(try state("never", "{{.State.Status}}") == "exited")
        try swarmctl(
            "rm", "--force", "failing", "always", "unless", "never", "always-stopped", "unless-stopped", "never-stopped"
        )
    }
}

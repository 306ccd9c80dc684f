import Foundation
import Testing

/// Requests to a manager about a container on another node: the manager responds as that node would.
@Suite(.serialized, .lab("remote", number: 18, managers: 1, workers: 1)) struct RemoteContainerTests {
    private static let clients = ["swarmctl"] + (DockerClient.isHere ? ["docker"] : [])

    private func lab() throws -> Lab { try #require(Lab.current) }

    /// Runs a shell line on the manager, with the client in `$C`. A client that hangs exits with 124. The client stays
    /// in the shell's process group, because other groups may not use the terminal.
    private func run(_ client: String, _ line: String, on node: String = "n1") throws -> Command.Result {
        try lab().exec(
            node,
            [
                "env", "DOCKER_HOST=unix:///run/swarm/swarm.sock", "C=timeout --foreground -k 5 30 \(client)", "sh",
                "-c",
                "cd \"$(mktemp -d)\"; " + line,
            ])
    }

    private func create(_ name: String, _ command: String, _ options: String...) throws {
        try NetworkChecks(lab: try lab()).create(
            name, ["--constraint", "node.hostname==n2", "--init"] + options + ["box:1", "sh", "-c", command])
    }

    @Test(arguments: clients) func execTopAndStatsWorkOnARemoteContainer(client: String) throws {
        try create("far", "hostname > /where; exec sleep 1000")
        defer { _ = try? lab().on("n1", "service", "rm", "far") }
        let ended = try run(client, "$C exec far.1 sh -c 'echo out; echo err >&2; exit 3'")
        #expect((ended.status, ended.output, ended.errors) == (3, "out\n", "err\n"))
        // The program exits only at the end of its input, and its output still arrives.
        #expect(try run(client, "seq 20000 | $C exec -i far.1 sh -c 'wc -l; echo done'").output == "20000\ndone\n")
        // The client's input stays open longer than the program runs.
        let open = try run(
            client, "mkfifo held; sleep 60 > held & $C exec -i far.1 echo said < held; s=$?; kill $!; exit $s")
        #expect((open.status, open.output) == (0, "said\n"))
        let terminal = try run(client, "script -qec \"$C exec -it far.1 sh -c 'tty; exit 4'\" /dev/null")
        #expect(terminal.status == 4 && terminal.output.contains("/dev/pts/"), "\(terminal)")
        #expect(try run(client, "$C top far.1").output.contains("sleep 1000"))
        #expect(try run(client, "$C stats --no-stream --format '{{.Name}}' far.1").output.contains("far.1"))
        #expect(try run(client, "$C exec far.1 nothing").status == 127)
    }

    /// A pager, a slow disk, or a database that builds an index during a restore. The pause is longer than the time
    /// after which a silent node counts as down. The small stream fits into the buffers on its way, and ends meanwhile.
    @Test func aReaderThatPausesLosesNothing() throws {
        try create("dump", "exec sleep 1000")
        defer { _ = try? lab().on("n1", "service", "rm", "dump") }
        let sizes = [1_000_000, 30_000_000]
        let lines = RemoteContainerTests.clients.flatMap { client in
            sizes.flatMap { size in
                let exec = "timeout -k 5 120 \(client) exec"
                return [
                    "echo out $(\(exec) dump.1 head -c \(size) /dev/zero | (sleep 15; wc -c)) &",
                    "echo in $(head -c \(size) /dev/zero | \(exec) -i dump.1 sh -c 'sleep 15; wc -c') &",
                ]
            }
        }
        let counts = try run("swarmctl", lines.joined(separator: " ") + " wait")
        let expected = RemoteContainerTests.clients.flatMap { _ in sizes.flatMap { ["out \($0)", "in \($0)"] } }
        #expect(counts.output.split(separator: "\n").map(String.init).sorted() == expected.sorted(), "\(counts)")
    }

    /// A shell with no client attached to its terminal waits for one, and keeps running after the client detaches.
    @Test(arguments: clients) func aRemoteContainerKeepsRunningAfterAttachAndDetach(client: String) throws {
        try lab().on(
            "n1", "service", "create", "--no-resolve-image", "--name", "shell", "--constraint", "node.hostname==n2",
            "--tty", "box:1", "sh")
        defer { _ = try? lab().on("n1", "service", "rm", "shell") }
        #expect(try run(client, "$C inspect -f '{{.Config.Tty}} {{.State.Running}}' shell.1").output == "true true\n")
        let joined = try run(
            client,
            """
            script -qec "$C attach --sig-proxy=false shell.1" /dev/null > shown 2>&1 &
            for _ in $(seq 100); do
                grep there shown && break
                $C exec shell.1 sh -c 'echo there > /proc/1/fd/1'; sleep 0.2
            done; kill $!
            """)
        #expect(joined.output.contains("there\r"), "\(joined)")
        #expect(try run(client, "$C inspect -f '{{.State.Running}}' shell.1").output == "true\n")
    }

    /// One view covers all nodes, and an unresponsive node does not block it.
    @Test func statsAndTopCoverTasksOfAllNodes() throws {
        try lab().on(
            "n1", "service", "create", "--no-resolve-image", "--name", "wide", "--mode", "global", "--init", "box:1",
            "sleep", "1000")
        defer { _ = try? lab().on("n1", "service", "rm", "wide") }
        let shown = try run("swarmctl", "$C service stats --no-stream --format '{{.Node}}' wide | sort")
        #expect(shown.output == "n1\nn2\n", "\(shown)")
        #expect(try run("swarmctl", "$C top wide | grep -c ' on n[12]$'").output == "2\n")
        try lab().lab("stop", "n2")
        defer { _ = try? lab().lab("cont", "n2") }
        let rest = try run("swarmctl", "$C service stats --no-stream --format '{{.Node}}' wide")
        #expect(rest.status == 0 && rest.output == "n1\n" && rest.errors.contains("no usage data from n2"), "\(rest)")
        // A global service's task is named by its node id instead of a slot.
        let there = "wide.$(swarmctl node inspect -f '{{.ID}}' n2)"
        let entered = try run("swarmctl", "$C exec \(there) true")
        #expect(entered.status == 1 && entered.errors.contains("cannot be reached"), "\(entered)")
    }

    @Test(arguments: clients) func filesAreCopiedToAndFromARemoteContainer(client: String) throws {
        try create("files", "exec sleep 1000", "--mount", "type=bind,source=/usr,target=/fixed,readonly")
        defer { _ = try? lab().on("n1", "service", "rm", "files") }
        let copied = try run(
            client,
            """
            head -c 3000000 /dev/urandom > there && chmod 640 there && $C cp there files.1:/tmp/ >/dev/null &&
            $C cp files.1:/tmp/there back >/dev/null && cmp there back && stat -c %a back
            """)
        #expect(copied.status == 0 && copied.output == "640\n", "\(copied)")
        let committed = try run(client, "$C commit files.1 copy")
        #expect(committed.status == 1 && committed.errors.contains("commit it there"), "\(committed)")
        let missing = try run(client, "$C cp files.1:/nothing .")
        #expect(missing.status == 1 && missing.errors.contains("/nothing"), "\(missing)")
        // More data than the buffers along the way can hold.
        let refused = try run(client, "head -c 8000000 /dev/zero > much; $C cp much files.1:/fixed/")
        #expect(refused.status == 1 && refused.errors.contains("read-only"), "\(refused)")
    }

    @Test(arguments: clients) func aLogEndsWithItsTask(client: String) throws {
        try create("brief", "echo first; sleep 4; echo last", "--restart-condition", "none", "--detach")
        defer { _ = try? lab().on("n1", "service", "rm", "brief") }
        try lab().waitUntil("it runs") { try lab().tasks(of: "brief").contains(where: \.isRunning) }
        let followed = try run(client, "$C logs -f brief.1")
        #expect(followed.status == 0 && followed.output == "first\nlast\n", "\(followed)")
        #expect(try run(client, "$C logs --tail 1 brief.1").output == "last\n")
    }

    /// More streams than an HTTP/2 connection allows by default.
    @Test func manyPeopleFollowTheLogsOfOneNode() throws {
        try create("ticking", "while :; do echo tick; sleep 0.2; done")
        defer { _ = try? lab().on("n1", "service", "rm", "ticking") }
        let script = """
            import socket
            clients = [socket.socket(socket.AF_UNIX) for _ in range(250)]
            for client in clients:
                client.settimeout(30)
                client.connect("/run/swarm/swarm.sock")
                client.sendall(b"GET /v1.47/services/ticking/logs?stdout=1&follow=1&tail=1 HTTP/1.1\\r\\nHost: n1\\r\\n\\r\\n")
            def hears(client, text):
                heard = b""
                while text not in heard:
                    piece = client.recv(4096)
                    if not piece: return False
                    heard = heard[-100:] + piece
                return True
            print(sum(hears(client, b"tick") and hears(client, b"tick") for client in clients))
            """
        let followers = try lab().exec("n1", ["/usr/bin/python3", "-c", script])
        #expect(followers.output == "250\n", "\(followers)")
    }

    @Test func portForwardWorksThroughTheManager() throws {
        try create("page", NetworkChecks.server)
        defer { _ = try? lab().on("n1", "service", "rm", "page") }
        let answers = try run(
            "swarmctl",
            """
            $C port-forward page.1 8099:80 > ports & timeout 30 sh -c 'until grep -qs 8099 ports; do sleep 0.1; done'
            curl -sS http://127.0.0.1:8099/ http://127.0.0.1:8099/; curl -sS http://127.0.0.1:8099/ | wc -l; kill $!
            """)
        #expect(answers.output.split(separator: "\n").count == 3 && answers.output.hasSuffix("1\n"), "\(answers)")
    }

    /// Workers cannot reach other nodes' containers, and report an error.
    @Test func workersCannotReachContainersOfOtherNodes() throws {
        try lab().on(
            "n1", "service", "create", "--no-resolve-image", "--name", "mine", "--constraint", "node.hostname==n1",
            "--init", "box:1", "sleep", "1000")
        defer { _ = try? lab().on("n1", "service", "rm", "mine") }
        #expect(try run("swarmctl", "$C exec mine.1 true").status == 0)
        let refused = try run("swarmctl", "$C exec mine.1 true", on: "n2")
        #expect(refused.status == 1 && refused.errors.contains("No such container: mine.1"), "\(refused)")
    }

    @Test(arguments: clients) func execFailsWhenTheRemoteDaemonDies(client: String) throws {
        try create("lost", "exec sleep 1000")
        defer { _ = try? lab().on("n1", "service", "rm", "lost") }
        let killer = "(sleep 2; kill -9 $(cat \(try lab().folder)/n2/swarmd.pid)) & "
        let ended = try run(client, killer + "$C exec lost.1 sleep 100")
        let isSaid = ["cannot be reached", "went away"].contains(where: ended.errors.contains)
        #expect(![0, 124].contains(ended.status) && isSaid, "\(ended)")
        try lab().lab("start", "n2")
        try lab().waitUntil("its task can be entered again") { try run(client, "$C exec lost.1 true").status == 0 }
    }

    /// The worker reports its port to the managers, and its labels, by which the task is placed on it.
    @Test func aWorkerThatListensAtAnotherPortIsReached() throws {
        let lab = try lab()
        let former = try lab.on("n1", "node", "inspect", "n2", "--format", "{{.ID}}")
        try lab.on("n2", "leave")
        try lab.on("n1", "node", "rm", former)
        try lab.lab("kill", "n2")
        try lab.lab("start", "n2", "--", "--label", "rack=7")
        let token = try lab.on("n1", "token", "worker", "--quiet")
        try lab.on("n2", "join", "--listen-addr", "0.0.0.0:2378", token)
        #expect(try lab.on("n2", "info").contains("\nLabels: rack=7\n"))
        let labels = try lab.on("n1", "node", "inspect", "n2", "--format", "{{json .Description.Engine.Labels}}")
        #expect(labels == #"{"rack":"7"}"#)
        try create("elsewhere", "echo said; exec sleep 1000", "--constraint", "engine.labels.rack==7")
        defer { _ = try? lab.on("n1", "service", "rm", "elsewhere") }
        let entered = try run("swarmctl", "$C exec elsewhere.1 echo reached")
        #expect(entered.output == "reached\n", "\(entered)")
        let logs = try run("swarmctl", "$C service logs --raw elsewhere")
        #expect(logs.output == "said\n", "\(logs)")
    }
}

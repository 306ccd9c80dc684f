import Foundation
import Testing

/// One node: real containers, seen with `swarmctl`, curl and /proc.
@Suite(.serialized, .lab("one", number: 1, managers: 1)) struct OneNodeTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    private func create(_ name: String, _ arguments: String...) throws {
        let lab = try lab()
        let result = try lab.exec(
            "n1", ["swarmctl", "service", "create", "--no-resolve-image", "--name", name] + arguments)
        try #require(result.status == 0, "\(result.errors)")
    }

    private func logs(_ service: String) throws -> String {
        try lab().on("n1", "service", "logs", "--raw", service)
    }

    @Test func aServiceIsCreatedScaledAndRemoved() throws {
        let lab = try lab()
        try create("scaled", "--replicas", "2", "box:1", "sleep", "1000")
        #expect(try lab.tasks(of: "scaled").filter(\.isRunning).count == 2)
        let text = try lab.on("n1", "service", "scale", "scaled=5")
        #expect(text.contains("scaled.5") && text.contains("n1"))
        #expect(try lab.tasks(of: "scaled").filter(\.isRunning).count == 5)
        try lab.on("n1", "service", "rm", "scaled")
        try lab.waitUntil("no container is left") {
            try FileManager.default.contentsOfDirectory(atPath: "\(lab.folder)/n1/lib/tasks").isEmpty
        }
    }

    /// Requests are pipelined after one that waits for the disk, and the client reads late. They must not use up stack
    /// or memory.
    @Test func thousandsOfPipelinedRequestsAreAnswered() throws {
        let script = """
            import socket, sys, threading
            peer = socket.socket(socket.AF_UNIX)
            peer.settimeout(120)
            peer.connect(sys.argv[1])
            body = b'{"Name":"in-one-go","Data":"YWJj"}'
            create = b"POST /configs/create HTTP/1.1\\r\\nHost: x\\r\\nContent-Length: %d\\r\\n\\r\\n" % len(body) + body
            ping = b"GET /_ping HTTP/1.1\\r\\nHost: x\\r\\n\\r\\n"
            threading.Thread(target=lambda: peer.sendall(create + ping * 30000), daemon=True).start()
            answers, rest = 0, b""
            while answers < 30001:
                data = peer.recv(1 << 16)
                if not data: break
                rest += data
                answers += rest.count(b"HTTP/1.1 20")
                rest = rest[-10:] if not rest.endswith(b"HTTP/1.1 20") else b""
            print(answers)
            """
        let socket = "\(try lab().folder)/n1/swarm.sock"
        let result = try Command.run(["python3", "-c", script, socket])
        #expect(result.output == "30001\n", "\(result.errors)")
    }

    /// The glibc malloc tunable applies only to `swarmd`.
    @Test func containersDoNotInheritTheDaemonsMallocTunables() throws {
        let lab = try lab()
        try create("heaps", "box:1", "sleep", "1000")
        func environment(of program: String) throws -> String {
            let script = "for pid in $(pidof \(program)); do tr '\\0' '\\n' < /proc/$pid/environ; done; echo read"
            return try lab.exec("n1", ["sh", "-c", script]).output
        }
        #expect(try environment(of: "swarmd").contains("glibc.malloc.tcache_count="))
        let others = try environment(of: "container-init sleep")
        #expect(others.contains("read") && !others.contains("GLIBC_TUNABLES"))
        try lab.on("n1", "service", "rm", "heaps")
    }

    /// Checks a container's permissions from inside it.
    @Test func aContainerIsConfinedByDefault() throws {
        let lab = try lab()
        let script = """
            grep -E '^(CapEff|Seccomp):' /proc/self/status
            echo kcore $(cat /proc/kcore | wc -c)
            echo write $(echo 1 > /proc/sys/kernel/hostname 2>&1 && echo allowed || echo refused)
            echo descriptors $(ls /proc/self/fd | tr '\\n' ' ')
            mknod /tmp/k c 1 11 && echo made
            cat /tmp/k >/dev/null 2>&1 && echo opened || echo denied
            echo done
            exec sleep 1000
            """
        try create("confined", "box:1", "sh", "-c", script)
        try lab.waitUntil("the container has looked around") { try logs("confined").contains("done") }
        let text = try logs("confined")
        #expect(text.contains("CapEff:\t00000000a80425fb"))
        #expect(text.contains("Seccomp:\t2"))
        #expect(text.contains("kcore 0"))
        #expect(text.contains("write refused"))
        // 3 is the directory that `ls` itself has open.
        #expect(text.contains("descriptors 0 1 2 3 \n") || text.contains("descriptors 0 1 2 3\n"))
        #expect(text.contains("made") && text.contains("denied") && !text.contains("opened"))
        try lab.on("n1", "service", "rm", "confined")
    }

    /// A compose file gives a service's containers the same host access that `docker run` gives one container.
    @Test func composeOptionsForHostAccessAndHooksApplyToTasks() throws {
        let lab = try lab()
        let folder = "\(lab.folder)/near"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let look = "grep -E '^(CapEff|Seccomp):' /proc/self/status; echo done; exec sleep 1000"
        let file = """
            services:
              near:
                image: box:1
                command:
                - sh
                - -c
                - >-
                  head -c 4 /dev/spare | wc -c; grep ' /dev/shm ' /proc/mounts; pidof swarmd > /dev/null && echo seen;
                  /tools/busybox echo borrowed; \(look)
                devices: ["/dev/zero:/dev/spare:r"]
                shm_size: 32m
                pid: host
                volumes:
                - {type: image, source: "box:1", target: /tools, image: {subpath: bin}}
              root:
                image: box:1
                command: ["sh", "-c", "\(look)"]
                privileged: true
                volumes: ["\(folder):/near"]
                post_start: [{command: [sh, -c, "echo begun > /near/begun"]}]
                pre_stop: [{command: [touch, /near/left]}]
            """
        try file.write(toFile: "\(folder)/compose.yml", atomically: true, encoding: .utf8)
        try lab.on("n1", "stack", "deploy", "--resolve-image", "never", "-c", "\(folder)/compose.yml", "own")
        for service in ["own_near", "own_root"] {
            try lab.waitUntil("\(service) has looked around") { try logs(service).contains("done") }
        }
        let near = try logs("own_near")
        #expect(near.hasPrefix("4\n") && near.contains("size=32768k") && near.contains("seen\nborrowed\n"), "\(near)")
        #expect(near.contains("CapEff:\t00000000a80425fb\nSeccomp:\t2"))
        let root = try logs("own_root")
        #expect(!root.contains("a80425fb") && root.contains("Seccomp:\t0"), "\(root)")
        let format = "{{.HostConfig.PidMode}} {{.HostConfig.ShmSize}}"
        #expect(try lab.on("n1", "inspect", "own_near.1", "--format", format) == "host 33554432")
        try lab.waitUntil("its first hook has run") { FileManager.default.fileExists(atPath: "\(folder)/begun") }
        try lab.on("n1", "stack", "rm", "own")
        try lab.waitUntil("its last hook has run") { FileManager.default.fileExists(atPath: "\(folder)/left") }
    }

    /// The daemon needs a high open-file limit for its containers. The containers get the usual limit of system
    /// services.
    @Test func containersGetALowerOpenFileLimitThanTheDaemon() throws {
        let lab = try lab()
        let limits = try lab.exec("n1", ["sh", "-c", "grep 'Max open files' /proc/$(pidof -s swarmd)/limits"])
        let own = limits.output.split(separator: " ")
        try #require(own.count > 4, "\(limits)")
        #expect(own[3] == own[4])
        try create("files", "--restart-condition", "none", "box:1", "sh", "-c", "ulimit -n; ulimit -Hn")
        let hard = min(try #require(Int(own[4])), 524_288)
        #expect(try logs("files") == "1024\n\(hard)")
        try lab.on("n1", "service", "rm", "files")
    }

    @Test func environmentUserFolderAndHostnameReachTheContainer() throws {
        let lab = try lab()
        try create(
            "env", "--env", "A=b c", "--user", "app", "--workdir", "/tmp", "--hostname", "web-{{.Task.Slot}}",
            "--stop-signal", "SIGKILL", "box:1", "sh", "-c", "echo \"$A|$(id -u)|$(pwd)|$(hostname)\"; exec sleep 1000")
        try lab.waitUntil("the line is there") { try logs("env").contains("b c|1000|/tmp|web-1") }
        try lab.on("n1", "service", "rm", "env")
    }

    @Test func exitCodesAndStartErrorsAreReported() throws {
        let lab = try lab()
        try create("three", "--detach", "--restart-condition", "none", "box:1", "sh", "-c", "exit 3")
        try lab.waitUntil("the exit code is there") {
            try lab.tasks(of: "three").contains { $0.error.contains("non-zero exit (3)") }
        }
        try create("nope", "--detach", "--restart-condition", "none", "box:1", "/nope")
        try lab.waitUntil("the error is there") {
            try lab.tasks(of: "nope").contains {
                $0.error.contains("/nope") && $0.error.lowercased().contains("no such file")
            }
        }
        try lab.on("n1", "service", "rm", "three", "nope")
    }

    /// The mount's source is missing. The task is tried once, then again at the announced time or as soon as the
    /// service is fixed.
    @Test func aTaskThatIsRefusedWaitsForItsNextAttempt() throws {
        let lab = try lab()
        try create(
            "refused", "--detach", "--mode", "global", "--restart-delay", "10m", "--mount",
            "type=bind,src=/nowhere,dst=/data", "box:1", "sleep", "1000")
        try lab.waitUntil("the next attempt has a time") {
            try lab.tasks(of: "refused").contains { $0.error.contains("next attempt at ") }
        }
        let tasks = try lab.tasks(of: "refused")
        #expect(tasks.count == 2, "\(tasks)")
        #expect(tasks.first?.state.hasPrefix("Pending") == true && tasks.first?.error.contains("/nowhere") == true)
        try lab.on("n1", "service", "update", "--mount-rm", "/data", "refused")
        #expect(try lab.tasks(of: "refused").filter(\.isRunning).count == 1)
        try lab.on("n1", "service", "rm", "refused")
    }

    @Test func aMemoryLimitIsEnforcedAndNamed() throws {
        let lab = try lab()
        try create(
            "hungry", "--detach", "--restart-condition", "none", "--limit-memory", "16M", "box:1", "sh", "-c",
            "a=x; while true; do a=$a$a; done")
        try lab.waitUntil("the kill is reported") {
            try lab.tasks(of: "hungry").contains { $0.state.hasPrefix("Failed") && $0.error.contains("out of memory") }
        }
        try lab.on("n1", "service", "rm", "hungry")
    }

    /// Container id, pid and start time stay the same, no log line is lost or duplicated, and an exit during the outage
    /// is reported.
    @Test func containersOutliveTheDaemon() throws {
        let lab = try lab()
        try create(
            "counter", "box:1", "sh", "-c", "i=0; while true; do echo line $i; i=$((i+1)); sleep 0.02; done")
        try create("brief", "--restart-condition", "none", "box:1", "sh", "-c", "sleep 5; exit 7")
        func status() throws -> String {
            let id = try #require(try lab.tasks(of: "counter").first { $0.isRunning }?.id)
            let json = try lab.api("n1", "/tasks/\(id)")
            let container = json.range(of: "\"ContainerID\":\"[0-9a-f]+\"", options: .regularExpression)
            let pid = json.range(of: "\"PID\":[0-9]+", options: .regularExpression)
            let (first, second) = (try #require(container), try #require(pid))
            let number = json[second].split(separator: ":").last.map(String.init) ?? ""
            let stat = try lab.exec("n1", ["cat", "/proc/\(number)/stat"]).output
            let start = stat.split(separator: ")").last?.split(separator: " ").dropFirst(19).first ?? ""
            return "\(json[first]) \(json[second]) \(start)"
        }
        // Compare names, since containers of earlier tests are being removed meanwhile.
        func exits() throws -> Set<String> {
            let tasks = "\(lab.folder)/n1/lib/tasks"
            return Set(
                try FileManager.default.contentsOfDirectory(atPath: tasks).filter {
                    FileManager.default.fileExists(atPath: "\(tasks)/\($0)/exit")
                })
        }
        let exitsBefore = try exits()
        let before = try status()
        try lab.lab("kill", "n1")
        // The other container exits while the daemon is down, and its supervisor records that.
        try lab.waitUntil("the other has ended without a daemon") {
            try !exits().isSubset(of: exitsBefore)
        }
        try lab.lab("start", "n1")
        try lab.waitUntil("swarmd answers again") { try lab.on("n1", "node", "ls").contains("Ready") }
        try lab.waitUntil("the end of the other is known") {
            try lab.tasks(of: "brief").contains { $0.error.contains("non-zero exit (7)") }
        }
        #expect(try status() == before)
        let numbers = try logs("counter").split(separator: "\n").compactMap { Int($0.dropFirst("line ".count)) }
        #expect(numbers.count > 100)
        #expect(numbers == Array(0..<numbers.count))
        try lab.on("n1", "service", "rm", "counter", "brief")
    }

    @Test func aSecondDaemonOnTheSameStateIsRefused() throws {
        let result = try lab().exec("n1", ["\(Lab.programs)/swarmd", "--run", "/run/other"])
        #expect(result.status != 0)
        #expect(result.errors.contains("another swarmd uses the state folder /var/lib/swarm"))
    }

    @Test func joinWithATruncatedTokenFailsWithAnError() throws {
        let lab = try lab()
        let good = try lab.on("n1", "token", "worker", "--quiet")
        #expect(good.hasPrefix("SWMTKN-1-"))
        let result = try lab.exec("n1", ["swarmctl", "join", String(good.prefix(40))])
        #expect(result.status != 0)
        #expect(result.errors.contains("token") || result.errors.contains("already part of a swarm"))
    }

    @Test func theAPIRespondsInDockersFormat() throws {
        let lab = try lab()
        #expect(try lab.api("n1", "/_ping") == "OK")
        #expect(try lab.api("n1", "/v1.41/info").contains("\"LocalNodeState\":\"active\""))
        #expect(try lab.api("n1", "/nodes").contains("\"Hostname\":\"n1\""))
        #expect(try lab.api("n1", "/services/nope").contains("\"message\""))
    }
}

import Foundation
import Testing

/// Traffic and containers continue while a node's swarmd is killed and restarted.
@Suite(.serialized, .lab("steady", number: 8, managers: 1, workers: 1)) struct ContinuityTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    /// Numbered lines, echoed; both ends check that none is lost, doubled or out of order.
    private static let stream = """
        import socket, sys, time
        role, address, report = sys.argv[1], sys.argv[2], sys.argv[3]
        def lines(peer):
            rest = b""
            while True:
                part = peer.recv(65536)
                if not part: return
                *whole, rest = (rest + part).split(b"\\n")
                yield from whole
        def receive():
            listener = socket.create_server((address, 9100))
            print("listening", flush=True)
            peer, _ = listener.accept()
            count = 0
            for line in lines(peer):
                if int(line) != count: raise ValueError("%s after %d lines" % (line, count))
                count += 1
                peer.sendall(line + b"\\n")
            return count
        def send():
            import os, threading
            peer = socket.create_connection((address, 9100), timeout=10)
            peer.settimeout(60)
            sent = [0]
            def write():
                while not os.path.exists(report + ".stop"):
                    peer.sendall(b"%d\\n" % sent[0])
                    sent[0] += 1
                    open(report + ".sent", "w").write(str(sent[0]))
                    time.sleep(0.005)
                peer.shutdown(socket.SHUT_WR)
            writer = threading.Thread(target=write, daemon=True)
            writer.start()
            count, longest, last = 0, 0.0, time.time()
            for line in lines(peer):
                if int(line) != count: raise ValueError("%s after %d echoes" % (line, count))
                longest, last = max(longest, time.time() - last), time.time()
                count += 1
                if count % 20 == 0: open(report + ".echoed", "w").write(str(count))
            if count != sent[0]: raise ValueError("%d sent, %d echoed" % (sent[0], count))
            print("longest silence %.3f s" % longest)
            return count
        try:
            print("ended", (receive if role == "receive" else send)(), flush=True)
        except Exception as error:
            print("broken", repr(error), flush=True)
        """

    /// Sends 50 lookups a second, each from a new socket. Prints their count, the errors and the highest latency.
    private static let lookups = """
        import os, select, socket, struct, sys, time
        name, report = sys.argv[1], sys.argv[2]
        question = b"".join(bytes([len(p)]) + p.encode() for p in name.split(".")) + b"\\0" + struct.pack(">HH", 1, 1)
        poll, waiting = select.epoll(), {}
        sent = answered = 0
        slowest, problems, end = 0.0, [], None
        following = time.time()
        while True:
            now = time.time()
            if end is None and os.path.exists(report + ".stop"): end = now + 3
            if end is not None and (now > end or not waiting): break
            if end is None and now >= following:
                following += 0.02
                try:
                    peer = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
                    peer.connect(("127.0.0.11", 53))
                    peer.send(struct.pack(">HHHHHH", sent & 0xffff, 0x100, 1, 0, 0, 0) + question)
                    waiting[peer.fileno()] = (peer, now)
                    poll.register(peer, select.EPOLLIN)
                except OSError as error: problems.append(repr(error))
                sent += 1
                if sent % 10 == 0: open(report + ".sent", "w").write(str(sent))
            for number, _ in poll.poll(max(0, min(0.02, following - time.time()))):
                peer, start = waiting.pop(number)
                try:
                    answer = peer.recv(4096)
                    if answer[3] & 15 != 0 or answer[7] == 0: problems.append("code %d, %d answers" % (answer[3] & 15, answer[7]))
                    answered += 1
                    slowest = max(slowest, time.time() - start)
                except OSError as error: problems.append(repr(error))
                poll.unregister(number)
                peer.close()
        print("lookups", sent, "answered", answered, "slowest %.3f" % slowest, "problems", len(problems), problems[:3], flush=True)
        """

    /// An echo server, or a client that resolves its name and connects to it 100 times a second.
    private static let requests = """
        import os, socket, struct, sys, threading, time
        role, name, report = sys.argv[1], sys.argv[2], sys.argv[3]
        def serve(peer):
            with peer: peer.sendall(peer.recv(100))
        if role == "answer":
            listener = socket.create_server(("0.0.0.0", 9101), backlog=256)
            print("listening", flush=True)
            while True: threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
        question = b"".join(bytes([len(p)]) + p.encode() for p in name.split(".")) + b"\\0" + struct.pack(">HH", 1, 1)
        def request(number):
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as names:
                names.settimeout(2)
                names.connect(("127.0.0.11", 53))
                names.send(struct.pack(">HHHHHH", number & 0xffff, 0x100, 1, 0, 0, 0) + question)
                address = socket.inet_ntoa(names.recv(4096)[-4:])
            with socket.create_connection((address, 9101), timeout=2) as peer:
                peer.sendall(b"%d" % number)
                if peer.recv(100) != b"%d" % number: raise ValueError("another answer")
        asked, problems = 0, []
        while not os.path.exists(report + ".stop"):
            start = time.time()
            try: request(asked)
            except Exception as error: problems.append(repr(error))
            asked += 1
            open(report + ".asked", "w").write(str(asked))
            time.sleep(max(0, 0.01 - (time.time() - start)))
        print("asked", asked, "problems", len(problems), problems[:3], flush=True)
        """

    private func text(_ path: String) -> String { (try? String(contentsOfFile: path, encoding: .utf8)) ?? "" }
    private func number(_ path: String) -> Int { Int(text(path)) ?? 0 }

    /// The daemons at both ends, the worker's and the manager's, are killed one after the other.
    @Test func aStreamAndLookupsOutliveTheDaemonsOfBothNodes() throws {
        let lab = try lab()
        let checks = NetworkChecks(lab: lab)
        try lab.on("n1", "network", "create", "lasting")
        for (name, node) in [("near", "n1"), ("far", "n2")] {
            try checks.create(
                name,
                ["--network", "lasting", "--constraint", "node.hostname==\(node)", "box:1", "sleep", "1000"])
        }
        let (near, far) = (try lab.processID(of: "near", on: "n1"), try lab.processID(of: "far", on: "n2"))
        let address = try #require(try lab.addresses(of: "tasks.near", node: "n2", inside: far).first)
        let base = "\(lab.folder)/continuity"
        for (name, script) in [("stream", ContinuityTests.stream), ("lookups", ContinuityTests.lookups)] {
            try script.write(toFile: "\(base)-\(name).py", atomically: true, encoding: .utf8)
        }
        func start(_ node: String, _ pid: String, _ script: String, _ report: String, _ words: String...) throws {
            let command = ["/usr/bin/python3", "\(base)-\(script).py"] + words + ["\(base)-\(report)"]
            _ = try lab.start(node, Lab.inside(pid, command), output: "\(base)-\(report).txt")
        }
        try start("n1", near, "stream", "receive", "receive", address)
        try lab.waitUntil("the receiver listens") { text("\(base)-receive.txt").contains("listening") }
        try start("n2", far, "stream", "send", "send", address)
        try start("n1", near, "lookups", "lookups-n1", "far")
        try start("n2", far, "lookups", "lookups-n2", "near")
        try lab.waitUntil("the stream flows") { number("\(base)-send.echoed") > 100 }

        for node in ["n2", "n1"] {
            try lab.lab("kill", node)
            try lab.lab("start", node)
            try lab.waitUntilReady("n1")
            let echoed = number("\(base)-send.echoed")
            let asked = number("\(base)-lookups-\(node).sent")
            try lab.waitUntil("the stream flows after the restart on \(node)") {
                number("\(base)-send.echoed") > echoed + 200
            }
            try lab.waitUntil("lookups go on on \(node)") { number("\(base)-lookups-\(node).sent") > asked + 50 }
        }
        for report in ["send", "lookups-n1", "lookups-n2"] {
            try "".write(toFile: "\(base)-\(report).stop", atomically: true, encoding: .utf8)
        }
        for report in ["receive", "send"] {
            try lab.waitUntil("the end of \(report)") {
                ["ended", "broken"].contains { text("\(base)-\(report).txt").contains($0) }
            }
            #expect(text("\(base)-\(report).txt").contains("ended"), "\(text("\(base)-\(report).txt"))")
        }
        for node in ["n1", "n2"] {
            let path = "\(base)-lookups-\(node).txt"
            try lab.waitUntil("the end of the lookups on \(node)") { text(path).contains("problems") }
            let report = text(path)
            print("\(node): \(report)", terminator: "")
            let words = report.split(separator: " ").map(String.init)
            try #require(words.count > 7, "\(report)")
            #expect((Int(words[1]) ?? 0) > 100 && words[1] == words[3], "\(report)")
            #expect(words[7] == "0", "\(report)")
            #expect((Double(words[5]) ?? 60) < 2, "\(report)")
        }
        print(text("\(base)-send.txt"), terminator: "")
        try lab.on("n1", "service", "rm", "near", "far")
    }

    /// Counts the `swarm-network` processes that run this executable.
    private func carriers(of program: String) throws -> Int {
        try Command.run(["pgrep", "-f", "^swarm-network carry"]).output.split(separator: "\n").count { pid in
            (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(pid)/exe")) == program
        }
    }

    /// All daemons are down for some seconds: container networking does not need them. Then each node starts a daemon
    /// from another executable, as in an upgrade, which also replaces the network process.
    @Test func r12RequestsByNameSucceedDuringADaemonOutageAndAnUpgrade() throws {
        let lab = try lab()
        let checks = NetworkChecks(lab: lab)
        try lab.on("n1", "network", "create", "alone")
        for (name, node) in [("answers", "n1"), ("asks", "n2")] {
            try checks.create(
                name, ["--network", "alone", "--constraint", "node.hostname==\(node)", "box:1", "sleep", "1000"])
        }
        let base = "\(lab.folder)/requests"
        try ContinuityTests.requests.write(toFile: "\(base).py", atomically: true, encoding: .utf8)
        for (name, node, role) in [("answers", "n1", "answer"), ("asks", "n2", "ask")] {
            let command = ["/usr/bin/python3", "\(base).py", role, "answers", base]
            let pid = try lab.processID(of: name, on: node)
            _ = try lab.start(node, Lab.inside(pid, command), output: "\(base)-\(role).txt")
            if role == "answer" {
                try lab.waitUntil("the server listens") { text("\(base)-answer.txt").contains("listening") }
            }
        }
        try lab.waitUntil("requests are answered") { number("\(base).asked") > 50 }
        for node in ["n1", "n2"] { try lab.lab("kill", node) }
        let asked = number("\(base).asked")
        try lab.waitUntil("requests go on without a daemon") { number("\(base).asked") > asked + 300 }
        for node in ["n1", "n2"] { try lab.lab("start", node) }
        try lab.waitUntilReady("n1")
        let later = number("\(base).asked")
        try lab.waitUntil("requests go on with new daemons") { number("\(base).asked") > later + 200 }

        let folder = "\(Lab.programs)/replacement"
        try? FileManager.default.removeItem(atPath: folder)
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let program = "\(folder)/swarmd"
        try FileManager.default.copyItem(atPath: "\(Lab.programs)/swarmd", toPath: program)
        for (replaced, node) in ["n1", "n2"].enumerated() {
            #expect(try carriers(of: program) == replaced)
            try lab.lab("kill", node)
            try lab.lab("start", "--swarmd", program, node)
            try lab.waitUntilReady("n1")
            try lab.waitUntil("the network process of \(node) is replaced") {
                try carriers(of: program) == replaced + 1 && carriers(of: "\(Lab.programs)/swarmd") == 1 - replaced
            }
            let asked = number("\(base).asked")
            try lab.waitUntil("requests go on through the next one of \(node)") {
                number("\(base).asked") > asked + 200
            }
        }
        try "".write(toFile: "\(base).stop", atomically: true, encoding: .utf8)
        try lab.waitUntil("the end of the requests") { text("\(base)-ask.txt").contains("problems") }
        #expect(text("\(base)-ask.txt").contains("problems 0 "), "\(text("\(base)-ask.txt"))")
        try lab.on("n1", "service", "rm", "answers", "asks")
    }

    /// IPv6 clients reach a published port through the network process, which hands their connections over to its
    /// successor.
    @Test func aStreamByIPv6OutlivesTwoUpgrades() throws {
        let lab = try lab()
        try NetworkChecks(lab: lab).create(
            "streamed",
            ["--publish", "9100:9100", "--constraint", "node.hostname==n1", "box:1", "sleep", "1000"])
        let base = "\(lab.folder)/by-ipv6"
        try ContinuityTests.stream.write(toFile: "\(base).py", atomically: true, encoding: .utf8)
        func start(_ role: String, _ address: String, inside pid: String? = nil) throws {
            let command = ["/usr/bin/python3", "\(base).py", role, address, "\(base)-\(role)"]
            _ = try lab.start("n1", pid.map { Lab.inside($0, command) } ?? command, output: "\(base)-\(role).txt")
        }
        try start("receive", "0.0.0.0", inside: try lab.processID(of: "streamed", on: "n1"))
        try lab.waitUntil("the receiver listens") { text("\(base)-receive.txt").contains("listening") }
        try start("send", "::1")
        try lab.waitUntil("the stream flows") { number("\(base)-send.echoed") > 100 }

        let folder = "\(Lab.programs)/next"
        try? FileManager.default.removeItem(atPath: folder)
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try FileManager.default.copyItem(atPath: "\(Lab.programs)/swarmd", toPath: "\(folder)/swarmd")
        for program in ["\(folder)/swarmd", "\(Lab.programs)/swarmd"] {
            let others = try carriers(of: program)
            try lab.lab("kill", "n1")
            try lab.lab("start", "--swarmd", program, "n1")
            try lab.waitUntilReady("n1")
            try lab.waitUntil("the network process is replaced") { try carriers(of: program) == others + 1 }
            let echoed = number("\(base)-send.echoed")
            try lab.waitUntil("the stream flows through the next one") {
                number("\(base)-send.echoed") > echoed + 200
            }
        }
        try "".write(toFile: "\(base)-send.stop", atomically: true, encoding: .utf8)
        try lab.waitUntil("the end of the stream") {
            ["ended", "broken"].contains { text("\(base)-send.txt").contains($0) }
        }
        #expect(text("\(base)-send.txt").contains("ended"), "\(text("\(base)-send.txt"))")
        try lab.on("n1", "service", "rm", "streamed")
    }

    /// Stops the node as systemd does at shutdown. Restarting `swarmd` stands for the next boot.
    @Test func systemStopShutsContainersDownGracefully() throws {
        let lab = try lab()
        let script = "trap 'echo asked; sleep 1; echo done; exit 0' TERM; echo up; while true; do usleep 100000; done"
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "polite", "--constraint", "node.hostname==n2",
            "box:1", "sh", "-c", script)
        func words() throws -> [Substring] {
            try lab.on("n1", "service", "logs", "--raw", "polite").split(separator: "\n")
        }
        try lab.waitUntil("the program has begun") { try words() == ["up"] }
        try lab.on("n2", "system", "stop")
        // The node is marked down at once, without waiting for missed heartbeats.
        #expect(try lab.on("n1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}").contains("n2 Down"))
        let refused = try lab.exec("n2", ["swarmctl", "run", "--rm", "box:1", "true"])
        #expect(refused.status == 125 && refused.errors.contains("shutting down"), "\(refused.errors)")
        try lab.lab("kill", "n2")
        try lab.lab("start", "n2")
        try lab.waitUntil("the next one has begun") { try words().count { $0 == "up" } == 2 }
        #expect(try words().sorted() == ["asked", "done", "up", "up"])
        try lab.on("n1", "service", "rm", "polite")
    }
}

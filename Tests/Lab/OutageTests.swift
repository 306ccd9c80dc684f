import Foundation
import Testing

/// Paused leaders, power losses and damaged logs, with a service on a worker that must be unaffected.
@Suite(.serialized, .lab("outage", number: 14, managers: 3, workers: 1)) struct OutageTests {
    private static let managers = ["n1", "n2", "n3"]

    private func lab() throws -> Lab { try #require(Lab.current) }

    private func createService(_ name: String) throws -> [String] {
        let lab = try lab()
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", name, "--replicas", "3", "--constraint",
            "node.role==worker", "box:1", "sleep", "1000")
        return try lab.running(name)
    }

    /// The node-down events that one manager reports. They are the same on all managers, but a paused one reports them
    /// later.
    private func lossesTold(by node: String, since start: Date) throws -> [String] {
        let result = try lab().exec(
            node,
            [
                "swarmctl", "events", "--since", "\(Int(start.timeIntervalSince1970))", "--until", "0s", "--filter",
                "type=node", "--format", "{{json .Actor.Attributes}}",
            ])
        return result.output.split(separator: "\n").map(String.init).filter { $0.contains("\"state.new\":\"down\"") }
    }

    private func isReady(_ node: String, seenFrom other: String) throws -> Bool {
        try lab().on(other, "node", "ls", "--format", "{{.Hostname}} {{.Status}}").contains("\(node) Ready")
    }

    /// R1: a node is partitioned for longer than the heartbeat timeout. Once it is back, all names recover everywhere
    /// automatically.
    @Test func r1DNSRecoversOnAllNodesAfterAPartition() throws {
        let lab = try lab()
        try lab.setHeartbeat(seconds: 1)
        try lab.on("n1", "network", "create", "cut")
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "everywhere", "--mode", "global", "--network",
            "cut",
            "box:1", "sleep", "1000")
        func known(on node: String, inside pid: String? = nil) throws -> Int {
            let pid = try pid ?? lab.processID(of: "everywhere", on: node)
            return try lab.addresses(of: "tasks.everywhere", node: node, inside: pid).count
        }
        func allKnowAll() throws -> Bool { try lab.nodes.allSatisfy { try known(on: $0) == 4 } }
        try lab.waitUntil("every container knows all four", allKnowAll)
        let former = try lab.processID(of: "everywhere", on: "n4")
        try lab.lab("partition", "n4")
        try lab.waitUntil("the node is down, and its task in no answer") {
            try lab.on("n1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}").contains("n4 Down")
                && known(on: "n1") == 3
        }
        #expect(try known(on: "n4", inside: former) == 4, "what was known last is answered where nobody tells more")
        try lab.lab("heal")
        // Takes 10 s on an idle machine.
        try lab.waitUntil("every container knows all four again", seconds: 40, allKnowAll)
        try lab.setHeartbeat(seconds: 5)
        try lab.on("n1", "service", "rm", "everywhere")
    }

    /// A node that loses power sends nothing to its connected clients. A node that only the managers have lost keeps
    /// serving them.
    @Test func connectionsSurviveADaemonOutageAndAreResetAfterAPartition() throws {
        let lab = try lab()
        try lab.setHeartbeat(seconds: 1)
        try lab.on("n1", "network", "create", "kept")
        let checks = NetworkChecks(lab: lab)
        try checks.create(
            "echo",
            [
                "--endpoint-mode", "vip", "--network", "kept", "--publish", "8094:80", "--constraint",
                "node.hostname==n4", "--init", "box:1", "nc", "-ll", "-p", "80", "-e", "cat",
            ])
        try checks.create(
            "caller", ["--network", "kept", "--constraint", "node.hostname==n1", "box:1", "sleep", "1000"])
        let caller = try lab.processID(of: "caller", on: "n1")
        // The clients send a TCP keepalive every second.
        let keep = """
            import socket, sys
            s = socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=5)
            s.sendall(b"here\\n"); print(s.recv(9).decode(), end="", flush=True); s.settimeout(None)
            s.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            for name in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL): s.setsockopt(socket.IPPROTO_TCP, name, 1)
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 100)
            try: s.recv(9); print("closed", flush=True)
            except OSError as error: print(type(error).__name__, flush=True)
            """
        let address = try #require(try lab.addresses(of: "echo", node: "n1", inside: caller).first)
        let clients = [
            ("n1", Lab.inside(caller, ["/usr/bin/python3", "-c", keep, address, "80"])),
            ("outside", ["/usr/bin/python3", "-c", keep, lab.address(of: "n1"), "8094"]),
        ]
        let reports = clients.map { "\(lab.folder)/connection-\($0.0).txt" }
        for ((host, command), report) in zip(clients, reports) {
            _ = try lab.start(host, command, output: report)
        }
        func told() throws -> [String] { try reports.map { try String(contentsOfFile: $0, encoding: .utf8) } }
        try lab.waitUntil("both are connected") { try told() == ["here\n", "here\n"] }

        try lab.lab("kill", "n4")
        try lab.waitUntil("the managers have lost the node") { try !isReady("n4", seenFrom: "n1") }
        // Longer than the other nodes' timeout for a silent peer.
        usleep(8_000_000)
        #expect(try told() == ["here\n", "here\n"])
        try lab.lab("partition", "n4")
        try lab.waitUntil("both connections are reset") {
            try told().allSatisfy { $0 == "here\nConnectionResetError\n" }
        }
        try lab.lab("heal")
        try lab.lab("start", "n4")
        try lab.waitUntil("the node is back") { try isReady("n4", seenFrom: "n1") }
        try lab.setHeartbeat(seconds: 5)
        try lab.on("n1", "service", "rm", "echo", "caller")
    }

    /// The other nodes route clients around a silent node long before the managers mark it down.
    @Test func newConnectionsAvoidAnUnresponsiveNode() throws {
        let lab = try lab()
        // The managers then wait at least a minute, which is as long as the client tries.
        try lab.setHeartbeat(seconds: 30)
        try lab.on("n1", "network", "create", "past")
        let checks = NetworkChecks(lab: lab)
        try checks.create(
            "many",
            [
                "--endpoint-mode", "stable", "--network", "past", "--publish", "8095:80", "--mode", "global", "--init",
                "box:1", "nc", "-ll", "-p", "80", "-e", "cat",
            ])
        try checks.create("one", ["--network", "past", "--constraint", "node.hostname==n1", "box:1", "sleep", "1000"])
        let client = try lab.processID(of: "one", on: "n1")
        let addresses = try lab.addresses(of: "many", node: "n1", inside: client)
        try #require(addresses.count == 2)
        // While one connection in four goes to the silent node, 40 do not succeed in a row.
        let ask = """
            import socket, sys, time
            row, end = 0, time.monotonic() + 60
            while row < 40 and time.monotonic() < end:
                for place in sys.argv[1:]:
                    host, port = place.split(":")
                    try:
                        socket.create_connection((host, int(port)), timeout=0.5).close()
                        row += 1
                    except OSError: row = 0
            print(row >= 40)
            """
        try lab.lab("partition", "n4")
        let places = addresses.map { "\($0):80" } + ["\(lab.address(of: "n1")):8095"]
        let result = try lab.exec("n1", Lab.inside(client, ["/usr/bin/python3", "-c", ask] + places))
        #expect(result.output == "True\n", "\(result)")
        #expect(try isReady("n4", seenFrom: "n1"), "the managers have not said so")
        try lab.lab("heal")
        try lab.setHeartbeat(seconds: 5)
        try lab.on("n1", "service", "rm", "many", "one")
    }

    /// R23: a leader that was paused for longer than any timeout marks no node down when it resumes, and steps down.
    ///
    /// With heartbeats of 1 s a node is down after 3 s. `SWARM_LAB_PAUSE_SECONDS=60 SWARM_LAB_ROUNDS=10` is the long form.
    @Test func r23APausedLeaderMarksNoOtherNodeDownWhenItResumes() throws {
        let lab = try lab()
        let environment = ProcessInfo.processInfo.environment
        let seconds = Double(environment["SWARM_LAB_PAUSE_SECONDS"] ?? "") ?? 5
        try lab.setHeartbeat(seconds: 1)
        let before = try createService("patient")
        let begun = Date()
        for _ in 0..<(Int(environment["SWARM_LAB_ROUNDS"] ?? "") ?? 3) {
            let old = try lab.leader(among: OutageTests.managers)
            let others = OutageTests.managers.filter { $0 != old }
            let known = try OutageTests.managers.map { try lossesTold(by: $0, since: begun).count }.max() ?? 0
            let start = Date()
            try lab.lab("stop", old)
            // The old leader stays paused until the others have elected one without it.
            try lab.leader(isOneOf: others, seconds: 30)
            usleep(UInt32(max(0, seconds - Date().timeIntervalSince(start)) * 1_000_000))
            try lab.lab("cont", old)
            try lab.waitUntil("the node is ready again") { try isReady(old, seenFrom: others[0]) }
            try lab.waitUntil("the old leader follows") { try lab.leader(among: [old]) != old }
            // No manager reports any node down except the paused one.
            for node in OutageTests.managers {
                let losses = try lossesTold(by: node, since: begun).dropFirst(known)
                #expect(losses.allSatisfy { $0.contains("\"name\":\"\(old)\"") }, "told by \(node): \(losses)")
            }
            #expect(try lab.running("patient") == before)
        }
        try lab.setHeartbeat(seconds: 5)
        try lab.on("n1", "service", "rm", "patient")
    }

    /// R24: no packet signals the leader's death. The agents find the next leader, and no task is affected.
    @Test func r24AgentsFindTheNextLeaderAfterAPowerCut() throws {
        let lab = try lab()
        let before = try createService("calm")
        let old = try lab.leader(among: OutageTests.managers)
        let others = OutageTests.managers.filter { $0 != old }
        try lab.lab("partition", old)
        let cut = Date()
        try lab.lab("kill", old)
        try lab.leader(isOneOf: others, seconds: 30)
        // The worker's agent can receive a task only through a new session.
        try lab.exec(others[0], ["swarmctl", "service", "scale", "--detach", "calm=4"]).succeed()
        try lab.waitUntil("the worker runs a fourth task", seconds: 60) {
            try lab.tasks(of: "calm", on: others[0]).count(where: \.isRunning) == 4
        }
        let duration = Date().timeIntervalSince(cut)
        print("power cut: \(duration) s until the worker ran a new task")
        // An agent that finds the next leader too late is marked down, and its tasks are replaced.
        let after = try lab.running("calm", on: others[0])
        #expect(Set(after).isSuperset(of: before), "\(after), \(before)")
        let losses = try lossesTold(by: others[0], since: cut)
        #expect(losses.allSatisfy { $0.contains("\"name\":\"\(old)\"") }, "\(losses)")
        try lab.lab("heal")
        try lab.lab("start", old)
        try lab.waitUntil("the node is ready again", seconds: 40) { try isReady(old, seenFrom: others[0]) }
        try lab.on(others[0], "service", "rm", "calm")
    }

    /// R25: for damage before the log's end, the error names the file, the offset and a command that restores the
    /// manager.
    @Test func r25AManagerWithACorruptLogRecoversWithTheSuggestedCommand() throws {
        let lab = try lab()
        try lab.createConfig("before-damage")
        let leader = try lab.leader(among: OutageTests.managers)
        let broken = try #require(OutageTests.managers.first { $0 != leader })
        try lab.lab("kill", broken)
        let file = try lab.damageLog(of: broken)
        let reason = try lab.reasonOfBrokenMembership(broken)
        #expect(reason.contains("\(file) is damaged at byte "), "\(reason)")
        #expect(reason.contains("`swarmctl join --renew TOKEN`"), "\(reason)")
        try lab.lab("start", broken)
        try lab.waitUntil("it is ready, with what it runs") {
            try isReady(broken, seenFrom: leader) && lab.exec(broken, ["swarmctl", "info"]).status == 0
        }
        let leaving = try lab.exec(broken, ["swarmctl", "leave"])
        #expect(leaving.status != 0 && leaving.errors.contains("`--force`"), "\(leaving)")
        try lab.on(broken, "join", "--renew", lab.on(leader, "token", "manager", "-q"))
        try lab.waitUntil("it is a manager again") {
            try lab.on(leader, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")
                .contains("\(broken) Reachable") && (try lab.configs(on: broken)).contains("before-damage")
        }
        try lab.createConfig("after-damage", on: broken)
        #expect(try lab.configs(on: leader).contains("after-damage"))
    }
}

extension Lab {
    /// The running tasks of a service, each with container id, pid and start time, so that a restart shows.
    func running(_ service: String, on node: String = "n1") throws -> [String] {
        try tasks(of: service, on: node).filter(\.isRunning).map { task in
            let json = try api(node, "/tasks/\(task.id)")
            guard let container = json.range(of: "\"ContainerID\":\"[0-9a-f]+\"", options: .regularExpression) else {
                throw LabError("no container in \(json)")
            }
            let pid = try processID(of: task.id, seenFrom: node)
            // The 22nd field of proc(5)'s stat: when the process started.
            let started = try exec(node, ["cut", "-d", " ", "-f", "22", "/proc/\(pid)/stat"]).output
            return "\(task.id) \(json[container]) \(pid) \(started)"
        }.sorted()
    }

    private func lastSegment(of node: String) throws -> (name: String, url: URL) {
        let folder = "\(folder)/\(node)/lib/raft"
        let names = try FileManager.default.contentsOfDirectory(atPath: folder).filter { $0.hasPrefix("log-") }
        guard let name = names.max() else { throw LabError("no log in \(folder)") }
        return (name, URL(fileURLWithPath: "\(folder)/\(name)"))
    }

    /// Flips one byte in the middle of a node's log while its swarmd is down. Returns the file's path on the node.
    func damageLog(of node: String) throws -> String {
        let (name, url) = try lastSegment(of: node)
        var bytes = try Data(contentsOf: url)
        bytes[100] ^= 0xff
        try bytes.write(to: url)
        return "/var/lib/swarm/raft/\(name)"
    }

    /// The remains of a write that a power loss interrupted.
    enum TornWrite: CaseIterable { case sectorMissing, cutOff }

    /// Tears the last write to a node's log, whose swarmd is down.
    ///
    /// - Returns: a function that reports whether the torn write is still there.
    func tearTail(of node: String, _ kind: TornWrite) throws -> () throws -> Bool {
        let (_, url) = try lastSegment(of: node)
        var bytes = try Data(contentsOf: url)
        guard let last = bytes.lastIndex(where: { $0 != 0 }),
            let start = bytes.range(of: Data("BTCH".utf8), options: .backwards)?.lowerBound
        else { throw LabError("an empty log") }
        switch kind {
        case .sectorMissing: for offset in max(start, last / 512 * 512)...last { bytes[offset] = 0 }
        case .cutOff: bytes = bytes[..<(last - 2)]
        }
        try bytes.write(to: url)
        let end = bytes[(last - 18)..<min(bytes.endIndex, last + 1)]
        return { try Data(contentsOf: url).dropFirst(last - 18).prefix(end.count) == end }
    }
}

import Foundation
import Testing

/// Faults of the machine must give one clear error line and a nonzero exit code, and damage nothing.
@Suite(.serialized, .lab("faults", number: 6, managers: 1)) struct FailureTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    private static let arguments = ["--cgroup-parent", "/swarm-lab-faults-own"]

    /// Runs a swarmd on the node until it exits, with a timeout of 20 s.
    private func swarmd(_ arguments: String...) throws -> Command.Result {
        try lab().exec("n1", ["timeout", "20", "swarmd"] + FailureTests.arguments + arguments)
    }

    /// Expects exit code 1 and a single error line that contains all the texts.
    private func expectRefusal(
        _ result: Command.Result, _ texts: String..., sourceLocation: SourceLocation = #_sourceLocation
    ) {
        #expect(result.status == 1, "\(result)", sourceLocation: sourceLocation)
        // Only daemons of tests log that they check their invariants.
        let lines = result.errors.split(separator: "\n").filter { !$0.contains("SWARM_CHECK_INVARIANTS") }
        #expect(lines.count == 1, "\(result.errors)", sourceLocation: sourceLocation)
        #expect(lines.first?.hasPrefix("swarmd: ") == true, "\(result.errors)", sourceLocation: sourceLocation)
        for text in texts {
            #expect(result.errors.contains(text), "\(result.errors)", sourceLocation: sourceLocation)
        }
    }

    /// Runs `body` while the node's swarmd is down, then checks that all earlier writes survived.
    private func whileDown(_ name: String, _ body: (Lab) throws -> Void) throws {
        let lab = try lab()
        try lab.createConfig(name)
        let before = try lab.configs()
        try lab.lab("kill", "n1")
        do { try body(lab) } catch {
            try lab.lab("start", "n1")
            throw error
        }
        try lab.lab("start", "n1")
        try lab.waitUntilReady("n1")
        #expect(try lab.configs() == before)
        #expect(before.contains(name))
    }

    // MARK: The state directory

    @Test func aFileInPlaceOfTheStateFolderIsNamed() throws {
        let lab = try lab()
        #expect(try lab.exec("n1", ["sh", "-c", "echo kept > /run/swarm/file"]).status == 0)
        let result = try swarmd("--state", "/run/swarm/file", "--run", "/run/swarm/other")
        expectRefusal(result, "/run/swarm/file", "not a folder", "--state")
        #expect(try lab.exec("n1", ["cat", "/run/swarm/file"]).output == "kept\n")
    }

    @Test func aReadOnlyStateFolderIsNamed() throws {
        try whileDown("before-read-only") { lab in
            #expect(try lab.exec("n1", ["mount", "-o", "remount,ro,bind", "/var/lib/swarm"]).status == 0)
            let result = try swarmd()
            #expect(try lab.exec("n1", ["mount", "-o", "remount,rw,bind", "/var/lib/swarm"]).status == 0)
            expectRefusal(result, "/var/lib/swarm", "read-only", "mount it for writing")
        }
    }

    /// R25: a corrupt byte in the middle of the log, or in its last write, which was acknowledged like the others.
    /// swarmd rejects the log, reports file and offset, and leaves the file unchanged for repair.
    @Test(arguments: [false, true]) func r25ACorruptLogIsReportedAndLeftUnchanged(isLast: Bool) throws {
        try whileDown("before-damage-\(isLast)") { lab in
            let folder = "\(lab.folder)/n1/lib/raft"
            let names = try FileManager.default.contentsOfDirectory(atPath: folder).filter { $0.hasPrefix("log-") }
            let name = try #require(isLast ? names.max() : names.min())
            let url = URL(fileURLWithPath: "\(folder)/\(name)")
            let whole = try Data(contentsOf: url)
            var damaged = whole
            let last = try #require(whole.lastIndex { $0 != 0 })
            damaged[isLast ? last - 2 : 100] ^= 0xff
            try damaged.write(to: url)
            let reason = try lab.reasonOfBrokenMembership("n1")
            let after = try Data(contentsOf: url)
            try whole.write(to: url)
            for text in [
                "/var/lib/swarm/raft/\(name)", "damaged at byte ", "`swarmctl join --renew TOKEN`", "swarmctl restore",
            ] {
                #expect(reason.contains(text), "\(reason)")
            }
            let offset = reason.components(separatedBy: "at byte ").last?.prefix { $0.isNumber }
            // The offset is the start of the batch; the first batch follows the segment's header.
            let mark = try #require(whole[..<(isLast ? last : 100)].range(of: Data("BTCH".utf8), options: .backwards))
            #expect(offset == "\(mark.lowerBound)", "\(reason)")
            #expect(after == damaged)
        }
    }

    /// R25: a write that a power loss interrupted is discarded entirely.
    @Test(arguments: Lab.TornWrite.allCases) func r25ATornEndOfTheLogIsCutOff(kind: Lab.TornWrite) throws {
        let lab = try lab()
        try lab.createConfig("kept-\(kind)")
        let before = try lab.configs()
        // The write that gets torn is this one, or a later one that the manager made as leader.
        try lab.createConfig("last-\(kind)")
        try lab.lab("kill", "n1")
        let isTorn = try lab.tearTail(of: "n1", kind)
        #expect(try isTorn())
        try lab.lab("start", "n1")
        try lab.waitUntilReady("n1")
        #expect(Set(try lab.configs()).isSuperset(of: before))
        try lab.createConfig("next-\(kind)")
        #expect(try !isTorn())
    }

    /// R25: a manager that started without its log would begin with empty state; this one would form a new cluster.
    @Test func r25AManagerWithoutItsLogDoesNotStartWithEmptyState() throws {
        try whileDown("before-loss") { lab in
            func move(_ name: String, _ other: String) throws {
                try lab.exec("n1", ["mv", "/var/lib/swarm/\(name)", "/var/lib/swarm/\(other)"]).succeed()
            }
            try move("raft", "raft.away")
            let reason = try lab.reasonOfBrokenMembership("n1")
            _ = try lab.exec("n1", ["rm", "-rf", "/var/lib/swarm/raft"])
            try move("raft.away", "raft")
            for text in ["/var/lib/swarm/raft is gone", "swarmctl join --renew TOKEN"] {
                #expect(reason.contains(text), "\(reason)")
            }
        }
    }

    /// R25c: the machine crashes and reboots.
    @Test func r25cTheOnlyManagerIsReadyAfterAnAbruptReboot() throws {
        let lab = try lab()
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "rebooted", "--replicas", "2", "box:1", "sleep",
            "1000")
        let before = try lab.tasks(of: "rebooted").filter(\.isRunning).map(\.id).sorted()
        try lab.reboot("n1")
        try lab.waitUntilReady("n1")
        func states() throws -> String { try lab.on("n1", "node", "ls", "--format", "{{.Status}}") }
        try lab.waitUntil("the node is ready") { try states() == "Ready" }
        try lab.waitUntil("its tasks are replaced") {
            let running = try lab.tasks(of: "rebooted").filter(\.isRunning).map(\.id)
            return running.count == 2 && running.allSatisfy { !before.contains($0) }
        }
        // Waiting out the three heartbeats after which the node would be down takes too long. Check that no event
        // reported it down.
        #expect(try states() == "Ready")
        let events = try lab.exec(
            "n1",
            [
                "swarmctl", "events", "--since", "5m", "--until", "0s", "--filter", "type=node", "--format",
                "{{json .Actor.Attributes}}",
            ])
        #expect(!events.output.contains("\"state.new\":\"down\""), "\(events.output)")
        try lab.on("n1", "service", "rm", "rebooted")
    }

    @Test func aSecondDaemonEndsAndTheFirstGoesOn() throws {
        let lab = try lab()
        try lab.createConfig("before-second")
        expectRefusal(try swarmd(), "another swarmd uses the state folder /var/lib/swarm", "--state")
        #expect(try lab.configs().contains("before-second"))
        try lab.createConfig("after-second")
    }

    // MARK: Ports

    /// Starts a program that holds a port of the node until it is killed.
    private func occupy(_ port: Int, isUDP: Bool) throws -> String {
        let lab = try lab()
        let kind = isUDP ? "SOCK_DGRAM" : "SOCK_STREAM"
        let script = """
            import socket, time
            peer = socket.socket(socket.AF_INET, socket.\(kind))
            \(isUDP ? "" : "peer.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)")
            peer.bind(("0.0.0.0", \(port)))
            \(isUDP ? "" : "peer.listen()")
            print("bound", flush=True)
            time.sleep(100)
            """
        let output = "/run/swarm/occupant"
        let pid = try lab.start("n1", ["/usr/bin/python3", "-c", script], output: output)
        try lab.waitUntil("port \(port) is taken") { try lab.exec("n1", ["cat", output]).output == "bound\n" }
        return pid
    }

    @Test(arguments: [(2377, false), (4789, true)])
    func aPortInUseIsNamedWithItsOwner(port: Int, isUDP: Bool) throws {
        try whileDown("before-port-\(port)") { lab in
            // The overlay's port belongs to the network process, which outlives swarmd.
            let end = "while pkill --ns $$ --nslist net -x swarm-network; do sleep 0.05; done"
            if isUDP { try lab.exec("n1", ["sh", "-c", end]).succeed() }
            let pid = try occupy(port, isUDP: isUDP)
            let result = try swarmd()
            try lab.stop(pid, on: "n1", signal: "KILL")
            expectRefusal(
                result, ":\(port)/\(isUDP ? "udp" : "tcp")", "in use by python3 (pid \(pid))", "ddress already in use")
            try lab.waitUntil("the port is free") { try lab.exec("n1", ["kill", "-0", pid]).status != 0 }
        }
    }

    // MARK: A full disk

    /// Starts a swarmd whose output and exit code are written to files.
    private func startOwn(_ name: String) throws {
        let script = "swarmd \"$@\" > /run/swarm/\(name).log 2>&1; echo $? > /run/swarm/\(name).code"
        _ = try lab().start("n1", ["sh", "-c", script, "sh"] + FailureTests.arguments)
        try lab().waitUntil("the API answers") { try lab().exec("n1", ["swarmctl", "info"]).status == 0 }
    }

    private func own(_ name: String) throws -> String { try lab().exec("n1", ["cat", "/run/swarm/\(name)"]).output }

    private func mountState(_ options: String) throws {
        let result = try lab().exec("n1", ["mount", "-t", "tmpfs", "-o", options, "tmpfs", "/var/lib/swarm"])
        try #require(result.status == 0, "\(result.errors)")
    }

    /// An oversized image is rejected before the log runs out of space, and its partial data is removed.
    private func anImageLeavesSpaceForTheState(_ lab: Lab) throws {
        let make =
            "mkdir /run/big; head -c 60000000 /dev/urandom > /run/big/data; tar -C /run/big -cf /run/big.tar data"
        try lab.exec("n1", ["sh", "-c", make]).succeed()
        let image = try lab.exec("n1", ["swarmctl", "image", "import", "/run/big.tar", "big:1"])
        #expect(image.status == 1 && image.errors.contains("free for the cluster's state"), "\(image.errors)")
        try lab.exec("n1", ["rm", "-r", "/run/big", "/run/big.tar"]).succeed()
        try lab.exec("n1", ["sh", "-c", "echo small | swarmctl config create small -"]).succeed()
    }

    /// R25: the disk is full when the cluster is created, and later fills up while it runs.
    @Test func r25AFullDiskLosesNothingThatWasAcknowledged() throws {
        try whileDown("before-full") { lab in
            defer { _ = try? lab.exec("n1", ["umount", "/var/lib/swarm"]) }
            try mountState("size=4m")
            try startOwn("first")
            let refused = try lab.exec("n1", ["swarmctl", "init"])
            #expect(refused.status == 1)
            #expect(refused.errors.contains("/var/lib/swarm/raft/"), "\(refused.errors)")
            #expect(refused.errors.contains("disk is full") && refused.errors.contains("make room"))
            try mountState("remount,size=40m")
            try lab.on("n1", "init")
            try anImageLeavesSpaceForTheState(lab)
            try lab.exec("n1", ["sh", "-c", "head -c 900000 /dev/urandom > /run/swarm/large"]).succeed()
            try lab.exec("n1", ["sh", "-c", "cat /dev/zero > /var/lib/swarm/filler 2>/dev/null; true"]).succeed()
            var acknowledged: [String] = []
            var failure: Command.Result?
            while failure == nil, acknowledged.count < 40 {
                let name = "large-\(acknowledged.count)"
                let result = try lab.exec("n1", ["swarmctl", "config", "create", name, "/run/swarm/large"])
                if result.status == 0 { acknowledged.append(name) } else { failure = result }
            }
            let answer = try #require(failure)
            #expect(answer.status == 1 && answer.errors.contains("the disk is full: make room"), "\(answer.errors)")
            #expect(acknowledged.count > 3)
            try lab.waitUntil("the manager is suspended") { try own("first.log").contains("this manager is suspended") }
            try lab.exec("n1", ["rm", "/var/lib/swarm/filler"]).succeed()
            try mountState("remount,size=60m")
            try lab.waitUntil("the manager resumes") { try own("first.log").contains("and resumes") }
            try lab.waitUntilReady("n1")
            #expect(Set(try lab.configs()).isSuperset(of: acknowledged))
            try lab.on("n1", "config", "create", "after-full", "/run/swarm/large")
            let running = try lab.exec("n1", ["pidof", "swarmd"]).output
            for pid in running.split(whereSeparator: \.isWhitespace) {
                try lab.stop(String(pid), on: "n1", signal: "KILL")
            }
            try lab.waitUntil("swarmd has ended") { try !own("first.code").isEmpty }
        }
    }
}

extension Command.Result {
    /// Fails the test if the command failed.
    func succeed(sourceLocation: SourceLocation = #_sourceLocation) {
        #expect(status == 0, "\(errors)", sourceLocation: sourceLocation)
    }
}

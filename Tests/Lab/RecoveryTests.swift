import Foundation
import Testing

/// Recovery after the permanent loss of most managers.
@Suite(.serialized, .lab("recovery", number: 32, managers: 3, workers: 1)) struct RecoveryTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    /// The state that must survive a recovery.
    private struct Belongings: Equatable {
        var services: String
        var secrets: String
        var configs: String
        var networks: String
        var tokens: [String]
        var authority: String
    }

    private func belongings() throws -> Belongings {
        let lab = try lab()
        func list(_ kind: String) throws -> String {
            try lab.on("n1", kind, "ls", "--format", "{{.ID}} {{.Name}}").split(separator: "\n").sorted()
                .joined(separator: "\n")
        }
        let tokens = try ["worker", "manager"].map { role in
            // Drop the rest of the token, which lists the current managers' addresses.
            try lab.on("n1", "token", role, "-q").split(separator: "-").prefix(4).joined(separator: "-")
        }
        let swarm = try lab.api("n1", "/swarm")
        let root = try #require(swarm.range(of: "\"TrustRoot\":\"[^\"]+\"", options: .regularExpression))
        return Belongings(
            services: try list("service"), secrets: try list("secret"), configs: try list("config"),
            networks: try list("network"), tokens: tokens, authority: String(swarm[root]))
    }

    private func loseQuorum() throws {
        let lab = try lab()
        for node in ["n2", "n3"] { try lab.lab("kill", node) }
        try lab.waitUntil("the managers have no leader") {
            try lab.exec("n1", ["swarmctl", "recover", "--dry-run"]).status == 0
        }
    }

    private func running(_ service: String, on nodes: Set<String>) throws -> [String] {
        try lab().tasks(of: service).filter { $0.isRunning && nodes.contains($0.node) }.map(\.id).sorted()
    }

    /// Joins the machines of the lost managers again, as new members.
    private func rejoin() throws {
        let lab = try lab()
        let token = try lab.on("n1", "token", "manager", "-q")
        for node in ["n2", "n3"] {
            try lab.lab("start", node)
            try lab.waitUntil("swarmd of \(node) answers") { try lab.exec(node, ["swarmctl", "info"]).status == 0 }
            try lab.on(node, "leave", "--force")
            try lab.on(node, "join", "--advertise-addr", lab.address(of: node), token)
            try lab.on(node, "image", "import", TestImage.archive(), "box:1")
        }
        try lab.waitUntil("three managers are up") {
            let rows = try lab.on("n1", "node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}")
            return rows.split(separator: "\n").count { $0 == "Ready Leader" || $0 == "Ready Reachable" } == 3
        }
        try forgetFormerNodes()
    }

    /// Removes the node entries that the machines had before they rejoined.
    private func forgetFormerNodes() throws {
        let lab = try lab()
        try lab.waitUntil("four nodes are ready, and no others are known") {
            let rows = try lab.on("n1", "node", "ls", "--format", "{{.ID}} {{.Status}}").split(separator: "\n")
            for row in rows where row.hasSuffix(" Down") {
                try lab.on("n1", "node", "rm", "--force", String(row.prefix { $0 != " " }))
            }
            return rows.count { $0.hasSuffix(" Ready") } == 4 && rows.count == 4
        }
    }

    /// - Parameter address: n1's address.
    private func check(_ before: Belongings, staying: [String], containers: [String], at address: String) throws {
        let lab = try lab()
        try lab.waitUntilReady("n1")
        #expect(try belongings() == before)
        try lab.waitUntil("exactly one set of tasks runs", seconds: 60) {
            try running("web", on: ["n1", "n4"]).count == 6
                && lab.tasks(of: "web").count { $0.desired == "Running" } == 6
        }
        let kept = try running("web", on: ["n1", "n4"])
        #expect(staying.allSatisfy(kept.contains), "tasks of n1 and n4 went away: \(staying) \(kept)")
        #expect(try lab.containers(of: staying) == containers)
        for address in [address, lab.address(of: "n4")] {
            try lab.waitUntil("the port answers at \(address)") { try lab.answers(8032, at: address) }
        }
        try lab.createConfig("after-\(UUID().uuidString)")
    }

    private func deploy() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "--driver", "overlay", "back")
        _ = try lab.exec("n1", ["sh", "-c", "echo hush | swarmctl secret create hush -"])
        try lab.createConfig("kept")
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "web", "--replicas", "6", "--network", "back",
            "--secret", "hush", "--publish", "8032:80", "box:1", "sh", "-c",
            "mkdir -p /tmp/w && hostname > /tmp/w/index.html && exec httpd -f -h /tmp/w")
    }

    /// The machine with the state is lost, but the backup survives.
    @Test func aBackupRestoresTheClusterAfterAllManagersAreLost() throws {
        let lab = try lab()
        try deploy()
        let before = try belongings()
        let file = "/tmp/swarm-test-\(UUID().uuidString).backup"
        defer {
            for suffix in ["", ".key", ".link", ".pipe"] { try? FileManager.default.removeItem(atPath: file + suffix) }
        }
        let made = try lab.on("n1", "backup", file)
        let key = try #require(made.range(of: "SWMKEY-1-[A-Za-z0-9+/]{43}", options: .regularExpression)).lowerBound
        let text = String(made[key...].prefix(9 + 43))
        try lab.on("n1", "backup", "--key-file", "\(file).key", file)
        // A backup follows a symlink, and does not overwrite anything but a regular file.
        try FileManager.default.createSymbolicLink(atPath: file + ".link", withDestinationPath: file)
        try lab.on("n1", "backup", "--key-file", "\(file).key", "\(file).link")
        #expect(try FileManager.default.destinationOfSymbolicLink(atPath: file + ".link") == file)
        #expect(mkfifo(file + ".pipe", 0o600) == 0)
        let pipe = try lab.exec("n1", ["swarmctl", "backup", "\(file).pipe"])
        #expect(pipe.status == 1 && pipe.errors.contains("not a regular file"), "\(pipe)")
        let piped = try lab.exec("n1", ["sh", "-c", "swarmctl backup --key-file \(file).key - > \(file)"])
        #expect(piped.status == 0 && piped.errors.contains("standard output: "), "\(piped)")
        #expect(try FileManager.default.attributesOfItem(atPath: file)[.posixPermissions] as? Int == 0o600)
        #expect(try Command.run(["grep", "-c", "PRIVATE KEY", file]).output == "0\n")
        try lab.createConfig("later")
        #expect(try lab.exec("n1", ["swarmctl", "restore", file]).errors.contains("already part of a swarm"))

        let staying = try running("web", on: ["n4"])
        let containers = try lab.containers(of: staying)
        for node in ["n1", "n2", "n3"] { try lab.lab("kill", node) }
        // Follow the advice for a damaged identity: keep the log, which may be all that is left.
        let state = "\(lab.folder)/n1/lib"
        try FileManager.default.moveItem(atPath: "\(state)/identity", toPath: "\(state)/identity.aside")
        let log = try FileManager.default.contentsOfDirectory(atPath: "\(state)/raft")
        try lab.lab("start", "n1")
        try lab.waitUntil("swarmd answers") { try lab.exec("n1", ["swarmctl", "info"]).status == 0 }
        let folder = try lab.exec("n1", ["swarmctl", "restore", "--key-file", "\(file).key", "/tmp"])
        #expect(folder.status == 1 && folder.errors.contains("/tmp: it is a folder"), "\(folder)")
        let wrong = try lab.exec("n1", ["sh", "-c", "echo \(text) | swarmctl restore \(file)"])
        #expect(wrong.status == 1 && wrong.errors.contains("invalid key"), "\(wrong)")
        #expect(try lab.on("n1", "info", "--format", "{{.Swarm.LocalNodeState}}") == "inactive")
        try lab.on(
            "n1", "restore", "--key-file", "\(file).key", "--advertise-addr", lab.address(of: "n1"), file)
        #expect(try FileManager.default.contentsOfDirectory(atPath: "\(state)/raft.former.1") == log)
        #expect(try belongings() == before)
        #expect(try !lab.configs().contains("later") && lab.configs().contains("kept"))
        // The worker knows this address, and keeps its tasks running.
        try rejoin()
        #expect(Set(try running("web", on: ["n4"])).isSuperset(of: staying))
        #expect(try lab.containers(of: staying) == containers)
        try lab.waitUntil("the service runs", seconds: 60) {
            try running("web", on: ["n1", "n2", "n3", "n4"]).count == 6
                && lab.tasks(of: "web").count { $0.desired == "Running" } == 6
        }
        try lab.on("n1", "service", "rm", "web")
        for (kind, name) in [("secret", "hush"), ("config", "kept"), ("network", "back")] {
            try lab.waitUntil("\(name) is gone") { try lab.exec("n1", ["swarmctl", kind, "rm", name]).status == 0 }
        }
    }

    @Test func r21RecoverKeepsAllStateOnTheLastOfThreeManagers() throws {
        let lab = try lab()
        try deploy()
        let refused = try lab.exec("n1", ["swarmctl", "recover", "--yes"])
        #expect(refused.status == 1 && refused.errors.contains("have a leader"), "\(refused)")

        // (a) The plain case.
        var before = try belongings()
        var staying = try running("web", on: ["n1", "n4"])
        var containers = try lab.containers(of: staying)
        try loseQuorum()
        let plan = try lab.on("n1", "recover", "--dry-run")
        #expect(
            plan.contains("1 service,") && plan.contains("1 worker") && plan.contains(lab.address(of: "n3")), "\(plan)")
        #expect(try lab.exec("n1", ["swarmctl", "recover"]).errors.contains("--yes"))
        #expect(try lab.exec("n1", ["swarmctl", "leave"]).errors.contains("the last copy of the swarm's state"))
        // An unresponsive node, as after a power loss, must not block the recovery.
        try lab.lab("stop", "n4")
        let begin = Date()
        try lab.on("n1", "recover", "--yes")
        #expect(Date().timeIntervalSince(begin) < 60)
        try lab.lab("cont", "n4")
        let own = lab.address(of: "n1")
        try check(before, staying: staying, containers: containers, at: own)

        // (b) locked, (c) at another address, (d) after a restart of the node.
        try rejoin()
        try lab.on("n1", "update", "--autolock", "true")
        let key = try lab.on("n1", "unlock-key", "-q")
        try lab.waitUntil("all nodes are ready") {
            try lab.on("n1", "node", "ls", "--format", "{{.Status}}").split(separator: "\n").count { $0 == "Ready" }
                == 4
        }
        before = try belongings()
        staying = try running("web", on: ["n1", "n4"])
        containers = try lab.containers(of: staying)
        try loseQuorum()
        try lab.lab("kill", "n1")
        try lab.lab("start", "n1")
        try lab.waitUntil("swarmd answers") { try lab.exec("n1", ["swarmctl", "info"]).status == 0 }
        #expect(try lab.exec("n1", ["swarmctl", "recover", "--yes"]).errors.contains("swarmctl unlock"))
        #expect(try lab.exec("n1", ["sh", "-c", "echo \(key) | swarmctl unlock"]).status == 0)
        try lab.waitUntil("the managers have no leader") {
            try lab.exec("n1", ["swarmctl", "recover", "--dry-run"]).status == 0
        }
        let other = own.replacingOccurrences(of: ".11", with: ".77")
        try move("n1", from: own, to: other)
        defer { try? move("n1", from: other, to: own) }
        let done = try lab.on("n1", "recover", "--yes", "--advertise-addr", other)
        #expect(done.contains("continues as the only one") && done.contains("swarmctl join --renew TOKEN"), "\(done)")
        // The worker knows only stale manager addresses, but is not marked down for that.
        #expect(try lab.on("n1", "node", "ls", "--format", "{{.Status}}").contains("Disconnected"))
        let token = try lab.on("n1", "token", "worker", "-q")
        #expect(token.contains("\(other):2377"))
        try lab.on("n4", "join", "--renew", token)
        try check(before, staying: staying, containers: containers, at: other)
        #expect(try lab.on("n1", "unlock-key", "-q") == key)
    }

    /// Ensures that the nodes are running and belong to no cluster.
    private func takeOut(_ nodes: String...) throws {
        let lab = try lab()
        for node in nodes {
            // The node is already running if this is the first test.
            _ = try? lab.lab("start", node)
            try lab.waitUntil("swarmd of \(node) answers") { try lab.exec(node, ["swarmctl", "info"]).status == 0 }
            _ = try lab.exec(node, ["swarmctl", "leave", "--force"])
        }
    }

    /// The node is killed as soon as its identity is written. If it is a member by then, its cluster must be complete.
    @Test func anInterruptedInitIsAtomic() throws {
        let lab = try lab()
        try takeOut("n2")
        let identity = "\(lab.folder)/n2/lib/identity"
        for file in ["keys", "node.conf"] {
            let script = """
                swarmctl init --advertise-addr \(lab.address(of: "n2")) >/dev/null 2>&1 &
                until [ -e \(identity)/\(file) ]; do :; done
                """
            _ = try lab.exec("n2", ["sh", "-c", script])
            try lab.lab("kill", "n2")
            try lab.lab("start", "n2")
            try lab.waitUntil("swarmd of n2 answers") { try lab.exec("n2", ["swarmctl", "info"]).status == 0 }
            if try lab.on("n2", "info", "--format", "{{.Swarm.LocalNodeState}}") == "inactive" {
                try lab.on("n2", "init", "--advertise-addr", lab.address(of: "n2"))
            }
            try lab.waitUntil("the cluster has its tokens") {
                try lab.exec("n2", ["swarmctl", "token", "worker", "-q"]).status == 0
            }
            try lab.on("n2", "leave", "--force")
        }
    }

    /// The succeeding manager is a learner at first.
    @Test func theLastManagerLeavesOnceAnotherHasTheState() throws {
        let lab = try lab()
        try takeOut("n2", "n3")
        try lab.on("n2", "init", "--advertise-addr", lab.address(of: "n2"))
        try lab.on("n2", "config", "create", "inherited", "/etc/hostname")
        let token = try lab.on("n2", "token", "manager", "-q")
        try lab.on("n3", "join", "--advertise-addr", lab.address(of: "n3"), token)
        try lab.waitUntil("the first manager may leave") {
            let left = try lab.exec("n2", ["swarmctl", "leave", "--force"])
            #expect(left.status == 0 || left.errors.contains("still receiving the swarm's state"), "\(left)")
            return left.status == 0
        }
        try lab.waitUntil("the other one has the state") {
            try lab.exec("n3", ["swarmctl", "config", "ls"]).output.contains("inherited")
        }
        try lab.on("n3", "leave", "--force")
    }

    /// Replaces a machine's address.
    private func move(_ node: String, from old: String, to new: String) throws {
        // Without promote_secondaries, deleting the primary address also deletes the others in its subnet.
        let script = """
            echo 1 > /proc/sys/net/ipv4/conf/all/promote_secondaries
            link=$(ip -o -4 address | grep -m1 ' \(old)/' | cut -d' ' -f2)
            ip address add \(new)/24 dev "$link" && ip address del \(old)/24 dev "$link"
            """
        let moved = try lab().exec(node, ["sh", "-ec", script])
        #expect(moved.status == 0, "\(moved.errors)")
    }

    /// The advertised address is not one of the machine's own. It is kept, also across restarts.
    @Test func anAdvertisedNATAddressIsKeptAcrossRestarts() throws {
        let lab = try lab()
        try takeOut("n2", "n3")
        for address in ["\(lab.address(of: "n2")):99999", "10.1.2"] {
            let refused = try lab.exec("n2", ["swarmctl", "init", "--advertise-addr", address])
            #expect(refused.status == 1 && refused.errors.contains("advertise address: "), "\(refused)")
        }
        let address = lab.address(of: "n2")
        try lab.on("n2", "init", "--advertise-addr", "198.51.100.6", "--data-path-addr", address)
        #expect(try lab.on("n2", "token", "worker", "-q").contains("198.51.100.6:2377"))
        try lab.on("n2", "leave", "--force")
        try lab.on("n2", "init", "--advertise-addr", address)
        let token = try lab.on("n2", "token", "manager", "-q")
        try lab.on("n3", "join", "--manager", "\(address):2377", token)
        try lab.waitUntil("both are managers") {
            try lab.on("n2", "node", "ls", "--format", "{{.ManagerStatus}}").contains("Reachable")
        }
        try lab.lab("kill", "n3")
        try lab.waitUntil("the managers have no leader") {
            try lab.exec("n2", ["swarmctl", "recover", "--dry-run"]).status == 0
        }
        try lab.on("n2", "recover", "--yes", "--advertise-addr", "198.51.100.7")
        for _ in 1...2 {
            try lab.waitUntilReady("n2")
            #expect(try lab.on("n2", "info", "--format", "{{.Swarm.NodeAddr}}") == "198.51.100.7")
            #expect(try lab.on("n2", "token", "worker", "-q").contains("198.51.100.7:2377"))
            try lab.lab("kill", "n2")
            try lab.lab("start", "n2")
        }
    }
}

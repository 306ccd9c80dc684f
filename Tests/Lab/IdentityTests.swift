import Foundation
import Testing

/// R26, R27: expired certificates and wrong clocks.
///
/// The tests simulate the passage of time by starting daemons with a clock offset.
@Suite(.serialized, .lab("identity", number: 30, managers: 3, workers: 2)) struct IdentityTests {
    private static let day = 86_400
    private func lab() throws -> Lab { try #require(Lab.current) }

    /// R26: no certificate could be renewed while all nodes were off.
    @Test func r26aAClusterRecoversAfterAllCertificatesExpired() throws {
        let lab = try lab()
        try lab.keepSteady()
        let ids = try lab.nodeIDs()
        let processes = try lab.processes(of: "steady")
        // The workers must return before they are down and lose their tasks, also on a busy machine.
        try lab.setHeartbeat(seconds: 30)
        try lab.moveTime(to: lab.today(after: 100 * Self.day), of: lab.nodes)
        // Managers sign their own new certificates automatically.
        for node in ["n1", "n2", "n3"] {
            try lab.waitUntilReady(node)
            #expect(try lab.log(node).contains("it has signed a new one by its own copy of the state"))
        }
        for node in ["n4", "n5"] {
            try lab.waitUntil("\(node) says what to do") {
                let info = try lab.on(node, "info")
                return info.contains("Swarm: error") && info.contains("expired at")
                    && info.contains("swarmctl join --renew TOKEN")
            }
        }
        let token = try lab.on("n1", "token", "worker", "--quiet")
        let again = try lab.exec("n4", ["swarmctl", "join", token])
        #expect(again.status == 1 && again.errors.contains("This node is already part of a swarm."))
        #expect(again.errors.contains("swarmctl join --renew TOKEN"))
        for node in ["n4", "n5"] {
            #expect(try lab.on(node, "join", "--renew", token) == "This node returned to its swarm as a worker.")
        }
        try lab.waitUntil("all nodes are ready") { try lab.readyNodes() == lab.nodes }
        #expect(try lab.nodeIDs() == ids)
        #expect(try lab.processes(of: "steady") == processes)
        try lab.setHeartbeat(seconds: 5)
        // The managers also treat them as the same nodes: new tasks run there.
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "new", "--mode", "global", "box:1", "sleep",
            "1000")
        try lab.waitUntil("a new service runs on all") {
            Set(try lab.tasks(of: "new").filter(\.isRunning).map(\.node)) == Set(lab.nodes)
        }
        try lab.on("n1", "service", "rm", "new")
    }

    /// R26: the other nodes have renewed their certificates twice meanwhile.
    @Test func r26bAFollowerWhoseCertificateExpiredOfflineRenewsItself() throws {
        let lab = try lab()
        try lab.lab("kill", "n2")
        let others = lab.nodes.filter { $0 != "n2" }
        for _ in 1...2 {
            try lab.moveTime(to: lab.today(after: 50 * Self.day), of: others)
            try lab.waitUntil("certificates are renewed at half of their time", seconds: 60) {
                try others.allSatisfy { try lab.log($0).contains("the node's certificate is renewed") }
            }
            try lab.waitUntil("all others are ready") { try lab.readyNodes() == others }
        }
        try lab.start("n2", at: lab.today())
        try lab.waitUntil("it is back") { try lab.readyNodes() == lab.nodes }
        #expect(try lab.log("n2").contains("it has signed a new one by its own copy of the state"))
        try lab.createConfig("after-sleep", on: "n2")
        #expect(try lab.configs(on: "n3").contains("after-sleep"))
    }

    @Test func r26cASingleNodeClusterRenewsItsExpiredCertificate() throws {
        let lab = try lab()
        let token = try lab.on("n1", "token", "worker", "--quiet")
        let id = try lab.nodeIDs()["n5"]
        try lab.on("n5", "leave")
        try lab.on("n5", "init", "--cert-expiry", "1h")
        try lab.createConfig("lonely", on: "n5")
        let own = try lab.on("n5", "info", "--format", "{{.Swarm.NodeID}}")
        try lab.moveTime(to: lab.today() + 2 * Self.day, of: ["n5"])
        try lab.waitUntilReady("n5")
        #expect(try lab.configs(on: "n5") == ["lonely"])
        try lab.waitUntil("it is ready") {
            try lab.on("n5", "node", "ls", "--format", "{{.ID}} {{.Status}}") == "\(own) Ready"
        }
        // The clock was wrong and is corrected. No other node can issue a certificate that is valid now.
        try lab.moveTime(to: lab.today(), of: ["n5"])
        try lab.waitUntil("it is ready by the right clock") {
            try lab.on("n5", "node", "ls", "--format", "{{.ID}} {{.Status}}") == "\(own) Ready"
        }
        try lab.on("n5", "leave", "--force")
        try lab.on("n5", "join", token)
        try lab.on("n1", "node", "rm", try #require(id))
        try lab.waitUntil("it is a worker of the others again") { try lab.readyNodes() == lab.nodes }
    }

    @Test func r26dJoinRenewRestoresAWorkerWithStaleManagerAddresses() throws {
        let lab = try lab()
        let ids = try lab.nodeIDs()
        let token = try lab.on("n1", "token", "worker", "--quiet")
        try lab.lab("kill", "n4")
        let file = "\(lab.folder)/n4/lib/identity/node.conf"
        let conf = try String(contentsOfFile: file, encoding: .utf8).split(separator: "\n").map {
            $0.hasPrefix("managers=") ? "managers=\(lab.address(of: "outside")):2377" : String($0)
        }
        try (conf.joined(separator: "\n") + "\n").write(toFile: file, atomically: true, encoding: .utf8)
        try lab.start("n4", at: lab.today())
        try lab.waitUntilAnswers("n4")
        try lab.waitUntil("it looks for them in vain") { try lab.log("n4").contains("no session with the manager") }
        let refused = try lab.exec(
            "n4", ["swarmctl", "join", "--renew", "--advertise-addr", "192.0.2.1", token])
        #expect(refused.status == 1 && refused.errors.contains("keeps its addresses"))
        let wrong = JoinTokenText(token).withOtherSecret
        let denied = try lab.exec("n4", ["swarmctl", "join", "--renew", wrong])
        #expect(denied.status == 1 && denied.errors.contains("the join token is not valid any more"))
        try lab.on("n4", "join", "--renew", "--manager", "\(lab.address(of: "n2")):2377", token)
        try lab.waitUntil("it is back") { try lab.readyNodes() == lab.nodes }
        #expect(try lab.nodeIDs() == ids)
    }

    @Test func r26eJoinRenewRestoresAManagerThatLostItsLog() throws {
        let lab = try lab()
        try lab.keepSteady()
        let ids = try lab.nodeIDs()
        let processes = try lab.processes(of: "steady")
        // n3 must return before it is down and loses its task, also on a busy machine.
        try lab.setHeartbeat(seconds: 30)
        try lab.lab("kill", "n3")
        try FileManager.default.removeItem(atPath: "\(lab.folder)/n3/lib/raft")
        try lab.start("n3", at: lab.today())
        try lab.waitUntil("it says what is lost") {
            let info = try lab.on("n3", "info")
            return info.contains("raft is gone") && info.contains("swarmctl join --renew TOKEN")
        }
        let worker = try lab.on("n1", "token", "worker", "--quiet")
        let refused = try lab.exec("n3", ["swarmctl", "join", "--renew", worker])
        #expect(refused.status == 1 && refused.errors.contains("swarmctl token manager"))
        let output = try lab.on("n3", "join", "--renew", try lab.on("n1", "token", "manager", "--quiet"))
        #expect(output == "This node returned to its swarm as a manager.")
        try lab.createConfig("with-new-log", on: "n3")
        try lab.waitUntil("three managers decide") { try managers() == 3 }
        #expect(try lab.nodeIDs() == ids)
        #expect(try lab.processes(of: "steady") == processes)
        try lab.setHeartbeat(seconds: 5)
        // n3 votes again: the quorum survives the loss of another manager.
        try lab.lab("kill", "n1")
        try lab.waitUntil("the other two decide") {
            try lab.exec("n3", ["swarmctl", "config", "create", "c-\(UUID().uuidString)", "/etc/hostname"]).status == 0
        }
        try lab.start("n1", at: lab.today())
        try lab.waitUntil("all are back") { try lab.readyNodes() == lab.nodes }
    }

    @Test func r26eAManagerThatLostItsLogIsDemotedAndPromotedLikeOthers() throws {
        let lab = try lab()
        let ids = try lab.nodeIDs()
        try lab.lab("kill", "n2")
        try FileManager.default.removeItem(atPath: "\(lab.folder)/n2/lib/raft")
        try lab.start("n2", at: lab.today())
        try lab.waitUntil("it says what is lost") { try lab.on("n2", "info").contains("raft is gone") }
        try lab.on("n1", "node", "demote", "n2")
        try lab.waitUntil("it is a worker that lacks nothing") {
            try managers() == 2 && !lab.on("n2", "info").contains("raft is gone") && lab.readyNodes() == lab.nodes
        }
        try lab.on("n1", "node", "promote", "n2")
        try lab.waitUntil("three managers decide") { try managers() == 3 }
        try lab.createConfig("with-a-new-member", on: "n2")
        #expect(try lab.nodeIDs() == ids)
    }

    /// As after restoring a VM snapshot: the log lacks entries that the member acknowledged, and must not be used for
    /// it again.
    @Test func r26eAManagerReportsARolledBackDiskAndJoinRenewRestoresIt() throws {
        let lab = try lab()
        try lab.keepSteady()
        let ids = try lab.nodeIDs()
        let log = "\(lab.folder)/n3/lib/raft"
        let process = try lab.processID(of: "steady", on: "n3")
        try lab.setHeartbeat(seconds: 30)
        func elections() throws -> Int {
            try (lab.log("n1") + lab.log("n2")).ranges(of: "leading the cluster in term").count
        }
        func isReported() throws -> Bool {
            let info = try lab.exec("n3", ["swarmctl", "info"]).output
            return info.contains("has lost what it had acknowledged") && info.contains("swarmctl join --renew TOKEN")
        }
        // A busy machine may cause an election. The new leader does not know what n3 acknowledged, and resends the entries.
        for attempt in 1...3 where try !isReported() {
            try lab.lab("kill", "n3")
            try FileManager.default.copyItem(atPath: log, toPath: log + ".old")
            try lab.leader(isOneOf: ["n1", "n2"])
            try lab.start("n3", at: lab.today())
            try lab.waitUntilReady("n3")
            try lab.waitUntil("three managers decide") { try managers() == 3 }
            let before = try elections()
            for number in 1...3 { try lab.createConfig("acknowledged-\(attempt)-\(number)", on: "n3") }
            try lab.lab("kill", "n3")
            try FileManager.default.removeItem(atPath: log)
            try FileManager.default.moveItem(atPath: log + ".old", toPath: log)
            try lab.start("n3", at: lab.today())
            try lab.waitUntil("it says what is wrong") {
                try isReported() || elections() != before && lab.exec("n3", ["swarmctl", "node", "ls"]).status == 0
            }
        }
        try #require(try isReported())
        try lab.waitUntil("its log is set aside") { FileManager.default.fileExists(atPath: log + ".aside") }
        #expect(try lab.exec("n3", ["kill", "-0", process]).status == 0)
        let output = try lab.on("n3", "join", "--renew", try lab.on("n1", "token", "manager", "--quiet"))
        #expect(output == "This node returned to its swarm as a manager.")
        try lab.waitUntil("three managers decide") { try managers() == 3 }
        try lab.createConfig("with-another-log", on: "n3")
        // The old log is kept, since it may still hold entries that are needed.
        #expect(FileManager.default.fileExists(atPath: log + ".aside"))
        #expect(try lab.nodeIDs() == ids)
        #expect(try lab.processID(of: "steady", on: "n3") == process)
        try lab.setHeartbeat(seconds: 5)
    }

    /// A manager with a rolled-back disk may help elect a leader that lacks entries which a third manager knows are
    /// committed.
    @Test func r26eAManagerWithADivergedLogBecomesAWorkerAndKeepsTheLog() throws {
        let lab = try lab()
        try lab.keepSteady()
        let ids = try lab.nodeIDs()
        let right = try lab.leader(isOneOf: ["n1", "n2", "n3"])
        let others = ["n1", "n2", "n3"].filter { $0 != right }
        let (back, absent) = (others[0], others[1])
        let log = "\(lab.folder)/\(back)/lib/raft"
        let process = try lab.processID(of: "steady", on: right)
        try lab.setHeartbeat(seconds: 30)
        try lab.lab("kill", back)
        try FileManager.default.copyItem(atPath: log, toPath: log + ".old")
        try lab.start(back, at: lab.today())
        try lab.waitUntilReady(back)
        try lab.lab("kill", absent)
        for number in 1...3 { try lab.createConfig("overruled-\(number)", on: right) }
        try lab.lab("partition", right)
        try lab.lab("kill", back)
        try FileManager.default.removeItem(atPath: log)
        try FileManager.default.moveItem(atPath: log + ".old", toPath: log)
        for node in others { try lab.start(node, at: lab.today()) }
        for node in others { try lab.waitUntilReady(node) }
        try lab.leader(isOneOf: others)
        #expect(try !lab.configs(on: back).contains("overruled-1"))
        for number in 1...9 { try lab.createConfig("instead-\(number)", on: back) }
        try lab.lab("heal")
        try lab.waitUntil("it says what is wrong") {
            let info = try lab.exec(right, ["swarmctl", "info"]).output
            return info.contains("go on without changes that are committed here")
                && info.contains("swarmctl join --renew TOKEN")
        }
        try lab.waitUntil("its log is set aside") {
            FileManager.default.fileExists(atPath: "\(lab.folder)/\(right)/lib/raft.aside")
        }
        #expect(try lab.exec(right, ["kill", "-0", process]).status == 0)
        let token = try lab.on(back, "token", "manager", "--quiet")
        #expect(try lab.on(right, "join", "--renew", token) == "This node returned to its swarm as a manager.")
        try lab.waitUntil("three managers decide") { try managers() == 3 }
        #expect(try lab.configs(on: right).contains("instead-9"))
        #expect(try lab.nodeIDs() == ids)
        try lab.waitUntil("all are ready") { try lab.readyNodes() == lab.nodes }
        #expect(try lab.processID(of: "steady", on: right) == process)
        try lab.setHeartbeat(seconds: 5)
    }

    /// The number of managers that are leader or reachable.
    private func managers() throws -> Int {
        try lab().on("n1", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}").split(separator: "\n")
            .count { $0.hasSuffix("Leader") || $0.hasSuffix("Reachable") }
    }

    @Test func r26fARemovedNodeIsRefusedWithAReason() throws {
        let lab = try lab()
        let ids = try lab.nodeIDs()
        try lab.lab("kill", "n5")
        try lab.on("n1", "node", "rm", "--force", try #require(ids["n5"]))
        try lab.start("n5", at: lab.today())
        try lab.waitUntilAnswers("n5")
        let token = try lab.on("n1", "token", "worker", "--quiet")
        let refused = try lab.exec("n5", ["swarmctl", "join", "--renew", token])
        #expect(refused.status == 1 && refused.errors.contains("was removed from the cluster"))
        try lab.on("n5", "leave")
        try lab.on("n5", "join", token)
        try lab.waitUntil("it is back under another id") {
            let now = try lab.nodeIDs()
            return try lab.readyNodes() == lab.nodes && now["n5"] != ids["n5"]
        }
    }

    @Test func r27aTenMinutesOfClockSkewAreTolerated() throws {
        let lab = try lab()
        let ids = try lab.nodeIDs()
        try lab.moveTime(to: lab.today() + 600, of: ["n4"])
        try lab.moveTime(to: lab.today() - 600, of: ["n2", "n5"])
        // A new service reaches all nodes only if they have opened new sessions since the restart.
        try lab.on(
            "n1", "service", "create", "--detach", "--no-resolve-image", "--name", "skewed", "--mode", "global",
            "box:1",
            "sleep", "1000")
        try lab.waitUntil("a new service runs on all") {
            Set(try lab.tasks(of: "skewed").filter(\.isRunning).map(\.node)) == Set(lab.nodes)
        }
        try lab.on("n1", "service", "rm", "skewed")
        #expect(try lab.nodeIDs() == ids)
        for node in ["n2", "n4", "n5"] { #expect(try !lab.log(node).contains("clock here")) }
        try lab.moveTime(to: lab.today(), of: ["n2", "n4", "n5"])
        try lab.waitUntil("all are ready") { try lab.readyNodes() == lab.nodes }
    }

    /// The node's clock is earlier than its certificate's validity. The error names both times, and there is no burst
    /// of renewals.
    @Test func r27bAClockOneDayBehindIsReportedWithoutARetryStorm() throws {
        let lab = try lab()
        try lab.keepSteady()
        let process = try lab.processID(of: "steady", on: "n5")
        let file = "\(lab.folder)/n5/lib/identity/node.pem"
        let certificate = try String(contentsOfFile: file, encoding: .utf8)
        let before = try lab.log("n1").count { $0 == "\n" }
        try lab.moveTime(to: lab.today() - Self.day, of: ["n5"])
        try lab.waitUntil("the node names both times") {
            let info = try lab.on("n5", "info")
            return info.contains("is valid from") && info.contains("the clock here says")
                && info.contains("set the clock")
        }
        try lab.waitUntil("a manager calls it down") { try lab.readyNodes() == lab.nodes.filter { $0 != "n5" } }
        #expect(try String(contentsOfFile: file, encoding: .utf8) == certificate)
        #expect(try lab.log("n5").split(separator: "\n").count { $0.contains("no session") } < 20)
        #expect(try lab.log("n1").count { $0 == "\n" } - before < 20)
        #expect(try lab.exec("n5", ["kill", "-0", process]).status == 0)
        try lab.moveTime(to: lab.today(), of: ["n5"])
        try lab.waitUntil("it is back") { try lab.readyNodes() == lab.nodes }
    }

    /// The leader issues certificates and validates them by its own clock.
    @Test func r27cALeaderWithItsClockOneDayBehindReportsItAndIsReplaced() throws {
        let lab = try lab()
        let managers = ["n1", "n2", "n3"]
        let former = try lab.leader(among: managers)
        // The leader cannot distinguish this from a clock that was ahead, and may return to its previous certificate.
        func certificates() throws -> [String] {
            try lab.nodes.filter { $0 != former }.map {
                try String(contentsOfFile: "\(lab.folder)/\($0)/lib/identity/node.pem", encoding: .utf8)
            }
        }
        let before = try certificates()
        let others = managers.filter { $0 != former }
        let lines = try others.map { try lab.log($0).count { $0 == "\n" } }
        try lab.moveTime(to: lab.today() - Self.day, of: [former])
        try lab.waitUntil("it names both times") {
            let info = try lab.exec(former, ["swarmctl", "info"]).output
            return info.contains("is valid from") && info.contains("set the clock")
        }
        try lab.leader(isOneOf: others)
        try lab.createConfig("without-\(former)", on: others[0])
        try lab.waitUntil("the others call it down") {
            try lab.readyNodes(seenFrom: others[0]) == lab.nodes.filter { $0 != former }
        }
        #expect(try certificates() == before)
        for (other, count) in zip(others, lines) {
            #expect(try lab.log(other).count { $0 == "\n" } - count < 40, "the log of \(other) tells of a storm")
        }
        try lab.moveTime(to: lab.today(), of: [former])
        try lab.waitUntil("it is back") { try lab.readyNodes(seenFrom: former) == lab.nodes }
        try lab.createConfig("with-\(former)", on: former)
    }

    /// Then neither the newest certificate nor the one before it is valid.
    @Test func r27dNodesWhoseClocksWereAheadTwiceReturnByThemselves() throws {
        let lab = try lab()
        try lab.keepSteady()
        let ids = try lab.nodeIDs()
        let processes = try lab.processes(of: "steady")
        for days in [50, 100] {
            try lab.moveTime(to: lab.today() + days * Self.day, of: lab.nodes)
            try lab.waitUntil("certificates are renewed at half of their time", seconds: 60) {
                try lab.nodes.allSatisfy { try lab.log($0).contains("the node's certificate is renewed") }
            }
        }
        try lab.moveTime(to: lab.today(), of: lab.nodes)
        try lab.waitUntil("all nodes are ready by the right clock", seconds: 60) {
            try lab.readyNodes() == lab.nodes
        }
        #expect(try lab.nodeIDs() == ids)
        #expect(try lab.processes(of: "steady") == processes)
    }
}

/// Produces a join token with a wrong secret.
private struct JoinTokenText {
    let parts: [String]
    init(_ token: String) { parts = token.split(separator: "-").map(String.init) }

    var withOtherSecret: String {
        var parts = parts
        parts[3] = String(repeating: "0", count: 25)
        return parts.joined(separator: "-")
    }
}

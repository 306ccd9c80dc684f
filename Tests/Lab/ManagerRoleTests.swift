import Foundation
import Testing

/// Nodes that are promoted, are demoted, leave and are removed.
@Suite(.serialized, .lab("roles", number: 10, managers: 3, workers: 2)) struct ManagerRoleTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    private struct NodeRow {
        var id: String
        var name: String
        var status: String
        /// Leader, Reachable, Unreachable or empty.
        var manager: String
    }

    private func nodes(seenFrom node: String) throws -> [NodeRow] {
        let text = try lab().on(
            node, "node", "ls", "--format", "{{.ID}}|{{.Hostname}}|{{.Status}}|{{.ManagerStatus}}")
        return text.split(separator: "\n").map { line in
            let parts = line.split(separator: "|", omittingEmptySubsequences: false).map(String.init)
            return NodeRow(id: parts[0], name: parts[1], status: parts[2], manager: parts[3])
        }
    }

    /// The ready node with this name.
    private func row(_ name: String, seenFrom node: String) throws -> NodeRow {
        try #require(try nodes(seenFrom: node).first { $0.name == name && $0.status == "Ready" })
    }

    /// Whether a node that left is up again, with an id that is not its old one.
    private func isBack(_ name: String, insteadOf oldID: String) throws -> Bool {
        try nodes(seenFrom: "n1").contains { $0.name == name && $0.status == "Ready" && $0.id != oldID }
    }

    private func leader(seenFrom node: String) throws -> String {
        try #require(try nodes(seenFrom: node).first { $0.manager == "Leader" }).name
    }

    /// The three managers, the leader first.
    private func leaderAndFollowers() throws -> (leader: String, first: String, second: String) {
        let leader = try leader(seenFrom: "n1")
        let others = ["n1", "n2", "n3"].filter { $0 != leader }
        return (leader, others[0], others[1])
    }

    private func waitForManagers(_ names: [String], seenFrom node: String) throws {
        try lab().waitUntil("\(names) are the managers") { try isManaged(by: names, seenFrom: node) }
    }

    private func isManaged(by names: [String], seenFrom node: String) throws -> Bool {
        let rows = try nodes(seenFrom: node)
        let up = rows.filter { $0.status == "Ready" && ["Leader", "Reachable"].contains($0.manager) }
        return up.map(\.name).sorted() == names && rows.count { !$0.manager.isEmpty } == names.count
    }

    /// The container id and pid of each task. Equal strings mean the same processes.
    private func processes(of tasks: [String], seenFrom node: String) throws -> [String] {
        try tasks.map { task in
            let json = try lab().api(node, "/tasks/\(task)")
            let container = json.range(of: "\"ContainerID\":\"[0-9a-f]+\"", options: .regularExpression)
            let pid = json.range(of: "\"PID\":[0-9]+", options: .regularExpression)
            return "\(json[try #require(container)]) \(json[try #require(pid)])"
        }
    }

    private func write(on node: String) throws -> Command.Result {
        try lab().exec(node, ["swarmctl", "config", "create", "c-\(UUID().uuidString)", "/etc/hostname"])
    }

    /// With one of four managers down, the quorum of three needs the promoted one.
    @Test func aPromotedWorkerCountsTowardsTheQuorum() throws {
        let lab = try lab()
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "steady", "--replicas", "8", "box:1", "sleep",
            "1000")
        let before = try lab.tasks(of: "steady").map(\.id).sorted()
        let containers = try processes(of: before, seenFrom: "n1")
        #expect(try lab.exec("n4", ["swarmctl", "node", "ls"]).status != 0)
        try lab.on("n1", "node", "promote", "n4")
        try waitForManagers(["n1", "n2", "n3", "n4"], seenFrom: "n1")
        try lab.waitUntil("the new manager answers") { try nodes(seenFrom: "n4").count == 5 }
        try lab.lab("kill", "n2")
        try lab.waitUntil("a write is accepted", seconds: 10) { try write(on: "n4").status == 0 }
        #expect(try lab.tasks(of: "steady", on: "n4").filter(\.isRunning).map(\.id).sorted() == before)
        #expect(try processes(of: before, seenFrom: "n4") == containers)
        try lab.lab("start", "n2")
        try waitForManagers(["n1", "n2", "n3", "n4"], seenFrom: "n4")
        let output = try lab.on("n4", "node", "demote", "n4")
        #expect(output.contains("demoted"))
        try waitForManagers(["n1", "n2", "n3"], seenFrom: "n1")
        try lab.waitUntil("it answers as a worker") {
            try lab.exec("n4", ["swarmctl", "node", "ls"]).errors.contains("not a swarm manager")
                && !FileManager.default.fileExists(atPath: "\(lab.folder)/n4/lib/raft")
        }
        #expect(try processes(of: before, seenFrom: "n1") == containers)
        try lab.on("n1", "service", "rm", "steady")
    }

    /// R22: two workers are promoted at once, then two managers are demoted, possibly the leader. Every write is
    /// accepted.
    @Test func r22WritesSucceedWhileSeveralManagersArePromotedAndDemoted() throws {
        let lab = try lab()
        func waitWhileWriting(_ names: [String], seenFrom node: String) throws {
            try lab.waitUntil("\(names) are the managers") {
                let result = try write(on: node)
                #expect(result.status == 0, "\(result.errors)")
                return try isManaged(by: names, seenFrom: node)
            }
        }
        try lab.on("n1", "node", "promote", "n4", "n5")
        try waitWhileWriting(["n1", "n2", "n3", "n4", "n5"], seenFrom: "n1")
        // All five vote: three form a quorum.
        for node in ["n2", "n3"] { try lab.lab("kill", node) }
        try lab.waitUntil("a write is accepted", seconds: 10) { try write(on: "n5").status == 0 }
        for node in ["n2", "n3"] { try lab.lab("start", node) }
        try waitForManagers(["n1", "n2", "n3", "n4", "n5"], seenFrom: "n4")
        let leader = try leader(seenFrom: "n4")
        // If one of the original three leads, it is among those demoted.
        let going = ["n1", "n2", "n3"].sorted { $0 == leader && $1 != leader }.prefix(2)
        let staying = try #require(["n1", "n2", "n3"].first { !going.contains($0) })
        try lab.on(staying, "node", "demote", going[0], going[1])
        try waitWhileWriting([staying, "n4", "n5"], seenFrom: staying)
        for node in going {
            try lab.waitUntil("\(node) answers as a worker") {
                try lab.exec(node, ["swarmctl", "node", "ls"]).errors.contains("not a swarm manager")
            }
        }
        // Two are promoted and two demoted.
        try lab.on(staying, "node", "promote", going[0], going[1])
        try lab.on(staying, "node", "demote", "n4", "n5")
        try waitWhileWriting(["n1", "n2", "n3"], seenFrom: staying)
    }

    /// R22: the leader is demoted.
    @Test func r22ADemotedLeaderTransfersLeadershipWithoutRestartingTasks() throws {
        let lab = try lab()
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "calm", "--replicas", "6", "box:1", "sleep",
            "1000")
        let before = try lab.tasks(of: "calm").map(\.id).sorted()
        let containers = try processes(of: before, seenFrom: "n1")
        let old = try leader(seenFrom: "n1")
        let others = ["n1", "n2", "n3"].filter { $0 != old }
        func handOvers() throws -> Int { try lab.log(old).ranges(of: "it hands the lead over").count }
        let handOversBefore = try handOvers()
        try lab.on(old, "node", "demote", old)
        try waitForManagers(others, seenFrom: others[0])
        #expect(try handOvers() > handOversBefore)
        #expect(others.contains(try leader(seenFrom: others[0])))
        #expect(try write(on: others[1]).status == 0)
        #expect(try lab.tasks(of: "calm", on: others[0]).filter(\.isRunning).map(\.id).sorted() == before)
        #expect(try processes(of: before, seenFrom: others[0]) == containers)
        try lab.on(others[0], "node", "promote", old)
        try waitForManagers(["n1", "n2", "n3"], seenFrom: others[0])
        #expect(try lab.tasks(of: "calm", on: others[0]).filter(\.isRunning).map(\.id).sorted() == before)
        try lab.on(others[0], "service", "rm", "calm")
    }

    /// R22: a paused manager is removed from Raft, and is promoted again before it learns of that.
    @Test func r22AManagerDemotedAndPromotedWhilePausedVotesAgain() throws {
        let lab = try lab()
        let (leader, sleeping, third) = try leaderAndFollowers()
        try lab.lab("stop", sleeping)
        try lab.on(leader, "node", "demote", sleeping)
        try lab.waitUntil("Raft goes on without it") {
            try nodes(seenFrom: leader).contains { $0.name == sleeping && $0.manager.isEmpty }
        }
        try lab.on(leader, "node", "promote", sleeping)
        try lab.lab("cont", sleeping)
        try waitForManagers(["n1", "n2", "n3"], seenFrom: leader)
        // It votes again: it forms a quorum with the leader alone.
        try lab.lab("kill", third)
        try lab.waitUntil("a write is accepted", seconds: 10) { try write(on: sleeping).status == 0 }
        try lab.lab("start", third)
        try waitForManagers(["n1", "n2", "n3"], seenFrom: sleeping)
    }

    /// R22: attempts to remove a manager while another one is down.
    @Test func r22DemoteOrLeaveThatWouldLoseTheQuorumIsRejected() throws {
        let lab = try lab()
        let (leader, lost, kept) = try leaderAndFollowers()
        try lab.lab("kill", lost)
        try lab.waitUntil("the loss is seen") {
            try nodes(seenFrom: leader).contains { $0.name == lost && $0.manager == "Unreachable" }
        }
        // The follower reports the loss too, since it asks the leader. The node is not Down yet.
        let row = try #require(try nodes(seenFrom: kept).first { $0.name == lost })
        #expect(row.manager == "Unreachable" && row.status == "Ready", "\(row)")
        let demotion = try lab.exec(kept, ["swarmctl", "node", "demote", kept])
        #expect(demotion.status != 0)
        #expect(demotion.errors.contains("loss of quorum (1 of the remaining 2 managers are reachable)"))
        let leave = try lab.exec(kept, ["swarmctl", "leave", "--force"])
        #expect(leave.status != 0 && leave.errors.contains("loss of quorum"))
        let removal = try lab.exec(leader, ["swarmctl", "node", "rm", "--force", lost])
        #expect(removal.status != 0 && removal.errors.contains("must be demoted"))
        // The remaining managers are unaffected.
        #expect(try write(on: kept).status == 0)
        try lab.lab("start", lost)
        try waitForManagers(["n1", "n2", "n3"], seenFrom: leader)
    }

    /// R22: the manager's death has not been detected yet.
    @Test func r22TheQuorumCheckExcludesAManagerThatJustDied() throws {
        let lab = try lab()
        let (leader, lost, kept) = try leaderAndFollowers()
        try lab.lab("kill", lost)
        let demotion = try lab.exec(leader, ["swarmctl", "node", "demote", kept])
        #expect(demotion.status != 0, "\(demotion)")
        #expect(demotion.errors.contains("loss of quorum (1 of the remaining 2 managers are reachable)"))
        #expect(try write(on: kept).status == 0)
        try lab.lab("start", lost)
        try waitForManagers(["n1", "n2", "n3"], seenFrom: leader)
    }

    /// R22: a leader must be demoted before it is removed. With two managers, it hands over to the other one.
    @Test func r22ManagersCanBeDemotedExceptForTheLastOne() throws {
        let lab = try lab()
        let old = try leader(seenFrom: "n1")
        let others = ["n1", "n2", "n3"].filter { $0 != old }
        let removal = try lab.exec(others[0], ["swarmctl", "node", "rm", "--force", old])
        #expect(removal.status != 0 && removal.errors.contains("must be demoted"), "\(removal.errors)")
        try lab.on(old, "node", "demote", others[1])
        try waitForManagers([others[0], old].sorted(), seenFrom: old)
        try lab.on(old, "node", "demote", old)
        try waitForManagers([others[0]], seenFrom: others[0])
        #expect(try leader(seenFrom: others[0]) == others[0])
        #expect(try write(on: others[0]).status == 0)
        let last = try lab.exec(others[0], ["swarmctl", "node", "demote", others[0]])
        #expect(last.status != 0 && last.errors.contains("demote the last manager"), "\(last.errors)")
        for node in [old, others[1]] { try lab.on(others[0], "node", "promote", node) }
        try waitForManagers(["n1", "n2", "n3"], seenFrom: others[0])
    }

    @Test func aManagerLeavesByForceAndJoinsAgain() throws {
        let lab = try lab()
        let leader = try leader(seenFrom: "n1")
        let other = leader == "n1" ? "n2" : "n1"
        let refused = try lab.exec(leader, ["swarmctl", "leave"])
        #expect(refused.status != 0)
        #expect(refused.errors.contains("participating as a manager") && refused.errors.contains("--force"))
        let id = try row(leader, seenFrom: other).id
        try lab.on(leader, "leave", "--force")
        let rest = ["n1", "n2", "n3"].filter { $0 != leader }
        try waitForManagers(rest, seenFrom: other)
        try lab.waitUntil("it is down") {
            try nodes(seenFrom: other).contains { $0.id == id && $0.status == "Down" && $0.manager.isEmpty }
        }
        #expect(try write(on: rest[0]).status == 0 && write(on: rest[1]).status == 0)
        try lab.on(leader, "join", try lab.on(other, "token", "manager", "--quiet"))
        try waitForManagers(["n1", "n2", "n3"], seenFrom: other)
        try lab.on(other, "node", "rm", id)
        #expect(try !nodes(seenFrom: other).contains { $0.id == id })
    }

    @Test func aRemovedNodeIsRejectedAndRejoinsWithANewID() throws {
        let lab = try lab()
        let id = try row("n4", seenFrom: "n1").id
        let refused = try lab.exec("n1", ["swarmctl", "node", "rm", id])
        #expect(refused.status != 0 && refused.errors.contains("is not down"))
        try lab.on("n1", "node", "rm", "--force", id)
        try lab.waitUntil("the node knows that it was removed") {
            try lab.on("n4", "info").contains("Error: node \(id) was removed from the cluster")
        }
        #expect(try !nodes(seenFrom: "n1").contains { $0.id == id })
        try lab.on("n4", "leave")
        try lab.on("n4", "join", try lab.on("n1", "token", "worker", "--quiet"))
        try lab.waitUntil("it is back under another id") { try isBack("n4", insteadOf: id) }
    }

    /// As on a full disk: the managers have already admitted the node when it fails to store its certificate.
    @Test func aFailedJoinLeavesNoNodeEntry() throws {
        let lab = try lab()
        let id = try row("n4", seenFrom: "n1").id
        try lab.on("n4", "leave")
        try lab.on("n1", "node", "rm", id)
        let before = try nodes(seenFrom: "n1").map(\.id)
        let inTheWay = "\(lab.folder)/n4/lib/identity/roots.pem"
        for role in ["worker", "manager"] {
            try FileManager.default.createDirectory(atPath: inTheWay, withIntermediateDirectories: false)
            let failed = try lab.exec("n4", ["swarmctl", "join", try lab.on("n1", "token", role, "--quiet")])
            try FileManager.default.removeItem(atPath: inTheWay)
            #expect(failed.status == 1 && failed.errors.contains("have taken it off their list"), "\(failed)")
            #expect(try nodes(seenFrom: "n1").map(\.id) == before)
        }
        try lab.on("n4", "join", try lab.on("n1", "token", "worker", "--quiet"))
        try lab.waitUntil("it is back") { try isBack("n4", insteadOf: id) }
        #expect(try nodes(seenFrom: "n1").count == before.count + 1)
    }

    @Test func anOldJoinTokenIsRejectedAfterRotation() throws {
        let lab = try lab()
        let id = try row("n4", seenFrom: "n1").id
        try lab.on("n4", "leave")
        try lab.waitUntil("it is down at once", seconds: 5) {
            try nodes(seenFrom: "n1").contains { $0.id == id && $0.status == "Down" }
        }
        for role in ["worker", "manager"] {
            let old = try lab.on("n1", "token", role, "--quiet")
            let new = try lab.on("n2", "token", role, "--rotate", "--quiet")
            #expect(new != old)
            let refused = try lab.exec("n4", ["swarmctl", "join", old])
            #expect(refused.status != 0 && refused.errors.contains("the join token is not valid any more"))
        }
        try lab.on("n4", "join", try lab.on("n3", "token", "worker", "--quiet"))
        try lab.waitUntil("it is back") { try isBack("n4", insteadOf: id) }
        try lab.on("n1", "node", "rm", id)
    }
}

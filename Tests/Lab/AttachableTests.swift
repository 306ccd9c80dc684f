import Foundation
import Testing

/// Plain containers in an attachable overlay network, together with services on other nodes.
@Suite(.serialized, .lab("attach", number: 17, managers: 1, workers: 1)) struct AttachableTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    /// Runs a shell command in a plain container.
    private func inside(_ node: String, _ container: String, _ command: String) throws -> Command.Result {
        try lab().exec(node, ["swarmctl", "exec", container, "sh", "-c", command])
    }

    private func refusal(_ node: String, _ arguments: String...) throws -> String {
        let result = try lab().exec(node, ["swarmctl"] + arguments)
        #expect(result.status != 0, "\(arguments): \(result.output)")
        return result.errors
    }

    /// Sends the request of `docker network connect` or `disconnect`. Returns the error, or an empty string.
    private func ask(to verb: String, _ container: String, in network: String) throws -> String {
        let body = "{\"Container\":\"\(container)\"}"
        return try lab().exec(
            "n1",
            [
                "curl", "-sS", "--unix-socket", "/run/swarm/swarm.sock", "-H", "Content-Type: application/json", "-d",
                body, "http://swarm/networks/\(network)/\(verb)",
            ]
        ).output
    }

    @Test func containersAndServicesReachEachOtherAcrossNodes() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "--attachable", "--subnet", "10.50.0.0/24", "shop")
        try lab.on("n1", "network", "create", "closed")
        try NetworkChecks(lab: lab).create(
            "web", ["--network", "shop", "--mode", "global", "--init", "box:1", "sh", "-c", NetworkChecks.server])
        // A worker knows the networks of its tasks.
        let found = try lab.on("n2", "network", "inspect", "--format", "{{json .Containers}}", "shop")
        #expect(found.contains("\"web.") && found.contains("\"10.50.0."), "\(found)")
        #expect(try lab.on("n2", "network", "ls").contains("ingress"))
        #expect(try refusal("n2", "network", "rm", "shop").contains("remove it on a manager"))
        // One container starts on the worker, which asks the manager. Another connects on the manager while it runs.
        try lab.on(
            "n2", "run", "--detach", "--init", "--name", "db", "--network", "shop", "--network-alias", "store", "--ip",
            "10.50.0.77", "box:1", "sh", "-c", NetworkChecks.server)
        try lab.on("n1", "run", "--detach", "--init", "--name", "tool", "box:1", "sleep", "1000")
        #expect(try ask(to: "connect", "tool", in: "shop") == "")
        let ownLines = "grep -c $(hostname) /etc/hosts"
        #expect(try inside("n1", "tool", ownLines).output.contains("2"), "it finds itself in both networks")
        for (node, container) in [("n1", "tool"), ("n2", "db")] {
            try lab.waitUntil("\(container) reaches both tasks") {
                let ask = "for i in 1 2 3 4; do wget -q -O - http://web/; done"
                return Set(try inside(node, container, ask).output.split(separator: "\n")).count == 2
            }
        }
        for name in ["db", "store", "10.50.0.77"] {
            let answer = try inside("n1", "tool", "wget -q -O - http://\(name)/")
            #expect(answer.status == 0 && !answer.output.isEmpty, "\(name): \(answer)")
        }
        for task in try lab.tasks(of: "web").filter(\.isRunning) {
            let pid = try lab.processID(of: task.id)
            #expect(try lab.addresses(of: "store", node: task.node, inside: pid) == ["10.50.0.77"])
            let ask = ["/bin/busybox", "wget", "-q", "-O", "-", "http://10.50.0.77/"]
            let answer = try lab.exec(task.node, Lab.inside(pid, ask))
            #expect(answer.status == 0, "from \(task.node): \(answer)")
        }

        let closed = "Could not attach to network closed: network closed not manually attachable"
        #expect(try refusal("n2", "run", "--network", "closed", "box:1", "true").contains(closed))
        #expect(try ask(to: "connect", "tool", in: "closed").contains(closed))
        #expect(
            try refusal("n1", "run", "--network", "shop", "--ip", "10.50.0.77", "box:1", "true")
                .contains("Address already in use"))

        // The network is in use until the last container has left.
        try lab.on("n1", "service", "rm", "web")
        #expect(try ask(to: "disconnect", "tool", in: "shop") == "")
        #expect(try ask(to: "disconnect", "tool", in: "shop").contains("tool is not connected to network shop"))
        #expect(try inside("n1", "tool", ownLines).output.contains("1"))
        #expect(try refusal("n1", "network", "rm", "shop").contains("in use by container db on node n2"))
        try lab.on("n2", "rm", "--force", "db")
        try lab.waitUntil("the network can be removed") {
            try lab.exec("n1", ["swarmctl", "network", "rm", "shop"]).status == 0
        }
        try lab.on("n1", "rm", "--force", "tool")
    }

    /// The container keeps its attachment while its node's daemon is down.
    @Test func aNetworkAttachmentSurvivesADaemonRestart() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "--attachable", "kept")
        try lab.on(
            "n2", "run", "--detach", "--init", "--name", "lasting", "--network", "kept", "box:1", "sh", "-c",
            NetworkChecks.server)
        try lab.on("n1", "run", "--detach", "--init", "--name", "client", "--network", "kept", "box:1", "sleep", "1000")
        let ask = "wget -q -O - http://lasting/"
        try lab.waitUntil("it answers") { try inside("n1", "client", ask).status == 0 }
        try lab.lab("kill", "n2")
        try lab.lab("start", "n2")
        try lab.waitUntil("it answers again") { try inside("n1", "client", ask).status == 0 }
        try lab.waitUntilAnswers("n2")
        try lab.on("n2", "restart", "--time", "0", "lasting")
        try lab.waitUntil("it answers after a restart") { try inside("n1", "client", ask).status == 0 }
        try lab.on("n2", "rm", "--force", "lasting")
        try lab.on("n1", "rm", "--force", "client")
    }

    /// Deploying a stack again recreates its network under a new id.
    @Test func aContainerReattachesToARecreatedNetwork() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "--attachable", "--subnet", "10.51.0.0/24", "anew")
        try lab.on("n2", "run", "--init", "--name", "back", "--network", "anew", "box:1", "true")
        try lab.waitUntil("the network can be removed") {
            try lab.exec("n1", ["swarmctl", "network", "rm", "anew"]).status == 0
        }
        #expect(try refusal("n2", "start", "back").contains("anew was removed from the cluster"))
        try lab.on("n1", "network", "create", "--attachable", "--subnet", "10.52.0.0/24", "anew")
        try lab.on("n2", "start", "--attach", "back")
        let place = try lab.on("n2", "inspect", "--format", "{{json .NetworkSettings.Networks}}", "back")
        let network = try lab.on("n1", "network", "inspect", "--format", "{{.Id}}", "anew")
        #expect(place.contains(network), "\(place)")
        try lab.on("n2", "rm", "back")
        try lab.on("n1", "network", "rm", "anew")
    }
}

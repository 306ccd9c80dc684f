import Foundation
import Testing

/// Names and host ports as tasks come and go, on three nodes.
@Suite(.serialized, .lab("names", number: 9, managers: 1, workers: 2)) struct NameTests {
    private func lab() throws -> Lab { try #require(Lab.current) }
    private func checks() throws -> NetworkChecks { NetworkChecks(lab: try lab()) }

    /// Starts a container on each node to send lookups from. Returns their pids by node.
    private func askers(_ service: String, network: String) throws -> [String: String] {
        let lab = try lab()
        let hostname = service + "-{{.Node.Hostname}}"
        try checks().create(
            service, ["--mode", "global", "--hostname", hostname, "--network", network, "box:1", "sleep", "1000"])
        var found: [String: String] = [:]
        for node in lab.nodes { found[node] = try lab.processID(of: service, on: node) }
        return found
    }

    private func expectAnswers(
        _ name: String, _ count: Int, on askers: [String: String], seconds: Double = 30,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let lab = try lab()
        for (node, pid) in askers.sorted(by: { $0.key < $1.key }) {
            try lab.waitUntil(
                "\(node) knows \(count) addresses of \(name)", seconds: seconds,
                { try lab.addresses(of: name, node: node, inside: pid).count == count }, sourceLocation: sourceLocation)
        }
    }

    /// R3: the task has no successor, so its death alone must change the answers.
    @Test func r3ADeadTasksAddressIsRemovedFromDNSOnAllNodes() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "ends")
        try checks().create(
            "brief",
            [
                "--endpoint-mode", "dnsrr", "--replicas", "3", "--network", "ends", "--restart-condition", "none",
                "box:1", "sleep", "1000",
            ])
        let askers = try askers("ask-ends", network: "ends")
        // A global service's tasks are found by their hostnames.
        for node in lab.nodes { try expectAnswers("ask-ends-\(node)", 1, on: askers) }
        try expectAnswers("brief", 3, on: askers)
        let task = try #require(try lab.tasks(of: "brief").first { $0.isRunning && $0.node == "n3" })
        let pid = try lab.processID(of: task.id)
        try lab.stop(pid, on: "n3", signal: "KILL")
        try expectAnswers("brief", 2, on: askers)
        try expectAnswers("tasks.brief", 2, on: askers)
        try lab.on("n1", "service", "rm", "brief", "ask-ends")
    }

    /// A lost node is detected after three heartbeats (15 s, +10 %). Its daemon stays away, and reports nothing.
    @Test func r3ALostNodesAddressesAreRemovedFromDNS() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "losses")
        try checks().create(
            "spread",
            [
                "--endpoint-mode", "dnsrr", "--mode", "global", "--network", "losses", "--restart-condition", "none",
                "box:1", "sleep", "1000",
            ])
        var askers = try askers("ask-losses", network: "losses")
        try expectAnswers("spread", 3, on: askers)
        let pid = try lab.processID(of: "spread", on: "n3")
        try lab.lab("kill", "n3")
        try lab.stop(pid, on: "n3", signal: "KILL")
        askers["n3"] = nil
        try expectAnswers("spread", 2, on: askers, seconds: 60)
        try lab.lab("start", "n3")
        try lab.waitUntil("the node is back") {
            try lab.on("n1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}").contains("n3 Ready")
        }
        try lab.on("n1", "service", "rm", "spread", "ask-losses")
    }

    /// Two stacks share a network and both have a `web`.
    @Test func anAliasWithoutTasksDoesNotResolveToAnotherStack() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "shared")
        func create(_ service: String, of stack: String, _ arguments: String...) throws {
            let label = "com.docker.stack.namespace=\(stack)"
            try checks().create(
                "\(stack)_\(service)",
                ["--endpoint-mode", "dnsrr", "--label", label, "--container-label", label] + arguments
                    + ["box:1", "sleep", "1000"])
        }
        for stack in ["prod", "staging"] { try create("web", of: stack, "--network", "name=shared,alias=web") }
        try create("asker", of: "staging", "--network", "shared", "--constraint", "node.hostname==n3")
        let asker = ["n3": try lab.processID(of: "staging_asker", on: "n3")]
        try expectAnswers("web", 1, on: asker)
        try lab.on("n1", "service", "scale", "staging_web=0")
        try expectAnswers("web", 0, on: asker)
        try lab.waitUntil("the last task has gone") { try lab.tasks(of: "staging_web").filter(\.isRunning).isEmpty }
        // Once the node sees this change, it has received all earlier ones too.
        try lab.on("n1", "service", "scale", "prod_web=2")
        try expectAnswers("prod_web", 2, on: asker)
        try expectAnswers("web", 0, on: asker)
        try lab.on("n1", "service", "rm", "prod_web", "staging_web", "staging_asker")
    }

    private static let kept = """
        services:
          web:
            image: box:1
            init: true
            command: ["sh", "-c", "\(NetworkChecks.server)"]
            environment: {VERSION: "${VERSION}"}
            x-readiness: {tcp: 80}
            deploy: {replicas: 2, update_config: {monitor: 500ms}}
          client:
            image: box:1
            init: true
            command: sleep 1000
            deploy: {placement: {constraints: [node.hostname == n1]}}

        """

    /// nginx, HAProxy and Java look a name up once: that address must keep leading to a serving task.
    @Test func aDNSAnswerCachedForeverLosesNoRequest() throws {
        let lab = try lab()
        let base = "\(lab.folder)/kept"
        try NameTests.kept.write(toFile: "\(base).yml", atomically: true, encoding: .utf8)
        try NetworkTests.requests.write(toFile: "\(base).py", atomically: true, encoding: .utf8)
        func deploy(_ version: Int) throws {
            let deploy = ["swarmctl", "stack", "deploy", "--resolve-image", "never", "-c", "\(base).yml", "kept"]
            try lab.exec("n1", ["env", "VERSION=\(version)"] + deploy).succeed()
        }
        try deploy(1)
        let client = try lab.processID(of: "kept_client", on: "n1")
        var addresses: Set<String> = []
        try lab.waitUntil("the name has two addresses") {
            addresses = try lab.addresses(of: "web", node: "n1", inside: client)
            return addresses.count == 2
        }
        for address in addresses {
            let words = ["/usr/bin/python3", "\(base).py", address, "80", "60", "\(base).stop"]
            _ = try lab.start("n1", Lab.inside(client, words), output: "\(base)-\(address).txt")
        }
        try deploy(2)
        for replicas in [1, 3] { try lab.on("n1", "service", "scale", "kept_web=\(replicas)") }
        try lab.on("n1", "node", "update", "--availability", "drain", "n3")
        try lab.waitUntil("the node is drained") {
            let tasks = try lab.tasks(of: "kept_web").filter(\.isRunning)
            return tasks.count == 3 && !tasks.contains { $0.node == "n3" }
        }
        try "".write(toFile: "\(base).stop", atomically: true, encoding: .utf8)
        for address in addresses {
            var report = ""
            try lab.waitUntil("the last request has ended") {
                report = try String(contentsOfFile: "\(base)-\(address).txt", encoding: .utf8)
                return report.contains("requests ")
            }
            #expect(report.hasSuffix("lost 0\n"), "\(report)")
        }
        #expect(try lab.addresses(of: "web", node: "n1", inside: client) == addresses)
        try lab.on("n1", "node", "update", "--availability", "active", "n3")
        try lab.on("n1", "stack", "rm", "kept")
    }

    private static let verboseServer = "mkdir -p /www; echo here > /www/index.html; exec httpd -f -vv -p 80 -h /www"

    /// The port answers only on the task's node, and the task sees the client's address.
    @Test func aHostPortAnswersOnlyOnItsNodeAndKeepsTheClientAddress() throws {
        let lab = try lab()
        try checks().create(
            "local",
            [
                "--publish", "mode=host,target=80,published=8095", "--constraint", "node.hostname==n2", "--init",
                "box:1",
                "sh", "-c", NameTests.verboseServer,
            ])
        try lab.waitUntil("the port answers on n2") { try lab.answers(8095, at: lab.address(of: "n2")) }
        for node in ["n1", "n3"] {
            let refused = try lab.exec("outside", ["curl", "-sS", "-m", "2", "http://\(lab.address(of: node)):8095/"])
            #expect(refused.status == 7, "\(node): \(refused)")
        }
        try expectClient("local")
        try lab.on("n1", "service", "rm", "local")
    }

    /// The port is free for the next task, and no other error hides the reason for the failed start.
    @Test func aTaskThatFailsToStartReleasesItsHostPort() throws {
        let lab = try lab()
        let arguments = ["--publish", "mode=host,target=80,published=8097", "--constraint", "node.hostname==n2"]
        let failed = try lab.exec(
            "n1",
            ["swarmctl", "service", "create", "--no-resolve-image", "--name", "wrong", "--restart-condition", "none"]
                + arguments + ["box:1", "/nope"])
        #expect(failed.status != 0 && failed.errors.contains("/nope"), "\(failed)")
        try checks().create("right", arguments + ["box:1", "sh", "-c", NameTests.verboseServer])
        try lab.waitUntil("the port answers on n2") { try lab.answers(8097, at: lab.address(of: "n2")) }
        try lab.on("n1", "service", "rm", "wrong", "right")
    }

    /// With an ingress port, a task on the contacted node sees the client's address. Other tasks see that node's
    /// address.
    @Test func anIngressPortKeepsTheClientAddressOnlyForLocalTasks() throws {
        let lab = try lab()
        try checks().create(
            "seen",
            [
                "--publish", "8096:80", "--constraint", "node.hostname==n2", "--init", "box:1", "sh", "-c",
                NameTests.verboseServer,
            ])
        try lab.waitUntil("the port answers on n1") { try lab.answers(8096, at: lab.address(of: "n1")) }
        try lab.waitUntil("the request is logged") { try !logs("seen").isEmpty }
        #expect(try !logs("seen").contains("\(lab.address(of: "outside"))]:"))
        try lab.waitUntil("the port answers on n2") { try lab.answers(8096, at: lab.address(of: "n2")) }
        try expectClient("seen")
        try lab.on("n1", "service", "rm", "seen")
    }

    /// No node forwards with its own address in place of the client's. Changing the setting does not replace the task.
    @Test func aServiceThatKeepsClientAddressesAnswersOnlyOnItsNodes() throws {
        let lab = try lab()
        let label = "swarm.ports.client-address"
        let wrong = ["--no-resolve-image", "--name", "kept", "--label", "\(label)=yes", "box:1", "sleep", "1"]
        let unknown = try lab.exec("n1", ["swarmctl", "service", "create"] + wrong)
        #expect(unknown.status != 0 && unknown.errors.contains("\(label) is \"yes\""), "\(unknown)")
        try checks().create(
            "kept",
            [
                "--label", "\(label)=keep", "--publish", "8098:80", "--constraint", "node.hostname==n2",
                "--init", "box:1", "sh", "-c", NameTests.verboseServer,
            ])
        try lab.waitUntil("the port answers on n2") { try lab.answers(8098, at: lab.address(of: "n2")) }
        try expectClient("kept")
        func isRefused(by node: String) throws -> Bool {
            try lab.exec("outside", ["curl", "-sS", "-m", "2", "http://\(lab.address(of: node)):8098/"]).status == 7
        }
        for node in ["n1", "n3"] { #expect(try isRefused(by: node), "\(node)") }
        let tasks = try lab.tasks(of: "kept").map(\.id)
        try lab.on("n1", "service", "update", "--no-resolve-image", "--label-rm", label, "kept")
        try lab.waitUntil("n1 answers, too") { try lab.answers(8098, at: lab.address(of: "n1")) }
        try lab.on("n1", "service", "update", "--no-resolve-image", "--label-add", "\(label)=keep", "kept")
        try lab.waitUntil("n1 refuses again") { try isRefused(by: "n1") }
        #expect(try lab.tasks(of: "kept").map(\.id) == tasks)
        try lab.on("n1", "service", "rm", "kept")
    }

    /// A program that bound the port before the service keeps it. Once the service has taken the port over, it is too
    /// late.
    @Test func aHostProcessKeepsAPortThatItBoundFirst() throws {
        let lab = try lab()
        let node = lab.address(of: "n3")
        func isListening() throws -> Bool {
            try lab.exec("n3", ["grep", "-q", ": 00000000:1FA3 .* 0A ", "/proc/net/tcp"]).status == 0
        }
        func program() throws -> String {
            let command = ["/usr/bin/python3", "-m", "http.server", "--bind", "0.0.0.0", "-d", "/mnt", "8099"]
            let pid = try lab.start("n3", command)
            try lab.waitUntil("the program listens") { try isListening() }
            return pid
        }
        func end(_ pid: String) throws {
            try lab.stop(pid, on: "n3")
            try lab.waitUntil("the program has ended") { try !isListening() }
        }
        func answer() throws -> String {
            try lab.exec("outside", ["curl", "-sS", "-m", "2", "-i", "http://\(node):8099/"]).output
        }
        func check() throws -> String { try lab.exec("n3", ["swarmctl", "network", "check"]).output }
        let first = try program()
        try checks().create(
            "late",
            [
                "--publish", "8099:80", "--constraint", "node.hostname==n2", "--init", "box:1", "sh", "-c",
                NameTests.verboseServer,
            ])
        try lab.waitUntil("the port answers on n1") { try lab.answers(8099, at: lab.address(of: "n1")) }
        try lab.waitUntil("the check names the program") {
            try check().contains("port 8099/tcp of this node is in use by python3 (pid")
        }
        #expect(try answer().contains("SimpleHTTP"))
        try end(first)
        let second = try program()
        #expect(try answer().contains("SimpleHTTP"))
        try end(second)
        try lab.waitUntil("the service has the port", seconds: 40) { try answer().contains("here") }
        let third = try program()
        #expect(try answer().contains("here"))
        #expect(try check().contains("also listens on it"))
        try end(third)
        try lab.on("n1", "service", "rm", "late")
    }

    /// The other nodes serve the port, and the task on the occupied node is one of their backends.
    @Test func aGlobalServiceAlsoRunsWhereAHostProcessHoldsItsPort() throws {
        let lab = try lab()
        let node = lab.address(of: "n3")
        let command = ["/usr/bin/python3", "-m", "http.server", "--bind", "0.0.0.0", "-d", "/mnt", "8100"]
        let program = try lab.start("n3", command)
        try lab.waitUntil("the program answers") { try lab.answers(8100, at: node) }
        try checks().create(
            "global",
            ["--mode", "global", "--publish", "8100:80", "--init", "box:1", "sh", "-c", NameTests.verboseServer])
        #expect(Set(try lab.tasks(of: "global").filter(\.isRunning).map(\.node)) == Set(lab.nodes))
        try lab.waitUntil("the port answers on n1") { try lab.answers(8100, at: lab.address(of: "n1")) }
        let answer = try lab.exec("outside", ["curl", "-sS", "-m", "2", "-i", "http://\(node):8100/"]).output
        #expect(answer.contains("SimpleHTTP"), "\(answer)")
        let owner = "port 8100/tcp of this node is in use by python3 (pid"
        #expect(try lab.exec("n3", ["swarmctl", "network", "check"]).output.contains(owner))
        #expect(try String(contentsOfFile: "\(lab.folder)/n3/swarmd.log", encoding: .utf8).contains(owner))
        try lab.stop(program, on: "n3")
        try lab.on("n1", "service", "rm", "global")
    }

    private func logs(_ service: String) throws -> String {
        let result = try lab().exec("n1", ["swarmctl", "service", "logs", "--raw", service])
        return result.output + result.errors
    }

    private func expectClient(_ service: String, sourceLocation: SourceLocation = #_sourceLocation) throws {
        let lab = try lab()
        try lab.waitUntil(
            "\(service) has seen the client's address",
            { try logs(service).contains("\(lab.address(of: "outside"))]:") }, sourceLocation: sourceLocation)
    }
}

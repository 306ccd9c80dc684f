import Foundation
import Testing

/// Services with one address for all of their tasks, from containers on several nodes.
@Suite(.serialized, .lab("vip", number: 21, managers: 1, workers: 1)) struct VirtualIPTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    private func create(_ name: String, _ arguments: String...) throws {
        try NetworkChecks(lab: lab()).create(name, ["--endpoint-mode", "vip", "--network", "shop"] + arguments)
    }

    private func virtualIP(of service: String) throws -> String {
        let text = try lab().on("n1", "service", "inspect", service, "--format", "{{json .Endpoint.VirtualIPs}}")
        let found = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [[String: String]]
        let address = try #require(found?.last?["Addr"], "\(text)")
        try #require(address.hasSuffix("/24"))
        return String(address.dropLast(3))
    }

    private func inside(_ container: String, _ command: String) throws -> Command.Result {
        try lab().exec("n2", ["swarmctl", "exec", container, "sh", "-c", command])
    }

    /// Ensures a plain container on the worker, and returns the pid of its first process in the lab.
    private func client() throws -> String {
        let lab = try lab()
        if try lab.exec("n2", ["swarmctl", "inspect", "client"]).status != 0 {
            try lab.on("n1", "network", "create", "--attachable", "--subnet", "10.60.0.0/24", "shop")
            try lab.on(
                "n2", "run", "--detach", "--init", "--name", "client", "--network", "shop", "box:1", "sleep", "1000")
        }
        return try lab.on("n2", "inspect", "client", "--format", "{{.State.Pid}}")
    }

    @Test func aVirtualIPBalancesRequestsAndSurvivesAnUpdate() throws {
        let lab = try lab()
        let client = try client()
        // Without a probe or a published port, nothing tells the node that a new task does not listen yet.
        try create(
            "web", "--mode", "global", "--init", "--update-monitor", "1s", "--readiness-tcp", "80", "box:1", "sh", "-c",
            #"[ -z "$VERSION" ] || sleep 0.3; "# + NetworkChecks.server)
        let address = try virtualIP(of: "web")
        try lab.waitUntil("the name leads there") {
            try lab.addresses(of: "web", node: "n2", inside: client) == [address]
        }
        #expect(try lab.addresses(of: "tasks.web", node: "n2", inside: client).count == 2)
        let ask = "for i in $(seq 16); do wget -q -O - http://web/ || echo lost; done"
        #expect(Set(try inside("client", ask).output.split(separator: "\n")).count == 2)
        #expect(try inside("client", "ping -c 1 -W 2 web").status == 0)
        // A task reaches itself as well as the other one.
        for task in try lab.tasks(of: "web").filter(\.isRunning) {
            let pid = try lab.processID(of: task.id)
            for _ in 0..<8 {
                let answer = try lab.exec(task.node, Lab.inside(pid, ["curl", "-sS", "-m", "2", "http://\(address)/"]))
                #expect(answer.status == 0, "from \(task.node): \(answer)")
            }
        }

        let (script, report) = ("\(lab.folder)/requests.py", "\(lab.folder)/load.txt")
        try NetworkTests.requests.write(toFile: script, atomically: true, encoding: .utf8)
        _ = try lab.start("n2", Lab.inside(client, ["/usr/bin/python3", script, address, "80", "15"]), output: report)
        try lab.on("n1", "service", "update", "--no-resolve-image", "--env-add", "VERSION=2", "web")
        try lab.waitUntil("the load has ended", seconds: 40) {
            try String(contentsOfFile: report, encoding: .utf8).contains("requests ")
        }
        let load = try String(contentsOfFile: report, encoding: .utf8)
        #expect(load.hasSuffix("lost 0\n"), "\(load)")
        #expect(try virtualIP(of: "web") == address)

        // Back to DNS round robin: the name resolves to the tasks, and the virtual IP is removed.
        try lab.on("n1", "service", "update", "--no-resolve-image", "--endpoint-mode", "dnsrr", "web")
        try lab.waitUntil("the name leads to both tasks") {
            try lab.addresses(of: "web", node: "n2", inside: client).count == 2
        }
        #expect(
            try lab.on("n1", "service", "inspect", "web", "--format", "{{json .Endpoint}}").contains("VirtualIPs")
                == false)
        try lab.on("n1", "service", "rm", "web")
    }

    /// Connections are refused at once, whether the client resolved the name earlier or does so now.
    @Test func aServiceWithoutTasksRefusesConnections() throws {
        let lab = try lab()
        _ = try client()
        try create("idle", "--replicas", "0", "--init", "box:1", "sh", "-c", NetworkChecks.server)
        let address = try virtualIP(of: "idle")
        func answer() throws -> Command.Result {
            try inside("client", "timeout 2 wget -q -O - http://\(address)/ 2>&1")
        }
        try lab.waitUntil("a service that never had a task refuses") { try answer().output.contains("refused") }
        #expect(try inside("client", "nslookup idle").output.contains(address))
        try lab.on("n1", "service", "scale", "idle=1")
        try lab.waitUntil("its task answers") { try answer().status == 0 }
        try lab.on("n1", "service", "scale", "idle=0")
        try lab.waitUntil("the last task has gone") { try lab.tasks(of: "idle").filter(\.isRunning).isEmpty }
        try lab.waitUntil("it refuses again") { try answer().output.contains("refused") }
        try lab.on("n1", "service", "rm", "idle")
    }

    /// A syslog forwarder keeps its source port, and NAT rules see only the first packet of a flow.
    @Test func r9AUDPClientThatKeepsItsPortFollowsAnUpdate() throws {
        let lab = try lab()
        let client = try client()
        try create("log", "--stop-grace-period", "1s", "box:1", "sleep", "1000")
        let send = """
            import socket, sys, time
            client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            while True:
                try: client.sendto(b"line", (sys.argv[1], 514))
                except OSError: pass
                time.sleep(0.1)
            """
        let address = try virtualIP(of: "log")
        let sender = try lab.start("n2", Lab.inside(client, ["/usr/bin/python3", "-c", send, address]))
        defer { try? lab.stop(sender, on: "n2") }
        let checks = NetworkChecks(lab: lab)
        let first = try checks.taskThatDatagramsReach(of: "log")
        try lab.on("n1", "service", "update", "--no-resolve-image", "--env-add", "VERSION=2", "log")
        _ = try checks.taskThatDatagramsReach(of: "log", except: first)
        try lab.on("n1", "service", "rm", "log")
    }

    /// Many firewall scripts begin by flushing all rules.
    @Test func dnsAndVirtualIPsRecoverAfterAContainerFlushesItsRules() throws {
        let lab = try lab()
        let client = try client()
        try create("flushed", "--init", "box:1", "sh", "-c", NetworkChecks.server)
        let address = try virtualIP(of: "flushed")
        func isReached() throws -> Bool {
            // A resolver timeout is not a test failure here.
            guard (try? lab.addresses(of: "flushed", node: "n2", inside: client)) == [address] else { return false }
            return try inside("client", "timeout 2 wget -q -O - http://\(address)/").status == 0
        }
        try lab.waitUntil("the service is reached") { try isReached() }
        for _ in 0..<2 {
            try lab.exec("n2", Lab.inside(client, ["nft", "flush", "ruleset"])).succeed()
            try lab.waitUntil("the service is reached again", seconds: 15) { try isReached() }
        }
        try lab.on("n1", "service", "rm", "flushed")
    }

    /// Docker's CLI requests virtual IPs by default.
    @Test(.enabled(if: DockerClient.isHere, "no docker client on this machine"))
    func theDockerClientGetsVirtualIPsByDefault() throws {
        let lab = try lab()
        _ = try client()
        func docker(_ arguments: String...) throws -> Command.Result {
            let result = try Command.run(
                ["timeout", "90", "docker"] + arguments,
                environment: [
                    "DOCKER_HOST": "unix://\(lab.folder)/n1/swarm.sock", "DOCKER_CONFIG": "\(lab.folder)/docker",
                ])
            try #require(result.status == 0, "docker \(arguments): \(result.errors)")
            return result
        }
        let created = try docker(
            "service", "create", "--no-resolve-image", "--name", "shop", "--network", "shop", "--publish", "8087:80",
            "box:1",
            "sh", "-c", NetworkChecks.server)
        #expect(!created.errors.contains("WARNING"), "\(created.errors)")
        let format = "{{.Endpoint.Spec.Mode}} {{range .Endpoint.VirtualIPs}}{{.Addr}} {{end}}"
        let told = try docker("service", "inspect", "shop", "--format", format).output
        #expect(
            told.hasPrefix("vip 10.") && told.contains(" 10.60.0.")
                && told.split(whereSeparator: \.isWhitespace).count == 3, "\(told)")
        #expect(try inside("client", "until wget -q -O - http://shop/; do sleep 0.2; done").status == 0)
        try lab.waitUntil("the published port answers") { try lab.answers(8087, at: lab.address(of: "n2")) }
        _ = try docker("service", "rm", "shop")
    }
}

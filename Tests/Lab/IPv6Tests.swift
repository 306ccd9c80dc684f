import Foundation
import Testing

/// A cluster whose machines reach each other only over IPv6.
@Suite(.serialized, .lab("six", number: 22, managers: 1, workers: 1, isIPv6: true)) struct IPv6Tests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    @Test func nodesAdvertiseTheirIPv6Addresses() throws {
        let lab = try lab()
        let ipv4 = try lab.exec("n1", ["ip", "-4", "-o", "address", "show", "dev", "eth0"])
        #expect(ipv4.output.isEmpty, "this lab is to be of IPv6 alone")
        #expect(
            try lab.on("n1", "node", "inspect", "n1", "--format", "{{.ManagerStatus.Addr}}") == "[fd99:22::11]:2377")
        for (node, address) in [("n1", "fd99:22::11"), ("n2", "fd99:22::12")] {
            #expect(try lab.on("n1", "node", "inspect", node, "--format", "{{.Status.Addr}}") == address)
            #expect(try lab.on(node, "info", "--format", "{{.Swarm.NodeAddr}}") == address)
        }
        #expect(try lab.on("n1", "token", "worker", "-q").hasSuffix("-[fd99:22::11]:2377"))
    }

    @Test func containersOfBothNodesTalkAndPortsAnswer() throws {
        let lab = try lab()
        let checks = NetworkChecks(lab: lab)
        try lab.on("n1", "network", "create", "front")
        try checks.namesLeadToEveryTask(network: "front")
        try checks.create(
            "web", ["--publish", "8080:80", "--init", "box:1", "sh", "-c", NetworkChecks.server])
        try checks.portAnswersEverywhere(8080)
        for node in lab.nodes { try lab.waitUntilNetworkMatches(on: node) }
        // Exec through the manager into another node's container.
        try checks.create("far", ["--constraint", "node.hostname==n2", "box:1", "sleep", "1000"])
        #expect(try lab.on("n1", "exec", "far.1", "echo", "here") == "here")
        try lab.on("n1", "service", "rm", "web", "far")
    }

    @Test func containersOnADualStackNetworkGetIPv6() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "--ipv6", "--subnet", "fd00:9::/64", "dual")
        let subnets = "{{range .IPAM.Config}}{{.Subnet}} {{end}}"
        #expect(try lab.on("n1", "network", "inspect", "dual", "--format", subnets).hasSuffix("fd00:9::/64"))
        try NetworkChecks(lab: lab).create(
            "pair", ["--network", "dual", "--replicas", "2", "box:1", "sleep", "1000"])
        #expect(Set(try lab.tasks(of: "pair").filter(\.isRunning).map(\.node)).count == 2)
        let format = "{{range .NetworkSettings.Networks}}{{.GlobalIPv6Address}}{{end}}"
        let addresses = try (1...2).map { try lab.on("n1", "inspect", "pair.\($0)", "--format", format) }
        #expect(addresses.allSatisfy { $0.hasPrefix("fd00:9::") } && addresses[0] != addresses[1])
        // The tasks reach each other, and the outside from both nodes.
        let outside = lab.address(of: "outside")
        for (asker, address) in [
            ("pair.1", addresses[1]), ("pair.2", addresses[0]), ("pair.1", outside), ("pair.2", outside),
        ] {
            let answer = try lab.on("n1", "exec", asker, "ping6", "-c", "1", "-W", "5", address)
            #expect(answer.contains(" 0% packet loss"), "\(answer)")
        }
        try lab.on("n1", "service", "rm", "pair")
    }

    /// A virtual IP has the same host number in both subnets, as a container does.
    @Test func aVirtualIPOfADualStackNetworkWorksOverIPv6() throws {
        let lab = try lab()
        try lab.on("n1", "network", "create", "--ipv6", "--attachable", "--subnet", "fd00:8::/64", "both")
        try lab.on(
            "n2", "run", "--detach", "--init", "--name", "client", "--network", "both", "box:1", "sleep", "1000")
        try NetworkChecks(lab: lab).create(
            "shared",
            [
                "--network", "both", "--endpoint-mode", "vip", "--mode", "global", "--init", "--update-monitor", "1s",
                "--readiness-tcp", "80", "box:1", "sh", "-c", NetworkChecks.server,
            ])
        // As in Docker, the API reports one address per network.
        let format = "{{range .Endpoint.VirtualIPs}}{{.Addr}} {{end}}"
        let told = try lab.on("n1", "service", "inspect", "shared", "--format", format)
        let place = told.split(whereSeparator: { " /".contains($0) })
        try #require(place.count == 2 && !told.contains(":"), "\(told)")
        let host = try #require(place[0].split(separator: ".").last.flatMap { UInt8($0) })
        let address = "fd00:8::" + String(host, radix: 16)

        let client = try lab.on("n2", "inspect", "client", "--format", "{{.State.Pid}}")
        func inside(_ words: String...) throws -> Command.Result { try lab.exec("n2", Lab.inside(client, words)) }
        try lab.waitUntil("its name leads there") {
            try inside("dig", "+short", "@127.0.0.11", "shared", "AAAA").output == address + "\n"
        }
        let ask = "for i in $(seq 16); do curl -6 -sS -m 2 http://[\(address)]/ || echo lost; done"
        #expect(Set(try inside("sh", "-c", ask).output.split(separator: "\n")).count == 2)
        #expect(try lab.on("n2", "exec", "client", "ping6", "-c", "1", "-W", "2", "shared").contains(" 0% packet loss"))
        for task in try lab.tasks(of: "shared").filter(\.isRunning) {
            let own = try Lab.inside(lab.processID(of: task.id), ["sh", "-c", ask])
            #expect(Set(try lab.exec(task.node, own).output.split(separator: "\n")).count == 2, "from \(task.node)")
        }

        let (script, report) = ("\(lab.folder)/requests.py", "\(lab.folder)/load.txt")
        try NetworkTests.requests.write(toFile: script, atomically: true, encoding: .utf8)
        _ = try lab.start("n2", Lab.inside(client, ["/usr/bin/python3", script, address, "80", "12"]), output: report)
        try lab.on("n1", "service", "update", "--no-resolve-image", "--env-add", "VERSION=2", "shared")
        try lab.waitUntil("the load has ended", seconds: 40) {
            try String(contentsOfFile: report, encoding: .utf8).contains("requests ")
        }
        let load = try String(contentsOfFile: report, encoding: .utf8)
        #expect(load.hasSuffix("lost 0\n"), "\(load)")
        try lab.on("n1", "service", "rm", "shared")
        try lab.on("n2", "rm", "--force", "client")
    }

    /// Local bridge networks, as `docker network create --ipv6` creates them, without a service.
    @Test func bridgeNetworksHaveIPv6AndAreIsolated() throws {
        let lab = try lab()
        for (name, number) in [("six", 20), ("apart", 21)] {
            try lab.on(
                "n1", "network", "create", "--driver", "bridge", "--ipv6", "--subnet", "fd00:\(number)::/64", name)
        }
        try lab.on(
            "n1", "run", "--detach", "--init", "--name", "web", "--network", "six", "--ip6", "fd00:20::77", "--publish",
            "8095:80", "box:1", "sh", "-c", NetworkChecks.server)
        try lab.on("n1", "run", "--detach", "--init", "--name", "other", "--network", "apart", "box:1", "sleep", "1000")
        func reaches(_ asker: String, _ address: String) throws -> Bool {
            let ping = ["swarmctl", "exec", asker, "ping6", "-c", "1", "-W", "1", address]
            return try lab.exec("n1", ping).status == 0
        }
        #expect(try reaches("web", lab.address(of: "outside")) && reaches("other", lab.address(of: "outside")))
        #expect(try !reaches("other", "fd00:20::77"), "networks are to be apart by IPv6, too")
        try lab.waitUntil("it answers its host") {
            try lab.exec("n1", ["curl", "-sS", "-m", "2", "http://[fd00:20::77]/"]).status == 0
        }
        try lab.waitUntil("the port answers") { try lab.answers(8095, at: lab.address(of: "n1")) }
        try lab.waitUntilNetworkMatches(on: "n1")
        try lab.on("n1", "rm", "--force", "web", "other")
        try lab.on("n1", "network", "rm", "six", "apart")
    }

    @Test func aNodeComesBackAfterARestart() throws {
        let lab = try lab()
        func isReady() throws -> Bool {
            try lab.on("n1", "node", "inspect", "n2", "--format", "{{.Status.State}}") == "ready"
        }
        try lab.lab("kill", "n2")
        try lab.waitUntil("the manager misses n2") { try !isReady() }
        try lab.lab("start", "n2")
        try lab.waitUntil("n2 is back", isReady)
    }
}

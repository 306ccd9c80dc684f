import Foundation
import Testing

/// Containers on the LAN of their nodes, which here is the lab's.
@Suite(.serialized, .lab("lan", number: 23, managers: 1, workers: 1)) struct MacvlanTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    @Test func aServiceAndAContainerAreReachedOnTheLANOfTheirNodes() throws {
        let lab = try lab()
        let prefix = lab.address(of: "outside").split(separator: ".").dropLast().joined(separator: ".")
        let configuration = [
            "network", "create", "--config-only", "--subnet", "\(prefix).0/24", "--ip-range", "\(prefix).128/25",
            "--gateway", lab.address(of: "outside"), "--ipv6", "--subnet", "fd00:23::/64", "-o", "parent=eth0",
            "office",
        ]
        let create = ["network", "create", "--driver", "macvlan", "--scope", "swarm", "--attachable", "--config-from"]
        let early = try lab.exec("n1", ["swarmctl"] + create + ["office", "lan"])
        #expect(early.status != 0 && early.errors.contains("no config-only network office"), "\(early)")
        try lab.exec("n1", ["swarmctl"] + configuration).succeed()
        try lab.exec("n1", ["swarmctl"] + create + ["office", "lan"]).succeed()

        let checks = NetworkChecks(lab: lab)
        try checks.create(
            "web",
            [
                "--detach", "--mode", "global", "--init", "--network", "lan", "--publish", "8094:80", "box:1", "sh",
                "-c",
                NetworkChecks.server,
            ])
        try lab.waitUntil("the worker says what it lacks") {
            try lab.tasks(of: "web").contains {
                $0.node == "n2" && $0.error.contains("needs a config-only network office")
            }
        }
        try lab.exec("n2", ["swarmctl"] + configuration).succeed()
        try lab.waitUntil("both tasks run", seconds: 60) {
            Set(try lab.tasks(of: "web").filter(\.isRunning).map(\.node)).count == 2
        }
        try lab.on("n2", "run", "--detach", "--init", "--name", "asks", "--network", "lan", "box:1", "sleep", "1000")
        let client = try lab.on("n2", "inspect", "asks", "--format", "{{.State.Pid}}")
        var addresses: Set<String> = []
        try lab.waitUntil("the name leads to both") {
            addresses = try lab.addresses(of: "web", node: "n2", inside: client)
            return addresses.count == 2
        }
        for address in addresses {
            #expect(address.hasPrefix(prefix + "."))
            try lab.waitUntil("\(address) answers from outside") { try lab.answers(80, at: address) }
            let answer = try lab.exec("n2", Lab.inside(client, ["curl", "-sS", "-m", "2", "http://\(address)/"]))
            #expect(answer.status == 0, "\(answer)")
        }
        // Over IPv6, from another machine of the LAN and between both nodes.
        let six = try lab.exec("n2", Lab.inside(client, ["dig", "+short", "@127.0.0.11", "web", "AAAA"]))
        let addressesOfIPv6 = six.output.split(separator: "\n").map(String.init)
        #expect(addressesOfIPv6.count == 2, "\(six)")
        try lab.exec("outside", ["ip", "address", "add", "fd00:23::fe/64", "dev", "eth0", "nodad"]).succeed()
        for address in addressesOfIPv6 {
            try lab.waitUntil("\(address) answers from outside") { try lab.answers(80, at: address) }
            let answer = try lab.exec("n2", Lab.inside(client, ["curl", "-sS", "-m", "2", "http://[\(address)]/"]))
            #expect(answer.status == 0, "\(answer)")
        }
        // The published port is served by the tasks of all nodes in turn, including the local one.
        try checks.portAnswersEverywhere(8094)
        for node in lab.nodes {
            for _ in 0..<8 { #expect(try lab.answers(8094, at: lab.address(of: node)), "port 8094 of \(node)") }
        }
        for node in lab.nodes { try lab.waitUntilNetworkMatches(on: node) }

        try lab.exec("n2", Lab.inside(client, ["ip", "link", "delete", "eth0"])).succeed()
        try lab.waitUntil("the interface is there again, and the repair is told", seconds: 20) {
            try lab.exec("n1", ["swarmctl", "network", "check", "--all"]).output.split(separator: "\n").contains {
                $0.hasPrefix("n2: repaired ") && $0.hasSuffix(" on the LAN of eth0 is missing")
            }
        }

        // A restarted daemon leaves the interfaces unchanged.
        try lab.lab("kill", "n2")
        try lab.lab("start", "n2")
        try lab.waitUntilNetworkMatches(on: "n2")
        for address in addresses { #expect(try lab.answers(80, at: address)) }
        try lab.on("n2", "network", "disconnect", "lan", "asks")
        let links = try lab.exec("n2", Lab.inside(client, ["ip", "-brief", "link"]))
        #expect(!links.output.contains("eth0"), "\(links)")
        try lab.on("n2", "rm", "--force", "asks")
        try lab.on("n1", "service", "rm", "web")
    }
}

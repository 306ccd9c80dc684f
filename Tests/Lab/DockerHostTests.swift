import Foundation
import Testing

/// Nodes with the firewall that Docker sets up: forwarded packets are dropped, and bridged frames traverse the host's
/// rules.
@Suite(.serialized, .lab("docker", number: 7, managers: 1, workers: 2)) struct DockerHostTests {
    private func lab() throws -> Lab { try #require(Lab.current) }
    private func checks() throws -> NetworkChecks { NetworkChecks(lab: try lab()) }

    /// Creates the chains of a dockerd with its default bridge, using iptables as dockerd does.
    private static let chains = """
        set -e
        sysctl -qw net.ipv4.ip_forward=1
        iptables -P FORWARD DROP
        iptables -N DOCKER-USER 2>/dev/null || iptables -F DOCKER-USER
        iptables -N DOCKER 2>/dev/null || iptables -F DOCKER
        iptables -F FORWARD
        iptables -A DOCKER-USER -j RETURN
        iptables -A FORWARD -j DOCKER-USER
        iptables -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
        iptables -A FORWARD -o docker0 -j DOCKER
        iptables -A FORWARD -i docker0 ! -o docker0 -j ACCEPT
        iptables -A FORWARD -i docker0 -o docker0 -j ACCEPT
        iptables -t nat -N DOCKER 2>/dev/null || iptables -t nat -F DOCKER
        iptables -t nat -F PREROUTING
        iptables -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
        """

    private func becomeDockerHosts() throws {
        let lab = try lab()
        let setting = "/proc/sys/net/bridge/bridge-nf-call-iptables"
        for node in lab.nodes {
            try lab.exec(node, ["sh", "-c", DockerHostTests.chains]).succeed()
            if try lab.exec(node, ["test", "-e", setting]).status == 0 {
                try lab.exec(node, ["sh", "-c", "echo 1 > \(setting)"]).succeed()
            } else {
                print(
                    "\(node): this kernel has no \(setting): bridged frames pass no rules of the host, with or without Docker"
                )
            }
        }
    }

    private func check(_ node: String) throws -> Command.Result {
        try lab().exec(node, ["swarmctl", "network", "check"])
    }

    /// Expects that `network check` reports another program's change, and that the node then repairs it automatically.
    private func expectRepair(
        _ node: String, _ text: String, sourceLocation: SourceLocation = #_sourceLocation, _ change: () throws -> Void
    ) throws {
        let lab = try lab()
        // The repair may happen before the check; in that case the change is repeated.
        try lab.waitUntil(
            "the check names: \(text)",
            {
                try change()
                let result = try check(node)
                return result.status == 1 && result.output.contains("\(node): ") && result.output.contains(text)
            }, sourceLocation: sourceLocation)
        try lab.waitUntil(
            "repaired: \(text)", seconds: 20, { try check(node).status == 0 }, sourceLocation: sourceLocation)
    }

    @Test func networksWorkWithDockersForwardDropPolicy() throws {
        let lab = try lab()
        try becomeDockerHosts()
        for node in lab.nodes {
            // The repair takes only a second or two, so nothing else may run between the change and the check.
            try expectRepair(node, "foreign chain") {
                try lab.exec(node, ["sh", "-c", DockerHostTests.chains]).succeed()
            }
        }
        for node in lab.nodes {
            try lab.waitUntil("\(node) lets its own traffic pass and drops the rest") {
                let rules = try lab.exec(node, ["iptables", "-S"]).output
                return rules.contains("-P FORWARD DROP")
                    && rules.contains("-A FORWARD -i swarm0 -m comment --comment swarm -j ACCEPT")
            }
        }
        let checks = try checks()
        try lab.on("n1", "network", "create", "front")
        try checks.create(
            "web",
            [
                "--network", "front", "--replicas", "2", "--init", "--publish", "8080:80", "box:1", "sh", "-c",
                NetworkChecks.server,
            ])
        try checks.portAnswersEverywhere(8080)
        try checks.namesLeadToEveryTask(network: "front")
        try checks.tasksReachOutside()
        for node in lab.nodes { try lab.waitUntilNetworkMatches(on: node, provoked: "foreign chain") }
        try lab.on("n1", "service", "rm", "web")
    }

    @Test func networkDriftIsReportedAndRepaired() throws {
        let lab = try lab()
        try becomeDockerHosts()
        let checks = try checks()
        try checks.create(
            "mended", ["--replicas", "3", "--publish", "8081:80", "--init", "box:1", "sh", "-c", NetworkChecks.server])
        try lab.waitUntil("the node is as it should be", seconds: 20) { try check("n2").status == 0 }
        try expectRepair("n2", "foreign chain") {
            // A foreign rule ahead of ours disables ours.
            try lab.exec("n2", ["iptables", "-I", "FORWARD", "-j", "RETURN"]).succeed()
        }
        try expectRepair("n2", "rules of the host") {
            try lab.exec("n2", ["nft", "flush chain ip swarm prerouting"]).succeed()
        }
        try expectRepair("n2", "rules of the node's namespace") {
            let namespace = "--net=/run/swarm/network/node.netns"
            try lab.exec("n2", ["nsenter", namespace, "nft", "flush chain ip swarm prerouting"]).succeed()
        }
        try expectRepair("n2", "swarm0") { _ = try lab.exec("n2", ["ip", "link", "delete", "swarm0"]) }
        try checks.portAnswersEverywhere(8081)
        try lab.on("n1", "service", "rm", "mended")
    }

    @Test func leavingRemovesTheNodesFirewallRules() throws {
        let lab = try lab()
        try becomeDockerHosts()
        try lab.waitUntil("the accept rules are there", seconds: 20) { try check("n3").status == 0 }
        try lab.on("n3", "leave")
        let rules = try lab.exec("n3", ["iptables", "-S", "DOCKER-USER"]).output
        #expect(try !lab.exec("n3", ["iptables", "-S"]).output.contains("swarm0"))
        #expect(rules == "-N DOCKER-USER\n-A DOCKER-USER -j RETURN\n")
        #expect(try lab.exec("n3", ["nft", "list", "table", "ip", "swarm"]).status != 0)
        #expect(try lab.exec("n3", ["ip", "link", "show", "swarm0"]).status != 0)
        #expect(try check("n3").status == 0)
    }
}

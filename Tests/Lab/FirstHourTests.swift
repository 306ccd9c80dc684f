import Foundation
import Testing

/// The README's commands exactly as they are typed, on machines that also have Docker's bridges.
@Suite(.serialized, .lab("first", number: 46, managers: 1, workers: 1, formsCluster: false)) struct FirstHourTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    /// Runs a line of shell in the folder `shop` on a node.
    @discardableResult
    private func type(
        _ line: String, on node: String = "n1", sourceLocation: SourceLocation = #_sourceLocation
    ) throws -> Command.Result {
        let folder = "\(try lab().folder)/shop"
        let result = try lab().exec(node, ["sh", "-c", "mkdir -p \(folder) && cd \(folder) && \(line)"])
        try #require(result.status == 0, "\(line): \(result.errors)\(result.output)", sourceLocation: sourceLocation)
        return result
    }

    private func writeStack(_ settings: String) throws {
        let file = """
            services:
              web:
                image: box:1
                command: [sh, -c, 'echo $$V >/tmp/index.html; exec httpd -f -p 80 -h /tmp']
                stop_grace_period: 0s
                environment: {V: "${V:-1}"}
                \(settings.replacing("\n", with: "\n    "))
            """
        try type("true")
        try file.write(toFile: "\(try lab().folder)/shop/compose.yml", atomically: true, encoding: .utf8)
    }

    /// The answer at a port of a node; empty if there is none.
    private func answer(_ address: String, from host: String = "outside") throws -> String {
        try lab().exec(host, ["curl", "-s", "--max-time", "3", "http://\(address)/"]).output
    }

    @Test func theFourCommandsWorkAsTyped() throws {
        let lab = try lab()
        for node in lab.nodes {
            for (bridge, address) in [("docker0", "172.17.0.1/16"), ("br-0123456789ab", "172.18.0.1/16")] {
                try type(
                    "ip link add \(bridge) type bridge && ip address add \(address) dev \(bridge) && ip link set \(bridge) up",
                    on: node)
            }
        }
        // A second network is no obstacle for a machine that joins.
        try type("ip link add eth9 type veth && ip address add 10.200.0.2/24 dev eth9", on: "n2")
        #expect(try type("swarmctl init").errors.contains("reach this one at \(lab.address(of: "n1"))"))
        let token = try lab.on("n1", "token", "worker", "-q")
        #expect(try type("swarmctl join \(token)", on: "n2").errors.contains("at \(lab.address(of: "n2"))"))
        try writeStack("ports: ['8080:80']")
        #expect(try type("swarmctl stack deploy -c compose.yml").errors.contains("shop"))
        #expect(try type("swarmctl service scale web=5").errors.contains("shop_web"))
        let running = try lab.tasks(of: "shop_web").filter(\.isRunning)
        #expect(running.count == 5 && Set(running.map(\.node)) == ["n1", "n2"])
        #expect(try answer("\(lab.address(of: "n2")):8080") == "1\n")
        try type("swarmctl stack rm shop")
    }

    @Test func theDaemonsCheckTheirInvariants() throws {
        let log = try String(contentsOfFile: "\(try lab().folder)/n1/swarmd.log", encoding: .utf8)
        #expect(log.contains("SWARM_CHECK_INVARIANTS is set"))
    }

    @Test(arguments: [
        "mode: global", "replicas: 2", "mode: global, update_config: {order: start-first, monitor: 100ms}",
    ])
    func aServiceWithAHostModePortIsUpdatedAndRolledBack(deploy: String) throws {
        let lab = try lab()
        let quick = deploy.contains("update_config") ? "" : ", update_config: {monitor: 100ms}"
        try writeStack(
            "ports: [{target: 80, published: 8201, mode: host}]\ndeploy: {\(deploy)\(quick), rollback_config: {monitor: 100ms}}"
        )
        let steps = [
            ("V=1 swarmctl stack deploy -c compose.yml", "1"), ("V=2 swarmctl stack deploy -c compose.yml", "2"),
            ("swarmctl service rollback shop_web", "1"),
        ]
        for (line, version) in steps {
            try type(line)
            for node in lab.nodes {
                try lab.waitUntil("\(node) answers \(version)") {
                    try answer("\(lab.address(of: node)):8201") == version + "\n"
                }
            }
        }
        #expect(try lab.tasks(of: "shop_web").allSatisfy { $0.error.isEmpty })
        try type("swarmctl stack rm shop")
    }

    @Test(.enabled(if: DockerClient.isHere, "the docker command is not installed"))
    func aLoopbackPortStaysClosedAfterAChangeByDockersClient() throws {
        let lab = try lab()
        let outer = "\(lab.address(of: "n1")):8214"
        try writeStack("ports: ['127.0.0.1:8214:80']\ndeploy: {mode: global, update_config: {monitor: 100ms}}")
        try type("swarmctl stack deploy -c compose.yml")
        try type("docker -H unix:///run/swarm/swarm.sock service update -d --no-resolve-image --env-add V=2 shop_web")
        try lab.waitUntil("the new task answers") { try answer("127.0.0.1:8214", from: "n1") == "2\n" }
        #expect(try answer(outer).isEmpty)
        // swarmctl knows the address, so it removes it by omitting it.
        try writeStack(
            "ports: [{target: 80, published: 8214, mode: host}]\ndeploy: {mode: global, update_config: {monitor: 100ms}}"
        )
        try type("swarmctl stack deploy -c compose.yml")
        try lab.waitUntil("the port is open") { try answer(outer) == "1\n" }
        try type("swarmctl stack rm shop")
    }
}

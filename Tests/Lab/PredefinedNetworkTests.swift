import Foundation
import Testing

extension AppTests {
    /// Services in Docker's own networks: `host`, `bridge` and `none`.
    @Suite(.serialized) struct PredefinedNetworkTests {
        private func inside(_ container: String, _ command: String) throws -> String {
            try AppTests.lab().on("n1", "exec", container, "sh", "-c", command)
        }

        /// A script that prints a container's network setup and capabilities.
        private static let view = """
            readlink /proc/self/ns/net; hostname; cat /etc/hosts /etc/resolv.conf; grep -E 'Cap(Eff|Bnd)' /proc/self/status
            cat /proc/sys/net/ipv4/ip_unprivileged_port_start
            """

        @Test func aServiceOnTheHostNetworkBehavesLikeAPlainContainer() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("hostnet")
            let file = """
                services:
                  exporter:
                    image: box:1
                    init: true
                    command: ["sh", "-c", "mkdir -p /www; hostname > /www/index.html; exec httpd -f -p 9101 -h /www"]
                    networks: [hostnet]
                    deploy: {mode: global}
                networks:
                  hostnet: {external: true, name: host}
                """
            try file.write(toFile: "\(folder)/compose.yml", atomically: true, encoding: .utf8)
            try lab.on("n1", "stack", "deploy", "--resolve-image", "never", "-c", "\(folder)/compose.yml", "mon")
            for node in lab.nodes {
                try lab.waitUntil("the exporter of \(node) answers") {
                    try lab.answers(9101, at: lab.address(of: node))
                }
            }
            let task = try #require(try lab.tasks(of: "mon_exporter").first { $0.node == "n2" && $0.isRunning })
            let plain = try lab.on(
                "n2", "run", "--rm", "--network", "host", "box:1", "sh", "-c", PredefinedNetworkTests.view)
            #expect(try inside(task.id, PredefinedNetworkTests.view) == plain)
            let attached = try lab.on("n2", "inspect", task.id, "--format", "{{.HostConfig.NetworkMode}}")
            #expect(attached == "host")
            let members = try lab.on("n2", "network", "inspect", "host", "--format", "{{json .Containers}}")
            #expect(members.contains(task.name), "\(members)")

            // The daemon leaves the node's network untouched when it recovers the container after a restart.
            try lab.lab("kill", "n2")
            try lab.lab("start", "n2")
            try lab.waitUntil("n2 has found it") {
                try lab.exec("n2", ["swarmctl", "exec", task.id, "true"]).status == 0
            }
            try lab.waitUntil("the task is still there") {
                try lab.tasks(of: "mon_exporter").contains { $0.id == task.id && $0.isRunning }
                    && lab.answers(9101, at: lab.address(of: "n2"))
            }
            try lab.on("n1", "stack", "rm", "mon")
            try lab.waitUntil("its port is free") { try !lab.answers(9101, at: lab.address(of: "n2")) }
        }

        @Test func theHostNetworkRejectsPublishedPortsAndOtherNetworks() throws {
            let lab = try AppTests.lab()
            for (more, part) in [
                (["--publish", "8091:80"], "cannot be published in host network mode"),
                (["--network", "bridge"], "cannot be in the network host and in others"),
            ] {
                let refused = try lab.exec(
                    "n1", ["swarmctl", "service", "create", "--name", "no", "--network", "host"] + more + ["box:1"])
                #expect(refused.status != 0 && refused.errors.contains(part), "\(refused)")
            }
        }

        /// The bridge provides the route to the outside that an internal network lacks.
        @Test func theBridgeGivesATaskOnAnInternalNetworkOutsideAccess() throws {
            let lab = try AppTests.lab()
            try lab.on("n1", "network", "create", "--internal", "inner")
            try AppTests.create(
                "both", "--network", "inner", "--network", "bridge", "--init", "--constraint", "node.hostname==n2",
                "--publish", "8092:80", "box:1", "sh", "-c", NetworkChecks.server)
            try AppTests.create("inner", "--network", "inner", "--init", "box:1", "sleep", "1000")
            let ping = "ping -c 1 -W 2 \(lab.address(of: "outside")) > /dev/null && echo reached || echo lost"
            try lab.waitUntil("the bridge leads outside") { try inside("both.1", ping) == "reached" }
            #expect(try inside("inner.1", ping) == "lost")
            // One entry each for the internal network, ingress and the bridge.
            #expect(try inside("both.1", "grep -c $(hostname) /etc/hosts") == "3")
            try lab.waitUntil("its neighbour finds it") {
                try inside("inner.1", "wget -q -O - http://both/ || true") == inside("both.1", "hostname")
            }
            for node in lab.nodes {
                try lab.waitUntil("the port answers on \(node)") { try lab.answers(8092, at: lab.address(of: node)) }
            }
            // The verbose output covers the tasks of all nodes, whichever node is asked.
            let services = try lab.on(
                "n1", "network", "inspect", "--verbose", "inner", "--format", "{{json .Services}}")
            #expect(services.contains("\"both\"") && services.contains(lab.address(of: "n2")), "\(services)")
            // Connecting a task's container is rejected, because its replacement would lose the connection.
            let refused = try lab.exec("n2", ["swarmctl", "network", "connect", "inner", "both.1"])
            #expect(refused.status != 0 && refused.errors.contains("service update --network-add"), "\(refused)")
            let used = try lab.exec("n1", ["swarmctl", "network", "prune", "--force"])
            #expect(used.status == 0 && !used.output.contains("inner"), "\(used)")
            try AppTests.remove("both", "inner")
            #expect(try lab.on("n1", "network", "prune", "--force").contains("inner"))
        }

        @Test func aServiceInNoneHasTheLoopbackAlone() throws {
            try AppTests.create("alone", "--network", "none", "--init", "box:1", "sleep", "1000")
            let links = try inside("alone.1", "ls /sys/class/net; ping -c 1 -W 2 127.0.0.1 > /dev/null && echo up")
            #expect(links == "lo\nup")
            try AppTests.remove("alone")
        }
    }
}

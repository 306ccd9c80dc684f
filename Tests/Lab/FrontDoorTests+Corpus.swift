import Foundation
import Testing

/// Real-world stacks that were written for Traefik or nginx-proxy.
extension FrontDoorTests {
    private static let corpus = "../shared/compose-corpus"

    private struct CorpusStack {
        /// The beginning of its file's name.
        var number: String
        var name: String
        var proxy = "traefik"
        /// The services that run, with the port that the file names for each.
        var ports: [String: Int]
        var removed: [String]
        /// Further keys of the services that run.
        var keys = ""

        /// Replaces the programs and what they need of a cluster. The labels stay as they are.
        var override: String {
            let services = ports.map { service, port in
                """
                  \(service): {image: "box:1", init: true, \(keys)
                    command: [sh, -c, "echo served by \(service) >/tmp/index.html; exec httpd -f -p \(port) -h /tmp"],
                    healthcheck: !reset null, networks: !reset null, ports: !reset null, volumes: !reset null}
                """
            }
            let sections = ["configs", "networks", "volumes"].map { "\($0): !reset null" }
            let lines =
                ["x-http: \(proxy)", "services:"] + services + removed.map { "  \($0): !reset null" } + sections
            return lines.joined(separator: "\n") + "\n"
        }
    }

    /// All hosts are private names, so that the cluster orders no certificate.
    private static let stacks = [
        CorpusStack(
            number: "010", name: "portainer", proxy: "nginx-proxy", ports: ["portainer": 9000],
            removed: ["nginx-proxy", "agent"], keys: "environment: {VIRTUAL_HOST: portainer.test},"),
        CorpusStack(
            number: "014", name: "prom", ports: ["grafana": 3000, "unsee": 8080],
            removed: ["dockerd-exporter", "cadvisor", "alertmanager", "node-exporter", "prometheus"]),
        CorpusStack(number: "060", name: "gitlab", ports: ["gitlab": 80], removed: ["gitlab-runner"]),
        CorpusStack(number: "062", name: "discourse", ports: ["app": 80], removed: ["postgres", "redis"]),
    ]

    @Test(.enabled(if: FileManager.default.fileExists(atPath: corpus), "there are no compose files in ../shared"))
    func stacksForOtherProxiesAnswerByTheirHostNames() throws {
        let lab = try #require(Lab.current)
        func request(_ host: String, _ options: String...) throws -> String {
            let curl = ["curl", "-si", "--max-time", "5", "-H", "Host: \(host)", "http://\(lab.address(of: "n2"))/"]
            return try lab.exec("outside", curl + options).output
        }
        func closedNodes() throws -> [String] {
            try lab.nodes.filter { try lab.exec($0, ["ss", "-Htln", "sport = 80 or sport = 443"]).output.isEmpty }
        }
        let closed = try closedNodes()
        // The suite's other tests expect the ports as they were.
        defer {
            #expect(throws: Never.self) {
                let removal = try lab.exec("n1", ["swarmctl", "stack", "rm"] + Self.stacks.map(\.name))
                #expect(removal.status == 0, "\(removal)")
                try lab.waitUntil("the ports are free again") { try Set(closed).isSubset(of: closedNodes()) }
            }
        }
        for stack in Self.stacks { try deploy(stack, in: lab) }
        for (host, service) in [
            ("portainer.test", "portainer"), ("grafana.prom.test", "grafana"), ("gitlab.test", "gitlab"),
            ("discourse.test", "app"),
        ] {
            try lab.waitUntil("\(host) answers") { try request(host).contains("served by \(service)\n") }
        }
        try lab.waitUntil("the login of Traefik's labels is accepted") {
            try request("unsee.prom.test", "-u", "ann:secret").contains("served by unsee\n")
        }
        #expect(try request("unsee.prom.test", "--max-time", "20").hasPrefix("HTTP/1.1 401"))
    }

    private func deploy(_ stack: CorpusStack, in lab: Lab) throws {
        let names = try FileManager.default.contentsOfDirectory(atPath: Self.corpus)
        let name = try #require(names.first { $0.hasPrefix(stack.number + "-") })
        let login = try Command.run(["htpasswd", "-nbB", "ann", "secret"]).output
        let hash = login.dropFirst("ann:".count).prefix { !$0.isNewline }
        let files = [
            ("-c", "yml", try String(contentsOfFile: "\(Self.corpus)/\(name)", encoding: .utf8)),
            ("-c", "override.yml", stack.override),
            ("--env-file", "env", "DOMAIN=\(stack.name).test\nADMIN_USER=ann\nHASHED_PASSWORD='\(hash)'\n"),
        ]
        var options: [String] = []
        for (option, suffix, text) in files {
            let path = "\(lab.folder)/door/\(stack.name).\(suffix)"
            try text.write(toFile: path, atomically: true, encoding: .utf8)
            options += [option, path]
        }
        // A service that the override misses would make a node pull its image.
        let merged = try lab.exec("n1", ["swarmctl", "stack", "config"] + options)
        let images = merged.output.split(separator: "\n").filter { $0.contains(" image: ") }
        try #require(images.count == stack.ports.count && images.allSatisfy { $0.contains("box:1") }, "\(merged)")
        let result = try lab.exec(
            "n1", ["swarmctl", "stack", "deploy", "--detach", "--resolve-image", "never"] + options + [stack.name])
        try #require(result.status == 0 && !result.errors.contains("is not published"), "\(result)")
    }
}

import Foundation
import Testing

extension ClientTests {
    /// Debian's Prometheus, which discovers its targets through Docker's API.
    @Suite(.serialized, .enabled(if: isHere("prometheus"), "no Prometheus on this machine: make client-deps"))
    struct PrometheusTests {
        private static func settings(_ socket: String) -> String {
            let swarm = ["nodes", "tasks"].map { role in
                """
                - job_name: \(role)
                  dockerswarm_sd_configs: [{host: "unix://\(socket)", role: \(role), refresh_interval: 1s}]
                """
            }
            return """
                global: {scrape_interval: 1s}
                scrape_configs:
                - job_name: containers
                  docker_sd_configs: [{host: "unix://\(socket)", refresh_interval: 1s}]
                  relabel_configs:
                  - {source_labels: [__meta_docker_container_label_watched], regex: "yes", action: keep}
                  - {source_labels: [__meta_docker_container_name], target_label: name}

                """ + swarm.joined(separator: "\n")
        }

        private func answer(_ path: String) throws -> Any? {
            let result = try ClientTests.lab().exec(
                "n1", ["curl", "-sS", "-m", "2", "http://127.0.0.1:9090/api/v1/\(path)"])
            let object = try JSONSerialization.jsonObject(with: Data(result.output.utf8)) as? [String: Any]
            return object?["data"]
        }

        private func start(_ settings: String, log: String) throws -> String {
            let lab = try ClientTests.lab()
            return try lab.start(
                "n1",
                [
                    "prometheus", "--config.file", settings, "--storage.tsdb.path", log + ".data",
                    "--web.listen-address", "127.0.0.1:9090",
                ], output: log)
        }

        /// The discovered labels of a job's targets.
        private func targets(_ job: String) throws -> [[String: String]] {
            let all = (try answer("targets") as? [String: Any])?["activeTargets"] as? [[String: Any]] ?? []
            return all.filter { $0["scrapePool"] as? String == job }
                .compactMap { $0["discoveredLabels"] as? [String: String] }
        }

        @Test func serviceDiscoveryFindsContainersTasksAndNodes() throws {
            let lab = try ClientTests.lab()
            let swarmctl = ContainerClient.swarmctl
            let serve = "mkdir /www; echo answers 42 > /www/metrics; exec httpd -f -p 80 -h /www"
            try swarmctl("network", "create", "--driver", "bridge", "watched")
            try swarmctl(
                "run", "--detach", "--name", "web", "--init", "--network", "watched", "--publish", "8092:80", "--label",
                "watched=yes", "box:1", "sh", "-c", serve)
            try swarmctl("run", "--detach", "--name", "other", "--init", "--network", "host", "box:1", "sleep", "1000")
            try swarmctl(
                "service", "create", "--no-resolve-image", "--name", "cluster", "--label", "part=back", "--publish",
                "8093:80", "--init", "box:1", "sleep", "1000")
            let settings = try ClientTests.write(Self.settings("\(lab.folder)/n1/swarm.sock"), to: "prometheus.yml")
            let log = lab.folder + "/prometheus.log"
            let prometheus = try start(settings, log: log)
            defer { try? lab.stop(prometheus, on: "n1") }

            try lab.waitUntil("the container's figure is read", seconds: 60) {
                let found = (try answer("query?query=answers") as? [String: Any])?["result"] as? [[String: Any]]
                return (found?.first?["metric"] as? [String: String])?["name"] == "/web"
                    && (found?.first?["value"] as? [Any])?.last as? String == "42"
            }
            let node = try #require(try targets("nodes").first)
            #expect(node["__meta_dockerswarm_node_hostname"] == "n1")
            #expect(node["__meta_dockerswarm_node_manager_leader"] == "true")
            let task = try #require(try targets("tasks").first)
            #expect(task["__meta_dockerswarm_service_name"] == "cluster")
            #expect(task["__meta_dockerswarm_service_label_part"] == "back")
            #expect(task["__meta_dockerswarm_task_state"] == "running")
            let complaints = try String(contentsOfFile: log, encoding: .utf8).split(separator: "\n")
                .filter { $0.contains("level=error") }
            #expect(complaints.isEmpty)
            try swarmctl("service", "rm", "cluster")
            try swarmctl("rm", "--force", "web", "other")
            try swarmctl("network", "rm", "watched")
        }

        private static let observe = URL(fileURLWithPath: "deploy/observe").absoluteURL.path

        /// Collects the queries in a dashboard's JSON, recursively.
        private static func queries(in value: Any) -> [String] {
            switch value {
            case let object as [String: Any]:
                ((object["expr"] as? String).map { [$0] } ?? []) + object.values.flatMap(queries)
            case let list as [Any]: list.flatMap(queries)
            default: []
            }
        }

        /// Queries that may have no data: errors, dropped packets, and disk reads and writes.
        private static let rare = [
            #"code=~"[45].*""#, "swarm_overlay_dropped_total", "container_fs_reads", "container_fs_writes",
        ]

        /// Uses `deploy/observe` unchanged, except for paths and the scrape interval.
        @Test func theBundledConfigAlertsAndDashboardQueriesWork() throws {
            let lab = try ClientTests.lab()
            for arguments in [["rules", "alerts.yml"], ["config", "prometheus.yml"]] {
                let result = try Command.run(["promtool", "check", arguments[0], "\(Self.observe)/\(arguments[1])"])
                #expect(result.status == 0, "\(result.output)\(result.errors)")
            }
            let alerts = try Command.run(["promtool", "test", "rules", "Tests/peers/prometheus/alerts.yml"])
            #expect(alerts.status == 0, "\(alerts.output)\(alerts.errors)")
            try lab.lab("kill", "n1")
            // Another program holds the metrics port at first; the node must work anyway.
            let other = try lab.start(
                "n1", ["/usr/bin/python3", "-m", "http.server", "9323"], output: lab.folder + "/other.log")
            try lab.waitUntil("another program has the port") {
                try lab.exec("n1", ["curl", "-sS", "http://127.0.0.1:9323/"]).status == 0
            }
            try lab.lab("start", "n1", "--", "--metrics-address", "0.0.0.0:9323")
            let log = { try String(contentsOfFile: "\(lab.folder)/n1/swarmd.log", encoding: .utf8) }
            try lab.waitUntil("who has the port is in the log") {
                try log().contains("port 9323 is in use by python3 (pid ")
            }
            try lab.on("n1", "service", "ls")
            try lab.stop(other, on: "n1")
            try lab.waitUntil("the metrics have come") {
                try log().contains("metrics are at http://0.0.0.0:9323/metrics")
            }
            let swarmctl = ContainerClient.swarmctl
            try swarmctl(
                "service", "create", "--no-resolve-image", "--name", "seen", "--limit-memory", "64M", "--limit-cpu",
                "0.5", "--publish", "8094:80", "box:1", "sleep", "1000")
            let address = "http://\(lab.address(of: "n1")):9323"
            // Exit code 1 is a parse error. 3 means that a name breaks Prometheus's conventions, as some of Docker's
            // do.
            let check = try lab.exec("n1", ["sh", "-c", "curl -sS \(address)/metrics | promtool check metrics"])
            #expect([0, 3].contains(check.status), "\(check.output)\(check.errors)")
            let info = ["curl", "-sS", "-w", "%{http_code}", "\(address)/info"]
            #expect(try lab.exec("n1", info).output.hasSuffix("404"))

            let text = try String(contentsOfFile: Self.observe + "/prometheus.yml", encoding: .utf8)
                .replacingOccurrences(of: "/var/run/docker.sock", with: "\(lab.folder)/n1/swarm.sock")
                .replacingOccurrences(of: "scrape_interval: 15s", with: "scrape_interval: 1s")
                .replacingOccurrences(of: "alerts.yml", with: Self.observe + "/alerts.yml")
            let prometheus = try start(
                try ClientTests.write(text, to: "observe.yml"), log: lab.folder + "/observe.log")
            defer { try? lab.stop(prometheus, on: "n1") }
            func result(_ query: String) throws -> [[String: Any]] {
                let answer = try lab.exec(
                    "n1",
                    [
                        "curl", "-sS", "-m", "5", "-G", "http://127.0.0.1:9090/api/v1/query", "--data-urlencode",
                        "query=" + query,
                    ])
                let object = try JSONSerialization.jsonObject(with: Data(answer.output.utf8)) as? [String: Any]
                guard object?["status"] as? String == "success" else { throw LabError("\(query): \(answer.output)") }
                return (object?["data"] as? [String: Any])?["result"] as? [[String: Any]] ?? []
            }
            try lab.waitUntil("the task's figures are read", seconds: 60) {
                let own = #"container_label_com_docker_swarm_service_name="seen",node="n1""#
                return try !result("swarm_raft_has_leader{node=\"n1\"} == 1").isEmpty
                    && !result(#"swarm_service_running_tasks{service="seen"} == 1"#).isEmpty
                    && !result("container_memory_working_set_bytes{\(own)} > 0").isEmpty
                    && !result("container_spec_memory_limit_bytes{\(own)} == \(64 << 20)").isEmpty
                    && !result("container_processes{\(own)} > 0").isEmpty
                    && !result(#"engine_daemon_container_actions_seconds_count{action="start",node="n1"} > 0"#).isEmpty
                    && !result("swarm_dispatcher_scheduling_delay_seconds_count > 0").isEmpty
            }
            let board = try JSONSerialization.jsonObject(
                with: Data(contentsOf: URL(fileURLWithPath: Self.observe + "/board.json")))
            // Substitute the variables as Grafana does when everything is selected.
            let queries = Self.queries(in: board).map { query in
                query.replacingOccurrences(of: "$__rate_interval", with: "1m")
                    .replacingOccurrences(of: "$node", with: ".*").replacingOccurrences(of: "$service", with: ".+")
            }
            var rare = 0
            for query in queries {
                if Self.rare.contains(where: query.contains) {
                    // The result may be empty, but an invalid query throws.
                    _ = try result(query)
                    rare += 1
                } else {
                    try lab.waitUntil("there is an answer to \(query)", seconds: 60) { try !result(query).isEmpty }
                }
            }
            #expect(rare == Self.rare.count)
            try swarmctl("service", "rm", "seen")
        }
    }
}

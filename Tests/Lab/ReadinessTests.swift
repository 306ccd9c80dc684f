import Foundation
import Testing

extension AppTests {
    /// Services with readiness checks.
    @Suite(.serialized) struct ReadinessTests {
        /// The task keeps running throughout; only its reachability by name and port changes.
        @Test func aTaskRunsAfterPreDeployAndGetsTrafficOnlyWhileReady() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("ready")
            let text = """
                services:
                  web:
                    image: box:1
                    init: true
                    command: ["sh", "-c", "mkdir /www; echo here > /www/index.html; exec httpd -f -p 80 -h /www"]
                    ports: ["8079:80"]
                    volumes: ["data:/data"]
                    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.hostname == n2]}}
                    x-pre-deploy: [touch, /data/prepared]
                    x-readiness: {http: 80/ready, interval: 200ms, retries: 1}
                  client:
                    image: box:1
                    init: true
                    command: [sleep, "999"]
                    deploy: {placement: {constraints: [node.hostname == n2]}}

                volumes: {data: {}}
                """
            try text.write(toFile: "\(folder)/compose.yml", atomically: true, encoding: .utf8)
            let deploy = ["stack", "deploy", "--resolve-image", "never", "--detach", "-c", "\(folder)/compose.yml"]
            let made = try lab.exec("n1", ["swarmctl"] + deploy + ["ready"])
            try #require(made.status == 0, "\(made)")
            try lab.waitUntil("the task says what is missing") {
                try lab.tasks(of: "ready_web").contains { $0.isRunning && $0.error.contains("404 Not Found") }
            }
            let pid = try lab.processID(of: "ready_web", on: "n2")
            try lab.waitUntil("the client is ready") {
                try lab.on("n1", "service", "ls", "--format", "{{.Name}} {{.Replicas}}").contains("ready_client 1/1")
            }
            let client = try lab.processID(of: "ready_client", on: "n2")
            func found(_ name: String, by asker: String? = nil) throws -> Int {
                try lab.addresses(of: name, node: "n2", inside: asker ?? client).count
            }
            try lab.waitUntil("only a task that is not ready finds it") {
                try found("ready_web") == 0 && found("ready_web", by: pid) == 1
            }
            #expect(try found("tasks.ready_web", by: pid) == 1)
            #expect(try !lab.answers(8079, at: lab.address(of: "n1")))
            #expect(try lab.on("n1", "service", "ls", "--format", "{{.Name}} {{.Replicas}}").contains("ready_web 0/1"))

            try lab.on("n1", "exec", "ready_web.1", "sh", "-c", "test -e /data/prepared && touch /www/ready")
            try lab.waitUntil("the port answers") { try lab.answers(8079, at: lab.address(of: "n1")) }
            try lab.waitUntil("the name leads there") { try found("ready_web") == 1 }
            try lab.on("n1", "exec", "ready_web.1", "rm", "/www/ready")
            try lab.waitUntil("the name leads nowhere") { try found("ready_web") == 0 }
            #expect(try lab.processID(of: "ready_web", on: "n2") == pid)
            try lab.on("n1", "stack", "rm", "ready")
        }
    }
}

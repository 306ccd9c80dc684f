import ArgumentParser
import Deploying
import DockerSchema
import Testing

@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

@Suite struct ReadinessOptionTests {
    private func updated(_ labels: [String: String], _ arguments: String...) throws -> [String: String]? {
        var spec = Docker.ServiceSpec(Name: "web")
        spec.Labels = labels
        return try ServiceUpdate.parse(arguments + ["web"]).changed(spec, networks: [:], environment: [:]).Labels
    }

    @Test func readinessOptionsAreStoredInLabels() throws {
        let created = try ServiceCreate.parse([
            "--readiness-http", "80/ready", "--readiness-header", "Host: a", "--readiness-header", "X: 1",
            "--readiness-interval", "2s", "--label", "a=b", "web:1",
        ]).spec(environment: [:]).Labels
        #expect(
            created == [
                "a": "b", "swarm.readiness.http": "80/ready", "swarm.readiness.http.headers": #"["Host: a","X: 1"]"#,
                "swarm.readiness.interval": "2s", "swarm.names": "stable",
            ])
        let labels = try #require(created).filter { $0.key != "swarm.names" }
        #expect(try updated(labels, "--readiness-retries", "5")?.count == 5)
        #expect(
            try updated(labels, "--readiness-cmd", "test -e /ready")
                == ["a": "b", "swarm.readiness.exec": "test -e /ready", "swarm.readiness.interval": "2s"])
        #expect(try updated(labels, "--no-readiness") == ["a": "b"])
        #expect(throws: CommandFailure.self) { try updated(labels, "--no-readiness", "--readiness-tcp", "80") }
    }

    @Test func waitingCountsTasksThatAreReady() throws {
        func task(_ slot: Int, _ ready: String) throws -> Docker.Task {
            try DockerJSON.decode(
                Docker.Task.self,
                from: """
                    {"ID":"t\(slot)","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Spec":{},"Slot":\(slot),"NodeID":"n",
                    "Status":{"State":"running","Err":"\(ready == "false" ? "not ready: refused" : "")",
                    "ContainerStatus":{"Ready":\(ready)}},"DesiredState":"running"}
                    """.utf8)
        }
        let service = try DockerJSON.decode(
            Docker.Service.self,
            from: """
                {"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},
                "Spec":{"Name":"web","Mode":{"Replicated":{"Replicas":2}}}}
                """.utf8)
        let waiting = ServiceProgress(
            service, tasks: [try task(1, "true"), try task(2, "false")], current: ["t1", "t2"])
        #expect(waiting.verdict == .working && waiting.summary == "1/2 running")
        #expect(waiting.problems.map(\.description) == ["web.2: not ready: refused"])
        let done = ServiceProgress(service, tasks: [try task(1, "true"), try task(2, "null")], current: ["t1", "t2"])
        #expect(done.verdict == .converged)
    }
}

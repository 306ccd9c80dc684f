import ArgumentParser
import ClusterModel
import ClusterState
import Compose
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import CommandSupport
@testable import Deploying
@testable import Operations
@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// Commands and their output for canaries and sleeping services.
@Suite struct TrafficRuleTests {
    private let swarmctl = CommandLineTool.swarmctl

    private func service(promoteAfter: String = "10m", _ state: String) throws -> Docker.Service {
        let json = """
            {"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},\(state),
            "Spec":{"Name":"web","Mode":{"Replicated":{"Replicas":2}},
            "Labels":{"swarm.canary":"10%","swarm.canary.promote-after":"\(promoteAfter)"}}}
            """
        return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
    }

    private static let testing = #""UpdateStatus":{"State":"updating","Message":"canary: figures","Canary":true}"#

    /// Two old tasks, and the canary `c`.
    private func tasks(canary state: String) throws -> [Docker.Task] {
        try [("a", 1, "running"), ("b", 2, "running"), ("c", 1, state)].map { id, slot, state in
            let json = """
                {"ID":"\(id)","Version":{"Index":1},"CreatedAt":"\(id)","UpdatedAt":"","Spec":{},"Slot":\(slot),
                "Status":{"State":"\(state)","ContainerStatus":{"Health":"healthy"}},"DesiredState":"running"
                \(id == "c" ? #","Canary":true"# : "")}
                """
            return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
        }
    }

    @Test func onlyAServingCanaryExtendsTheWait() throws {
        let timed = try service(Self.testing)
        let starting = ServiceProgress(timed, tasks: try tasks(canary: "pending"), current: ["c"])
        #expect(starting.verdict == .working && starting.state.canaryTime == .zero)
        let all = try tasks(canary: "running")
        let serving = ServiceProgress(timed, tasks: all, current: ["c"])
        #expect(serving.verdict == .working && serving.state.canaryTime == .seconds(600))
        #expect(serving.summary == "canary: figures" && serving.state.promotionHint(for: "web") == nil)
        #expect(
            DependencyState(.healthy, of: ServiceFacts(timed, tasks: all, current: ["c"]))
                == .waiting("canary: figures"))
        #expect(DependencyState(.started, of: ServiceFacts(timed, tasks: all, current: ["c"])) == .met)
    }

    @Test func aDependantWaitsForTheCanaryAndThenForTheUpdate() throws {
        var web = PlannedService("app", .create)
        web.dependencies = [PlannedService.Dependency("web", .healthy)]
        let events = [DeploymentEvent(.kept, "web", at: .zero), DeploymentEvent(.awaitsDependencies, "app", at: .zero)]
        let plan = DeploymentPlan(services: [web, PlannedService("web", .keep)])
        let machine = DeploymentMachine(plan, stack: "s", timeout: .seconds(300), events: events)
        let facts = ServiceFacts(try service(Self.testing), tasks: try tasks(canary: "running"), current: ["c"])
        func waits(after seconds: Int) -> Bool {
            var seen = Observation(now: .seconds(seconds)) { _, _ in .due(isAsleep: false) }
            seen.facts = { _ in facts }
            if case .wait = machine.next(seen) { return true }
            return false
        }
        #expect(waits(after: 899) && !waits(after: 900))
    }

    @Test func aManualCanaryEndsTheWaitOnceItServes() throws {
        let manual = try service(promoteAfter: "manual", Self.testing)
        #expect(ServiceProgress(manual, tasks: try tasks(canary: "starting"), current: ["c"]).verdict == .working)
        let all = try tasks(canary: "running")
        let serving = ServiceProgress(manual, tasks: all, current: ["c"])
        #expect(serving.verdict == .converged && serving.state.outcome == "2 running and 1 canary")
        #expect(serving.state.places(of: "web", on: [:]).map { $0[0] } == ["  web.1", "  web.2", "  web.1 (canary)"])
        #expect(serving.state.promotionHint(for: "web")?.contains("`swarmctl service promote web`") == true)
        #expect(DependencyState(.healthy, of: ServiceFacts(manual, tasks: all, current: ["c"])) == .met)
        let rows = TaskListing.rows(of: all, nodes: [:], now: .zero, try OutputOptions.with().style)
        #expect(rows.filter { $0["CurrentState"]?.hasSuffix("(canary)") == true }.map { $0["ID"] } == ["c"])
    }

    @Test func scalingBesideAManualCanaryWaitsForTheReplicas() throws {
        let manual = try service(promoteAfter: "manual", Self.testing)
        var all = try tasks(canary: "running")
        func progress() -> ServiceProgress {
            var progress = ServiceProgress(manual, tasks: all, current: ["c"])
            progress.waitForReplicas(of: manual, tasks: all)
            return progress
        }
        #expect(progress().verdict == .converged)
        all[1].Status.State = "pending"
        all[1].Status.Err = "no suitable node"
        #expect(progress().verdict == .working && progress().summary == "1/2 running beside the canary")
        #expect(progress().problems.map(\.description) == ["web.2: no suitable node"])
    }

    @Test func aSleepingServiceLacksNoTasks() throws {
        let asleep = try service(#""AsleepSince":"2026-01-01T00:00:00Z""#)
        let progress = ServiceProgress(asleep, tasks: [], current: [])
        #expect(progress.verdict == .converged && progress.summary == "asleep" && progress.state.end == "asleep")
        #expect(DependencyState(.healthy, of: ServiceFacts(asleep, tasks: [], current: [])) == .met)
        #expect(ServiceListing.row(asleep, try OutputOptions.with().style)["Replicas"] == "0/0 (asleep)")
    }

    @Test func optionsSetAndRemoveTheirLabels() throws {
        let created = try ServiceCreate.parse([
            "--canary", "10%", "--canary-header", "X-Canary", "--canary-promote-after", "manual",
            "--canary-max-errors", "2%", "--canary-max-latency", "3x", "--sleep-after", "15m",
            "--autoscale-requests", "100/s", "web:1",
        ]).spec(environment: [:])
        let canary = [
            "swarm.canary": "10%", "swarm.canary.header": "X-Canary", "swarm.canary.promote-after": "manual",
            "swarm.canary.max-errors": "2%", "swarm.canary.max-latency": "3x",
        ]
        #expect(created.Labels?.filter { CanaryRule.isLabel($0.key) } == canary)
        #expect(created.Labels?["swarm.sleep"] == "15m" && created.Labels?["swarm.autoscale.requests"] == "100/s")
        func removed(by options: String...) throws -> Set<String> {
            let spec = try ServiceUpdate.parse(options + ["web"]).changed(created, networks: [:], environment: [:])
            return Set((created.Labels ?? [:]).keys).subtracting((spec.Labels ?? [:]).keys)
        }
        #expect(try removed(by: "--no-canary") == Set(canary.keys))
        #expect(try removed(by: "--no-sleep") == ["swarm.sleep"])
        #expect(try removed(by: "--canary-header", "") == ["swarm.canary.header"])
        #expect(throws: (any Error).self) { try ServiceUpdate.parse(["--no-canary", "--canary", "5%", "web"]) }
        #expect(throws: (any Error).self) { try ServiceUpdate.parse(["--no-sleep", "--sleep-after", "1m", "web"]) }
    }

    @Test func aCanaryIsListedAndPromotedAndSleepIsShown() async throws {
        try await FakeEngine.serve { engine in
            let ingress = ClusterModel.Network(
                id: NetworkID(value: 2), spec: NetworkSpec(name: "ingress", isIngress: true))
            try await engine.cluster.apply([.create(.network(ingress))])
            let created = try await swarmctl(
                "service", "create", "-d", "--name", "web", "--http", "a.test", "--canary", "10%", "--sleep-after",
                "1m", "web:1", on: engine)
            #expect(created.status == 0, "\(created)")
            #expect(try await swarmctl("service", "update", "-d", "--image", "web:2", "web", on: engine).status == 0)
            #expect(try await swarmctl("service", "ls", on: engine).stdout.contains("(canary)"))
            #expect(try await swarmctl("service", "promote", "-d", "web", on: engine).status == 0)
            let again = try await swarmctl("service", "promote", "web", on: engine)
            #expect(again.status == 1 && again.stderr.contains("has no canary to promote"), "\(again)")
            var service = try #require(try await engine.cluster.tables().service(named: "web"))
            service.asleepSince = engine.cluster.now()
            try await engine.cluster.apply([.update(.service(service), bySpec: false)])
            #expect(try await swarmctl("service", "ps", "web", on: engine).stderr.contains("web: fell asleep"))
            #expect(try await swarmctl("http", "ls", on: engine).stdout.contains("asleep"))
        }
    }
}

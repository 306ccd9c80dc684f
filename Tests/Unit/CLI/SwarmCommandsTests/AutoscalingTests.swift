import ClusterModel
import ClusterState
import EngineFakes
import Foundation
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// Commands and their output for autoscaled services.
@Suite struct AutoscalingTests {
    private let swarmctl = CommandLineTool.swarmctl

    /// Scales the service as the managers' autoscaler does.
    private func scale(_ name: String, to count: UInt64, _ engine: FakeEngine) async throws {
        var service = try #require(try await engine.cluster.tables().service(named: name))
        service.spec.mode = .replicated(count)
        service.autoscale = AutoscaleStatus(
            asked: 2, changedAt: service.meta.updatedAt, message: "from 2 to \(count) replicas: work")
        // The fake cluster creates tasks only on a proposal.
        _ = try await engine.cluster.propose(Transaction([.update(.service(service), bySpec: false)], time: .zero))
    }

    private func replicas(_ name: String, _ engine: FakeEngine) async throws -> ServiceMode? {
        try await engine.cluster.tables().service(named: name)?.spec.mode
    }

    @Test func redeployingAnUnchangedFileKeepsTheAutoscaledReplicaCount() async throws {
        try await FakeEngine.serve { engine in
            let file = URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent()
                .appendingPathComponent("compose.yml").path
            try Data("services: {web: {image: \"web:1\", x-autoscale: {min: 2, max: 9, cpu: 0.5}}}".utf8)
                .write(to: URL(fileURLWithPath: file))
            let deploy = ["stack", "deploy", "-c", file, "shop"]
            let first = try await swarmctl.run(deploy, on: engine)
            #expect(first.status == 0, "\(first)")
            #expect(try await replicas("shop_web", engine) == .replicated(2))
            try await scale("shop_web", to: 6, engine)
            let second = try await swarmctl.run(deploy, on: engine)
            #expect(second.stdout.contains("Unchanged service shop_web"), "\(second)")
            #expect(try await swarmctl("stack", "diff", "-c", file, "shop", on: engine).status == 0)
            #expect(try await replicas("shop_web", engine) == .replicated(6))
        }
    }

    @Test func autoscalingIsEnabledShownAndDisabled() async throws {
        try await FakeEngine.serve { engine in
            let created = try await swarmctl(
                "service", "create", "--name", "api", "--autoscale-min", "2", "--autoscale-max", "9", "--autoscale-cpu",
                "0.5", "--label", "a=b", "web:1", on: engine)
            #expect(created.stdout.contains("api: 2 running"), "\(created)")
            try await scale("api", to: 3, engine)
            #expect(try await swarmctl("service", "ls", on: engine).stdout.contains("3/3 (autoscaled 2-9)"))
            let tasks = try await swarmctl("service", "ps", "api", on: engine)
            #expect(tasks.stderr.hasPrefix("api: autoscaled from 2 to 3 replicas: work ("), "\(tasks)")
            #expect(try await swarmctl("service", "ps", "-q", "api", on: engine).stderr.isEmpty)
            // An explicit scale applies even if it equals the initial count.
            let scaled = try await swarmctl("service", "scale", "api=2", on: engine)
            #expect(scaled.status == 0, "\(scaled)")
            #expect(try await replicas("api", engine) == .replicated(2))
            let ended = try await swarmctl("service", "update", "--no-autoscale", "api", on: engine)
            #expect(ended.status == 0, "\(ended)")
            let service = try await engine.cluster.tables().service(named: "api")
            #expect(service?.spec.labels == ["a": "b", "swarm.names": "stable"])
            #expect(service?.spec.mode == .replicated(2))
        }
    }
}

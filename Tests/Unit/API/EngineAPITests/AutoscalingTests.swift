import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

/// The effect of a requested replica count on an autoscaled service.
@Suite struct AutoscalingTests {
    private func spec(replicas: UInt64?) -> Docker.ServiceSpec {
        var spec = serviceSpec("web")
        spec.Labels = ["swarm.autoscale.min": "2", "swarm.autoscale.max": "9", "swarm.autoscale.cpu": "0.5"]
        spec.Mode = Docker.ServiceMode(Replicated: Docker.ReplicatedService(Replicas: replicas))
        return spec
    }

    @Test func onlyAChangedOrExplicitReplicaCountOverridesTheAutoscaler() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            #expect(try await client.send("POST", "/services/create", spec(replicas: nil)).status == 201)
            func service() async throws -> Docker.Service {
                try await client.get("/services/web").decoded(Docker.Service.self)
            }
            func replicas(after asked: UInt64?, query: String = "") async throws -> UInt64? {
                let version = try await service().Version.Index
                let answer = try await client.send(
                    "POST", "/services/web/update?version=\(version)\(query)", spec(replicas: asked))
                #expect(answer.status == 200, "\(answer.text)")
                return try await service().Spec.Mode?.Replicated?.Replicas
            }
            #expect(try await service().Spec.Mode?.Replicated?.Replicas == 2)
            var scaled = try #require(try await engine.cluster.tables().service(named: "web"))
            scaled.spec.mode = .replicated(6)
            scaled.autoscale = AutoscaleStatus(asked: 2, changedAt: .zero, message: "from 2 to 6 replicas: work")
            try await engine.cluster.apply([.update(.service(scaled), bySpec: false)])
            let status = try #require(try await service().AutoscaleStatus)
            #expect(status.MinReplicas == 2 && status.MaxReplicas == 9 && status.Message == scaled.autoscale?.message)
            // No effect: a file with no count or an unchanged one, or a client that sends back the count it read.
            for same in [nil, 2, 6] as [UInt64?] { #expect(try await replicas(after: same) == 6) }
            #expect(try await replicas(after: 4) == 4)
            #expect(try await replicas(after: 0) == 0)
            // Deploying a file restarts a service that was scaled to zero.
            #expect(try await replicas(after: nil) == 2)
            scaled = try #require(try await engine.cluster.tables().service(named: "web"))
            scaled.spec.mode = .replicated(6)
            scaled.autoscale = AutoscaleStatus(asked: 2, changedAt: .zero, message: "")
            try await engine.cluster.apply([.update(.service(scaled), bySpec: false)])
            #expect(try await replicas(after: 2, query: "&scale=true") == 2)
        }
    }
}

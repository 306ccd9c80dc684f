import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

/// Canaries and sleeping services in the API.
@Suite struct TrafficRuleTests {
    private func spec(_ image: String) -> Docker.ServiceSpec {
        var spec = serviceSpec("web", image: image, replicas: 2)
        spec.Labels = ["swarm.http": "a.test", "swarm.canary": "10%", "swarm.sleep": "1m"]
        return spec
    }

    private func create(on engine: FakeEngine) async throws -> TestClient {
        let ingress = ClusterModel.Network(id: NetworkID(value: 2), spec: NetworkSpec(name: "ingress", isIngress: true))
        try await engine.cluster.apply([.create(.network(ingress))])
        let client = TestClient(engine: engine)
        let created = try await client.send("POST", "/services/create", spec("web:1"))
        try #require(created.status == 201, "\(created.text)")
        return client
    }

    @Test func aPromotionEndsTheCanaryAndKeepsTheVersion() async throws {
        try await FakeEngine.serve { engine in
            let client = try await create(on: engine)
            func service() async throws -> Docker.Service {
                try await client.get("/services/web").decoded(Docker.Service.self)
            }
            let early = try await client.send("POST", "/services/web/promote")
            #expect(early.status >= 400 && early.text.contains("has no canary to promote"), "\(early.text)")
            #expect(try await client.send("POST", "/services/other/promote").status == 404)
            let version = try await service().Version.Index
            let updated = try await client.send("POST", "/services/web/update?version=\(version)", spec("web:2"))
            #expect(updated.status == 200, "\(updated.text)")
            let testing = try await service()
            #expect(testing.UpdateStatus?.Canary == true)
            // The leader rewrites the canary's figures meanwhile.
            await engine.cluster.interfere(times: 1)
            #expect(try await client.send("POST", "/services/web/promote").status == 200)
            let promoted = try await service()
            #expect(promoted.UpdateStatus?.State == "updating" && promoted.UpdateStatus?.Canary == nil)
            #expect(promoted.Version == testing.Version)
        }
    }

    @Test func theAdditionalFieldsAppearOnlyInTheirStates() async throws {
        try await FakeEngine.serve { engine in
            let client = try await create(on: engine)
            for path in ["/services/web", "/tasks", "/swarm/http"] {
                let text = try await client.get(path).text
                #expect(!text.contains("Asleep") && !text.contains("Canary"), "\(text)")
            }
            let tables = try await engine.cluster.tables()
            var service = try #require(tables.service(named: "web"))
            var task = try #require(tables.tasks.sorted.first)
            service.asleepSince = engine.cluster.now()
            task.isCanary = true
            try await engine.cluster.apply([
                .update(.service(service), bySpec: false), .update(.task(task), bySpec: false),
            ])
            let listed = try await client.get("/services?status=true").decoded([Docker.Service].self).first
            #expect(listed?.AsleepSince == engine.cluster.now().rfc3339 && listed?.ServiceStatus?.DesiredTasks == 0)
            let tasks = try await client.get("/tasks").decoded([Docker.Task].self)
            #expect(tasks.filter { $0.Canary == true }.map(\.ID) == [task.id.description])
            let door = try await client.get("/swarm/http").decoded(Docker.HTTPStatus.self)
            #expect(door.Routes.map(\.Asleep) == [true])
        }
    }
}

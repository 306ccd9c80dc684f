import ClusterModel
import DockerSchema
import EngineFakes
import Testing

@Suite struct LostHostTests {
    @Test(arguments: [("", true), ("b.test", true), ("b.test,a.test", false)])
    func anUpdateWarnsOfAHostThatGoes(hosts: String, warns: Bool) async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var spec = serviceSpec("web", image: "web")
            spec.Labels = [ClusterTask.stackLabel: "shop", HTTPRoute.label: "a.test"]
            #expect(try await client.send("POST", "/services/create", spec).status == 201)
            let version = try await client.get("/services/web").decoded(Docker.Service.self).Version.Index
            spec.Labels?[HTTPRoute.label] = hosts.isEmpty ? nil : hosts
            let answer = try await client.send("POST", "/services/web/update?version=\(version)", spec)
            #expect(answer.status == 200 && answer.text.contains("no longer serves a.test") == warns, "\(answer.text)")
            #expect(answer.text.contains("drops x-http") == hosts.isEmpty)
        }
    }
}

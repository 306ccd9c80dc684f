import DockerSchema
import EngineFakes
import Testing

/// Host settings of services, which Docker's clients do not know.
@Suite struct ServiceHostTests {
    @Test func hostConfigAndPreStopAreKeptWhenAnUpdateOmitsThem() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func send(_ path: String, _ container: String) async throws -> Int {
                let json = #"{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"web:1"\#(container)}}}"#
                return try await client.send("POST", path, raw: Array(json.utf8)).status
            }
            func service() async throws -> Docker.Service {
                try await client.get("/services/web").decoded(Docker.Service.self)
            }
            let privileged = #","HostConfig":{"Privileged":true},"PreStop":[{"Command":["flush"]}]"#
            #expect(try await send("/services/create", privileged) == 201)
            for (sent, isKept) in [("", true), (#","HostConfig":{},"PreStop":[]"#, false), ("", false)] {
                let path = "/services/web/update?version=\(try await service().Version.Index)"
                #expect(try await send(path, sent) == 200)
                let container = try await service().Spec.TaskTemplate?.ContainerSpec
                #expect((container?.HostConfig?.Privileged == true) == isKept)
                #expect((container?.PreStop?.first?.Command == ["flush"]) == isKept)
            }
        }
    }
}

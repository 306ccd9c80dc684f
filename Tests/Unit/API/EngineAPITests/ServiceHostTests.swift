import ClusterModel
import DockerSchema
import EngineFakes
import Testing

/// Host settings of services, which Docker's clients do not know.
@Suite struct ServiceHostTests {
    /// Docker's CLI 29 sends `rollback=none`. Only swarmctl removes a port's address by omitting it.
    @Test(arguments: [
        ("Docker-Client/29.0.0 (linux)", "127.0.0.1"), ("swarmctl/\(EngineVersion.lastRelease)", nil),
        (SpecClient.ownAgent, nil),
    ])
    func aPortKeepsItsAddressUnlessTheClientKnowsIt(agent: String, address: String?) async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func send(_ path: String, _ port: String) async throws -> Int {
                let json = """
                    {"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"web:1"}},
                     "EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8080,"PublishMode":"host"\(port)}]}}
                    """
                return try await client.send("POST", path, raw: Array(json.utf8), headers: ["User-Agent": agent]).status
            }
            #expect(try await send("/services/create", #","HostIP":"127.0.0.1""#) == 201)
            let version = try await client.get("/services/web").decoded(Docker.Service.self).Version.Index
            #expect(try await send("/v1.50/services/web/update?rollback=none&version=\(version)", "") == 200)
            let service = try await client.get("/services/web").decoded(Docker.Service.self)
            #expect(service.Spec.EndpointSpec?.Ports?.map(\.HostIP) == [address])
        }
    }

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

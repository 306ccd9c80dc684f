import DockerSchema
import EngineFakes
import Testing

@testable import EnginePorts

/// Responses to clients that request an older API version.
@Suite struct OlderClientTests {
    @Test func fieldsNewerThanTheRequestedAPIVersionAreIgnored() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            config.Image = "web:1"
            var host = Docker.HostConfig()
            (host.AutoRemove, host.PidsLimit) = (true, 100)
            let create = Docker.ContainerCreate(config: config, HostConfig: host)
            for (version, isRemoved) in [("v1.24", false), ("v1.25", true)] {
                let path = "/\(version)/containers"
                #expect(try await client.send("POST", "\(path)/create?name=\(version)", create).status == 201)
                let made = try await client.get("\(path)/\(version)/json").decoded(Docker.Container.self)
                #expect(made.HostConfig.AutoRemove == isRemoved)
            }
            var changes = Docker.HostConfig()
            changes.PidsLimit = 0
            for (version, limit) in [("v1.39", Int64(100)), ("v1.40", 0)] {
                #expect(try await client.send("POST", "/\(version)/containers/v1.24/update", changes).status == 200)
                let changed = try await client.get("/containers/v1.24/json").decoded(Docker.Container.self)
                #expect(changed.HostConfig.PidsLimit == limit, "\(version)")
            }
        }
    }

    @Test func imageListsFollowTheRequestedAPIVersion() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/images/create?fromSrc=-", raw: [1])
            func images(_ path: String) async throws -> [Docker.ImageSummary] {
                try await client.get(path).decoded([Docker.ImageSummary].self).sorted { $0.Size > $1.Size }
            }
            let old = try await images("/v1.42/images/json")
            #expect(old.map(\.RepoTags) == [["web:1"], ["<none>:<none>"]])
            #expect(old.map(\.VirtualSize) == old.map(\.Size))
            let new = try await images("/images/json")
            #expect(new.map(\.RepoTags) == [["web:1"], []])
            #expect(new.map(\.VirtualSize) == [nil, nil])
            #expect(try await images("/v1.24/images/json?filter=web").map(\.RepoTags) == [["web:1"]])
        }
    }
}

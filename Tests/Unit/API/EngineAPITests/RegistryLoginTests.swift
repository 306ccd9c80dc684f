import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Foundation
import Primitives
import Testing

/// Cluster-wide registry credentials.
@Suite struct RegistryLoginTests {
    private func login(
        _ client: TestClient, _ password: String, at registry: String = "registry:5000"
    ) async throws -> TestClient.Answer {
        var body = Docker.AuthConfig()
        (body.username, body.password, body.serveraddress) = ("ann", password, registry)
        return try await client.send("POST", "/registries", body)
    }

    @Test func anAccountIsCheckedKeptAndNeverShown() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            #expect(try await login(client, "wrong").status == 401)
            #expect(try await client.get("/registries").decoded([Docker.RegistryLogin].self).isEmpty)
            let before = try await client.get("/swarm").decoded(Docker.Swarm.self).Version
            let kept = try await login(client, "right")
            #expect(kept.status == 200 && !kept.text.contains("right"))
            _ = try await login(client, "right", at: "https://index.docker.io/v1/")
            let list = try await client.get("/registries").decoded([Docker.RegistryLogin].self)
            #expect(list.map(\.Registry) == ["docker.io", "registry:5000"] && list.allSatisfy { $0.Username == "ann" })
            for path in ["/registries", "/swarm", "/info"] {
                #expect(try await !client.get(path).text.contains("right"), "\(path)")
            }
            // A login does not change the swarm's version, so a concurrent settings update does not conflict.
            #expect(try await client.get("/swarm").decoded(Docker.Swarm.self).Version == before)
            #expect(try await client.send("DELETE", "/registries/registry:5000").status == 204)
            let missing = try await client.send("DELETE", "/registries/registry:5000")
            #expect(missing.status == 404 && missing.message == "the cluster has no account at registry:5000")
        }
    }

    /// The cluster's credentials apply as after `docker login`, unless the client sends its own.
    @Test func pullsUseTheClusterCredentialsUnlessTheClientSendsItsOwn() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await login(client, "right")
            func pull(_ image: String, _ account: String? = nil) async throws -> String? {
                let headers = account.map { ["X-Registry-Auth": Data($0.utf8).base64EncodedString()] } ?? [:]
                _ = try await client.send("POST", "/images/create?fromImage=\(image)&tag=1", headers: headers)
                return await engine.images.credentials?.username
            }
            #expect(try await pull("registry:5000/web") == "ann")
            #expect(try await pull("registry:5000/web", #"{"serveraddress":"registry:5000"}"#) == "ann")
            #expect(try await pull("registry:5000/web", #"{"username":"bob","password":"x"}"#) == "bob")
            #expect(try await pull("other:5000/web") == nil)
        }
    }
}

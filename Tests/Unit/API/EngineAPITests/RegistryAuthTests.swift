import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Foundation
import NIOHTTP1
import Primitives
import Testing

@Suite struct RegistryAuthTests {
    private static let header = [
        "X-Registry-Auth": Data(#"{"username":"ann","password":"open-sesame"}"#.utf8).base64EncodedString()
    ]

    /// Credentials are stored for the nodes, do not cause task replacement, and appear in no response.
    @Test func theAccountIsKeptAndNeverShown() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", serviceSpec("web"), headers: Self.header)
            func stored() async throws -> Service {
                try #require(try await engine.cluster.tables().service(named: "web"))
            }
            let created = try await stored()
            #expect(created.spec.task.container.registryAuth == RegistryAuth(username: "ann", password: "open-sesame"))
            for path in ["/services", "/services/web", "/tasks"] {
                let answer = try await client.get(path)
                #expect(!answer.text.contains("open-sesame"))
            }
            // An update without an account keeps it; one with the same spec and another account replaces no task.
            let same = try await client.get("/services/web").decoded(Docker.Service.self)
            let path = "/services/web/update?version="
            let kept = try await client.send("POST", path + String(same.Version.Index), same.Spec)
            #expect(kept.status == 200)
            #expect(try await stored().spec.task.container.registryAuth != nil)
            let other = ["X-Registry-Auth": Data(#"{"username":"bob","password":"x"}"#.utf8).base64EncodedString()]
            let changed = try await client.send("POST", path + String(same.Version.Index), same.Spec, headers: other)
            #expect(changed.status == 200)
            let after = try await stored()
            #expect(after.spec.task.container.registryAuth?.username == "bob")
            #expect(after.taskVersion == created.taskVersion)
        }
    }

    private func header(_ password: String) -> [String: String] {
        ["X-Registry-Auth": Data(#"{"username":"ann","password":"\#(password)"}"#.utf8).base64EncodedString()]
    }

    @Test(
        arguments: ["rollback=previous", "rollback=1", "registryAuthFrom=previous-spec"],
        [("one:5000/web:2", "new", "new"), ("two:5000/web:2", "new", "old"), ("one:5000/web:2", "expired", "old")])
    func `A rollback keeps the newest working account at its registry`(
        rollback: String, change: (image: String, password: String, kept: String)
    ) async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func update(_ query: String, _ spec: Docker.ServiceSpec, _ headers: [String: String]) async throws {
                let version = try await client.get("/services/web").decoded(Docker.Service.self).Version.Index
                let answer = try await client.send(
                    "POST", "/services/web/update?version=\(version)&\(query)", spec, headers: headers)
                #expect(answer.status == 200, "\(answer.text)")
            }
            let first = serviceSpec("web", image: "one:5000/web:1")
            _ = try await client.send("POST", "/services/create", first, headers: header("old"))
            try await update("resolveImage=1", serviceSpec("web", image: change.image), header(change.password))
            try await update(rollback, first, [:])
            let container = try await engine.cluster.tables().service(named: "web")?.spec.task.container
            #expect(container?.image == "one:5000/web:1" && container?.registryAuth?.password == change.kept)
        }
    }

    @Test func `A refused account is named, and does not hide the cluster's`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let spec = serviceSpec("web", image: "one:5000/web:1")
            _ = try await client.send("POST", "/services/create", spec, headers: header("expired"))
            let path = "/distribution/one:5000/web:1/json?service=web"
            #expect(try await client.get(path).message.contains("the service's own account (ann) was used"))
            var cluster = try #require(try await engine.cluster.tables().cluster)
            cluster.keep(RegistryLogin(registry: "one:5000", auth: RegistryAuth(username: "bob", password: "right")))
            try await engine.cluster.apply([.update(.cluster(cluster), bySpec: false)])
            #expect(try await client.get(path).status == 200)
            #expect(await engine.images.lookups.last?.username == "bob")
        }
    }

    @Test func `After a rollback from a wrong account, the earlier one is tried`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send(
                "POST", "/services/create", serviceSpec("web", image: "one:5000/web:1"), headers: header("old"))
            for rollback in ["none", "previous"] {
                let version = try await client.get("/services/web").decoded(Docker.Service.self).Version.Index
                let answer = try await client.send(
                    "POST", "/services/web/update?version=\(version)&rollback=\(rollback)",
                    serviceSpec("web", image: "one:5000/web:2"), headers: header("expired"))
                #expect(answer.status == 200, "\(answer.text)")
            }
            #expect(try await client.get("/distribution/one:5000/web:1/json?service=web").status == 200)
        }
    }

    @Test func loginVerifiesCredentials() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func login(_ password: String) async throws -> TestClient.Answer {
                let body = #"{"username":"ann","password":"\#(password)","serveraddress":"registry:5000"}"#
                return try await client.send(
                    "POST", "/auth", raw: Array(body.utf8), headers: ["Content-Type": "application/json"])
            }
            #expect(try await login("wrong").status == 401)
            let right = try await login("right")
            #expect(right.status == 200 && right.text.contains("Login Succeeded"))
        }
    }

    /// `docker run` begins to pull after a 404.
    @Test func anUnsupportedRouteReturns501InsteadOf404() async throws {
        try await FakeEngine.serve { engine in
            let answer = try await TestClient(engine: engine).send("POST", "/session", raw: [])
            #expect(answer.status == 501)
            #expect(answer.message.contains("DOCKER_BUILDKIT=0"))
        }
    }
}

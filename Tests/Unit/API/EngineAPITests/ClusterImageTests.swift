import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Foundation
import Primitives
import Testing

/// Images whose registry is the cluster itself.
@Suite struct ClusterImageTests {
    private let digest = "sha256:" + String(repeating: "d", count: 64)

    /// No registry has `lost:1`.
    @Test func aPushedImageResolvesByNameInTheCluster() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await engine.images.tag("web:1", as: "lost:1")
            #expect(try await client.get("/distribution/lost:1/json").status == 404)
            let push = try await client.send("POST", "/images/lost/push?tag=1")
            #expect(push.text.contains("1: digest: \(digest) size: 500"), "\(push.text)")
            let found = try await client.get("/distribution/lost:1/json").decoded(Docker.Distribution.self)
            #expect(found.Descriptor.digest == digest && found.Platforms.map(\.architecture) == ["amd64"])
            let known = try await engine.cluster.tables().cluster?.images.first
            #expect(known?.repository == "lost" && known?.tag == "1" && known?.digest == digest)
        }
    }

    /// Docker Hub accepts a push of `team/web` only from a user with an account.
    @Test func aPushGoesToDockerHubOnlyWithCredentialsOrAnExplicitHost() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await engine.images.tag("web:1", as: "team/web:1")
            let account = ["X-Registry-Auth": Data(#"{"username":"ann","password":"x"}"#.utf8).base64EncodedString()]
            func isPushedToHub(_ name: String, _ query: String = "", _ headers: [String: String]) async throws -> Bool {
                try await client.send("POST", "/images/\(name)/push?tag=1\(query)", headers: headers).text
                    .contains("The push refers to repository")
            }
            #expect(try await isPushedToHub("team/web", "", account))
            #expect(try await isPushedToHub("docker.io/team/web", "", [:]))
            #expect(try await !isPushedToHub("team/web", "", [:]))
            #expect(try await !isPushedToHub("team/web", "&registry=cluster", account))
            #expect(try await !isPushedToHub("web", "", account))
            // Docker's client always adds `docker.io` to the name.
            let docker = ["User-Agent": "Docker-Client/28.2.2 (linux)"]
            #expect(try await !isPushedToHub("docker.io/library/web", "", docker))
            #expect(try await !isPushedToHub("docker.io/team/web", "", docker))
            let both = docker.merging(account) { first, _ in first }
            #expect(try await isPushedToHub("docker.io/team/web", "", both))
        }
    }

    /// The image is built on the manager where the service is created, and is not pushed.
    @Test func creatingAServicePushesItsLocallyBuiltImageToTheCluster() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let first = "sha256:" + String(repeating: "1", count: 64)
            let second = "sha256:" + String(repeating: "2", count: 64)
            func pushed() async throws -> [String] {
                try await engine.cluster.tables().cluster?.images.map(\.digest) ?? []
            }
            await engine.images.addBuilt("lost:2", digest: first)
            let found = try await client.get("/distribution/lost:2/json").decoded(Docker.Distribution.self)
            #expect(found.Descriptor.digest == first)
            #expect(try await pushed() == [])
            let spec = #"{"Name":"lost","TaskTemplate":{"ContainerSpec":{"Image":"lost:2@\#(first)"}}}"#
            let created = try await client.send("POST", "/services/create", raw: Array(spec.utf8))
            #expect(try created.decoded(Docker.Created.self).Warnings == nil, "\(created.text)")
            #expect(try await pushed() == [first])
            // After a rebuild, the name resolves to the new local image.
            await engine.images.addBuilt("lost:2", digest: second)
            let again = try await client.get("/distribution/lost:2/json").decoded(Docker.Distribution.self)
            #expect(again.Descriptor.digest == second)
            #expect(try await pushed() == [first])
        }
    }

    @Test func workersRejectAPushToTheCluster() async throws {
        try await FakeEngine.serve(member: SwarmMembership(state: .active, isManager: false)) { engine in
            let push = try await TestClient(engine: engine).send("POST", "/images/web/push?tag=1")
            #expect(push.text.contains("which only works on a manager"), "\(push.text)")
        }
    }
}

import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import SourceSchema
import Testing

/// Revisions of services and stacks, and rollbacks to them.
@Suite struct RevisionTests {
    private func spec(_ name: String, image: String) -> Docker.ServiceSpec {
        var spec = serviceSpec(name, image: image)
        spec.Labels = [ClusterTask.stackLabel: "shop"]
        return spec
    }

    private func deploy(_ name: String, image: String, _ client: TestClient) async throws {
        let found = try await client.get("/services/\(name)")
        if found.status == 404 {
            #expect(try await client.send("POST", "/services/create", spec(name, image: image)).status == 201)
        } else {
            let version = try found.decoded(Docker.Service.self).Version.Index
            let path = "/services/\(name)/update?version=\(version)"
            #expect(try await client.send("POST", path, spec(name, image: image)).status == 200)
        }
    }

    private func numbers(_ path: String, _ client: TestClient) async throws -> [UInt64] {
        try await client.get(path).decoded([Docker.Revision].self).map(\.Number)
    }

    private func images(_ engine: FakeEngine) async throws -> [String] {
        try await engine.cluster.tables().services(ofStack: "shop")
            .map { "\($0.spec.name) \($0.spec.task.container.image)" }
    }

    @Test func aStackRecordsRevisionsAndRollsBackAsAWhole() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func send(_ method: String, _ path: String) async throws -> TestClient.Answer {
                try await client.send(method, "/stacks/shop/\(path)")
            }
            #expect(try await send("GET", "revisions").status == 404)
            #expect(try await send("POST", "revisions").text == "{\"Number\":0}\n")
            try await deploy("a", image: "v1", client)
            try await deploy("b", image: "v1", client)
            for _ in 0..<2 { #expect(try await send("POST", "revisions").text == "{\"Number\":1}\n") }
            try await deploy("a", image: "v2", client)
            #expect(try await client.send("DELETE", "/services/b").status == 200)
            try await deploy("c", image: "v1", client)
            // The current state counts as a revision even though it was not recorded.
            #expect(try await numbers("/stacks/shop/revisions", client) == [2, 1])

            #expect(try await send("POST", "rollback").text == "{\"Number\":1}\n")
            #expect(try await images(engine) == ["a v1", "b v1"])
            #expect(try await numbers("/stacks/shop/revisions", client) == [3, 2, 1])
            #expect(try await send("POST", "rollback").text == "{\"Number\":2}\n")
            #expect(try await images(engine) == ["a v2", "c v1"])
            let unknown = try await send("POST", "rollback?to=9")
            #expect(unknown.status == 404)
            #expect(unknown.message == "stack shop has no revision 9; its revisions: 1, 2, 3, 4")
            #expect(try await send("POST", "rollback?to=x").status == 400)

            #expect(try await send("POST", "rollback?to=1&forget=1").text == "{\"Number\":1}\n")
            #expect(try await numbers("/stacks/shop/revisions", client) == [1])
            #expect(try await images(engine) == ["a v1", "b v1"])
        }
    }

    @Test(arguments: [("", 1), ("an update", 2), ("a removal", 0)] as [(String, UInt64)])
    func aPushAfterAnInterruptedOneKeepsChangesByHand(change: String, returnTo: UInt64) async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func push(_ id: String, _ report: CommitReport? = nil) async throws -> UInt64? {
                let commit = String(repeating: id, count: 40)
                let update = PushUpdate(ID: id, Branch: "main", Commit: commit, Author: "", Subject: "", Report: report)
                return try await client.send("POST", "/stacks/shop/source/push", update).decoded(PushAnswer.self)
                    .ReturnTo
            }
            try await deploy("a", image: "v1", client)
            #expect(try await push("1") == 1)
            try await deploy("a", image: "pushed", client)
            _ = try await push("1", CommitReport(Outcome: .interrupted))
            if change == "an update" { try await deploy("a", image: "mended", client) }
            if change == "a removal" { #expect(try await client.send("DELETE", "/services/a").status == 200) }
            #expect(try await push("2") == returnTo)
        }
    }

    @Test func rollbackToRevisionZeroRemovesTheStack() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await deploy("a", image: "v1", client)
            let undone = try await client.send("POST", "/stacks/shop/rollback?to=0&forget=1")
            #expect(undone.text == "{\"Number\":0}\n")
            let tables = try await engine.cluster.tables()
            #expect(tables.services.count == 0 && tables.revisions.count == 0)
        }
    }

    @Test func aStacksHistoryGoesWithItsLastService() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            for name in ["a", "b"] { try await deploy(name, image: "v1", client) }
            _ = try await client.send("POST", "/stacks/shop/revisions")
            _ = try await client.send("DELETE", "/services/a")
            #expect(try await engine.cluster.tables().revisions.count == 1)
            _ = try await client.send("DELETE", "/services/b?history=keep")
            #expect(try await engine.cluster.tables().revisions.count == 1)
            #expect(try await client.send("DELETE", "/stacks/shop/revisions").status == 204)
            #expect(try await client.send("DELETE", "/stacks/shop/revisions").status == 404)
            try await deploy("a", image: "v1", client)
            _ = try await client.send("POST", "/stacks/shop/revisions")
            _ = try await client.send("DELETE", "/services/a")
            #expect(try await engine.cluster.tables().revisions.count == 0)
        }
    }

    @Test func aServiceReturnsToAnyOfItsRevisions() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            for version in 1...4 { try await deploy("a", image: "v\(version)", client) }
            let revisions = try await client.get("/services/a/revisions").decoded([Docker.Revision].self)
            #expect(revisions.map(\.Number) == [4, 3, 2, 1])
            #expect(
                revisions.map { $0.Services.first?.TaskTemplate?.ContainerSpec?.Image } == ["v4", "v3", "v2", "v1"])
            func rollBack(_ revision: String) async throws -> TestClient.Answer {
                let service: Docker.Service = try await client.get("/services/a").decoded()
                let path = "/services/a/update?version=\(service.Version.Index)&rollback=\(revision)"
                return try await client.send("POST", path, service.Spec)
            }
            #expect(try await rollBack("2").status == 200)
            #expect(try await images(engine) == ["a v2"])
            #expect(try await rollBack("previous").status == 200)
            #expect(try await images(engine) == ["a v4"])
            let unknown = try await rollBack("17")
            #expect(
                unknown.status == 404
                    && unknown.message.hasPrefix("service a has no revision 17; its revisions: 1, 2, 3"))
            #expect(
                try await rollBack("now").message
                    == "rollback: \"now\" is neither \"previous\" nor the number of a revision"
            )
        }
    }
}

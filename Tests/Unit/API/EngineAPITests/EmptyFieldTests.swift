import DockerSchema
import EngineFakes
import EnginePorts
import Testing

/// Docker sends these fields even when they are empty, and clients read them without checking that they exist.
@Suite struct EmptyFieldTests {
    @Test func networksHaveTheOptionsOfTheirIPAM() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let created = try await client.send("POST", "/networks/create", Docker.NetworkCreate(Name: "back"))
            #expect(created.status == 201)
            for path in ["/networks", "/networks/back"] {
                let text = try await client.get(path).text
                #expect(text.contains(#""Options":null"#), "\(path)")
            }
        }
    }

    @Test func aPruneThatRemovesNoNetworkSaysSo() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/networks/prune")
            let again = try await client.send("POST", "/networks/prune")
            #expect(again.text.contains(#""NetworksDeleted":null"#))
        }
    }

    @Test func anImageHasItsListsOfVolumesAndTriggers() throws {
        let image = Docker.Image(
            Id: "a", RepoTags: [], RepoDigests: [], Created: "", Architecture: "", Os: "", Size: 0,
            Config: Docker.ImageConfig(), RootFS: Docker.RootFS(Layers: []))
        let json = try JSONValue(encoding: image).completed(with: try image.defaults())
        let text = String(decoding: try DockerJSON.encode(json), as: UTF8.self)
        #expect(text.contains(#""OnBuild":null"#) && text.contains(#""Volumes":null"#))
    }

    @Test func theListOfVolumesHasWarnings() async throws {
        try await FakeEngine.serve { engine in
            let list = try await TestClient(engine: engine).get("/volumes").decoded(Docker.VolumeList.self)
            #expect(list.Warnings == [])
            #expect(list.Volumes.allSatisfy { $0.Options != nil })
        }
    }
}

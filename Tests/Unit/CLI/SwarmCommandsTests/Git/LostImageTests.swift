import DockerSchema
import EngineFakes
import EnginePorts
import Testing

@testable import GitDeploying
@testable import SwarmClient

@Suite struct LostImageTests {
    @Test func anImageThatNoManagerHasIsNotReused() async throws {
        try await FakeEngine.serve { engine in
            let manifest = StoredManifest(bytes: [1], mediaType: "application/vnd.oci.image.manifest.v1+json")
            await engine.registry.addManifest(manifest, parts: [], to: "shop/kept")
            let services = try [("kept", 1), ("lost", 2)].map { (name: String, byte: UInt8) -> Docker.ServiceSpec in
                let json = """
                    {"Name":"\(name)","Labels":{"\(CommitBuilds.label)":"a"},
                    "TaskTemplate":{"ContainerSpec":{"Image":"shop/\(name):latest@\(FakeRegistry.digest([byte]))"}}}
                    """
                return try DockerJSON.decode(Docker.ServiceSpec.self, from: json.utf8)
            }
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            let kept = await client.withoutLostImages(services)
            #expect(kept.map(\.Name) == ["kept"])
        }
    }
}

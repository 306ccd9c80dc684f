import ClusterModel
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

@testable import CommandSupport
@testable import Dashboard
@testable import StackClient
@testable import SwarmClient

/// Secrets, configs, networks, volumes and images in the dashboard.
@Suite struct DashboardObjectTests {
    private static let file = """
        services:
          web: {image: "web:1", secrets: [key], configs: [conf], volumes: ["data:/data"]}
        secrets: {key: {external: true}}
        configs: {conf: {external: true}}
        volumes: {data: {external: true}}
        """

    /// Creates the objects of ``file``, and deploys it.
    private func prepared(_ engine: FakeEngine) async throws -> EngineClient {
        let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
        try await client.create(.secrets, name: "key", content: "hush")
        try await client.create(.configs, name: "conf", content: "größe 1\n")
        let deployed = try await ComposeFolder().stack("deploy", Self.file, "--detach", "--new-volumes", on: engine)
        #expect(deployed.status == 0, "\(deployed)")
        return client
    }

    private func item(_ name: String, _ kind: DashboardKind, _ client: EngineClient) async throws
        -> DashboardObjects.Item
    {
        let list = try await client.objects(kind)
        #expect(list.items.allSatisfy { $0.cells.count == list.columns.count })
        return try #require(list.items.first { $0.name == name }, "\(list)")
    }

    @Test func `Only unused objects are removed`() async throws {
        try await FakeEngine.serve { engine in
            let client = try await prepared(engine)
            try await client.create(.secrets, name: "spare", content: "a")
            try await client.create(.configs, name: "spare", content: "a")
            #expect(try await CommandLineTool.swarmctl("network", "create", "spare", on: engine).status == 0)
            for (kind, name) in [(DashboardKind.secrets, "key"), (.configs, "conf"), (.networks, "app_default")] {
                let used = try await item(name, kind, client)
                #expect(used.users.map(\.name) == ["app_web"] && used.removal == nil, "\(used)")
                await #expect(throws: CommandFailure.self) { try await client.remove(kind, id: used.id) }
                let spare = try await item("spare", kind, client)
                #expect(spare.users == [] && spare.removal == "swarmctl \(kind.rawValue.dropLast()) rm spare")
                await #expect(throws: CommandFailure.self) { try await client.remove(kind, id: "spare") }
                try await client.remove(kind, id: spare.id)
                let left = try await client.objects(kind).items.map(\.name)
                #expect(left.contains(name) && !left.contains("spare"), "\(left)")
            }
            await #expect(throws: CommandFailure.self) { try await client.remove(.images, id: "web:1") }
            await #expect(throws: CommandFailure.self) { try await client.create(.volumes, name: "a", content: "") }
            #expect(try await client.content(ofConfig: try await item("conf", .configs, client).id) == "größe 1\n")
        }
    }

    @Test func `A secret that only a rollback needs has a warning`() async throws {
        try await FakeEngine.serve { engine in
            let client = try await prepared(engine)
            let without = Self.file.replacing("secrets: [key], ", with: "")
            #expect(try await ComposeFolder().stack("deploy", without, "--detach", on: engine).status == 0)
            let key = try await item("key", .secrets, client)
            #expect(key.removal != nil && key.problems == ["a rollback of app_web may need it"], "\(key)")
        }
    }

    @Test func `Volumes have their node, size and problems`() throws {
        var volume = Docker.ClusterVolume(Name: "data", NodeID: "2", Node: "n2")
        (volume.Size, volume.Problems) = (5000, ["the backup is overdue"])
        var list = Docker.ClusterVolumeList()
        list.Volumes = [volume, Docker.ClusterVolume(Name: "logs", NodeID: "1", Node: "n1")]
        list.Warnings = ["n3 does not answer"]
        let objects = DashboardObjects(volumes: list, services: [], now: .zero)
        #expect(objects.items.map(\.id) == ["1/logs", "2/data"] && objects.gaps == list.Warnings)
        #expect(objects.items[1].cells == ["n2", "5kB", "", ""] && objects.items[1].problems == volume.Problems)
        #expect(objects.items.map(\.removal) == ["swarmctl volume rm n1/logs", "swarmctl volume rm n2/data"])
    }

    @Test func `A volume names the plain containers that use it`() {
        var volume = Docker.ClusterVolume(Name: "data", NodeID: "1", Node: "n1")
        (volume.Services, volume.Users) = (["web"], ["web.1.abc", "backup"])
        var list = Docker.ClusterVolumeList()
        list.Volumes = [volume]
        #expect(DashboardObjects(volumes: list, services: [], now: .zero).items.map(\.containers) == [["backup"]])
        #expect(DashboardObjects(volumes: list, services: [], now: .zero).items.map(\.removal) == [nil])
    }

    @Test func `A service's settings are grouped, with the names of its networks`() throws {
        let text = """
            {"ContainerSpec":{"Env":["A=1"],"Mounts":[{"Type":"bind","Source":"/a","Target":"/b","ReadOnly":true}]},
            "Networks":[{"Target":"n"}],"Resources":{"Limits":{"NanoCPUs":500000000}}}
            """
        let task = try DockerJSON.decode(Docker.TaskSpec.self, from: text.utf8)
        let settings = DashboardSetting.all(of: task, networks: ["n": "back"])
        #expect(settings.map(\.title) == ["Environment", "Mounts", "Networks", "Limits"])
        #expect(settings.flatMap(\.lines) == ["A=1", "/b: bind /a, read-only", "back", "CPUs: 0.5"])
    }

    @Test func `A refusal by the dashboard is not reported as a failure of the daemon`() {
        #expect(CommandFailure("compose.yml:1:1: not a map").dashboardStatus == 400)
        #expect(CommandFailure("cannot connect", status: .unreachable).dashboardStatus == 502)
    }

    @Test func `Images are those of services, of the registry and of this node`() async throws {
        try await FakeEngine.serve { engine in
            let client = try await prepared(engine)
            try await engine.cluster.changeCluster {
                let digest = "sha256:" + String(repeating: "e", count: 64)
                $0.images = [ClusterImage(repository: "team/api", tag: "2", digest: digest, platform: Platform())]
            }
            let web = try await item("web:1", .images, client)
            #expect(web.users.map(\.name) == ["app_web"] && web.cells.suffix(2) == ["", "12.3MB"], "\(web)")
            let api = try await item("team/api:2", .images, client)
            #expect(api.users == [] && api.cells == ["", "yes", ""] && api.removal == nil, "\(api)")
        }
    }
}

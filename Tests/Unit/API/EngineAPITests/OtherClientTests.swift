import ClusterModel
import DockerSchema
import EngineFakes
import NIOHTTP1
import Testing

@testable import ContainerAPI

/// Fields that tools written for Docker's daemon rely on.
@Suite struct OtherClientTests {
    private static let swarmctl = ["User-Agent": SpecClient.ownAgent]

    @Test func `The server's version is Docker's, except for swarmctl`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let version: Docker.VersionInfo = try await client.get("/version").decoded()
            #expect(version.Version == Docker.engineVersion)
            #expect(version.Components.map(\.Version) == [Docker.engineVersion, "0.1.0"])
            #expect(try await client.get("/info").decoded(Docker.Info.self).ServerVersion == Docker.engineVersion)
            let own = try await client.send("GET", "/info", headers: Self.swarmctl)
            #expect(try own.decoded(Docker.Info.self).ServerVersion == "0.1.0")
        }
    }

    @Test func `The swarm's fixed settings are reported, and changes are ignored with a warning`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let swarm: Docker.Swarm = try await client.get("/swarm").decoded()
            #expect(swarm.Spec.TaskDefaults != nil)
            let path = "/swarm/update?version=\(swarm.Version.Index)"
            for text in [
                #"{"Raft":{"SnapshotInterval":5000}}"#, #"{"Raft":{"KeepOldSnapshots":2}}"#,
                #"{"TaskDefaults":{"LogDriver":{"Name":"syslog"}}}"#,
            ] {
                let answer = try await client.send("POST", path, raw: Array(text.utf8))
                #expect(answer.status == 200 && answer.headers["Swarm-Warning"].count == 1, "\(text)")
            }
            let same = try await client.send("POST", path, swarm.Spec)
            #expect(same.status == 200 && same.headers["Swarm-Warning"].isEmpty)
        }
    }

    @Test func `Lists that clients read unchecked are present`() async throws {
        #expect(Docker.HealthConfig(Healthcheck(test: [], interval: .seconds(40))).Test == [])
        #expect(Docker.HealthConfig(Healthcheck(test: [])).Test == nil)
        try await FakeEngine.serve { engine in
            let nodes: [Docker.Node] = try await TestClient(engine: engine).get("/nodes").decoded()
            let plugins = nodes.first?.Description?.Engine.Plugins ?? []
            #expect(plugins.contains { $0.pluginType == "Network" && $0.Name == "overlay" })
        }
    }

    @Test func `A spec comes back as it was sent, also after an update by swarmctl`() async throws {
        let text = """
            {"Name":"web","TaskTemplate":{"Placement":{"Constraints":["node.role == manager","node.labels.a!=b"]},
            "RestartPolicy":{"Window":0},"ContainerSpec":{"Image":"web:1","Privileges":{"SELinuxContext":{"Disable":true}},
            "Mounts":[{"Type":"bind","Source":"/a","Target":"/a","BindOptions":{"Propagation":"rprivate"}}]}}}
            """
        let sent = try DockerJSON.decode(Docker.ServiceSpec.self, from: text.utf8)
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let created = try await client.send("POST", "/services/create", sent)
            #expect(created.status == 201, "\(created.text)")
            var own: Docker.Service = try await client.send("GET", "/services/web", headers: Self.swarmctl).decoded()
            #expect(own.Spec.TaskTemplate?.Placement?.Constraints?.first == "node.role==manager")
            let shown = try await client.send("GET", "/services/web?asSent=1", headers: Self.swarmctl)
            #expect(shown.text.contains("node.role == manager"))
            own.Spec.Mode?.Replicated?.Replicas = 3
            let path = "/services/web/update?version=\(own.Version.Index)"
            #expect(try await client.send("POST", path, own.Spec, headers: Self.swarmctl).status == 200)
            let service: Docker.Service = try await client.get("/services/web").decoded()
            for spec in [service.Spec, try #require(service.PreviousSpec)] {
                let task = try #require(spec.TaskTemplate)
                #expect(spec.Labels == [:])
                #expect(task.Placement?.Constraints == sent.TaskTemplate?.Placement?.Constraints)
                #expect(task.RestartPolicy?.Window == 0)
                #expect(task.ContainerSpec?.Mounts == sent.TaskTemplate?.ContainerSpec?.Mounts)
                #expect(task.ContainerSpec?.Privileges?.SELinuxContext?.Disable == true)
            }
        }
    }

    @Test func `Links on the default bridge are shown with both names`() {
        var host = Docker.HostConfig()
        host.Links = ["db:sql", "cache", "/db:/former/sql"]
        #expect(host.shownLinks(of: "web") == ["/db:/web/sql", "/cache:/web/cache", "/db:/web/sql"])
        host.NetworkMode = "back"
        #expect(host.shownLinks(of: "web") == host.Links)
    }
}

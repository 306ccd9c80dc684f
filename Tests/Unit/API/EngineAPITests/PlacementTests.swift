import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

/// `POST /services/placement`.
@Suite struct PlacementTests {
    private func trial(
        _ services: [Docker.ServiceSpec], removing removed: [String] = [], _ engine: FakeEngine
    ) async throws -> [Docker.TrialOutcome] {
        let answer = try await TestClient(engine: engine).send(
            "POST", "/services/placement", Docker.PlacementTrial(Services: services, Removed: removed))
        #expect(answer.status == 200, "\(answer.text)")
        return try answer.decoded()
    }

    private func reserving(_ spec: Docker.ServiceSpec, gibibytes: Int64) -> Docker.ServiceSpec {
        var spec = spec
        spec.TaskTemplate?.Resources = Docker.ResourceRequirements(
            Reservations: Docker.Resources(MemoryBytes: gibibytes << 30))
        return spec
    }

    @Test func aTrialReportsPlacementWithoutStoringAnything() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", serviceSpec("web", replicas: 2))
            let before = try await engine.cluster.tables().index
            var changed = serviceSpec("web", image: "web:2", replicas: 2)
            // The network and the secret do not exist yet.
            changed.TaskTemplate?.Networks = [
                Docker.NetworkAttachmentConfig(Target: NetworkID(value: 99).description, IPv4Address: "10.9.0.7")
            ]
            changed.TaskTemplate?.ContainerSpec?.Secrets = [
                Docker.SecretReference(
                    File: Docker.FileTarget(Name: "key"), SecretID: SecretID(value: 98).description, SecretName: "key")
            ]
            let found = try await trial([changed, reserving(serviceSpec("db", replicas: 3), gibibytes: 2)], engine)
            #expect(
                found == [
                    Docker.TrialOutcome(Name: "web", Tasks: 2, Replaced: 2, Nodes: ["n1": 2]),
                    Docker.TrialOutcome(
                        Name: "db", Tasks: 3, Nodes: ["n1": 2],
                        Obstacles: [
                            Docker.PlacementObstacle(
                                Filter: "resources", Nodes: 1,
                                Explanation:
                                    "insufficient resources on 1 node: 2 GiB of memory asked, at most 0 MiB free")
                        ]),
                ])
            #expect(try await engine.cluster.tables().index == before)
        }
    }

    /// Services are checked in deployment order, after the removals.
    @Test func aTrialReportsWhyAServiceWouldBeRejected() async throws {
        let check: ServiceCheck = { spec, tables in
            let others = tables.services.sorted.filter { $0.spec.name != spec.name }
            if others.contains(where: { $0.spec.labels == spec.labels && !spec.labels.isEmpty }) {
                throw Failure(.alreadyExists, "these labels are taken")
            }
            return []
        }
        try await FakeEngine.serve(check: check) { engine in
            var specs = ["a", "b"].map { serviceSpec($0) }
            for index in specs.indices { specs[index].Labels = ["port": "80"] }
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", specs[0])
            #expect(try await trial([specs[1]], engine).first?.Refusal == "these labels are taken")
            #expect(try await trial([specs[1]], removing: ["a"], engine).first?.Refusal == nil)
            var global = serviceSpec("a")
            global.Mode = Docker.ServiceMode(Global: Docker.Empty())
            #expect(try await trial([global], engine).first?.Refusal == "service mode change is not allowed")
            let unknown = try await client.send(
                "POST", "/services/placement", Docker.PlacementTrial(Removed: ["none"]))
            #expect(unknown.status == 404)
            // The check before a deployment names a malformed service, and accepts that another one is gone already.
            var malformed = serviceSpec("c")
            malformed.TaskTemplate?.Networks = [Docker.NetworkAttachmentConfig(Target: "none-such")]
            let checked: [Docker.TrialOutcome] = try await client.send(
                "POST", "/services/placement?refusals=1",
                Docker.PlacementTrial(Services: [malformed], Removed: ["none"])
            ).decoded()
            #expect(checked.map(\.Name) == ["c"])
        }
    }
}

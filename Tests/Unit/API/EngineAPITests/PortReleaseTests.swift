import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

/// Published ports that move from one service to another in one transaction.
@Suite struct PortReleaseTests {
    /// Rejects port conflicts as the managers do.
    private let check: ServiceCheck = { spec, tables in
        for other in tables.services.sorted where other.spec.name != spec.name {
            for port in spec.ports where other.claimedPorts.contains(where: { $0.conflicts(with: port) }) {
                throw Failure(.invalidArgument, "port '\(port.publishedPort)' is already in use")
            }
        }
        return []
    }

    private func spec(_ name: String, _ ports: UInt16...) -> Docker.ServiceSpec {
        var spec = serviceSpec(name)
        spec.EndpointSpec = Docker.EndpointSpec(
            Ports: ports.map { Docker.PortConfig(TargetPort: 80, PublishedPort: $0, portProtocol: "tcp") })
        return spec
    }

    private func ports(_ name: String, _ tables: ClusterTables) -> [UInt16]? {
        tables.service(named: name)?.spec.ports.map(\.publishedPort)
    }

    @Test func aServiceGetsThePortThatAnotherOneGivesUp() async throws {
        try await FakeEngine.serve(check: check) { engine in
            let client = TestClient(engine: engine)
            #expect(try await client.send("POST", "/services/create", spec("web", 80, 443)).status == 201)
            #expect(try await client.send("POST", "/services/create", spec("proxy", 80)).status == 400)
            let created = try await client.send("POST", "/services/create?portsFrom=web", spec("proxy", 80))
            #expect(created.status == 201, "\(created.text)")
            var tables = try await engine.cluster.tables()
            #expect(ports("web", tables) == [443] && ports("proxy", tables) == [80])
            // One transaction has changed both.
            #expect(tables.service(named: "web")?.meta.specVersion == tables.service(named: "proxy")?.meta.specVersion)
            let version = try #require(tables.service(named: "proxy")).meta.specVersion
            let updated = try await client.send(
                "POST", "/services/proxy/update?version=\(version)&portsFrom=web", spec("proxy", 443))
            #expect(updated.status == 200, "\(updated.text)")
            tables = try await engine.cluster.tables()
            #expect(ports("web", tables) == [] && ports("proxy", tables) == [443])
            let unknown = try await client.send("POST", "/services/create?portsFrom=none", spec("third", 81))
            #expect(unknown.status == 404)
        }
    }

    @Test func aTrialMovesPortsAsADeploymentDoes() async throws {
        try await FakeEngine.serve(check: check) { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", spec("a", 80))
            _ = try await client.send("POST", "/services/create", spec("b", 81))
            func refusals(_ services: Docker.ServiceSpec...) async throws -> [String?] {
                let answer = try await client.send(
                    "POST", "/services/placement", Docker.PlacementTrial(Services: services))
                return try answer.decoded([Docker.TrialOutcome].self).map(\.Refusal)
            }
            #expect(try await refusals(spec("a", 81), spec("b", 80)) == [nil, nil])
            #expect(try await refusals(spec("a", 81)) == ["port '81' is already in use"])
            #expect(try await refusals(spec("a", 81), spec("b", 81)) == ["port '81' is already in use", nil])
        }
    }
}

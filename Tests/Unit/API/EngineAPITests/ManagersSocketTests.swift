import ClusterModel
import EngineFakes
import Primitives
import Testing

@testable import EngineAPI
@testable import EnginePorts

/// The socket that managers reach through tunnels.
@Suite struct ManagersSocketTests {
    @Test(arguments: [
        ("GET", "/info"), ("GET", "/containers/json"), ("POST", "/containers/create"), ("POST", "/containers/prune"),
        ("POST", "/v1.47/images/create?fromImage=x"), ("POST", "/commit?container=box"), ("POST", "/secrets/create"),
        ("GET", "/_ping"), ("GET", "/containers/box/attach/wss"), ("POST", "/swarm/leave"), ("POST", "/build"),
        ("POST", "/build/prune?node=a"), ("POST", "/images/web/tag?node=a"),
    ])
    func routesOutsideTheTunnelScopeAreForbidden(method: String, path: String) async throws {
        try await FakeEngine.serve(scope: .containers) { engine in
            let answer = try await TestClient(engine: engine).send(method, path)
            #expect(answer.status == 403, "\(answer.text)")
        }
    }

    @Test(arguments: ["stats?one-shot=1", "curves", "network/check"])
    func nodeRoutesAnswerOnlyForThisNode(path: String) async throws {
        try await FakeEngine.serve(scope: .containers) { engine in
            let client = TestClient(engine: engine)
            let (own, other) = (
                try await client.get("/nodes/\(NodeID(value: 77))/\(path)"),
                try await client.get("/nodes/\(NodeID(value: 78))/\(path)")
            )
            #expect((own.status, other.status) == (200, 404))
        }
    }

    /// Streams bypass the check that other requests go through.
    @Test func streamsOfContainersAreAnswered() async throws {
        try await FakeEngine.serve(scope: .containers) { engine in
            for path in ["/containers/none/attach", "/containers/none/forward?port=80", "/exec/none/start"] {
                let connection = try RawConnection(engine.socketPath)
                await connection.post(path, "{}", headers: "Connection: Upgrade\r\nUpgrade: tcp\r\n")
                #expect(await connection.head().hasPrefix("HTTP/1.1 404"), "\(path)")
            }
            let connection = try RawConnection(engine.socketPath)
            let request =
                "GET /containers/none/attach/ws HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
            await connection.send(Array(request.utf8))
            #expect(await connection.head().hasPrefix("HTTP/1.1 404"))
        }
    }
}

import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import NIOHTTP1
import Testing

@testable import EngineAPI
@testable import EnginePorts

/// A `swarmctl` before the last release may only read.
@Suite struct OutdatedClientTests {
    private static let outdated: [String: String] = ["User-Agent": "swarmctl/0.8.0"]

    private func isRefused(
        _ request: String, _ headers: HTTPHeaders = ["User-Agent": "swarmctl/0.8.0"], version: HTTPVersion = .http1_1
    ) -> Bool {
        let words = request.split(separator: " ").map(String.init)
        let method = HTTPMethod(rawValue: words[0])
        return HTTPRequestHead(version: version, method: method, uri: words[1], headers: headers).isOutdatedWrite
    }

    @Test func `Each old release is recognized, and no other client`() {
        let write = "POST /v1.47/services/create"
        #expect(isRefused(write, [:]))
        for agent in ["swarmctl", "swarmctl/0.5.0", "swarmctl/0.8.9"] {
            #expect(isRefused(write, ["User-Agent": agent, "Host": "localhost"]), "\(agent)")
        }
        let served = [
            "swarmctl/\(EngineVersion.lastRelease)", SpecClient.ownAgent, "swarmctl/1.0.0", "swarmctl/next",
            "swarmctl-exporter/0.1.0", "Docker-Client/0.8.0", "docker-sdk-python/7.1.0", "",
        ]
        for agent in served { #expect(!isRefused(write, ["User-Agent": agent]), "\(agent)") }
        #expect(!isRefused(write, ["Host": "localhost"]))
        #expect(!isRefused(write, [:], version: .http1_0))
        #expect(!isRefused("POST /services/create", [:]))
    }

    @Test(arguments: [
        "GET /v1.47/services", "HEAD /_ping", "POST /v1.47/swarm/unlock", "POST /v1.47/system/stop",
        "POST /v1.47/swarm/backup", "POST /v1.47/services/placement", "POST /v1.47/stacks/shop/admission",
        "POST /v1.47/containers/web/wait", "POST /v1.47/swarm/volumes/move?dry-run=1",
    ])
    func `Reading, unlocking and stopping are served`(request: String) { #expect(!isRefused(request)) }

    @Test(arguments: [
        "POST /v1.47/services/placement/update", "DELETE /v1.47/services/placement", "PUT /v1.47/swarm/outdated",
        "POST /v1.47/stacks/shop/variables", "POST /v1.47/containers/wait/exec", "POST /v1.47/swarm/volumes/move",
    ])
    func `Writes with similar paths are refused`(request: String) { #expect(isRefused(request)) }

    /// The routes stand for the fast path, Hummingbird's, the one that may forward, and an upload.
    @Test func `Every way into the API gives the same refusal`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let before = try await engine.cluster.tables().index
            let requests: [(path: String, body: [UInt8])] = [
                ("/secrets/create", Array(#"{"Name":"key","Data":"eA=="}"#.utf8)),
                ("/services/create", try DockerJSON.encode(serviceSpec("web"))), ("/containers/web/stop", []),
                ("/images/load", [UInt8](repeating: 0, count: 8 << 20)),
            ]
            for (path, body) in requests {
                let answer = try await client.send("POST", path, raw: body, headers: Self.outdated)
                #expect(answer.status == 400 && answer.message.hasPrefix("this swarmctl is older than"), "\(path)")
            }
            #expect(try await engine.cluster.tables().index == before)
            #expect(try await client.send("GET", "/services", headers: Self.outdated).status == 200)
        }
    }
}

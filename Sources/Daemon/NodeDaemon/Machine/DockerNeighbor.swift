import AsyncHTTPClient
import DockerSchema
import FoundationEssentials
import LinuxSystem
import NIOCore
import NIOHTTP1
import NIOPosix

/// Docker's daemon on this machine, which swarmd only reads.
enum DockerNeighbor {
    /// A deployment waits for the answer, and does not need Docker.
    private static let timeout: Duration = .seconds(2)
    private static let answerBytes: Int = 32 << 20

    /// Nil if Docker is stopped, fails or is late.
    ///
    /// - Parameter socket: swarmd's own. At another place than the usual one, swarmd is not the machine's daemon.
    static func content(besides socket: String) async -> Docker.DaemonContent? {
        // Without a pid file Docker is stopped. For a request, systemd would start it and its containers.
        guard socket == "/run/swarm/swarm.sock", FileManager.default.fileExists(atPath: "/run/docker.pid") else {
            return nil
        }
        var configuration = HTTPClient.Configuration(redirectConfiguration: .disallow)
        configuration.connectionPool.retryConnectionEstablishment = false
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        let content: Docker.DaemonContent? = try? await withCutoff(timeout) {
            let containers: [Docker.ContainerSummary] = try await get("containers/json?all=1", client)
            let list: Docker.VolumeList = try await get("volumes", client)
            return Docker.DaemonContent(isDocker: true, containers: containers, volumes: list.Volumes)
        }
        try? await client.shutdown().get()
        return content
    }

    private static func get<Answer: Decodable>(_ path: String, _ client: HTTPClient) async throws -> Answer {
        var request = HTTPClientRequest(url: "http+unix://%2Frun%2Fdocker.sock/\(path)")
        request.headers.add(name: "Host", value: "localhost")
        let body = try await client.execute(request, deadline: .distantFuture).body.collect(upTo: answerBytes)
        return try DockerJSON.decode(Answer.self, answer: Array(body.readableBytesView))
    }
}

import ArgumentParser
import AsyncHTTPClient
import CommandSupport
import DockerSchema
import NIOCore
import SwarmClient

struct HTTPLogs: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Show the requests that an entry node has served, as lines of JSON",
        discussion: """
            The access log is off until `swarmctl http set --access-log`. Each entry node has its own.

            EXAMPLES
              swarmctl http logs --tail 20 shop.example.com
              swarmctl http logs --follow --node n2
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Follow log output") var follow = false
    @Option(name: [.customShort("n"), .long], help: "Number of lines to show from the end of the log, or all")
    var tail = "all"
    @Option(help: "Show the log of this node instead; only on managers") var node: String?
    @Argument(help: "Show only requests for this host, or for those of a wildcard") var host: String?

    var commandScope: CommandScope { (node ?? "self") == "self" ? .node : .cluster }

    func run(_ engine: EngineClient) async throws {
        let query = [("tail", tail), ("follow", follow ? "1" : "0"), ("host", host ?? "")]
        let path = ["nodes", try await nodeID(engine), "http", "logs"]
        let body = try await engine.stream("GET", path, query)
        do {
            for try await piece in body { Console.write(bytes: piece.readableBytesView) }
        } catch {
            throw CommandFailure("the connection to the daemon was lost: \(error)")
        }
    }

    private func nodeID(_ engine: EngineClient) async throws -> String {
        if let node, node != "self" { return try await engine.get(["nodes", node], as: Docker.Node.self).ID }
        let id = try await engine.get(["info"], as: Docker.Info.self).Swarm.NodeID
        guard !id.isEmpty else { throw CommandFailure("this node is not part of a swarm, so it has no reverse proxy") }
        return id
    }
}

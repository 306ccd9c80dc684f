import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import SwarmClient

/// Short for `node update --availability drain`.
struct NodeDrain: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain", abstract: "Move the tasks of nodes to other nodes, and give them no new ones",
        discussion: """
            The same as `node update --availability drain`. `node activate` ends it.

            EXAMPLE: swarmctl node drain n2
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of nodes, or self") var nodes: [String]
    @Flag(name: .shortAndLong, help: "Do not ask before stopping services that have nowhere to go") var yes = false

    func run(_ engine: EngineClient) async throws {
        try await DrainNotice.show(of: nodes, asks: !yes, engine)
        for node in nodes {
            try await engine.changeNode(node) { $0.Availability = "drain" }
            Console.line(node)
        }
    }
}

/// Short for `node update --availability active`.
struct NodeActivate: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "activate", abstract: "Let drained or paused nodes take tasks again",
        discussion: """
            The same as `node update --availability active`. Tasks that run elsewhere stay there: see `node rebalance`.

            EXAMPLE: swarmctl node activate n2
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of nodes, or self") var nodes: [String]

    func run(_ engine: EngineClient) async throws {
        for node in nodes {
            try await engine.changeNode(node) { $0.Availability = "active" }
            Console.line(node)
        }
    }
}

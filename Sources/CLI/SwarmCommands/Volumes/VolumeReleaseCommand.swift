import ArgumentParser
import CommandSupport
import DockerSchema
import StackClient
import SwarmClient

struct VolumeReleaseCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "release", abstract: "Let a waiting task start without its bound folders on a node",
        discussion: """
            The task starts on another node, with whatever that has at these paths, and then stays there. Nothing is \
            deleted.

            EXAMPLES
              swarmctl volume release shop_db n2
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Argument(help: "Name of the service") var service: String
    @Argument(help: "Host name of the node that has the folders, or had them before its removal") var node: String

    func run(_ engine: EngineClient) async throws {
        let id = try await engine.service(orKey: service, for: .change).service.ID
        try await engine.send("DELETE", ["swarm", "volumes", "folders"], [("service", id), ("node", node)])
        if !wait.quiet { Console.line("\(service) continues without its folders on \(node)") }
        if !wait.detach { try await ServiceWait(engine: engine, options: wait).run(id) }
    }
}

import ArgumentParser
import CommandSupport
import Operations
import SwarmClient

struct StackLogs: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Fetch the logs of all services in a stack",
        discussion: """
            EXAMPLES
              swarmctl stack logs -f                  # the stack of this folder
              swarmctl stack logs --since 10m --grep timeout shop
              swarmctl stack logs --builds shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var stack: StackArgument
    @OptionGroup var options: TaskLogOptions
    @Flag(help: "Show the last build of each image in place of the tasks; with --since or --until, all builds")
    var builds = false

    func validate() throws {
        if builds, options.follow { throw ValidationError("--builds shows builds that have ended: leave out --follow") }
    }

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        try await options.show(
            ["swarm", "logs"], [("stack", name), ("kept", builds ? "builds" : "tasks")], isTerminal: false,
            engine)
    }
}

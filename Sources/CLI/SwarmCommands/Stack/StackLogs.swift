import ArgumentParser
import SwarmClient

struct StackLogs: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Fetch the logs of all services in a stack",
        discussion: """
            EXAMPLES
              swarmctl stack logs -f                  # the stack of this folder
              swarmctl stack logs --since 10m --grep timeout shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var stack: StackArgument
    @OptionGroup var options: TaskLogOptions

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        do {
            try await engine.newer {
                try await options.show(["swarm", "logs"], [("stack", name)], isTerminal: false, engine)
            }
        } catch var failure as CommandFailure where failure.httpStatus == 404 {
            failure.message += "\n`swarmctl service logs` shows the logs of one service"
            throw failure
        }
    }
}

import ArgumentParser
import CommandSupport
import Primitives
import SwarmClient

struct ServiceLogs: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Fetch the logs of a service or task",
        discussion: """
            `web` also means `shop_web`. `web.2` is the current task of a replica.

            EXAMPLES
              swarmctl service logs -f web
              swarmctl service logs --tail 20 --since 10m web
              swarmctl service logs --grep timeout --tail 5 web
              swarmctl service logs --since 9h --until 8h web
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of a service or task", transform: Pasted.name) var name: String
    @OptionGroup var options: TaskLogOptions

    func run(_ engine: EngineClient) async throws { try await options.show(ofServiceOrTask: name, engine) }
}

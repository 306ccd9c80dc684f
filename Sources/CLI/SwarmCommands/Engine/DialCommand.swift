import ArgumentParser
import Foundation

struct SystemCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "system", abstract: "Manage this node's disk usage and shutdown",
        subcommands: [
            DiskUsageCommand.self, SystemPrune.self, InfoCommand.self, EventsCommand.self, DialCommand.self,
            SystemStop.self,
        ])
}

/// `docker -H ssh://HOST` runs `docker system dial-stdio` on the host. A link named `docker` to this program serves it.
struct DialCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "dial-stdio", abstract: "Proxy standard input and output to the daemon",
        discussion: """
            `docker -H ssh://NODE` uses this command. It runs a program called docker on the node, so create a link with that \
            name to swarmctl if Docker is not installed there.

            EXAMPLE: ln -s "$(command -v swarmctl)" /usr/local/bin/docker
            """)

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        try await engine.connect { connection in
            let copying = ClientStreams(hasFrames: false, input: true, output: true)
            _ = try await copying.copy(&connection)
        }
    }
}

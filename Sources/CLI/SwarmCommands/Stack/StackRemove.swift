import ArgumentParser
import CommandSupport
import StackClient
import SwarmClient

struct StackRemove: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove stacks",
        discussion: """
            Cancels running deployments, removes the services, networks, secrets and configs, and waits until all tasks \
            have stopped. Unless you add --detach, services stop before those in their depends_on. Volumes and stored variables are kept.

            EXAMPLES
              swarmctl stack rm shop
            """, aliases: ["down"])

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Argument(help: "Names of the stacks", transform: Pasted.name) var names: [String]

    func validate() throws {
        if names.contains("") { throw ValidationError("the name of a stack cannot be empty") }
    }

    func run(_ engine: EngineClient) async throws {
        try await StackRemoval(of: names, try wait.value(), engine).run()
    }
}

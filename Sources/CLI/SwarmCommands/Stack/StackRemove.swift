import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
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
        var volumes: [String] = []
        for name in names where Console.isErrorTerminal && !wait.quiet {
            // The removal goes on if this request fails.
            volumes += ((try? await engine.ownVolumes(ofStack: name, .stored)) ?? []).map(\.reference)
        }
        try await StackRemoval(of: names, try wait.value(), engine).run()
        if volumes.isEmpty { return }
        Console.error(
            "The volumes are kept. An administrator deletes them with `swarmctl volume rm "
                + "\(volumes.joined(separator: " "))`")
    }
}

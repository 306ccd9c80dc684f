import ArgumentParser
import CommandSupport
import SwarmClient

struct StackApprove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "approve", abstract: "Deploy a commit that is held because it would lose something",
        discussion: """
            `swarmctl git ls` names the held commit, and `swarmctl git inspect` says what it would lose. The approval is \
            for that commit alone, and gives it no further rights. The command returns at once.

            EXAMPLE: swarmctl stack approve shop 9be01d7
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String
    @Argument(help: "Id of the held commit, or at least its first 7 digits") var commit: String

    func run(_ engine: EngineClient) async throws {
        try await engine.send("POST", ["stacks", name, "source", "approve"], [("commit", commit)])
        Console.line("Commit \(commit) of stack \(name) is approved: `swarmctl git ls` shows its deployment")
    }
}

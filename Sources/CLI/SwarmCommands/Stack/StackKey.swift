import ArgumentParser
import CommandSupport
import SourceSchema
import SwarmClient

struct StackKey: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "key", abstract: "Print the public key for a stack's encrypted files",
        discussion: """
            A deployment decrypts the .env, env_file, secrets and configs that SOPS has encrypted for this age key. The first \
            call creates the key. Its private half stays on the managers, also after `stack rm`.

            Add a key of your own to each file, or you cannot edit it.

            EXAMPLES
              swarmctl stack key shop
              sops encrypt -i --age "$(swarmctl stack key shop),$MY_KEY" .env
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print the key of the stack's previews") var previews = false
    @Argument(help: "Name of the stack, which need not exist yet", transform: Pasted.name) var name: String

    func run(_ engine: EngineClient) async throws {
        let key = try await engine.post(
            ["stacks", name, "key"], previews ? [("previews", "1")] : [], as: PublicStackKey.self)
        Console.line(key.Recipient)
    }
}

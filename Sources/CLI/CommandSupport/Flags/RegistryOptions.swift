package import ArgumentParser
package import StackClient

/// The options that select a registry account.
package struct CredentialOptions: ParsableArguments {
    @Option(
        help: """
            User name at the registry, with the password in SWARM_REGISTRY_PASSWORD (default: the account that \
            `docker login` stored)
            """)
    package var username: String?

    package init() {}

    package var choice: RegistryChoice { RegistryChoice(username: username) }
}

/// The option that passes the account on to the nodes.
package struct RegistryAuthOptions: ParsableArguments {
    @Flag(help: "Send your account at the registry to the nodes that pull the image") var withRegistryAuth = false
    @OptionGroup var credentials: CredentialOptions
    @Option(help: ArgumentHelp("The registry that gets the account of --username; repeatable", valueName: "host"))
    var authRegistry: [String] = []

    package init() {}

    package func validate() throws {
        if !authRegistry.isEmpty, credentials.username == nil {
            throw ValidationError("--auth-registry needs --username")
        }
    }

    package var choice: RegistryChoice {
        RegistryChoice(username: credentials.username, registries: authRegistry, isSentToNodes: withRegistryAuth)
    }

    package func headers(for image: String) throws -> [(String, String)] { try choice.headers(for: image) }
}

import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import Operations
import Primitives
import StackClient
import SwarmClient

struct LoginCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "login",
        abstract: "Log in to a registry, for all nodes of the cluster",
        discussion: """
            The cluster stores the account, and all nodes use it to pull images for services. Run the command again to change the \
            password. On a node without a cluster, the account is stored like with `docker login`.

            EXAMPLES
              swarmctl login registry.example:5000 --username ann
              # Docker Hub:
              printf %s "$TOKEN" | swarmctl login --username ann --password-stdin
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "User name at the registry (default: ask on the terminal)") var username: String?
    @Option(
        name: .shortAndLong,
        help: "Password; other users of this machine can see it on the command line, so prefer --password-stdin")
    var password: String?
    @Flag(help: "Read the password from standard input") var passwordStdin = false
    @OptionGroup var place: LoginPlace
    @Argument(help: "Registry: HOST[:PORT] (default: Docker Hub)") var registry = ""

    func run(_ engine: EngineClient) async throws {
        let isLocal = try await place.isLocal(engine)
        let account = try account(environment: ProcessInfo.processInfo.environment)
        if isLocal {
            var body = Docker.AuthConfig()
            (body.username, body.password) = (account.username, account.password)
            let name = RegistryLogin.registry(ofServer: registry)
            body.serveraddress = name == RegistryLogin.hub ? DockerConfigFile.hubKey : name
            var file = try DockerConfigFile(environment: ProcessInfo.processInfo.environment)
            try file.keep(account, at: name)
            try await engine.post(["auth"], [], body, as: Docker.AuthStatus.self)
            try file.save()
            Console.line("Login Succeeded; stored in \(file.path)")
        } else {
            try await engine.logIn(to: registry, as: account.username, password: account.password)
        }
    }

    func account(environment: [String: String]) throws -> RegistryAccount {
        if passwordStdin, password != nil {
            throw CommandFailure("--password and --password-stdin cannot be used together")
        }
        guard let username = try username ?? asked("Username: "), !username.isEmpty else {
            throw CommandFailure("--username is missing")
        }
        if let password {
            Console.error("WARNING: other users of this machine can see --password; use --password-stdin")
            return try account(username, password)
        }
        if passwordStdin {
            var text = String(decoding: try InputFile.input(limit: ModelLimits.secretBytes), as: UTF8.self)
            // Strip the trailing newlines of `echo` and editors.
            while text.last?.isNewline == true { text.removeLast() }
            return try account(username, text)
        }
        if let password = environment["SWARM_REGISTRY_PASSWORD"] { return try account(username, password) }
        guard LocalTerminal.isInput else {
            throw CommandFailure(
                "cannot ask for the password, as standard input is not a terminal: use --password-stdin")
        }
        return try account(username, try Console.secret("Password: "))
    }

    private func account(_ username: String, _ password: String) throws -> RegistryAccount {
        if password.isEmpty { throw CommandFailure("the password is empty") }
        return RegistryAccount(username: username, password: password)
    }

    private func asked(_ prompt: String) throws -> String? {
        guard LocalTerminal.isInput, !passwordStdin else { return nil }
        Console.status(prompt, toError: true)
        return try Console.inputLine().map { String($0.stripped) }
    }
}

struct LogoutCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "logout", abstract: "Log out from a registry",
        discussion: """
            Running containers and images that nodes already have are not affected.

            EXAMPLE: swarmctl logout registry.example
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var place: LoginPlace
    @Argument(help: "Registry: HOST[:PORT] (default: Docker Hub)") var registry = ""

    func run(_ engine: EngineClient) async throws {
        let name = RegistryLogin.registry(ofServer: registry)
        if try await place.isLocal(engine) {
            var file = try DockerConfigFile(environment: ProcessInfo.processInfo.environment)
            guard try file.forget(name) else {
                throw CommandFailure("not logged in to \(name): \(file.path) has no account there")
            }
            try file.save()
        } else {
            try await engine.logOut(of: name)
        }
        Console.line("Removed the account at \(name)")
    }
}

/// Selects whether an account is stored locally or in the cluster.
struct LoginPlace: ParsableArguments {
    @Flag(
        help: "Store the account only for your own commands, in the config.json of Docker's client, like `docker login`"
    )
    var local = false

    /// Whether to store the account locally: with `--local`, or on a node outside a cluster.
    func isLocal(_ engine: EngineClient) async throws -> Bool {
        if local { return true }
        let swarm = try await engine.get(["info"], as: Docker.Info.self).Swarm
        if swarm.LocalNodeState == "active", !swarm.ControlAvailable {
            throw CommandFailure(
                "this node is a worker, but managers store the cluster's accounts: run this on a manager, or add --local to log in only "
                    + "for your own commands here")
        }
        return swarm.LocalNodeState == "inactive"
    }
}

struct RegistryCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "registry", abstract: "Manage the cluster's accounts at registries",
        subcommands: [RegistryList.self])
}

struct RegistryList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List registries where the cluster has an account",
        discussion: """
            `swarmctl login` and `swarmctl logout` add and remove accounts. Passwords are never shown.

            EXAMPLE: swarmctl registry ls
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run(_ engine: EngineClient) async throws {
        let rows = try await engine.registryRows()
        try Listing(
            columns: [("REGISTRY", "Registry"), ("USERNAME", "Username"), ("UPDATED", "UpdatedAt")], rows: rows,
            key: "Registry"
        ).print(output)
    }
}

import AccessSchema
import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct SignOnCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "oidc", abstract: "Let people log in through an OpenID Connect provider",
        discussion: """
            `swarmctl dashboard oidc set --help` lists the settings.

            EXAMPLE
              swarmctl dashboard oidc --issuer https://id.example.com \\
                --client-id swarm --client-secret-file - \\
                --group ops=admin --group shop=deployer:shop
            """,
        subcommands: [SignOnSet.self, SignOnShow.self, SignOnTest.self, SignOnUnblock.self, SignOnRemove.self],
        defaultSubcommand: SignOnSet.self)

    fileprivate static func show(_ provider: AccessJSON.Provider) {
        let secret: String = provider.HasClientSecret ? "with a secret" : "without a secret"
        let rows: [(title: String, values: [String])] = [
            ("Issuer", [provider.Issuer]), ("Client", ["\(provider.ClientID), \(secret)"]), ("Button", [provider.Name]),
            ("Private CA", provider.CACertificate.isEmpty ? [] : ["yes"]), ("Redirect URL", provider.RedirectURLs),
            ("Scopes", [provider.Scopes.joined(separator: ", ")]), ("Groups claim", [provider.GroupsClaim]),
            ("Groups", provider.Groups.isEmpty ? ["none, so only invited people get in"] : provider.Groups),
            ("Users", [provider.Users.joined(separator: ", ")]),
            ("Blocked", [provider.Blocked.joined(separator: ", ")]),
        ]
        let width: Int = (rows.map(\.title.count).max() ?? 0) + 2
        for (title, values) in rows {
            for (index, value) in values.enumerated() where !value.isEmpty {
                let label: String = index == 0 ? title + ":" : ""
                Console.row(label + String(repeating: " ", count: width - label.count) + value)
            }
        }
    }
}

struct SignOnSet: ClusterCommand {
    private static let fileBytes: Int = 64 << 10

    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "set", abstract: "Set up single sign-on, or change its settings",
        discussion: """
            At the provider, create a client with the redirect URL https://DASHBOARD/oidc.html. A setting that you \
            leave out keeps its value, and an empty value restores its default. A repeatable option replaces its whole \
            list.

            A rule is GROUP=admin, GROUP=deployer:STACKS or GROUP=viewer:STACKS, with commas between stacks and * for \
            any text. To invite one person without a group, run `swarmctl user add NAME --oidc` with a role.

            EXAMPLES
              swarmctl dashboard oidc --issuer https://id.example.com \\
                --client-id swarm --client-secret-file - \\
                --group ops=admin --group shop=deployer:shop
              swarmctl dashboard oidc --group ops=admin --group 'staff=viewer:*'
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: ArgumentHelp("Address of the provider", valueName: "url")) var issuer: String?
    @Option(name: .customLong("client-id"), help: ArgumentHelp("ID of the client at the provider", valueName: "id"))
    var clientID: String?
    @Option(help: ArgumentHelp("File with the client's secret, - for standard input", valueName: "file"))
    var clientSecretFile: String?
    @Flag(help: "The client has no secret") var publicClient: Bool = false
    @Option(name: .customLong("group"), help: ArgumentHelp("Rights of a group; repeatable", valueName: "rule"))
    var groups: [String] = []
    @Option(help: ArgumentHelp("Claim that lists a person's groups (default: groups)", valueName: "name"))
    var groupsClaim: String?
    @Option(
        name: .customLong("scope"),
        help: ArgumentHelp(
            "Scope besides openid; repeatable (default: profile, email and groups, if the provider offers them)",
            valueName: "name"))
    var scopes: [String] = []
    @Option(help: ArgumentHelp("Certificate of the provider's private CA (PEM)", valueName: "file")) var caFile: String?
    @Option(help: ArgumentHelp("Name on the login page's button (default: the issuer's host)", valueName: "text"))
    var name: String?
    @Option(
        name: .customLong("dashboard-url"),
        help: ArgumentHelp(
            "Address at which people open the dashboard; repeatable (default: that of the enabled dashboard)",
            valueName: "url"))
    var dashboardURLs: [String] = []

    func validate() throws {
        if publicClient, clientSecretFile != nil {
            throw ValidationError("--public-client and --client-secret-file cannot be used together")
        }
        if caFile == "-", clientSecretFile == "-" {
            throw ValidationError("--ca-file and --client-secret-file cannot both read standard input")
        }
    }

    func run(_ engine: EngineClient) async throws {
        func list(_ values: [String]) -> [String]? { values.isEmpty ? nil : values.filter { !$0.isEmpty } }
        var change: AccessJSON.ProviderChange = AccessJSON.ProviderChange()
        change.Issuer = issuer
        change.ClientID = clientID
        change.ClientSecret = publicClient ? "" : try clientSecretFile.map(Self.secret)
        change.Name = name
        change.CACertificate = try caFile.map { $0.isEmpty ? "" : try Self.text(of: $0) }
        change.Scopes = list(scopes)
        change.GroupsClaim = groupsClaim
        change.Groups = list(groups)
        change.DashboardURLs = list(dashboardURLs)
        if change.DashboardURLs == [] { change.DashboardURLs = try await engine.dashboardURL().map { [$0] } ?? [] }
        guard change != AccessJSON.ProviderChange() else { return try await SignOnShow.show(engine) }
        let provider: AccessJSON.Provider = try await engine.changeSignOn(change)
        SignOnCommand.show(provider)
        for warning in provider.Warnings { Console.warning(warning) }
        if issuer != nil || change.DashboardURLs != nil {
            Console.error("At the provider, this client must allow exactly that redirect URL.")
        }
    }

    private static func secret(in file: String) throws -> String {
        let isTyped: Bool = file == "-" && LocalTerminal.isInput
        let secret: String = isTyped ? try Console.secret("Client secret: ") : String(try text(of: file).stripped)
        if secret.isEmpty { throw CommandFailure("the client's secret is empty: if it has none, use --public-client") }
        return secret
    }

    private static func text(of file: String) throws -> String {
        let bytes: [UInt8]
        do { bytes = try InputFile.bytes(orInput: file, limit: fileBytes) } catch {
            throw CommandFailure("cannot read \(file): \(error)")
        }
        if bytes.isEmpty { throw CommandFailure("\(file == "-" ? "standard input" : file) is empty") }
        return String(decoding: bytes, as: UTF8.self)
    }
}

struct SignOnShow: ClusterCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "show", abstract: "Print the settings of single sign-on, except the client's secret",
        discussion: "EXAMPLE: swarmctl dashboard oidc show")

    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?

    func run(_ engine: EngineClient) async throws {
        guard let format else { return try await Self.show(engine) }
        try Inspection.print([try JSONValue(encoding: try await engine.signOn())], format: format)
    }

    fileprivate static func show(_ engine: EngineClient) async throws {
        let provider: AccessJSON.Provider = try await engine.signOn()
        if !provider.Issuer.isEmpty { return SignOnCommand.show(provider) }
        Console.line("Single sign-on is not set up. `swarmctl dashboard oidc set --help` shows how.")
    }
}

struct SignOnTest: ClusterCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "test", abstract: "Check that this manager can use the provider",
        discussion: """
            The manager reads the provider's description and keys, and presents the client's secret with a code that \
            does not exist. Only a login shows whether the provider allows the redirect URL and sends the groups.

            EXAMPLE: swarmctl dashboard oidc test
            """)

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        let provider: AccessJSON.Provider = try await engine.testSignOn()
        for check in provider.Checks { Console.row(check) }
        guard provider.Warnings.isEmpty else { throw CommandFailure(provider.Warnings.joined(separator: "; ")) }
    }
}

struct SignOnUnblock: ClusterCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "unblock", abstract: "Let a removed person log in again",
        discussion: """
            `swarmctl user rm` blocks a person of the provider, because their group would let them in again. After this \
            command, they need a group with rights or a new invitation.

            EXAMPLE: swarmctl dashboard oidc unblock ada
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the removed user") var name: String

    func run(_ engine: EngineClient) async throws {
        try await engine.unblock(name)
        Console.line(name)
    }
}

struct SignOnRemove: ClusterCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "rm", abstract: "End single sign-on, and remove the users who log in through it",
        discussion: """
            Users with a password or a key stay, and blocked people stay blocked.

            EXAMPLE: swarmctl dashboard oidc rm
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation") var yes: Bool = false

    func run(_ engine: EngineClient) async throws {
        let users: String = try await engine.signOn().Users.joined(separator: ", ")
        guard try yes || users.isEmpty || Console.confirms("This removes the users \(users). Continue? [y/N] ") else {
            throw CommandFailure("nothing was removed")
        }
        try await engine.removeSignOn()
        Console.line("Single sign-on is removed" + (users.isEmpty ? "." : ", with the users \(users)."))
    }
}

import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import Operations
import Primitives
import SwarmClient

struct SecretCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "secret", abstract: "Manage secrets",
        subcommands: [SecretCreate.self, SecretList.self, SecretInspect.self, SecretRemove.self])
}

struct ConfigCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config", abstract: "Manage configs",
        subcommands: [ConfigCreate.self, ConfigList.self, ConfigInspect.self, ConfigRemove.self])
}

/// The shared implementation of the secret and config commands.
enum Payloads {
    static func create(
        _ kind: String, _ name: String, file: String, labels: [String], templateDriver: String?, _ engine: EngineClient
    ) async throws {
        let bytes: [UInt8]
        let limit = kind == "secrets" ? ModelLimits.secretBytes : ModelLimits.configBytes
        do {
            bytes = try InputFile.bytes(orInput: file, limit: limit)
        } catch .isLarger {
            throw CommandFailure(
                "\(file == "-" ? "standard input" : file) is too large: a \(kind.dropLast()) has at most \(limit) bytes"
            )
        } catch { throw CommandFailure("cannot read \(file): \(error)") }
        var spec = Docker.PayloadSpec(
            Name: name, Labels: try FlagValue.pairs(labels), Data: DockerJSON.base64(bytes))
        spec.Templating = templateDriver.map { Docker.Driver(Name: $0) }
        Console.line(try await engine.post([kind, "create"], [], spec, as: Docker.Created.self).ID)
    }

    static func list(_ kind: String, filter: [String], _ output: OutputOptions, _ engine: EngineClient) async throws {
        let payloads = try await engine.get(
            [kind], try EngineClient.filters(parsing: filter), as: [Docker.Payload].self)
        let now = LocalTime.now
        let rows = payloads.sorted { ($0.Spec.Name ?? "") < ($1.Spec.Name ?? "") }.map { payload in
            [
                "ID": payload.ID.shortID(!output.isForTerminal), "Name": payload.Spec.Name ?? "",
                "CreatedAt": Humanize.ago(payload.CreatedAt, now: now),
                "UpdatedAt": Humanize.ago(payload.UpdatedAt, now: now), "Labels": LabelText.text(payload.Spec.Labels),
            ]
        }
        try Listing(
            columns: [("ID", "ID"), ("NAME", "Name"), ("CREATED", "CreatedAt"), ("UPDATED", "UpdatedAt")], rows: rows
        ).print(output)
    }

}

struct SecretCreate: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a secret from a file or standard input",
        discussion: """
            A secret has at most 500 KiB.

            EXAMPLES
              printf %s "$PASSWORD" | swarmctl secret create db-password -
              swarmctl secret create tls-key server.key
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the secret") var name: String
    @Argument(help: "File, or - for standard input") var file = "-"
    @Option(name: .shortAndLong, help: "Add a label: KEY=VALUE; repeatable") var label: [String] = []
    @Option(help: "Template driver: golang replaces placeholders such as {{.Task.Slot}} for each task")
    var templateDriver: String?

    func run(_ engine: EngineClient) async throws {
        try await Payloads.create(
            "secrets", name, file: file, labels: label, templateDriver: templateDriver, engine)
    }
}

struct SecretList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List secrets",
        discussion: "EXAMPLE: swarmctl secret ls")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, names, label; repeatable") var filter: [String] =
        []

    func run(_ engine: EngineClient) async throws {
        try await Payloads.list("secrets", filter: filter, output, engine)
    }
}

struct SecretInspect: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on secrets, without their content",
        discussion: "EXAMPLE: swarmctl secret inspect key")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of secrets") var secrets: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @Flag(help: "Print a human-readable summary") var pretty = false

    func validate() throws { try PrettyInspection.validate(pretty, format: format) }

    func run(_ engine: EngineClient) async throws {
        if pretty { return try await PrettyInspection.show("secrets", secrets, engine) }
        try await Inspection.show("secrets", secrets, format: format, engine)
    }
}

struct SecretRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove secrets",
        discussion: "EXAMPLE: swarmctl secret rm key")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of secrets") var secrets: [String]

    func run(_ engine: EngineClient) async throws { try await engine.remove("secrets", secrets) }
}

struct ConfigCreate: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a config from a file or standard input",
        discussion: """
            A config has at most 1000 KiB.

            EXAMPLE: swarmctl config create web-conf nginx.conf
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the config") var name: String
    @Argument(help: "File, or - for standard input") var file: String
    @Option(name: .shortAndLong, help: "Add a label: KEY=VALUE; repeatable") var label: [String] = []
    @Option(help: "Template driver: golang replaces placeholders such as {{.Task.Slot}} for each task")
    var templateDriver: String?

    func run(_ engine: EngineClient) async throws {
        try await Payloads.create(
            "configs", name, file: file, labels: label, templateDriver: templateDriver, engine)
    }
}

struct ConfigList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List configs",
        discussion: "EXAMPLE: swarmctl config ls")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, names, label; repeatable") var filter: [String] =
        []

    func run(_ engine: EngineClient) async throws {
        try await Payloads.list("configs", filter: filter, output, engine)
    }
}

struct ConfigInspect: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on configs",
        discussion: "EXAMPLE: swarmctl config inspect conf")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of configs") var configs: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @Flag(help: "Print a human-readable summary, and the content") var pretty = false

    func validate() throws { try PrettyInspection.validate(pretty, format: format) }

    func run(_ engine: EngineClient) async throws {
        if pretty { return try await PrettyInspection.show("configs", configs, engine) }
        try await Inspection.show("configs", configs, format: format, engine)
    }
}

struct ConfigRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove configs",
        discussion: "EXAMPLE: swarmctl config rm conf")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of configs") var configs: [String]

    func run(_ engine: EngineClient) async throws { try await engine.remove("configs", configs) }
}

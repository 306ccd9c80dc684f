import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import Primitives
import SwarmClient

struct NotifyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "notify", abstract: "Send the cluster's problems to a chat, a phone, a mailbox or a webhook",
        subcommands: [NotifyAdd.self, NotifyList.self, NotifyTest.self, NotifyRemove.self])
}

struct NotifyAdd: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add a receiver of notifications, or replace one",
        discussion: """
            The receiver gets one message when a problem of `swarmctl status` lasts, and one when it ends. The cluster \
            keeps the URL as a secret, and never shows it again.

            EXAMPLES
              swarmctl notify add ops https://ntfy.example/ops
              swarmctl notify add --format slack chat - <url.txt
              swarmctl notify add --token-stdin mail \\
                'smtp://ops@mail.example?from=ops@example.com&to=me@example.com'
              swarmctl notify add phone \\
                'https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID'
              swarmctl notify add --ping 5m alive https://checks.example/ping/KEY
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Format of the messages: json, slack, discord, ntfy or telegram (default: by the URL, else json)")
    var format: String?
    @Flag(help: "Read a bearer token, or a mail server's password, from standard input") var tokenStdin = false
    @Option(
        help: ArgumentHelp(
            "Send no messages, but a GET at this interval, for a service that alerts when it stops",
            valueName: "interval"))
    var ping: String?
    @Argument(help: "Name of the receiver") var name: String
    @Argument(help: "URL of the webhook, topic, bot or mail server, or - to read it from standard input") var url:
        String

    func run(_ engine: EngineClient) async throws {
        if tokenStdin, url == "-" { throw CommandFailure("standard input can give the URL or the token, but not both") }
        var settings = Docker.ReceiverSettings()
        (settings.Name, settings.Format, settings.Ping) = (name, format, ping)
        settings.URL = url == "-" ? try Self.input() : url
        if tokenStdin { settings.Token = try Self.input() }
        let added = try await engine.addReceiver(settings)
        Console.line("Try it: swarmctl notify test \(added.Name)")
    }

    private static func input() throws -> String {
        var text = String(decoding: try InputFile.input(limit: ModelLimits.secretBytes), as: UTF8.self)
        while text.last?.isNewline == true { text.removeLast() }
        return text
    }
}

struct NotifyList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List the receivers of notifications",
        discussion: """
            URLs and tokens are never shown.

            EXAMPLE: swarmctl notify ls
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run(_ engine: EngineClient) async throws {
        let rows = try await engine.receiverRows()
        try Listing(
            columns: [
                ("NAME", "Name"), ("FORMAT", "Format"), ("LAST MESSAGE", "DeliveredAt"), ("PENDING", "Pending"),
                ("STATUS", "Status"),
            ], rows: rows, key: "Name"
        ).print(output)
    }
}

struct NotifyTest: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "test", abstract: "Send a test message to receivers",
        discussion: """
            The manager that you ask sends it. The exit code is 1 if a receiver does not accept it.

            EXAMPLE: swarmctl notify test ops
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of receivers (default: all)") var names: [String] = []

    func run(_ engine: EngineClient) async throws {
        let names = names.isEmpty ? try await Receivers.all(engine).map(\.Name) : names
        if names.isEmpty { throw CommandFailure("the cluster has no receiver: add one with `swarmctl notify add`") }
        try Receivers.check(names)
        var refusals: [String] = []
        for name in names {
            do {
                try await engine.testReceiver(name)
            } catch let failure as CommandFailure where failure.httpStatus != nil { refusals.append(failure.message) }
        }
        if !refusals.isEmpty { throw CommandFailure(refusals.joined(separator: "\n")) }
    }
}

struct NotifyRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove receivers of notifications",
        discussion: "EXAMPLE: swarmctl notify rm ops")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of receivers") var names: [String]

    func run(_ engine: EngineClient) async throws {
        try await engine.removeReceivers(names)
    }
}

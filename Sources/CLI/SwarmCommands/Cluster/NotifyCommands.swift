import ArgumentParser
import ClusterModel
package import DockerSchema
import Primitives
package import SwarmClient

struct NotifyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "notify", abstract: "Send the cluster's problems to a chat, a phone, a mailbox or a webhook",
        subcommands: [NotifyAdd.self, NotifyList.self, NotifyTest.self, NotifyRemove.self])

    /// Keeps a URL that was typed instead of a name out of the request's path, which errors and logs quote.
    fileprivate static func check(_ names: [String]) throws {
        if names.contains(where: { $0.isEmpty || $0.contains("/") }) {
            throw CommandFailure("that is not the name of a receiver: `swarmctl notify ls` lists them")
        }
    }

    fileprivate static func receivers(_ engine: EngineClient) async throws -> [Docker.ReceiverStatus] {
        try await engine.get(["receivers"], as: [Docker.ReceiverStatus].self)
    }
}

struct NotifyAdd: EngineCommand {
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

struct NotifyList: EngineCommand {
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

struct NotifyTest: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "test", abstract: "Send a test message to receivers",
        discussion: """
            The manager that you ask sends it. The exit code is 1 if a receiver does not accept it.

            EXAMPLE: swarmctl notify test ops
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of receivers (default: all)") var names: [String] = []

    func run(_ engine: EngineClient) async throws {
        let names = names.isEmpty ? try await NotifyCommand.receivers(engine).map(\.Name) : names
        if names.isEmpty { throw CommandFailure("the cluster has no receiver: add one with `swarmctl notify add`") }
        try NotifyCommand.check(names)
        var refusals: [String] = []
        for name in names {
            do {
                try await engine.testReceiver(name)
            } catch let failure as CommandFailure where failure.httpStatus != nil { refusals.append(failure.message) }
        }
        if !refusals.isEmpty { throw CommandFailure(refusals.joined(separator: "\n")) }
    }
}

struct NotifyRemove: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove receivers of notifications",
        discussion: "EXAMPLE: swarmctl notify rm ops")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of receivers") var names: [String]

    func run(_ engine: EngineClient) async throws {
        try await engine.removeReceivers(names)
    }
}

extension EngineClient {
    /// The rows of `notify ls`.
    package func receiverRows() async throws -> [[String: String]] {
        let now = LocalTime.now
        return try await NotifyCommand.receivers(self).map { receiver -> [String: String] in
            let isUnused = receiver.DeliveredAt == nil && receiver.PingSeconds == nil
            let status = receiver.Fault.map { "failing: \($0)" } ?? (isUnused ? "nothing sent yet" : "ok")
            return [
                "Name": receiver.Name, "Format": receiver.shownFormat, "Pending": String(receiver.Pending),
                "DeliveredAt": Humanize.ago(receiver.DeliveredAt, now: now), "Status": status,
            ]
        }
    }

    @discardableResult
    package func addReceiver(_ settings: Docker.ReceiverSettings) async throws -> Docker.ReceiverStatus {
        let added = try await post(["receivers"], [], settings, as: Docker.ReceiverStatus.self)
        let choice = settings.Format == nil && added.Format != "mail" ? " (--format chooses another)" : ""
        let content =
            settings.Ping == nil ? "messages in the format \(added.Format)\(choice)" : "a \(added.shownFormat)"
        output.line("\(added.Replaced == true ? "Replaced" : "Added") \(added.Name), which gets \(content).")
        return added
    }

    package func testReceiver(_ name: String) async throws {
        try NotifyCommand.check([name])
        try await send("POST", ["receivers", name, "check"])
        output.line("\(name) has accepted the test.")
    }

    package func removeReceivers(_ names: [String]) async throws {
        try NotifyCommand.check(names)
        try await remove("receivers", names)
    }
}

extension Docker.ReceiverStatus {
    fileprivate var shownFormat: String {
        guard let seconds = PingSeconds else { return Format }
        return "ping every " + (seconds % 60 == 0 ? "\(seconds / 60)m" : "\(seconds)s")
    }
}
